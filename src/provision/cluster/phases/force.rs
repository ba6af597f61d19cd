//! Recovers the quorum (the key-value store) after it has permanently lost a majority of its voters
//! (Raft servers): starts a new quorum with the data of one remaining voter.

use super::Confirm;
use super::rebuild::{Source, start_new_quorum};
use super::{apply, connect, host_reports, membership, preflight, restart, voter_data};
use crate::Reports;
use crate::report::{QuorumView, quorum_views};
use crate::run::{Run, RunError, RunSummary};
use async_recursion::async_recursion as boxed;
use std::collections::BTreeSet;
use voter_data::VoterData;

/// Information for the operator's confirmation.
#[derive(Debug, Clone, Default)]
pub struct NewClusterPreview {
    /// The host whose voter starts the new quorum.
    pub host: String,
    /// Data of the host's voter.
    pub data: VoterData,
    /// Data of the other voters, by host.
    pub others: Vec<(String, VoterData)>,
    /// Voters whose hosts do not answer.
    pub unreachable: Vec<String>,
}

impl NewClusterPreview {
    /// Voters with data that `host` lacks.
    pub fn ahead(&self) -> impl Iterator<Item = &(String, VoterData)> {
        self.others.iter().filter(|(_, other)| other.has_more_than(&self.data) == Some(true))
    }

    /// Voters that may have data that `host` lacks, since their log positions cannot be compared
    /// with the log position of `host`.
    pub fn perhaps_ahead(&self) -> impl Iterator<Item = &(String, VoterData)> {
        self.others.iter().filter(|(_, other)| other.has_more_than(&self.data).is_none())
    }

    /// Refuses to continue if some voters run and others are stopped: the log position of a stopped
    /// voter is unknown, so their data cannot be compared. Continues if all voters are stopped, as
    /// after an interrupted run. Ignores voters of another quorum, and the voters in `without`.
    fn check_stopped_voters(&self, without: &BTreeSet<String>) -> Result<(), RunError> {
        let others = self
            .others
            .iter()
            .filter(|(host, other)| other.quorum == self.data.quorum && !without.contains(host));
        let (running, stopped): (Vec<_>, Vec<_>) =
            others.partition(|(_, other)| other.position.is_some());
        match self.data.position {
            Some(_) => self.check_others_run(&stopped),
            None => self.check_no_other_runs(&running),
        }
    }

    fn check_others_run(&self, stopped: &[&(String, VoterData)]) -> Result<(), RunError> {
        if stopped.is_empty() {
            return Ok(());
        }
        let names: Vec<&str> = stopped.iter().map(|(host, _)| host.as_str()).collect();
        Err(RunError::Refused(format!(
            "{0} may have more data than {1}, but does not run; start it to find out (`mesoform \
             restart quorum`, which may also restore consensus), or discard its additional data \
             with --without {2}",
            names.join(", "),
            self.host,
            names.join(",")
        )))
    }

    fn check_no_other_runs(&self, running: &[&(String, VoterData)]) -> Result<(), RunError> {
        let Some((best, _)) = running.iter().max_by_key(|(_, data)| data.position) else {
            return Ok(());
        };
        let all: Vec<String> = running.iter().map(|(host, data)| describe(host, data)).collect();
        let names: Vec<&str> = running.iter().map(|(host, _)| host.as_str()).collect();
        Err(RunError::Refused(format!(
            "{0} does not run and may have less data than {1}; name {best} instead, or start {0} \
             to find out (`mesoform restart quorum`), or discard the additional data of others \
             with --without {2}",
            self.host,
            all.join(" and "),
            names.join(",")
        )))
    }

    /// Refuses to lose data that other voters have, except for voters in `without`.
    fn check_lost_data(&self, without: &BTreeSet<String>) -> Result<(), RunError> {
        let ahead: Vec<_> = self.ahead().filter(|(host, _)| !without.contains(host)).collect();
        let Some((best, _)) = ahead.iter().max_by_key(|(_, data)| data.position) else {
            return Ok(());
        };
        let all: Vec<String> = ahead.iter().map(|(host, data)| describe(host, data)).collect();
        let names: Vec<&str> = ahead.iter().map(|(host, _)| host.as_str()).collect();
        Err(RunError::Refused(format!(
            "{} has less data than {}, so acknowledged writes would be lost; name {best} instead, \
             or discard the additional data of others with --without {}",
            describe(&self.host, &self.data),
            all.join(" and "),
            names.join(",")
        )))
    }
}

fn describe(host: &str, data: &VoterData) -> String {
    format!("{host} ({})", data.describe_with_log_index())
}

/// Makes the voter of `host` the only member of a new quorum with new ids. The other reachable
/// voters move their data aside and join it. Additional data of the voters in `without` may be
/// lost. `confirm` receives the details, and may refuse.
///
/// # Errors
/// The quorum has a leader; `host` is not a voter, has no data or less data than another voter, or
/// cannot be reached; `confirm` refused; or a host failed.
#[boxed(?Send)]
pub async fn force_new_cluster(
    run: &mut Run,
    host: &str,
    without: &BTreeSet<String>,
    confirm: &dyn Confirm<NewClusterPreview>,
) -> Result<RunSummary, RunError> {
    run.spec.require_bundled_quorum(
        "use etcd's `--force-new-cluster` or `etcdctl snapshot restore` there",
    )?;
    check_options(run, host, without)?;
    run.phase("connect", "Connect and inspect", connect::inspect_all_for_restart).await?;
    preflight::refuse_other_clusters(run).await?;
    let preview = preview(run, host).await?;
    preview.check_lost_data(without)?;
    preview.check_stopped_voters(without)?;
    if !confirm.ask(&preview).await {
        return Err(RunError::Refused("nothing was changed".into()));
    }
    run.phase("lock", "Lock the hosts", restart::open_and_lock).await?;
    run.phase("force", "Start a new quorum from one voter", async |run: &mut Run| {
        let overwrite = true;
        start_new_quorum(run, host, Source::VoterData, overwrite).await
    })
    .await?;
    apply::unlock(run).await;
    let message = "a cluster with scheduled backups now runs no jobs, backups or notifications until `mesoform backup confirm`";
    run.observer.on_event(crate::RunEvent::Notice { message: message.to_owned() });
    run.end()
}

fn check_options(run: &Run, host: &str, without: &BTreeSet<String>) -> Result<(), RunError> {
    voter_data::check_voter_names(
        run,
        std::iter::once(host).chain(without.iter().map(String::as_str)),
    )?;
    if without.contains(host) {
        return Err(RunError::Refused(format!(
            "--without {host}: the new quorum starts with the data of {host}, so it cannot be \
             given up"
        )));
    }
    if !run.hosts.iter().any(|h| h.spec.name == host) {
        return Err(RunError::Refused(format!("--limit excludes {host}")));
    }
    Ok(())
}

/// Collects what the operator has to confirm. Refuses to continue if the quorum has a leader.
async fn preview(run: &mut Run, host: &str) -> Result<NewClusterPreview, RunError> {
    let reports = host_reports::query_voters(run).await;
    let voters: Vec<String> = run.spec.voters().iter().map(|v| v.name.clone()).collect();
    // If two quorums have leaders, this command chooses the one to keep.
    if membership::find_competing_quorums(&reports).is_none()
        && let Some(voter_with_leader) = voter_with_leader(&reports, &voters)
    {
        return Err(RunError::Refused(format!(
            "{voter_with_leader} reports that the quorum has a leader, so there is nothing to \
             force; `mesoform up` adds missing voters, and \
             `mesoform restart agent --accept-quorum` is for agents that refuse the new masters"
        )));
    }
    if !run.is_reachable(host) {
        return Err(RunError::Unreachable(format!(
            "{host} cannot be reached (see above); repair it, or name another voter that has data"
        )));
    }
    let unreachable: Vec<String> =
        voters.iter().filter(|name| !run.is_reachable(name)).cloned().collect();
    let mut found = voter_data::read_all(run).await?;
    let data = found
        .remove(host)
        .ok_or_else(|| no_data_error(host, &found.keys().cloned().collect::<Vec<_>>()))?;
    Ok(NewClusterPreview {
        host: host.to_owned(),
        data,
        others: found.into_iter().collect(),
        unreachable,
    })
}

/// A voter that knows a leader of the quorum.
fn voter_with_leader<'v>(reports: &Reports, voters: &'v [String]) -> Option<&'v String> {
    let views: Vec<(&String, &QuorumView)> =
        quorum_views(reports).filter(|(host, _)| voters.contains(host)).collect();
    let all = || views.iter().map(|(_, view)| *view);
    let (voter_with_leader, _) = views.iter().find(|(_, view)| view.has_active_leader(all()))?;
    voters.iter().find(|voter| voter == voter_with_leader)
}

fn no_data_error(host: &str, others: &[String]) -> RunError {
    RunError::Refused(match others {
        [] => format!(
            "{host} has no data of a quorum, and neither has any other reachable voter; restore a \
             backup (`mesoform restore FILE`)"
        ),
        others => {
            format!(
                "{host} has no data of a quorum; voters that may have some: {}",
                others.join(", ")
            )
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use voter_data::LogPosition;

    /// `log_position`: revision and log index, if the voter runs.
    fn quorum_data(quorum: &str, log_position: Option<(i64, u64)>) -> VoterData {
        let log_position =
            log_position.map(|(revision, log_index)| LogPosition { revision, log_index });
        VoterData { quorum: Some(quorum.to_owned()), position: log_position }
    }

    /// h1 is at revision 7 and log index 90.
    fn preview(others: &[(&str, VoterData)]) -> NewClusterPreview {
        let others = others.iter().map(|(host, data)| ((*host).to_owned(), data.clone()));
        let (host, data) = ("h1".to_owned(), quorum_data("1a", Some((7, 90))));
        NewClusterPreview { host, data, others: others.collect(), ..NewClusterPreview::default() }
    }

    fn lost_data_error(preview: &NewClusterPreview, without: &[&str]) -> Option<String> {
        let without = without.iter().map(|name| (*name).to_owned()).collect();
        preview.check_lost_data(&without).err().map(|error| error.to_string())
    }

    #[test]
    fn additional_data_of_other_voters_needs_confirmation() {
        let more = preview(&[
            ("h2", quorum_data("1a", Some((9, 92)))),
            ("h3", quorum_data("1a", Some((8, 91)))),
        ]);
        let message = lost_data_error(&more, &[]).unwrap();
        insta::assert_snapshot!(message, @"h1 (quorum 1a at revision 7, log up to 90) has less data than h2 (quorum 1a at revision 9, log up to 92) and h3 (quorum 1a at revision 8, log up to 91), so acknowledged writes would be lost; name h2 instead, or discard the additional data of others with --without h2,h3");
        assert!(lost_data_error(&more, &["h2"]).unwrap().ends_with(
            "name h3 instead, or discard the additional data of others with --without h3"
        ));
        assert_eq!(lost_data_error(&more, &["h2", "h3"]), None);
        for longer in [Some((7, 91)), Some((8, 89))] {
            assert!(lost_data_error(&preview(&[("h2", quorum_data("1a", longer))]), &[]).is_some());
        }
    }

    #[test]
    fn stopped_voters_with_possible_data_are_refused() {
        let message_for = |preview: &NewClusterPreview, without: &[&str]| {
            let without = without.iter().map(|name| (*name).to_owned()).collect();
            preview.check_stopped_voters(&without).err().map(|error| error.to_string())
        };
        let h2_stopped =
            preview(&[("h2", quorum_data("1a", None)), ("h3", quorum_data("1a", Some((7, 90))))]);
        let message = message_for(&h2_stopped, &[]).unwrap();
        assert!(
            message.starts_with("h2 may have more data than h1, but does not run"),
            "{message}"
        );
        assert!(message.ends_with("--without h2"), "{message}");
        assert_eq!(message_for(&h2_stopped, &["h2"]), None);
        // After an interrupted run, all voters may be stopped.
        let data = quorum_data("1a", None);
        let all =
            NewClusterPreview { data: data.clone(), ..preview(&[("h2", quorum_data("1a", None))]) };
        assert_eq!(message_for(&all, &[]), None);
        // A running voter may have more data than a stopped one.
        let message = message_for(&NewClusterPreview { data, ..h2_stopped }, &[]).unwrap();
        insta::assert_snapshot!(message, @"h1 does not run and may have less data than h3 (quorum 1a at revision 7, log up to 90); name h3 instead, or start h1 to find out (`mesoform restart quorum`), or discard the additional data of others with --without h3");
        // After an interrupted run, a stopped voter may have no data of this quorum.
        for other in [quorum_data("2b", None), VoterData::default()] {
            assert_eq!(message_for(&preview(&[("h2", other)]), &[]), None);
        }
    }

    #[test]
    fn data_that_cannot_be_compared_is_listed_but_not_refused() {
        for (other, unknown_voters) in [
            (quorum_data("1a", Some((7, 90))), 0),
            (quorum_data("1a", Some((6, 80))), 0),
            (quorum_data("1a", None), 1),
            (quorum_data("2b", Some((8, 91))), 1),
            (VoterData::default(), 1),
        ] {
            let preview = preview(&[("h2", other)]);
            assert_eq!(lost_data_error(&preview, &[]), None, "{preview:?}");
            assert_eq!(preview.perhaps_ahead().count(), unknown_voters, "{preview:?}");
        }
    }
}
