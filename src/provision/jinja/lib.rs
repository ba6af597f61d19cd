//! Evaluates Jinja2 templates as Ansible does, on the values of `mesoform-value`. The rule is Ansible's value or an error.
//!
//! ```text
//! text ──syntax (minijinja's parser)──▶ tree ──evaluate──▶ Value
//! ```
//!
//! - `environment`: the trait [`Environment`], through which a template reaches variables, files and lookups. This crate
//!   does no IO.
//! - `variables`: stored variables, whose templates are rendered on access.
//! - `python`: the operators, methods and formats of Python's types.
//! - `filters`: the filters and tests of Jinja2 and of Ansible, and how to add one.
//! - `comparison`: generates expressions, and compares their values with Ansible's.

#[cfg(test)]
mod comparison;
mod environment;
mod evaluate;
mod filters;
mod function;
mod globals;
mod printing;
mod python;
mod regex;
mod render;
mod syntax;
#[cfg(test)]
mod tests;
mod variables;

pub use environment::{Env, Environment, Kind, STILL_ENCRYPTED};
pub use filters::{OLD_FILTERS, is_built_in};
pub use printing::printed;
pub use python::encoding::{decoded, encoded};
pub use render::{converted, evaluate_expression, render_file, render_string};
pub use syntax::{TemplateOptions, UsedNames, is_template};
pub use variables::{Standalone, render_text, variable};
