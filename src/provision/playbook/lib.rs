//! Reads, checks and runs Ansible playbooks.
//!
//! ```text
//! files ──load──▶ Playbook (plays, each with a Program) ──run──▶ reports per host ──▶ the command line
//! ```
//!
//! - `load`: creates a [`Playbook`] from YAML. It resolves static includes, roles and inherited keywords, and reports all
//!   errors before a host is contacted.
//! - `run`: the interpreter. A [`run::Segment`] is a part of a play for one host: up to a task
//!   that has a request, or must wait for other hosts. [`run::BatchScheduler`] decides which host runs next.
//! - `local`: the files and lookups of the operator's machine, for both `load` and `run`.
//! - `template`: the variables and lookups that `mesoform-jinja` sees.
//! - `python`: finds modules and runs plugins that are not built in.
//! - `request`: the requests of templates and tasks to the operator's machine, and their answers.
//!
//! Modules are in `mesoform-modules`.

mod dialect;
mod error;
mod inventory_templates;
pub mod load;
mod load_options;
mod local;
mod location;
mod model;
mod paths;
mod python;
mod request;
pub mod run;
mod tags;
mod template;
mod words;
mod yaml;

pub use dialect::Dialect;
pub use error::{PlaybookError, PlaybookErrors};
pub use inventory_templates::{render_inventory, run_expressions};
pub use load::load;
pub use load_options::{Gathering, LoadOptions};
pub use location::SourceLocation;
pub use model::{
    Action, Block, Context, Loop, LoopControl, Play, Playbook, Program, Role, Settings, Step, Task,
    VarsPrompt,
};
pub use python::Python;
pub use tags::Tags;
pub use template::python_text;

#[cfg(test)]
mod unit;
