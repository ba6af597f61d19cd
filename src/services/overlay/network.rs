//! The parts of the network that are in the kernel.

use crate::error::{OverlayError, Result};
use crate::nftables::{self, Table};
use crate::topology::Topology;
use crate::{filter, netlink, vxlan};
use rtnetlink::Handle;

pub struct Network {
    pub kernel: Handle,
    /// The packet filter that this process has written last.
    filter: Option<Table>,
}

impl Network {
    pub fn connect() -> Result<Self> {
        Ok(Self { kernel: netlink::connect()?, filter: None })
    }

    /// Sets up the network, or repairs it. Packets continue to flow meanwhile.
    pub async fn apply(&mut self, topology: &Topology) -> Result<()> {
        let link = vxlan::find_or_create(&self.kernel, topology).await?;
        // The filter is in place before the interface opens its port.
        let table = filter::table(topology);
        let is_current = self.filter.as_ref() == Some(&table) && table.is_complete();
        if !is_current {
            table.write().map_err(OverlayError::Filter)?;
            self.filter = Some(table);
        }
        vxlan::update(&self.kernel, &link, topology).await
    }

    pub async fn remove(self) -> Result<()> {
        vxlan::remove(&self.kernel).await?;
        // A kernel that cannot list the table cannot have it either.
        match nftables::count_rules(filter::TABLE) {
            Ok(_) => nftables::remove_table(filter::TABLE).map_err(OverlayError::Filter),
            Err(_) => Ok(()),
        }
    }
}
