//! Keywords whose templates are rendered before the run: `tags`, and those that shape a play.

use super::keywords::tags_of;
use super::{Builder, Loader};
use crate::SourceLocation;
use crate::model::{Context, Vars};
use crate::template::{OMIT, is_template};
use crate::yaml::Node;
use mesoform_inventory::strip_collection_prefix;
use mesoform_modules::{text_of, to_bool};
use serde_json::{Value, json};

const ORDERS: &[&str] = &["inventory", "reverse_inventory", "reverse_sorted", "shuffle", "sorted"];
const STRATEGIES: &[&str] = &["free", "host_pinned", "linear"];

impl Loader<'_> {
    /// Renders tags. A tag that needs other variables stays as it is, since an inner block or task may set them.
    pub(super) fn render_tags(&self, tags: Vec<String>, vars: &[&Vars]) -> Vec<String> {
        let render = |tag: String| match self.early_value(&json!(tag), vars) {
            Ok(value) if value == OMIT => Vec::new(),
            Ok(value) => tags_of(Some(value)),
            Err(_) => vec![tag],
        };
        tags.into_iter().flat_map(render).collect()
    }

    /// The value of a play's keyword. `None` if it is not set. One that cannot be rendered is named in a warning.
    fn play_keyword(&mut self, play: &Node, key: &str, vars: &[&Vars]) -> Option<Value> {
        let node = play.get(key)?;
        let value = self.early_value(&node.value(), vars).inspect_err(|cause| {
            let location = &node.location;
            self.warn_once(format!(
                "{location}: '{key}' has no effect, since it must be known before the run: {cause}"
            ));
        });
        value.ok().filter(|value| !value.is_null() && value != OMIT)
    }

    pub(super) fn play_flag(&mut self, play: &Node, key: &str, vars: &[&Vars]) -> Option<bool> {
        let value = self.play_keyword(play, key, vars)?;
        if to_bool(&value).is_none() {
            self.report_wrong_type(play.get(key)?, &format!("'{key}'"), "true or false");
        }
        to_bool(&value)
    }

    pub(super) fn order(&mut self, play: &Node, vars: &[&Vars]) -> Option<String> {
        let order = text_of(&self.play_keyword(play, "order", vars)?);
        if !ORDERS.contains(&order.as_str()) {
            let cause = format!("'order' must be one of {}, not '{order}'", ORDERS.join(", "));
            self.report(&play.get("order")?.location, cause);
        }
        Some(order)
    }

    /// The strategy of a play, or else that of `ansible.cfg`.
    pub(super) fn strategy(&mut self, play: &Node, vars: &[&Vars]) -> Option<String> {
        let configured = self.options.settings.explicit("DEFAULT_STRATEGY").cloned();
        let name = text_of(&self.play_keyword(play, "strategy", vars).or(configured)?);
        // Mitogen's strategies differ from Ansible's only in their speed.
        let short = strip_collection_prefix(&name).trim_start_matches("mitogen_");
        if STRATEGIES.contains(&short) {
            return Some(short.to_owned());
        }
        let location = &play.location;
        match short {
            "mitogen" => {}
            "debug" => self.warn_once(format!(
                "{location}: there is no debugger, so the play runs as with 'linear'"
            )),
            _ => {
                let cause =
                    format!("the strategy plugin '{name}' is not supported; use linear or free");
                self.report(location, cause);
            }
        }
        Some("linear".to_owned())
    }
}

impl Builder<'_, '_> {
    /// Renders the tags of a block, role or task with the variables that it has before the run.
    pub(super) fn render_tags_of(&self, context: &mut Context) {
        if context.tags.iter().any(|tag| is_template(tag)) {
            let vars = [&self.early_vars(context)[..], &[&context.including_role_vars]].concat();
            context.tags = self.loader.render_tags(context.tags.clone(), &vars);
        }
    }

    /// Names the tags of a task that could not be rendered. They are errors if tags select the tasks.
    pub(super) fn check_tags(&mut self, tags: &[String], location: &SourceLocation) {
        for tag in tags.iter().filter(|tag| is_template(tag)) {
            let reason = "tags can only use variables of the playbook and of -e";
            if self.loader.options.tags.selects_all() {
                let text = format!("{location}: the tag '{tag}' has no effect, since {reason}");
                self.loader.warn_once(text);
            } else {
                let cause = format!("the tag '{tag}' must be known to select tasks, but {reason}");
                self.loader.report(location, cause);
            }
        }
    }
}
