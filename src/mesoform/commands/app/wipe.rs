//! `mesoform app wipe`.

use super::lookup::absolute;
use super::status::short_name;
use super::volumes::{self, MeasuredVolume, describe};
use crate::cli::WipeArgs;
use crate::commands::risks::Consent;
use crate::commands::session::{Session, print_event};
use crate::exit::Exit;
use crate::render::{self, one_line};
use anyhow::bail;
use mesoform_api::Route as _;
use mesoform_api::risks::{OpenRisks, Risk, RiskKind};
use mesoform_api::routes::{DeleteVolumes, KillTask};
use mesoform_api::volumes::{Volume, VolumeState};

pub async fn run(session: &Session, args: &WipeArgs) -> anyhow::Result<Exit> {
    let app = absolute(&args.id);
    let mut volumes = volumes::read(&session.client, &app).await?;
    volumes.retain(|volume| volume.app == app);
    let list = session.command("volumes");
    if volumes.is_empty() {
        bail!("{app} has no persistent volumes; {list} shows all volumes");
    }
    let mut names = args.instances.iter();
    if let Some(name) = names.find(|name| !volumes.iter().any(|volume| has_name(volume, name))) {
        bail!(
            "{app} has no instance {name:?} with volumes; nothing was deleted; {list} shows them"
        );
    }
    if !args.instances.is_empty() {
        confirm_choice(session, args, &volumes).await?;
        volumes.retain(|volume| args.instances.iter().any(|name| has_name(volume, name)));
    } else if let Some(old) = volumes.iter().find(|volume| volume.state == VolumeState::Replaced) {
        let only_old = session.command(&format!("wipe {app} {}", short_name(&old.instance)));
        bail!(
            "{app} has an old copy on {}, which {only_old} deletes; name each instance or copy to delete",
            old.host
        );
    }
    if !args.yes {
        let line = |volume: &Volume| match volume.task {
            Some(_) => format!("{} with its data, and the task that uses it", describe(volume)),
            None => format!("{} with its data", describe(volume)),
        };
        session.confirm_removal(volumes.iter().map(line).collect()).await?;
    }
    // The scheduler deletes all volumes of an instance together, and lists them one after the other.
    for of_instance in volumes.chunk_by(|a, b| a.instance == b.instance) {
        let [first, ..] = of_instance else { continue };
        delete_instance(session, first, args.force).await?;
        for volume in of_instance {
            match session.is_json() {
                true => print_event("wiped", MeasuredVolume::from(volume.clone())),
                false => {
                    render::print_result(&format!("deleting {}\n", one_line(&describe(volume))))?
                }
            }
        }
    }
    Ok(Exit::Success)
}

/// Whoever deletes old copies can easily take the wrong id from the list.
async fn confirm_choice(session: &Session, args: &WipeArgs, all: &[Volume]) -> anyhow::Result<()> {
    let is_named = |volume: &Volume| args.instances.iter().any(|name| has_name(volume, name));
    let current = all.iter().find(|it| it.is_current() && is_named(it));
    let old = all.iter().find(|it| it.state == VolumeState::Replaced && !is_named(it));
    let Some((current, old)) = current.zip(old).filter(|_| args.yes) else { return Ok(()) };
    let risk = Risk::new(
        RiskKind::WipeCurrentCopy,
        format!("{} is the current copy", describe(current)),
        format!("Name an old one, such as {}", short_name(&old.instance)),
    );
    let open = OpenRisks { risks: vec![risk], safeguards: session.has_safeguards().await? };
    Consent::new(&args.risks, true).decide(open, session.output).await
}

/// Deletes all volumes of the instance that has `volume`, and its task.
pub async fn delete_instance(
    session: &Session,
    volume: &Volume,
    force: bool,
) -> anyhow::Result<()> {
    if let Some(task) = &volume.task {
        let call = KillTask.at(&[&volume.app, task]).with("wipe", true);
        session.change(call.with("force", force)).await?;
    } else {
        session.change(DeleteVolumes.at(&[&volume.instance]).with("force", force)).await?;
    }
    Ok(())
}

/// Only whole names match, so that a typing error deletes nothing.
pub fn has_name(volume: &Volume, name: &str) -> bool {
    name == volume.instance
        || name == short_name(&volume.instance)
        || Some(name) == volume.task.as_deref()
}
