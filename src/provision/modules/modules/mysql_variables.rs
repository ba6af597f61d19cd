use super::mysql_client::{Client, LOGIN_ARGUMENTS, identifier, quoted};
use crate::error::Result;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, System, to_bool};
use serde_json::Value;

/// Reads or sets a global variable of MySQL or MariaDB.
pub struct MysqlVariables;

const OWN_ARGUMENTS: &[Argument] = &[
    Argument::text("variable").required(),
    Argument::text("value"),
    Argument::text("mode").default("global").one_of(&["global", "persist", "persist_only"]),
];

/// Query for a value that MySQL persists across restarts. The caller appends ` = ` and the variable's name.
const PERSISTED_VALUE: &str =
    "SELECT VARIABLE_VALUE FROM performance_schema.persisted_variables WHERE VARIABLE_NAME";

impl Module for MysqlVariables {
    fn names(&self) -> &'static [&'static str] {
        &["mysql_variables"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        &[OWN_ARGUMENTS, LOGIN_ARGUMENTS]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let name = arguments.value("variable");
        let client = Client::new(arguments, "", system)?;
        // `query` must end with `WHERE` and the column that holds the variable's name.
        let value = |query: &str| -> Result<Option<String>> {
            let rows = client.query(&format!("{query} = {}", quoted(&name)), system)?;
            Ok(rows.into_iter().next().and_then(|mut row| row.pop()))
        };
        let Some(running) = value("SHOW GLOBAL VARIABLES WHERE Variable_name")? else {
            return Err(ModuleError::new(format!("Variable not available \"{name}\"")));
        };
        let Some(wanted) = arguments.text("value") else {
            return Ok(Outcome::new(false).with("msg", running));
        };
        let is_switch = matches!(running.as_str(), "ON" | "OFF");
        let wanted = match to_bool(&Value::from(wanted.as_str())) {
            Some(true) if is_switch => "ON".to_owned(),
            Some(false) if is_switch => "OFF".to_owned(),
            _ => wanted,
        };
        let mode = arguments.value("mode");
        let stored = if mode == "global" { None } else { value(PERSISTED_VALUE)? };
        let is_stored = stored.is_some_and(|stored| is_same_value(&stored, &wanted));
        let is_set = match mode.as_str() {
            "global" => is_same_value(&running, &wanted),
            "persist" => is_same_value(&running, &wanted) && is_stored,
            _ => is_stored,
        };
        if is_set {
            let message = "Variable is already set to requested value.";
            return Ok(Outcome::new(false).with("msg", message));
        }
        let literal = if is_number(&wanted) { wanted.trim().to_owned() } else { quoted(&wanted) };
        // Variables of components are named `component.variable`. Quote each part separately.
        let variable = name.split('.').map(identifier).collect::<Vec<_>>().join(".");
        let statement = format!("SET {} {variable} = {literal}", mode.to_uppercase());
        client.run_change(std::slice::from_ref(&statement), system)?;
        Ok(Outcome::new(true)
            .with("msg", format!("Variable change succeeded prev_value={running}"))
            .with("queries", vec![statement]))
    }
}

fn is_number(text: &str) -> bool {
    let text = text.trim();
    // Rust also parses words such as `inf`, which SQL does not read as numbers.
    text.ends_with(|last: char| last.is_ascii_digit()) && text.parse::<f64>().is_ok()
}

/// Whether two values are the same text or the same number, such as `1` and `1.0`.
fn is_same_value(one: &str, other: &str) -> bool {
    // Floating-point numbers cannot represent all 64-bit integers exactly.
    let integer = |text: &str| text.trim().parse::<i128>().ok();
    if let (Some(one), Some(other)) = (integer(one), integer(other)) {
        return one == other;
    }
    let number = |text: &str| text.trim().parse::<f64>().ok();
    match (number(one), number(other)) {
        (Some(one), Some(other)) => one == other,
        _ => one == other,
    }
}

#[cfg(test)]
mod tests {
    use super::is_same_value;

    #[test]
    fn values_are_compared_as_numbers() {
        for (one, other, is_same) in [
            ("18446744073709551615", "18446744073709551614", false),
            ("18446744073709551615", "18446744073709551615", true),
            ("1", "1.0", true),
            ("0.5", ".50", true),
            ("ON", "on", false),
        ] {
            assert_eq!(is_same_value(one, other), is_same, "{one} {other}");
        }
    }
}
