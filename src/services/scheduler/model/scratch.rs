//! The task that loads a dump into new volumes. No client reaches it, and it reaches nothing that the real app has.

use super::{
    AppDefinition, AppId, ContainerKind, EnvValue, Instance, InstanceId, NO_NETWORK, Network,
    NetworkMode, Volume, VolumeMode,
};
use mesoform_api::labels::{FILL, NAMES, VOLUMES_OF};
use mesoform_mesos::Fill;

/// The label of the run, with the id of the copy.
const COPY_LABEL: &str = "MESOFORM_SCRATCH_COPY";
/// The database should write all its files when it stops.
const STOP_SECONDS: u64 = 60;
/// The options of Docker that concern only the container itself.
const KEPT_PARAMETERS: [&str; 17] = [
    "cap-drop",
    "e",
    "entrypoint",
    "env",
    "group-add",
    "init",
    "m",
    "memory",
    "read-only",
    "shm-size",
    "stop-signal",
    "tmpfs",
    "u",
    "ulimit",
    "user",
    "w",
    "workdir",
];

impl AppDefinition {
    /// The copy, if this is the run that loads a dump into it.
    pub fn scratch_copy(&self) -> Option<InstanceId> {
        Some(InstanceId::parse(self.run_label(COPY_LABEL)?)?.0)
    }

    /// `None` if the app cannot be isolated. That needs a container of the engine.
    pub fn scratch_run(&self, id: AppId, copy: &Instance) -> Option<Self> {
        let mut run = Self {
            cmd: self.cmd.clone(),
            args: self.args.clone(),
            task_kill_grace_period_seconds: Some(STOP_SECONDS),
            ..self.command_run(id, COPY_LABEL, true)
        };
        let container = run.container.as_mut().filter(|_| self.is_app())?;
        let image = container.docker.as_mut().filter(|it| it.pull_config.is_none())?;
        image.privileged = false;
        image.parameters.retain(|it| KEPT_PARAMETERS.contains(&it.key.as_str()));
        container.kind = ContainerKind::Docker;
        container.volumes.retain(|volume| self.stays_in_isolation(volume));
        run.networks = vec![Network {
            name: Some(NO_NETWORK.to_owned()),
            ..Network::with_mode(NetworkMode::Container)
        }];
        run.labels.retain(|name, _| ![NAMES.name, VOLUMES_OF.name].contains(&name.as_str()));
        run.labels.insert(COPY_LABEL.to_owned(), copy.id.to_string());
        if let Some(fills) = run.labels.get_mut(FILL.name) {
            let is_own = |line: &&str| {
                Fill::parse(line)
                    .is_some_and(|it| self.volume_sizes().contains_key(it.volume.as_str()))
            };
            *fills = Vec::from_iter(fills.lines().filter(is_own)).join("\n");
        }
        let ports =
            copy.ports.iter().enumerate().map(|(index, port)| (format!("PORT{index}"), port));
        for (name, port) in ports.chain(copy.ports.first().map(|port| ("PORT".to_owned(), port))) {
            run.env.entry(name).or_insert(EnvValue::Text(port.to_string()));
        }
        Some(run)
    }

    fn stays_in_isolation(&self, volume: &Volume) -> bool {
        let Volume::Host { host_path, mode, .. } = volume else {
            return matches!(volume, Volume::Secret { .. });
        };
        let first = host_path.trim_start_matches("./").split('/').next().unwrap_or_default();
        // A socket takes requests also in a read-only mount.
        let may_have_sockets =
            ["/run", "/var/run", "/tmp"].iter().any(|it| host_path.starts_with(it))
                || host_path.ends_with(".sock");
        self.volume_sizes().contains_key(first)
            || self.fetch.iter().any(|file| file.is_stored_at(host_path))
            || *mode == VolumeMode::Ro && !may_have_sockets
    }
}
