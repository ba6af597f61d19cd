//! Gives the replacement of an instance the same host name, since programs such as RabbitMQ keep their data under it.

use crate::core::{CommandResult, Core, Output, State};
use crate::model::{AppDefinition, Instance, TaskId};
use mesoform_endpoints::ContainerFacts;
use mesoform_endpoints::names::instance_name;
use mesoform_oci::Digest;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Engines use this many digits of a container's id as its host name.
const ID_DIGITS: usize = 12;

impl State {
    /// Its host name, and the name that Compose would give its container if that differs.
    pub fn names_of(&self, Instance { app, number, .. }: &Instance) -> Vec<String> {
        let Some(number) = *number else { return Vec::new() };
        let mut names =
            vec![self.service(app).host_name(app, number), instance_name(app.as_str(), number)];
        names.dedup();
        names
    }
}

impl Core {
    /// The numbers for new instances of `app`, ascending. Those of instances that are being replaced are free.
    pub(in crate::core) fn free_numbers(
        &self,
        app: &AppDefinition,
    ) -> impl Iterator<Item = usize> + use<> {
        let stays = |it: &&Arc<Instance>| match app.is_resident() {
            true => it.has_usable_volumes(),
            false => {
                !it.is_stopped()
                    && it.is_active()
                    && !self.is_outdated(app, it)
                    && !self.is_unreachable_too_long(it)
            }
        };
        let all = self.state.instances_of(&app.id).chain(self.state.stopped_of(&app.id));
        let taken = app
            .has_group_names()
            .then(|| BTreeSet::from_iter(all.filter(stays).filter_map(|it| it.number)));
        taken.into_iter().flat_map(|taken| (1..).filter(move |number| !taken.contains(number)))
    }

    /// Records what running containers have, so that their replacements get the same.
    pub(in crate::core) fn adopt_containers(
        &mut self,
        all: Vec<ContainerFacts>,
        output: &mut Output,
    ) -> CommandResult {
        all.into_iter().for_each(|facts| _ = self.adopt_container(facts, output));
        output.atomic_ops = output.ops.len();
        CommandResult::Done
    }

    fn adopt_container(
        &mut self,
        ContainerFacts { task_id, host_name, digest }: ContainerFacts,
        output: &mut Output,
    ) -> Option<()> {
        let instance = self
            .state
            .instance_of_task(&TaskId::parse(&task_id)?)
            .filter(|it| it.number.is_none())?
            .clone();
        let launched = self.state.launched_from(&instance);
        let app = launched.clone().or_else(|| self.state.apps.get(&instance.app).cloned())?;
        let mut record = self.state.service(&app.id);
        let is_id =
            host_name.len() == ID_DIGITS && host_name.bytes().all(|it| it.is_ascii_hexdigit());
        if is_id && !record.host_names.contains(&host_name) {
            // Instances that have a number keep their names.
            let others = self.state.instances_of(&app.id).chain(self.state.stopped_of(&app.id));
            let named =
                record.host_names.len() + 1..=others.filter_map(|it| it.number).max().unwrap_or(0);
            record.host_names.extend(
                named
                    .map(|number| instance_name(app.id.as_str(), number))
                    .chain([host_name.clone()]),
            );
        }
        let candidates = (1..=record.host_names.len())
            .chain(host_name.rsplit('-').next().and_then(|it| it.parse().ok()));
        let number = candidates
            .filter(|it| record.host_name(&app.id, *it) == host_name)
            .chain(self.free_numbers(&app))
            .next()?;
        let docker = launched
            .as_ref()
            .filter(|it| it.is_plain())
            .and_then(|it| it.container.as_ref()?.docker.as_ref());
        if let Some((docker, digest)) = docker
            .filter(|it| !it.image.contains('@'))
            .zip(digest.and_then(|it| it.parse::<Digest>().ok()))
        {
            record.image.get_or_insert(format!("{}@{digest}", docker.image));
        }
        self.store_service(&app.id, record, output);
        self.store_instance(
            Arc::new(Instance { number: Some(number), ..Instance::clone(&instance) }),
            output,
        );
        Some(())
    }
}
