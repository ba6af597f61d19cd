use crate::{Command, System};
use mesoform_value::text::from_bytes;
use serde_json::{Map, Value};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

/// The custom facts in the files `NAME.fact` of a folder, usually `/etc/ansible/facts.d`. These files contain JSON or
/// INI, or are programs that print JSON or INI.
pub fn facts(folder: &Path, system: &System) -> Value {
    let mut facts = Map::new();
    for name in system.names(folder).unwrap_or_default() {
        let Some(fact_name) = name.strip_suffix(".fact") else { continue };
        let path = folder.join(&name);
        let found = std::fs::metadata(&path);
        let is_executable = found.is_ok_and(|found| found.permissions().mode() & 0o111 != 0);
        let output = match is_executable {
            true => program_output(&path.display().to_string(), system),
            false => std::fs::read(&path)
                .map(|bytes| from_bytes(&bytes).into_owned())
                .map_err(|error| format!("error loading facts of {}: {error}", path.display())),
        };
        let value = match output {
            Ok(output) => {
                crate::read_json(&output).ok().or_else(|| parse_ini(&output)).unwrap_or_else(|| {
                    format!("error loading facts as ini or json: {}", path.display()).into()
                })
            }
            Err(cause) => Value::String(cause),
        };
        facts.insert(fact_name.to_owned(), value);
    }
    Value::Object(facts)
}

/// Runs a fact script. Returns its stdout, or an error message.
fn program_output(path: &str, system: &System) -> Result<String, String> {
    let output = system.query(&Command::new(path));
    let output = output.map_err(|error| format!("error loading fact: {error}"))?;
    match output.is_success() {
        true => Ok(output.text()),
        false => {
            let (code, errors) = (output.code, output.error_text());
            Err(format!("Failure executing fact script ({path}), rc: {code}, err: {errors}"))
        }
    }
}

/// `None` if a line is neither a section nor an entry of one.
fn parse_ini(text: &str) -> Option<Value> {
    let mut sections = Map::new();
    let mut section = String::new();
    for line in
        text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with(['#', ';']))
    {
        if let Some(name) = line.strip_prefix('[').and_then(|line| line.strip_suffix(']')) {
            section = name.to_owned();
            sections.insert(section.clone(), Value::Object(Map::new()));
        } else {
            let (name, value) = line.split_once(['=', ':'])?;
            sections.get_mut(&section)?[name.trim().to_lowercase()] = value.trim().into();
        }
    }
    Some(Value::Object(sections))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::fs;

    #[test]
    fn facts_come_from_files_and_programs() {
        let folder = tempfile::tempdir().unwrap();
        let script = "#!/bin/sh\necho '{\"a\": 1}'\n";
        for (name, text, mode) in [
            ("ini.fact", "[web]\nPort = 80\nurl: http://a/?b=c\n# x = y\n", 0o644),
            ("json.fact", script, 0o755),
            ("wrong.fact", &format!("{script}echo no >&2\nexit 3\n"), 0o755),
        ] {
            fs::write(folder.path().join(name), text).unwrap();
            let permissions = fs::Permissions::from_mode(mode);
            fs::set_permissions(folder.path().join(name), permissions).unwrap();
        }
        let facts = facts(folder.path(), &System::new().unwrap());
        assert_eq!(facts["ini"], json!({ "web": { "port": "80", "url": "http://a/?b=c" } }));
        assert_eq!(facts["json"], json!({ "a": 1 }));
        let message = facts["wrong"].as_str().unwrap();
        assert!(message.ends_with("rc: 3, err: no\n"), "{message}");
    }
}
