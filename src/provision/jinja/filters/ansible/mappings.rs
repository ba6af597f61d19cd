//! Filters that build, merge and read mappings.

use super::arguments::{flag, given, sequence, str_or};
use super::{lists, patterns, sets};
use crate::environment::Env;
use crate::filters::{Filter, Table};
use crate::python::{self, Operator};
use mesoform_value::{Args, Dict, Error, Result, Value, check_items, deeper};

pub const FILTERS: Table<Filter> = &[
    ("combine", combine),
    ("community.general.dict_kv", |_, value, args| {
        let ([key], []) = args.bind(["key"], [])?;
        Dict::from_entries([(key, value)]).map(Value::Dict)
    }),
    ("community.general.keep_keys", |env, value, args| with_keys(env, &value, args, true)),
    ("community.general.remove_keys", |env, value, args| with_keys(env, &value, args, false)),
    ("dict2items", dict2items),
    ("extract", extract),
    ("items2dict", items2dict),
    ("rekey_on_member", rekey_on_member),
    ("subelements", subelements),
];

const LIST_MERGES: [&str; 6] = ["append", "append_rp", "keep", "prepend", "prepend_rp", "replace"];

fn combine(_: &Env, value: Value, mut args: Args) -> Result<Value> {
    let (is_recursive, list_merge) = (flag(args.take("recursive"))?, args.take("list_merge"));
    let terms = std::iter::once(value).chain(args.unnamed()?.values).collect();
    let mut terms = lists::flattened(&terms, Some(1.into()), true)?;
    let last = terms.pop().unwrap_or_else(|| Dict::default().into());
    // From the right, as in Ansible: the order matters where the types of a key's values differ.
    terms.iter().try_rfold(last, |new, old| {
        let lists = str_or(&list_merge, "replace")?;
        if !LIST_MERGES.contains(&lists) {
            return Err(Error::failed(format!(
                "list_merge must be one of {}",
                LIST_MERGES.join(", ")
            )));
        }
        Merge { is_recursive, lists }.dicts(old.require_dict()?, new.require_dict()?, 0)
    })
}

struct Merge<'a> {
    is_recursive: bool,
    lists: &'a str,
}

impl Merge<'_> {
    /// Like Ansible, this reads the values of both mappings, but not what is nested in them.
    fn dicts(&self, old: &Dict, new: &Dict, depth: usize) -> Result<Value> {
        if old.entries()?.is_empty() || Value::from(old.clone()).equals(&new.clone().into())? {
            return Ok(new.copy().into());
        }
        let merged = old.copy();
        for (key, new) in new.entries()? {
            let value = match (old.get(key.clone())?, new) {
                (Some(Value::Dict(old)), Value::Dict(new)) if self.is_recursive => {
                    self.dicts(&old, &new, deeper(depth)?)?
                }
                (Some(old @ Value::List(_)), new @ Value::List(_)) => self.lists(old, new)?,
                (_, new) => new,
            };
            merged.insert(key, value)?;
        }
        Ok(merged.into())
    }

    fn lists(&self, mut old: Value, new: Value) -> Result<Value> {
        if self.lists.ends_with("_rp") {
            old = sets::without(old.items()?, new.items()?)?.into();
        }
        match self.lists {
            "keep" => Ok(old),
            "replace" => Ok(new),
            "append" | "append_rp" => python::operate(Operator::Add, &old, &new),
            _ => python::operate(Operator::Add, &new, &old),
        }
    }
}

fn field_names(args: Args) -> Result<[Value; 2]> {
    let ([], [key, value]) = args.bind([], ["key_name", "value_name"])?;
    Ok([key.unwrap_or_else(|| "key".into()), value.unwrap_or_else(|| "value".into())])
}

fn dict2items(_: &Env, value: Value, args: Args) -> Result<Value> {
    let names = field_names(args)?;
    let item = |(key, value)| Dict::from_entries(names.iter().cloned().zip([key, value]));
    value.require_dict()?.entries()?.into_iter().map(item).collect()
}

fn items2dict(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([key_name, value_name], dict) = (field_names(args)?, Dict::default());
    for item in sequence(&value)? {
        dict.insert(field(&item, &key_name)?, field(&item, &value_name)?)?;
    }
    Ok(dict.into())
}

fn field(item: &Value, key: &Value) -> Result<Value> {
    match python::own_item(item, key)? {
        Some(value) => value.checked(),
        None => Err(Error::failed(format!(
            "could not find the key {} in an item of type '{}'",
            key.repr().unwrap_or_default(),
            item.type_name()
        ))),
    }
}

fn extract(env: &Env, key: Value, args: Args) -> Result<Value> {
    let ([container], [more]) = args.bind(["container"], ["morekeys"])?;
    let more = match given(more) {
        Some(keys @ Value::List(_)) => keys.items()?,
        key => Vec::from_iter(key),
    };
    std::iter::once(key)
        .chain(more)
        .try_fold(container, |value, key| python::item(env, &value, &key))
}

/// The values of a mapping, or the items of a list.
fn records(value: &Value) -> Result<Vec<Value>> {
    match value {
        Value::Dict(dict) => Ok(dict.entries()?.into_iter().map(|(_, item)| item).collect()),
        _ => sequence(value),
    }
}

fn rekey_on_member(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([member], [duplicates]) = args.bind(["key"], ["duplicates"])?;
    let overwrites = match str_or(&duplicates, "error")? {
        "error" => false,
        "overwrite" => true,
        other => {
            return Err(Error::failed(format!(
                "duplicates must be error or overwrite, not {other}"
            )));
        }
    };
    let dict = Dict::default();
    for item in records(&value)? {
        item.require_dict()?;
        let key = field(&item, &member)?;
        if !overwrites && dict.contains(key.clone())? {
            return Err(Error::failed(format!("Key {} is not unique", key.repr()?)));
        }
        dict.insert(key, item)?;
    }
    Ok(dict.into())
}

fn subelements(_: &Env, value: Value, mut args: Args) -> Result<Value> {
    // The parameter has this name in new versions.
    let path = args.take("subelement_obj");
    args.values.extend(path);
    let ([path], [skips_missing]) = args.bind(["subelements"], ["skip_missing"])?;
    let path = match (&value, &path) {
        (Value::Tuple(_) | Value::Range(_), _) => return Err(value.wrong_type("a list")),
        (_, Value::List(_)) => path.items()?,
        _ => path.require_str()?.split('.').map(Value::from).collect(),
    };
    let (skips_missing, mut pairs) = (flag(skips_missing)?, Vec::new());
    'records: for record in records(&value)? {
        let mut found = record.clone();
        for key in &path {
            found = match &found {
                Value::Dict(dict) if skips_missing && !dict.contains(key.clone())? => {
                    continue 'records;
                }
                _ => field(&found, key)?,
            };
        }
        let Value::List(items) = &found else {
            return Err(found.wrong_type("a list of subelements"));
        };
        check_items(pairs.len() + items.len())?;
        pairs.extend(found.items()?.into_iter().map(|item| Value::tuple([record.clone(), item])));
    }
    Ok(pairs.into())
}

/// Keeps the entries whose keys match `target`, or the others.
fn with_keys(env: &Env, value: &Value, args: Args, keeps_targets: bool) -> Result<Value> {
    let ([target], [kind]) = args.bind(["target"], ["matching_parameter"])?;
    if !target.is_true()? {
        return Err(Error::failed("the target is empty"));
    }
    let targets = if target.as_str().is_some() { vec![target] } else { sequence(&target)? };
    let targets = targets.iter().map(Value::require_str).collect::<Result<Vec<_>>>()?;
    let kind = str_or(&kind, "equal")?;
    let regex = match (kind, &targets[..]) {
        ("equal" | "starts_with" | "ends_with", _) => None,
        ("regex", [source]) => Some(patterns::compile(env, source, "match", [None, None])?),
        _ => {
            let choices = "equal, starts_with, ends_with, or regex with one target";
            return Err(Error::failed(format!(
                "matching_parameter is {kind}; it must be {choices}"
            )));
        }
    };
    let is_target = |key: &str| match (&regex, kind) {
        (Some(regex), _) => regex.search(key).map(|found| found.is_some()),
        (_, "starts_with") => Ok(targets.iter().any(|target| key.starts_with(target))),
        (_, "ends_with") => Ok(targets.iter().any(|target| key.ends_with(target))),
        _ => Ok(targets.contains(&key)),
    };
    let filtered = |item: &Value| -> Result<Dict> {
        let dict = Dict::default();
        for (key, value) in item.require_dict()?.entries()? {
            if is_target(key.require_str()?)? == keeps_targets {
                dict.insert(key, value)?;
            }
        }
        Ok(dict)
    };
    sequence(value)?.iter().map(filtered).collect()
}
