//! `mesoform volume`.

mod export;
pub mod import;

use super::app::lookup::{absolute, resolve};
use super::app::status::short_name;
use super::app::{volumes, wipe};
use super::confirm::confirm_on_terminal;
use super::risks::Consent;
use super::session::Session;
use crate::cli::{ImportArgs, VolumeAction};
use crate::exit::Exit;
use anyhow::{Context as _, bail, ensure};
use indicatif::{ProgressBar, ProgressStyle};
use mesoform_api::routes::{MoveVolumes, UseVolumes};
use mesoform_api::volumes::Volume;
use mesoform_api::{Call, Route as _};
use mesoform_cluster::RunError;
use mesoform_streams::exec::Frame;
use mesoform_streams::transfer::{Channel, PROTOCOL, Receiver};
use serde_json::json;
use std::collections::BTreeMap;

/// What the scheduler has sent during a transfer.
#[derive(Default)]
pub struct Answer {
    pub data: Option<String>,
    pub remarks: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Remarks {
    Print,
    OnlyCollect,
}

pub async fn run(action: VolumeAction) -> anyhow::Result<Exit> {
    let consent = match &action {
        VolumeAction::Import(ImportArgs { risks, yes, .. })
        | VolumeAction::Use { risks, yes, .. } => Consent::new(risks, *yes),
        _ => Consent::default(),
    };
    let session = &Session::new(action.api()).await?.with_consent(consent);
    if matches!(
        action,
        VolumeAction::Import(_) | VolumeAction::Use { .. } | VolumeAction::Move { .. }
    ) {
        session.client.begin_change().await?;
    }
    match action {
        VolumeAction::List { id, .. } => return volumes::run(session, id).await,
        VolumeAction::Wipe(args) => return wipe::run(session, &args).await,
        VolumeAction::Export(args) => export::run(session, args).await?,
        VolumeAction::Import(args) => import::run(session, args).await?,
        VolumeAction::Use { copy, yes, .. } => go_back(session, &copy, yes).await?,
        VolumeAction::Move { id, instance, to, .. } => {
            let (first, _) = find_instance(session, &id, instance.as_deref()).await?;
            relocate(session, MoveVolumes.at(&[&first.instance]).with_each("to", to)).await?;
        }
    }
    Ok(Exit::Success)
}

/// Moves all volumes away from `hosts`, except for old copies.
pub async fn evacuate(session: &Session, hosts: &[String]) -> anyhow::Result<()> {
    let mut failed = BTreeMap::new();
    loop {
        let is_left = |it: &Volume| {
            hosts.contains(&it.host) && it.is_current() && !failed.contains_key(&it.instance)
        };
        let Some(volume) = volumes::read(&session.client, "/").await?.into_iter().find(is_left)
        else {
            break;
        };
        let call = MoveVolumes.at(&[&volume.instance]).with_each("avoid", hosts);
        if let Err(error) = relocate(session, call).await {
            session.warn(&format!("{error:#}"));
            failed.insert(volume.instance, volume.app);
        }
    }
    if !failed.is_empty() {
        let apps = Vec::from_iter(failed.into_values()).join(", ");
        bail!(RunError::Failed(format!(
            "the move of {apps} has failed, so no host is drained; remove the cause, or drain without --move-volumes"
        )));
    }
    Ok(())
}

async fn relocate(session: &Session, call: Call<MoveVolumes>) -> anyhow::Result<()> {
    let mut channel = open(session, &call.target).await?;
    follow(session, &mut channel.receiver, &ProgressBar::hidden(), Remarks::Print).await.map(drop)
}

async fn go_back(session: &Session, name: &str, is_confirmed: bool) -> anyhow::Result<()> {
    let copy =
        volumes::read(&session.client, "/").await?.into_iter().find(|it| wipe::has_name(it, name));
    let copy = copy.with_context(|| {
        format!(
            "there is no copy {name:?}; `mesoform volume list` has the names in the column INSTANCE"
        )
    })?;
    confirm_switch(
        session,
        &copy.app,
        &format!("the copy {name} on {}{}", copy.host, volumes::history(&copy)),
        is_confirmed,
    )
    .await?;
    let mut channel = open(session, &UseVolumes.at(&[&copy.instance]).target).await?;
    follow(session, &mut channel.receiver, &ProgressBar::hidden(), Remarks::Print).await.map(drop)
}

async fn confirm_switch(
    session: &Session,
    app: &str,
    origin: &str,
    is_confirmed: bool,
) -> anyhow::Result<()> {
    let plan = format!(
        "{app} restarts with the data of {origin}; its present data is kept as an old copy"
    );
    session.say(&plan, "step", json!({ "message": plan }))?;
    let loss = "Its clients no longer see what they have written since.".to_owned();
    ensure!(
        is_confirmed || confirm_on_terminal(vec![loss]).await,
        "not confirmed; nothing was changed"
    );
    Ok(())
}

/// The first volume of the named or only instance, and all its volumes.
async fn find_instance(
    session: &Session,
    id: &str,
    name: Option<&str>,
) -> anyhow::Result<(Volume, Vec<Volume>)> {
    let app = absolute(&resolve(&session.client, id).await);
    let app = volumes::name_of_owner(&session.client, &app).await?;
    let mut all = volumes::read(&session.client, &app).await?;
    all.retain(|it| it.app == app && name.map_or(it.is_current(), |name| wipe::has_name(it, name)));
    let mut names =
        Vec::from_iter(all.iter().map(|it| format!("{} on {}", short_name(&it.instance), it.host)));
    names.dedup();
    match (all.first(), name) {
        (Some(first), _) if names.len() == 1 => Ok((first.clone(), all)),
        (Some(_), _) => bail!(
            "{app} has several instances with volumes; name one of them: {}",
            names.join(", ")
        ),
        (None, Some(name)) => bail!(
            "{app} has no instance {name:?} with volumes; `mesoform volume list` shows them, and --to names a host"
        ),
        (None, None) => {
            let found = session
                .client
                .get::<serde_json::Value>(&format!("/v2/apps{app}"))
                .await
                .unwrap_or_default();
            if let Some(owner) =
                found["app"]["labels"][mesoform_api::labels::VOLUMES_OF.name].as_str()
            {
                bail!("the volumes that {app} mounts belong to {owner}; name that app instead");
            }
            bail!(
                "{app} has no persistent volumes; an app gets them with its first instance, and `mesoform volume list` shows all"
            )
        }
    }
}

fn find_path(volumes: &[Volume], path: Option<&str>) -> anyhow::Result<String> {
    let all = Vec::from_iter(volumes.iter().map(|it| it.container_path.as_str()));
    match Vec::from_iter(all.iter().filter(|it| {
        path.is_none_or(|path| it.trim_end_matches('/') == path.trim_end_matches('/'))
    }))[..]
    {
        [only] => Ok((*only).to_owned()),
        _ => bail!("choose a volume with --path; the instance has {}", all.join(", ")),
    }
}

async fn open(session: &Session, target: &str) -> anyhow::Result<Channel> {
    let connection =
        session.with_risks(target, async |target| session.client.upgrade(target, PROTOCOL).await);
    Ok(Channel::new(connection.await?, "the scheduler"))
}

/// Waits until the scheduler has finished.
async fn follow(
    session: &Session,
    receiver: &mut Receiver,
    bar: &ProgressBar,
    remarks: Remarks,
) -> anyhow::Result<Answer> {
    let failed = |error: std::io::Error| match error.kind() {
        std::io::ErrorKind::ConnectionAborted => RunError::Failed(format!(
            "{error}; no data is lost; `mesoform volume list` shows which copy is in use"
        )),
        _ => RunError::Failed(error.to_string()),
    };
    let mut answer = Answer::default();
    while let Some(frame) = receiver.frame().await.map_err(failed)? {
        match frame {
            Frame::Stderr(text) => {
                let text = String::from_utf8_lossy(&text);
                if remarks == Remarks::Print {
                    bar.suspend(|| session.say(&text, "step", json!({ "message": text })))?;
                }
                answer.remarks.push(text.into_owned());
            }
            Frame::Stdout(text) => answer.data = Some(String::from_utf8_lossy(&text).into_owned()),
            _ => {}
        }
    }
    Ok(answer)
}

fn progress(session: &Session) -> anyhow::Result<ProgressBar> {
    let bar = if session.is_json() { ProgressBar::hidden() } else { ProgressBar::no_length() };
    Ok(bar.with_style(ProgressStyle::with_template("{binary_bytes}, {binary_bytes_per_sec}")?))
}
