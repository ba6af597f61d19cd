//! The parts of the network that are in the kernel.

use crate::error::{OverlayError, Result};
use crate::topology::Topology;
use crate::{filter, netlink, offload, vxlan};
use mesoform_nftables::{Connection, Table};
use rtnetlink::Handle;

pub struct Network {
    pub kernel: Handle,
    /// The packet filter that this process has written last.
    filter: Option<Table>,
    /// The index of the VXLAN interface that this process has seen last.
    link: Option<u32>,
}

impl Network {
    pub fn connect() -> Result<Self> {
        Ok(Self { kernel: netlink::connect()?, filter: None, link: None })
    }

    /// Sets up the network, or repairs it. Packets continue to flow meanwhile.
    pub async fn apply(&mut self, topology: &Topology) -> Result<()> {
        let link = vxlan::find_or_create(&self.kernel, topology).await?;
        // The filter is in place before the interface opens its port.
        let table = filter::table(topology);
        let kernel = Connection::open().map_err(OverlayError::Filter)?;
        if self.filter.as_ref() != Some(&table) || !kernel.is_complete(&table) {
            kernel.write(&table).map_err(OverlayError::Filter)?;
            self.filter = Some(table);
        }
        if self.link.replace(link.header.index) != Some(link.header.index)
            && offload::has_faulty_card()
            && let Err(error) = offload::switch_off()
        {
            tracing::warn!(%error, "the checksum offload of the VXLAN interface cannot be switched off");
        }
        vxlan::update(&self.kernel, &link, topology).await
    }

    pub async fn remove(self) -> Result<()> {
        vxlan::remove(&self.kernel).await?;
        let remove = |kernel: Connection| kernel.remove(filter::TABLE);
        // A kernel without nftables has no table.
        Connection::open().map_or(Ok(()), remove).map_err(OverlayError::Filter)
    }
}
