//! Walks the tree of a template. A [`Frame`] holds the variables of one scope, and has the methods that evaluate in it.

mod expressions;
mod files;
mod frame;
mod loops;
mod macros;
mod output;
mod statements;

use crate::environment::Env;
use crate::syntax::{Statement, Stmt, Template};
use frame::{Frame, Run};
use mesoform_value::{Result, Value};
use output::Output;
use std::rc::Rc;

/// The value of a template. One that prints a single value keeps its type; in the legacy dialect, only a lone expression does.
pub fn evaluate(env: &Env, template: &Rc<Template>) -> Result<Value> {
    let run = Run::new(env, &template.name);
    let frame = Rc::new(Frame::of_file(&run, template, None));
    let value = frame::nested(|| match &template.body[..] {
        [Statement { kind: Stmt::Print(expr), .. }] if template.name.is_empty() => {
            frame.value(expr)?.checked()
        }
        _ => Output::collect(env, |out| frame.run_template(out)),
    });
    run.end();
    value
}
