//! The line with the current leaders.

use mesoform_cluster::report::{HostReport, ServiceReport, View};
use mesoform_cluster::{ClusterSpec, Health, HostSpec, Reports, Service};

/// For example `quorum: m1 leads   master: m2 leads   scheduler: m1 leads   agents: 3 of 3`.
pub fn line(spec: &ClusterSpec, health: &Health, reports: &Reports) -> String {
    let agents = match health.leading_master {
        Some(_) => format!("{} of {}", health.agents_registered, health.agents_wanted),
        None => agents_without_master(reports),
    };
    let leader = |service, leader: &Option<String>| leader_text(spec, reports, service, leader);
    format!(
        "quorum: {}   master: {}   scheduler: {}   agents: {agents}",
        leader(Service::Quorum, &health.quorum_leader),
        leader(Service::Master, &health.leading_master),
        leader(Service::Scheduler, &health.leading_scheduler),
    )
}

fn leader_text(
    spec: &ClusterSpec,
    reports: &Reports,
    service: Service,
    leader: &Option<String>,
) -> String {
    let queried = |host: &HostSpec| reports.contains_key(&host.name);
    let answered = |host: &HostSpec| matches!(reports.get(&host.name), Some(Ok(r)) if can_be_queried(r, service));
    let leader = leader.clone().or_else(|| leader_reported_by_followers(spec, reports, service));
    match (&leading(reports, service)[..], leader) {
        (several @ [_, _, ..], _) => format!("{} lead", several.join(", ")),
        (_, Some(host)) => format!("{host} leads"),
        // An external etcd runs on no host of the cluster. Its state comes from the hosts of
        // masters and schedulers.
        _ if service == Service::Quorum && spec.etcd.is_some() => {
            let is_client =
                |host: &&HostSpec| host.runs(Service::Master) || host.runs(Service::Scheduler);
            match spec.hosts.iter().filter(is_client).any(queried) {
                true => "leader unknown".to_owned(),
                false => "not asked".to_owned(),
            }
        }
        _ if !spec.hosts_with(service).any(queried) => "not asked".to_owned(),
        _ if spec.hosts_with(service).all(answered) => "no leader elected".to_owned(),
        _ => "leader unknown".to_owned(),
    }
}

/// Whether the service can be reached at its configured address. A service that still listens on
/// its old address cannot be reached, but may be the leader.
fn can_be_queried(report: &HostReport, service: Service) -> bool {
    report.services.get(&service).is_none_or(|service_report| !service_report.is_on_old_address())
}

fn views(reports: &Reports, service: Service) -> impl Iterator<Item = (&str, &View)> {
    reports.iter().filter_map(move |(host, report)| {
        let service_report: &ServiceReport = report.as_ref().ok()?.services.get(&service)?;
        Some((host.as_str(), service_report.view.as_ref()?))
    })
}

/// Hosts whose `service` reports that it leads. There can be several if the voters have formed two
/// separate quorums (key-value stores).
fn leading(reports: &Reports, service: Service) -> Vec<&str> {
    let leads = |view: &View| match view {
        View::Quorum(view) => view.leader_id != 0 && view.leader_id == view.member_id,
        View::Master(view) => view.leading,
        View::Scheduler(view) => view.leading,
        View::Agent(_) | View::Follower(_) | View::Overlay => false,
    };
    views(reports, service).filter(|(_, view)| leads(view)).map(|(host, _)| host).collect()
}

/// The leader of `service` according to its followers, if the leader's host was not queried.
fn leader_reported_by_followers(
    spec: &ClusterSpec,
    reports: &Reports,
    service: Service,
) -> Option<String> {
    let queried = |host: &str| reports.contains_key(host);
    let by_hostname = |hostname: &str| {
        let host = spec.hosts.iter().find(|host| host.hostname == hostname);
        host.map_or_else(|| hostname.to_owned(), |host| host.name.clone())
    };
    let known_leader = |view: &View| match view {
        View::Quorum(view) => {
            let leader = view.raft_members.iter().find(|member| member.id == view.leader_id)?;
            Some(leader.name.clone())
        }
        View::Master(view) => view.leader.as_ref().map(|leader| by_hostname(&leader.host)),
        View::Scheduler(view) => view.leader.as_ref().map(|leader| by_hostname(&leader.host)),
        View::Agent(_) | View::Follower(_) | View::Overlay => None,
    };
    views(reports, service).find_map(|(_, view)| known_leader(view).filter(|host| !queried(host)))
}

/// The text about agents if the leading master did not answer. Counts the agents that say they are registered.
fn agents_without_master(reports: &Reports) -> String {
    let all = || views(reports, Service::Agent);
    let registered = |view: &View| matches!(view, View::Agent(view) if view.status.registered);
    match all().count() {
        0 => "not known".to_owned(),
        queried => {
            format!("{} of {queried} that answered", all().filter(|(_, v)| registered(v)).count())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_cluster::membership::RaftMember;
    use mesoform_cluster::report::{
        AgentStatus, AgentView, EtcdView, Leader, MasterStatus, QuorumView, SchedulerStatus,
    };
    use mesoform_cluster::resolve;
    use mesoform_inventory::{ExtraVars, Inventory};
    use std::path::Path;

    fn spec() -> ClusterSpec {
        spec_with("")
    }

    fn spec_with(variables: &str) -> ClusterSpec {
        let text = format!("[masters]\nm1\nm2\nm3\n[agents]\nm1\na1\n[all:vars]\n{variables}");
        let inventory = Inventory::parse(&text, Path::new("h.ini"), &ExtraVars::default()).unwrap();
        resolve(&inventory).unwrap()
    }

    fn report(views: Vec<View>) -> HostReport {
        let service = |view: &View| match view {
            View::Quorum(_) => Service::Quorum,
            View::Master(_) => Service::Master,
            View::Scheduler(_) => Service::Scheduler,
            View::Agent(_) => Service::Agent,
            View::Follower(_) => Service::Dns,
            View::Overlay => Service::Overlay,
        };
        let service_report = |view| ServiceReport {
            active: "active".into(),
            view: Some(view),
            ..ServiceReport::default()
        };
        let services =
            views.into_iter().map(|view| (service(&view), service_report(view))).collect();
        HostReport { services, ..HostReport::default() }
    }

    /// A host whose services do not lead, and name m2 as the leader.
    fn standby() -> HostReport {
        let leader = Some(Leader { host: "m2".into(), http: "m2:1".into(), ..Leader::default() });
        let raft_members = vec![RaftMember { id: 2, name: "m2".into(), ..RaftMember::default() }];
        report(vec![
            View::Quorum(QuorumView {
                member_id: 1,
                leader_id: 2,
                raft_members,
                ..Default::default()
            }),
            View::Master(MasterStatus { leader: leader.clone(), ..MasterStatus::default() }),
            View::Scheduler(SchedulerStatus { leader, ..SchedulerStatus::default() }),
            View::Agent(AgentView {
                status: AgentStatus { registered: true, ..Default::default() },
                ..Default::default()
            }),
        ])
    }

    fn leaders(reports: &Reports) -> String {
        line(&spec(), &Health::of(&spec(), reports), reports)
    }

    #[test]
    fn leader_excluded_by_limit_is_reported_by_followers() {
        let mut reports = Reports::from([("m1".to_owned(), Ok(standby()))]);
        insta::assert_snapshot!(leaders(&reports), @"quorum: m2 leads   master: m2 leads   scheduler: m2 leads   agents: 1 of 1 that answered");
        let agent = report(vec![View::Agent(AgentView::default())]);
        reports = Reports::from([("a1".to_owned(), Ok(agent))]);
        insta::assert_snapshot!(leaders(&reports), @"quorum: not asked   master: not asked   scheduler: not asked   agents: 0 of 1 that answered");
    }

    #[test]
    fn leader_of_external_etcd_without_consensus_is_unknown() {
        let spec =
            spec_with("mesoform_quorum_insecure=yes\nmesoform_quorum_endpoints=http://e1:2379\n");
        let etcd = EtcdView { error: Some("timed out".into()), ..EtcdView::default() };
        let master = HostReport { etcd: Some(etcd), ..HostReport::default() };
        let cases = [("m1", master, "leader unknown"), ("a1", HostReport::default(), "not asked")];
        for (host, report, expected) in cases {
            let reports = Reports::from([(host.to_owned(), Ok(report))]);
            let text = line(&spec, &Health::of(&spec, &reports), &reports);
            assert!(text.starts_with(&format!("quorum: {expected} ")), "{host}: {text}");
        }
    }

    #[test]
    fn missing_and_duplicate_leaders_are_shown() {
        let unknown = || report(vec![View::Master(MasterStatus::default())]);
        let mut reports: Reports =
            ["m1", "m2", "m3"].map(|name| (name.to_owned(), Ok(unknown()))).into();
        assert!(leaders(&reports).contains("master: no leader elected"), "{}", leaders(&reports));
        let leads = || View::Master(MasterStatus { leading: true, ..MasterStatus::default() });
        reports.insert("m1".into(), Ok(report(vec![leads()])));
        assert!(leaders(&reports).contains("master: m1 leads"));
        reports.insert("m3".into(), Ok(report(vec![leads()])));
        assert!(leaders(&reports).contains("master: m1, m3 lead"));
        let mut old = unknown();
        let service_report = old.services.get_mut(&Service::Master).unwrap();
        (service_report.view, service_report.outdated) = (None, true);
        let reports = [("m1", unknown()), ("m2", old), ("m3", unknown())];
        let reports = reports.map(|(name, report)| (name.to_owned(), Ok(report))).into();
        assert!(leaders(&reports).contains("master: leader unknown"));
    }
}
