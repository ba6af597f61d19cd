//! Lookups that only transform values. Lookups that need files or the environment of the operator's machine are
//! forwarded to `local::lookups`.

use super::evaluation::Evaluation;
use super::plugins::{self, short_name, stored_args};
use super::sequences::{sequence, subelements_lookup};
use super::{TemplateOptions, file_vars};
use crate::Dialect;
use crate::python::PluginKind;
use crate::request::{Answer, ControllerRequest};
use mesoform_jinja::render_file;
use mesoform_modules::{Pattern, text_of};
use mesoform_value::{Args, Error, ErrorKind, Result, Value};
use serde_json::{Value as Json, json};
use std::rc::Rc;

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

/// Runs the lookup `name` for the functions `lookup` and `query`, or for a `with_NAME` loop.
pub fn evaluate(evaluation: &Rc<Evaluation>, name: &str, args: &Args) -> Result<Vec<Value>> {
    let (scope, kind) = (&evaluation.scope, PluginKind::Lookup);
    if !plugins::is_built_in(kind, name) || plugins::is_replaced(scope, kind, name) {
        return plugins::lookup(evaluation, name, args);
    }
    let name = short_name(name);
    let found = match name {
        "env" => environment_variables(evaluation, args.clone()),
        "template" => templates(evaluation, args),
        "vars" => variables(evaluation, args.clone()),
        _ => built_in(evaluation, name, args)
            .map(|found| found.iter().map(Value::from_stored).collect()),
    };
    let refusal = match found {
        Err(error) if error.kind == ErrorKind::Failed => {
            Error::failed(format!("lookup '{name}': {error}"))
        }
        found => return found,
    };
    match WITH_ORIGINAL.contains(&name) {
        true => plugins::ask_original(scope, kind, name, refusal, || {
            plugins::lookup(evaluation, name, args)
        }),
        false => Err(refusal),
    }
}

/// The default may be undefined: `default=undef()`.
fn environment_variables(evaluation: &Evaluation, mut args: Args) -> Result<Vec<Value>> {
    let default = args.take("default").unwrap_or_else(|| "".into());
    args.named.push(("default".to_owned(), Value::None));
    let value = |found: &Json| found.as_str().map_or_else(|| default.clone(), Value::from);
    Ok(built_in(evaluation, "env", &args)?.iter().map(value).collect())
}

fn templates(evaluation: &Evaluation, args: &Args) -> Result<Vec<Value>> {
    let (terms, options) = stored_args(args)?;
    let render = |name: String| {
        let (path, text) = evaluation.template_file(&name)?;
        let (text_options, text) = TemplateOptions::read(&options, &text).map_err(Error::failed)?;
        // Unlike the module, the lookup keeps the line endings of a text without tags.
        if text_options == TemplateOptions::default() && !super::is_template(text) {
            return Ok(text.into());
        }
        let mut vars = file_vars(evaluation.scope.context.dialect, &name, &path);
        vars.extend(
            options.get("template_vars").and_then(Json::as_object).cloned().unwrap_or_default(),
        );
        render_file(
            &evaluation.within(evaluation.scope.with(vars)).env(),
            &path,
            text,
            &text_options,
        )
    };
    terms.iter().map(text_of).map(render).collect()
}

/// A name is never evaluated as a template: a host may have returned it.
fn variables(evaluation: &Rc<Evaluation>, mut args: Args) -> Result<Vec<Value>> {
    args.check()?;
    let default = args.take("default");
    let value = |term: &Value| {
        let name = term.require_str()?;
        let missing = || Value::undefined(format!("no variable found with this name: {name}"));
        match (evaluation.env().variable(name)?.unwrap_or_else(missing), &default) {
            (value, Some(default)) if !value.is_defined()? => Ok(default.clone()),
            (value, _) => Ok(value),
        }
    };
    args.values.iter().map(value).collect()
}

/// The lookups that work on stored values.
fn built_in(evaluation: &Evaluation, name: &str, args: &Args) -> Result<Vec<Json>> {
    let scope = &evaluation.scope;
    let (mut terms, options) = stored_args(args)?;
    let lists = |terms: &[Json]| terms.iter().map(items_or_keys).collect::<Vec<_>>();
    Ok(match name {
        // Flattens one level of nested lists.
        "items" => terms.into_iter().flat_map(|term| as_list(&term)).collect(),
        "list" => terms,
        "flattened" => {
            let mut flat = Vec::new();
            flatten(&terms, &mut flat);
            flat.retain(|item| !item.is_null() || scope.context.dialect == Dialect::Modern);
            flat
        }
        "indexed_items" => {
            let items = terms.into_iter().flat_map(|term| as_list(&term)).enumerate();
            items.map(|(at, item)| json!([at, item])).collect()
        }
        "dict" => {
            let mut pairs = Vec::new();
            for term in &terms {
                let map = term.as_object().ok_or_else(|| Error::failed("it takes a mapping"))?;
                pairs.extend(map.iter().map(|(key, value)| json!({ "key": key, "value": value })));
            }
            pairs
        }
        "nested" | "together" if terms.is_empty() => return Err(Error::failed("it takes lists")),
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
            match name == "nested" && terms.len() > 1 {
                true => rows.iter().map(|row| row.iter().flat_map(as_list).collect()).collect(),
                false => rows.into_iter().map(Json::Array).collect(),
            }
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
        "subelements" => subelements_lookup(&terms).map_err(Error::failed)?,
        "sequence" => sequence(&terms, &options).map_err(Error::failed)?,
        "varnames" => {
            let mut found = Vec::new();
            for term in &terms {
                let text = term.as_str().ok_or_else(|| Error::failed("it takes texts"))?;
                let pattern = Pattern::with_flags(text, "")
                    .map_err(|error| Error::failed(error.to_string()))?;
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
            match evaluation.answer(request.repeated(number))? {
                Answer::Value(Json::Array(items)) => items,
                _ => return Err(Error::failed("the operator's machine did not return a list")),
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

fn items_or_keys(value: &Json) -> Vec<Json> {
    value
        .as_object()
        .map_or_else(|| as_list(value), |map| map.keys().map(|key| json!(key)).collect())
}

/// As in Ansible, a list ends at the text `None` or `null`.
fn flatten(items: &[Json], flat: &mut Vec<Json>) {
    for item in items.iter().take_while(|item| !matches!(item.as_str(), Some("None" | "null"))) {
        match item {
            Json::Array(items) => flatten(items, flat),
            one => flat.push(one.clone()),
        }
    }
}
