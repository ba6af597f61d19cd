use mesoform_value::{Args, Error, Object, Result, Value};
use std::rc::Rc;

/// A function or bound method, as a value. It is not called with undefined arguments.
pub fn function(call: impl Fn(Args) -> Result<Value> + 'static) -> Value {
    raw_function(move |args| args.check().and_then(|()| call(args)))
}

/// A function that accepts undefined arguments.
pub fn raw_function(call: impl Fn(Args) -> Result<Value> + 'static) -> Value {
    Value::object(Function(Box::new(call)))
}

struct Function(Box<dyn Fn(Args) -> Result<Value>>);

impl Object for Function {
    fn type_name(&self) -> &'static str {
        "builtin_function_or_method"
    }

    fn is_callable(&self) -> bool {
        true
    }

    fn call(self: Rc<Self>, args: Args) -> Result<Value> {
        (self.0)(args)
    }

    fn to_text(&self) -> Result<String> {
        Err(Error::failed(
            "the value is a function or method; call it with (), or write a key such as .items as ['items']",
        ))
    }
}
