use crate::{Error, Result, Value};

/// The arguments of a call.
#[derive(Debug, Clone, Default)]
pub struct Args {
    pub values: Vec<Value>,
    pub named: Vec<(String, Value)>,
}

impl Args {
    pub fn new(values: Vec<Value>) -> Self {
        Self { values, named: Vec::new() }
    }

    /// Assigns the arguments to parameters, as Python does. `def f(old, new, count=None)` is
    /// `let ([old, new], [count]) = args.bind(["old", "new"], ["count"])?`.
    ///
    /// # Errors
    /// An argument is missing, unknown, or given twice.
    pub fn bind<const R: usize, const O: usize>(
        self,
        required: [&str; R],
        optional: [&str; O],
    ) -> Result<([Value; R], [Option<Value>; O])> {
        let mut values = self.in_order(&required, &optional)?.into_iter();
        let required = required.map(|_| values.next().flatten().unwrap_or(Value::None));
        Ok((required, optional.map(|_| values.next().flatten())))
    }

    fn in_order(mut self, required: &[&str], optional: &[&str]) -> Result<Vec<Option<Value>>> {
        let (given, limit) = (self.values.len(), required.len() + optional.len());
        if given > limit {
            return Err(Error::failed(format!("too many arguments: {given} instead of {limit}")));
        }
        let mut values = std::mem::take(&mut self.values).into_iter();
        let names = required.iter().chain(optional);
        let bound: Vec<_> = names.map(|name| values.next().or_else(|| self.take(name))).collect();
        if let Some((name, _)) = self.named.first() {
            return Err(Error::failed(format!("the argument '{name}' is unknown, or given twice")));
        }
        match required.iter().zip(&bound).find(|(_, value)| value.is_none()) {
            Some((name, _)) => Err(Error::failed(format!("the argument '{name}' is missing"))),
            None => Ok(bound),
        }
    }

    /// Refuses any argument.
    pub fn none(self) -> Result<()> {
        self.in_order(&[], &[]).map(drop)
    }

    /// Refuses named arguments, as most methods of Python's own types do.
    pub fn unnamed(self) -> Result<Self> {
        match self.named.first() {
            Some((name, _)) => Err(Error::failed(format!("unexpected keyword argument '{name}'"))),
            None => Ok(self),
        }
    }

    /// Removes a named argument.
    pub fn take(&mut self, name: &str) -> Option<Value> {
        let at = self.named.iter().position(|(known, _)| known == name)?;
        Some(self.named.remove(at).1)
    }

    /// Returns the error of the first undefined argument.
    pub fn check(&self) -> Result<()> {
        self.values
            .iter()
            .chain(self.named.iter().map(|(_, value)| value))
            .try_for_each(Value::check)
    }
}
