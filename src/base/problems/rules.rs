//! The findings that both the leading scheduler and `status` derive, each from the facts that it can get.

use mesoform_api::Timestamp;
use mesoform_api::cluster::Member;
use mesoform_api::monitoring::{Kind, Problem, excerpt};
use std::time::Duration;

const DAY_SECONDS: f64 = 86_400.0;
/// A host whose clock differs by more breaks certificates and logs.
pub const MAX_CLOCK_SKEW_MS: u64 = 60_000;
/// When the CA of a master has less time left, the certificates that it signs end early, together with it.
pub const ISSUER_WARNING_DAYS: u32 = 90;
/// The root CA is not renewed automatically.
const ROOT_WARNING_DAYS: u32 = 365;
/// This many crashes within [`CRASH_WINDOW`] are a loop.
pub const MIN_CRASHES: u32 = 3;
pub const CRASH_WINDOW: Duration = Duration::from_secs(300);
/// A loop is over at the earliest when the service has not crashed for this long.
const MIN_STABLE: Duration = Duration::from_secs(15);

/// What a voter reports while it knows no leader, as etcd does.
const NO_LEADER: &str = "etcdserver: no leader";

/// The subject of an obstacle, after its host, if the engine does not run. One that hangs is `engine`.
pub const STOPPED_ENGINE: &str = "stopped-engine";
/// The same for a disk that is full or read-only.
pub const FULL_DISK: &str = "disk";

pub const START_SERVICE: &str =
    "`mesoform status` names the cause, and `mesoform up` starts stopped services";
pub const SET_CLOCK: &str = "start an NTP client there (`timedatectl set-ntp true`; if the host has none, install chrony first)";
pub const RENEW_ISSUER: &str = "run `mesoform up` on the machine that has the key of the cluster's CA \
    (ca.key); if the key is lost, replace the CA: `mesoform down --keep-data --delete-certs`, \
    move the cluster's folder away, `mesoform up`";

pub fn of_members(voters: &[Member], masters: &[Member], schedulers: &[Member]) -> Vec<Problem> {
    let mut findings = Vec::new();
    for (kind, all) in
        [(Kind::Voter, voters), (Kind::Master, masters), (Kind::Scheduler, schedulers)]
    {
        findings.extend(all.iter().filter_map(|member| of_member(kind, member, all)));
    }
    findings
}

/// A voter, master or scheduler that does not answer, or reports an error.
fn of_member(kind: Kind, member: &Member, all: &[Member]) -> Option<Problem> {
    let (host, error) = (&member.host, member.problem.as_ref()?);
    let address = member.address.rsplit_once(':').map_or(&*member.address, |(ip, _)| ip);
    let problem = if member.is_out_of_space {
        let cure = "free some on its disk; `mesoform status` tells whether the quorum's own limit is reached";
        Problem::new(kind, address, format!("the {kind} on {host} is out of space"), cure)
    } else if error == NO_LEADER {
        let leader = all.iter().find(|other| other.leader).map(|other| &other.host);
        // If none of the voters that answer leads, a silent one may.
        let silent = all.iter().filter(|other| !other.reachable).map(|other| &other.host);
        let peers = leader.map_or_else(|| silent.collect(), |leader| vec![leader]);
        let target =
            leader.map_or("a leading voter".into(), |it| format!("the leading voter on {it}"));
        let cause = format!("the {kind} on {host} runs, but cannot reach {target}");
        let cure = "`mesoform status` shows whether the other voters run, and `mesoform doctor` whether the network blocks them";
        Problem::new(kind, address, cause, cure).with_peers(peers)
    } else {
        Problem::new(kind, address, format!("the {kind} on {host} fails: {error}"), START_SERVICE)
    };
    Some(Problem { host: Some(host.clone()), ..problem })
}

/// `ages` has the time since each of the last crashes of a service, oldest first. The loop is over when the time since
/// the last crash is longer than the two intervals before it.
pub fn is_crash_loop(ages: &[Duration]) -> bool {
    let Some([first, .., last]) = ages.last_chunk::<{ MIN_CRASHES as usize }>() else {
        return false;
    };
    *first < CRASH_WINDOW && *last < first.saturating_sub(*last).max(MIN_STABLE)
}

/// `tasks` and `kind` are those of an item of `mesoform_obstacles` in the agent's `/state`.
pub fn of_obstacle(tasks: &str, kind: &str, reason: &str) -> Problem {
    let tasks = if tasks == "containers" { tasks } else { "tasks" };
    let cure = match kind {
        "engine" | STOPPED_ENGINE => {
            "run `systemctl restart docker` there (or `podman.socket`); the agent then continues automatically"
        }
        "network" => {
            "`systemctl restart docker` there writes them again; without Docker's `live-restore`, that restarts the host's containers"
        }
        FULL_DISK => "free some space there; the agent then continues automatically",
        _ => "`mesoform status` names the cure",
    };
    let cause = format!("its agent cannot start {tasks}: {reason}");
    Problem::new(Kind::Obstacle, &excerpt(kind), cause, cure)
}

/// Services before 0.6.0 report their own problems as `cause; cure`.
pub fn of_older_service(kind: Kind, service: &str, text: &str) -> Problem {
    let logs = format!("see `mesoform logs {service}`");
    let (cause, cure) = text.split_once("; ").unwrap_or((text, &logs));
    Problem::new(kind, "", format!("{service}: {cause}"), cure)
}

pub fn of_deactivated_agent(host: &str) -> Problem {
    let cause = format!("the agent on {host} is deactivated, and gets no tasks");
    let cure = "the call REACTIVATE_AGENT of the master's /api/v1 ends this";
    Problem::new(Kind::Agent, &format!("{host} deactivated"), cause, cure).into_warning()
}

/// All instances of `app` share one host, although there are others.
pub fn of_app_on_one_host(app: &str) -> Problem {
    let cause = format!("all instances of {app} run on one host");
    let cure = format!("`mesoform app restart {app}` spreads them, if the other agents have room");
    Problem::new(Kind::Spread, app, cause, cure).into_warning()
}

/// `apps` lists the apps whose labels ask for a privacy that the cluster does not enforce.
pub fn of_unprotected_apps(apps: &str) -> Problem {
    let cause = format!(
        "the labels of these apps restrict access, but their host ports answer everyone: {apps}"
    );
    let cure = "set mesoform_expose to all or labelled, and run `mesoform up`; clients outside \
        the cluster then need mesoform_trusted_networks";
    Problem::new(Kind::Exposure, "", cause, cure).into_warning()
}

/// The cluster's own CA, which expires at `end`.
pub fn of_root_ca(end: Timestamp, now: Timestamp) -> Option<Problem> {
    let cure = "plan to replace it: `mesoform down --keep-data --delete-certs`, move the \
        cluster's folder away, `mesoform up`";
    if end <= now {
        let cause = format!("the cluster's CA expired on {}", day(end));
        return Some(Problem::new(Kind::Certificate, "", cause, cure));
    }
    let cause = format!("the cluster's CA expires on {}, and all certificates with it", day(end));
    is_within(ROOT_WARNING_DAYS, end, now)
        .then(|| Problem::new(Kind::Certificate, "", cause, cure).into_warning())
}

/// The CA with which a master renews the certificates of the hosts.
pub fn of_issuer(end: Timestamp, now: Timestamp) -> Option<Problem> {
    let cause = format!("the certificate of the issuer is valid only until {}", day(end));
    is_within(ISSUER_WARNING_DAYS, end, now)
        .then(|| Problem::new(Kind::Certificate, "issuer", cause, RENEW_ISSUER).into_warning())
}

fn is_within(days: u32, end: Timestamp, now: Timestamp) -> bool {
    now.seconds_until(end) <= f64::from(days) * DAY_SECONDS
}

fn day(time: Timestamp) -> String {
    time.to_string().chars().take("2000-01-01".len()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_voter_without_a_leader_is_not_taken_for_a_stopped_one() {
        let problem = Some("etcdserver: no leader".to_owned());
        let voter = Member { host: "h3".into(), reachable: true, problem, ..Member::default() };
        let found = of_member(Kind::Voter, &voter, &[]).unwrap();
        assert_eq!(found.cause, "the voter on h3 runs, but cannot reach a leading voter");

        let leader = Member { host: "h1".into(), leader: true, ..Member::default() };
        let found = of_members(&[leader, voter], &[], &[]).remove(0);
        assert_eq!(found.cause, "the voter on h3 runs, but cannot reach the leading voter on h1");
        assert_eq!(found.peers, ["h1"]);
    }

    #[test]
    fn a_lost_host_explains_a_voter_without_a_leader_only_if_no_other_one_leads() {
        let member = |host: &str, reachable, problem: Option<&str>| {
            let (address, problem) = (host.to_owned(), problem.map(str::to_owned));
            Member { host: host.into(), address, reachable, problem, ..Member::default() }
        };
        let kinds = |third: Member| {
            let voters = [
                member("h1", false, Some("timed out")),
                member("h2", true, Some(NO_LEADER)),
                third,
            ];
            let lost = Problem::new(Kind::Host, "", "down", "").on_host("h1");
            let verdict = crate::judge(of_members(&voters, &[], &[]).into_iter().chain([lost]));
            Vec::from_iter(verdict.problems.iter().map(|problem| problem.kind))
        };
        let follower = member("h3", true, None);
        assert_eq!(kinds(follower.clone()), [Kind::Host]);
        assert_eq!(kinds(Member { leader: true, ..follower }), [Kind::Host, Kind::Voter]);
    }
}
