//! The functions that every template has, and `omit`. Variables with these names take their place.

use crate::environment::Env;
use crate::function::{function, raw_function};
use crate::python::{self, time};
use mesoform_value::{Args, Dict, Error, ErrorKind, Object, Range, Result, Value};
use std::cell::Cell;
use std::rc::Rc;

pub fn global(env: &Env, name: &str) -> Option<Value> {
    let env = Rc::clone(env);
    Some(match name {
        "cycler" => function(cycler),
        "dict" => function(|args| python::new_dict(args).map(Value::Dict)),
        "joiner" => function(joiner),
        "lookup" => raw_function(move |args| lookup(&env, args)),
        "namespace" => function(|args| Ok(Value::object(Namespace(python::new_dict(args)?)))),
        "now" => function(move |args| time::now(&env, args)),
        "omit" => Value::Omit,
        "q" | "query" => raw_function(move |mut args| {
            args.take("wantlist");
            Ok(query(&env, args)?.unwrap_or_default().into())
        }),
        "range" => function(move |args| match range(args)? {
            range if env.is_legacy() => range.items().map(Value::from),
            range => Ok(range),
        }),
        "undef" => raw_function(|args| match args.bind([], ["hint"])? {
            ([], [None | Some(Value::None)]) => {
                Ok(Value::undefined("a mandatory variable has no value"))
            }
            ([], [Some(hint)]) => Ok(Value::undefined(hint.require_str()?)),
        }),
        _ => return None,
    })
}

/// The results of a lookup. `None` if it has failed, and `errors` allows this.
fn query(env: &Env, mut args: Args) -> Result<Option<Vec<Value>>> {
    if args.values.is_empty() {
        return Err(Error::failed("the name of the lookup is missing"));
    }
    let (name, errors) = (args.values.remove(0), args.take("errors"));
    let may_fail = matches!(errors.as_ref().and_then(Value::as_str), Some("ignore" | "warn"));
    match Rc::clone(env).lookup(name.require_str()?, args) {
        Err(error) if may_fail && error.kind == ErrorKind::Failed => Ok(None),
        found => found.map(Some),
    }
}

fn lookup(env: &Env, mut args: Args) -> Result<Value> {
    if args.take("wantlist").map_or(Ok(false), |wants| wants.is_true())? {
        return Ok(query(env, args)?.unwrap_or_default().into());
    }
    let Some(found) = query(env, args)? else { return Ok(Value::None) };
    Ok(match (&found[..], found.iter().map(Value::as_str).collect::<Option<Vec<_>>>()) {
        ([one], _) => one.clone(),
        ([_, ..], Some(texts)) => texts.join(",").into(),
        _ => found.into(),
    })
}

fn range(args: Args) -> Result<Value> {
    let numbers =
        args.unnamed()?.values.iter().map(Value::require_i64).collect::<Result<Vec<_>>>()?;
    Ok(Value::Range(match numbers[..] {
        [stop] => Range { start: 0, stop, step: 1 },
        [start, stop] => Range { start, stop, step: 1 },
        [start, stop, step] if step != 0 => Range { start, stop, step },
        _ => return Err(Error::failed("range takes one to three integers, and no step of 0")),
    }))
}

fn joiner(args: Args) -> Result<Value> {
    let ([], [separator]) = args.bind([], ["sep"])?;
    let (separator, was_called) = (separator.unwrap_or_else(|| ", ".into()), Cell::new(false));
    Ok(function(move |args| {
        args.none()?;
        Ok(if was_called.replace(true) { separator.clone() } else { "".into() })
    }))
}

pub struct Namespace(pub Dict);

impl Object for Namespace {
    fn type_name(&self) -> &'static str {
        "Namespace"
    }

    fn attribute(self: Rc<Self>, name: &str) -> Result<Option<Value>> {
        self.0.raw_get(name)
    }
}

fn cycler(args: Args) -> Result<Value> {
    match args.unnamed()?.values {
        items if items.is_empty() => Err(Error::failed("cycler needs items")),
        items => Ok(Value::object(Cycler { items, position: Cell::new(0) })),
    }
}

struct Cycler {
    items: Vec<Value>,
    position: Cell<usize>,
}

impl Object for Cycler {
    fn type_name(&self) -> &'static str {
        "Cycler"
    }

    fn attribute(self: Rc<Self>, name: &str) -> Result<Option<Value>> {
        Ok(Some(match name {
            "current" => self.items[self.position.get()].clone(),
            "items" => Value::tuple(self.items.clone()),
            "pos" => self.position.get().into(),
            "next" => function(move |args| {
                args.none()?;
                let at = self.position.replace((self.position.get() + 1) % self.items.len());
                Ok(self.items[at].clone())
            }),
            "reset" => function(move |args| {
                self.position.set(0);
                args.none().map(|()| Value::None)
            }),
            _ => return Ok(None),
        }))
    }
}
