//! As in Ansible, the result of a filter is undefined if its input or an argument is. So `a | upper | default('b')` works.

use crate::template::environment::scope;
use minijinja::value::{Kwargs, Rest};
use minijinja::{Environment, Error, ErrorKind, State, Value, filters};

/// The last step of an expression with filters. It fails for an undefined value, with an error that names the variable.
pub const REQUIRE: &str = "__mesoform_require";

pub fn add(environment: &mut Environment<'static>) {
    environment.add_filter(REQUIRE, |value: Value| require(&value).map(|()| value));
    for (name, filter) in [
        ("abs", Value::from_function(filters::abs)),
        ("attr", Value::from_function(filters::attr)),
        ("batch", Value::from_function(filters::batch)),
        ("capitalize", Value::from_function(filters::capitalize)),
        ("count", Value::from_function(filters::length)),
        ("first", Value::from_function(filters::first)),
        ("format", Value::from_function(filters::format)),
        ("groupby", Value::from_function(filters::groupby)),
        ("join", Value::from_function(filters::join)),
        ("length", Value::from_function(filters::length)),
        ("list", Value::from_function(filters::list)),
        ("lower", Value::from_function(filters::lower)),
        ("max", Value::from_function(filters::max)),
        ("min", Value::from_function(filters::min)),
        ("reverse", Value::from_function(filters::reverse)),
        ("round", Value::from_function(filters::round)),
        ("slice", Value::from_function(filters::slice)),
        ("split", Value::from_function(filters::split)),
        ("sum", Value::from_function(filters::sum)),
        ("title", Value::from_function(filters::title)),
        ("trim", Value::from_function(filters::trim)),
        ("upper", Value::from_function(filters::upper)),
        ("zip", Value::from_function(filters::zip)),
    ] {
        add_filter(environment, name, filter);
    }
}

/// Adds a filter that is called only with defined values.
pub fn add_filter(environment: &mut Environment<'static>, name: &'static str, filter: Value) {
    environment.add_filter(
        name,
        move |state: &mut State<'_, '_>,
              args: Rest<Value>,
              kwargs: Kwargs|
              -> Result<Value, Error> {
            let mut args = args.0;
            let named = kwargs.args().filter_map(|name| kwargs.peek::<Value>(name).ok());
            if let Some(undefined) = args.iter().cloned().chain(named).find(Value::is_undefined) {
                return Ok(undefined);
            }
            if kwargs.args().next().is_some() {
                args.push(kwargs.into());
            }
            match filter.call(state, &args) {
                // An item of a list or mapping is undefined.
                Err(error) if error.kind() == ErrorKind::UndefinedError => {
                    Ok(scope(state)?.undefined(error))
                }
                result => result,
            }
        },
    );
}

/// Fails if the value is undefined.
fn require(value: &Value) -> Result<(), Error> {
    match value.is_undefined() {
        // Any access to an undefined value returns minijinja's error, which names the variable.
        true => value.get_item(&Value::from(0)).map(drop),
        false => Ok(()),
    }
}
