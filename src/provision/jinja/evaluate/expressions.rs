use super::frame::{Frame, nested};
use super::macros::Closure;
use super::output::Output;
use crate::syntax::{Argument, Expr};
use crate::{filters, python};
use mesoform_value::{Args, Dict, Error, Result, Value};
use std::rc::Rc;

impl Frame {
    /// The value may be undefined.
    pub fn value(self: &Rc<Self>, expr: &Expr) -> Result<Value> {
        let all = |items: &[Expr]| items.iter().map(|item| self.value(item)).collect::<Result<_>>();
        match expr {
            Expr::Constant(value) => Ok(value.clone()),
            Expr::Variable(name) => self.get(name),
            Expr::List(items) => all(items).map(Value::List),
            Expr::Tuple(items) => all(items).map(Value::Tuple),
            Expr::Dict(entries) => self.dict(entries),
            Expr::Attribute(value, name) => {
                python::attribute(self.env(), &self.value(value)?, name)
                    .map(|found| with_path(found, expr))
            }
            Expr::Item(parts) => {
                let [value, key] = self.pair(parts)?;
                python::item(self.env(), &value, &key).map(|found| with_path(found, expr))
            }
            Expr::Slice(parts) => self.slice(parts),
            Expr::Not(value) => self.holds(value).map(|truth| Value::Bool(!truth)),
            Expr::Negate(value) => python::negate(&self.value(value)?),
            Expr::And(sides) | Expr::Or(sides) => match self.value(&sides[0])? {
                left if left.is_true()? == matches!(expr, Expr::Or(_)) => Ok(left),
                _ => self.value(&sides[1]),
            },
            Expr::Operate(operator, sides) => {
                self.pair(sides).and_then(|[a, b]| python::operate(*operator, &a, &b))
            }
            Expr::Compare(first, rest) => self.compare(first, rest).map(Value::Bool),
            Expr::If(parts) => self.value(&parts[if self.holds(&parts[0])? { 1 } else { 2 }]),
            Expr::Apply { kind, name, value, args } => {
                filters::apply(self.env(), *kind, name, self.value(value)?, &self.args(args)?)
            }
            Expr::Call(callee, args) => self.call(callee, args, "".into()),
            Expr::Macro(definition) => Ok(Value::object(Closure::new(definition, self))),
            Expr::Capture(body) => Value::deferred(
                Rc::new(self.inner()).capture(body).map(|output| or_if_none(output, "".into())),
            ),
            Expr::Embedded(template) => Value::deferred(nested(|| {
                Output::collect(self.env(), |out| self.run(&template.body, out))
            })),
        }
    }

    pub fn holds(self: &Rc<Self>, condition: &Expr) -> Result<bool> {
        self.value(condition)?.is_true()
    }

    fn pair(self: &Rc<Self>, [left, right]: &[Expr; 2]) -> Result<[Value; 2]> {
        Ok([self.value(left)?, self.value(right)?])
    }

    fn dict(self: &Rc<Self>, entries: &[(Expr, Expr)]) -> Result<Value> {
        let dict = Dict::default();
        for (key, value) in entries {
            dict.insert(self.value(key)?, self.value(value)?)?;
        }
        Ok(dict.into())
    }

    fn slice(self: &Rc<Self>, [value, start, stop, step]: &[Expr; 4]) -> Result<Value> {
        python::slice(
            &self.value(value)?,
            &[self.value(start)?, self.value(stop)?, self.value(step)?],
        )
    }

    fn compare(self: &Rc<Self>, first: &Expr, rest: &[(python::Comparison, Expr)]) -> Result<bool> {
        let mut left = self.value(first)?;
        for (comparison, right) in rest {
            let right = self.value(right)?;
            if !python::compare(self.env(), *comparison, &left, &right)? {
                return Ok(false);
            }
            left = right;
        }
        Ok(true)
    }

    /// `no_output` is the value of a macro that prints nothing. Since 2.19, Ansible always takes none, so that
    /// `macro() | trim` prints `None`. We take an empty text, as earlier versions do, unless the call itself is printed.
    pub fn call(
        self: &Rc<Self>,
        callee: &Expr,
        args: &[Argument],
        no_output: Value,
    ) -> Result<Value> {
        let function = match callee {
            Expr::Attribute(value, name) => {
                let value = self.value(value)?;
                python::python_2_method(&value, name)
                    .map_or_else(|| python::attribute(self.env(), &value, name), Ok)?
            }
            _ => self.value(callee)?,
        };
        let is_macro = function.as_object::<Closure>().is_some();
        let result = match (function, self.args(args)?) {
            (Value::Object(object), args) if is_macro => {
                object.call(args).map(|output| or_if_none(output, no_output))
            }
            (Value::Object(object), args) => object.call(args),
            (other, args) => args.check().and(Err(other.wrong_type("a function or macro"))),
        };
        match callee {
            Expr::Variable(name) if name == "range" => Value::deferred(result),
            _ => filters::returned(result),
        }
    }

    fn args(self: &Rc<Self>, arguments: &[Argument]) -> Result<Args> {
        let mut args = Args::default();
        for argument in arguments {
            match argument {
                Argument::Value(value) => args.values.push(self.value(value)?),
                Argument::Named(name, value) => args.named.push((name.clone(), self.value(value)?)),
                Argument::Values(list) => args.values.extend(self.value(list)?.raw_items()?),
                Argument::AllNamed(dict) => {
                    for (name, value) in self.value(dict)?.require_dict()?.raw_entries()? {
                        args.named.push((name.require_str()?.to_owned(), value));
                    }
                }
            }
        }
        let mut names = std::collections::BTreeSet::new();
        match args.named.iter().find(|(name, _)| !names.insert(name)) {
            Some((name, _)) => Err(Error::failed(format!("the argument '{name}' is given twice"))),
            None => Ok(args),
        }
    }
}

fn or_if_none(value: Value, other: Value) -> Value {
    if value.is_none() { other } else { value }
}

/// Lets the error of a missing attribute or item name its expression.
fn with_path(found: Value, expr: &Expr) -> Value {
    if let Value::Undefined(error) = &found
        && error.message.starts_with(python::MISSING)
        && let Some(path) = path(expr)
    {
        return Value::undefined(format!("'{path}' is undefined: {error}"));
    }
    found
}

/// The text of an expression such as `hostvars[name].ports[0]`.
fn path(expr: &Expr) -> Option<String> {
    match expr {
        Expr::Variable(name) => Some(name.clone()),
        Expr::Constant(value) => value.repr().ok(),
        Expr::Attribute(value, name) => Some(format!("{}.{name}", path(value)?)),
        Expr::Item(parts) => {
            Some(format!("{}[{}]", path(&parts[0])?, path(&parts[1]).as_deref().unwrap_or("…")))
        }
        _ => None,
    }
}
