//! Renders one boot document (user data) for several machines whose names and addresses are not
//! known yet.

use crate::cli::{NewHostRole, RenderArgs};
use anyhow::bail;
use mesoform_cluster::{ClusterSpec, HostSpec, NewHost, has_masters};
use mesoform_inventory::Inventory;

/// The roles of the unknown machines, from `--role` and `--count`.
#[derive(Debug, Clone, Copy)]
pub struct NewHosts {
    /// Number of masters; 0 if the machines are only agents.
    masters: u32,
    are_agents: bool,
}

impl NewHosts {
    pub fn of(args: &RenderArgs) -> Option<Self> {
        let has = |role| args.role.contains(&role);
        let masters = if has(NewHostRole::Master) { args.count } else { 0 };
        (!args.role.is_empty()).then(|| Self { masters, are_agents: has(NewHostRole::Agent) })
    }

    /// Name of the document.
    pub fn name(self) -> &'static str {
        if self.masters > 0 { "master" } else { "agent" }
    }

    /// Returns placeholder hosts for the machines, to be added to the inventory. If the machines
    /// are agents and the inventory has no master, adds a placeholder master: a cluster needs one.
    ///
    /// # Errors
    /// This number of masters is not possible, or the inventory has masters already.
    pub fn for_inventory(self, inventory: &Inventory) -> anyhow::Result<Vec<NewHost>> {
        if self.masters == 0 {
            let agent = NewHost { is_agent: true, ..NewHost::unknown(1) };
            let master = NewHost { is_master: true, ..NewHost::unknown(2) };
            return Ok(if has_masters(inventory) { vec![agent] } else { vec![agent, master] });
        }
        if has_masters(inventory) {
            bail!(
                "the inventory already has masters; add more of them to it, and run `mesoform up`"
            );
        }
        // By default, masters are voters of the quorum (the key-value store), which has an odd
        // number of voters, at most nine.
        if self.masters.is_multiple_of(2) || self.masters > 9 {
            bail!("--count is {} for masters; use one, three or five", self.masters);
        }
        let master = |number| NewHost {
            is_master: true,
            is_agent: self.are_agents,
            ..NewHost::unknown(number)
        };
        Ok((1..=self.masters).map(master).collect())
    }

    /// The host for which the shared document is rendered: the first of [`Self::for_inventory`].
    pub fn host(self, spec: &ClusterSpec) -> Option<&HostSpec> {
        spec.host(&NewHost::unknown(1).name)
    }
}
