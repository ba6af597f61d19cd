//! `mesoform restore`: the `quorum` from a file; from a scheduled backup, also what the cluster then lacks.

mod content;
pub(super) mod joining;
mod quorum;
mod tokens;

use super::app::status::short_name;
use super::app::volumes;
use super::app::wipe::delete_instance;
use super::backup_source::{Source, to_temporary_file};
use super::ctrl_c::ctrl_c;
use super::risks::Consent;
use super::session::{Session, print_warning};
use super::volume::import;
use crate::cli::RestoreArgs;
use crate::exit::{CommandError, Exit};
use anyhow::Context as _;
use mesoform_api::Route as _;
use mesoform_api::backups::Backup;
use mesoform_api::risks::RiskKind;
use mesoform_api::routes::{ImportVolumes, ListReservations, ListSecrets, SetSecret, ShowBackups};
use mesoform_api::secrets::SecretValue;
use mesoform_api::volumes::{Volume, VolumeState, lineage};
use mesoform_backups::{QUORUM_FILE, SECRETS_FILE, file_of};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use tokio::task::spawn_blocking;

const CONTINUE: &str =
    "the data is not complete; remove the cause, and repeat the command with --data-only";
const INTERRUPTED: &str =
    "interrupted; the data is not complete, so repeat the command with --data-only";

pub async fn run(args: RestoreArgs) -> anyhow::Result<Exit> {
    let Some(source) = Source::open(&args.file, &args.backup).await? else {
        return quorum::run(&args, &args.file, async || {}).await;
    };
    source.warnings.iter().for_each(|it| print_warning(args.output, it));
    let backup = source
        .catalog
        .0
        .iter()
        .rfind(|it| it.has_quorum)
        .context("there is no backup of the whole cluster up to that time")?;
    if !args.data_only {
        let file =
            to_temporary_file(source.read(&file_of(backup.time, QUORUM_FILE)).await?).await?;
        let send_content = async || content::send_early(&args, &source, backup).await;
        quorum::run(&args, file.path(), send_content).await?;
    } else if !args.keep_token.is_empty() {
        tokens::review(&args).await?;
    }
    tokio::select! {
        result = restore_data(&args, &source, backup) => result,
        _ = ctrl_c() => Err(CommandError::Interrupted(INTERRUPTED.to_owned()).into()),
    }
}

async fn restore_data(
    args: &RestoreArgs,
    source: &Source,
    backup: &Backup,
) -> anyhow::Result<Exit> {
    let session = Session::new(&args.hosts.api(args.output)).await?;
    let session = &session.with_consent(Consent::new(&args.risks, args.yes));
    // Only the volumes of hosts that this cluster does not have are replaced, so none of its apps can run twice or lose a file.
    session
        .consent
        .allowed()
        .extend([RiskKind::RunTwice, RiskKind::EmptyVolumes].map(|it| it.to_string()));
    restore_secrets(session, source, backup).await.context(CONTINUE)?;
    let is_complete = content::send_missing(session, source, backup).await;
    let mut kept = BTreeSet::new();
    if !restore_volumes(session, source, args.backup.at.is_some(), &mut kept)
        .await
        .context(CONTINUE)?
        || !is_complete
    {
        session.warn(CONTINUE);
        return Ok(Exit::HostFailed);
    }
    let problems = session.client.ask(ShowBackups.call()).await?.problems;
    let rest = String::from_iter(problems.iter().map(|it| format!("; {}; {}", it.cause, it.cure)));
    for app in &kept {
        session.warn(&format!(
            "{app} keeps the data that its host has; to load that of this backup, run `mesoform volume import {app} {} --backup-key FILE --at {}`",
            args.file.display(),
            backup.time
        ));
    }
    let exception =
        if kept.is_empty() { "" } else { ", except for the volumes that the hosts still had" };
    let text = format!("the backup of {} is restored{exception}{rest}", backup.time);
    session
        .say(&text, "restored", json!({ "time": backup.time, "kept": kept }))
        .map(|()| Exit::Success)
}

async fn restore_secrets(
    session: &Session,
    source: &Source,
    backup: &Backup,
) -> anyhow::Result<()> {
    let json = source.read(&file_of(backup.time, SECRETS_FILE)).await?;
    let mut values: BTreeMap<String, String> =
        spawn_blocking(|| serde_json::from_reader(std::io::BufReader::new(json))).await??;
    for secret in session.client.ask(ListSecrets.call()).await?.secrets {
        if let Some(value) = values.remove(&secret.name).filter(|_| secret.problem.is_some()) {
            let call = SetSecret
                .at(&[&secret.name])
                .body(&SecretValue { value: None, base64: Some(value) });
            session
                .client
                .ask(call)
                .await
                .with_context(|| format!("cannot set the secret {}", secret.name))?;
        }
    }
    Ok(())
}

/// Leaves the volumes that an agent has, since they may be newer, and adds their apps to `kept`.
/// Returns whether all imports have succeeded.
async fn restore_volumes(
    session: &Session,
    source: &Source,
    has_time: bool,
    kept: &mut BTreeSet<String>,
) -> anyhow::Result<bool> {
    let agents = session.client.ask(ListReservations.call()).await?.0.agents;
    let mut all = volumes::read(&session.client, "/").await?;
    let mounted = volumes::former_owners(&session.client).await?;
    let saved = BTreeSet::from_iter(source.catalog.copies().map(|(_, it)| &it.app));
    for app in saved.into_iter().filter(|app| all.iter().all(|it| it.app != **app)) {
        session.warn(&format!("the volumes of the removed app {app} are not restored; deploy it, and run `mesoform volume import {app} --backup-key FILE`"));
    }
    let on_agents = agents.iter().flat_map(|agent| agent.reserved.volumes());
    let usable = on_agents.filter(|found| {
        all.iter()
            .all(|it| it.id != found.id || it.is_current() && it.state != VolumeState::Loading)
    });
    let present = BTreeSet::from_iter(usable.map(|volume| lineage(&volume.id)));
    // The newer data of a host that is only down must not be replaced unasked.
    let is_down = |volume: &&Volume| {
        agents.iter().any(|agent| {
            !agent.is_connected && agent.reserved.volumes().any(|it| it.id == volume.id)
        })
    };
    let mut is_complete = true;
    for Volume { app, host, instance, .. } in
        all.iter().filter(|it| it.is_current()).filter(is_down)
    {
        let name = short_name(instance);
        session.warn(&format!("{app} waits for its newer data on {host}; if that host is off for good, run `mesoform volume import {app} --backup-key FILE --instance {name} --allow run-twice`"));
        is_complete = false;
    }
    let is_kept = |it: &&Volume| {
        present.contains(lineage(&it.instance)) && !source.catalog.last_of(&it.instance).is_empty()
    };
    kept.extend(all.iter().filter(is_kept).map(|it| it.app.clone()));
    all.retain(|it| it.is_current() && !present.contains(lineage(&it.instance)));
    for volume in &all {
        if let Some(path) = volume.host_path() {
            session.warn(&format!(
                "no backup has the host's path {path}, at which {} has data; copy it to the new hosts yourself",
                volume.app
            ));
        }
    }
    let with_data =
        BTreeSet::from_iter(all.iter().filter(|it| !it.is_anchor()).map(|it| it.instance.clone()));
    all.dedup_by(|one, other| one.instance == other.instance);
    // A dump needs a running app, which may mount the volumes of others.
    all.sort_by_key(|it| {
        source.catalog.last_of(&it.instance).iter().any(|(_, it)| it.container_path.is_none())
    });
    for volume in all {
        let (app, name) = (&volume.app, short_name(&volume.instance));
        if !with_data.contains(&volume.instance) {
            if let Err(error) = release_anchor(session, &volume).await {
                session.warn(&format!("{app}: {error:#}"));
                is_complete = false;
            }
            continue;
        }
        if !volume.app_exists && mounted.iter().all(|(_, owner)| owner != app) {
            session.warn(&format!("the volumes of the removed app {app} are not restored; `mesoform volume import` can do that"));
            continue;
        }
        let saved = source.catalog.last_of(&volume.instance);
        let Some(time) = saved.iter().map(|(time, _)| time).min() else {
            session.warn(&format!("no backup has the volumes of {app}, so it waits; `mesoform volume import` gives it data, and `mesoform volume wipe {app} {name}` starts it empty"));
            continue;
        };
        session.say(
            &format!("{app} gets its data of {time}"),
            "volume",
            json!({ "app": app, "time": time }),
        )?;
        let call =
            ImportVolumes.at(&[&volume.instance]).with("origin", format!("the backup of {time}"));
        let result = async {
            import::show_choice(session, source, &saved, has_time).await?;
            import::send_backup(session, call, source, &saved).await
        };
        if let Err(error) = result.await {
            session.warn(&format!("{app}: {error:#}"));
            is_complete = false;
        }
    }
    Ok(is_complete)
}

/// Lets a service that only its open ports have bound to a lost host start on another one.
async fn release_anchor(session: &Session, volume: &Volume) -> anyhow::Result<()> {
    delete_instance(session, volume, true).await?;
    if volume.app_exists {
        session.warn(&format!(
            "{} opens its ports on a new host; `mesoform app show {0}` names it for your clients",
            volume.app
        ));
    }
    Ok(())
}
