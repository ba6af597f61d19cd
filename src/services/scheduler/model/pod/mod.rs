//! Pods: containers that run together on one agent, and share a network and volumes.
//!
//! A pod is stored as an [`AppDefinition`] of the kind [`RunKind::Pod`](super::RunKind). Its common
//! fields hold all that placement, deployments and discovery need: the total resources, all ports
//! and all health checks. [`Pod`] holds the rest.

mod container;
mod endpoint;
mod health_check;
mod json;
mod read;
mod volume;

pub use container::{PodCommand, PodContainer, PodImage, PodResources};
pub use health_check::{PodHealthCheck, PodProbe};
pub use volume::{PodVolume, PodVolumeSource, VolumeMount};

use super::read::Object;
use super::{AppDefinition, AssignedPort, Instance, Problems};
use endpoint::Endpoint;
use serde::{Deserialize, Serialize};

/// Maximum length of the names of containers, endpoints and volumes.
const MAX_NAME_LENGTH: usize = 63;

/// The parts of a pod that apps do not have. The field names are Marathon's.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Pod {
    pub containers: Vec<PodContainer>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<PodVolume>,
    pub executor_resources: PodResources,
}

impl Pod {
    pub fn container_names(&self) -> Vec<String> {
        self.containers.iter().map(|container| container.name.clone()).collect()
    }

    pub fn has_image(&self) -> bool {
        self.containers.iter().any(|container| container.image.is_some())
    }

    /// The containers with a health check, in the order of [`AppDefinition::health_checks`].
    pub fn checked_containers(&self) -> impl Iterator<Item = &PodContainer> {
        self.containers.iter().filter(|container| container.health_check.is_some())
    }

    /// In the order of [`AppDefinition::ports`].
    fn endpoints(&self) -> impl Iterator<Item = &Endpoint> {
        self.containers.iter().flat_map(|container| &container.endpoints)
    }
}

impl AppDefinition {
    /// The ports of one container in an instance of this pod.
    pub fn ports_of_container(
        &self,
        container: &PodContainer,
        instance: &Instance,
    ) -> Vec<AssignedPort<'_>> {
        let mut ports = self.assigned_ports(instance);
        ports.retain(|it| container.endpoints.iter().any(|own| it.port.name == Some(&own.name)));
        ports
    }
}

/// Reads the field `name` of a container, an endpoint or a volume. An invalid name is kept, so that
/// references to it cause no further problems.
fn read_name(object: &Object<'_>, problems: &mut Problems) -> String {
    let Some(name) = object.required("name", problems) else { return String::new() };
    if name.len() > MAX_NAME_LENGTH || !super::port_mapping::is_valid_name(&name) {
        let message = format!(
            "must consist of at most {MAX_NAME_LENGTH} lower case letters, digits and dashes, and \
             must not begin or end with a dash"
        );
        problems.add(&object.path("name"), message);
    }
    name
}

/// Reads each object in the list `name`, which may be missing.
fn read_each<T>(
    object: &Object<'_>,
    name: &str,
    problems: &mut Problems,
    mut read: impl FnMut(&Object<'_>, &mut Problems) -> T,
) -> Vec<T> {
    let items = object.objects(name, problems).unwrap_or_default();
    items.iter().map(|item| read(item, problems)).collect()
}

fn has_duplicates<T: Ord>(items: impl IntoIterator<Item = T>) -> bool {
    let mut seen = std::collections::BTreeSet::new();
    !items.into_iter().all(|item| seen.insert(item))
}
