use super::joining;
use crate::cli::RestoreArgs;
use crate::commands::confirm::{Confirmation, confirm};
use crate::commands::run::{OperatorDirUse, RunSettings, finish, until_interrupted};
use crate::commands::session::print_warning;
use crate::commands::warnings;
use crate::exit::Exit;
use crate::formats;
use crate::render::{self, Style, count, seconds};
use anyhow::{Context as _, bail};
use jiff::Timestamp;
use mesoform_cluster::{RestoreOptions, RestorePreview, StoredFormat, restore};
use mesoform_quorum::{BackupInfo, check_backup};
use serde_json::json;
use std::fs::File;
use std::path::Path;
use std::sync::OnceLock;

/// `mesoform restore`: starts a new quorum (key-value store) with the data of a backup.
/// `prepare` runs after the confirmation, while the old quorum still serves.
pub async fn run(args: &RestoreArgs, file: &Path, prepare: impl AsyncFn()) -> anyhow::Result<Exit> {
    let (info, stored) = read_backup_info(file)?;
    let binaries = args.binary.load().await?;
    let observer = render::observer(args.output);
    let scope = crate::commands::joined_agents::scope(&args.hosts, &*observer).await?;
    let cluster = scope.spec.name.clone();
    let rotation = mesoform_cluster::Rotation::last(&scope.spec.state_dir);
    check_cluster_name(args, &info, &cluster)?;
    let (api, folder) = (args.hosts.api(args.output), scope.spec.state_dir.clone());
    let admits_agents = !scope.spec.options.joining.networks.is_empty();
    let join_token = OnceLock::new();
    let settings = RunSettings::new(OperatorDirUse::Create).with_timeout(args.timeout);
    let mut run = scope.run(&args.hosts, observer.clone(), settings)?.with_binaries(binaries);
    let confirm_restore = async |preview: &RestorePreview| {
        let is_confirmed = args.yes || confirm(confirmation(&cluster, &info, preview)).await;
        if is_confirmed {
            prepare().await;
        }
        // As late as possible, since a colleague may revoke it. `--keep-token` ends all tokens that it does not name.
        if is_confirmed
            && admits_agents
            && args.keep_token.is_empty()
            && let Some(token) = joining::read_token(&api, &folder).await
        {
            let _ = join_token.set(token);
        }
        is_confirmed
    };
    let without = args.without.iter().cloned().collect();
    let options = RestoreOptions { overwrite: args.overwrite, without };
    let summary = until_interrupted(&mut run, async |run| {
        restore(run, file, &stored, &options, &confirm_restore).await
    })
    .await?;
    // Ends the live progress.
    drop(run);
    drop(observer);
    let rotation_end = rotation.as_ref().and_then(|rotation| rotation.ended_at);
    let precedes_rotation =
        rotation_end.is_some_and(|end| info.created_at < end.as_second().unsigned_abs());
    if precedes_rotation {
        let warning = "the backup is from before `mesoform rotate`, so all secrets have their values of that time; change them again";
        print_warning(args.output, warning);
    }
    if let Some(rotation) = rotation {
        crate::commands::rotate::revoke_again(&rotation, &api).await;
    }
    super::tokens::review(args).await?;
    if admits_agents {
        let cure = joining::cure(&args.hosts.for_messages());
        match join_token.get() {
            Some(token) => joining::store_token(&api, token).await.context(cure)?,
            None => print_warning(args.output, &cure),
        }
        joining::update_agents(&api, &folder, precedes_rotation).await.context(
            "the quorum is restored, but its list of the agents that have joined by themselves is outdated; repeat the command",
        )?;
    }
    let object = json!({
        "event": "summary", "cluster": cluster, "restored": info, "hosts": summary.hosts,
        "changed": summary.changed, "unreachable": summary.unreachable, "millis": summary.millis(),
        "health": summary.health,
    });
    let text = format!(
        "the cluster {cluster:?} is running on {} with the backup of revision {} ({})\n",
        count(summary.hosts.saturating_sub(summary.unreachable.len()), "host"),
        info.revision,
        seconds(summary.millis())
    );
    let text = text + &warnings::of_health(&summary, Style::of_stdout(args.output.color));
    finish(args.output, &summary, &object, &text)
}

fn read_backup_info(path: &Path) -> anyhow::Result<(BackupInfo, Vec<StoredFormat>)> {
    let name = path.display();
    let mut file = File::open(path).with_context(|| format!("cannot read {name}"))?;
    // Refuse folders, and pipes, which cannot be read twice.
    let kind = file.metadata().with_context(|| format!("cannot read {name}"))?.file_type();
    if !kind.is_file() {
        let kind = if kind.is_dir() { "a directory" } else { "not a regular file" };
        bail!("{name} is {kind}; name a file that `mesoform backup` has written");
    }
    let info = check_backup(&mut file).with_context(|| name.to_string())?;
    let stored = formats::in_backup(&mut file, &info);
    Ok((info, stored))
}

/// Checks that the backup belongs to this cluster, or to the cluster that `--from-cluster` names.
/// `--yes` does not skip this check.
fn check_cluster_name(args: &RestoreArgs, info: &BackupInfo, cluster: &str) -> anyhow::Result<()> {
    let (file, owner) = (args.file.display(), &info.cluster);
    match &args.from_cluster {
        Some(expected) if expected != owner => {
            bail!(
                "{file} is a backup of the cluster `{owner}`, but --from-cluster names `{expected}`"
            )
        }
        None if owner != cluster => bail!(
            "{file} is a backup of the cluster `{owner}`, but the inventory describes `{cluster}`; \
             to use it anyway, add --from-cluster {owner}"
        ),
        _ => Ok(()),
    }
}

fn confirmation(cluster: &str, info: &BackupInfo, preview: &RestorePreview) -> Confirmation {
    let created_at =
        i64::try_from(info.created_at).ok().and_then(|s| Timestamp::from_second(s).ok());
    let created_at = created_at.map_or_else(|| "at an unknown time".into(), |at| at.to_string());
    let mut lines = vec![format!(
        "the backup: quorum of the cluster {:?} at revision {}, created {created_at}",
        info.cluster, info.revision
    )];
    if info.cluster != cluster {
        lines.push(format!("warning: it belongs to another cluster than {cluster:?}"));
    }
    for (host, data) in &preview.replaced {
        lines.push(format!("{host}: the data of its voter is moved aside: {data}"));
    }
    for voter in &preview.unreachable {
        lines.push(format!(
            "{voter}: does not answer, and the data of its voter is unknown; it joins with \
             `mesoform up` when it is available again; until then it may belong to the old quorum"
        ));
    }
    lines.push(format!("{}: its voter starts a new quorum, and the others join", preview.host));
    lines.push("all leases will end, and keys with a lease will be deleted".into());
    lines.push("agents will accept only the masters of the new quorum".into());
    lines.push(
        "writes after the backup will be lost, and tasks that it does not contain will be killed"
            .into(),
    );
    Confirmation {
        lines,
        question: format!(
            "Enter the name of the cluster, {cluster:?} (without the quotes), to continue"
        ),
        answer: cluster.to_owned(),
    }
}
