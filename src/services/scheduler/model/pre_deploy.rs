//! Commands that run once with the definition of an app: the migration before a release, and those of users.

use super::resource_limits::{ResourceLimit, ResourceLimits};
use super::{
    AppDefinition, AppId, EnvValue, Parameter, Problems, UnreachableStrategy, Volume, VolumeMode,
    additions,
};
use mesoform_api::labels::{FILL, PRE_DEPLOY, PRE_DEPLOY_VOLUMES, VOLUMES_OF};
use mesoform_api::releases::CommandRequest;

/// The label of a run, with the id of its app.
const APP_LABEL: &str = "MESOFORM_PRE_DEPLOY_OF";
/// The same for the command of a user.
const SINGLE_RUN_LABEL: &str = "MESOFORM_COMMAND_OF";
/// The label of a run that has the volumes of its app, with the paths of the persistent ones as lines.
const VOLUMES_LABEL: &str = "MESOFORM_BORROWED_VOLUMES";
/// What a command reserves at most, so that it fits beside the old instances. It has their limits.
const MAX_CPUS: f64 = 0.01;
const MAX_MEM: f64 = 32.0;
/// A release is undone if the agent of its command is silent for this long.
const UNREACHABLE_SECONDS: u64 = 60;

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

    /// The app, if this is the run of its migration, or of a user's command.
    pub fn command_of(&self) -> Option<AppId> {
        self.pre_deploy_of().or_else(|| AppId::parse(self.run_label(SINGLE_RUN_LABEL)?).ok())
    }

    pub(super) fn run_label(&self, name: &str) -> Option<&String> {
        self.labels.get(name).filter(|_| self.id.is_job_run())
    }

    /// Whether the instance stops for the migration, which gets its volumes.
    pub fn migrates_volumes(&self) -> bool {
        PRE_DEPLOY_VOLUMES.get_or_default(&self.labels) && self.pre_deploy_command().is_some()
    }

    /// Whether this is a run that has the volumes of its app.
    pub fn borrows_volumes(&self) -> bool {
        self.run_label(VOLUMES_LABEL).is_some()
    }

    /// The paths of the persistent ones among them.
    pub fn borrowed_paths(&self) -> impl Iterator<Item = &str> {
        self.run_label(VOLUMES_LABEL).into_iter().flat_map(|paths| paths.lines())
    }

    /// Whether the instances start through the entry point of their image, if it has one.
    fn uses_entry_point(&self) -> bool {
        self.needs_image() && self.cmd.is_none()
    }

    /// Whether the migration skips an entry point that the instances would start through.
    pub fn migration_skips_entry_point(&self) -> bool {
        self.uses_entry_point()
            && self.pre_deploy_command().is_some_and(|it| exec_form(it).is_none())
    }

    pub fn pre_deploy_run(&self, id: AppId) -> Self {
        self.migration_run(id, APP_LABEL, self.migrates_volumes())
    }

    fn migration_run(&self, id: AppId, app_label: &str, has_volumes: bool) -> Self {
        let (cmd, args) = match self.pre_deploy_command().map(|line| (line, exec_form(line))) {
            Some((_, Some(args))) if !args.is_empty() => (None, args),
            Some((line, None)) => (Some(line.to_owned()), Vec::new()),
            _ => (self.cmd.clone(), self.args.clone()),
        };
        let mut run = Self { cmd, args, ..self.command_run(id, app_label, has_volumes) };
        if !has_volumes {
            self.leave_out_own_fills(&mut run);
        }
        run
    }

    /// `run` lacks the app's own volumes, so it sees what its image has in place of their filled folders.
    fn leave_out_own_fills(&self, run: &mut Self) {
        let Some(fills) = run.labels.get_mut(FILL.name) else { return };
        let own = self.volume_sizes();
        let is_own = |path: &str| {
            path.trim_start_matches("./").split('/').next().is_some_and(|it| own.contains_key(it))
        };
        *fills = Vec::from_iter(fills.lines().filter(|line| !is_own(line))).join("\n");
        if let Some(container) = &mut run.container {
            container
                .volumes
                .retain(|it| !matches!(it, Volume::Host { host_path, .. } if is_own(host_path)));
        }
    }

    /// The run of a user's command; `None` if an argument has a zero character.
    pub fn single_run(&self, id: AppId, request: &CommandRequest) -> Option<Self> {
        if request.migration {
            return Some(self.migration_run(id, SINGLE_RUN_LABEL, request.volumes));
        }
        let line = shlex::try_join(request.args.iter().map(String::as_str)).ok()?;
        let mut run = self.command_run(id, SINGLE_RUN_LABEL, request.volumes);
        if request.own_command {
            (run.cmd, run.args) = (self.cmd.clone(), self.args.clone());
        } else if self.uses_entry_point() && !request.no_entrypoint {
            run.args.clone_from(&request.args);
        } else {
            run.cmd = Some(format!("exec {line}"));
        }
        run.change_process(request);
        if !request.volumes {
            run.labels.retain(|name, _| ![VOLUMES_OF.name, FILL.name].contains(&name.as_str()));
            run.container.iter_mut().for_each(|it| it.volumes.retain(|it| !self.may_be_in_use(it)));
        }
        Some(run)
    }

    /// Applies the variables, the user, the folder and the entry point of `request`.
    fn change_process(&mut self, request: &CommandRequest) {
        let variables = request.variables.clone().into_iter();
        self.env.extend(variables.map(|(name, value)| (name, EnvValue::Text(value))));
        let Some(image) = self.container.as_mut().and_then(|it| it.docker.as_mut()) else { return };
        for (key, value) in [
            ("user", &request.user),
            ("workdir", &request.workdir),
            ("entrypoint", &request.entrypoint),
        ] {
            let Some(value) = value else { continue };
            image.parameters.retain(|parameter| parameter.key != key);
            image.parameters.push(Parameter { key: key.to_owned(), value: value.clone() });
        }
    }

    /// The volumes and the host's folders to which its tasks can write.
    pub fn written_data(&self) -> impl Iterator<Item = &str> {
        let volumes = self.container.iter().flat_map(|container| &container.volumes);
        volumes.filter_map(|volume| match volume {
            Volume::Host { host_path, mode: VolumeMode::Rw, .. } if self.may_be_in_use(volume) => {
                let in_sandbox = host_path.trim_start_matches("./").split('/').next();
                in_sandbox.filter(|name| !name.is_empty()).or(Some(host_path.as_str()))
            }
            Volume::External { external, mode: VolumeMode::Rw, .. } => Some(external.name.as_str()),
            _ => None,
        })
    }

    /// Whether `volume` is a folder with the data of an instance, and no copy for each task.
    fn may_be_in_use(&self, volume: &Volume) -> bool {
        let Volume::Host { host_path, mode, .. } = volume else { return false };
        if host_path.starts_with('/') {
            return *mode == VolumeMode::Rw;
        }
        let first = host_path.trim_start_matches("./").split('/').next().unwrap_or_default();
        let is_sent = self.fetch.iter().any(|file| file.is_stored_at(host_path));
        self.volume_sizes().contains_key(first) || !self.volumes_of().is_empty() && !is_sent
    }

    /// Like an instance, without command, ports and checks.
    pub(super) fn command_run(&self, id: AppId, app_label: &str, has_volumes: bool) -> Self {
        let mut container = self.container.clone();
        if let Some(container) = &mut container {
            container.port_mappings.iter_mut().for_each(Vec::clear);
            container.volumes.retain(|volume| match volume {
                Volume::Host { .. } | Volume::Secret { .. } => true,
                Volume::External { .. } => has_volumes,
                Volume::Persistent { .. } => false,
            });
        }
        let paths = Vec::from_iter(self.volume_sizes().into_keys()).join("\n");
        let borrowed = has_volumes.then(|| (VOLUMES_LABEL.to_owned(), paths));
        let limits = self.resource_limits.unwrap_or_default();
        let inherited = additions::LABELS
            .iter()
            .filter_map(|name| Some(((*name).to_owned(), self.labels.get(*name)?.clone())));
        Self {
            user: self.user.clone(),
            cpus: self.cpus.min(MAX_CPUS),
            mem: self.mem.min(MAX_MEM),
            resource_limits: Some(ResourceLimits {
                mem: limits.mem.or((self.mem > MAX_MEM).then_some(ResourceLimit::Amount(self.mem))),
                ..limits
            }),
            env: self.env.clone(),
            secrets: self.secrets.clone(),
            labels: inherited
                .chain(borrowed)
                .chain([(app_label.to_owned(), self.id.to_string())])
                .collect(),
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
    super::labels::check(&PRE_DEPLOY_VOLUMES, app, problems);
    let path = format!("/labels/{PRE_DEPLOY}");
    if app.pod().is_some() && app.labels.contains_key(PRE_DEPLOY.name) {
        problems.add(&path, "works only for apps; give it to an app that the pod depends on");
    } else if app.migrates_volumes() {
        if app.instances > 1 {
            problems.add("/instances", format!("must be at most 1 with {PRE_DEPLOY_VOLUMES}"));
        }
    } else if PRE_DEPLOY_VOLUMES.get_or_default(&app.labels) {
        problems.warn(
            &format!("/labels/{PRE_DEPLOY_VOLUMES}"),
            &format!("has no effect without {PRE_DEPLOY}"),
        );
    } else if app.pre_deploy_command().is_some()
        && !app.labels.contains_key(PRE_DEPLOY_VOLUMES.name)
        && (app.is_resident() || app.has_external_volumes())
    {
        problems.warn(
            &path,
            &format!("the command runs without the app's persistent and external volumes; the label {PRE_DEPLOY_VOLUMES}=true stops the instance and gives them to it, and false ends this warning"),
        );
    }
}
