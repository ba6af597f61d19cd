//! `for`, and the variable `loop`.

use super::frame::{Frame, nested};
use super::output::Output;
use super::statements::Flow;
use crate::function::function;
use crate::syntax::ForLoop;
use mesoform_value::{Args, Error, List, Object, Result, Value, check_items};
use std::cell::{Cell, RefCell};
use std::rc::Rc;

/// As in Python, items are read and tested only when they are needed, since the body may change the list or what the
/// condition reads.
struct Loop {
    definition: Rc<ForLoop>,
    frame: Rc<Frame>,
    source: List,
    /// The number of items that were read from `source`.
    read: Cell<usize>,
    /// Those of them that meet the condition.
    accepted: RefCell<Vec<Value>>,
    index: Cell<usize>,
    depth: usize,
    /// The last arguments of `loop.changed`.
    watched: RefCell<Value>,
}

impl Frame {
    pub fn run_loop(
        self: &Rc<Self>,
        definition: &Rc<ForLoop>,
        items: &Value,
        depth: usize,
        out: &mut Output,
    ) -> Result<Flow> {
        let source = match items {
            Value::List(list) => list.clone(),
            _ => items.raw_items()?.into_iter().collect(),
        };
        let (read, accepted, index) = Default::default();
        let (frame, watched) = (Rc::clone(self), RefCell::new(Value::None));
        let state = Rc::new(Loop {
            definition: Rc::clone(definition),
            frame,
            source,
            read,
            accepted,
            index,
            depth,
            watched,
        });
        // In Jinja2, `else` runs unless the body has once reached its end.
        let mut has_ended = false;
        while let Some(item) = state.item(state.index.get())? {
            let inner = state.frame_of(item)?;
            inner.set("loop", Value::Object(state.clone()));
            match inner.run(&definition.body, out)? {
                Flow::Break => break,
                flow => has_ended |= flow == Flow::Next,
            }
            if matches!(items, Value::Dict(dict) if dict.len() != state.source.len()) {
                return Err(Error::failed("dictionary changed size during iteration"));
            }
            state.index.set(state.index.get() + 1);
        }
        if has_ended {
            Ok(Flow::Next)
        } else {
            Rc::new(self.inner()).run(&definition.otherwise, out)
        }
    }
}

impl Loop {
    fn frame_of(&self, item: Value) -> Result<Rc<Frame>> {
        let inner = Rc::new(self.frame.inner());
        inner.assign(&self.definition.target, item)?;
        Ok(inner)
    }

    fn item(&self, index: usize) -> Result<Option<Value>> {
        while self.accepted.borrow().len() <= index {
            check_items(self.read.get())?;
            let Some(item) = self.source.raw_get(self.read.get())? else { return Ok(None) };
            self.read.set(self.read.get() + 1);
            let holds = |condition| self.frame_of(item.clone())?.holds(condition);
            if self.definition.condition.as_ref().map_or(Ok(true), holds)? {
                self.accepted.borrow_mut().push(item);
            }
        }
        Ok(self.accepted.borrow().get(index).cloned())
    }

    fn length(&self) -> Result<usize> {
        self.item(usize::MAX)?;
        Ok(self.accepted.borrow().len())
    }
}

impl Object for Loop {
    fn type_name(&self) -> &'static str {
        "LoopContext"
    }

    fn attribute(self: Rc<Self>, name: &str) -> Result<Option<Value>> {
        let index = self.index.get();
        Ok(Some(match name {
            "index" => (index + 1).into(),
            "index0" => index.into(),
            "revindex" => self.length()?.saturating_sub(index).into(),
            "revindex0" => self.length()?.saturating_sub(index + 1).into(),
            "first" => (index == 0).into(),
            "last" => self.item(index + 1)?.is_none().into(),
            "length" => self.length()?.into(),
            "depth" => (self.depth + 1).into(),
            "depth0" => self.depth.into(),
            "previtem" if index > 0 => return self.item(index - 1),
            "nextitem" => return self.item(index + 1),
            "cycle" => function(move |args| {
                let mut items = args.unnamed()?.values;
                let at = index
                    .checked_rem(items.len())
                    .ok_or_else(|| Error::failed("loop.cycle needs items"))?;
                Ok(items.swap_remove(at))
            }),
            "changed" => function(move |args| {
                let values = Value::tuple(args.unnamed()?.values);
                Ok((!self.watched.replace(values.clone()).equals(&values)?).into())
            }),
            _ => return Ok(None),
        }))
    }

    fn is_callable(&self) -> bool {
        true
    }

    fn call(self: Rc<Self>, args: Args) -> Result<Value> {
        if !self.definition.is_recursive {
            return Err(Error::failed("only a loop that is marked 'recursive' can be called"));
        }
        let ([items], []) = args.bind(["iterable"], [])?;
        let run =
            |out: &mut Output| self.frame.run_loop(&self.definition, &items, self.depth + 1, out);
        nested(|| Output::collect(self.frame.env(), run))
    }
}
