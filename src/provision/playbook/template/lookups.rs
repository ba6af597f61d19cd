//! Lookups that only transform values. Lookups that need files or the environment of the operator's machine are
//! forwarded to `local::lookups`.

use super::environment::{Arguments, failed, scope};
use super::rewrite::short_name;
use super::scope::ScopeData;
use super::values::from_json;
use super::{EvalError, plugins};
use crate::python::PluginKind;
use crate::request::{Answer, ControllerRequest, FileKind};
use minijinja::value::{Kwargs, Rest};
use minijinja::{Environment, Error, State, Value};
use serde_json::{Map, Value as Json, json};
use std::sync::Arc;

pub fn add(environment: &mut Environment<'static>) {
    environment.add_function(
        "lookup",
        |state: &State<'_, '_>, name: String, args: Rest<Value>, kwargs: Kwargs| {
            let wants_list = false;
            lookup(state, &name, Arguments::new(args, &kwargs)?, wants_list)
        },
    );
    for name in ["query", "q"] {
        environment.add_function(
            name,
            |state: &State<'_, '_>, name: String, args: Rest<Value>, kwargs: Kwargs| {
                let wants_list = true;
                lookup(state, &name, Arguments::new(args, &kwargs)?, wants_list)
            },
        );
    }
    environment.add_function("undef", |_: Option<String>, _: Kwargs| Value::UNDEFINED);
}

fn lookup(
    state: &State<'_, '_>,
    name: &str,
    call_args: Arguments,
    wants_list: bool,
) -> Result<Value, Error> {
    let scope = scope(state)?;
    let Arguments { values, mut named } = call_args;
    let wants_list =
        wants_list || named.remove("wantlist").is_some_and(|wants| super::is_truthy(&wants));
    let errors = named.remove("errors").map(|errors| mesoform_modules::text_of(&errors));
    let found = match evaluate(&scope, name, values, named) {
        Ok(found) => found,
        Err(EvalError::Unanswered(request)) => return Err(scope.request(*request)),
        Err(_) if matches!(errors.as_deref(), Some("ignore" | "warn")) => {
            return Ok(if wants_list { Value::from(Vec::<Value>::new()) } else { Value::from(()) });
        }
        Err(error) => return Err(failed(error.to_string())),
    };
    let is_text = found.iter().all(Json::is_string);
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
        "nested" | "cartesian" => {
            let mut rows = vec![Vec::new()];
            for list in lists(&terms) {
                let with = |row: &Vec<Json>| {
                    let row = row.clone();
                    list.iter()
                        .map(move |item| [row.clone(), vec![item.clone()]].concat())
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
                lists.iter().map(|list| list.get(at).cloned().unwrap_or_default()).collect()
            };
            (0..longest).map(|at| Json::Array(row(at))).collect()
        }
        "random_choice" => scope.context.random.one_of(&terms).into_iter().cloned().collect(),
        "subelements" => {
            let pairs = subelements(&terms).map_err(|cause| lookup_error(&cause))?;
            let path = terms.get(1).map(mesoform_modules::text_of).unwrap_or_default();
            pairs.into_iter().map(|pair| remove_subelements(pair, &path)).collect()
        }
        "sequence" => sequence(&terms, &options).map_err(|cause| lookup_error(&cause))?,
        "vars" => {
            let mut found = Vec::new();
            for term in &terms {
                let name = mesoform_modules::text_of(term);
                // The name is never evaluated as a template: a host may have returned it, and templates can run programs
                // on the operator's machine.
                found.push(match (scope.value(&name), options.get("default")) {
                    (Err(EvalError::Undefined(_)), Some(default)) => default.clone(),
                    (Err(EvalError::Undefined(cause)), None) => {
                        let cause = format!("no variable found with this name: {name}: {cause}");
                        return Err(lookup_error(&cause));
                    }
                    (value, _) => value?,
                });
            }
            found
        }
        "varnames" => {
            let mut found = Vec::new();
            for term in &terms {
                let pattern = super::filters::pattern(&mesoform_modules::text_of(term));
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
                let (text_options, text) = super::TemplateOptions::read(&options, &text);
                let mut vars = super::file_vars(scope.context.dialect, &name, &path);
                let more = options.get("template_vars").and_then(Json::as_object).cloned();
                vars.extend(more.unwrap_or_default());
                let scope = scope.with(vars);
                found.push(scope.render_file(&path, text, &text_options)?.into());
            }
            found
        }
        _ => {
            // If the only term is a list, these lookups use its items as the terms.
            if terms.len() == 1 && matches!(name, "file" | "lines" | "pipe" | "env" | "fileglob") {
                terms = as_list(&terms[0]);
            }
            let request = ControllerRequest::Lookup {
                task: scope.context.task,
                plugin: name.to_owned(),
                terms,
                options,
            };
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

/// For terms such as `[users, 'keys']`, returns a `[user, key]` pair for each key of each user.
pub fn subelements(terms: &[Json]) -> Result<Vec<Json>, String> {
    let (items, path) = match terms {
        [Json::Array(items), path, ..] => (items.clone(), path),
        [Json::Object(map), path, ..] => (map.values().cloned().collect(), path),
        _ => return Err("it takes a list and the name of a key".to_owned()),
    };
    let skip_missing =
        terms.get(2).is_some_and(|options| super::is_truthy(&options["skip_missing"]));
    let path = mesoform_modules::text_of(path);
    let mut pairs = Vec::new();
    for item in items {
        let found = path.split('.').try_fold(&item, |value, key| value.get(key));
        match found {
            Some(Json::Array(children)) => {
                pairs.extend(children.iter().map(|sub| json!([item, sub])))
            }
            _ if skip_missing => {}
            _ => return Err(format!("could not find '{path}' key in iterated item {item}")),
        }
    }
    Ok(pairs)
}

/// Removes the list at `path` from the parent in a `[parent, child]` pair of [`subelements`]. The
/// lookup `subelements` removes this list, whereas the filter of the same name keeps it.
fn remove_subelements(mut pair: Json, path: &str) -> Json {
    let (parents, list) = path.rsplit_once('.').unwrap_or(("", path));
    let mut parents = parents.split('.').filter(|key| !key.is_empty());
    let item = pair.get_mut(0);
    let parent = item.and_then(|item| parents.try_fold(item, |value, key| value.get_mut(key)));
    if let Some(Json::Object(parent)) = parent {
        parent.shift_remove(list);
    }
    pair
}

/// The items of `with_sequence`: `start=1 end=5 stride=2 format=web%02d`, or `5`, `2-10/2:host%02d`.
fn sequence(terms: &[Json], options: &Map<String, Json>) -> Result<Vec<Json>, String> {
    let mut options = options.clone();
    for term in terms {
        let text = mesoform_modules::text_of(term);
        if text.contains('=') {
            options.extend(crate::words::arguments(&text)?);
            continue;
        }
        let (range, format) =
            text.split_once(':').map_or((text.as_str(), None), |(r, f)| (r, Some(f)));
        let (range, stride) = range.split_once('/').map_or((range, None), |(r, s)| (r, Some(s)));
        let (start, end) =
            range.split_once('-').filter(|(s, _)| !s.is_empty()).unwrap_or(("1", range));
        options.insert("start".into(), start.into());
        options.insert("end".into(), end.into());
        options.extend(stride.map(|stride| ("stride".to_owned(), stride.into())));
        options.extend(format.map(|format| ("format".to_owned(), format.into())));
    }
    let number = |name: &str| -> Result<Option<i64>, String> {
        let Some(value) = options.get(name) else { return Ok(None) };
        let text = mesoform_modules::text_of(value);
        let parsed = match text.trim().strip_prefix("0x") {
            Some(hex) => i64::from_str_radix(hex, 16).ok(),
            None => text.trim().parse().ok(),
        };
        parsed.map(Some).ok_or_else(|| format!("can't parse {name}={text} as integer"))
    };
    let start = number("start")?.unwrap_or(1);
    let stride = number("stride")?.unwrap_or(1);
    let end = match (number("count")?, number("end")?) {
        (Some(0), None) => return Ok(Vec::new()),
        (Some(count), None) => {
            let end = count.checked_sub(1).and_then(|last| last.checked_mul(stride));
            end.and_then(|end| end.checked_add(start)).ok_or("its numbers are too large")?
        }
        (None, Some(end)) => end,
        _ => return Err("must specify count or end in with_sequence".to_owned()),
    };
    if stride == 0 {
        return Ok(Vec::new());
    }
    if end < start && stride > 0 {
        return Err("to count backwards make stride negative".to_owned());
    }
    if end > start && stride < 0 {
        return Err("to count forward don't make stride negative".to_owned());
    }
    let format = options.get("format").map(mesoform_modules::text_of);
    let mut items = Vec::new();
    let mut at = start;
    while (stride > 0 && at <= end) || (stride < 0 && at >= end) {
        items.push(Json::String(match &format {
            Some(format) => formatted(format, at)?,
            None => at.to_string(),
        }));
        if items.len() > 1_000_000 {
            return Err("it has more than a million items".to_owned());
        }
        let Some(next) = at.checked_add(stride) else { break };
        at = next;
    }
    Ok(items)
}

/// Formats a number, for example with `web%02d` or `%x`.
fn formatted(format: &str, number: i64) -> Result<String, String> {
    let bad = || format!("bad formatting string: {format}");
    let (before, rest) = format.split_once('%').ok_or_else(bad)?;
    let kind = rest.find(|c: char| c.is_ascii_alphabetic()).ok_or_else(bad)?;
    // `format!` panics with a larger width.
    let width = usize::from(rest[..kind].parse::<u16>().unwrap_or(0));
    let is_padded = rest.starts_with('0');
    let (sign, magnitude) = (if number < 0 { "-" } else { "" }, number.unsigned_abs());
    let digits = match &rest[kind..=kind] {
        "x" => format!("{magnitude:x}"),
        "X" => format!("{magnitude:X}"),
        "o" => format!("{magnitude:o}"),
        "d" | "i" | "s" => magnitude.to_string(),
        _ => return Err(bad()),
    };
    let padded = match is_padded {
        true => format!("{sign}{digits:0>0$}", width.saturating_sub(sign.len())),
        false => format!("{:>width$}", format!("{sign}{digits}")),
    };
    Ok(format!("{before}{padded}{}", &rest[kind + 1..]))
}
