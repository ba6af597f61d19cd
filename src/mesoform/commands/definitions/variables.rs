//! `${NAME}` in definitions. As in Marathon, it is ordinary text, unless the user asks for its replacement.

use super::read::{Definition, Mistake};
use mesoform_api::labels::{BACKUP_COMMAND, PRE_DEPLOY, RESTORE_COMMAND};
use serde_json::Value;
use std::cell::RefCell;
use std::collections::BTreeSet;

/// In these fields, a shell in the task may replace it.
const COMMANDS: [&str; 7] = [
    "cmd",
    "args",
    "command",
    "arguments",
    PRE_DEPLOY.name,
    BACKUP_COMMAND.name,
    RESTORE_COMMAND.name,
];

type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Replaces the variables if `substitutes`, and otherwise warns about them.
pub fn apply(
    substitutes: bool,
    definitions: &mut [Definition],
    found_warnings: &mut Vec<Mistake>,
    mistakes: &mut Vec<Mistake>,
) {
    if substitutes {
        found_warnings.extend(unset_in_commands(definitions));
        mistakes.extend(substitute(definitions, &|name| std::env::var(name).ok()));
    } else {
        found_warnings.extend(warnings(definitions));
    }
}

/// Returns a mistake for each variable that is unset or empty, and has no default.
pub fn substitute(definitions: &mut [Definition], lookup: Lookup) -> Vec<Mistake> {
    for_each_text(definitions, &|text| {
        let (result, unset) = expand(text, lookup);
        *text = result;
        let name = unset.first()?;
        Some(format!(
            "the variable {name} is not set, or is empty; set it, or write ${{{name}:-DEFAULT}}"
        ))
    })
}

/// The variables that are substituted elsewhere, and that a command names although its task lacks them.
pub fn unset_in_commands(definitions: &mut [Definition]) -> Vec<Mistake> {
    let names = RefCell::new(BTreeSet::new());
    for_each_text(definitions, &|text| {
        names
            .borrow_mut()
            .extend(text.split("${").skip(1).filter_map(|it| Some(reference(it)?.0.to_owned())));
        None
    });
    let mut warnings = Vec::new();
    for definition in definitions {
        let mut commands = [Definition::new("", definition.value.clone())];
        for_each_text(&mut commands, &|text| {
            text.clear();
            None
        });
        let text = commands[0].value.to_string();
        for name in names.borrow().iter().filter(|it| {
            text.contains(&format!("${{{it}}}")) && !text.contains(&format!("\"{it}\""))
        }) {
            warnings.push(definition.mistake(
                "/",
                &format!(
                    "a command has ${{{name}}}, which is not substituted there; add {name} to env"
                ),
            ));
        }
    }
    warnings
}

/// Without `--substitute`.
pub fn warnings(definitions: &mut [Definition]) -> Vec<Mistake> {
    for_each_text(definitions, &|text| {
        let (result, _) = expand(&text.replace("$${", ""), &|_| None);
        let warning = "has ${…}, which stays as it is; `mesoform app deploy FILE --substitute` takes it from this machine's environment";
        (result != text.replace("$${", "")).then(|| warning.to_owned())
    })
}

fn for_each_text(
    definitions: &mut [Definition],
    check: &dyn Fn(&mut String) -> Option<String>,
) -> Vec<Mistake> {
    let mut mistakes = Vec::new();
    for definition in definitions {
        let (mut pending, mut found) = (vec![(String::new(), &mut definition.value)], Vec::new());
        while let Some((path, value)) = pending.pop() {
            match value {
                Value::String(text) if text.contains("${") => {
                    found.extend(check(text).map(|it| (path, it)))
                }
                Value::Array(items) => pending
                    .extend((0..).zip(items).map(|(index, it)| (format!("{path}/{index}"), it))),
                Value::Object(fields) => {
                    let others =
                        fields.iter_mut().filter(|(name, _)| !COMMANDS.contains(&name.as_str()));
                    pending.extend(others.map(|(name, it)| (format!("{path}/{name}"), it)));
                }
                _ => {}
            }
        }
        mistakes
            .extend(found.iter().rev().map(|(path, message)| definition.mistake(path, message)));
    }
    mistakes
}

/// The text with the values, and the names that lack one. `$${` stands for `${`.
fn expand(text: &str, lookup: Lookup) -> (String, Vec<String>) {
    let mut parts = text.split("${");
    let mut previous = parts.next().unwrap_or_default();
    let (mut result, mut unset) = (previous.to_owned(), Vec::new());
    for part in parts {
        match reference(part) {
            _ if previous.ends_with('$') => result += &format!("{{{part}"),
            Some((name, default, rest)) => {
                let value = lookup(name).filter(|it| !it.is_empty()).or(default.map(str::to_owned));
                unset.extend(value.is_none().then(|| name.to_owned()));
                result += &(value.unwrap_or_default() + rest);
            }
            None => result += &format!("${{{part}"),
        }
        previous = part;
    }
    (result, unset)
}

/// The name, the default, and the rest of the text after `${`.
fn reference(text: &str) -> Option<(&str, Option<&str>, &str)> {
    let (inner, rest) = text.split_once('}')?;
    let (name, modifier) = inner.split_at(
        inner.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(inner.len()),
    );
    let modifier = modifier.strip_prefix(':').unwrap_or(modifier);
    let is_known = modifier.is_empty() || modifier.starts_with(['-', '?']);
    let is_name = name.starts_with(|c: char| !c.is_ascii_digit());
    (is_known && is_name).then_some((name, modifier.strip_prefix('-'), rest))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use serde_json::json;

    #[test]
    fn only_a_request_replaces_variables_and_never_in_commands() {
        let env = json!({ "A": "${TAG}${NONE:-b} $${TAG} ${1} $TAG", "B": "${NONE:?needed}" });
        let mut all = [Definition::new("a.yml", json!({ "cmd": "${TAG}", "env": env }))];
        assert_eq!((warnings(&mut all).len(), unset_in_commands(&mut all).len()), (2, 1));
        assert_eq!(all[0].value["env"], env);
        let mistakes = substitute(&mut all, &|name| (name == "TAG").then(|| "v$".to_owned()));
        assert_eq!(
            [&all[0].value["cmd"], &all[0].value["env"]["A"]],
            ["${TAG}", "v$b ${TAG} ${1} $TAG"]
        );
        assert!(
            mistakes.len() == 1
                && mistakes[0].to_string().starts_with("a.yml: env.B: the variable NONE")
        );
    }

    proptest! {
        #[test]
        fn an_escaped_text_stays_the_same(text in "[${}:?aé-]{0,20}") {
            prop_assert_eq!(expand(&text.replace("${", "$${"), &|_| None), (text, vec![]));
        }
    }
}
