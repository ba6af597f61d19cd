//! The command that runs before a release.

use super::resource_limits::{ResourceLimit, ResourceLimits};
use super::{AppDefinition, AppId, Problems, Timestamp, UnreachableStrategy, Volume, additions};
use mesoform_api::labels::PRE_DEPLOY;
use serde::{Deserialize, Serialize};

/// The label of a run, with the id of its app.
const APP_LABEL: &str = "MESOFORM_PRE_DEPLOY_OF";
/// What a command reserves at most, so that it fits beside the old instances. It has their limits.
const MAX_CPUS: f64 = 0.01;
const MAX_MEM: f64 = 32.0;
/// A command whose agent is silent for this long has failed.
const UNREACHABLE_SECONDS: u64 = 60;

/// A command of a deployment that has not succeeded yet. The apps of its step wait for it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingCommand {
    pub app: AppId,
    pub step: u32,
    pub run: AppId,
    pub failure: Option<String>,
}

impl PendingCommand {
    /// Versions are unique, but one may have several commands, whose apps have the same first letters.
    pub fn new(app: &AppId, step: u32, version: Timestamp, index: usize) -> Self {
        let number = version.millis().unsigned_abs() * 10_000 + index as u64;
        Self {
            app: app.clone(),
            step,
            run: AppId::of_job_run(&format!("pre-deploy{app}"), number),
            failure: None,
        }
    }
}

impl AppDefinition {
    pub fn pre_deploy_command(&self) -> Option<&str> {
        self.labels
            .get(PRE_DEPLOY.name)
            .map(|command| command.trim())
            .filter(|command| !command.is_empty() && self.is_app())
    }

    /// The app, if this is the run of its command.
    pub fn pre_deploy_of(&self) -> Option<AppId> {
        AppId::parse(self.labels.get(APP_LABEL).filter(|_| self.id.is_job_run())?).ok()
    }

    /// Like an instance, without ports, checks, and the volumes that belong to instances.
    pub fn pre_deploy_run(&self, id: AppId) -> Self {
        let mut container = self.container.clone();
        if let Some(container) = &mut container {
            container.port_mappings.iter_mut().for_each(Vec::clear);
            container
                .volumes
                .retain(|volume| matches!(volume, Volume::Host { .. } | Volume::Secret { .. }));
        }
        let (cmd, args) = match self.pre_deploy_command().map(|line| (line, exec_form(line))) {
            Some((_, Some(args))) if !args.is_empty() => (None, args),
            Some((line, None)) => (Some(line.to_owned()), Vec::new()),
            _ => (self.cmd.clone(), self.args.clone()),
        };
        let limits = self.resource_limits.unwrap_or_default();
        let inherited = additions::LABELS
            .iter()
            .filter_map(|name| Some(((*name).to_owned(), self.labels.get(*name)?.clone())));
        Self {
            cmd,
            args,
            user: self.user.clone(),
            cpus: self.cpus.min(MAX_CPUS),
            mem: self.mem.min(MAX_MEM),
            resource_limits: Some(ResourceLimits {
                mem: limits.mem.or((self.mem > MAX_MEM).then_some(ResourceLimit::Amount(self.mem))),
                ..limits
            }),
            env: self.env.clone(),
            secrets: self.secrets.clone(),
            labels: inherited.chain([(APP_LABEL.to_owned(), self.id.to_string())]).collect(),
            fetch: self.fetch.clone(),
            container,
            networks: self.networks.clone(),
            port_definitions: Vec::new(),
            constraints: self.constraints.clone(),
            accepted_resource_roles: self.accepted_resource_roles.clone(),
            unreachable_strategy: UnreachableStrategy::Replace {
                inactive_after_seconds: UNREACHABLE_SECONDS,
                expunge_after_seconds: UNREACHABLE_SECONDS,
            },
            task_kill_grace_period_seconds: self.task_kill_grace_period_seconds,
            ..Self::with_defaults(id)
        }
    }
}

/// The words of a command that is a JSON list, as in a Dockerfile. It needs no shell.
pub fn exec_form(command: &str) -> Option<Vec<String>> {
    serde_json::from_str(command).ok()
}

pub(super) fn validate(app: &AppDefinition, problems: &mut Problems) {
    additions::validate(app, problems);
    let path = format!("/labels/{PRE_DEPLOY}");
    if app.pod().is_some() && app.labels.contains_key(PRE_DEPLOY.name) {
        problems.add(&path, "works only for apps; give it to an app that the pod depends on");
    } else if app.pre_deploy_command().is_some()
        && (app.is_resident() || app.has_external_volumes())
    {
        problems.warn(&path, "the command runs without the app's persistent and external volumes");
    }
}
