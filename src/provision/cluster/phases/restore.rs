//! Starts a new quorum (a Raft cluster of the key-value store) from a backup.

use super::Confirm;
use super::rebuild::{Source, start_new_quorum};
use super::voter_data::{self, VoterData};
use super::{
    apply, connect, formats, host_reports, master_ca, operator_folder, preflight, start,
    wait_healthy,
};
use crate::membership::QuorumState;
use crate::run::{Run, RunError, RunSummary};
use crate::{HostSpec, StoredFormat};
use async_recursion::async_recursion as boxed;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use voter_data::has_reachable_voter;

/// Information for the operator's confirmation.
#[derive(Debug, Clone)]
pub struct RestorePreview {
    /// The host whose voter starts with the data of the backup. The others join it.
    pub host: String,
    /// Voters whose current data is moved aside.
    pub replaced: Vec<(String, VoterData)>,
    /// Voters whose hosts do not answer.
    pub unreachable: Vec<String>,
}

/// Overrides for the safety checks of a restore.
#[derive(Debug, Clone, Default)]
pub struct RestoreOptions {
    /// Existing data of voters may be moved aside.
    pub overwrite: bool,
    /// Unreachable voters that the operator confirms are not running.
    pub without: BTreeSet<String>,
}

/// Sets up the cluster with the data of the backup in `file`, which has the formats `stored`. Existing data of voters may only be
/// moved aside with `options.overwrite`, and unreachable voters that are a majority must be in
/// `options.without`. `confirm` receives the details, and may refuse.
///
/// # Errors
/// Same as `up`; also if --limit excludes voters, voters have data, too many voters may still run,
/// or `confirm` refused.
#[boxed(?Send)]
pub async fn restore(
    run: &mut Run,
    file: &Path,
    stored: &[StoredFormat],
    options: &RestoreOptions,
    confirm: &dyn Confirm<RestorePreview>,
) -> Result<RunSummary, RunError> {
    run.spec.require_bundled_quorum("use `etcdctl snapshot restore` there")?;
    check_all_voters_included(run)?;
    run.phase("connect", "Connect and inspect", connect::inspect_all_for_restore).await?;
    operator_folder::reload_if_created_by_another_run(run)?;
    run.phase("preflight", "Check requirements", preflight::check).await?;
    run.phase("plan", "Compare with the inventory", apply::compare).await?;
    formats::check_for_restore(run, stored).await?;
    check_old_quorum_can_be_stopped(run, &options.without).await?;
    let overwrite = options.overwrite;
    let found = check_existing_data(voter_data::read_all(run).await?, overwrite)?;
    let preview = preview(run, found)?;
    if !confirm.ask(&preview).await {
        return Err(RunError::Refused("nothing was restored".into()));
    }
    operator_folder::create_folder_or_renew_certificate(run).await?;
    master_ca::use_if_root_key_is_missing(run).await?;
    super::trust::add_former_keys(run);
    // `open_sessions` skips hosts without changes. Mark all hosts as changing, since each host
    // needs a session so that its voter can be stopped.
    run.hosts.iter_mut().for_each(|host| host.in_membership_change = true);
    // "carry" is the name of the upload phase in JSON events.
    run.phase("carry", "Upload the binary", apply::open_sessions).await?;
    run.phase("lock", "Lock the hosts", apply::lock).await?;
    // Another run may have created data before the hosts were locked.
    check_existing_data(voter_data::read_all(run).await?, overwrite)?;
    run.phase("apply", "Apply the plans", apply::apply).await?;
    run.phase("restore", "Start a new quorum from the backup", async |run: &mut Run| {
        start_new_quorum(run, &preview.host, Source::Backup(file), overwrite).await
    })
    .await?;
    run.phase("start", "Start the services", start::start_in_waves).await?;
    run.phase("verify", "Check the cluster", wait_healthy::wait_until_healthy).await?;
    apply::unlock(run).await;
    run.end()
}

/// Refuses a `--limit` that excludes voters. They would keep the old quorum running, possibly with
/// a majority.
fn check_all_voters_included(run: &Run) -> Result<(), RunError> {
    let queried = |voter: &&HostSpec| run.hosts.iter().any(|host| host.spec.name == voter.name);
    let voters = run.spec.voters();
    let left_out: Vec<&str> =
        voters.iter().filter(|voter| !queried(voter)).map(|voter| voter.name.as_str()).collect();
    if left_out.is_empty() {
        return Ok(());
    }
    Err(RunError::Refused(format!(
        "--limit excludes the voters {}; they would keep the old quorum running beside the new \
         one; restore all voters together",
        left_out.join(", ")
    )))
}

/// Refuses to continue if the old quorum would keep a majority after all reachable voters were
/// stopped.
async fn check_old_quorum_can_be_stopped(
    run: &mut Run,
    without: &BTreeSet<String>,
) -> Result<(), RunError> {
    let quorum = QuorumState::of(&host_reports::query_voters(run).await);
    let members: BTreeSet<String> = quorum.voters().map(|voter| voter.name.clone()).collect();
    let wanted = run.spec.voters().iter().map(|voter| voter.name.clone()).collect();
    check_names(without, &members, &wanted)?;
    let stoppable = run.hosts.iter().filter(|host| has_reachable_voter(host));
    let stoppable: BTreeSet<String> = stoppable.map(|host| host.spec.name.clone()).collect();
    // If no voter answers, `members` is empty and passes the check. So also check the inventory's
    // voters, which are then assumed to be the old quorum.
    [members, wanted].into_iter().try_for_each(|old| check_no_majority(&old, &stoppable, without))
}

/// Refuses names that are voters neither in the current quorum nor in the inventory.
fn check_names(
    names: &BTreeSet<String>,
    members: &BTreeSet<String>,
    wanted: &BTreeSet<String>,
) -> Result<(), RunError> {
    let known: BTreeSet<String> = members | wanted;
    let Some(unknown) = names.difference(&known).next() else { return Ok(()) };
    let known: Vec<&str> = known.iter().map(String::as_str).collect();
    let known = known.join(", ");
    Err(RunError::Refused(format!(
        "--without {unknown}: this is not a voter; the voters are {known}"
    )))
}

/// Checks that no majority of the voters `old` runs once those in `stoppable` are stopped. The
/// other voters count as running unless `without` names them.
fn check_no_majority(
    old: &BTreeSet<String>,
    stoppable: &BTreeSet<String>,
    without: &BTreeSet<String>,
) -> Result<(), RunError> {
    let may_run = old.difference(stoppable).filter(|voter| !without.contains(*voter));
    let may_run: Vec<&str> = may_run.map(String::as_str).collect();
    if may_run.len() * 2 <= old.len() {
        return Ok(());
    }
    let (hosts, names) = (may_run.join(", "), may_run.join(","));
    Err(RunError::Refused(format!(
        "{hosts} cannot be stopped, and they are a majority of the voters: if they run, the old \
         quorum continues beside the new one, with its own masters and apps; nothing was \
         changed; repair these hosts, or, if they are certainly off, add --without {names}"
    )))
}

/// Refuses to continue if voters have data, unless it may be moved aside.
fn check_existing_data(
    found: BTreeMap<String, VoterData>,
    overwrite: bool,
) -> Result<BTreeMap<String, VoterData>, RunError> {
    if overwrite || found.is_empty() {
        return Ok(found);
    }
    let names = found.iter().map(|(host, data)| format!("{host} ({data})"));
    Err(RunError::Refused(format!(
        "these voters have data: {}; nothing was changed; --overwrite moves their data aside on \
         the hosts",
        names.collect::<Vec<_>>().join("; ")
    )))
}

fn preview(run: &Run, found: BTreeMap<String, VoterData>) -> Result<RestorePreview, RunError> {
    let voters = run.spec.voters();
    let (reachable, unreachable): (Vec<&HostSpec>, Vec<&HostSpec>) =
        voters.into_iter().partition(|voter| run.is_reachable(&voter.name));
    let no_voter = || RunError::Unreachable("no voter can be reached (see above)".into());
    let host = reachable.first().ok_or_else(no_voter)?.name.clone();
    let unreachable = unreachable.into_iter().map(|voter| voter.name.clone()).collect();
    Ok(RestorePreview { host, replaced: found.into_iter().collect(), unreachable })
}

#[cfg(test)]
mod tests {
    use super::*;
    use voter_data::LogPosition;

    /// Values of `overwrite`.
    const OVERWRITE: bool = true;
    const KEEP_DATA: bool = false;

    #[test]
    fn existing_data_needs_overwrite() {
        let quorum = Some("1a".to_owned());
        let log_position = Some(LogPosition { revision: 7, log_index: 9 });
        let found = BTreeMap::from([
            ("h1".to_owned(), VoterData { quorum: quorum.clone(), position: log_position }),
            ("h2".to_owned(), VoterData { quorum, position: None }),
        ]);
        assert_eq!(check_existing_data(found.clone(), OVERWRITE), Ok(found.clone()));
        assert_eq!(check_existing_data(BTreeMap::new(), KEEP_DATA), Ok(BTreeMap::new()));
        let message = "these voters have data: h1 (quorum 1a at revision 7); h2 (quorum 1a, voter \
            not running); nothing was changed; --overwrite moves their data aside on the hosts";
        assert_eq!(
            check_existing_data(found, KEEP_DATA),
            Err(RunError::Refused(message.to_owned()))
        );
    }

    fn names(text: &str) -> BTreeSet<String> {
        text.split_whitespace().map(str::to_owned).collect()
    }

    #[test]
    fn old_quorum_with_majority_is_refused() {
        let check = |old, stoppable, without| {
            check_no_majority(&names(old), &names(stoppable), &names(without))
        };
        assert_eq!(check("h1 h2 h3", "h1 h2 h3", ""), Ok(()));
        assert_eq!(check("h1 h2 h3", "h1 h2", ""), Ok(()), "one of three is no majority");
        assert_eq!(check("h1 h2", "h1", ""), Ok(()), "one of two is no majority");
        assert_eq!(check("", "h1", ""), Ok(()), "there is no old quorum");
        let Err(refused) = check("h1 h2 h3", "h1", "") else { panic!() };
        insta::assert_snapshot!(refused, @"h2, h3 cannot be stopped, and they are a majority of the voters: if they run, the old quorum continues beside the new one, with its own masters and apps; nothing was changed; repair these hosts, or, if they are certainly off, add --without h2,h3");
        assert_eq!(check("h1 h2 h3", "h1", "h2 h3"), Ok(()));
        assert_eq!(check("h1 h2 h3", "h1", "h2"), Ok(()), "one of three is no majority");
        // The inventory has other voters than the quorum.
        assert!(check("h1 h2 h3", "h1 h4 h5", "").is_err());
    }

    #[test]
    fn option_without_accepts_voters_of_old_quorum() {
        let known = |without| check_names(&names(without), &names("h1 h2 h3"), &names("h1 h4 h5"));
        assert_eq!(known("h2 h3"), Ok(()));
        assert_eq!(known("h4"), Ok(()));
        let Err(refused) = known("h2 h9") else { panic!() };
        insta::assert_snapshot!(refused, @"--without h9: this is not a voter; the voters are h1, h2, h3, h4, h5");
    }
}
