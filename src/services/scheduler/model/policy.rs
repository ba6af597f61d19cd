//! The labels that change how the instances of an app are deployed.

use super::read::MAX_SECONDS;
use super::{AppDefinition, Constraint, Operator, Problems};

const DEADLINE: &str = "MESOFORM_DEADLINE_SECONDS";
pub const EVERY_AGENT: &str = "MESOFORM_EVERY_AGENT";
const STABLE_INDEX: &str = "MESOFORM_STABLE_INDEX";
const SINGLE_INSTANCE: &str = "MARATHON_SINGLE_INSTANCE_APP";
const LABELS: [&str; 3] = [DEADLINE, EVERY_AGENT, STABLE_INDEX];

impl AppDefinition {
    /// The time after which a deployment of this version is rolled back, if it has not finished.
    pub fn deadline_seconds(&self) -> Option<u64> {
        let seconds = self.labels.get(DEADLINE)?.trim().parse().ok();
        seconds.filter(|seconds| (1..=MAX_SECONDS).contains(seconds))
    }

    /// Whether each matching agent has one instance, unless the app is suspended.
    pub fn runs_on_every_agent(&self) -> bool {
        self.switch(EVERY_AGENT) == Some(true)
    }

    /// Whether the instances are numbered from 0, and a replacement has the number of its predecessor.
    pub fn has_stable_index(&self) -> bool {
        self.switch(STABLE_INDEX) == Some(true)
    }

    /// Whether a second instance must not run, even during an update.
    pub fn is_single_instance(&self) -> bool {
        self.switch(SINGLE_INSTANCE) == Some(true)
    }

    pub(super) fn has_policy_labels(&self) -> bool {
        LABELS.iter().any(|label| self.labels.contains_key(*label))
    }

    fn switch(&self, label: &str) -> Option<bool> {
        self.labels.get(label)?.trim().to_ascii_lowercase().parse().ok()
    }
}

pub(super) fn validate(app: &AppDefinition, problems: &mut Problems) {
    let mut refuse =
        |label: &str, message: &str| problems.add(&format!("/labels/{label}"), message);
    if app.labels.contains_key(DEADLINE) && app.deadline_seconds().is_none() {
        refuse(DEADLINE, "must be a whole number of seconds, such as 300");
    }
    for label in [EVERY_AGENT, STABLE_INDEX] {
        if app.labels.contains_key(label) && app.switch(label).is_none() {
            refuse(label, "must be true or false");
        }
    }
    if app.runs_on_every_agent() {
        if app.has_stable_index() || app.is_single_instance() {
            refuse(EVERY_AGENT, &format!("excludes {STABLE_INDEX} and {SINGLE_INSTANCE}"));
        }
        if app.is_resident() {
            refuse(EVERY_AGENT, "excludes persistent volumes; use a volume with a hostPath");
        }
        if app.constraints.iter().any(depends_on_other_instances) {
            refuse(
                EVERY_AGENT,
                "needs constraints that select agents by a value: LIKE, UNLIKE, IS or CLUSTER",
            );
        }
    }
    if app.is_single_instance() && app.instances > 1 {
        let message = format!(
            "got {}, expected 1 or less, because of the label {SINGLE_INSTANCE}",
            app.instances
        );
        problems.add("/instances", message);
    }
}

fn depends_on_other_instances(constraint: &Constraint) -> bool {
    match constraint.operator {
        Operator::Like | Operator::Unlike | Operator::Is => false,
        Operator::Cluster => constraint.value.is_none(),
        // Under Marathon, this constraint and many `instances` imitate one instance on each agent.
        Operator::Unique => !matches!(constraint.field.as_str(), "hostname" | "@hostname"),
        Operator::MaxPer | Operator::GroupBy => true,
    }
}
