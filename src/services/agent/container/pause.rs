//! The container that holds the network of a task group. It needs no registry: its image is empty,
//! and it runs `mesoform pause` from a mount of the agent's own program.

use super::{Container, Mount, Source};
use mesoform_mesos::{CommandInfo, ContainerInfo, ContainerType, DockerImage, Extra};
use mesoform_mesos::{Image, ImageType, MesosInfo};
use std::path::{Path, PathBuf};

/// The image, which an executor creates if the engine does not have it.
pub const REPOSITORY: &str = "localhost/mesoform-pause";
pub const TAG: &str = "1";

const PROGRAM: &str = "/mesoform";
/// What a dynamically linked mesoform needs from the host.
const LIBRARIES: [&str; 4] = ["/lib", "/lib64", "/usr/lib", "/usr/lib64"];

/// The container for the networks of an executor; `None` if it uses the host's network.
pub fn container(executor: &ContainerInfo) -> Option<ContainerInfo> {
    executor.network_infos.iter().find(|network| network.name.is_some())?;
    let docker =
        Some(DockerImage { name: format!("{REPOSITORY}:{TAG}"), ..DockerImage::default() });
    let image = Some(Image { kind: ImageType::Docker, docker, cached: None, extra: Extra::new() });
    Some(ContainerInfo {
        hostname: executor.hostname.clone(),
        mesos: Some(MesosInfo { image, extra: Extra::new() }),
        network_infos: executor.network_infos.clone(),
        ..ContainerInfo::new(ContainerType::Mesos)
    })
}

pub fn command() -> CommandInfo {
    CommandInfo {
        shell: Some(false),
        value: Some(PROGRAM.to_owned()),
        arguments: vec![PROGRAM.to_owned(), "pause".to_owned()],
        ..CommandInfo::default()
    }
}

pub fn has_pause_image(container: &Container) -> bool {
    container.image.base() == REPOSITORY && container.image.version() == TAG
}

/// Mounts `program`, and takes all capabilities from the container.
pub fn complete(container: &mut Container, program: &Path) {
    let is_static = cfg!(target_feature = "crt-static");
    let libraries = LIBRARIES.into_iter().filter(|path| !is_static && Path::new(path).exists());
    let mounts =
        libraries.map(|path| (PathBuf::from(path), path)).chain([(program.into(), PROGRAM)]);
    container.mounts.extend(mounts.map(|(source, target)| Mount {
        source: Source::File(source),
        target: target.to_owned(),
        read_only: true,
    }));
    let host = container.body.host_config.get_or_insert_default();
    host.init = Some(false);
    host.cap_drop = Some(vec!["ALL".to_owned()]);
    // With a label for containers, the host could not run the program any more.
    if std::mem::take(&mut container.selinux) {
        host.security_opt = Some(vec!["label=disable".to_owned()]);
    }
}
