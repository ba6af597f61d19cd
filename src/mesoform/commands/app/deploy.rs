//! `mesoform app deploy`: reads the files, and pushes their images.

use super::compose::origin;
use super::release::{Mode, Release};
use super::{image_volumes, unsent};
use crate::cli::{ComposeOptions, DeployArgs};
use crate::commands::definitions::images::LocalImages;
use crate::commands::definitions::{Files, export, report, variables};
use crate::commands::session::{Session, print_warning};
use crate::exit::{CommandError, Exit};
use anyhow::bail;
use mesoform_api::releases::UnsentRelease;
use mesoform_api::risks::OpenRisks;

pub async fn run(args: DeployArgs) -> anyhow::Result<Exit> {
    if args.compose != ComposeOptions::default() || args.remove_orphans || args.pull {
        bail!("the options for Compose files need one as the first FILE");
    }
    let Files { mut definitions, mut jobs, mut mistakes, mut warnings, .. } =
        Files::read(&args.files, args.example);
    if args.suspended {
        mistakes.extend(export::suspend(&mut definitions));
        export::disable(&mut jobs);
    }
    let (job_count, output) = (jobs.len(), args.api.output);
    definitions.extend(jobs);
    variables::apply(args.substitute, &mut definitions, &mut warnings, &mut mistakes);
    warnings.iter().for_each(|warning| print_warning(output, &warning.to_string()));
    let session = &match Session::for_change(&args.api, &args.change, args.yes).await {
        Ok(session) if mistakes.is_empty() || !definitions.is_empty() => session,
        Err(error) if mistakes.is_empty() => return Err(error),
        _ => return Err(report(output, mistakes)),
    };
    let mode = Mode::of(&args);
    let ids = definitions.iter().filter_map(|definition| definition.value["id"].as_str());
    let unsent =
        UnsentRelease { ids: ids.map(str::to_owned).collect(), on_failure: mode.on_failure };
    let mut release = Release::new(session, mode, definitions, job_count);
    release.files.mistakes.extend(mistakes);
    let result = push_and_apply(session, &args, release).await;
    unsent::report(session, &args, unsent, &result).await;
    result
}

async fn push_and_apply(
    session: &Session,
    args: &DeployArgs,
    mut release: Release<'_>,
) -> anyhow::Result<Exit> {
    if let Some(file) = args.files.first().filter(|file| file.is_file()) {
        release.commit = origin::commit(file.parent().unwrap_or(file)).await;
    }
    if args.suspended && args.check {
        session.warn("only a check without --suspended says whether the instances fit");
    }
    let is_refused = args.push && push(session, args, &mut release).await?;
    let unread = image_volumes::keep(session, release.apps_mut(), args.check).await?;
    let exit = release.apply().await?;
    unread.name_lost_paths(session).await;
    Ok(if is_refused { Exit::HostFailed } else { exit })
}

/// Returns whether a check has found a risk that the safeguards would refuse.
async fn push(
    session: &Session,
    args: &DeployArgs,
    release: &mut Release<'_>,
) -> anyhow::Result<bool> {
    let output = session.output;
    // Nothing is sent while any part has a mistake.
    let mut images = LocalImages::find(session, &mut release.definitions).await?;
    let plan = release.validate(|values| images.assume_pushed(values)).await?;
    let open =
        OpenRisks { risks: Vec::from_iter(images.select(&plan)?), safeguards: plan.safeguards };
    let is_refused = match args.check {
        true => session.consent.preview(open, output),
        false => session.consent.decide(open, output).await.map(|()| false)?,
    };
    images.push(&mut release.definitions, args.check).await.map(|()| is_refused)
}

/// Without a file, takes the one that Compose would take.
pub fn find_files(args: &mut DeployArgs) -> Result<(), CommandError> {
    args.files.append(&mut args.file);
    if args.files.is_empty() && args.example.is_none() {
        let names = mesoform_compose::FILE_NAMES.into_iter();
        let found = names.map(std::path::PathBuf::from).find(|file| file.is_file());
        args.files.push(found.ok_or_else(|| {
            CommandError::Usage(
                "this folder has no compose.yaml; name a FILE, or try --example hello".to_owned(),
            )
        })?);
    }
    Ok(())
}
