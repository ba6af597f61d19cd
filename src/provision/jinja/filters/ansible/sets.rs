//! Lists as sets. Python's sets have no defined order; see [`in_order`].

use crate::environment::Env;
use crate::filters::{Filter, Table, Test};
use crate::python::{self, Operator};
use mesoform_value::{Args, Key, Result, Value, deeper};
use std::collections::{HashMap, HashSet};
use std::hash::BuildHasher;

pub const FILTERS: Table<Filter> = &[
    ("difference", |env, value, args| {
        Operands::new(env, value, args)?.with_membership(false).map(in_order)
    }),
    ("intersect", |env, value, args| {
        Operands::new(env, value, args)?.with_membership(true).map(in_order)
    }),
    ("symmetric_difference", |env, value, args| {
        let operands = Operands::new(env, value, args)?;
        without(operands.union()?, operands.with_membership(true)?).map(in_order)
    }),
    ("union", |env, value, args| Operands::new(env, value, args)?.union().map(in_order)),
];

pub const TESTS: Table<Test> = &[
    ("issubset", is_subset),
    ("issuperset", is_superset),
    ("subset", is_subset),
    ("superset", is_superset),
];

/// Integers are sorted, since Python's sets usually have small ones in ascending order. Other items keep their order.
fn in_order(mut items: Vec<Value>) -> Value {
    if items.iter().all(|item| matches!(item, Value::Int(_))) {
        items.sort_by_cached_key(Value::as_int);
    }
    items.into()
}

fn is_subset(_: &Env, value: Value, args: Args) -> Result<bool> {
    Ok(set(&value)?.is_subset(&set(&args.bind(["b"], [])?.0[0])?))
}

fn is_superset(_: &Env, value: Value, args: Args) -> Result<bool> {
    Ok(set(&value)?.is_superset(&set(&args.bind(["b"], [])?.0[0])?))
}

#[allow(clippy::mutable_key_type, reason = "a key holds no list or mapping")]
fn set(value: &Value) -> Result<HashSet<Key>> {
    value.items()?.into_iter().map(Key::new).collect()
}

struct Operands {
    a: Value,
    b: Value,
    /// Otherwise Ansible uses the operators `in` and `+`, which take fewer types.
    are_sets: bool,
    is_legacy: bool,
}

impl Operands {
    fn new(env: &Env, a: Value, args: Args) -> Result<Self> {
        let ([b], []) = args.bind(["b"], [])?;
        let is_legacy = env.is_legacy();
        let [a, b] = [a, b]
            .map(|value| if is_legacy && value.is_none() { Vec::new().into() } else { value });
        let is_set = |value: &Value| -> Result<bool> {
            Ok(value.length().is_ok()
                && value.items()?.into_iter().all(|item| Key::new(item).is_ok()))
        };
        Ok(Self { are_sets: is_set(&a)? && is_set(&b)?, a, b, is_legacy })
    }

    /// The items of `a` that are in `b`, or those that are not.
    fn with_membership(&self, is_member: bool) -> Result<Vec<Value>> {
        let items = unique(self.a.items()?)?;
        match &self.b {
            // Before Ansible 2.16, a string was searched for each item.
            Value::Str(text) if self.is_legacy => {
                kept(items, |item| Ok(text.contains(&item.to_text()?) == is_member))
            }
            b if self.are_sets || matches!(b, Value::List(_) | Value::Tuple(_)) => {
                let members = Members::of(b.items()?)?;
                kept(items, |item| Ok(members.contains(item)? == is_member))
            }
            b => kept(items, |item| Ok(python::contains(b, item)? == is_member)),
        }
    }

    fn union(&self) -> Result<Vec<Value>> {
        unique(match self.are_sets {
            true => [self.a.items()?, self.b.items()?].concat(),
            false => python::operate(Operator::Add, &self.a, &self.b)?.items()?,
        })
    }
}

fn kept(items: Vec<Value>, mut keeps: impl FnMut(&Value) -> Result<bool>) -> Result<Vec<Value>> {
    items
        .into_iter()
        .filter_map(|item| keeps(&item).map(|keeps| keeps.then_some(item)).transpose())
        .collect()
}

fn unique(items: Vec<Value>) -> Result<Vec<Value>> {
    let mut seen = Members::default();
    kept(items, |item| seen.insert(item))
}

pub fn without(items: Vec<Value>, unwanted: Vec<Value>) -> Result<Vec<Value>> {
    let unwanted = Members::of(unwanted)?;
    kept(items, |item| Ok(!unwanted.contains(item)?))
}

/// A hash set that also holds lists and mappings.
#[derive(Default)]
struct Members(HashMap<u64, Vec<Value>>);

impl Members {
    fn of(items: Vec<Value>) -> Result<Self> {
        let mut members = Self::default();
        items.iter().try_for_each(|item| members.insert(item).map(drop))?;
        Ok(members)
    }

    /// Returns whether the value is new.
    fn insert(&mut self, value: &Value) -> Result<bool> {
        let is_new = !self.contains(value)?;
        if is_new {
            self.0.entry(self.hash(value, 0)?).or_default().push(value.clone());
        }
        Ok(is_new)
    }

    fn contains(&self, value: &Value) -> Result<bool> {
        let mut candidates = self.0.get(&self.hash(value, 0)?).into_iter().flatten();
        candidates.try_fold(false, |is_found, member| Ok(is_found || member.equals(value)?))
    }

    fn hash(&self, value: &Value, depth: usize) -> Result<u64> {
        let (hasher, inner) = (self.0.hasher(), |item: &Value| self.hash(item, deeper(depth)?));
        match value {
            Value::List(list) | Value::Tuple(list) => list
                .raw_items()?
                .iter()
                .try_fold(0u64, |hash, item| Ok(hasher.hash_one((hash, inner(item)?)))),
            Value::Dict(dict) => dict.raw_entries()?.iter().try_fold(0u64, |hash, (key, item)| {
                Ok(hash ^ hasher.hash_one((inner(key)?, inner(item)?)))
            }),
            _ => Ok(hasher.hash_one(Key::new(value.clone())?)),
        }
    }
}
