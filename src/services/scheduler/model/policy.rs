//! The labels that change how the instances of an app are deployed.

use super::{AppDefinition, Constraint, Operator, Problems, Volume, VolumeMode, labels};
use mesoform_api::labels::{DEADLINE_SECONDS, EVERY_AGENT, STABLE_INDEX};

const SINGLE_INSTANCE: &str = "MARATHON_SINGLE_INSTANCE_APP";

impl AppDefinition {
    /// The time after which a deployment of this version is rolled back, if it has not finished.
    pub fn deadline_seconds(&self) -> Option<u64> {
        DEADLINE_SECONDS.get(&self.labels)
    }

    /// Whether each matching agent has one instance, unless the app is suspended.
    pub fn runs_on_every_agent(&self) -> bool {
        EVERY_AGENT.get_or_default(&self.labels)
    }

    /// Whether the instances are numbered from 0, and a replacement has the number of its predecessor.
    pub fn has_stable_index(&self) -> bool {
        STABLE_INDEX.get_or_default(&self.labels)
    }

    /// Whether a second instance must not run, even during an update.
    pub fn is_single_instance(&self) -> bool {
        self.labels.get(SINGLE_INSTANCE).is_some_and(|it| it.trim().eq_ignore_ascii_case("true"))
    }

    /// Whether an instance can write to a volume that outlasts it.
    pub fn has_data_volume(&self) -> bool {
        let holds_data = |volume: &Volume| match volume {
            Volume::Host { mode, .. } => *mode == VolumeMode::Rw,
            Volume::Persistent { .. } | Volume::External { .. } => true,
            Volume::Secret { .. } => false,
        };
        self.container.iter().flat_map(|it| &it.volumes).any(holds_data)
    }

    /// Whether an instance can write to files that its successor gets. Sockets and sent files do not count.
    pub fn keeps_data_outside_sandbox(&self) -> bool {
        let mounts_others = !self.volumes_of().is_empty();
        let holds_data = |volume: &Volume| match volume {
            Volume::Host { host_path, mode: VolumeMode::Rw, .. } if host_path.starts_with('/') => {
                !host_path.ends_with(".sock")
            }
            Volume::Host { mode, .. } => *mode == VolumeMode::Rw && mounts_others,
            Volume::External { mode, .. } => *mode == VolumeMode::Rw,
            Volume::Persistent { .. } | Volume::Secret { .. } => false,
        };
        self.is_resident() || self.container.iter().flat_map(|it| &it.volumes).any(holds_data)
    }

    pub(super) fn has_policy_labels(&self) -> bool {
        let names = [DEADLINE_SECONDS.name, EVERY_AGENT.name, STABLE_INDEX.name];
        names.iter().any(|name| self.labels.contains_key(*name))
    }
}

pub(super) fn validate(app: &AppDefinition, problems: &mut Problems) {
    labels::check(&DEADLINE_SECONDS, app, problems);
    labels::check(&EVERY_AGENT, app, problems);
    labels::check(&STABLE_INDEX, app, problems);
    super::pre_deploy::validate(app, problems);
    let mut refuse = |message: &str| problems.add(&format!("/labels/{EVERY_AGENT}"), message);
    if app.runs_on_every_agent() {
        if app.has_stable_index() || app.is_single_instance() {
            refuse(&format!("excludes {STABLE_INDEX} and {SINGLE_INSTANCE}"));
        }
        if app.is_resident() {
            refuse("excludes persistent volumes; use a volume with a hostPath");
        }
        if app.constraints.iter().any(depends_on_other_instances) {
            refuse("needs constraints that select agents by a value: LIKE, UNLIKE, IS or CLUSTER");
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
