//! Checks an external etcd. Mesoform cannot repair it, so an unreachable member is only a warning
//! as long as the other members have a leader.

use super::{Health, HealthProblem, Reports};
use crate::report::{EtcdMember, EtcdView};
use crate::{ClusterSpec, EtcdSpec};
use jiff::{SignedDuration, Timestamp};
use mesoform_identity::RENEW_BEFORE;
use std::collections::BTreeSet;

const EXTERNAL_ETCD: &str =
    "mesoform does not manage this etcd; see `etcdctl endpoint status` and the logs of its members";
/// Added to [`EXTERNAL_ETCD`] for any error if TLS is enabled, since an etcd that refuses the certificate
/// may only close the connection.
const CORRECT_CERTIFICATES: &str = "if the cluster's certificates are the cause, correct the files \
    in mesoform_quorum_ca_file, mesoform_quorum_cert_file and mesoform_quorum_key_file, then run \
    `mesoform up`";

impl Health {
    pub(super) fn check_etcd(&mut self, spec: &ClusterSpec, reports: &Reports) {
        let Some(etcd) = &spec.etcd else { return };
        let views: Vec<(&str, &EtcdView)> = views(reports).collect();
        if views.is_empty() {
            return;
        }
        let members = members(etcd, &views);
        self.quorum_leader =
            members.iter().find(|member| member.leads()).map(|member| member.endpoint.clone());
        self.voters_ready =
            members.iter().filter(|m| m.error.is_none() && m.leader_id != 0).count();
        self.check_consensus(etcd, &views);
        for member in members {
            self.check_member(member);
        }
        let cluster_ids: BTreeSet<u64> = views
            .iter()
            .flat_map(|(_, view)| &view.members)
            .map(|member| member.cluster_id)
            .filter(|id| *id != 0)
            .collect();
        if cluster_ids.len() > 1 {
            let message = "the endpoints in mesoform_quorum_endpoints belong to different etcd \
                clusters";
            let problem = HealthProblem::new(message, "list the members of one cluster only");
            self.problems.push(problem.made_permanent());
        }
    }

    fn check_consensus(&mut self, etcd: &EtcdSpec, views: &[(&str, &EtcdView)]) {
        let failures =
            || views.iter().filter_map(|(host, view)| Some((*host, view.error.as_ref()?)));
        let Some((_, first)) = failures().next() else { return };
        let urls = etcd.urls().join(", ");
        if failures().count() == views.len() {
            let message =
                format!("the quorum has no consensus: no answer from the etcd at {urls} ({first})");
            let remedy = match etcd.tls {
                Some(_) => format!("{EXTERNAL_ETCD}; {CORRECT_CERTIFICATES}"),
                None => EXTERNAL_ETCD.to_owned(),
            };
            return self.problems.push(HealthProblem::new(message, &remedy));
        }
        for (host, cause) in failures() {
            let message = format!("cannot reach the etcd at {urls}: {cause}");
            let remedy = "other hosts can reach it; check the network between them";
            self.warnings.push(HealthProblem::new(message, remedy).on_host(host));
        }
    }

    fn check_member(&mut self, member: &EtcdMember) {
        let endpoint = &member.endpoint;
        if let Some(cause) = &member.error {
            let message = format!("the etcd member {endpoint} does not answer: {cause}");
            self.warnings.push(HealthProblem::new(message, EXTERNAL_ETCD));
        }
        for alarm in &member.errors {
            let message = format!("the etcd member {endpoint} reports: {alarm}");
            self.warnings.push(HealthProblem::new(message, EXTERNAL_ETCD));
        }
    }

    /// Checks the expiry of the cluster's client certificate for etcd. The administrator of etcd
    /// issues that certificate, so mesoform does not renew it.
    pub(super) fn check_etcd_certificate(&mut self, reports: &Reports, now: Timestamp) {
        let Some(expires_at) = views(reports).filter_map(|(_, view)| view.not_after).min() else {
            return;
        };
        let margin = SignedDuration::try_from(RENEW_BEFORE).unwrap_or(SignedDuration::MAX);
        if expires_at.duration_since(now) > margin {
            return;
        }
        let (day, is_expired) = (expires_at.strftime("%Y-%m-%d"), expires_at <= now);
        let verb = if is_expired { "expired" } else { "expires" };
        let message = format!("the cluster's client certificate for etcd {verb} on {day}");
        let remedy = "replace the files in mesoform_quorum_cert_file and mesoform_quorum_key_file, \
            then run `mesoform up`";
        let problem =
            HealthProblem { permanent: is_expired, ..HealthProblem::new(message, remedy) };
        if is_expired { self.problems.push(problem) } else { self.warnings.push(problem) }
    }
}

fn views(reports: &Reports) -> impl Iterator<Item = (&str, &EtcdView)> {
    reports
        .iter()
        .filter_map(|(host, report)| Some((host.as_str(), report.as_ref().ok()?.etcd.as_ref()?)))
}

/// The state of each etcd member. Prefers the report of a host that can reach the member.
fn members<'v>(etcd: &EtcdSpec, views: &[(&str, &'v EtcdView)]) -> Vec<&'v EtcdMember> {
    let urls = etcd.urls();
    let member_at = |url: &String| {
        let all = views.iter().flat_map(|(_, view)| &view.members);
        all.filter(|member| member.endpoint == *url).min_by_key(|member| member.error.is_some())
    };
    urls.iter().filter_map(member_at).collect()
}

/// The members of an external etcd, as the hosts see them.
pub fn etcd_members<'r>(spec: &ClusterSpec, reports: &'r Reports) -> Vec<&'r EtcdMember> {
    let Some(etcd) = &spec.etcd else { return Vec::new() };
    members(etcd, &views(reports).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RunError;
    use crate::report::HostReport;
    use jiff::ToSpan;
    use mesoform_inventory::{ExtraVars, Inventory};
    use std::path::Path;

    fn spec() -> ClusterSpec {
        spec_with(
            "mesoform_quorum_insecure=yes\n\
             mesoform_quorum_endpoints=http://e1:2379,http://e2:2379,http://e3:2379\n",
        )
    }

    fn spec_with(variables: &str) -> ClusterSpec {
        let text = format!("[masters]\nm1\nm2\n[all:vars]\n{variables}");
        let inventory =
            Inventory::parse(&text, Path::new("demo.ini"), &ExtraVars::default()).unwrap();
        crate::resolve(&inventory).unwrap()
    }

    fn member(number: u64, leader_id: u64) -> EtcdMember {
        let endpoint = format!("http://e{number}:2379");
        EtcdMember { endpoint, member_id: number, leader_id, cluster_id: 7, ..Default::default() }
    }

    fn unreachable(number: u64) -> EtcdMember {
        EtcdMember { error: Some("refused".into()), cluster_id: 0, ..member(number, 0) }
    }

    fn health_of(views: &[(&str, EtcdView)]) -> Health {
        let mut health = Health::default();
        health.check_etcd(&spec(), &reports(views));
        health
    }

    fn reports(views: &[(&str, EtcdView)]) -> Reports {
        let report =
            |view: &EtcdView| HostReport { etcd: Some(view.clone()), ..Default::default() };
        views.iter().map(|(host, view)| ((*host).to_owned(), Ok(report(view)))).collect()
    }

    fn messages(all: &[HealthProblem]) -> Vec<String> {
        all.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn unreachable_etcd_member_is_a_warning() {
        let view = EtcdView {
            members: vec![member(1, 2), member(2, 2), unreachable(3)],
            ..Default::default()
        };
        let health = health_of(&[("m1", view.clone()), ("m2", view)]);
        assert_eq!(messages(&health.problems), [""; 0]);
        let warning = "the etcd member http://e3:2379 does not answer: refused; mesoform does not \
            manage this etcd; see `etcdctl endpoint status` and the logs of its members";
        assert_eq!(messages(&health.warnings), [warning]);
        assert_eq!(health.quorum_leader.as_deref(), Some("http://e2:2379"));
        assert_eq!(health.voters_ready, 2);
    }

    #[test]
    fn member_is_reachable_if_one_host_reaches_it() {
        let reaches_first = EtcdView {
            members: vec![member(1, 1), unreachable(2), unreachable(3)],
            ..Default::default()
        };
        let reaches_others = EtcdView {
            members: vec![unreachable(1), member(2, 1), member(3, 1)],
            error: Some("timed out".into()),
            ..Default::default()
        };
        let health = health_of(&[("m1", reaches_first), ("m2", reaches_others)]);
        assert_eq!((health.voters_ready, messages(&health.problems).len()), (3, 0));
        let [warning] = health.warnings.as_slice() else { panic!("{:?}", health.warnings) };
        assert!(warning.to_string().starts_with("m2: cannot reach the etcd"), "{warning}");
    }

    #[test]
    fn missing_consensus_is_a_problem() {
        let view = EtcdView {
            members: vec![member(1, 0), unreachable(2), unreachable(3)],
            error: Some("etcdserver: no leader".into()),
            ..Default::default()
        };
        let health = health_of(&[("m1", view.clone()), ("m2", view)]);
        assert_eq!(health.quorum_leader, None);
        let [problem] = health.problems.as_slice() else { panic!("{:?}", health.problems) };
        let message = problem.to_string();
        assert!(
            message.contains("no consensus") && message.contains("http://e1:2379, "),
            "{message}"
        );
        assert!(
            !message.contains("mesoform restart"),
            "mesoform cannot restart an external etcd: {message}"
        );
    }

    #[test]
    fn refused_certificate_has_a_remedy() {
        let spec = spec_with(
            "mesoform_quorum_endpoints=https://e1:2379\nmesoform_quorum_ca_file=ca.crt\n\
             mesoform_quorum_cert_file=demo.crt\nmesoform_quorum_key_file=demo.key\n",
        );
        let error = Some("received fatal alert: BadCertificate".to_owned());
        let mut health = Health::default();
        health.check_etcd(&spec, &reports(&[("m1", EtcdView { error, ..Default::default() })]));
        insta::assert_snapshot!(messages(&health.problems).join("\n"), @"the quorum has no consensus: no answer from the etcd at https://e1:2379 (received fatal alert: BadCertificate); mesoform does not manage this etcd; see `etcdctl endpoint status` and the logs of its members; if the cluster's certificates are the cause, correct the files in mesoform_quorum_ca_file, mesoform_quorum_cert_file and mesoform_quorum_key_file, then run `mesoform up`");
    }

    #[test]
    fn etcd_alarms_and_mixed_endpoints_are_reported() {
        let full = EtcdMember { errors: vec!["NOSPACE".into()], ..member(1, 1) };
        let other_cluster = EtcdMember { cluster_id: 8, ..member(2, 2) };
        let health = health_of(&[(
            "m1",
            EtcdView { members: vec![full, other_cluster], ..Default::default() },
        )]);
        assert!(
            messages(&health.warnings)[0].contains("reports: NOSPACE"),
            "{:?}",
            health.warnings
        );
        assert!(
            health.problems[0].permanent
                && messages(&health.problems)[0].contains("different etcd")
        );
    }

    #[test]
    fn expiring_etcd_certificate_is_a_warning() {
        let now = Timestamp::now();
        let problems_and_warnings = |hours: i64| {
            let not_after = Some(now + hours.hours());
            let mut health = Health::default();
            health.check_etcd_certificate(
                &reports(&[("m1", EtcdView { not_after, ..Default::default() })]),
                now,
            );
            (messages(&health.problems).len(), messages(&health.warnings).len())
        };
        assert_eq!(problems_and_warnings(24 * 60), (0, 0));
        assert_eq!(problems_and_warnings(24 * 3), (0, 1));
        assert_eq!(problems_and_warnings(-1), (1, 0));
    }

    #[test]
    fn etcd_state_is_unknown_without_reports() {
        let mut health = Health::default();
        let error = RunError::Unreachable("timed out".into());
        health.check_etcd(&spec(), &Reports::from([("m1".to_owned(), Err(error))]));
        assert!(health.is_healthy());
    }
}
