use crate::error::Result;
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, System};
use std::collections::{BTreeMap, BTreeSet};

/// Sets or removes the Linux file capabilities of an executable.
pub struct Capabilities;

impl Module for Capabilities {
    fn names(&self) -> &'static [&'static str] {
        &["capabilities"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::path("path").aliases(&["key"]).required(),
            Argument::text("capability").aliases(&["cap"]).required(),
            Argument::text("state").default("present").one_of(&["absent", "present"]),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let path = arguments.required_path("path")?.display().to_string();
        let state = arguments.value("state");
        let output = system.query(&Command::new("getcap").args([&path]))?;
        if !output.is_success() {
            let message = format!("Unable to get capabilities of {path}");
            return Err(ModuleError::new(message).with("stderr", output.error_text()));
        }
        let text = output.text();
        let existing = parse(text.trim().strip_prefix(&path[..]).unwrap_or_default());
        let wanted =
            apply(&existing, &arguments.value("capability").to_lowercase(), state == "present")?;
        let outcome = Outcome::new(existing != wanted).with("state", state);
        if existing == wanted {
            return Ok(outcome);
        }
        let command = match capabilities_text(&wanted) {
            text if text.is_empty() => Command::new("setcap").args(["-r", &path]),
            text => Command::new("setcap").args([&text, &path]),
        };
        let output = system.run_change(&command)?;
        Ok(outcome.with("msg", "capabilities changed").with("stdout", output.text()))
    }
}

/// The flags of each capability: `e`, `i` and `p`.
type Flags = BTreeMap<String, BTreeSet<char>>;

/// Parses `cap_net_raw,cap_chown=ep cap_kill=p`; older versions print ` = cap_net_raw+ep`.
fn parse(text: &str) -> Flags {
    let mut all = Flags::new();
    for clause in text.split_whitespace() {
        let Some((names, flags)) = clause.split_once(['=', '+']) else { continue };
        for name in names.split(',').filter(|name| !name.is_empty()) {
            all.insert(name.to_owned(), flags.chars().collect());
        }
    }
    all
}

/// Returns the capabilities after a change such as `cap_net_raw+ep`. If `is_present` is false,
/// removes the named capabilities, and `change` needs no flags.
fn apply(existing: &Flags, change: &str, is_present: bool) -> Result<Flags> {
    let mut wanted = existing.clone();
    let at = change.find(['=', '+', '-']);
    let (names, flags) = change.split_at(at.unwrap_or(change.len()));
    if is_present && at.is_none() {
        let message = format!("Couldn't find operator (one of: ['=', '-', '+']) in {change}");
        return Err(ModuleError::new(message));
    }
    for name in names.split(',') {
        if !is_present {
            wanted.remove(name);
            continue;
        }
        let changed_flags: BTreeSet<char> = flags.chars().skip(1).collect();
        let old = existing.get(name).cloned().unwrap_or_default();
        let new: BTreeSet<char> = match flags.chars().next() {
            Some('+') => old.union(&changed_flags).copied().collect(),
            Some('-') => old.difference(&changed_flags).copied().collect(),
            _ => changed_flags,
        };
        match new.is_empty() {
            true => drop(wanted.remove(name)),
            false => drop(wanted.insert(name.to_owned(), new)),
        }
    }
    Ok(wanted)
}

fn capabilities_text(all: &Flags) -> String {
    let clause = |(name, flags): (&String, &BTreeSet<char>)| {
        format!("{name}={}", flags.iter().collect::<String>())
    };
    all.iter().map(clause).collect::<Vec<_>>().join(" ")
}
