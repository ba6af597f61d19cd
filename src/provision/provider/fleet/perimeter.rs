//! Decides whether the machines of a cluster get a private network and a firewall.

use super::{Fleet, FleetMachines};
use crate::perimeter::open_ports;
use crate::{FleetError, Perimeter, Protection, ProviderKind};
use mesoform_cluster::{RunEvent, RunObserver};

impl Fleet {
    /// Creates or updates both, and reports the changes. Returns whether new machines join them. A cluster whose
    /// machines are outside keeps its addresses.
    ///
    /// # Errors
    /// The provider refuses, or the cluster has hosts that cannot join its network.
    pub async fn protect(
        &self,
        found: &FleetMachines,
        is_check: bool,
        observer: &dyn RunObserver,
    ) -> Result<bool, FleetError> {
        let Some(account) = self.accounts.iter().find(|it| it.kind == ProviderKind::Hetzner) else {
            return Ok(false);
        };
        let machines: Vec<_> = found.devices().map(|(_, device)| device).collect();
        let is_new = machines.is_empty();
        if account.orders.iter().any(|order| order.is_public)
            || !is_new && !machines.iter().any(|device| device.labels.is_inside)
        {
            return Ok(false);
        }
        let stored_id = self.file.read()?.id;
        let perimeter = Perimeter {
            cluster: self.spec.name.clone(),
            cluster_id: machines.first().map_or(stored_id, |it| it.labels.cluster_id.clone()),
            locations: account.orders.iter().map(|order| order.device.location.clone()).collect(),
            open_ports: open_ports(&self.spec),
            trusted_networks: self.spec.options.privacy.trusted_networks.clone(),
            machines: machines.iter().map(|device| device.id.clone()).collect(),
        };
        let is_elsewhere = |name: &&String| account.orders.iter().all(|order| order.host != **name);
        let protection = match self.spec.hosts.iter().map(|host| &host.name).find(is_elsewhere) {
            Some(host) => {
                Protection::Impossible(format!("{host} is not a server of the same project"))
            }
            None => account.provider.protect(&perimeter, is_check).await?,
        };
        match protection {
            Protection::Unsupported => Ok(false),
            Protection::Impossible(cause) if is_new => {
                let message = format!(
                    "the servers get no private network and no firewall, since {cause}: the hosts talk over \
                     the internet, where the ports of public apps are open; mesoform_network=public ends this note"
                );
                observer.on_event(RunEvent::Notice { message });
                Ok(false)
            }
            Protection::Impossible(cause) => Err(FleetError::OutsidePerimeter { cause }),
            Protection::Active(changes) => {
                for change in changes {
                    let host = account.kind.service().to_owned();
                    observer.on_event(RunEvent::Change { host, change, diff: None });
                }
                Ok(true)
            }
        }
    }

    /// Deletes the network, the firewall and the placement group, unless a machine is left.
    pub(super) async fn delete_unused_perimeters(&self) -> Result<(), FleetError> {
        let id = self.file.read()?.id;
        for account in self.accounts.iter().filter(|it| it.kind == ProviderKind::Hetzner) {
            if !id.is_empty() && account.devices(&self.spec.name, &id).await?.is_empty() {
                account.provider.delete_perimeter(&id).await?;
            }
        }
        Ok(())
    }
}
