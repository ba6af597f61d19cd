//! What a deployment changes, as the scheduler computes it.

use super::goal::Goal;
use crate::render::{Style, count, one_line};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// The answer of `POST /mesoform/deploy`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Plan {
    pub deployment_id: Option<String>,
    pub apps: Vec<AppChange>,
    pub changed_groups: BTreeMap<String, Action>,
    pub locked_by: Vec<String>,
    /// The failing apps that a deployment launches again, even if nothing changes.
    #[serde(default)]
    pub retried: Vec<String>,
    pub warnings: Vec<String>,
}

#[derive(Deserialize, Serialize)]
pub struct AppChange {
    pub id: String,
    pub action: Action,
    instances: usize,
    #[serde(skip_serializing)]
    version: Option<String>,
    differences: Vec<Difference>,
    pub fit: Option<Fit>,
    /// A sentence for each volume that this change leaves without an app.
    #[serde(default, rename = "unusedVolumes", skip_serializing_if = "Vec::is_empty")]
    pub unused_volumes: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Action {
    Create,
    Update,
    Scale,
    Remove,
    None,
}

/// The scheduler has replaced values that may be secrets.
#[derive(Deserialize, Serialize)]
pub struct Difference {
    field: String,
    before: Option<Value>,
    after: Option<Value>,
}

#[derive(Deserialize, Serialize)]
pub struct Fit {
    pub fits: bool,
    needed: usize,
    placed: usize,
    reason: Option<String>,
}

impl Plan {
    pub fn changes(&self) -> usize {
        self.apps.iter().filter(|app| app.action != Action::None).count()
            + self.changed_groups.len()
    }

    pub fn unused_volumes(&self) -> impl Iterator<Item = &String> {
        self.apps.iter().flat_map(|app| &app.unused_volumes)
    }

    pub fn fits(&self) -> bool {
        self.apps.iter().filter_map(|app| app.fit.as_ref()).all(|fit| fit.fits)
    }

    pub fn goals(&self) -> Vec<Goal> {
        let goal = |app: &AppChange| match &app.version {
            Some(version) => {
                Goal { is_new: app.action == Action::Create, ..Goal::running(&app.id, version) }
            }
            None => Goal::removed(&app.id),
        };
        self.apps.iter().map(goal).collect()
    }

    /// Only a check shows the fields of new apps, and says that an app fits.
    pub fn text(&self, style: Style, is_check: bool) -> String {
        let name = |id: &str| style.strong(&one_line(&format!("{id}:")));
        let group = |(id, action): (&String, &Action)| {
            let action = match action {
                Action::Create => "create the group",
                Action::Remove => "remove the group",
                _ => "change the dependencies of the group",
            };
            format!("{} {}\n", name(id), style.changed(action))
        };
        let mut text: String = self.changed_groups.iter().map(group).collect();
        for app in &self.apps {
            let instances = count(app.instances, "instance");
            let action = match app.action {
                Action::Create => style.changed(&format!("create with {instances}")),
                Action::Update => style.changed("update, and replace all instances"),
                Action::Scale => style.changed(&format!("scale to {instances}")),
                Action::Remove => style.bad("remove"),
                Action::None => "unchanged".to_owned(),
            };
            text += &format!("{} {action}\n", name(&app.id));
            if is_check || app.action != Action::Create {
                text +=
                    &style.diff(&app.differences.iter().map(Difference::lines).collect::<String>());
            }
            for volume in &app.unused_volumes {
                text += &format!("  {} {}\n", style.bad("warning:"), one_line(volume));
            }
            match &app.fit {
                Some(fit) if !fit.fits => {
                    let reason = one_line(fit.reason.as_deref().unwrap_or_default());
                    let share = format!("{} of {}", fit.placed, count(fit.needed, "new instance"));
                    text +=
                        &format!("  {} room for {share}; {reason}\n", style.bad("does not fit:"));
                }
                Some(fit) if is_check => {
                    let instances = count(fit.needed, "new instance");
                    text += &format!("  {} room for {instances}\n", style.good("fits:"));
                }
                _ => {}
            }
        }
        text
    }
}

impl Difference {
    pub fn lines(&self) -> String {
        let line = |sign: char, value: &Value| {
            let value = match value {
                Value::Number(number) => number.as_f64().unwrap_or_default().to_string(),
                Value::String(text) if text == "(hidden)" => text.clone(),
                _ => value.to_string(),
            };
            one_line(&format!("{sign} {}: {value}", self.field)) + "\n"
        };
        let before = self.before.iter().map(|value| line('-', value));
        before.chain(self.after.iter().map(|value| line('+', value))).collect()
    }
}
