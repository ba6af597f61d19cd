//! The task group of a pod's instance, as Marathon launches it: a task for each container, and a
//! default executor with the network, the ports and the persistent volumes.

use super::{container, environment, health, task};
use crate::core::Launch;
use crate::model::{
    AppDefinition, DockerImage, Instance, Pod, PodCommand, PodContainer, PodImage, PodProbe,
    PodVolumeSource, VolumeMount,
};
use crate::secrets::{AppSecrets, Secrets};
use mesoform_mesos::{
    AgentId, CommandInfo, ContainerInfo, ContainerType, ExecutorId, ExecutorInfo, Extra,
    KillPolicy, MesosInfo, Operation, Resource, Scalar, Secret, TaskInfo, Volume, VolumeMode,
    VolumeSource,
};
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;

/// # Errors
/// A secret cannot be read.
pub fn launch_group(
    launch: &Launch,
    pod: &Pod,
    secrets: &Secrets,
    is_private: bool,
) -> Result<Operation, String> {
    let (common, instance) = (&*launch.app, &*launch.instance);
    let builder =
        TaskBuilder { common, pod, instance, secrets: secrets.of(common, &launch.secrets) };
    let mut resources = task::resources(common, instance);
    let tasks = pod.containers.iter().map(|container| {
        let amounts = container.resources.amounts().into_iter();
        let own = amounts.flat_map(|(name, milli)| take(&mut resources, name, milli)).collect();
        builder.task(container, own)
    });
    let mut tasks: Vec<TaskInfo> = tasks.collect::<Result<_, _>>()?;
    tasks.iter_mut().for_each(|task| task.set_private(is_private));
    let network_infos = container::network_infos(common, &common.assigned_ports(instance));
    let executor = ExecutorInfo {
        executor_id: executor_id(instance),
        framework_id: None,
        command: None,
        container: Some(ContainerInfo {
            network_infos,
            ..ContainerInfo::new(ContainerType::Mesos)
        }),
        resources,
        name: None,
        extra: Extra::from_iter([("type".to_owned(), "DEFAULT".into())]),
    };
    Ok(Operation::launch_group(executor, tasks))
}

/// Marathon's format: `instance-shop_web.<uuid>`.
fn executor_id(instance: &Instance) -> ExecutorId {
    let (path, uuid) = instance.id.as_str().rsplit_once(".instance-").unwrap_or_default();
    ExecutorId::new(format!("instance-{path}.{uuid}"))
}

/// Removes `milli` thousandths of the resource `name` from `resources`, and returns them with their
/// reservations.
fn take(resources: &mut Vec<Resource>, name: &str, mut milli: u64) -> Vec<Resource> {
    let scalar = |milli: u64| Some(Scalar { value: milli as f64 / 1000.0 });
    let mut taken = Vec::new();
    resources.retain_mut(|resource| {
        let is_wanted = resource.name == name && resource.disk.is_none() && milli > 0;
        let Some(amount) = resource.scalar.filter(|_| is_wanted) else { return true };
        let available = (amount.value * 1000.0).round() as u64;
        let part = available.min(milli);
        milli -= part;
        taken.push(Resource { scalar: scalar(part), ..resource.clone() });
        resource.scalar = scalar(available - part);
        available > part
    });
    taken
}

struct TaskBuilder<'a> {
    common: &'a AppDefinition,
    pod: &'a Pod,
    instance: &'a Instance,
    secrets: AppSecrets<'a>,
}

impl TaskBuilder<'_> {
    fn task(&self, container: &PodContainer, resources: Vec<Resource>) -> Result<TaskInfo, String> {
        let Self { common, instance, .. } = *self;
        let mut labels = common.labels.clone();
        labels.extend(container.labels.clone());
        let command = CommandInfo {
            environment: Some(self.environment(container, &labels)?.into_iter().collect()),
            uris: container.artifacts.iter().map(task::uri).collect(),
            user: container.user.clone().or_else(|| common.user.clone()),
            ..command(container)
        };
        let grace = container.lifecycle.map(|lifecycle| lifecycle.kill_grace_period_seconds);
        let grace = grace.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
        let (id, agent) = (instance.task_id_of(&container.name), AgentId::new(&instance.agent_id));
        Ok(TaskInfo {
            name: container.name.clone(),
            limits: task::limits(container.resource_limits),
            container: Some(self.container(container)?),
            health_check: self.health_check(container),
            discovery: Some(task::discovery(
                common,
                &common.ports_of_container(container, instance),
            )),
            labels: (!labels.is_empty()).then(|| labels.iter().collect()),
            kill_policy: grace.map(|grace| KillPolicy { grace_period: Some(grace.into()) }),
            extra: super::task_list::takeover_fields(common, instance),
            ..TaskInfo::command(id, agent, command, resources)
        })
    }

    /// The variables of an app, those of Marathon's pods, and the container's own.
    fn environment(
        &self,
        container: &PodContainer,
        labels: &BTreeMap<String, String>,
    ) -> Result<BTreeMap<String, String>, String> {
        let Self { common, instance, secrets, .. } = *self;
        let mut env = environment::environment(common, instance, secrets)?;
        env.extend(environment::labels(labels));
        env.insert("MESOS_TASK_ID".to_owned(), instance.task_id_of(&container.name));
        env.insert("MARATHON_CONTAINER_ID".to_owned(), container.name.clone());
        for (name, milli) in container.resources.amounts() {
            let name = format!("MARATHON_CONTAINER_RESOURCE_{}", name.to_uppercase());
            env.insert(name, format!("{:?}", milli as f64 / 1000.0));
        }
        env.insert("MARATHON_CONTAINER_RESOURCE_GPUS".to_owned(), "0".to_owned());
        for assigned in common.assigned_ports(instance) {
            let name = environment::escape(assigned.port.name.unwrap_or_default());
            let mapped = assigned.container.filter(|_| assigned.port.mapping.is_some());
            let ports = [
                ("ENDPOINT", assigned.container),
                ("EP_HOST", assigned.host),
                ("EP_CONTAINER", mapped),
            ];
            for (prefix, port) in ports {
                env.extend(port.map(|port| (format!("{prefix}_{name}"), port.to_string())));
            }
        }
        for (name, value) in &container.environment {
            env.insert(name.clone(), secrets.value(value)?);
        }
        Ok(env)
    }

    fn container(&self, container: &PodContainer) -> Result<ContainerInfo, String> {
        let image = |PodImage { id, force_pull, pull_config, .. }: &PodImage| {
            let image = DockerImage {
                image: id.clone(),
                force_pull_image: force_pull.unwrap_or_default(),
                pull_config: pull_config.clone(),
                ..DockerImage::default()
            };
            container::image(&image, self.secrets)
        };
        let image = container.image.as_ref().map(image).transpose()?;
        let volumes = container.volume_mounts.iter().map(|mount| self.volume(container, mount));
        let terminal = container.tty.filter(|tty| *tty).map(|_| ("tty_info".to_owned(), json!({})));
        Ok(ContainerInfo {
            mesos: Some(MesosInfo { image, extra: Extra::new() }),
            volumes: volumes.collect::<Result<_, _>>()?,
            extra: Extra::from_iter(terminal),
            ..ContainerInfo::new(ContainerType::Mesos)
        })
    }

    fn volume(&self, container: &PodContainer, mount: &VolumeMount) -> Result<Volume, String> {
        let mut volume = Volume {
            mode: if mount.read_only { VolumeMode::Ro } else { VolumeMode::Rw },
            container_path: mount.mount_path.clone(),
            host_path: None,
            source: None,
            extra: Extra::new(),
        };
        let defined = self.pod.volumes.iter().find(|defined| defined.name == mount.name);
        match defined.and_then(|defined| defined.source.as_ref()) {
            None => volume.source = Some(of_executor(&format!("volumes/{}", mount.name))),
            // Each container has its own copy of a stored file.
            Some(PodVolumeSource::Host(path))
                if path.starts_with('/')
                    || container.artifacts.iter().any(|it| it.is_stored_at(path)) =>
            {
                volume.host_path = Some(path.clone());
            }
            Some(PodVolumeSource::Host(path)) => volume.source = Some(of_executor(path)),
            Some(PodVolumeSource::Persistent(_)) => volume.source = Some(of_executor(&mount.name)),
            Some(PodVolumeSource::Secret(name)) => {
                let secret = Some(Secret::value(self.secrets.bytes(name)?));
                volume.source = Some(VolumeSource { secret, ..source("SECRET") });
                volume.mode = VolumeMode::Ro;
            }
        }
        Ok(volume)
    }

    fn health_check(&self, container: &PodContainer) -> Option<mesoform_mesos::HealthCheck> {
        let index = self.pod.checked_containers().position(|it| it.name == container.name)?;
        let check = self.common.health_checks.get(index)?;
        let converted = match &container.health_check.as_ref()?.probe {
            PodProbe::Exec { command } => health::with_command(check, program(command)),
            _ => health::convert(check, &self.common.assigned_ports(self.instance))?,
        };
        Some(health::with_labels(converted, self.common))
    }
}

fn command(container: &PodContainer) -> CommandInfo {
    let Some(exec) = &container.exec else {
        return CommandInfo { shell: Some(false), ..CommandInfo::default() };
    };
    let program = program(&exec.command);
    // Without a value, `arguments` are those of the image's entry point.
    let keeps_entrypoint =
        container.image.is_some() && !program.is_shell() && exec.override_entrypoint != Some(true);
    if keeps_entrypoint { CommandInfo { value: None, ..program } } else { program }
}

fn program(command: &PodCommand) -> CommandInfo {
    match command {
        PodCommand::Shell(line) => CommandInfo::shell(line),
        PodCommand::Argv(words) => CommandInfo {
            shell: Some(false),
            value: words.first().cloned(),
            arguments: words.clone(),
            ..CommandInfo::default()
        },
    }
}

/// A path in the executor's sandbox, which all tasks of the group share.
fn of_executor(path: &str) -> VolumeSource {
    let path = ("sandbox_path".to_owned(), json!({ "type": "PARENT", "path": path }));
    VolumeSource { extra: Extra::from_iter([path]), ..source("SANDBOX_PATH") }
}

fn source(kind: &str) -> VolumeSource {
    VolumeSource { kind: kind.to_owned(), secret: None, docker_volume: None, extra: Extra::new() }
}
