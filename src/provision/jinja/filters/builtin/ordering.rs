//! Filters that compare items with each other. By default, they ignore the case of strings. In the legacy dialect, only
//! `sort` and `dictsort` do.

use super::selection::Path;
use crate::environment::Env;
use crate::filters::{Filter, Table};
use crate::python::{self, Comparison, flag, sorted};
use mesoform_value::{Args, Error, ErrorKind, Key, List, Result, Value, deeper};
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};

pub const FILTERS: Table<Filter> = &[
    ("dictsort", dictsort),
    ("groupby", groupby),
    ("max", |env, value, args| extreme(env, &value, args, Comparison::Greater)),
    ("min", |env, value, args| extreme(env, &value, args, Comparison::Less)),
    ("sort", sort),
    ("unique", unique),
];

fn folded(key: Value, keeps_case: bool) -> Value {
    match key.as_str() {
        Some(text) if !keeps_case => text.to_lowercase().into(),
        _ => key,
    }
}

/// Each item with the key by which it is compared.
fn keyed(
    env: &Env,
    value: &Value,
    path: &Path,
    case_sensitive: Option<Value>,
) -> Result<Vec<(Value, Value)>> {
    let keeps_case = flag(case_sensitive.or(Some(env.is_legacy().into())))?;
    let entry = |item| Ok((folded(path.get(env, &item)?, keeps_case), item));
    value.items()?.into_iter().map(entry).collect()
}

fn sort(env: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [reverse, keeps_case, attribute]) =
        args.bind([], ["reverse", "case_sensitive", "attribute"])?;
    let keeps_case = flag(keeps_case)?;
    let paths = match attribute.as_ref().and_then(Value::as_str) {
        Some(paths) => paths.split(',').map(|path| Path::new(Some(path.into()))).collect(),
        None => vec![Path::new(attribute)],
    };
    // Even a single key is in a list, so that equal keys need no order.
    let entry = |item: Value| {
        let keys = paths.iter().map(|path| Ok(folded(path.get(env, &item)?, keeps_case)));
        Ok((keys.collect::<Result<Value>>()?, item))
    };
    let keyed = value.items()?.into_iter().map(entry).collect::<Result<_>>()?;
    Ok(sorted(env, keyed, flag(reverse)?)?.into())
}

fn dictsort(env: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [keeps_case, by, reverse]) = args.bind([], ["case_sensitive", "by", "reverse"])?;
    let keeps_case = flag(keeps_case)?;
    let at = match by.as_ref().map_or(Some("key"), Value::as_str) {
        Some("key") => 0,
        Some("value") => 1,
        _ => return Err(Error::failed("the argument 'by' must be 'key' or 'value'")),
    };
    let pairs = value.require_dict()?.entries()?.into_iter().map(<[Value; 2]>::from);
    let keyed = pairs.map(|pair| (folded(pair[at].clone(), keeps_case), Value::tuple(pair)));
    Ok(sorted(env, keyed.collect(), flag(reverse)?)?.into())
}

fn extreme(env: &Env, value: &Value, args: Args, better: Comparison) -> Result<Value> {
    let ([], [keeps_case, attribute]) = args.bind([], ["case_sensitive", "attribute"])?;
    let mut entries = keyed(env, value, &Path::new(attribute), keeps_case)?.into_iter();
    let mut best =
        entries.next().ok_or_else(|| Error::undefined("no aggregated item, sequence was empty"))?;
    for entry in entries {
        if python::compare(env, better, &entry.0, &best.0)? {
            best = entry;
        }
    }
    Ok(best.1)
}

fn groupby(env: &Env, value: Value, args: Args) -> Result<Value> {
    let ([attribute], [default, keeps_case]) =
        args.bind(["attribute"], ["default", "case_sensitive"])?;
    let path = Path::new(Some(attribute)).with_default(default);
    let ordered = sorted(env, keyed(env, &value, &path, keeps_case.clone())?, false)?;
    let ordered = keyed(env, &ordered.into(), &path, keeps_case)?;
    let group = |entries: &[(Value, Value)]| {
        let items: Value = entries.iter().map(|(_, item)| item.clone()).collect();
        let pair = List::from_iter([path.get(env, &entries[0].1)?, items]);
        Ok(Value::Tuple(pair.with_fields(&["grouper", "list"])))
    };
    // Sorting has compared all neighbours, so `equals` cannot fail.
    ordered.chunk_by(|a, b| a.0.equals(&b.0).unwrap_or(false)).map(group).collect()
}

fn unique(env: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [keeps_case, attribute]) = args.bind([], ["case_sensitive", "attribute"])?;
    let needs_keys = matches!(keeps_case, Some(Value::Bool(false))) || flag(attribute.clone())?;
    let entries = keyed(env, &value, &Path::new(attribute), keeps_case).and_then(|entries| {
        entries.iter().try_for_each(|(key, _)| Key::new(key.clone()).map(drop))?;
        Ok(entries)
    });
    // If a key is a list or mapping, Ansible compares whole items, with their case.
    distinct(match entries {
        Ok(entries) => entries,
        Err(error) if error.kind == ErrorKind::Abort => return Err(error),
        Err(error) if needs_keys => return Err(Error::failed(error.message)),
        Err(_) => value.items()?.into_iter().map(|item| (item.clone(), item)).collect(),
    })
}

/// The first item for each key.
fn distinct(entries: Vec<(Value, Value)>) -> Result<Value> {
    let (mut seen, mut kept) = (HashMap::<u64, Vec<Value>>::new(), Vec::new());
    'entries: for (key, item) in entries {
        let similar = seen.entry(hash(&key, seen.hasher(), 0)?).or_default();
        for other in &*similar {
            if other.equals(&key)? {
                continue 'entries;
            }
        }
        similar.push(key);
        kept.push(item);
    }
    Ok(kept.into())
}

/// Equal values have the same hash, also lists and mappings.
fn hash(value: &Value, state: &RandomState, depth: usize) -> Result<u64> {
    let inner = |item: &Value| hash(item, state, deeper(depth)?);
    match value {
        Value::List(_) | Value::Tuple(_) => {
            value.items()?.iter().try_fold(0, |sum, item| Ok(state.hash_one((sum, inner(item)?))))
        }
        Value::Dict(dict) => dict
            .entries()?
            .iter()
            .try_fold(1, |sum, (key, item)| Ok(sum ^ state.hash_one((inner(key)?, inner(item)?)))),
        _ => Ok(state.hash_one(Key::new(value.clone())?)),
    }
}
