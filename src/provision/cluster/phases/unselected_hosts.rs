//! Reads the state of hosts that `--limit` excludes, if a run starts voters or schedulers: the
//! excluded hosts may already run such services. The run never changes the excluded hosts.

use super::status::WithoutFailures;
use super::{connect, host_reports};
use crate::membership::QuorumState;
use crate::run::{HostRun, Run};
use crate::{HostSpec, Service, hostplan};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The hosts outside of `--limit` on which the cluster may run voters or schedulers.
#[derive(Default)]
pub(super) struct UnselectedHosts {
    /// The hosts of this cluster, and those that cannot be reached.
    pub hosts: Vec<HostRun>,
    /// The members of the quorum (the key-value store), as these hosts report them.
    pub quorum: QuorumState,
}

/// Connects to the excluded hosts that may run voters or schedulers. `known_quorum` is the quorum
/// as the selected hosts know it.
pub(super) async fn inspect(run: &mut Run, known_quorum: &QuorumState) -> UnselectedHosts {
    let others = candidates(run, known_quorum);
    if others.is_empty() {
        return UnselectedHosts::default();
    }
    // The functions below operate on `run.hosts`, so swap in the excluded hosts temporarily.
    let selected = std::mem::replace(&mut run.hosts, others);
    let observer = Arc::clone(&run.observer);
    run.observer = Arc::new(WithoutFailures(Arc::clone(&observer)));
    connect::inspect(run).await;
    let cluster = run.spec.name.clone();
    let is_ours = |host: &HostRun| {
        let found = host.facts.cluster.as_ref();
        host.failure.is_some() || found.is_some_and(|found| found.name == cluster)
    };
    run.hosts.retain(is_ours);
    let quorum = QuorumState::of(&host_reports::query_voters(run).await);
    run.observer = observer;
    let hosts = std::mem::replace(&mut run.hosts, selected);
    // Restore the host count, which `connect::inspect` has set to the number of excluded hosts.
    run.summary.hosts = run.hosts.len();
    UnselectedHosts { hosts, quorum }
}

/// Whether the files of a service are on the host.
pub(super) fn has_service(host: &HostRun, service: Service) -> bool {
    hostplan::installation_files(service).iter().any(|path| host.observed.paths.contains_key(path))
}

/// The excluded hosts that may run voters or schedulers. Empty if this run neither starts voters or
/// schedulers nor removes services.
fn candidates(run: &Run, known_quorum: &QuorumState) -> Vec<HostRun> {
    let will_install = |host: &HostRun, service| {
        host.failure.is_none() && host.spec.runs(service) && !has_service(host, service)
    };
    let starts = |service| run.hosts.iter().any(|host| will_install(host, service));
    if !run.prune && !starts(Service::Quorum) && !starts(Service::Scheduler) {
        return Vec::new();
    }
    let selected: BTreeSet<&str> = run.hosts.iter().map(|host| host.spec.name.as_str()).collect();
    let may_run = |host: &&HostSpec| match &run.spec.former_roles {
        Some(former) => {
            [&former.voters, &former.schedulers].iter().any(|hosts| hosts.contains(&host.name))
        }
        // Before the inventory had a group of voters, the masters may have been the voters.
        None => {
            known_quorum.members.is_empty()
                && host.runs(Service::Master)
                && !host.runs(Service::Quorum)
        }
    };
    let others = run.spec.hosts.iter().filter(|host| !selected.contains(host.name.as_str()));
    let host_run = |host: &HostSpec| {
        // With an empty set of services, the query covers the files of all services.
        HostRun::new(HostSpec { services: BTreeSet::new(), ..host.clone() })
    };
    others.filter(may_run).map(host_run).collect()
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::run::{RunError, RunOptions};
    use crate::{OperatorDir, RunEvent, RunObserver, resolve};
    use mesoform_inventory::{ExtraVars, Inventory};
    use mesoform_plan::{FileKind, PathState};
    use std::path::Path;
    use std::time::Duration;

    struct NoObserver;

    impl RunObserver for NoObserver {
        fn on_event(&self, _: RunEvent) {}
    }

    /// A run over `inventory`, restricted to the hosts in `limit` as by `--limit`.
    pub fn limited_run(inventory: &str, limit: &[&str]) -> Run {
        let file = Path::new("hosts.ini");
        let inventory = Inventory::parse(inventory, file, &ExtraVars::default()).unwrap();
        let spec = resolve(&inventory).unwrap();
        let dir = tempfile::tempdir().unwrap();
        // The folder does not exist, so its contents are created in memory.
        let operator_dir = OperatorDir::read(&dir.path().join("c"), &spec.name).unwrap();
        let limit = Some(limit.iter().map(|name| (*name).to_owned()).collect());
        let deadline = Duration::from_secs(1);
        let options = RunOptions { check: false, diff: false, forks: 1, limit, deadline };
        Run::new(spec, operator_dir, options, Arc::new(NoObserver))
    }

    /// Adds the files of services to a host.
    pub fn install(host: &mut HostRun, services: &[Service]) {
        for path in services.iter().flat_map(|service| hostplan::installation_files(*service)) {
            let (kind, user, group) = (FileKind::File, "root".to_owned(), "root".to_owned());
            let state = PathState {
                kind,
                user,
                group,
                mode: 0o644,
                sha256: None,
                target: None,
                text: None,
            };
            host.observed.paths.insert(path, state);
        }
    }

    fn queried_hosts(run: &Run) -> String {
        let hosts = candidates(run, &QuorumState::default());
        hosts.iter().map(|host| host.spec.name.as_str()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn excluded_hosts_are_queried_only_to_start_central_services_or_to_prune() {
        const MOVED: &str = "[masters]\nm1\nm2\n[zookeeper]\nm1\nz1\nz2\n[agents]\na1\n";
        assert_eq!(queried_hosts(&limited_run(MOVED, &["z1"])), "m1 m2");
        assert_eq!(queried_hosts(&limited_run(MOVED, &["z1", "m1"])), "m2");
        assert_eq!(queried_hosts(&limited_run(MOVED, &["a1"])), "");
        let mut installed = limited_run(MOVED, &["z1"]);
        install(&mut installed.hosts[0], &[Service::Quorum]);
        assert_eq!(queried_hosts(&installed), "");
        installed.hosts[0].failure = Some(RunError::Unreachable("timed out".into()));
        assert_eq!(queried_hosts(&installed), "");
        assert_eq!(queried_hosts(&installed.with_prune(true)), "m1 m2");
        assert_eq!(queried_hosts(&limited_run("[masters]\nm[1:3]\n", &["m3"])), "", "masters vote");
        let separate = "[masters]\nm1\nm2\n[quorum]\nq1\n";
        assert_eq!(queried_hosts(&limited_run(separate, &["q1"])), "m1 m2");
    }
}
