//! Lists and mappings that templates change with Python's methods, such as `{% set _ = names.append(host) %}`. The
//! values of minijinja are immutable, so variables with such calls are wrapped in mutable objects.

use super::blocks::{Delimiters, map_blocks};
use minijinja::value::{DynObject, Enumerator, Object, ObjectRepr, ValueKind, from_args};
use minijinja::{Environment, Error, ErrorKind, State, Value};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The function that returns a mutable copy of a value, or the value itself if it is already mutable.
const FUNCTION: &str = "__mesoform_mutable";

const MUTATING_METHODS: &[&str] = &[
    ".append(",
    ".clear(",
    ".extend(",
    ".insert(",
    ".pop(",
    ".remove(",
    ".setdefault(",
    ".update(",
];

pub fn add(environment: &mut Environment<'static>) {
    environment.add_function(FUNCTION, mutable);
}

fn mutable(value: Value) -> Result<Value, Error> {
    let is_list = value.downcast_object_ref::<List>().is_some();
    Ok(match value.kind() {
        // Do not copy a mutable value: after `set b = a`, `a` and `b` must be the same object.
        _ if is_list || value.downcast_object_ref::<Mapping>().is_some() => value,
        ValueKind::Seq | ValueKind::Iterable => {
            let items = value
                .try_iter()?
                .checked()
                .map(|item| mutable_item(item?))
                .collect::<Result<_, _>>()?;
            Value::from_object(List(Mutex::new(items)))
        }
        ValueKind::Map => {
            let map = Mapping::default();
            map.update(&value)?;
            Value::from_object(map)
        }
        _ => value,
    })
}

/// Lets `a[key].append(b)` work on plain lists and on mappings that start empty. A copy of others, such as the variables of
/// a host, would render all their templates.
fn mutable_item(item: Value) -> Result<Value, Error> {
    let is_new_map = item.kind() == ValueKind::Map && item.len() == Some(0);
    if is_new_map || item.downcast_object_ref::<Vec<Value>>().is_some() {
        mutable(item)
    } else {
        Ok(item)
    }
}

/// Rewrites `set` blocks, so that variables which the template changes have a mutable value.
pub fn rewritten<'t>(text: &'t str, delimiters: Delimiters<'_>) -> Cow<'t, str> {
    let mut names: BTreeSet<&str> =
        MUTATING_METHODS.iter().flat_map(|method| variables(text, method)).collect();
    if names.is_empty() {
        return Cow::Borrowed(text);
    }
    add_originals(&mut names, text, delimiters);
    Cow::Owned(map_blocks(text, delimiters, |block| with_mutable_value(block, &names)))
}

/// The variables that a method is called on.
fn variables<'a>(text: &'a str, method: &'a str) -> impl Iterator<Item = &'a str> {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let names = text.match_indices(method).map(move |(at, _)| {
        let before = &text[..at];
        &before[before.trim_end_matches(is_word).len()..]
    });
    names.filter(|name| !name.is_empty())
}

/// Adds `a` to `names` if the template has `set b = a` and `names` contains `b`.
fn add_originals<'t>(names: &mut BTreeSet<&'t str>, text: &'t str, delimiters: Delimiters<'_>) {
    let [open, close] = delimiters.block;
    let blocks = text.split(open).skip(1).filter_map(|rest| Some(rest.split_once(close)?.0));
    let assignments: Vec<(&str, &str)> = blocks.filter_map(assignment).collect();
    loop {
        let changed = assignments.iter().filter(|(name, _)| names.contains(name));
        let originals: Vec<&str> = changed.map(|(_, value)| *value).collect();
        let count = names.len();
        names.extend(originals);
        if names.len() == count {
            return;
        }
    }
}

/// The name and the value in `set b = a`.
fn assignment(block: &str) -> Option<(&str, &str)> {
    let block = block.trim_matches(['-', '+']).trim_start();
    let (name, value) = block.strip_prefix("set ")?.split_once('=')?;
    Some((name.trim(), value.trim()))
}

/// Changes `set a = []` to `set a = __mesoform_mutable([])` if `names` contains `a`. `None` for all other blocks.
fn with_mutable_value(block: &str, names: &BTreeSet<&str>) -> Option<String> {
    let statement = block.trim_start_matches(['-', '+']).trim_start();
    let (name, value) = statement.strip_prefix("set ")?.split_once('=')?;
    names.get(name.trim())?;
    let mark = &block[..block.len() - statement.len()];
    let value = value.trim_end();
    let (value, end) = match value.strip_suffix(['-', '+']) {
        Some(shorter) => (shorter, &value[shorter.len()..]),
        None => (value, ""),
    };
    Some(format!("{mark}set {name}= {FUNCTION}({}) {end}", value.trim()))
}

/// Refuses to add a list or mapping to itself, because minijinja would compare or print it forever.
fn checked_item<T: 'static>(container: &T, item: Value) -> Result<Value, Error> {
    let added = item.downcast_object_ref::<T>();
    if added.is_some_and(|added| std::ptr::eq(added, container)) {
        let cause = "a list or mapping cannot contain itself";
        return Err(Error::new(ErrorKind::InvalidOperation, cause));
    }
    mutable_item(item)
}

#[derive(Debug)]
struct List(Mutex<Vec<Value>>);

impl List {
    fn items(&self) -> MutexGuard<'_, Vec<Value>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Object for List {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Seq
    }

    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        self.items().get(key.as_usize()?).cloned()
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Seq(self.items().len())
    }

    fn call_method(
        self: &Arc<Self>,
        _: &mut State<'_, '_>,
        method: &str,
        args: &[Value],
    ) -> Result<Value, Error> {
        let missing = || Error::new(ErrorKind::InvalidOperation, "the list has no such item");
        match method {
            "append" => {
                let (item,): (Value,) = from_args(args)?;
                let item = checked_item::<Self>(self, item)?;
                self.items().push(item);
            }
            "clear" => self.items().clear(),
            "copy" => return Ok(Value::from_object(Self(Mutex::new(self.items().clone())))),
            "extend" => {
                let (more,): (Value,) = from_args(args)?;
                let more = more.try_iter()?.checked();
                let more = more.map(|item| checked_item::<Self>(self, item?));
                let more: Vec<Value> = more.collect::<Result<_, _>>()?;
                self.items().extend(more);
            }
            "insert" => {
                let (at, item): (usize, Value) = from_args(args)?;
                let item = checked_item::<Self>(self, item)?;
                let mut items = self.items();
                let at = at.min(items.len());
                items.insert(at, item);
            }
            "pop" => {
                let (at,): (Option<i64>,) = from_args(args)?;
                let mut items = self.items();
                let at = at.unwrap_or(-1);
                // Negative positions count from the end.
                let at = if at < 0 { at + items.len() as i64 } else { at };
                let at = usize::try_from(at).ok().filter(|at| *at < items.len());
                return at.map(|at| items.remove(at)).ok_or_else(missing);
            }
            "remove" => {
                let (item,): (Value,) = from_args(args)?;
                // Search a copy of the list: if `item` contains this list, the comparison would
                // lock the list's mutex a second time.
                let items = self.items().clone();
                let at = items.iter().position(|existing| *existing == item).ok_or_else(missing)?;
                self.items().remove(at);
            }
            _ => return Err(Error::from(ErrorKind::UnknownMethod)),
        }
        Ok(Value::from(()))
    }

    fn custom_cmp(self: &Arc<Self>, other: &DynObject) -> Option<std::cmp::Ordering> {
        let other = other.downcast_ref::<Self>()?;
        let (own, others) = (self.items().clone(), other.items().clone());
        Some(own.cmp(&others))
    }
}

/// Keys and values in the order in which they were added.
#[derive(Debug, Default)]
struct Mapping(Mutex<Vec<(Value, Value)>>);

impl Mapping {
    fn entries(&self) -> MutexGuard<'_, Vec<(Value, Value)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn set(&self, key: Value, value: Value) -> Result<(), Error> {
        let value = checked_item(self, value)?;
        let mut entries = self.entries();
        match entries.iter_mut().find(|(existing, _)| *existing == key) {
            Some((_, old)) => *old = value,
            None => entries.push((key, value)),
        }
        Ok(())
    }

    fn update(&self, other: &Value) -> Result<(), Error> {
        for key in other.try_iter()?.checked() {
            let key = key?;
            let value = other.get_item(&key)?;
            self.set(key, value)?;
        }
        Ok(())
    }

    fn get(&self, key: &Value) -> Option<Value> {
        self.entries().iter().find(|(existing, _)| existing == key).map(|(_, value)| value.clone())
    }
}

impl Object for Mapping {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        self.get(key)
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Values(self.entries().iter().map(|(key, _)| key.clone()).collect())
    }

    fn call_method(
        self: &Arc<Self>,
        _: &mut State<'_, '_>,
        method: &str,
        args: &[Value],
    ) -> Result<Value, Error> {
        match method {
            "clear" => self.entries().clear(),
            "copy" => return Ok(Value::from_object(Self(Mutex::new(self.entries().clone())))),
            "pop" => {
                let (key, default): (Value, Option<Value>) = from_args(args)?;
                let mut entries = self.entries();
                let at = entries.iter().position(|(existing, _)| *existing == key);
                let found = at.map(|at| entries.remove(at).1).or(default);
                let missing =
                    || Error::new(ErrorKind::InvalidOperation, format!("there is no {key}"));
                return found.ok_or_else(missing);
            }
            "setdefault" => {
                let (key, default): (Value, Option<Value>) = from_args(args)?;
                if let Some(value) = self.get(&key) {
                    return Ok(value);
                }
                let value = mutable_item(default.unwrap_or_else(|| Value::from(())))?;
                self.set(key, value.clone())?;
                return Ok(value);
            }
            // minijinja passes keyword arguments as one more mapping.
            "update" => args.iter().try_for_each(|other| self.update(other))?,
            _ => return Err(Error::from(ErrorKind::UnknownMethod)),
        }
        Ok(Value::from(()))
    }
}

#[cfg(test)]
mod tests {
    use super::{Delimiters, rewritten};

    #[test]
    fn only_variables_that_change_are_rewritten() {
        let rewritten = |text| rewritten(text, Delimiters::default()).into_owned();
        let text = "{%- set a = [] -%}{% set b = [1] %}{% set _ = a.append(b) %}";
        let expected =
            "{%- set a = __mesoform_mutable([]) -%}{% set b = [1] %}{% set _ = a.append(b) %}";
        assert_eq!(rewritten(text), expected);
        assert_eq!(rewritten("{% set a = [] %}"), "{% set a = [] %}");
        let text = "{% set a = [] %}{% set b = a %}{% set c = b %}{% set _ = c.append(1) %}";
        let expected = "{% set a = __mesoform_mutable([]) %}{% set b = __mesoform_mutable(a) %}\
            {% set c = __mesoform_mutable(b) %}{% set _ = c.append(1) %}";
        assert_eq!(rewritten(text), expected);
    }
}
