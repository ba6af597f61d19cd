//! Compares each object of the schemas with the parser's messages about wrong definitions.

use super::{app_schema, files, in_repository, job_schema, parse};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The objects in which the parser ignores unknown fields without a warning, so that it has no list
/// of their names. The schemas refuse unknown fields there, too.
const WITHOUT_LIST: &str = "checkCommand command discovery discoveryPort ipAddress jobVolume \
    network networkInfo parameter resourceLimits secret secretReference unreachableStrategy \
    upgradeStrategy volume";

/// Calls `visit` with the kind of the definition, the path and the schema of each object.
fn for_each_object(mut visit: impl FnMut(&str, &str, &Value)) {
    let (apps, jobs) = (app_schema(), job_schema());
    for (file, kind) in [(&apps, "app"), (&apps, "pod"), (&apps, "group"), (&jobs, "job")] {
        let mut open = vec![(String::new(), &file["definitions"][kind])];
        while let Some((path, schema)) = open.pop() {
            if schema.get("title").is_some() {
                visit(kind, &path, schema);
                open.extend(fields(schema).map(|(name, it)| (format!("{path}/{name}"), it)));
            }
            open.extend(schema.get("items").map(|it| (format!("{path}(0)"), it)));
            open.extend(schema.get("additionalProperties").map(|it| (format!("{path}/a"), it)));
            open.extend(items(&schema["anyOf"]).map(|it| (path.clone(), it)));
        }
    }
}

fn fields(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object["properties"].as_object().into_iter().flatten()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// The errors and warnings, as `path: message`, for a definition with only `value` at `path`.
fn messages(kind: &str, path: &str, value: Value) -> Vec<String> {
    let steps = path.rsplit('/').filter(|step| !step.is_empty());
    let definition = steps.fold(value, |value, step| match step.strip_suffix("(0)") {
        Some(list) => json!({ list: [value] }),
        None => json!({ step: value }),
    });
    match parse(kind, &definition) {
        Ok((_, warnings)) => warnings,
        Err(mut problems) => {
            let warnings = problems.take_warnings();
            problems.errors().map(|(path, it)| format!("{path}: {it}")).chain(warnings).collect()
        }
    }
}

/// The words in quotes in the parser's source, among which are all names that it knows.
fn candidate_names() -> BTreeSet<String> {
    let word = regex::Regex::new(r#""([a-z][A-Za-z0-9_]*)""#).unwrap();
    let model = in_repository("src/services/scheduler/model");
    let mut names = BTreeSet::new();
    for folder in [".", "job", "pod", "update"] {
        for (_, source) in files(&model.join(folder), &["rs"]) {
            names.extend(word.captures_iter(&source).map(|found| found[1].to_owned()));
        }
    }
    names
}

#[test]
fn objects_have_the_fields_that_the_parser_knows() {
    let (candidates, mut without_list) = (candidate_names(), BTreeSet::new());
    for_each_object(|kind, path, object| {
        let mut known = candidates.clone();
        for message in messages(kind, path, known.iter().map(|name| (name, true)).collect()) {
            if let Some((field, _)) = message.split_once(": unknown field") {
                known.remove(field.rsplit('/').next().unwrap());
            }
        }
        if known == candidates {
            without_list.insert(object["title"].as_str().unwrap().to_owned());
        } else {
            let names = BTreeSet::from_iter(fields(object).map(|(name, _)| name.clone()));
            assert_eq!(names, known, "{kind} {path}");
        }
    });
    assert_eq!(Vec::from_iter(without_list).join(" "), WITHOUT_LIST);
}

#[test]
fn fields_have_the_types_and_words_that_the_parser_expects() {
    let (mut with_type, mut with_words) = (0, 0);
    for_each_object(|kind, path, object| {
        for (name, field) in fields(object) {
            let path = format!("{path}/{name}");
            let alternatives = items(&field["anyOf"]).chain([field]);
            let types = Vec::from_iter(alternatives.flat_map(|it| items(&it["type"])));
            let all = [json!("?"), json!([])].map(|value| messages(kind, &path, value)).concat();
            for message in all.iter().filter_map(|it| it.strip_prefix(&path)) {
                if let Some(expected) = message.strip_prefix(": error.expected.js") {
                    let fits =
                        |it: &&Value| *it == expected || *it == "integer" && expected == "number";
                    assert!(types.iter().any(fits), "{kind} {path} must be {expected}");
                    with_type += 1;
                } else if let Some(list) = message.strip_prefix(": unknown variant `?`") {
                    let expected = list.split('`').skip(1).step_by(2).map(str::to_lowercase);
                    let words = items(&field["anyOf"][0]["enum"]).filter_map(Value::as_str);
                    let words = BTreeSet::from_iter(words.map(str::to_lowercase));
                    assert_eq!(words, BTreeSet::from_iter(expected), "{kind} {path}");
                    with_words += 1;
                }
            }
        }
    });
    assert!(with_type > 300 && with_words > 15, "{with_type} types, {with_words} lists of words");
}
