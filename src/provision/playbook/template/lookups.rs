//! Lookups that only transform values. Lookups that need files or the environment of the operator's machine are
//! forwarded to `local::lookups`.

use super::environment::{Arguments, failed, scope};
use super::plugins::with_error_of_original;
use super::rewrite::short_name;
use super::scope::ScopeData;
use super::sequences::{sequence, subelements_lookup};
use super::values::{OMIT, from_json};
use super::{EvalError, plugins};
use crate::python::PluginKind;
use crate::request::{Answer, ControllerRequest, FileKind};
use minijinja::value::{Kwargs, Rest};
use minijinja::{Environment, Error, ErrorKind, State, Value};
use serde_json::{Map, Value as Json, json};
use std::sync::Arc;

/// If one of these lookups refuses a call, Ansible's original decides, which has more options.
const WITH_ORIGINAL: &[&str] = &[
    "config",
    "csvfile",
    "dict",
    "ini",
    "nested",
    "password",
    "sequence",
    "subelements",
    "together",
    "varnames",
];

pub fn add(environment: &mut Environment<'static>) {
    environment.add_function(
        "lookup",
        |state: &State<'_, '_>, name: String, args: Rest<Value>, kwargs: Kwargs| {
            let wants_list = false;
            lookup(state, &name, args, &kwargs, wants_list)
        },
    );
    for name in ["query", "q"] {
        environment.add_function(
            name,
            |state: &State<'_, '_>, name: String, args: Rest<Value>, kwargs: Kwargs| {
                let wants_list = true;
                lookup(state, &name, args, &kwargs, wants_list)
            },
        );
    }
    environment.add_function(
        "undef",
        |state: &State<'_, '_>, hint: Option<String>, kwargs: Kwargs| -> Result<Value, Error> {
            let hint = hint.or(kwargs.get("hint")?);
            let hint = hint.unwrap_or_else(|| "a mandatory variable has no value".to_owned());
            Ok(scope(state)?.undefined(Error::new(ErrorKind::UndefinedError, hint)))
        },
    );
}

/// As in Ansible, the result is undefined if an argument is, or a variable that the lookup needs.
fn lookup(
    state: &State<'_, '_>,
    name: &str,
    args: Rest<Value>,
    kwargs: &Kwargs,
    wants_list: bool,
) -> Result<Value, Error> {
    let scope = scope(state)?;
    let undefined = |cause: String| scope.undefined(Error::new(ErrorKind::UndefinedError, cause));
    if let Some(undefined) = args.iter().find(|term| term.is_undefined()) {
        return Ok(undefined.clone());
    }
    // `default=undef()` requires the environment variable. `omit` stands for this default until it is used.
    let requires_value = short_name(name) == "env"
        && kwargs.has("default")
        && kwargs.peek::<Value>("default")?.is_undefined();
    let omitted: Kwargs = [("default", Value::from(OMIT))].into_iter().collect();
    let call_args = Arguments::new(args, if requires_value { &omitted } else { kwargs });
    let Arguments { values, mut named } = match call_args {
        Err(error) if error.kind() == ErrorKind::UndefinedError => {
            return Ok(scope.undefined(error));
        }
        call_args => call_args?,
    };
    let wants_list =
        wants_list || named.remove("wantlist").is_some_and(|wants| super::is_truthy(&wants));
    let errors = named.remove("errors").map(|errors| mesoform_modules::text_of(&errors));
    let found = match evaluate(&scope, name, values, named) {
        Ok(found) if requires_value && found.iter().any(|value| value == OMIT) => {
            return Ok(undefined("the environment variable is not set".to_owned()));
        }
        Ok(found) => found,
        Err(EvalError::Unanswered(request)) => return Err(scope.request(*request)),
        Err(_) if matches!(errors.as_deref(), Some("ignore" | "warn")) => {
            return Ok(if wants_list { Value::from(Vec::<Value>::new()) } else { Value::from(()) });
        }
        Err(EvalError::Undefined(cause)) => return Ok(undefined(cause)),
        Err(error) => return Err(failed(error.to_string())),
    };
    let is_text = !found.is_empty() && found.iter().all(Json::is_string);
    Ok(match (&found[..], wants_list) {
        (_, true) => from_json(&Json::Array(found)),
        ([one], false) => from_json(one),
        (_, false) if is_text => {
            let texts: Vec<&str> = found.iter().filter_map(Json::as_str).collect();
            Value::from(texts.join(","))
        }
        (_, false) => from_json(&Json::Array(found)),
    })
}

/// Runs the lookup `name` for the functions `lookup` and `query`, or for a `with_NAME` loop.
///
/// # Errors
/// The terms are invalid, or the operator's machine has not yet answered the lookup's request.
pub fn evaluate(
    scope: &Arc<ScopeData>,
    name: &str,
    terms: Vec<Json>,
    options: Map<String, Json>,
) -> Result<Vec<Json>, EvalError> {
    let short = short_name(name);
    if !scope.context.can_ask_python || !WITH_ORIGINAL.contains(&short) {
        return evaluate_once(scope, name, terms, options);
    }
    let cause = match evaluate_once(scope, name, terms.clone(), options.clone()) {
        Err(EvalError::Failed(cause)) => cause,
        result => return result,
    };
    super::plugins::lookup(scope, short, terms, options).map_err(|error| match error {
        EvalError::Unanswered(_) => error,
        error => {
            EvalError::Failed(with_error_of_original(cause, PluginKind::Lookup, short, &error))
        }
    })
}

fn evaluate_once(
    scope: &Arc<ScopeData>,
    name: &str,
    mut terms: Vec<Json>,
    options: Map<String, Json>,
) -> Result<Vec<Json>, EvalError> {
    if !plugins::is_built_in(PluginKind::Lookup, name) {
        return plugins::lookup(scope, name, terms, options);
    }
    let name = short_name(name);
    let lookup_error = |cause: &str| EvalError::Failed(format!("lookup '{name}': {cause}"));
    let lists = |terms: &[Json]| terms.iter().map(as_list).collect::<Vec<_>>();
    Ok(match name {
        // Flattens one level of nested lists.
        "items" => terms.into_iter().flat_map(|term| as_list(&term)).collect(),
        "list" => terms,
        "flattened" => {
            let mut flat = Vec::new();
            terms.iter().for_each(|term| flatten(term, &mut flat));
            flat
        }
        "indexed_items" => {
            let items = terms.into_iter().flat_map(|term| as_list(&term)).enumerate();
            items.map(|(at, item)| json!([at, item])).collect()
        }
        "dict" => {
            let mut pairs = Vec::new();
            for term in &terms {
                let map = term.as_object().ok_or_else(|| lookup_error("it takes a mapping"))?;
                pairs.extend(map.iter().map(|(key, value)| json!({ "key": key, "value": value })));
            }
            pairs
        }
        "nested" | "together" if terms.is_empty() => return Err(lookup_error("it takes lists")),
        "nested" | "cartesian" => {
            let mut rows = vec![Vec::new()];
            for list in lists(&terms) {
                let with = |row: &Vec<Json>| {
                    let row = row.clone();
                    list.iter()
                        .map(move |item| [row.clone(), as_list(item)].concat())
                        .collect::<Vec<_>>()
                };
                rows = rows.iter().flat_map(with).collect();
            }
            rows.into_iter().map(Json::Array).collect()
        }
        "together" => {
            let lists = lists(&terms);
            let longest = lists.iter().map(Vec::len).max().unwrap_or(0);
            let row = |at: usize| -> Vec<Json> {
                lists.iter().flat_map(|list| as_list(list.get(at).unwrap_or(&Json::Null))).collect()
            };
            (0..longest).map(|at| Json::Array(row(at))).collect()
        }
        "random_choice" => scope.context.random.one_of(&terms).into_iter().cloned().collect(),
        "subelements" => subelements_lookup(&terms).map_err(|cause| lookup_error(&cause))?,
        "sequence" => sequence(&terms, &options).map_err(|cause| lookup_error(&cause))?,
        "vars" => {
            let mut found = Vec::new();
            for term in &terms {
                let name = term.as_str().ok_or_else(|| lookup_error("it takes names"))?;
                // The name is never evaluated as a template: a host may have returned it, and templates can run programs
                // on the operator's machine.
                found.push(match (scope.value(name), options.get("default")) {
                    (Err(EvalError::Undefined(_)), Some(default)) => default.clone(),
                    (Err(EvalError::Undefined(cause)), None) => {
                        let cause = format!("no variable found with this name: {name}: {cause}");
                        return Err(EvalError::Undefined(cause));
                    }
                    (value, _) => value?,
                });
            }
            found
        }
        "varnames" => {
            let mut found = Vec::new();
            for term in &terms {
                let text = term.as_str().ok_or_else(|| lookup_error("it takes texts"))?;
                let pattern = super::filters::pattern(text);
                let pattern = pattern.map_err(|cause| lookup_error(&cause))?;
                found.extend(
                    scope
                        .names()
                        .into_iter()
                        .filter(|name| pattern.is_match(name))
                        .map(|name| json!(name)),
                );
            }
            found
        }
        "template" => {
            let mut found = Vec::new();
            for term in &terms {
                let name = mesoform_modules::text_of(term);
                let request = ControllerRequest::File {
                    task: scope.context.task,
                    kind: FileKind::Template,
                    name: name.clone(),
                };
                let Some(answer) = scope.context.answers.get(&request) else {
                    return Err(EvalError::Unanswered(Box::new(request)));
                };
                let (path, file) = answer.into_file().map_err(|cause| lookup_error(&cause))?;
                let text = String::from_utf8(file.content.unwrap_or_default());
                let text = text.map_err(|_| lookup_error(&format!("{path} is not UTF-8 text")))?;
                let (text_options, text) = super::TemplateOptions::read(&options, &text)
                    .map_err(|cause| lookup_error(&cause))?;
                let mut vars = super::file_vars(scope.context.dialect, &name, &path);
                let more = options.get("template_vars").and_then(Json::as_object).cloned();
                vars.extend(more.unwrap_or_default());
                let scope = scope.with(vars);
                found.push(scope.file_value(&path, text, &text_options)?);
            }
            found
        }
        _ => {
            // If the only term is a list, these lookups use its items as the terms.
            if terms.len() == 1 && matches!(name, "file" | "lines" | "pipe" | "env" | "fileglob") {
                terms = as_list(&terms[0]);
            }
            let number = scope.count_lookup(name, &terms, &options);
            let request = ControllerRequest::Lookup {
                task: scope.context.task,
                plugin: name.to_owned(),
                terms,
                options,
            };
            let request = request.repeated(number);
            match scope.context.answers.get(&request) {
                Some(Answer::Value(Json::Array(items))) => items,
                Some(Answer::Failed(cause)) => return Err(lookup_error(&cause)),
                Some(_) => {
                    return Err(lookup_error("the operator's machine did not return a list"));
                }
                None => return Err(EvalError::Unanswered(Box::new(request))),
            }
        }
    })
}

fn as_list(value: &Json) -> Vec<Json> {
    match value {
        Json::Array(items) => items.clone(),
        one => vec![one.clone()],
    }
}

fn flatten(value: &Json, flat: &mut Vec<Json>) {
    match value {
        Json::Array(items) => items.iter().for_each(|item| flatten(item, flat)),
        Json::Null => {}
        one => flat.push(one.clone()),
    }
}
