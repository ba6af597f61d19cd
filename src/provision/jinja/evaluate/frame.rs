use crate::environment::Env;
use crate::globals::global;
use crate::syntax::{Block, Template};
use mesoform_value::{Error, Result, Value};
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::rc::{Rc, Weak};

/// Limit for variables, macros and files that use each other.
const MAX_NESTING: usize = 120;

thread_local! {
    static NESTING: Cell<usize> = const { Cell::new(0) };
}

/// Evaluates a template, macro or block within another one.
pub fn nested<T>(evaluate: impl FnOnce() -> Result<T>) -> Result<T> {
    let outer = NESTING.get();
    if outer >= MAX_NESTING {
        return Err(Error::abort("recursive loop detected in template"));
    }
    NESTING.set(outer + 1);
    let result = evaluate();
    NESTING.set(outer);
    result
}

/// One evaluation of a template, with the files that it includes.
pub struct Run {
    pub env: Env,
    /// The name of the outermost file.
    pub name: String,
    /// The variables that were read. As in Ansible, changes to them last until the template ends.
    variables: RefCell<HashMap<String, Option<Value>>>,
    pub files: RefCell<HashMap<String, Rc<Template>>>,
    /// Frames that a macro refers to. If they also hold it, only [`Self::end`] frees them.
    captured: RefCell<Vec<Weak<Frame>>>,
}

impl Run {
    pub fn new(env: &Env, name: &str) -> Rc<Self> {
        let (variables, files, captured) = Default::default();
        Rc::new(Self { env: Rc::clone(env), name: name.to_owned(), variables, files, captured })
    }

    pub fn end(&self) {
        self.variables.take();
        self.captured
            .take()
            .iter()
            .filter_map(Weak::upgrade)
            .for_each(|frame| drop(frame.locals.take()));
    }

    fn variable(&self, name: &str) -> Result<Option<Value>> {
        if let Some(known) = self.variables.borrow().get(name) {
            return Ok(known.clone());
        }
        let value = Rc::clone(&self.env).variable(name)?;
        self.variables.borrow_mut().insert(name.to_owned(), value.clone());
        Ok(value)
    }
}

/// The state that a file shares with the files that it extends.
#[derive(Default)]
pub struct Inheritance {
    /// All blocks with their files. Earlier ones override later ones.
    pub blocks: RefCell<Vec<(Rc<Block>, Rc<Template>)>>,
    /// The file that runs after the current one.
    pub extended: RefCell<Option<Rc<Template>>>,
    pub top: RefCell<Weak<Frame>>,
}

pub struct Frame {
    pub run: Rc<Run>,
    /// The file whose statements run in this frame.
    pub template: Rc<Template>,
    pub inheritance: Rc<Inheritance>,
    /// False in a file that is imported without context.
    pub sees_variables: bool,
    pub escapes: bool,
    pub parent: Option<Rc<Self>>,
    pub locals: RefCell<HashMap<String, Value>>,
}

impl Frame {
    /// The outermost frame of a file. `parent` is the frame that includes it with context.
    pub fn of_file(run: &Rc<Run>, template: &Rc<Template>, parent: Option<&Rc<Self>>) -> Self {
        Self {
            run: Rc::clone(run),
            template: Rc::clone(template),
            inheritance: Rc::default(),
            sees_variables: parent.is_none_or(|parent| parent.sees_variables),
            escapes: false,
            parent: parent.cloned(),
            locals: RefCell::default(),
        }
    }

    /// A scope within this one.
    pub fn inner(self: &Rc<Self>) -> Self {
        Self {
            run: Rc::clone(&self.run),
            template: Rc::clone(&self.template),
            inheritance: Rc::clone(&self.inheritance),
            parent: Some(Rc::clone(self)),
            locals: RefCell::default(),
            ..**self
        }
    }

    /// A reference for a value that outlives the current statement.
    pub fn captured(self: &Rc<Self>) -> Rc<Self> {
        self.run.captured.borrow_mut().push(Rc::downgrade(self));
        Rc::clone(self)
    }

    pub fn env(&self) -> &Env {
        &self.run.env
    }

    pub fn set(&self, name: &str, value: Value) {
        self.locals.borrow_mut().insert(name.to_owned(), value);
    }

    pub fn get(&self, name: &str) -> Result<Value> {
        let mut frames = std::iter::successors(Some(self), |frame| frame.parent.as_deref());
        let found = match frames.find_map(|frame| frame.locals.borrow().get(name).cloned()) {
            None if self.sees_variables => self.run.variable(name)?,
            local => local,
        };
        let cure = if self.sees_variables { "" } else { "; import this file 'with context'" };
        Ok(found
            .or_else(|| global(self.env(), name))
            .unwrap_or_else(|| Value::undefined(format!("'{name}' is undefined{cure}"))))
    }
}
