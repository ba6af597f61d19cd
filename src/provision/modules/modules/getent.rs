use crate::error::Result;
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, System};
use serde_json::{Map, Value, json};

/// Returns entries of an NSS database such as `passwd` as facts.
pub struct Getent;

impl Module for Getent {
    fn names(&self) -> &'static [&'static str] {
        &["getent"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("database").required(),
            Argument::text("key"),
            Argument::text("service"),
            Argument::text("split"),
            Argument::flag("fail_key").default("yes"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let database = arguments.value("database");
        let key = arguments.text("key");
        let service = arguments.text("service");
        let service = service.into_iter().flat_map(|service| ["-s".to_owned(), service]);
        let command = Command::new("getent").args([&database]).args(&key).args(service);
        let output = system.query(&command)?;
        let is_colon_separated =
            ["passwd", "shadow", "group", "gshadow"].contains(&database.as_str());
        let split = arguments.text("split").or_else(|| is_colon_separated.then(|| ":".to_owned()));
        let mut entries = Map::new();
        for line in output.text().lines() {
            let mut parts: Vec<&str> = match &split {
                Some(split) => line.split(split.as_str()).collect(),
                None => line.split_whitespace().collect(),
            };
            if !parts.is_empty() {
                let name = parts.remove(0).to_owned();
                add_entry(&mut entries, name, json!(parts));
            }
        }
        const KEY_NOT_FOUND: &str = "One or more supplied key could not be found in the database.";
        let mut outcome = Outcome::new(false);
        // The exit codes of `getent`: 1 for an unknown database, 2 for an unknown key, 3 if the database needs a key.
        match (output.code, key) {
            (0, _) => {}
            (2, Some(key)) if !arguments.flag("fail_key") => {
                entries.insert(key, Value::Null);
                outcome = outcome.with("msg", KEY_NOT_FOUND);
            }
            (2, _) => return Err(ModuleError::new(KEY_NOT_FOUND)),
            (1, _) => return Err(ModuleError::new("Missing arguments, or database unknown.")),
            (3, _) => {
                return Err(ModuleError::new("Enumeration not supported on this database."));
            }
            _ => return Err(ModuleError::new("Unexpected failure!")),
        }
        let mut facts = Map::new();
        facts.insert(format!("getent_{database}"), Value::Object(entries));
        Ok(outcome.with("ansible_facts", facts))
    }
}

/// Adds an entry. As in Ansible, several entries with the same name are collected in a list.
fn add_entry(entries: &mut Map<String, Value>, name: String, fields: Value) {
    let Some(existing) = entries.get_mut(&name) else {
        entries.insert(name, fields);
        return;
    };
    // A single entry is a list of fields. For several entries, wrap it in an outer list.
    if !existing[0].is_array() {
        *existing = json!([existing.take()]);
    }
    if let Some(all) = existing.as_array_mut() {
        all.push(fields);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_with_the_same_name_are_a_list() {
        let mut entries = Map::new();
        for kind in ["STREAM", "DGRAM", "RAW"] {
            add_entry(&mut entries, "127.0.0.1".to_owned(), json!([kind]));
        }
        add_entry(&mut entries, "::1".to_owned(), json!(["RAW"]));
        let expected = json!({ "127.0.0.1": [["STREAM"], ["DGRAM"], ["RAW"]], "::1": ["RAW"] });
        assert_eq!(Value::Object(entries), expected);
    }
}
