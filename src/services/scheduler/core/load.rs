use super::State;
use super::state::History;
use crate::model::{
    AppDefinition, Deployment, DrainedHost, Group, GroupVersion, Instance, Outcomes, Rollback,
    TaskFailure,
};
use crate::records::{
    APPS, DEPLOYMENTS, DRAINED, FAILURES, FRAMEWORK, GROUP_VERSIONS, GROUPS, INSTANCES, JOBS,
    OUTCOMES, ROLLBACKS, RUNS, VERSIONS, decode,
};
use serde::de::DeserializeOwned;
use std::sync::Arc;
use thiserror::Error;

/// A record in the quorum (the key-value store) that cannot be read. A scheduler must not lead if
/// it cannot read all records, since it could then launch tasks twice.
#[derive(Debug, Error, PartialEq, Eq)]
#[error("the record {key} in the quorum {cause}")]
pub struct LoadError {
    pub key: String,
    /// The end of the error message, such as `is invalid: …`.
    pub cause: String,
}

impl State {
    /// Builds the state from `records` (pairs of key and value). Unknown keys are ignored.
    /// # Errors
    /// A record cannot be read.
    pub fn load<'a>(
        records: impl IntoIterator<Item = (&'a str, &'a [u8])>,
    ) -> Result<Self, LoadError> {
        let mut state = Self::default();
        for (key, value) in records {
            state.add_record(key, value)?;
        }
        Ok(state)
    }

    fn add_record(&mut self, key: &str, value: &[u8]) -> Result<(), LoadError> {
        if key == FRAMEWORK {
            self.framework_id = Some(read(key, value)?);
        } else if key == crate::records::QUORUM {
            self.quorum = read(key, value)?;
        } else if key == crate::records::PRIVACY {
            self.enforces_privacy = true;
        } else if key.starts_with(APPS) {
            let app: AppDefinition = read(key, value)?;
            self.apps.insert(app.id.clone(), Arc::new(app));
        } else if key.starts_with(VERSIONS) {
            let app: AppDefinition = read(key, value)?;
            self.put_version(&Arc::new(app));
        } else if key.starts_with(JOBS) {
            self.jobs.load(key, value).map_err(|cause| LoadError { key: key.to_owned(), cause })?;
        } else if key.starts_with(RUNS) {
            let run: AppDefinition = read(key, value)?;
            self.runs.insert(run.id.clone(), Arc::new(run));
        } else if key.starts_with(INSTANCES) {
            let instance: Instance = read(key, value)?;
            self.put_instance(Arc::new(instance));
        } else if key.starts_with(DEPLOYMENTS) {
            let deployment: Deployment = read(key, value)?;
            self.put_deployment(Arc::new(deployment));
        } else if key.starts_with(FAILURES) {
            let failure: TaskFailure = read(key, value)?;
            self.failures.insert(failure.app_id.clone(), Arc::new(failure));
        } else if key.starts_with(crate::records::FAILURE_STREAKS) {
            let streak: crate::model::FailureStreak = read(key, value)?;
            self.failure_streaks.insert(streak.last.app_id.clone(), streak);
        } else if key.starts_with(ROLLBACKS) {
            let rollback: Rollback = read(key, value)?;
            Arc::make_mut(&mut self.rollbacks).insert(rollback.version, rollback);
        } else if key.starts_with(OUTCOMES) {
            let outcomes: Outcomes = read(key, value)?;
            self.outcomes.insert(outcomes.app.clone(), Arc::new(outcomes));
        } else if key.starts_with(GROUPS) {
            let group: Group = read(key, value)?;
            self.groups.insert(group.id.clone(), Arc::new(group));
        } else if key.starts_with(GROUP_VERSIONS) {
            let group: GroupVersion = read(key, value)?;
            self.group_versions.insert(group.version, Arc::new(group));
        } else if key.starts_with(crate::records::SCALING) {
            let record: crate::model::ScalingRecord = read(key, value)?;
            self.scaling.insert(record.app.clone(), Arc::new(record));
        } else if let Some(name) = key.strip_prefix(crate::records::IMAGES) {
            self.images.insert(name.into(), Arc::new(read(key, value)?));
        } else if let Some(name) = key.strip_prefix(crate::records::SECRETS) {
            self.secrets.insert(name.into(), Arc::new(read(key, value)?));
        } else if key.starts_with(crate::records::RELEASES) {
            let (version, release) = read(key, value)?;
            self.past_releases.insert(version, release);
        } else if let Some(name) = key.strip_prefix(crate::records::COMMANDS) {
            self.commands.insert(name.into(), read(key, value)?);
        } else if key.starts_with(crate::records::LOST_ROUTES) {
            let (app, routes) = read(key, value)?;
            self.lost_routes.insert(app, routes);
        } else if key.starts_with(crate::records::SERVICES) {
            let (app, record) = read(key, value)?;
            self.services.insert(app, record);
        } else if let Some(group) = key.strip_prefix(crate::records::PROJECTS) {
            self.projects.insert(group.into(), read(key, value)?);
        } else if key == crate::records::SAFEGUARDS {
            self.safeguards = read(key, value)?;
        } else if key.starts_with(DRAINED) {
            let drained: DrainedHost = read(key, value)?;
            self.drained.insert(drained.host.as_str().into(), Arc::new(drained));
        }
        Ok(())
    }

    /// Adds a version to an app's history.
    pub fn put_version(&mut self, app: &Arc<AppDefinition>) {
        if let Some(versions) = self.versions.get_mut(&app.id) {
            Arc::make_mut(versions).insert(app.version, app.clone());
            return;
        }
        let versions = History::from([(app.version, app.clone())]);
        self.versions.insert(app.id.clone(), Arc::new(versions));
    }
}

fn read<T: DeserializeOwned>(key: &str, value: &[u8]) -> Result<T, LoadError> {
    decode(value).map_err(|cause| LoadError { key: key.to_owned(), cause })
}
