//! Filters, tests and lookups that are not built in. Python runs them on the operator's machine.

use super::Scope;
use super::evaluation::Evaluation;
use crate::python::{PluginCall, PluginKind, PluginReply};
use crate::request::{Answer, ControllerRequest};
use mesoform_jinja::{Kind, OLD_FILTERS, UsedNames};
use mesoform_value::{Args, Error, ErrorKind, Result, Value};
use serde_json::{Map, Value as Json};
use std::rc::Rc;

/// The lookups of `template::lookups` and `local::lookups`.
const BUILT_IN_LOOKUPS: &[&str] = &[
    "cartesian",
    "config",
    "csvfile",
    "dict",
    "env",
    "expanduser",
    "expandvars",
    "file",
    "fileglob",
    "first_found",
    "flattened",
    "indexed_items",
    "ini",
    "inventory_hostnames",
    "items",
    "lines",
    "list",
    "nested",
    "password",
    "pipe",
    "random_choice",
    "realpath",
    "sequence",
    "subelements",
    "template",
    "together",
    "unvault",
    "url",
    "varnames",
    "vars",
];

/// Variables that no layer holds, and that lookups read.
const COMPUTED_VARIABLES: &[&str] = &["ansible_play_hosts", "ansible_search_path", "hostvars"];

impl From<Kind> for PluginKind {
    fn from(kind: Kind) -> Self {
        match kind {
            Kind::Filter => Self::Filter,
            Kind::Test => Self::Test,
        }
    }
}

/// The name of a lookup without a collection that built-in ones belong to.
pub fn short_name(name: &str) -> &str {
    let collections = ["ansible.builtin.", "ansible.legacy.", "community.general."];
    collections.iter().find_map(|collection| name.strip_prefix(collection)).unwrap_or(name)
}

/// Whether any dialect has this plugin. The name may start with a collection.
pub fn is_built_in(kind: PluginKind, name: &str) -> bool {
    match kind {
        PluginKind::Filter => mesoform_jinja::is_built_in(Kind::Filter, name),
        PluginKind::Test => mesoform_jinja::is_built_in(Kind::Test, name),
        PluginKind::Lookup => BUILT_IN_LOOKUPS.contains(&short_name(name)),
    }
}

/// Whether a plugin of the operator runs in place of the built-in one. It never does for `ansible.builtin.NAME`.
pub fn is_replaced(scope: &Scope, kind: PluginKind, name: &str) -> bool {
    let name = name.trim_start_matches("ansible.legacy.");
    scope.context.replaced_plugins.iter().any(|own| own.0 == kind && own.1 == name)
}

/// Finds the first test that is used as a filter, as in `result|failed`. `is_code` is true if the text is an expression
/// without `{{ }}`.
pub fn old_filter(text: &str, is_code: bool) -> Option<&'static str> {
    let names = text.contains('|').then(|| UsedNames::of(text, is_code).filters)?;
    names.iter().find_map(|name| OLD_FILTERS.iter().copied().find(|known| known == name))
}

/// Applies a filter or test in Python to each of `inputs`, with one request.
pub fn apply(
    evaluation: &Evaluation,
    kind: PluginKind,
    name: &str,
    inputs: &[Value],
    args: &Args,
) -> Result<Vec<Value>> {
    evaluation.refuse_early_rendering()?;
    let inputs = inputs.iter().map(Value::to_stored).collect::<Result<_>>()?;
    let call = PluginCall { inputs, ..new_call(kind, name, args)? };
    let request = || ControllerRequest::Plugin(Box::new(call.clone()));
    let answers = &evaluation.scope.context.answers;
    // A rendering that stopped at each call would take quadratic time for a loop. So it goes on to collect the answers to
    // all its calls. It still ends with a request.
    if let Some(python) = answers.python().filter(|_| answers.get(&request()).is_none()) {
        evaluation.request(request());
        answers.add(request(), Answer::of_plugin(python.call_plugin(&call)));
    }
    match reply(evaluation, &call, 0)? {
        PluginReply::Values(values) => Ok(values.iter().map(Value::from_stored).collect()),
        PluginReply::Needs(_) => Err(Error::failed(format!("{kind} {name} cannot read variables"))),
    }
}

/// Passes a call that a built-in plugin has refused to Ansible's `original`, which supports more arguments and kinds of
/// values. If that fails too, the error has both causes, unless Ansible is not installed.
pub fn ask_original(
    scope: &Scope,
    kind: PluginKind,
    name: &str,
    refusal: Error,
    original: impl FnOnce() -> Result<Vec<Value>>,
) -> Result<Vec<Value>> {
    if !scope.context.can_ask_python {
        return Err(refusal);
    }
    original().map_err(|error| match error.kind {
        ErrorKind::Abort | ErrorKind::Undefined => error,
        _ if error.message.starts_with(&kind.unknown(name)) => refusal,
        _ => Error::failed(format!("{refusal} (in Python: {error})")),
    })
}

/// Runs a lookup in Python. It gets only the variables that it reads, since rendering others may fail or run commands.
pub fn lookup(evaluation: &Rc<Evaluation>, name: &str, args: &Args) -> Result<Vec<Value>> {
    let mut call = new_call(PluginKind::Lookup, name, args)?;
    let number = evaluation.scope.count_lookup(name, &call.args, &call.named);
    let names = evaluation.scope.names().into_iter().map(String::as_str);
    call.variable_names = names.chain(COMPUTED_VARIABLES.iter().copied()).map(Into::into).collect();
    // Relative paths start in this folder.
    let mut needed = "playbook_dir".to_owned();
    loop {
        match evaluation.required(&needed).and_then(|value| value.to_stored()) {
            Ok(value) => drop(call.variables.insert(needed, value)),
            Err(error) if error.kind == ErrorKind::Undefined => {
                call.variable_names.retain(|name| *name != needed)
            }
            Err(error) => return Err(error),
        }
        let is_new = |name: &String| {
            call.variable_names.contains(name) && !call.variables.contains_key(name)
        };
        needed = match reply(evaluation, &call, number)? {
            PluginReply::Values(values) => {
                return Ok(values.iter().map(Value::from_stored).collect());
            }
            PluginReply::Needs(variable) if is_new(&variable) => variable,
            PluginReply::Needs(variable) => {
                return Err(Error::undefined(format!("'{variable}' is undefined")));
            }
        };
    }
}

/// The unnamed and the named arguments, for a request.
pub fn stored_args(args: &Args) -> Result<(Vec<Json>, Map<String, Json>)> {
    let values = args.values.iter().map(Value::to_stored).collect::<Result<_>>()?;
    let named = args.named.iter().map(|(name, value)| Ok((name.clone(), value.to_stored()?)));
    Ok((values, named.collect::<Result<_>>()?))
}

fn new_call(kind: PluginKind, name: &str, args: &Args) -> Result<PluginCall> {
    let (args, named) = stored_args(args)?;
    let (inputs, variable_names, variables) = Default::default();
    Ok(PluginCall { kind, name: name.to_owned(), inputs, args, named, variable_names, variables })
}

/// `number`: see [`ControllerRequest::repeated`].
fn reply(evaluation: &Evaluation, call: &PluginCall, number: usize) -> Result<PluginReply> {
    let request = ControllerRequest::Plugin(Box::new(call.clone())).repeated(number);
    evaluation.answer(request)?.into_typed().map_err(Error::failed)
}

#[cfg(test)]
mod tests {
    use super::old_filter;

    #[test]
    fn old_filters_are_found_in_code() {
        for (text, is_code, expected) in [
            ("result|changed", true, Some("changed")),
            ("x | default('a|failed') is failed", true, None),
            ("not '{{ v | version_compare('2', '<') }}'", true, Some("version_compare")),
            ("grep x | search", false, None),
            ("{% if r | success %}a{% endif %}", false, Some("success")),
            ("{{ x | matches }} | match", false, None),
        ] {
            assert_eq!(old_filter(text, is_code), expected, "{text}");
        }
    }
}
