//! Writes the rules for the current tasks and hosts. All functions block.

use super::encryption;
use super::hosts::Hosts;
use super::listeners::Listeners;
use super::metadata::MetadataFilter;
use super::rules::{self, Closed};
use super::tasks::Tasks;
use crate::core::TaskKey;
use crate::disk::{self, Stored};
use crate::live_task::LiveTask;
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_endpoints::Table;
use mesoform_nftables::Connection;
use mesoform_settings::{AgentSettings, Launcher, PrivacySettings};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::watch;

/// A failover or an upgrade of the schedulers takes less.
const MAX_FEED_OUTAGE: Duration = Duration::from_secs(60);

#[derive(Clone, Default)]
pub struct Guard {
    /// `None`: this agent does not change the packet filter.
    state: Option<Arc<Mutex<State>>>,
    lacks_settings: bool,
    status: watch::Sender<Status>,
}

#[derive(Debug, Clone, Default)]
pub struct Status {
    /// Why the ports of private tasks do not answer exactly the cluster.
    pub problem: Option<Problem>,
    /// See [`Tasks::ports_to_close`].
    pub ports: Vec<(u16, String)>,
}

pub struct Update {
    /// The result of [`Guard::known_tasks`] from before `live` was listed.
    pub known: BTreeSet<TaskKey>,
    pub live: Vec<LiveTask>,
    pub table: Option<Arc<Table>>,
    pub is_new_table: bool,
    /// Why no scheduler sends changes of the table.
    pub feed_error: Option<String>,
    /// The time since the last update.
    pub elapsed: Duration,
}

/// `privacy.json`: what the agent needs to write the same rules after a restart without a scheduler.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct PrivacyFile {
    format: u32,
    hosts: BTreeMap<String, BTreeSet<IpAddr>>,
    /// Whether a task is private, by its short name, if that has changed since its launch.
    tasks: BTreeMap<String, bool>,
}

impl Stored for PrivacyFile {
    const FORMAT: u32 = 1;
}

struct State {
    settings: PrivacySettings,
    path: PathBuf,
    stored: PrivacyFile,
    tasks: Tasks,
    hosts: Hosts,
    central_hosts: BTreeMap<String, BTreeSet<IpAddr>>,
    listeners: Listeners,
    metadata: Option<MetadataFilter>,
    feed_outage: Option<(Duration, String)>,
    /// Stays open, since it protects the table.
    kernel: Option<Connection>,
    /// What this process has written last. `None`: nothing yet.
    written: Option<Option<mesoform_nftables::Table>>,
    /// Another program had changed these rules.
    has_repaired: bool,
}

impl Guard {
    pub fn new(settings: &AgentSettings, work_dir: &Path) -> Self {
        let state = settings.privacy.clone().map(|settings| {
            let path = work_dir.join("privacy.json");
            let stored = disk::read(&path).inspect_err(|error| tracing::warn!("{error}"));
            let stored: PrivacyFile = stored.ok().flatten().unwrap_or_default();
            Arc::new(Mutex::new(State {
                metadata: MetadataFilter::of(&settings),
                settings,
                path,
                tasks: Tasks::new(stored.tasks.clone()),
                hosts: Hosts::new(stored.hosts.clone()),
                stored,
                central_hosts: BTreeMap::new(),
                listeners: Listeners::default(),
                feed_outage: None,
                kernel: None,
                written: None,
                has_repaired: false,
            }))
        });
        let lacks_settings = state.is_none() && settings.launcher == Launcher::Systemd;
        Self { state, lacks_settings, status: watch::Sender::default() }
    }

    /// Does not block.
    pub fn status(&self) -> Status {
        self.status.borrow().clone()
    }

    /// Protects the ports of a task that is about to start.
    ///
    /// # Errors
    /// Why it must not start, as a message for users.
    pub fn admit(&self, task: LiveTask) -> Result<(), String> {
        if self.state.is_some() {
            encryption::wait(&task)?;
        }
        self.lock().map_or(Ok(()), |mut state| state.close_metadata())?;
        self.close_if_private(task);
        Ok(())
    }

    fn close_if_private(&self, task: LiveTask) {
        if !task.is_private {
            return;
        }
        if self.lacks_settings {
            self.report(Some(problem(
                "the ports of private apps are open, since agent.yml lacks `privacy`",
                "copy this key from the built-in template to your own, and run `mesoform up`",
            )));
        }
        let Some(mut state) = self.lock() else { return };
        state.tasks.add(task);
        self.report(state.enforce());
    }

    pub(super) fn known_tasks(&self) -> BTreeSet<TaskKey> {
        self.lock().map(|state| state.tasks.keys()).unwrap_or_default()
    }

    pub(super) fn set_central_host(&self, name: String, addresses: BTreeSet<IpAddr>) {
        if let Some(mut state) = self.lock() {
            state.central_hosts.insert(name, addresses);
        }
    }

    /// Returns whether the rules were restored since the last update.
    pub(super) fn update(&self, update: Update) -> bool {
        let Some(mut state) = self.lock() else { return false };
        let State { tasks, hosts, listeners, feed_outage, .. } = &mut *state;
        encryption::announce(&update.live);
        tasks.replace(&update.known, update.live);
        if let Some(table) = &update.table {
            tasks.follow(table, update.is_new_table);
            if update.feed_error.is_none() {
                hosts.follow(table, update.elapsed);
            }
        }
        tasks.add_ports(listeners.of(tasks.private_in_host_network()));
        let outage = feed_outage.take().map_or(Duration::ZERO, |(time, _)| time + update.elapsed);
        *feed_outage = update.feed_error.map(|error| (outage, error));
        let cure = "the host needs nftables with the family inet";
        let open_metadata = state.close_metadata().err().map(|cause| problem(cause, cure));
        self.report(state.enforce().or(open_metadata));
        self.status.send_modify(|status| status.ports = state.tasks.ports_to_close());
        state.save();
        std::mem::take(&mut state.has_repaired)
    }

    fn lock(&self) -> Option<MutexGuard<'_, State>> {
        Some(self.state.as_ref()?.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn report(&self, problem: Option<Problem>) {
        if let Some(problem) = problem.as_ref().filter(|_| self.status.borrow().problem.is_none()) {
            tracing::warn!("{}; {}", problem.cause, problem.cure);
        }
        self.status.send_modify(|status| status.problem = problem);
    }
}

fn problem(cause: impl AsRef<str>, cure: &str) -> Problem {
    Problem::new(Kind::AgentReport, "privacy", cause, cure)
}

impl State {
    fn close_metadata(&mut self) -> Result<(), String> {
        self.metadata.as_mut().map_or(Ok(()), MetadataFilter::enforce).map_err(|error| {
            format!("tasks could read the token in this host's user data, since the kernel refuses the rules against that ({error})")
        })
    }

    /// Returns the problem for the operator, if there is one.
    fn enforce(&mut self) -> Option<Problem> {
        let (ports, containers) = self.tasks.private_endpoints();
        let table = (!ports.is_empty() || !containers.is_empty()).then(|| {
            let mut spared = mesoform_nftables::ssh::ssh_ports();
            spared.extend(&self.settings.spared_ports);
            let central = self.central_hosts.values().flatten().copied();
            let hosts = self.hosts.addresses().chain(central).collect();
            let networks = &self.settings.trusted_networks;
            let interfaces = mesoform_endpoints::container_interfaces();
            rules::table(&Closed { ports, spared, containers, hosts, networks, interfaces })
        });
        let is_needed = table.is_some();
        match (self.write(table), &self.feed_outage) {
            _ if !is_needed => None,
            (Err(error), _) => Some(problem(
                format!(
                    "the ports of private apps are open, since the kernel refuses the rules for them ({error})"
                ),
                "the host needs nftables with the family inet, and connection tracking",
            )),
            (Ok(()), Some((time, error))) if *time > MAX_FEED_OUTAGE => Some(Problem::new(
                Kind::Agent,
                "privacy",
                format!(
                    "it does not learn which apps are private, and which hosts may reach them ({})",
                    error.replace("; ", ", ")
                ),
                "check that this host reaches the port of the schedulers",
            )),
            (Ok(()), _) => None,
        }
    }

    fn write(&mut self, table: Option<mesoform_nftables::Table>) -> io::Result<()> {
        let kernel = match &self.kernel {
            Some(kernel) => kernel,
            None => self.kernel.insert(Connection::open()?),
        };
        let is_complete = table.as_ref().is_none_or(|table| kernel.is_complete(table));
        if self.written.as_ref() != Some(&table) || !is_complete {
            match &table {
                Some(table) => kernel.write_protected(table)?,
                None if kernel.count_rules(rules::TABLE)? == 0 => {}
                None => kernel.remove(rules::TABLE)?,
            }
            self.has_repaired |= self.written.as_ref() == Some(&table);
            self.written = Some(table);
        }
        Ok(())
    }

    /// After a failure, the next update tries again. The agent reports a full disk elsewhere.
    fn save(&mut self) {
        let (hosts, tasks) = (self.hosts.by_name(), self.tasks.changed());
        let file = PrivacyFile { format: PrivacyFile::FORMAT, hosts, tasks };
        if file != self.stored && disk::write_durably(&self.path, &file).is_ok() {
            self.stored = file;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One task has become private after its launch.
    #[test]
    fn privacy_file_of_release_b3d44e54_is_read_whole() {
        let path =
            Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/b3d44e54/privacy.json");
        let file: PrivacyFile = disk::read(&path).unwrap().unwrap();
        assert!(file.hosts["h1"].contains(&IpAddr::from([10, 77, 0, 11])), "{file:?}");
        assert_eq!(Vec::from_iter(file.tasks.values()), [&true]);
        assert_eq!(serde_json::to_vec(&file).unwrap(), std::fs::read(path).unwrap());
    }

    #[test]
    fn privacy_file_of_release_456984a7_is_read_whole() {
        let path =
            Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/456984a7/privacy.json");
        let file: PrivacyFile = disk::read(&path).unwrap().unwrap();
        assert_eq!(serde_json::to_vec(&file).unwrap(), std::fs::read(path).unwrap());
    }
}
