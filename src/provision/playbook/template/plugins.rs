//! Filters, tests and lookups that are not built in. Python runs them on the operator's machine.

use super::EvalError;
use super::environment::{Arguments, environment, failed, is_filter, scope};
use super::rewrite::short_name;
use super::scope::ScopeData;
use super::values::{from_json, to_json};
use crate::Dialect;
use crate::python::{PluginCall, PluginKind, PluginReply};
use crate::request::{Answer, ControllerRequest};
use minijinja::value::{Kwargs, Rest};
use minijinja::{Environment, Error, ErrorKind, State, Value};
use serde_json::{Map, Value as Json};
use std::borrow::Cow;
use std::sync::Arc;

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

/// Whether any dialect has this plugin. The name may start with a collection.
pub fn is_built_in(kind: PluginKind, name: &str) -> bool {
    let name = short_name(name);
    match kind {
        PluginKind::Filter => is_filter(name),
        PluginKind::Test => {
            let result = environment(Dialect::Legacy).empty_state().perform_test(name, &[]);
            !result.is_err_and(|error| error.kind() == ErrorKind::UnknownTest)
        }
        PluginKind::Lookup => BUILT_IN_LOOKUPS.contains(&name),
    }
}

/// Calls `render`. minijinja has no hook for unknown filters and tests, so each one that stops the rendering is added
/// to a copy of the environment, and the rendering is repeated.
pub fn with_plugins<T>(
    base: &Environment<'static>,
    render: impl Fn(&Environment<'static>) -> Result<T, Error>,
) -> Result<T, Error> {
    let (mut environment, mut added) = (Cow::Borrowed(base), Vec::new());
    loop {
        let result = render(&environment);
        let unknown = result.as_ref().err().and_then(unknown_plugin);
        let Some((kind, name)) = unknown.filter(|plugin| !added.contains(plugin)) else {
            return result;
        };
        added.push((kind, name.clone()));
        let key = name.clone();
        let plugin = move |state: &State<'_, '_>,
                           value: &Value,
                           args: Rest<Value>,
                           kwargs: Kwargs|
              -> Result<Value, Error> {
            if kind == PluginKind::Filter && value.is_undefined() {
                return Ok(value.clone());
            }
            let values = apply(state, kind, &name, std::slice::from_ref(value), args, &kwargs)?;
            Ok(values.into_iter().next().unwrap_or_default())
        };
        match kind {
            PluginKind::Filter => environment.to_mut().add_filter(key, plugin),
            _ => environment.to_mut().add_test(key, plugin),
        }
    }
}

/// The filter or test that an error names. The error of an included template is the source of another one.
fn unknown_plugin(error: &Error) -> Option<(PluginKind, String)> {
    let kind = match error.kind() {
        ErrorKind::UnknownFilter => PluginKind::Filter,
        ErrorKind::UnknownTest => PluginKind::Test,
        _ => return unknown_plugin(std::error::Error::source(error)?.downcast_ref()?),
    };
    let name = error.detail()?.strip_suffix(" is unknown")?.rsplit(' ').next()?;
    Some((kind, name.to_owned()))
}

/// Applies a filter or test in Python to each of `inputs`, with one request.
pub fn apply(
    state: &State<'_, '_>,
    kind: PluginKind,
    name: &str,
    inputs: &[Value],
    args: Rest<Value>,
    kwargs: &Kwargs,
) -> Result<Vec<Value>, Error> {
    let Arguments { values, named } = Arguments::new(args, kwargs)?;
    let inputs = inputs.iter().map(to_json).collect::<Result<_, _>>()?;
    let call = PluginCall { inputs, ..new_call(kind, name, values, named) };
    let scope = scope(state)?;
    let request = || ControllerRequest::Plugin(Box::new(call.clone()));
    let answers = &scope.context.answers;
    // A rendering that stopped at each call would take quadratic time for a loop. So it goes on to collect the answers to
    // all its calls. It still ends with a request, as it does on the host.
    if let Some(python) = answers.python().filter(|_| answers.get(&request()).is_none()) {
        drop(scope.request(request()));
        answers.add(request(), Answer::of_plugin(python.call_plugin(&call)));
    }
    match reply(&scope, &call, 0) {
        Ok(PluginReply::Values(values)) => Ok(values.iter().map(from_json).collect()),
        Ok(PluginReply::Needs(_)) => Err(failed(format!("{kind} {name} cannot read variables"))),
        Err(EvalError::Unanswered(request)) => Err(scope.request(*request)),
        Err(error) => Err(failed(error.to_string())),
    }
}

/// Passes a call that a built-in filter or test has refused for the reason `cause` to Ansible's original, which
/// supports more arguments and kinds of values.
pub fn ask_original(
    state: &State<'_, '_>,
    kind: PluginKind,
    name: &str,
    input: &Value,
    Arguments { values, named }: Arguments,
    cause: String,
) -> Result<Value, Error> {
    let Some(scope) = scope(state).ok().filter(|scope| scope.context.can_ask_python) else {
        return Err(failed(cause));
    };
    let call = PluginCall { inputs: vec![to_json(input)?], ..new_call(kind, name, values, named) };
    match reply(&scope, &call, 0) {
        Ok(PluginReply::Values(values)) => Ok(values.first().map(from_json).unwrap_or_default()),
        Ok(PluginReply::Needs(_)) => Err(failed(cause)),
        Err(EvalError::Unanswered(request)) => Err(scope.request(*request)),
        Err(error) => Err(failed(with_error_of_original(cause, kind, name, &error))),
    }
}

/// Adds the error of Ansible's plugin to that of the built-in one, unless Ansible is not installed.
pub fn with_error_of_original(
    cause: String,
    kind: PluginKind,
    name: &str,
    error: &EvalError,
) -> String {
    match error.to_string() {
        error if error.starts_with(&kind.unknown(name)) => cause,
        error => format!("{cause} (in Python: {error})"),
    }
}

/// Runs a lookup in Python. It gets only the variables that it reads, since rendering others may fail or run commands.
pub fn lookup(
    scope: &Arc<ScopeData>,
    name: &str,
    terms: Vec<Json>,
    options: Map<String, Json>,
) -> Result<Vec<Json>, EvalError> {
    let number = scope.count_lookup(name, &terms, &options);
    let mut call = new_call(PluginKind::Lookup, name, terms, options);
    let names = scope.names().into_iter().map(String::as_str);
    call.variable_names = names.chain(COMPUTED_VARIABLES.iter().copied()).map(Into::into).collect();
    // Relative paths start in this folder.
    let mut needed = "playbook_dir".to_owned();
    loop {
        match scope.value(&needed) {
            Ok(value) => drop(call.variables.insert(needed, value)),
            Err(EvalError::Undefined(_)) => call.variable_names.retain(|name| *name != needed),
            Err(error) => return Err(error),
        }
        let is_new = |name: &String| {
            call.variable_names.contains(name) && !call.variables.contains_key(name)
        };
        needed = match reply(scope, &call, number)? {
            PluginReply::Values(values) => return Ok(values),
            PluginReply::Needs(variable) if is_new(&variable) => variable,
            PluginReply::Needs(variable) => {
                return Err(EvalError::Undefined(format!("'{variable}' is undefined")));
            }
        };
    }
}

fn new_call(kind: PluginKind, name: &str, args: Vec<Json>, named: Map<String, Json>) -> PluginCall {
    let (inputs, variable_names, variables) = Default::default();
    PluginCall { kind, name: name.to_owned(), inputs, args, named, variable_names, variables }
}

/// `number`: see [`ControllerRequest::repeated`].
fn reply(scope: &ScopeData, call: &PluginCall, number: usize) -> Result<PluginReply, EvalError> {
    let request = ControllerRequest::Plugin(Box::new(call.clone())).repeated(number);
    match scope.context.answers.get(&request) {
        Some(answer) => Answer::into_typed(answer).map_err(EvalError::Failed),
        None => Err(EvalError::Unanswered(Box::new(request))),
    }
}
