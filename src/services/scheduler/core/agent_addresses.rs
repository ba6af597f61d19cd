//! Instances follow their agent to a new address.

use super::{Core, Offer, Output};
use crate::model::Instance;
use std::collections::HashMap;
use std::sync::Arc;

impl Core {
    pub(super) fn follow_agent_addresses(&mut self, agents: &[Offer], output: &mut Output) {
        let addresses: HashMap<_, _> =
            agents.iter().filter_map(|it| Some((&it.agent_id, it.address.as_ref()?))).collect();
        let moved = self.state.app_instances().filter_map(|instance| {
            let address = *addresses.get(&instance.agent_id)?;
            (instance.address.as_ref() != Some(address))
                .then(|| (Instance::clone(instance), address))
        });
        for (mut instance, address) in moved.collect::<Vec<_>>() {
            let old = instance.address.replace(address.clone());
            // A task on the host's network has the address of the host.
            for own in instance.task_addresses.iter_mut().filter(|own| old.as_ref() == Some(&**own))
            {
                own.clone_from(address);
            }
            self.health.change_host(&instance.id, old.as_ref().unwrap_or(&instance.host), address);
            self.store_instance(Arc::new(instance), output);
        }
    }
}
