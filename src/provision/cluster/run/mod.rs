//! The state of one command's run, and helpers that execute its phases on the hosts in parallel.

mod change_counter;
mod host;
mod interrupted;
mod staging;
mod summary;

pub(crate) use crate::run_error::RunError;
use change_counter::ChangeCounter;
pub(crate) use host::{HostRun, event_reporter};
pub use staging::{HostCount, Staging};
pub use summary::RunSummary;

use crate::artifact::find_artifact;
use crate::membership::MembershipChange;
use crate::network::{Need, Prober, needs_of};
use crate::{ClusterSpec, EtcdFiles, OperatorDir, RunEvent, RunObserver};
use futures::StreamExt;
use futures::future::LocalBoxFuture;
use mesoform_artifact::{Artifact, ExplicitBinaries, SearchScope};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Options of the command line.
#[derive(Debug, Clone)]
pub struct RunOptions {
    /// Only report the changes.
    pub check: bool,
    /// Show diffs of files.
    pub diff: bool,
    /// Maximum number of hosts that are processed at the same time.
    pub forks: usize,
    /// The hosts that may be changed; `None` for all.
    pub limit: Option<BTreeSet<String>>,
    /// Time limit for each group of units to start, and for the cluster to become healthy.
    pub deadline: Duration,
}

impl Default for RunOptions {
    /// For commands without these options.
    fn default() -> Self {
        let deadline = Duration::from_secs(120);
        Self { check: false, diff: false, forks: 32, limit: None, deadline }
    }
}

/// Results of the search for binaries, by architecture.
#[derive(Clone, Default)]
pub struct FoundBinaries(pub(crate) BTreeMap<String, Result<Artifact, RunError>>);

/// A run of a command: its hosts, their state, and the results so far.
pub struct Run {
    pub spec: ClusterSpec,
    pub(crate) options: RunOptions,
    pub(crate) observer: Arc<dyn RunObserver>,
    pub(crate) operator_dir: OperatorDir,
    pub(crate) hosts: Vec<HostRun>,
    pub(crate) summary: RunSummary,
    /// Identifies this run on the hosts.
    pub(crate) id: String,
    /// Remove services and voters that are not in the inventory.
    pub(crate) prune: bool,
    pub(crate) staging: Staging,
    /// How long `up` waits for hosts that do not answer yet.
    pub ssh_wait: Duration,
    /// Remove agents even if they have persistent volumes.
    pub(crate) deletes_volumes: bool,
    /// `down` deletes the certificates even if it keeps the data.
    pub(crate) deletes_certificates: bool,
    /// Stop voters even if the quorum loses its majority.
    pub(crate) allows_majority_loss: bool,
    /// The inventory's voters that are not among `hosts`, once they were asked for their state.
    pub(crate) excluded_voters: Option<Vec<HostRun>>,
    /// Descriptions of services that an upgrade moves to other hosts, because the inventory has
    /// groups that mesoform's first release ignored.
    pub role_moves: Vec<String>,
    /// Whether the services in `role_moves` may move.
    pub(crate) accepts_role_moves: bool,
    /// Files for an external etcd.
    pub(crate) etcd: Option<EtcdFiles>,
    /// Pending changes of the Raft members of the quorum (the key-value store).
    pub(crate) membership_changes: Vec<MembershipChange>,
    /// Hosts that this run may have drained. If the run ends early, its error message names them.
    pub(crate) drained: Vec<String>,
    /// Counts the changes that are reported to `observer`.
    changes: Arc<ChangeCounter>,
    /// Name and title of the current phase.
    current_phase: Option<(&'static str, &'static str)>,
    /// The binaries that were found so far. A later run of the same command can start with them.
    pub artifacts: FoundBinaries,
    /// Binaries that are used without a search, such as those of `--binary`.
    binaries: ExplicitBinaries,
    /// The settings that the hosts had last received before this run. `up` and `status` read them.
    pub applied: Option<crate::AppliedSettings>,
    /// Set for `mesoform rotate`: the hosts that it may miss.
    pub rotation_without: Option<BTreeSet<String>>,
}

impl Run {
    /// Creates a run over the hosts of `spec`, restricted by `options.limit`.
    pub fn new(
        spec: ClusterSpec,
        operator_dir: OperatorDir,
        options: RunOptions,
        observer: Arc<dyn RunObserver>,
    ) -> Self {
        let changes = Arc::new(ChangeCounter::new(observer));
        let is_selected = |name: &String| options.limit.as_ref().is_none_or(|l| l.contains(name));
        let hosts = spec.hosts.iter().filter(|h| is_selected(&h.name)).cloned().map(HostRun::new);
        Self {
            hosts: hosts.collect(),
            summary: RunSummary::default(),
            id: format!(
                "{}-{:08x}",
                jiff::ZonedDateTime::now().strftime("%Y%m%d-%H%M%S"),
                rand::random::<u32>()
            ),
            prune: false,
            staging: Staging::default(),
            ssh_wait: Duration::ZERO,
            deletes_volumes: false,
            deletes_certificates: false,
            allows_majority_loss: false,
            excluded_voters: None,
            role_moves: Vec::new(),
            accepts_role_moves: false,
            etcd: None,
            membership_changes: Vec::new(),
            drained: Vec::new(),
            applied: None,
            rotation_without: None,
            artifacts: FoundBinaries::default(),
            binaries: ExplicitBinaries::default(),
            spec,
            options,
            observer: Arc::clone(&changes) as Arc<dyn RunObserver>,
            changes,
            current_phase: None,
            operator_dir,
        }
    }

    /// Sets whether to remove services and voters that are not in the inventory.
    #[must_use]
    pub fn with_prune(self, prune: bool) -> Self {
        Self { prune, ..self }
    }

    /// Sets how many hosts `up` changes at a time, and how many may fail.
    #[must_use]
    pub fn with_staging(self, staging: Staging) -> Self {
        Self { staging, ..self }
    }

    /// Sets whether persistent volumes may be deleted with their agents.
    #[must_use]
    pub fn with_volume_deletion(self, deletes_volumes: bool) -> Self {
        Self { deletes_volumes, ..self }
    }

    #[must_use]
    pub fn with_certificate_deletion(self, deletes_certificates: bool) -> Self {
        Self { deletes_certificates, ..self }
    }

    /// Sets whether voters may be stopped even if the quorum loses its majority.
    #[must_use]
    pub fn with_majority_loss(self, allows_majority_loss: bool) -> Self {
        Self { allows_majority_loss, ..self }
    }

    /// Sets whether voters and schedulers may move to other hosts; see [`Self::role_moves`].
    #[must_use]
    pub fn with_role_moves(self, accepts_role_moves: bool) -> Self {
        Self { accepts_role_moves, ..self }
    }

    /// Uses these binaries for the hosts, if there are any.
    #[must_use]
    pub fn with_binaries(self, binaries: ExplicitBinaries) -> Self {
        Self { binaries, ..self }
    }

    /// Uses the id of an earlier run, so that this run can take over that run's locks.
    #[must_use]
    pub fn with_id(self, id: &str) -> Self {
        Self { id: id.to_owned(), ..self }
    }

    /// Identifies this run on the hosts.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// User and machine, which other runs show as the owner of the hosts' locks.
    pub(crate) fn owner() -> String {
        let user = std::env::var("USER").unwrap_or_else(|_| "someone".into());
        format!("{user}@{} (pid {})", mesoform_platform::host_name(), std::process::id())
    }

    /// The binary for hosts with this machine's architecture; `None` if it would have to be built
    /// or downloaded. Most hosts have this architecture, but a host's architecture is unknown
    /// until the host is first queried.
    pub(crate) async fn local_artifact(&mut self) -> Option<Artifact> {
        let arch = std::env::consts::ARCH;
        if let Some(cached) = self.artifacts.0.get(arch) {
            return cached.clone().ok();
        }
        let found = self.search_local_artifact().await?;
        self.cache_artifact(arch, Ok(found)).ok()
    }

    /// Searches for the binary that [`Self::local_artifact`] returns. The future does not borrow
    /// the run, so it can run while the connections are opened.
    pub(crate) fn search_local_artifact(&self) -> impl Future<Output = Option<Artifact>> + use<> {
        let (binaries, observer) = (self.binaries.clone(), Arc::clone(&self.observer));
        let (arch, url, scope) = (std::env::consts::ARCH, None, SearchScope::Local);
        let cached = self.artifacts.0.get(arch).cloned();
        async move {
            if let Some(cached) = cached {
                return cached.ok();
            }
            find_artifact(arch, &binaries, url, scope, &*observer).await.ok()
        }
    }

    /// Keeps the result of [`Self::search_local_artifact`] for hosts that need it.
    pub(crate) fn keep_local_artifact(&mut self, found: Artifact) {
        drop(self.cache_artifact(std::env::consts::ARCH, Ok(found)));
    }

    /// The binary for hosts of `arch`. Searched once per run.
    pub(crate) async fn artifact(&mut self, arch: &str) -> Result<Artifact, RunError> {
        if let Some(cached) = self.artifacts.0.get(arch) {
            return cached.clone();
        }
        let url = self.spec.options.artifact_url.as_ref();
        let found =
            find_artifact(arch, &self.binaries, url, SearchScope::Build, &*self.observer).await;
        self.cache_artifact(arch, found.map_err(|e| RunError::Refused(e.to_string())))
    }

    fn cache_artifact(
        &mut self,
        arch: &str,
        found: Result<Artifact, RunError>,
    ) -> Result<Artifact, RunError> {
        self.artifacts.0.insert(arch.to_owned(), found.clone());
        found
    }

    /// Whether the run includes the host `name`, and it has not failed.
    pub(crate) fn is_reachable(&self, name: &str) -> bool {
        self.hosts.iter().any(|host| host.spec.name == name && host.failure.is_none())
    }

    /// Tests the network from the hosts that have not failed. It does not borrow the run.
    pub(crate) fn prober(&self) -> Prober {
        let hosts = self.hosts.iter().filter(|host| host.failure.is_none());
        let connections =
            hosts.filter_map(|host| Some((host.spec.name.clone(), host.connection.clone()?)));
        Prober { connections: connections.collect(), forks: self.options.forks }
    }

    /// The connections that the hosts of the batch need, except those to hosts that have failed.
    pub(crate) fn needed_connections(&self) -> Vec<Need> {
        let (usable, failed): (Vec<_>, Vec<_>) =
            self.hosts.iter().partition(|host| host.failure.is_none());
        let failed: BTreeSet<&String> = failed.into_iter().map(|host| &host.spec.name).collect();
        let needs = usable
            .into_iter()
            .filter(|host| host.in_batch)
            .flat_map(|host| needs_of(&self.spec, &host.spec));
        needs.filter(|need| !failed.contains(&need.target)).collect()
    }

    /// Limits changes to the hosts with these names; see [`HostRun::in_batch`].
    pub(crate) fn select_batch(&mut self, is_wanted: impl Fn(&str) -> bool) {
        self.hosts.iter_mut().for_each(|host| host.in_batch = is_wanted(&host.spec.name));
    }

    /// Returns the failures of hosts, and lets the run continue: it uses these hosts again, unless they are unreachable.
    pub(crate) fn take_failures(&mut self) -> BTreeMap<String, RunError> {
        let mut failures = BTreeMap::new();
        for host in &mut self.hosts {
            let name = &host.spec.name;
            let Some(error) =
                host.failure.clone().filter(|_| !self.summary.unreachable.contains(name))
            else {
                continue;
            };
            match error {
                RunError::Unreachable(_) => self.summary.unreachable.push(name.clone()),
                _ => host.failure = None,
            }
            failures.insert(name.clone(), error);
        }
        failures
    }

    /// Runs `work` on all hosts that have not failed, `forks` at a time. Reports and records
    /// errors.
    pub(crate) async fn for_each_host<F>(&mut self, work: F)
    where
        F: for<'h> Fn(&'h mut HostRun) -> LocalBoxFuture<'h, Result<(), RunError>>,
    {
        let observer = Arc::clone(&self.observer);
        let work = &work;
        futures::stream::iter(self.hosts.iter_mut().filter(|host| host.failure.is_none()))
            .for_each_concurrent(self.options.forks, |host| {
                let observer = Arc::clone(&observer);
                async move {
                    if let Err(error) = work(host).await {
                        host.fail(error, &*observer);
                    }
                }
            })
            .await;
    }

    /// Runs a phase and reports its duration. `name` is part of the JSON events, and cannot change.
    pub(crate) async fn phase<T>(
        &mut self,
        name: &'static str,
        title: &'static str,
        work: impl AsyncFnOnce(&mut Self) -> Result<T, RunError>,
    ) -> Result<T, RunError> {
        self.observer.on_event(RunEvent::Phase { phase: name, title });
        let begin = Instant::now();
        self.current_phase = Some((name, title));
        // An error ends the run, so the phase need not be reset then.
        let result = work(self).await?;
        self.current_phase = None;
        let millis = crate::progress::millis(begin.elapsed());
        self.summary.phases.push((name, title, millis));
        self.observer.on_event(RunEvent::PhaseDone { phase: name, title, millis });
        Ok(result)
    }

    /// Runs `work` without emitting phase events. While it runs, [`Self::interruption_message`] describes `phase`.
    pub(crate) async fn describe_interruptions_as<T>(
        &mut self,
        phase: &'static str,
        work: impl AsyncFnOnce(&mut Self) -> T,
    ) -> T {
        let outer = self.current_phase;
        self.current_phase = Some((phase, outer.map_or("", |(_, title)| title)));
        let result = work(self).await;
        self.current_phase = outer;
        result
    }

    /// Returns the summary. With `--check`, it counts the changes that would be made.
    ///
    /// # Errors
    /// A host has failed.
    pub(crate) fn end(&mut self) -> Result<RunSummary, RunError> {
        if self.rotation_without.is_some() {
            self.check_reachable_hosts()?;
        } else {
            self.check_hosts()?;
        }
        self.summary.changed = self.changes.count();
        Ok(self.summary.clone())
    }

    /// Fails if a host has failed, except for unreachable hosts that the run ignores.
    pub(crate) fn check_reachable_hosts(&self) -> Result<(), RunError> {
        let is_counted = |h: &&HostRun| !self.summary.unreachable.contains(&h.spec.name);
        Self::check(self.hosts.iter().filter(is_counted))
    }

    /// Fails if a host has failed.
    pub(crate) fn check_hosts(&self) -> Result<(), RunError> {
        Self::check(self.hosts.iter())
    }

    fn check<'h>(hosts: impl Iterator<Item = &'h HostRun>) -> Result<(), RunError> {
        let errors = hosts.filter_map(|host| host.failure.as_ref());
        RunError::of_hosts(errors).map_or(Ok(()), Err)
    }
}
