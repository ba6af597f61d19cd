use super::frame::{Frame, nested};
use crate::syntax::Macro;
use mesoform_value::{Args, Dict, Error, Object, Result, Value};
use std::rc::Rc;

/// A macro, with the frame that defines it.
pub struct Closure {
    definition: Rc<Macro>,
    frame: Rc<Frame>,
}

impl Closure {
    pub fn new(definition: &Rc<Macro>, frame: &Rc<Frame>) -> Self {
        Self { definition: Rc::clone(definition), frame: frame.captured() }
    }

    fn uses(&self, special: &str) -> bool {
        self.definition.special.contains(&special)
    }

    fn bind(&self, mut args: Args) -> Result<Rc<Frame>> {
        let Macro { name, parameters, .. } = &*self.definition;
        let frame = Rc::new(self.frame.inner());
        let missing = |parameter: &str| {
            Value::undefined(format!("macro '{name}' got no argument '{parameter}'"))
        };
        let mut values = std::mem::take(&mut args.values).into_iter();
        let mut defaults = Vec::new();
        for (parameter, default) in parameters {
            let given = values.next().or_else(|| args.take(parameter));
            defaults.extend(
                default.iter().filter(|_| given.is_none()).map(|default| (parameter, default)),
            );
            frame.set(parameter, given.unwrap_or_else(|| missing(parameter)));
        }
        if self.uses("caller") {
            frame.set("caller", args.take("caller").unwrap_or_else(|| missing("caller")));
        }
        if self.uses("kwargs") {
            frame.set("kwargs", Dict::from_entries(args.named)?.into());
        } else if let Some((unknown, _)) = args.named.first() {
            return Err(Error::failed(format!(
                "macro '{name}' takes no keyword argument '{unknown}'"
            )));
        }
        if self.uses("varargs") {
            frame.set("varargs", Value::tuple(values));
        } else if values.next().is_some() {
            return Err(Error::failed(format!(
                "macro '{name}' takes at most {} arguments",
                parameters.len()
            )));
        }
        // A default can name other arguments.
        for (parameter, default) in defaults {
            frame.set(parameter, frame.value(default)?);
        }
        Ok(frame)
    }
}

impl Object for Closure {
    fn type_name(&self) -> &'static str {
        "Macro"
    }

    fn attribute(self: Rc<Self>, name: &str) -> Result<Option<Value>> {
        Ok(Some(match name {
            "name" => self.definition.name.as_str().into(),
            "arguments" => Value::tuple(
                self.definition.parameters.iter().map(|(name, _)| name.as_str().into()),
            ),
            "caller" | "catch_kwargs" | "catch_varargs" => {
                self.uses(name.trim_start_matches("catch_")).into()
            }
            _ => return Ok(None),
        }))
    }

    fn is_callable(&self) -> bool {
        true
    }

    fn call(self: Rc<Self>, args: Args) -> Result<Value> {
        nested(|| self.bind(args)?.capture(&self.definition.body))
    }
}
