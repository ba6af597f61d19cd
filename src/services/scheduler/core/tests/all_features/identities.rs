//! The rules for the addresses of services, and for the host names of their instances.

use crate::core::State;
use crate::core::tests::simulation::Simulation;
use crate::model::AppId;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// What earlier checks have seen since the last restore.
#[derive(Default)]
pub struct Identities {
    addresses: BTreeMap<AppId, Ipv4Addr>,
    /// By the lineage of the instance's volumes.
    numbers: BTreeMap<String, usize>,
}

impl Identities {
    /// The error has the broken rule.
    pub fn check(
        &mut self,
        cluster: &Simulation,
        state: &State,
    ) -> Result<(), (&'static str, AppId)> {
        for app in state.apps.values().filter(|it| it.has_group_names()) {
            let require = |is_kept: bool, rule| is_kept.then_some(()).ok_or((rule, app.id.clone()));
            if let Some(address) = state.service_address(app).map(|it| it.address) {
                require(
                    *self.addresses.entry(app.id.clone()).or_insert(address) == address,
                    "the address of a service changes",
                )?;
                require(
                    self.addresses.values().filter(|it| **it == address).count() == 1,
                    "an address passes to another app",
                )?;
            } else {
                require(!self.addresses.contains_key(&app.id), "a service loses its address")?;
            }
            for (_, task) in cluster.first_tasks(&app.id) {
                let Some(number) = task.instance.number else {
                    return require(false, "an instance has no host name");
                };
                let first =
                    *self.numbers.entry(task.instance.id.lineage().to_owned()).or_insert(number);
                require(!app.is_resident() || first == number, "a volume gets another host name")?;
            }
        }
        Ok(())
    }
}
