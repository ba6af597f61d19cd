//! The images and files that a definition names.

use super::{AppDefinition, Artifact, RunKind};
use std::sync::Arc;

impl AppDefinition {
    pub fn images(&self) -> impl Iterator<Item = &String> {
        let of_pod = self
            .pod()
            .into_iter()
            .flat_map(|pod| &pod.containers)
            .filter_map(|it| Some(&it.image.as_ref()?.id));
        self.container.iter().flat_map(|it| &it.docker).map(|docker| &docker.image).chain(of_pod)
    }

    pub fn images_mut(&mut self) -> Vec<&mut String> {
        let mut images = Vec::from_iter(
            self.container.iter_mut().flat_map(|it| &mut it.docker).map(|docker| &mut docker.image),
        );
        if let RunKind::Pod(pod) = &mut self.kind {
            images.extend(
                Arc::make_mut(pod)
                    .containers
                    .iter_mut()
                    .filter_map(|it| Some(&mut it.image.as_mut()?.id)),
            );
        }
        images
    }

    pub fn artifacts(&self) -> impl Iterator<Item = &Artifact> {
        self.fetch.iter().chain(
            self.pod().into_iter().flat_map(|pod| &pod.containers).flat_map(|it| &it.artifacts),
        )
    }
}

impl Artifact {
    /// Whether it is a stored file or folder that arrives at this relative path. A folder travels as `PATH.tar`.
    pub fn is_stored_at(&self, path: &str) -> bool {
        let normalize = |path| mesoform_files::normalize(std::path::Path::new(path));
        let name =
            self.dest_path.as_deref().filter(|_| mesoform_oci::file_digest(&self.uri).is_some());
        let name =
            name.and_then(|name| if self.extract { name.strip_suffix(".tar") } else { Some(name) });
        name.is_some_and(|name| normalize(name) == normalize(path))
    }
}
