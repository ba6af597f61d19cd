//! Finds the attributes and methods of Python's types.

use super::{bytes, containers, contains, encoding, format, markup, numbers, own_item, strings};
use crate::environment::Env;
use crate::function::function;
use mesoform_value::{Args, Error, Object, Result, Value, text};
use std::borrow::Borrow;
use std::rc::Rc;

pub type Method<T> = fn(&T, Args) -> Result<Value>;

/// An attribute or bound method of a string, bytes, number, list, tuple, range or mapping. `None` if Python has none.
pub fn attribute(env: &Env, value: &Value, name: &str) -> Result<Option<Value>> {
    let is_special = name.starts_with("__");
    let own = match value {
        Value::Str(text) | Value::Markup(text) => match name {
            "format" | "format_map" => Some(format::method(env, value, name == "format_map")),
            "decode" | "encode" if env.is_legacy() => Some(python_2_codec(text, name == "encode")),
            _ if matches!(value, Value::Markup(_)) => markup::attribute(text, name),
            _ => strings::method(name).map(|method| bound::<str>(Rc::clone(text), method)),
        },
        Value::Bytes(content) => bytes::attribute(content, name),
        Value::Bool(_) | Value::Int(_) | Value::Float(_) => numbers::attribute(value, name),
        // Ansible prefers a key to a special method.
        Value::Dict(dict) if is_special && dict.contains(name)? => return Ok(None),
        _ => containers::attribute(env, value, name)?,
    };
    Ok(if is_special { own.or_else(|| special(value, name)) } else { own })
}

/// Calls a method of strings on the text of any value. Markup stays markup.
pub fn call_string_method(value: &Value, name: &str, arguments: Vec<Value>) -> Result<Value> {
    let method = strings::method(name).ok_or_else(|| Error::unsupported(name))?;
    match value {
        Value::Markup(text) => markup::call(text, name, method, Args::new(arguments)),
        _ => method(&value.to_text()?, Args::new(arguments)),
    }
}

pub fn bound<T: ?Sized + 'static>(receiver: impl Borrow<T> + 'static, method: Method<T>) -> Value {
    function(move |args| method(receiver.borrow(), args))
}

/// The argument of a method that has exactly one.
pub fn only(args: Args) -> Result<Value> {
    args.unnamed()?.bind(["value"], []).map(|([value], [])| value)
}

/// An optional argument whose default is `None`.
pub fn given(argument: Option<Value>) -> Option<Value> {
    argument.filter(|value| !value.is_none())
}

/// An optional argument whose default is `False`.
pub fn flag(argument: Option<Value>) -> Result<bool> {
    argument.map_or(Ok(false), |value| value.is_true())
}

/// In Python 2, bytes are strings, too.
fn python_2_codec(content: &Rc<str>, encodes: bool) -> Value {
    let content = Rc::clone(content);
    function(move |args| {
        let codec = encoding::Codec::from_args(args)?;
        Ok(match encodes {
            true => text::from_bytes(&codec.encode(&content)?).into_owned().into(),
            false => codec.decode(&text::to_bytes(&content))?.into(),
        })
    })
}

/// Special attributes that roles use on any type. Ansible allowed them before 2.19.
fn special(value: &Value, name: &str) -> Option<Value> {
    let method: Method<Value> = match name {
        "__class__" => return Some(Value::object(Class(value.type_name()))),
        "__str__" => |value, args| args.none().and_then(|()| Ok(value.to_text()?.into())),
        _ if value.length().is_err() => return None,
        "__contains__" => |value, args| Ok(contains(value, &only(args)?)?.into()),
        "__getitem__" => |value, args| {
            own_item(value, &only(args)?)?.ok_or_else(|| Error::failed("the item does not exist"))
        },
        "__len__" => |value, args| args.none().and_then(|()| Ok(value.length()?.into())),
        _ => return None,
    };
    Some(bound(value.clone(), method))
}

struct Class(&'static str);

impl Object for Class {
    fn type_name(&self) -> &'static str {
        "type"
    }

    fn attribute(self: Rc<Self>, name: &str) -> Result<Option<Value>> {
        Ok((name == "__name__").then(|| self.0.into()))
    }
}
