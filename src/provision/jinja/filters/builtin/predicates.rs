//! Jinja2's tests, such as `a is odd`. In the legacy dialect, the value may be undefined.

use crate::environment::{Env, Kind};
use crate::filters::{OLD_FILTERS, Table, Test, is_built_in};
use crate::python::unicode::has_only_case;
use crate::python::{self, Comparison, Operator};
use mesoform_value::{Args, Error, Result, Value};

macro_rules! is {
    ($pattern:pat) => {
        |_, value, args| args.none().map(|()| matches!(value, $pattern))
    };
}

macro_rules! compares {
    ($comparison:ident) => {
        |env, value, args| compare(env, Comparison::$comparison, &value, args)
    };
}

pub const TESTS: Table<Test> = &[
    ("!=", compares!(NotEqual)),
    ("<", compares!(Less)),
    ("<=", compares!(LessOrEqual)),
    ("==", compares!(Equal)),
    (">", compares!(Greater)),
    (">=", compares!(GreaterOrEqual)),
    ("boolean", is!(Value::Bool(_))),
    ("callable", |_, value, args| {
        args.none()?;
        Ok(!value.is_defined()? || matches!(value, Value::Object(object) if object.is_callable()))
    }),
    ("defined", |_, value, args| args.none().and(value.is_defined())),
    ("divisibleby", |_, value, args| {
        let ([divisor], []) = args.bind(["num"], [])?;
        has_remainder(&value, &divisor, 0)
    }),
    ("eq", compares!(Equal)),
    ("equalto", compares!(Equal)),
    ("escaped", is!(Value::Markup(_))),
    ("even", |_, value, args| args.none().and(has_remainder(&value, &2.into(), 0))),
    ("false", is!(Value::Bool(false))),
    ("filter", |_, value, args| args.none().and(exists(Kind::Filter, &value))),
    ("float", is!(Value::Float(_))),
    ("ge", compares!(GreaterOrEqual)),
    ("greaterthan", compares!(Greater)),
    ("gt", compares!(Greater)),
    ("in", |env, value, args| {
        let ([container], []) = args.bind(["seq"], [])?;
        if matches!(container, Value::List(_)) {
            read_items(env, &container)?;
        }
        python::contains(&container, &value)
    }),
    ("integer", is!(Value::Int(_))),
    ("iterable", |_, value, args| args.none().and(value.check()).map(|()| value.length().is_ok())),
    ("le", compares!(LessOrEqual)),
    ("lessthan", compares!(Less)),
    ("lower", |_, value, args| has_case(&value, args, char::is_lowercase)),
    ("lt", compares!(Less)),
    ("mapping", is!(Value::Dict(_))),
    ("ne", compares!(NotEqual)),
    ("none", is!(Value::None)),
    ("number", is!(Value::Bool(_) | Value::Int(_) | Value::Float(_))),
    ("odd", |_, value, args| args.none().and(has_remainder(&value, &2.into(), 1))),
    ("sameas", is_same),
    ("sequence", |_, value, args| args.none().map(|()| value.length().is_ok())),
    ("string", is!(Value::Str(_) | Value::Markup(_))),
    ("test", |_, value, args| args.none().and(exists(Kind::Test, &value))),
    ("true", is!(Value::Bool(true))),
    ("undefined", |_, value, args| Ok(!args.none().and(value.is_defined())?)),
    ("upper", |_, value, args| has_case(&value, args, char::is_uppercase)),
];

fn compare(env: &Env, comparison: Comparison, value: &Value, args: Args) -> Result<bool> {
    let ([other], []) = args.unnamed()?.bind(["other"], [])?;
    read_items(env, value)?;
    read_items(env, &other)?;
    python::compare(env, comparison, value, &other)
}

/// Unlike an operator, a test fails even for an undefined item that does not affect its result.
fn read_items(env: &Env, value: &Value) -> Result<()> {
    match value {
        _ if env.is_legacy() => Ok(()),
        Value::List(_) => value.items().map(drop),
        Value::Dict(dict) => dict.entries().map(drop),
        _ => Ok(()),
    }
}

fn has_remainder(value: &Value, divisor: &Value, remainder: u8) -> Result<bool> {
    python::operate(Operator::Remainder, value, divisor)?.equals(&remainder.into())
}

fn has_case(value: &Value, args: Args, case: fn(char) -> bool) -> Result<bool> {
    args.none()?;
    Ok(has_only_case(&value.to_text()?, case))
}

fn exists(kind: Kind, name: &Value) -> Result<bool> {
    let name = name.require_str()?;
    if is_built_in(kind, name) {
        return Ok(kind == Kind::Test || !OLD_FILTERS.contains(&name));
    }
    let is_name = name.starts_with(python::unicode::starts_identifier)
        && name.chars().all(|c| c == '.' || python::unicode::is_word(c));
    match is_name {
        true => Err(Error::unsupported("only Ansible knows whether a plugin has this name")),
        false => Ok(false),
    }
}

fn is_same(_: &Env, value: Value, args: Args) -> Result<bool> {
    let ([other], []) = args.bind(["other"], [])?;
    match (&value, &other) {
        _ if value.type_name() != other.type_name() => Ok(false),
        (Value::List(a), Value::List(b)) | (Value::Tuple(a), Value::Tuple(b)) => {
            Ok(a.id() == b.id())
        }
        (Value::Dict(a), Value::Dict(b)) => Ok(a.id() == b.id()),
        (Value::None | Value::Bool(_) | Value::Omit | Value::Object(_), _) => value.equals(&other),
        _ if value.repr()? != other.repr()? => Ok(false),
        // Python keeps a single object for each of these.
        _ if matches!(value.require_i64(), Ok(-5..=256)) => Ok(true),
        _ => {
            Err(Error::failed("whether equal values are the same object is not defined; use '=='"))
        }
    }
}
