use super::confirm::{Confirmation, confirm};
use super::find_cluster::{self, FoundCluster};
use super::local;
use super::run::{OperatorDirUse, RunSettings, finish, until_interrupted};
use super::spec::load::NO_INVENTORY;
use crate::cli::RestartArgs;
use crate::exit::{CommandError, Exit};
use crate::render::{self, count, seconds};
use anyhow::bail;
use mesoform_cluster::{
    AllVoterDataLost, NewClusterPreview, QuorumAcceptance, Run, Service, accept_quorum,
    force_new_cluster, restart,
};
use serde_json::json;
use std::path::PathBuf;

/// `mesoform restart SERVICE -i INV`. With `--accept-quorum`, agents accept the masters of another
/// quorum (key-value store). With `--force-new-cluster`, one voter starts a new quorum with its
/// data.
pub async fn run(mut args: RestartArgs) -> anyhow::Result<Exit> {
    if args.accept_quorum && args.service != Service::Agent {
        bail!(CommandError::Usage("--accept-quorum is for agents: mesoform restart agent".into()));
    }
    if args.force_new_cluster.is_some() && args.service != Service::Quorum {
        bail!(CommandError::Usage(
            "--force-new-cluster is for the quorum: mesoform restart quorum".into()
        ));
    }
    if args.yes && !args.accept_quorum && args.service != Service::Quorum {
        bail!(CommandError::Usage(format!(
            "--yes: restarting the {} needs no confirmation",
            args.service
        )));
    }
    if args.majority.allow_majority_loss && args.service != Service::Quorum {
        bail!(CommandError::Usage(format!(
            "--allow-majority-loss: restarting the {} stops no voter",
            args.service
        )));
    }
    if let Some(data_dir) = find_cluster(&mut args)? {
        return local::restart(&data_dir, &args).await;
    }
    let observer = render::observer(args.output);
    let scope = crate::commands::joined_agents::scope(&args.hosts, &*observer).await?;
    let (cluster, folder) = (scope.spec.name.clone(), scope.spec.state_dir.clone());
    let admits_agents = !scope.spec.options.joining.networks.is_empty();
    let settings = RunSettings::new(OperatorDirUse::MustExist).with_timeout(args.timeout);
    let run = scope.run(&args.hosts, observer.clone(), settings)?;
    let mut run = run.with_majority_loss(args.majority.allow_majority_loss);
    let summary = if args.accept_quorum {
        let confirm_change = async |acceptance: &QuorumAcceptance| {
            args.yes || confirm(acceptance_confirmation(acceptance)).await
        };
        until_interrupted(&mut run, async |run| accept_quorum(run, &confirm_change).await).await?
    } else if let Some(host) = &args.force_new_cluster {
        let confirm_change = async |preview: &NewClusterPreview| {
            args.yes || confirm(new_cluster_confirmation(preview)).await
        };
        let without = args.without.iter().cloned().collect();
        let force =
            async |run: &mut Run| force_new_cluster(run, host, &without, &confirm_change).await;
        until_interrupted(&mut run, force).await?
    } else {
        let confirm_change = async |lost: &AllVoterDataLost| {
            let is_confirmed = args.yes || confirm(empty_quorum_confirmation(&cluster, lost)).await;
            if is_confirmed {
                super::lost_apps::forget(&folder);
            }
            is_confirmed
        };
        until_interrupted(&mut run, async |run| restart(run, args.service, &confirm_change).await)
            .await?
    };
    // Ends the live progress.
    drop(run);
    drop(observer);
    if admits_agents && args.force_new_cluster.is_some() {
        let cure = super::restore::joining::cure(&args.hosts.for_messages());
        super::session::print_warning(args.output, &cure);
    }
    let object = json!({
        "event": "summary", "service": args.service, "hosts": summary.hosts,
        "changed": summary.changed, "unreachable": summary.unreachable, "millis": summary.millis(),
    });
    let duration = seconds(summary.millis());
    let text = if args.accept_quorum {
        super::lost_apps::forget(&folder);
        format!("{} accepted the quorum ({duration})\n", count(summary.changed, "agent"))
    } else {
        let hosts = count(summary.hosts.saturating_sub(summary.unreachable.len()), "host");
        format!("the {} was restarted on {hosts} ({duration})\n", args.service)
    };
    finish(args.output, &summary, &object, &text)
}

/// Sets the inventory if there is no `-i`. Returns the data folder if the command is for the
/// cluster on this machine.
fn find_cluster(args: &mut RestartArgs) -> anyhow::Result<Option<PathBuf>> {
    if !args.hosts.inventory.is_empty() {
        if args.data_dir.is_some() {
            bail!(CommandError::Usage("use either --data-dir or an inventory".into()));
        }
        return Ok(None);
    }
    let is_recovery = args.accept_quorum || args.force_new_cluster.is_some();
    if is_recovery || args.yes || args.majority.allow_majority_loss {
        bail!(CommandError::Usage(format!(
            "{NO_INVENTORY}; only a plain `mesoform restart SERVICE` finds the cluster by itself"
        )));
    }
    if let Some(dir) = &args.data_dir {
        return Ok(Some(local::data_dir(Some(dir))?));
    }
    if args.hosts.limit.is_some() {
        return find_cluster::find_inventory(&mut args.hosts.inventory).map(|()| None);
    }
    match find_cluster::find(&mut args.hosts.inventory)? {
        FoundCluster::Inventory => Ok(None),
        FoundCluster::Local(data_dir) => Ok(Some(data_dir)),
        FoundCluster::None => bail!(CommandError::Usage(format!(
            "{NO_INVENTORY}; there is no hosts.ini or vagrant/hosts.ini here, and no cluster runs \
             on this machine (if it has another data folder, add --data-dir)"
        ))),
    }
}

fn empty_quorum_confirmation(cluster: &str, lost: &AllVoterDataLost) -> Confirmation {
    Confirmation {
        lines: vec![
            format!("all voters have lost the data of the quorum ({})", lost.0.join(", ")),
            "if there is a backup, restore it instead: `mesoform restore FILE`".into(),
            "an empty quorum contains no apps; tasks continue to run, and agents refuse the new \
             masters until `mesoform restart agent --accept-quorum`"
                .into(),
        ],
        question: format!("Enter {cluster} to start an empty quorum"),
        answer: cluster.to_owned(),
    }
}

fn new_cluster_confirmation(preview: &NewClusterPreview) -> Confirmation {
    let NewClusterPreview { host, data, others, unreachable } = preview;
    let mut lines = vec![format!(
        "{host}: {}; the new quorum starts with this data",
        data.describe_with_log_index()
    )];
    for (other, data) in others {
        let data = data.describe_with_log_index();
        lines.push(format!(
            "{other}: {data}; this data is moved aside, and the voter joins the new \
            quorum"
        ));
    }
    for voter in unreachable {
        lines.push(format!(
            "{voter}: does not answer; it joins with `mesoform up` when it is available again; \
             until then it may belong to the old quorum"
        ));
    }
    for (other, _) in preview.ahead() {
        lines.push(format!("warning: {other} has data that {host} lacks, which will be lost"));
    }
    for (other, _) in preview.perhaps_ahead() {
        lines.push(format!("warning: {other} may have data that {host} lacks"));
    }
    lines.push("all leases will end, and keys with a lease will be deleted".into());
    lines.push("agents will accept only the masters of the new quorum".into());
    lines.push(format!("acknowledged writes that did not reach {host} will be lost"));
    Confirmation {
        lines,
        question: format!("Enter {host} to start a new quorum with its data"),
        answer: host.clone(),
    }
}

fn acceptance_confirmation(acceptance: &QuorumAcceptance) -> Confirmation {
    let QuorumAcceptance { quorum, revision, master, agents } = acceptance;
    let mut lines: Vec<String> = agents
        .iter()
        .map(|(host, agent)| {
            let old = agent.seen_quorum.as_deref().unwrap_or("unknown");
            format!("{host}: has accepted quorum {old} up to revision {}", agent.seen_revision)
        })
        .collect();
    lines.push(format!("{master} leads with quorum {quorum}, since revision {revision}"));
    Confirmation {
        lines,
        question:
            "From now on, these agents will refuse the masters of their previous quorum. Running \
             tasks continue. Enter the id of the new quorum to continue"
                .into(),
        answer: quorum.clone(),
    }
}
