use crate::{Result, Value};
use std::cell::{RefCell, RefMut};
use std::collections::BTreeMap;
use std::rc::Rc;

/// The items of a list or tuple.
#[derive(Clone, Default)]
pub struct List(Rc<RefCell<Items>>);

type Compute = Rc<dyn Fn(usize) -> Result<Value>>;

#[derive(Default)]
struct Items {
    slots: Vec<Slot>,
    /// Stands for the slots until all are needed, so that reading one item of a long list takes constant time.
    unread: Option<Unread>,
    /// The names of the items of a named tuple.
    fields: &'static [&'static str],
}

struct Unread {
    length: usize,
    compute: Compute,
    computed: BTreeMap<usize, Value>,
}

#[derive(Clone)]
enum Slot {
    Ready(Value),
    Lazy(Compute, usize),
}

impl List {
    /// A list that computes each item when it is first read.
    pub fn lazy(length: usize, compute: impl Fn(usize) -> Result<Value> + 'static) -> Self {
        let unread = Some(Unread { length, compute: Rc::new(compute), computed: BTreeMap::new() });
        Self(Rc::new(RefCell::new(Items { unread, ..Items::default() })))
    }

    fn of_slots(slots: Vec<Slot>) -> Self {
        Self(Rc::new(RefCell::new(Items { slots, ..Items::default() })))
    }

    /// No item may be computed while the result exists.
    fn slots(&self) -> RefMut<'_, Vec<Slot>> {
        let mut items = self.0.borrow_mut();
        if let Some(Unread { length, compute, mut computed }) = items.unread.take() {
            let lazy = |at| Slot::Lazy(Rc::clone(&compute), at);
            let slot = |at| computed.remove(&at).map_or_else(|| lazy(at), Slot::Ready);
            items.slots = (0..length).map(slot).collect();
        }
        RefMut::map(items, |items| &mut items.slots)
    }

    /// Names the items, as in a named tuple.
    #[must_use]
    pub fn with_fields(self, fields: &'static [&'static str]) -> Self {
        self.0.borrow_mut().fields = fields;
        self
    }

    pub fn fields(&self) -> &'static [&'static str] {
        self.0.borrow().fields
    }

    /// Python's `id`.
    pub fn id(&self) -> usize {
        Rc::as_ptr(&self.0).addr()
    }

    pub fn len(&self) -> usize {
        let items = self.0.borrow();
        items.unread.as_ref().map_or(items.slots.len(), |unread| unread.length)
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn get(&self, at: usize) -> Result<Option<Value>> {
        self.raw_get(at)?.map(Value::checked).transpose()
    }

    pub fn raw_get(&self, at: usize) -> Result<Option<Value>> {
        let slot = match &*self.0.borrow() {
            Items { unread: Some(unread), .. } if at < unread.length => {
                let lazy = || Slot::Lazy(Rc::clone(&unread.compute), at);
                Some(unread.computed.get(&at).cloned().map_or_else(lazy, Slot::Ready))
            }
            Items { slots, .. } => slots.get(at).cloned(),
        };
        let value = match slot {
            None => return Ok(None),
            Some(Slot::Ready(value)) => return Ok(Some(value)),
            Some(Slot::Lazy(compute, index)) => compute(index)?,
        };
        let mut items = self.0.borrow_mut();
        if let Some(unread) = &mut items.unread {
            unread.computed.insert(at, value.clone());
        } else if let Some(slot) = items.slots.get_mut(at) {
            *slot = Slot::Ready(value.clone());
        }
        Ok(Some(value))
    }

    pub fn raw_items(&self) -> Result<Vec<Value>> {
        let length = self.slots().len();
        (0..length).filter_map(|at| self.raw_get(at).transpose()).collect()
    }

    /// A new list with the items at these indices. It computes no item.
    #[must_use]
    pub fn pick(&self, indices: impl IntoIterator<Item = usize>) -> Self {
        let slots = self.slots();
        Self::of_slots(indices.into_iter().filter_map(|at| slots.get(at).cloned()).collect())
    }

    #[must_use]
    pub fn copy(&self) -> Self {
        self.pick(0..self.len())
    }

    pub fn push(&self, value: Value) {
        self.slots().push(Slot::Ready(value));
    }

    /// Replaces the items from `start` to before `end` by those of `new`. Indices beyond the end mean the end.
    pub fn splice(&self, start: usize, end: usize, new: &Self) {
        let new = new.slots().clone();
        let mut slots = self.slots();
        let end = end.min(slots.len());
        slots.splice(start.min(end)..end, new);
    }

    pub fn extend(&self, more: &Self) {
        self.splice(usize::MAX, usize::MAX, more);
    }
}

impl FromIterator<Value> for List {
    fn from_iter<I: IntoIterator<Item = Value>>(items: I) -> Self {
        Self::of_slots(items.into_iter().map(Slot::Ready).collect())
    }
}
