//! The keys and values, and Consul's rules for reading and changing them. No IO.

use crate::error::KvError;
use crate::limits::{MAX_KEYS, MAX_TOTAL_BYTES};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

/// Consul's name for a revision of the quorum.
pub type Index = u64;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Item {
    pub key: Arc<str>,
    pub value: Bytes,
    /// A number that clients store beside the value.
    pub flags: u64,
    pub create_index: Index,
    pub modify_index: Index,
}

/// One key, or all keys that begin with a text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Selection {
    pub key: String,
    pub is_prefix: bool,
}

/// With `cas`, a change takes place only if the key has this `modify_index`; 0 stands for no key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    Put { key: String, value: Bytes, flags: u64, cas: Option<Index> },
    Delete { selection: Selection, cas: Option<Index> },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decision {
    Write,
    /// The change succeeds without a write, and wakes no reader.
    AlreadyDone,
    WrongIndex,
}

#[derive(Debug, Default)]
pub struct Table {
    items: BTreeMap<Arc<str>, Item>,
    /// Of all keys and values.
    bytes: usize,
    /// The index of the last change that deleted a key.
    pub deleted_at: Index,
}

impl Item {
    pub fn size(&self) -> usize {
        self.key.len() + self.value.len()
    }
}

impl Selection {
    pub fn contains(&self, key: &str) -> bool {
        if self.is_prefix { key.starts_with(&self.key) } else { key == self.key }
    }
}

impl Table {
    pub fn insert(&mut self, item: Item) {
        self.remove(&item.key);
        self.bytes += item.size();
        self.items.insert(item.key.clone(), item);
    }

    pub fn remove(&mut self, key: &str) {
        self.bytes -= self.items.remove(key).map_or(0, |item| item.size());
    }

    /// The selected items, with an index that rises whenever one of them is changed or deleted.
    pub fn read(&self, selection: &Selection) -> (Vec<Item>, Index) {
        let items: Vec<Item> = self.select(selection).cloned().collect();
        let modified_at = items.iter().map(|item| item.modify_index).max();
        let index = match modified_at {
            Some(index) if !selection.is_prefix => index,
            // Clients take the index 0 as a request that does not block.
            _ => modified_at.unwrap_or(1).max(self.deleted_at),
        };
        (items, index)
    }

    /// # Errors
    /// The store has no room for the change.
    pub fn decide(&self, change: &Change) -> Result<Decision, KvError> {
        match change {
            Change::Put { key, value, flags, cas } => {
                let old = self.items.get(key.as_str());
                if cas.is_some_and(|cas| cas != old.map_or(0, |old| old.modify_index)) {
                    return Ok(Decision::WrongIndex);
                }
                if old.is_some_and(|old| old.value == *value && old.flags == *flags) {
                    return Ok(Decision::AlreadyDone);
                }
                let keys = self.items.len() + usize::from(old.is_none());
                let bytes = self.bytes - old.map_or(0, Item::size) + key.len() + value.len();
                match keys <= MAX_KEYS && bytes <= MAX_TOTAL_BYTES {
                    true => Ok(Decision::Write),
                    false => Err(KvError::Full),
                }
            }
            Change::Delete { selection, cas } => Ok(match self.select(selection).next() {
                None => Decision::AlreadyDone,
                Some(old) if cas.is_some_and(|cas| cas != old.modify_index) => Decision::WrongIndex,
                Some(_) => Decision::Write,
            }),
        }
    }

    fn select<'t>(&'t self, selection: &'t Selection) -> impl Iterator<Item = &'t Item> {
        let range = (Bound::Included(selection.key.as_str()), Bound::Unbounded);
        let following = self.items.range::<str, _>(range).map(|(_, item)| item);
        following.take_while(|item| selection.contains(&item.key))
    }
}

/// The keys of `items`, each cut after the first `separator` behind `prefix`, like the names in a folder.
pub fn key_names<'i>(items: &'i [Item], prefix: &str, separator: &str) -> Vec<&'i str> {
    let name = |item: &'i Item| {
        let rest = item.key.strip_prefix(prefix).filter(|_| !separator.is_empty());
        match rest.and_then(|rest| rest.find(separator)) {
            Some(at) => &item.key[..prefix.len() + at + separator.len()],
            None => &*item.key,
        }
    };
    let mut names: Vec<&str> = items.iter().map(name).collect();
    names.dedup();
    names
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::MAX_VALUE_BYTES;

    fn item(key: &str, value: impl Into<Bytes>, index: Index) -> Item {
        let (key, value) = (key.into(), value.into());
        Item { key, value, flags: 0, create_index: index, modify_index: index }
    }

    fn table(keys: &[&str]) -> Table {
        let mut table = Table::default();
        keys.iter().zip(10..).for_each(|(key, index)| table.insert(item(key, "v", index)));
        table
    }

    fn put(key: &str, value: impl Into<Bytes>, cas: Option<Index>) -> Change {
        Change::Put { key: key.into(), value: value.into(), flags: 0, cas }
    }

    fn select(key: &str, is_prefix: bool) -> Selection {
        Selection { key: key.into(), is_prefix }
    }

    #[test]
    fn cas_compares_the_index_of_the_last_change() {
        let table = table(&["a"]);
        let delete = |key, cas| Change::Delete { selection: select(key, false), cas };
        for (change, decision) in [
            (put("a", "w", Some(10)), Decision::Write),
            (put("a", "v", Some(10)), Decision::AlreadyDone),
            (put("a", "w", Some(9)), Decision::WrongIndex),
            (put("a", "w", Some(0)), Decision::WrongIndex),
            (put("b", "w", Some(0)), Decision::Write),
            (put("b", "w", Some(10)), Decision::WrongIndex),
            (delete("a", Some(10)), Decision::Write),
            (delete("a", Some(0)), Decision::WrongIndex),
            (delete("b", Some(10)), Decision::AlreadyDone),
        ] {
            assert_eq!(table.decide(&change), Ok(decision), "{change:?}");
        }
    }

    #[test]
    fn a_deletion_raises_the_index_of_its_key_and_of_its_prefixes() {
        let mut table = table(&["a/1", "a/2"]);
        let index = |table: &Table, key, is_prefix| table.read(&select(key, is_prefix)).1;
        assert_eq!((index(&table, "a/", true), index(&table, "none", false)), (11, 1));
        table.remove("a/2");
        table.deleted_at = 12;
        assert_eq!((index(&table, "a/", true), index(&table, "a/2", false)), (12, 12));
        assert_eq!(index(&table, "a/1", false), 10);
    }

    #[test]
    fn names_end_at_the_separator() {
        let table = table(&["a", "a/b/1", "a/b/2", "a/c", "a/é/1", "ab"]);
        let (items, _) = table.read(&select("a/", true));
        assert_eq!(key_names(&items, "a/", "/"), ["a/b/", "a/c", "a/é/"]);
        assert_eq!(key_names(&items, "a/", ""), ["a/b/1", "a/b/2", "a/c", "a/é/1"]);
    }

    #[test]
    fn a_full_store_accepts_only_changes_that_need_no_room() {
        let (mut table, large) = (Table::default(), Bytes::from(vec![0; MAX_VALUE_BYTES]));
        let mut keys = (0..).map(|number: u32| number.to_string());
        let refused = keys.find(|key| {
            let has_room = table.decide(&put(key, large.clone(), None)).is_ok();
            has_room.then(|| table.insert(item(key, large.clone(), 1))).is_none()
        });
        assert_eq!(refused.unwrap(), "63");
        assert_eq!(table.decide(&put("0", vec![1; MAX_VALUE_BYTES], None)), Ok(Decision::Write));
        table.remove("0");
        assert_eq!(table.decide(&put("63", large, None)), Ok(Decision::Write));
    }
}
