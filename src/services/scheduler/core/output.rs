use super::Effect;
use crate::model::{
    AppDefinition, AppId, Deployment, DrainedHost, FailureStreak, Group, GroupId, GroupVersion,
    Instance, InstanceId, TaskFailure, Timestamp,
};
use crate::records;
use mesoform_coordination::Op;

/// The result of an [`Input`](super::Input). The records must be committed before the effects are
/// carried out.
#[derive(Debug, Default, PartialEq)]
pub struct Output {
    pub ops: Vec<Op>,
    /// How many operations at the start of `ops` take effect together or not at all, even if they do
    /// not fit in one transaction.
    pub atomic_ops: usize,
    pub effects: Vec<Effect>,
}

impl Output {
    pub fn add_effect(&mut self, effect: Effect) {
        self.effects.push(effect);
    }

    pub(super) fn put_instance(&mut self, instance: &Instance) {
        self.put(records::instance_key(&instance.id), instance);
    }

    pub(super) fn delete_instance(&mut self, id: &InstanceId) {
        self.delete(records::instance_key(id));
    }

    /// Stores the app as the current version, and in its history.
    pub(super) fn put_app(&mut self, app: &AppDefinition) {
        self.put(records::app_key(&app.id), app);
        self.put(records::version_key(&app.id, app.version), app);
    }

    /// Changes the current version, but not its copy in the history.
    pub(super) fn put_current_app(&mut self, app: &AppDefinition) {
        self.put(records::app_key(&app.id), app);
    }

    pub(super) fn put_scaling(&mut self, record: &crate::model::ScalingRecord) {
        self.put(records::scaling_key(&record.app), record);
    }

    pub(super) fn delete_scaling(&mut self, app: &AppId) {
        self.delete(records::scaling_key(app));
    }

    pub(super) fn delete_app(&mut self, app: &AppId) {
        self.delete(records::app_key(app));
    }

    pub(super) fn put_failure(&mut self, failure: &TaskFailure) {
        self.put(records::failure_key(&failure.app_id), failure);
    }

    pub(super) fn delete_failure(&mut self, app: &AppId) {
        self.delete(records::failure_key(app));
    }

    pub(super) fn put_failure_streak(&mut self, streak: &FailureStreak) {
        self.put(records::failure_streak_key(&streak.last.app_id), streak);
    }

    pub(super) fn delete_failure_streak(&mut self, app: &AppId) {
        self.delete(records::failure_streak_key(app));
    }

    pub(super) fn put_run(&mut self, run: &AppDefinition) {
        self.put(records::run_key(&run.id), run);
    }

    pub(super) fn delete_run(&mut self, run: &AppId) {
        self.delete(records::run_key(run));
    }

    /// Deletes the whole history of an app.
    pub(super) fn delete_versions(&mut self, app: &AppId) {
        self.ops.push(Op::DeletePrefix { prefix: records::versions_prefix(app) });
    }

    pub(super) fn delete_version(&mut self, app: &AppId, version: Timestamp) {
        self.delete(records::version_key(app, version));
    }

    pub(super) fn put_deployment(&mut self, deployment: &Deployment) {
        self.put(records::deployment_key(&deployment.id), deployment);
    }

    pub(super) fn delete_deployment(&mut self, id: &str) {
        self.delete(records::deployment_key(id));
    }

    pub(super) fn put_group(&mut self, group: &Group) {
        self.put(records::group_key(&group.id), group);
    }

    pub(super) fn delete_group(&mut self, id: &GroupId) {
        self.delete(records::group_key(id));
    }

    /// Stores a version of the root group. Stores nothing and returns false if the record would be
    /// larger than `max` bytes.
    pub(super) fn put_group_version(&mut self, group: &GroupVersion, max: usize) -> bool {
        let value = records::encode(group);
        let fits = value.len() <= max;
        if fits {
            self.ops.push(Op::Put { key: records::group_version_key(group.version), value });
        }
        fits
    }

    pub(super) fn delete_group_version(&mut self, version: Timestamp) {
        self.delete(records::group_version_key(version));
    }

    pub(super) fn put_drained(&mut self, drained: &DrainedHost) {
        self.put(records::drained_key(&drained.host), drained);
    }

    pub(super) fn delete_drained(&mut self, host: &str) {
        self.delete(records::drained_key(host));
    }

    pub(super) fn put_framework(&mut self, id: &str) {
        self.put(records::FRAMEWORK.to_owned(), &id);
    }

    pub(super) fn delete_framework(&mut self) {
        self.delete(records::FRAMEWORK.to_owned());
    }

    pub(super) fn put<T: records::Record>(&mut self, key: String, record: &T) {
        self.ops.push(Op::Put { key, value: records::encode(record) });
    }

    fn delete(&mut self, key: String) {
        self.ops.push(Op::Delete { key });
    }
}
