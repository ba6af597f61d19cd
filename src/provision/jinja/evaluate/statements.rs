use super::frame::Frame;
use super::output::Output;
use crate::globals::Namespace;
use crate::python;
use crate::syntax::{Expr, Statement, Stmt};
use mesoform_value::{Error, Result, Value};
use std::rc::Rc;

/// Templates discard the results of these methods, as in `{% set _ = names.append(a) %}`. A deferred error would be lost.
const CHANGING_METHODS: &[&str] = &[
    "__delitem__",
    "__setitem__",
    "append",
    "extend",
    "insert",
    "pop",
    "remove",
    "setdefault",
    "sort",
    "update",
];

/// How statements have ended.
#[derive(PartialEq, Eq)]
pub enum Flow {
    Next,
    Break,
    Continue,
}

fn is_changing(callee: &Expr) -> bool {
    matches!(callee, Expr::Attribute(_, name) if CHANGING_METHODS.contains(&name.as_str()))
}

impl Frame {
    pub fn run(self: &Rc<Self>, body: &[Statement], out: &mut Output) -> Result<Flow> {
        for Statement { line, kind } in body {
            let flow = self.statement(kind, out).map_err(|error| self.located(error, *line))?;
            if flow != Flow::Next {
                return Ok(flow);
            }
        }
        Ok(Flow::Next)
    }

    /// The value that the statements print.
    pub fn capture(self: &Rc<Self>, body: &[Statement]) -> Result<Value> {
        // They also print after `extends`.
        let extended = self.inheritance.extended.take();
        let value = Output::collect(self.env(), |out| self.run(body, out));
        self.inheritance.extended.replace(extended);
        match value? {
            Value::Str(text) if self.escapes => Ok(Value::Markup(text)),
            value => Ok(value),
        }
    }

    /// Adds the place to an error, unless a statement within this one has done so.
    fn located(&self, mut error: Error, line: u16) -> Error {
        let is_located =
            error.message.split(": ").next().is_some_and(|start| start.contains(", line "));
        if !is_located && !self.template.name.is_empty() {
            error.message = format!("{}, line {line}: {error}", self.template.name);
        }
        error
    }

    fn statement(self: &Rc<Self>, statement: &Stmt, out: &mut Output) -> Result<Flow> {
        match statement {
            Stmt::Text(_) | Stmt::Print(_) | Stmt::Block(_)
                if self.inheritance.extended.borrow().is_some() =>
            {
                Ok(())
            }
            Stmt::Text(text) => out.print(text.clone()),
            Stmt::Print(expr) if self.escapes => {
                out.print(python::escaped(&self.value(expr)?)?.into())
            }
            Stmt::Print(Expr::Call(callee, args)) => out.print(self.call(callee, args, Value::None)?),
            Stmt::Print(expr) => out.print(self.value(expr)?),
            Stmt::Do(expr) => self.value(expr)?.check(),
            Stmt::Hide(scope) => {
                for name in self.template.hidden.get(*scope).into_iter().flatten() {
                    self.set(name, Value::undefined(format!("'{name}' is undefined before its 'set'")));
                }
                Ok(())
            }
            Stmt::Set { target, value: value @ Expr::Call(callee, _) } if is_changing(callee) => {
                self.assign(target, self.value(value)?.checked()?)
            }
            Stmt::Set { target, value } => self.assign(target, self.value(value)?),
            Stmt::If { branches, otherwise } => {
                for (condition, body) in branches {
                    if self.holds(condition)? {
                        return self.run(body, out);
                    }
                }
                return self.run(otherwise, out);
            }
            Stmt::For(definition) => {
                return self.run_loop(definition, &self.value(&definition.items)?, 0, out);
            }
            Stmt::Break => return Ok(Flow::Break),
            Stmt::Continue => return Ok(Flow::Continue),
            Stmt::With { assignments, body } => {
                let inner = Rc::new(self.inner());
                assignments
                    .iter()
                    .try_for_each(|(target, value)| inner.assign(target, self.value(value)?))?;
                return inner.run(body, out);
            }
            Stmt::Autoescape { is_on, .. } if !self.env().is_legacy() && self.holds(is_on)? => {
                Err(Error::unsupported("current Ansible prints values unescaped in spite of 'autoescape'; use '| escape'"))
            }
            Stmt::Autoescape { is_on, body } => {
                return Rc::new(Self { escapes: self.holds(is_on)?, ..self.inner() })
                    .run(body, out);
            }
            Stmt::Block(block) => self.place_block(block, out),
            Stmt::Extends(name) => self.extend(name),
            Stmt::Include { file, ignores_missing } => self.include(file, *ignores_missing, out),
            Stmt::Import { file, target } => self.assign(target, self.import(file)?),
            Stmt::FromImport { file, names } => {
                let module = self.import(file)?;
                names.iter().try_for_each(|(name, target)| {
                    self.assign(target, python::attribute(self.env(), &module, name)?)
                })
            }
        }
        .map(|()| Flow::Next)
    }

    pub fn assign(self: &Rc<Self>, target: &Expr, value: Value) -> Result<()> {
        match target {
            Expr::Variable(name) => {
                self.set(name, value);
                Ok(())
            }
            Expr::Attribute(owner, name) => {
                let owner = self.value(owner)?;
                let Namespace(attributes) =
                    owner.as_object().ok_or_else(|| owner.wrong_type("a namespace()"))?;
                attributes.insert(name.as_str(), value)
            }
            Expr::List(targets) => match (targets.len(), value.length()?) {
                (expected, found) if expected != found => Err(Error::failed(format!(
                    "cannot unpack {found} values into {expected} variables"
                ))),
                _ => targets
                    .iter()
                    .zip(value.raw_items()?)
                    .try_for_each(|(target, item)| self.assign(target, item)),
            },
            _ => Err(Error::failed("only variables can be assigned to")),
        }
    }
}
