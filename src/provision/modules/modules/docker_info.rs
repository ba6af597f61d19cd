//! The modules `docker_container_info` and `docker_image_info`.

use super::docker_engine::{ENGINE_ARGUMENTS, Engine};
use crate::error::Result;
use crate::{Argument, Arguments, Module, Outcome, System, text_of};
use serde_json::{Value, json};

/// Returns the `docker inspect` data of a container.
pub struct DockerContainerInfo;
/// Returns the `docker inspect` data of the given images, or of all images.
pub struct DockerImageInfo;

impl Module for DockerContainerInfo {
    fn names(&self) -> &'static [&'static str] {
        &["docker_container_info"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const OWN_ARGUMENTS: &[Argument] = &[Argument::text("name").required()];
        &[OWN_ARGUMENTS, ENGINE_ARGUMENTS]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let container = Engine::new(arguments, system).container(&arguments.value("name"))?;
        let outcome = Outcome::new(false).with("exists", container.is_some());
        Ok(outcome.with("container", container))
    }
}

impl Module for DockerImageInfo {
    fn names(&self) -> &'static [&'static str] {
        &["docker_image_info", "docker_image_facts"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const OWN_ARGUMENTS: &[Argument] = &[Argument::list("name")];
        &[OWN_ARGUMENTS, ENGINE_ARGUMENTS]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let engine = Engine::new(arguments, system);
        let mut names = arguments.list("name");
        if names.is_empty() {
            let all = engine.get("/images/json")?.unwrap_or_default();
            let all = all.as_array().cloned().unwrap_or_default();
            names = all.iter().map(|image| text_of(&image["Id"])).collect();
        }
        let images = names.iter().map(|name| engine.image(name));
        let images = images.filter_map(Result::transpose).collect::<Result<Vec<Value>>>()?;
        Ok(Outcome::new(false).with("images", json!(images)))
    }
}
