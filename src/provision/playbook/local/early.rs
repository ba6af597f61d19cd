//! Templates that are rendered before the tasks of a play: names of files and roles, and keywords such as `hosts`.

use super::LocalMachine;
use crate::python::PluginKind;
use crate::request::{Answer, ControllerRequest};
use crate::template::{Layer, TaskContext, is_built_in, resolve};
use crate::{Dialect, LoadOptions, Program, SourceLocation, Task};
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

/// The lookups that a template can use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lookups {
    All,
    /// Only lookups that read this machine's files and environment. Used by commands that check or
    /// list playbooks.
    ReadOnly,
}

/// Lookups that run commands, contact other machines or write files.
const SIDE_EFFECT_LOOKUPS: &[&str] = &["lines", "password", "pipe", "url"];

/// The built-in filters, tests and lookups that the operator's plugins replace, as far as these are known.
pub fn replaced_plugins(options: &LoadOptions) -> Arc<BTreeSet<(PluginKind, String)>> {
    // Old playbooks have copies of plugins that later became part of Ansible, written for Python 2.
    let is_modern = options.dialect != Some(Dialect::Legacy);
    let own = options.python.own_template_plugins().into_keys();
    Arc::new(own.filter(|(kind, name)| is_modern && is_built_in(*kind, name)).collect())
}

/// Renders a value with these variables. Lookups search for files in the folder of the playbook.
///
/// # Errors
/// A template cannot be rendered.
pub fn render_early(
    value: &Value,
    layers: &[Layer],
    playbook_dir: &Path,
    options: &LoadOptions,
    lookups: Lookups,
) -> Result<Value, String> {
    // Lookups search relative to their task's file, so create a dummy task in the playbook's folder.
    let location = SourceLocation::new(&playbook_dir.join("playbook").into(), 1, 1);
    let task = Task::implicit(&location, "", "debug", Map::new());
    let program = Program {
        playbook_dir: playbook_dir.to_owned(),
        tasks: vec![Arc::new(task)],
        ..Program::default()
    };
    let select = |_: &str| Vec::new();
    let local = LocalMachine { options, program: Arc::new(program), select: &select };
    let answer = |request: &ControllerRequest| match request {
        ControllerRequest::Lookup { plugin, .. }
            if lookups == Lookups::ReadOnly && SIDE_EFFECT_LOOKUPS.contains(&plugin.as_str()) =>
        {
            Answer::Failed(format!("the lookup '{plugin}' is evaluated only during the run"))
        }
        ControllerRequest::Lookup { task, plugin, terms, options } => {
            local.lookup(*task, plugin, terms, options).map_or_else(Answer::Failed, Answer::Value)
        }
        ControllerRequest::Plugin(call)
            if lookups == Lookups::ReadOnly && call.kind == PluginKind::Lookup =>
        {
            Answer::Failed(format!("the lookup '{}' is evaluated only during the run", call.name))
        }
        ControllerRequest::Plugin(call) => Answer::of_plugin(options.python.call_plugin(call)),
        ControllerRequest::File { task, kind, name } => {
            local.read_files(*task, *kind, name).unwrap_or_else(Answer::Failed)
        }
        // The only other request that a template can make is `HostVars`.
        _ => Answer::Failed("it depends on other hosts".to_owned()),
    };
    let context =
        TaskContext { replaced_plugins: replaced_plugins(options), ..TaskContext::default() };
    resolve(layers, &context, &answer, |scope| scope.render(value))
}
