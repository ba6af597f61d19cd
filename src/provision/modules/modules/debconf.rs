//! The modules `debconf` and `dpkg_selections`.

use crate::error::Result;
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, Rule, System, text_of};
use serde_json::{Map, Value};
use std::collections::BTreeSet;

/// Sets the answers to the questions that Debian packages ask during their installation.
pub struct Debconf;
/// Sets a package's dpkg selection state: `install`, `hold`, `deinstall` or `purge`.
pub struct DpkgSelections;

impl Module for Debconf {
    fn names(&self) -> &'static [&'static str] {
        &["debconf"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const TYPES: &[&str] = &[
            "boolean",
            "error",
            "multiselect",
            "note",
            "password",
            "seen",
            "select",
            "string",
            "text",
            "title",
        ];
        const ALL: &[&[Argument]] = &[&[
            Argument::text("name").aliases(&["pkg"]).required(),
            Argument::text("question").aliases(&["selection", "setting"]),
            Argument::text("vtype").one_of(TYPES),
            Argument::any("value").aliases(&["answer"]),
            Argument::flag("unseen"),
        ]];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::Together(&["question", "vtype", "value"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let package = arguments.value("name");
        let stdout = system.query(&Command::new("debconf-show").args([&package]))?.text();
        // `* package/question: answer`; the star means that the question was asked.
        let answer = |line: &str| {
            let (question, answer) = line.trim_start_matches(['*', ' ']).split_once(':')?;
            Some((question.trim().to_owned(), Value::from(answer.trim())))
        };
        let mut current: Map<String, Value> = stdout.lines().filter_map(answer).collect();
        let outcome = Outcome::new(false).with("msg", "");
        let Some(question) = arguments.text("question") else {
            return Ok(outcome.with("current", current));
        };
        let kind = arguments.value("vtype");
        let value = match arguments.any("value") {
            Some(Value::Array(items)) => items.iter().map(text_of).collect::<Vec<_>>().join(", "),
            Some(Value::Bool(truth)) => truth.to_string(),
            other => other.map(text_of).unwrap_or_default(),
        };
        // Booleans must be lower case, since maintainer scripts compare the answer with `true`.
        let value = if kind == "boolean" { value.to_lowercase() } else { value };
        let mut existing = current.get(&question).map(text_of);
        if kind == "password" {
            // `debconf-show` hides passwords.
            existing = stored_password(&package, &question, system)?;
        }
        if existing.as_deref().is_some_and(|existing| is_same(&kind, existing, &value)) {
            return Ok(outcome.with("current", current));
        }
        let unseen = arguments.flag("unseen").then_some("-u");
        let line = format!("{package} {question} {kind} {value}");
        system
            .run_change(&Command::new("debconf-set-selections").args(unseen).stdin_text(&line))?;
        let mut previous = Map::new();
        previous.insert(question.clone(), existing.unwrap_or_default().into());
        current.clear();
        current.insert(question, value.into());
        let outcome = outcome.with("previous", previous).with("current", current);
        Ok(Outcome { changed: true, ..outcome })
    }
}

fn is_same(kind: &str, existing: &str, wanted: &str) -> bool {
    let parts = |text: &str| -> BTreeSet<String> {
        text.split(',').map(|part| part.trim().to_owned()).collect()
    };
    match kind {
        "boolean" => existing.eq_ignore_ascii_case(wanted),
        "multiselect" => parts(existing) == parts(wanted),
        _ => existing == wanted,
    }
}

/// The stored password, from a line like `package question password secret`. `None` if debconf-utils is missing.
fn stored_password(package: &str, question: &str, system: &System) -> Result<Option<String>> {
    if system.which("debconf-get-selections").is_none() {
        return Ok(None);
    }
    let text = system.query(&Command::new("debconf-get-selections"))?.text();
    let password = |line: &str| {
        let fields: Vec<&str> = line.splitn(4, '\t').collect();
        let [owner, name, "password", value] = fields[..] else { return None };
        (owner == package && name == question).then(|| value.to_owned())
    };
    Ok(text.lines().find_map(password))
}

impl Module for DpkgSelections {
    fn names(&self) -> &'static [&'static str] {
        &["dpkg_selections"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const SELECTIONS: &[&str] = &["deinstall", "hold", "install", "purge"];
        const ALL: &[&[Argument]] = &[&[
            Argument::text("name").required(),
            Argument::text("selection").one_of(SELECTIONS).required(),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let (name, wanted) = (arguments.value("name"), arguments.value("selection"));
        let stdout = system.query(&Command::new("dpkg").args(["--get-selections", &name]))?.text();
        let Some(existing) = stdout.split_whitespace().nth(1).map(str::to_owned) else {
            let message =
                format!("Failed to find package '{name}' to perform selection '{wanted}'.");
            return Err(ModuleError::new(message));
        };
        let changed = existing != wanted;
        if changed {
            let line = format!("{name} {wanted}\n");
            system
                .run_change(&Command::new("dpkg").args(["--set-selections"]).stdin_text(&line))?;
        }
        Ok(Outcome::new(changed).with("before", existing).with("after", wanted))
    }
}
