use super::RunOptions;
use super::additions::groups_of;
use crate::run::{Lookups, render_early};
use crate::template::{Layer, OMIT, is_template, python_text};
use crate::{Play, VarsPrompt};
use mesoform_inventory::Inventory;
use mesoform_modules::text_of;
use serde_json::{Map, Value, json};
use std::sync::Arc;

/// The keywords of a play, such as `hosts`. Their templates are rendered before the tasks run.
pub struct PlayKeywords<'a> {
    pub play: &'a Play,
    pub inventory: &'a Inventory,
    pub options: &'a RunOptions,
    /// The answers to `vars_prompt`.
    pub prompted: Map<String, Value>,
    pub lookups: Lookups,
}

impl<'a> PlayKeywords<'a> {
    /// For use before the play has prompted the operator: `vars_prompt` variables have their default values.
    pub fn before_run(
        play: &'a Play,
        inventory: &'a Inventory,
        options: &'a RunOptions,
        lookups: Lookups,
    ) -> Self {
        let default = |prompt: &VarsPrompt| {
            Some((prompt.name.clone(), Value::String(prompt.default.clone()?)))
        };
        let prompted = play.prompts.iter().filter_map(default).collect();
        Self { play, inventory, options, prompted, lookups }
    }

    /// # Errors
    /// A template in the value cannot be rendered.
    pub fn render(&self, value: &Value) -> Result<Value, String> {
        if !is_template(&value.to_string()) {
            return Ok(value.clone());
        }
        let program = &self.play.program;
        let folder = std::path::absolute(&program.playbook_dir);
        let folder = folder.unwrap_or_else(|_| program.playbook_dir.clone());
        let magic = Map::from_iter([
            ("groups".to_owned(), json!(groups_of(self.inventory))),
            ("omit".to_owned(), json!(OMIT)),
            ("playbook_dir".to_owned(), json!(folder.display().to_string())),
        ]);
        let layers = [
            Layer::template(&self.options.load.extra_vars),
            Layer::plain(&Arc::new(self.prompted.clone())),
            Layer::template(&program.file_vars),
            Layer::template(&program.vars),
            Layer::plain(&Arc::new(magic)),
        ];
        render_early(value, &layers, &program.playbook_dir, &self.options.load, self.lookups)
    }

    /// The name of the play. As in Ansible, a name that cannot be rendered is returned unchanged.
    pub fn name(&self) -> String {
        match self.render(&json!(self.play.name)) {
            Ok(Value::Array(hosts)) => python_text(&Value::Array(hosts)),
            Ok(name) => text_of(&name),
            Err(_) => self.play.name.clone(),
        }
    }

    /// The patterns of `hosts`. An empty list selects no hosts.
    ///
    /// # Errors
    /// A pattern cannot be rendered, or is empty. The inventory would read an empty pattern as all
    /// hosts.
    pub fn patterns(&self) -> Result<Vec<String>, String> {
        let fail = |cause: &str| format!("{}: hosts: {cause}", self.play.location);
        let patterns: Vec<String> =
            match self.render(&self.play.hosts).map_err(|cause| fail(&cause))? {
                Value::Array(patterns) => patterns.iter().map(text_of).collect(),
                pattern if pattern == OMIT => Vec::new(),
                pattern => vec![text_of(&pattern)],
            };
        if patterns.iter().any(|pattern| pattern.trim().is_empty()) {
            return Err(fail("the pattern is empty; write 'all' for all hosts"));
        }
        Ok(patterns)
    }
}
