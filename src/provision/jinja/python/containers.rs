//! The attributes and methods of `list`, `tuple`, `range` and `dict`.

use super::methods::{Method, bound, flag, given, only};
use super::sorted;
use crate::environment::Env;
use crate::function::function;
use mesoform_value::{Args, Dict, Error, List, Result, Value, check_items};
use num_traits::{Signed, ToPrimitive};
use std::rc::Rc;

pub fn attribute(env: &Env, value: &Value, name: &str) -> Result<Option<Value>> {
    use Value::{Range, Tuple};
    Ok(match (value, name) {
        (Value::Dict(dict), _) => dict_method(name)
            .map(|method| bound(dict.clone(), method))
            .or_else(|| python_2_method(value, name).filter(|_| env.is_legacy())),
        (Value::List(_) | Tuple(_) | Range(_), "count") => Some(bound(value.clone(), count)),
        (Value::List(_) | Tuple(_) | Range(_), "index") => Some(bound(value.clone(), index)),
        (Value::List(list), "sort") => {
            let (env, list) = (Rc::clone(env), list.clone());
            Some(function(move |args| sort(&env, &list, args)))
        }
        (Value::List(list), _) => list_method(name).map(|method| bound(list.clone(), method)),
        (Tuple(list), _) => {
            let at = list.fields().iter().position(|field| *field == name);
            at.map_or(Ok(None), |at| list.raw_get(at))?
        }
        (Range(range), "start") => Some(range.start.into()),
        (Range(range), "step") => Some(range.step.into()),
        (Range(range), "stop") => Some(range.stop.into()),
        _ => None,
    })
}

/// A bound of a search. A negative one counts from the end. The result can exceed the length.
pub fn position(bound: &Value, length: usize) -> Result<usize> {
    let at = bound.as_int().ok_or_else(|| bound.wrong_type("an integer"))?;
    Ok(match at.is_negative() {
        true => (at + length).to_usize().unwrap_or(0),
        false => at.to_usize().unwrap_or(usize::MAX),
    })
}

fn count(sequence: &Value, args: Args) -> Result<Value> {
    let wanted = only(args)?;
    let matches = sequence.items()?.into_iter().map(|item| item.equals(&wanted).map(usize::from));
    Ok(matches.sum::<Result<usize>>()?.into())
}

fn index(sequence: &Value, args: Args) -> Result<Value> {
    if matches!(sequence, Value::Range(_)) {
        only(args.clone())?;
    }
    let ([wanted], [start, stop]) = args.unnamed()?.bind(["value"], ["start", "stop"])?;
    let items = sequence.items()?;
    let at =
        |bound: Option<Value>, default| bound.map_or(Ok(default), |at| position(&at, items.len()));
    for (at, item) in items.iter().enumerate().take(at(stop, usize::MAX)?).skip(at(start, 0)?) {
        if item.equals(&wanted)? {
            return Ok(at.into());
        }
    }
    Err(Error::failed(format!("the value is not in the {}", sequence.type_name())))
}

fn list_method(name: &str) -> Option<Method<List>> {
    let method: Method<List> = match name {
        "append" => |list, args| splice(list, list.len(), 0, vec![only(args)?]),
        "clear" => |list, args| args.none().and_then(|()| splice(list, 0, list.len(), Vec::new())),
        "copy" => |list, args| args.none().map(|()| list.copy().into()),
        "extend" => |list, args| splice(list, list.len(), 0, only(args)?.items()?),
        "insert" => |list, args| {
            let ([at, item], []) = args.unnamed()?.bind(["index", "object"], [])?;
            splice(list, position(&at.require_i64()?.into(), list.len())?, 0, vec![item])
        },
        "pop" => |list, args| {
            let ([], [at]) = args.unnamed()?.bind([], ["index"])?;
            let at = existing(list, &at.unwrap_or((-1).into()))?;
            let item = list.get(at)?;
            splice(list, at, 1, Vec::new()).map(|_| item.into())
        },
        "remove" => |list, args| {
            let at = index(&list.clone().into(), Args::new(vec![only(args)?]))?;
            splice(list, existing(list, &at)?, 1, Vec::new())
        },
        "reverse" => |list, args| {
            args.none()?;
            list.splice(0, list.len(), &list.pick((0..list.len()).rev()));
            Ok(Value::None)
        },
        "__delitem__" => |list, args| splice(list, existing(list, &only(args)?)?, 1, Vec::new()),
        "__setitem__" => |list, args| {
            let ([at, item], []) = args.unnamed()?.bind(["index", "value"], [])?;
            splice(list, existing(list, &at)?, 1, vec![item])
        },
        _ => return None,
    };
    Some(method)
}

/// Replaces `count` items, and returns none.
fn splice(list: &List, start: usize, count: usize, new: Vec<Value>) -> Result<Value> {
    check_items(list.len().saturating_sub(count) + new.len())?;
    list.splice(start, start + count, &new.into_iter().collect());
    Ok(Value::None)
}

fn existing(list: &List, index: &Value) -> Result<usize> {
    let length = list.len() as i64;
    match index.require_i64()? {
        at if (-length..length).contains(&at) => Ok(at.rem_euclid(length) as usize),
        _ => Err(Error::failed("list index out of range")),
    }
}

fn sort(env: &Env, list: &List, mut args: Args) -> Result<Value> {
    let (key, reverse) = (given(args.take("key")), flag(args.take("reverse"))?);
    args.none()?;
    let keyed = |item: Value| match &key {
        None => Ok((item.clone().checked()?, item)),
        Some(Value::Object(key)) => Ok((Rc::clone(key).call(Args::new(vec![item.clone()]))?, item)),
        Some(other) => Err(other.wrong_type("a function or macro")),
    };
    let keyed = list.raw_items()?.into_iter().map(keyed).collect::<Result<_>>()?;
    splice(list, 0, list.len(), sorted(env, keyed, reverse)?)
}

fn dict_method(name: &str) -> Option<Method<Dict>> {
    let method: Method<Dict> = match name {
        "clear" => |dict, args| {
            args.none()?;
            dict.clear();
            Ok(Value::None)
        },
        "copy" => |dict, args| args.none().map(|()| dict.copy().into()),
        "fromkeys" => |_, args| {
            let (keys, value) = key_and_default(args)?;
            let entries = keys.items()?.into_iter().map(|key| (key, value.clone().into()));
            Ok(Dict::from_entries(entries)?.into())
        },
        // Unlike Python's, this method of Ansible's variables takes named arguments.
        "get" => |dict, args| {
            let ([key], [default]) = args.bind(["key"], ["default"])?;
            Ok(dict.get(key)?.or(default).into())
        },
        "items" => |dict, args| {
            args.none()?;
            Ok(dict.entries()?.into_iter().map(|(key, item)| Value::tuple([key, item])).collect())
        },
        "keys" => |dict, args| args.none().map(|()| dict.keys().into()),
        "pop" => {
            |dict, args| key_and_default(args).and_then(|(key, default)| pop(dict, key, default))
        }
        "popitem" => |dict, args| {
            args.none()?;
            let key = dict.keys().pop().ok_or_else(|| Error::failed("the mapping is empty"))?;
            Ok(Value::tuple([key.clone(), pop(dict, key, None)?]))
        },
        "setdefault" => |dict, args| {
            let (key, default) = key_and_default(args)?;
            let item = Value::from(dict.get(key.clone())?.or(default));
            dict.insert(key, item.clone()).map(|()| item)
        },
        "update" => |dict, args| {
            dict.update(&new_dict(args)?);
            check_items(dict.len()).map(|()| Value::None)
        },
        "values" => |dict, args| {
            args.none()?;
            Ok(dict.entries()?.into_iter().map(|(_, item)| item).collect())
        },
        "__delitem__" => |dict, args| pop(dict, only(args)?, None).map(|_| Value::None),
        "__setitem__" => |dict, args| {
            let ([key, item], []) = args.unnamed()?.bind(["key", "value"], [])?;
            dict.insert(key, item).map(|()| Value::None)
        },
        _ => return None,
    };
    Some(method)
}

/// A method of a mapping that Python 3 lacks. Each dialect can call it, since old templates do not select the legacy one.
pub fn python_2_method(value: &Value, name: &str) -> Option<Value> {
    let Value::Dict(dict) = value else { return None };
    let method: Method<Dict> = match name {
        "has_key" => |dict, args| Ok(dict.contains(only(args)?)?.into()),
        "iteritems" | "iterkeys" | "itervalues" | "viewitems" | "viewkeys" | "viewvalues" => {
            dict_method(&name[4..])?
        }
        _ => return None,
    };
    Some(bound(dict.clone(), method))
}

fn key_and_default(args: Args) -> Result<(Value, Option<Value>)> {
    args.unnamed()?.bind(["key"], ["default"]).map(|([key], [default])| (key, default))
}

fn pop(dict: &Dict, key: Value, default: Option<Value>) -> Result<Value> {
    match dict.get(key.clone())?.or(default) {
        Some(item) => dict.remove(key).map(|()| item),
        None => Err(Error::failed(format!("the mapping has no key {}", key.repr()?))),
    }
}

/// Python's `dict(…)`.
pub fn new_dict(args: Args) -> Result<Dict> {
    let entries = match Args::new(args.values).bind([], ["iterable"])? {
        ([], [None]) => Vec::new(),
        ([], [Some(Value::Empty)]) => return Err(Value::Empty.wrong_type("a mapping")),
        ([], [Some(source)]) => pairs(&source)?,
    };
    let named = args.named.into_iter().map(|(name, value)| (name.into(), value));
    Dict::from_entries(entries.into_iter().chain(named))
}

/// The entries of a mapping, or the items of a list of pairs.
pub fn pairs(source: &Value) -> Result<Vec<(Value, Value)>> {
    let pair = |item: &Value| match <[Value; 2]>::try_from(item.items()?) {
        Ok(pair) => Ok(pair.into()),
        Err(items) => Err(Error::failed(format!("expected a pair, not {} items", items.len()))),
    };
    match source {
        Value::Dict(dict) => dict.entries(),
        _ => source.raw_items()?.iter().map(pair).collect(),
    }
}
