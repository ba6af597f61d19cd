//! The playbook of `mesoform run`: one play with one task.

use super::{LoadOptions, Loader};
use crate::yaml::Node;
use crate::{Playbook, PlaybookErrors, SourceLocation};
use serde_json::{Map, Value, json};
use std::path::{Path, PathBuf};

/// A task that the command line describes.
#[derive(Debug, Clone)]
pub struct AdHocTask {
    pub pattern: String,
    pub module: String,
    /// A JSON object, or the text that follows the module's name in a playbook.
    pub arguments: String,
    /// Keywords of the task, such as `async`.
    pub keywords: Map<String, Value>,
    /// The folder with `library/`, `roles/` and plugins.
    pub playbook_dir: Option<PathBuf>,
}

/// # Errors
/// The module is unknown, or its arguments are wrong.
pub fn load_ad_hoc(task: &AdHocTask, options: &LoadOptions) -> Result<Playbook, PlaybookErrors> {
    let mut loader = Loader::new(options);
    if let Some(folder) = &task.playbook_dir {
        loader.find_extensions(folder);
    }
    loader.playbook_dir = task.playbook_dir.clone().unwrap_or_else(|| ".".into());
    let arguments = mesoform_modules::read_json(&task.arguments).ok().filter(Value::is_object);
    let mut keywords = task.keywords.clone();
    keywords.insert(task.module.clone(), arguments.unwrap_or_else(|| json!(task.arguments)));
    let play = json!({ "hosts": task.pattern, "gather_facts": false, "tasks": [keywords] });
    let play = Node::of_value(play, &SourceLocation::new(&Path::new("command line").into(), 1, 1));
    let is_code = false;
    loader.find_plugins(&play, is_code);
    let plays = loader.read_play(&play, play.entries().unwrap_or_default()).into_iter().collect();
    loader.check_plugins();
    loader.fail_on_errors()?;
    let (dialect, python_uses) = (Default::default(), loader.python_uses.notes());
    Ok(Playbook { plays, dialect, old_syntax: None, warnings: loader.warnings, python_uses })
}
