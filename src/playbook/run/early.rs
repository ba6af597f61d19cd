//! Templates that are rendered before the tasks of a play: names of files and roles, and keywords such as `hosts`.

use super::{Answer, Controller, ControllerRequest, resolve};
use crate::load::LoadOptions;
use crate::template::{Layer, TaskContext};
use crate::{Program, SourceLocation, Task};
use serde_json::{Map, Value};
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
    let controller = Controller::new(options, Arc::new(program), &select);
    let answer = |request: &ControllerRequest| match request {
        ControllerRequest::Lookup { plugin, .. }
            if lookups == Lookups::ReadOnly && SIDE_EFFECT_LOOKUPS.contains(&plugin.as_str()) =>
        {
            Answer::Failed(format!("the lookup '{plugin}' is evaluated only during the run"))
        }
        other => controller.answer(other),
    };
    resolve(layers, &TaskContext::default(), &answer, |scope| scope.render(value))
}
