//! Whether a `compose.override.yaml` belongs to the cluster. It often has the passwords and the debug settings of a
//! laptop. So the first `up` needs a decision, and later commands follow what the project was deployed with.

use super::project::Files;
use crate::cli::{ApiOptions, ComposeAction};
use crate::commands::app::{compose, lookup};
use crate::commands::find_cluster::note;
use crate::commands::risks::Consent;
use crate::commands::session::Session;
use mesoform_api::risks::{OpenRisks, Risk, RiskKind};
use mesoform_compose::{Project, Remarks};
use std::time::Duration;
use tokio::time::timeout;

/// `config` also works while the cluster does not answer.
const CONFIG_TIMEOUT: Duration = Duration::from_secs(3);

pub async fn choose(
    files: &mut Files,
    api: &ApiOptions,
    action: &ComposeAction,
    is_dry_run: bool,
) -> anyhow::Result<()> {
    let up = match action {
        ComposeAction::Up(up) => Some(up),
        ComposeAction::Pull(_)
        | ComposeAction::Build(_)
        | ComposeAction::Run(_)
        | ComposeAction::Config(_) => None,
        _ => return Ok(()),
    };
    let mut sources = compose::sources(files.paths()?, &files.options);
    let Some(path) = sources.find_override().filter(|_| !files.options.no_override) else {
        return Ok(());
    };
    // The command itself reports a missing cluster, and the mistakes in the files.
    let Ok(session) = Session::new(api).await else { return Ok(()) };
    sources.files.push(path.clone());
    let group = Project::read(&sources, &Remarks::default()).group();
    let name = path.file_name().unwrap_or_default().display().to_string();
    let is_wanted =
        up.is_some_and(|up| up.change.risks.allow.contains(&RiskKind::NewOverride.to_string()));
    let asking = lookup::project(&session.client, &group);
    let record = if matches!(action, ComposeAction::Config(_)) {
        timeout(CONFIG_TIMEOUT, asking).await.ok().and_then(Result::ok).and_then(|it| it.project)
    } else {
        asking.await?.project
    };
    match (record, up) {
        _ if is_wanted => {}
        (Some(record), _) if !record.merged_files.contains(&name) => {
            files.options.no_override = true;
            note(&format!(
                "{name} is left out, as in the last release; `up --allow new-override` merges it"
            ));
        }
        (None, Some(up)) => {
            let risk = Risk::new(
                RiskKind::NewOverride,
                format!(
                    "the cluster would get the settings in {name}, which is often meant for a laptop"
                ),
                "Add --no-override once; the project remembers that",
            );
            let open = OpenRisks { risks: vec![risk], safeguards: session.has_safeguards().await? };
            let consent = Consent::new(&up.change.risks, up.yes || up.change.force);
            if is_dry_run || up.dry_run {
                consent.preview(open, api.output);
            } else {
                consent.decide(open, api.output).await?;
            }
        }
        (None, None) if matches!(action, ComposeAction::Build(_) | ComposeAction::Config(_)) => {
            note(&format!("{name} is merged, as by Compose; --no-override leaves it out"));
        }
        _ => {}
    }
    Ok(())
}
