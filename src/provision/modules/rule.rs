use crate::error::Result;
use crate::{Arguments, ModuleError};

/// A condition on several arguments of a module. The error messages are the same as in Ansible.
#[derive(Debug, Clone, Copy)]
pub enum Rule {
    /// At most one of the arguments is set.
    Exclusive(&'static [&'static str]),
    /// All of the arguments are set, or none.
    Together(&'static [&'static str]),
    /// At least one of the arguments is set.
    AnyOf(&'static [&'static str]),
    /// If the argument (first field) is set, all listed arguments are required.
    Requires(&'static str, &'static [&'static str]),
    /// If the argument (first field) has the value (second field), all listed arguments are
    /// required.
    RequiredIf(&'static str, &'static str, &'static [&'static str]),
    /// If the argument (first field) has the value (second field), at least one of the listed
    /// arguments is required.
    AnyRequiredIf(&'static str, &'static str, &'static [&'static str]),
}

/// Validates the arguments of a task against the rules of its module.
///
/// # Errors
/// The arguments violate a rule.
pub fn check(rules: &[Rule], arguments: &Arguments) -> Result<()> {
    let violations = rules.iter().filter_map(|rule| rule.violation(arguments));
    violations.map(ModuleError::new).next().map_or(Ok(()), Err)
}

impl Rule {
    fn violation(self, arguments: &Arguments) -> Option<String> {
        let missing = |names: &[&'static str]| -> Vec<&'static str> {
            names.iter().copied().filter(|name| !arguments.has(name)).collect()
        };
        match self {
            Self::Exclusive(names) => {
                let is_violated = names.len() - missing(names).len() > 1;
                is_violated
                    .then(|| format!("parameters are mutually exclusive: {}", names.join("|")))
            }
            Self::Together(names) => {
                let is_violated = (1..names.len()).contains(&missing(names).len());
                is_violated
                    .then(|| format!("parameters are required together: {}", names.join(", ")))
            }
            Self::AnyOf(names) => {
                let is_violated = missing(names).len() == names.len();
                is_violated
                    .then(|| format!("one of the following is required: {}", names.join(", ")))
            }
            Self::Requires(name, names) => {
                let missing = missing(names);
                let is_violated = !missing.is_empty() && arguments.has(name);
                let names = missing.join(", ");
                is_violated.then(|| format!("missing parameter(s) required by '{name}': {names}"))
            }
            Self::RequiredIf(name, value, names) => {
                let missing = missing(names);
                let is_violated = !missing.is_empty() && arguments.is_set_to(name, value);
                let names = missing.join(", ");
                is_violated.then(|| {
                    format!("{name} is {value} but all of the following are missing: {names}")
                })
            }
            Self::AnyRequiredIf(name, value, names) => {
                let is_violated =
                    missing(names).len() == names.len() && arguments.is_set_to(name, value);
                let names = names.join(", ");
                is_violated.then(|| {
                    format!("{name} is {value} but any of the following are missing: {names}")
                })
            }
        }
    }
}
