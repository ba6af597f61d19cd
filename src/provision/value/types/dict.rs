use crate::{Key, Result, Value};
use indexmap::IndexMap;
use std::cell::{RefCell, RefMut};
use std::rc::Rc;

/// A mapping in the order of insertion. Methods that take a key fail if it is no valid [`Key`].
#[derive(Clone, Default)]
pub struct Dict(Rc<RefCell<Entries>>);

/// Computes the values of a [`Dict`] when they are first read: those of a variable with templates, or of `hostvars`.
pub trait DictSource {
    fn keys(&self) -> Vec<Value>;

    fn get(&self, key: &Value) -> Result<Option<Value>>;

    fn contains(&self, key: &Value) -> Result<bool> {
        Ok(self.get(key)?.is_some())
    }

    fn length(&self) -> usize {
        self.keys().len()
    }
}

#[derive(Default)]
struct Entries {
    slots: IndexMap<Key, Slot>,
    /// While this is set, `slots` has only the values that were read.
    unread: Option<Rc<dyn DictSource>>,
}

#[derive(Clone)]
enum Slot {
    Ready(Value),
    Lazy(Rc<dyn DictSource>),
}

impl Dict {
    pub fn lazy(source: impl DictSource + 'static) -> Self {
        let entries = Entries { slots: IndexMap::new(), unread: Some(Rc::new(source)) };
        Self(Rc::new(RefCell::new(entries)))
    }

    pub fn from_entries<K: Into<Value>>(
        entries: impl IntoIterator<Item = (K, Value)>,
    ) -> Result<Self> {
        let dict = Self::default();
        entries.into_iter().try_for_each(|(key, value)| dict.insert(key, value))?;
        Ok(dict)
    }

    fn source(&self) -> Option<Rc<dyn DictSource>> {
        self.0.borrow().unread.clone()
    }

    /// No value may be computed while the result exists.
    fn slots(&self) -> RefMut<'_, IndexMap<Key, Slot>> {
        if let Some(source) = self.source() {
            let keys = source.keys().into_iter().filter_map(|key| Key::new(key).ok());
            let mut read = self.0.take().slots;
            let entry = |key: Key| {
                let slot = read.swap_remove(&key);
                (key, slot.unwrap_or_else(|| Slot::Lazy(Rc::clone(&source))))
            };
            self.0.borrow_mut().slots = keys.map(entry).collect();
        }
        RefMut::map(self.0.borrow_mut(), |entries| &mut entries.slots)
    }

    /// Python's `id`.
    pub fn id(&self) -> usize {
        Rc::as_ptr(&self.0).addr()
    }

    pub fn len(&self) -> usize {
        self.source().map_or_else(|| self.slots().len(), |source| source.length())
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn keys(&self) -> Vec<Value> {
        let own = || self.slots().keys().map(|key| key.value().clone()).collect();
        self.source().map_or_else(own, |source| source.keys())
    }

    pub fn contains(&self, key: impl Into<Value>) -> Result<bool> {
        let key = Key::new(key.into())?;
        match self.source() {
            Some(source) => source.contains(key.value()),
            None => Ok(self.slots().contains_key(&key)),
        }
    }

    pub fn get(&self, key: impl Into<Value>) -> Result<Option<Value>> {
        self.raw_get(key)?.map(Value::checked).transpose()
    }

    pub fn raw_get(&self, key: impl Into<Value>) -> Result<Option<Value>> {
        let key = Key::new(key.into())?;
        let slot = self.0.borrow().slots.get(&key).cloned();
        let value = match slot.or_else(|| self.source().map(Slot::Lazy)) {
            None => None,
            Some(Slot::Ready(value)) => return Ok(Some(value)),
            Some(Slot::Lazy(source)) => source.get(key.value())?,
        };
        if let Some(value) = &value {
            self.0.borrow_mut().slots.insert(key, Slot::Ready(value.clone()));
        }
        Ok(value)
    }

    pub fn entries(&self) -> Result<Vec<(Value, Value)>> {
        let entries = self.raw_entries()?;
        entries.iter().try_for_each(|(_, value)| value.check())?;
        Ok(entries)
    }

    pub fn raw_entries(&self) -> Result<Vec<(Value, Value)>> {
        let entry = |key: Value| Ok(self.raw_get(key.clone())?.map(|value| (key, value)));
        self.keys().into_iter().map(entry).filter_map(Result::transpose).collect()
    }

    pub fn insert(&self, key: impl Into<Value>, value: Value) -> Result<()> {
        let key = Key::new(key.into())?;
        self.slots().insert(key, Slot::Ready(value));
        Ok(())
    }

    pub fn remove(&self, key: impl Into<Value>) -> Result<()> {
        let key = Key::new(key.into())?;
        self.slots().shift_remove(&key);
        Ok(())
    }

    pub fn clear(&self) {
        self.0.take();
    }

    /// Inserts all entries of `other`. It computes no value.
    pub fn update(&self, other: &Self) {
        let slots = other.slots().clone();
        self.slots().extend(slots);
    }

    #[must_use]
    pub fn copy(&self) -> Self {
        let copy = Self::default();
        copy.update(self);
        copy
    }
}
