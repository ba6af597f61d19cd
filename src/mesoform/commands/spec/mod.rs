//! From an inventory to a [`ClusterSpec`]. The steps are the methods of [`SpecBuilder`], in this
//! order:
//!
//! | step | method | file |
//! |---|---|---|
//! | read the inventory, and render its templates | `load` | `load.rs` |
//! | ask cloud providers for the machines of its hosts | `find_machines` | `machines.rs` |
//! | `up` only: create the missing machines | `create_machines` | `creation.rs` |
//! | add the machines' addresses, and resolve the cluster | `resolve`, `select` | |
//! | apply `--limit`; add users, keys and passwords | `select` | `scope.rs`, `login.rs` |
//!
//! [`Scope::of`] runs them for most commands.

mod creation;
pub mod load;
pub mod login;
pub mod machines;
mod scope;

pub use creation::{CreatedScope, CreationOptions, with_existing_machines};
pub use scope::Scope;

use crate::cli::InventoryOptions;
use anyhow::bail;
use machines::Machines;
use mesoform_api::agents::JoinedAgent;
use mesoform_cluster::{
    ClusterSpec, JoinOptions, NewHost, RunEvent, RunObserver, SpecErrors, check_keys,
    ignored_settings, joined_agent_lines, new_host_lines, resolve, resolve_hosts,
};
use mesoform_inventory::{Inventory, InventoryErrors, LoadOptions};
use mesoform_provider::counted_hosts;
use std::borrow::Cow;
use std::collections::BTreeSet;

impl Scope {
    /// The cluster and the selected hosts, for a command that connects to them.
    ///
    /// # Errors
    /// All errors in the inventory and the pattern, or the error of a provider.
    pub async fn of(
        options: &InventoryOptions,
        observer: &dyn RunObserver,
    ) -> anyhow::Result<Self> {
        SpecBuilder::load(&options.inventory, &options.extra_vars, observer)?
            .find_machines()
            .await?
            .report_missing_machines(observer)
            .select(options, observer)
    }
}

/// An inventory on its way to a [`ClusterSpec`].
pub struct SpecBuilder {
    load_options: LoadOptions,
    /// Without the addresses of `machines`.
    pub inventory: Inventory,
    /// `None` if no host has a provider, and before [`Self::find_machines`].
    pub machines: Option<Machines>,
    /// Agents that are not in the inventory, but count as further lines of it.
    pub joined_agents: Vec<JoinedAgent>,
    /// Empty before [`Self::with_joining_placeholders`].
    joining: JoinOptions,
}

impl SpecBuilder {
    fn new(load_options: LoadOptions, inventory: Inventory) -> Self {
        Self {
            load_options,
            inventory,
            machines: None,
            joined_agents: Vec::new(),
            joining: JoinOptions::default(),
        }
    }

    /// Lets the cluster describe the agents that may join with the lasting token.
    pub fn with_joining_placeholders(self) -> Self {
        let joining = resolve(&self.inventory).map(|spec| spec.options.joining);
        Self { joining: joining.unwrap_or_default(), ..self }
    }

    /// Loads the inventory of a cluster, and reports its notices.
    ///
    /// # Errors
    /// The inventory cannot be read. The error also has the mistakes in the cluster that its
    /// readable part describes.
    pub fn load(
        sources: &[String],
        extra_vars: &[String],
        observer: &dyn RunObserver,
    ) -> anyhow::Result<Self> {
        let load_options = load::load_options(sources, extra_vars)?;
        let inventory = load::load(&load_options)?
            .map_err(|(errors, part)| with_spec_errors(errors, part.as_deref(), observer))?;
        report_notices(&inventory, observer);
        Ok(Self::new(load_options, inventory))
    }

    /// Loads an inventory whose hosts need not form a cluster.
    ///
    /// # Errors
    /// The inventory cannot be read.
    pub fn load_hosts(sources: &[String], extra_vars: &[String]) -> anyhow::Result<Self> {
        let load_options = load::load_options(sources, extra_vars)?;
        let inventory = load::load(&load_options)?.map_err(|(errors, _)| errors)?;
        Ok(Self::new(load_options, inventory))
    }

    /// # Errors
    /// The inventory has mistakes, or a provider cannot be asked.
    pub async fn find_machines(self) -> anyhow::Result<Self> {
        Ok(Self { machines: Machines::find(&self.inventory).await?, ..self })
    }

    /// For commands that do not create the missing machines.
    pub fn report_missing_machines(self, observer: &dyn RunObserver) -> Self {
        self.machines.iter().for_each(|machines| machines.report_missing(observer));
        self
    }

    /// The cluster with these additional hosts, for a command that contacts no host.
    ///
    /// # Errors
    /// All mistakes in the cluster.
    pub fn resolve(
        &self,
        new_hosts: &[NewHost],
        observer: &dyn RunObserver,
    ) -> anyhow::Result<ClusterSpec> {
        let lines = self.address_lines() + &new_host_lines(&self.inventory, new_hosts);
        let inventory = self.inventory_with(&lines)?;
        let spec = resolve(&inventory)?;
        report_ignored_settings(&inventory, &spec, observer);
        Ok(spec)
    }

    /// The cluster with the hosts that `--limit` selects, and with all that their logins need.
    ///
    /// # Errors
    /// All mistakes in the cluster and the pattern.
    pub fn select(
        self,
        options: &InventoryOptions,
        observer: &dyn RunObserver,
    ) -> anyhow::Result<Scope> {
        let inventory = self.inventory_for_logins()?;
        let scope = select_in(&inventory, options)?;
        report_ignored_settings(&self.inventory, &scope.spec, observer);
        Ok(self.add_machines(scope))
    }

    /// All hosts of the cluster, for a command that only reads their state.
    ///
    /// # Errors
    /// Same as [`Self::select`].
    pub fn select_all(&self, options: &InventoryOptions) -> anyhow::Result<Scope> {
        let mut scope = select_in(&*self.inventory_for_logins()?, options)?.without_limit();
        self.put_host_keys(&mut scope.spec);
        Ok(scope)
    }

    /// Same as [`Self::select`], for the inventory of [`Self::load_hosts`].
    ///
    /// # Errors
    /// Connection variables or the pattern are not valid, or no host is selected.
    pub fn select_hosts(
        self,
        options: &InventoryOptions,
        observer: &dyn RunObserver,
    ) -> anyhow::Result<Scope> {
        let inventory = self.inventory_for_logins()?;
        report_notices(&inventory, observer);
        let mut spec = resolve_hosts(&inventory)?;
        login::apply_login_options(&mut spec, &inventory, &options.login)?;
        let limit = limit(&inventory, options)?;
        if spec.hosts.is_empty() || limit.as_ref().is_some_and(BTreeSet::is_empty) {
            bail!("no host is selected; `mesoform inventory --graph` lists all hosts");
        }
        Ok(self.add_machines(Scope { spec, machines: None, limit }))
    }

    /// The INI lines that the inventory's files lack: the hosts of `mesoform_count`, and the
    /// addresses of the machines.
    ///
    /// # Errors
    /// A `mesoform_count` is not valid.
    pub fn generated_lines(&self) -> anyhow::Result<String> {
        Ok(counted_hosts(&self.inventory)? + &self.address_lines())
    }

    fn address_lines(&self) -> String {
        let lines = self.machines.as_ref().map(|machines| machines.address_lines(&self.inventory));
        lines.unwrap_or_default()
    }

    /// The inventory with the addresses of the machines. A host without a machine has an address
    /// that leads nowhere.
    fn inventory_for_logins(&self) -> anyhow::Result<Cow<'_, Inventory>> {
        let lines = self.machines.as_ref().map(|found| found.inventory_lines(&self.inventory));
        self.inventory_with(&lines.unwrap_or_default())
    }

    /// Loads the inventory again with `lines` at its end, since templates may refer to them.
    fn inventory_with(&self, lines: &str) -> anyhow::Result<Cow<'_, Inventory>> {
        let joined =
            Vec::from_iter(self.joined_agents.iter().map(|it| (it.host.as_str(), it.address)));
        let lines = lines.to_owned() + &joined_agent_lines(&self.inventory, &self.joining, &joined);
        if lines.is_empty() {
            return Ok(Cow::Borrowed(&self.inventory));
        }
        let lines = counted_hosts(&self.inventory)? + &lines;
        let loaded = load::load_rendered(&self.load_options, &lines);
        Ok(Cow::Owned(loaded.map_err(|(errors, _)| errors)?))
    }

    fn add_machines(self, mut scope: Scope) -> Scope {
        self.put_host_keys(&mut scope.spec);
        Scope { machines: self.machines, ..scope }
    }

    fn put_host_keys(&self, spec: &mut ClusterSpec) {
        self.machines.iter().for_each(|machines| machines.put_host_keys(spec));
        for host in spec.hosts.iter_mut().filter(|host| host.has_joined) {
            let agent = self.joined_agents.iter().find(|agent| agent.host == host.name);
            host.connection.host_keys =
                Vec::from_iter(agent.and_then(|agent| agent.host_key.clone()));
            // The machine may belong to a thief of the token.
            (host.connection.password, host.connection.sudo_password) = (None, None);
        }
    }
}

/// The cluster of a complete inventory, with the login options and `--limit` of the command line.
pub fn select_in(inventory: &Inventory, options: &InventoryOptions) -> anyhow::Result<Scope> {
    let (mut spec, limit) = match (resolve(inventory), limit(inventory, options)) {
        (Ok(spec), Ok(limit)) => (spec, limit),
        (Err(spec_errors), Err(errors)) => bail!("{spec_errors}\n{errors}"),
        (Err(spec_errors), Ok(_)) => return Err(spec_errors.into()),
        (Ok(_), Err(errors)) => return Err(errors),
    };
    login::apply_login_options(&mut spec, inventory, &options.login)?;
    let is_selected = |name: &str| limit.as_ref().is_none_or(|limit| limit.contains(name));
    if !spec.hosts.iter().any(|host| is_selected(&host.name)) {
        bail!(
            "--limit selects no host of the cluster; `mesoform inventory --graph` lists all hosts"
        );
    }
    let spec_errors = check_keys(inventory, &spec, is_selected);
    if !spec_errors.errors.is_empty() {
        return Err(spec_errors.into());
    }
    Ok(Scope { spec, machines: None, limit })
}

fn limit(
    inventory: &Inventory,
    options: &InventoryOptions,
) -> anyhow::Result<Option<BTreeSet<String>>> {
    let selected = options.limit.as_ref().map(|pattern| inventory.select(pattern)).transpose()?;
    Ok(selected.map(|hosts| hosts.into_iter().collect()))
}

/// Adds the mistakes in the cluster of `readable_part` to the errors of its inventory.
fn with_spec_errors(
    errors: InventoryErrors,
    readable_part: Option<&Inventory>,
    observer: &dyn RunObserver,
) -> SpecErrors {
    let Some(inventory) = readable_part else { return SpecErrors::default().with(errors) };
    report_notices(inventory, observer);
    let spec_errors = match resolve(inventory) {
        Ok(spec) => {
            SpecErrors { notes: ignored_settings(inventory, &spec), ..SpecErrors::default() }
        }
        Err(spec_errors) => spec_errors,
    };
    spec_errors.with(errors)
}

fn report_notices(inventory: &Inventory, observer: &dyn RunObserver) {
    for notice in inventory.notices() {
        observer.on_event(RunEvent::Notice { message: notice.to_string() });
    }
}

fn report_ignored_settings(inventory: &Inventory, spec: &ClusterSpec, observer: &dyn RunObserver) {
    for message in ignored_settings(inventory, spec) {
        observer.on_event(RunEvent::Notice { message });
    }
}
