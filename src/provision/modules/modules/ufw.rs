use crate::error::Result;
use crate::shell_words::words;
use crate::{
    Argument, Arguments, Command, Module, ModuleError, Outcome, Rule, System, text_of, to_bool,
};
use serde_json::Value;
use std::path::Path;

/// Manages ufw, the firewall of Ubuntu and Debian.
pub struct Ufw;

/// Files in which ufw keeps its rules.
const RULE_FILES: &[&str] = &[
    "/lib/ufw/user.rules",
    "/lib/ufw/user6.rules",
    "/etc/ufw/user.rules",
    "/etc/ufw/user6.rules",
    "/var/lib/ufw/user.rules",
    "/var/lib/ufw/user6.rules",
];

impl Module for Ufw {
    fn names(&self) -> &'static [&'static str] {
        &["ufw"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const STATES: &[&str] = &["disabled", "enabled", "reloaded", "reset"];
        const DIRECTIONS: &[&str] = &["in", "incoming", "out", "outgoing", "routed"];
        const PROTOCOLS: &[&str] =
            &["ah", "any", "esp", "gre", "igmp", "ipv6", "tcp", "udp", "vrrp"];
        const ALL: &[&[Argument]] = &[&[
            Argument::text("state").one_of(STATES),
            Argument::text("default").aliases(&["policy"]).one_of(&["allow", "deny", "reject"]),
            Argument::text("direction").one_of(DIRECTIONS),
            // YAML parses `on` and `off` as booleans.
            Argument::any("logging"),
            Argument::text("rule").one_of(&["allow", "deny", "limit", "reject"]),
            Argument::integer("insert"),
            // Positions relative to the first or last rule for IPv4 or IPv6 are not supported.
            Argument::text("insert_relative_to").default("zero").one_of(&["zero"]),
            Argument::flag("log"),
            Argument::flag("delete"),
            Argument::flag("route"),
            Argument::text("from_ip").default("any").aliases(&["from", "src"]),
            Argument::text("from_port"),
            Argument::text("to_ip").default("any").aliases(&["dest", "to"]),
            Argument::text("to_port").aliases(&["port"]),
            Argument::text("proto").aliases(&["protocol"]).one_of(PROTOCOLS),
            Argument::text("name").aliases(&["app"]),
            Argument::text("interface").aliases(&["if"]),
            Argument::text("interface_in").aliases(&["if_in"]),
            Argument::text("interface_out").aliases(&["if_out"]),
            Argument::text("comment"),
        ]];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[
            Rule::AnyOf(&["state", "default", "rule", "logging"]),
            Rule::Exclusive(&["name", "proto", "logging"]),
            Rule::Exclusive(&["direction", "interface_in"]),
            Rule::Exclusive(&["direction", "interface_out"]),
            Rule::Requires("interface", &["direction"]),
        ]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let before = status_and_rules(system)?;
        let mut calls = Vec::new();
        let mut changed = false;
        if let Some(state) = arguments.text("state") {
            // As in Ansible, `reloaded` and `reset` always count as changes.
            changed = matches!(state.as_str(), "reloaded" | "reset");
            let verb = match state.as_str() {
                "enabled" => "enable",
                "disabled" => "disable",
                "reloaded" => "reload",
                _ => "reset",
            };
            calls.push(words(&["-f", verb]));
        }
        if let Some(policy) = arguments.text("default") {
            let direction = arguments.text("direction");
            calls.push(words(&["default", &policy]).into_iter().chain(direction).collect());
        }
        if let Some(rule) = arguments.text("rule") {
            calls.push(rule_words(&rule, arguments)?);
        }
        if let Some(level) = arguments.any("logging") {
            calls.push(words(&["logging", &logging_level(level)]));
        }
        for call in &calls {
            match system.check {
                true => changed |= would_change(call, &before, system)?,
                false => drop(system.run_change(&Command::new("ufw").args(call))?),
            }
        }
        let after = status_and_rules(system)?;
        let status = after.first().map(|status| status.trim().to_owned()).unwrap_or_default();
        let commands: Vec<String> =
            calls.iter().map(|call| format!("ufw {}", call.join(" "))).collect();
        Ok(Outcome::new(changed || before != after).with("commands", commands).with("msg", status))
    }
}

fn logging_level(level: &Value) -> String {
    match to_bool(level) {
        Some(true) => "on".to_owned(),
        Some(false) => "off".to_owned(),
        None => text_of(level),
    }
}

/// The output of `ufw status`, and the contents of the files with the rules.
fn status_and_rules(system: &System) -> Result<Vec<String>> {
    let status = system.query(&Command::new("ufw").args(["status", "verbose"]))?.text();
    let rules =
        RULE_FILES.iter().map(|path| std::fs::read_to_string(Path::new(path)).unwrap_or_default());
    Ok(std::iter::once(status).chain(rules).collect())
}

/// The command-line arguments of `ufw` for a rule.
fn rule_words(rule: &str, arguments: &Arguments) -> Result<Vec<String>> {
    let mut all = Vec::new();
    let text = |name: &str| arguments.text(name).filter(|text| !text.is_empty());
    let direction = text("direction");
    if !matches!(direction.as_deref(), None | Some("in" | "out")) {
        return Err(ModuleError::new(
            "For rules, direction must be one of \"in\" and \"out\", or direction must not be specified.",
        ));
    }
    let mut add = |words_before: &[&str], value: Option<String>| {
        if let Some(value) = value {
            all.extend(words(words_before));
            all.push(value);
        }
    };
    // ufw accepts `route` only as the first word.
    add(&[], arguments.flag("route").then(|| "route".to_owned()));
    let deletes = arguments.flag("delete");
    add(&[], deletes.then(|| "delete".to_owned()));
    let position = arguments.integer("insert").filter(|_| !deletes);
    add(&["insert"], position.map(|position| position.to_string()));
    add(&[], Some(rule.to_owned()));
    add(&[], direction);
    add(&["on"], text("interface"));
    add(&["in", "on"], text("interface_in"));
    add(&["out", "on"], text("interface_out"));
    add(&[], arguments.flag("log").then(|| "log".to_owned()));
    add(&["from"], text("from_ip"));
    add(&["port"], text("from_port"));
    add(&["to"], text("to_ip"));
    add(&["port"], text("to_port"));
    add(&["proto"], text("proto"));
    add(&["app"], text("name"));
    add(&["comment"], text("comment"));
    Ok(all)
}

/// Whether a call of ufw would change something, for check mode.
fn would_change(call: &[String], before: &[String], system: &System) -> Result<bool> {
    let status = before.first().map(String::as_str).unwrap_or_default();
    let is_active = status.contains(" active");
    let has = |begin: &str, text: &str| {
        let line = status.lines().find_map(|line| line.strip_prefix(begin));
        line.is_some_and(|line| line.contains(text))
    };
    let word = |at: usize| call.get(at).map(String::as_str).unwrap_or_default();
    Ok(match (word(0), word(1)) {
        ("-f", "enable") => !is_active,
        ("-f", "disable") => is_active,
        ("-f", _) => true,
        ("default", policy) => {
            let direction = if word(2).is_empty() { "incoming" } else { word(2) };
            // The closing `)` is left out so that the direction `in` matches `(incoming)`.
            !has("Default:", &format!("{policy} ({direction}"))
        }
        ("logging", "on") => !has("Logging:", "on"),
        ("logging", "off") => !has("Logging:", "off"),
        ("logging", level) => !has("Logging:", &format!("({level})")),
        _ => {
            let output = system.query(&Command::new("ufw").args(["--dry-run"]).args(call))?.text();
            let is_no_op =
                |line: &str| line.starts_with("Skipping") || line.starts_with("Could not delete");
            !output.lines().filter(|line| !line.trim().is_empty()).all(is_no_op)
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn rule(raw_arguments: Value) -> Result<String> {
        let raw_arguments = raw_arguments.as_object().cloned().unwrap();
        let arguments = Arguments::new(&Ufw, raw_arguments, "/").unwrap();
        Ok(rule_words("allow", &arguments)?.join(" "))
    }

    /// The order is that of ufw's manual, and of Ansible.
    #[test]
    fn rule_arguments_are_in_the_order_that_ufw_expects() {
        for (mut raw_arguments, words) in [
            (json!({ "direction": "out", "to_port": 53 }), "allow out from any to any port 53"),
            (
                json!({ "direction": "in", "interface": "eth0", "log": true }),
                "allow in on eth0 log from any to any",
            ),
            (json!({ "route": true, "delete": true }), "route delete allow from any to any"),
            (
                json!({ "route": true, "insert": 2, "interface_in": "a", "interface_out": "b" }),
                "route insert 2 allow in on a out on b from any to any",
            ),
        ] {
            raw_arguments["rule"] = "allow".into();
            assert_eq!(rule(raw_arguments).unwrap(), words);
        }
    }

    #[test]
    fn rule_with_direction_outgoing_is_rejected() {
        let error = rule(json!({ "rule": "allow", "direction": "outgoing" })).unwrap_err();
        assert!(error.to_string().contains("direction must be one of"), "{error}");
    }
}
