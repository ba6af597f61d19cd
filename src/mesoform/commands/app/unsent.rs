//! Tells the scheduler of a release that has failed before it got there. Otherwise, `app deploy || app rollback` would
//! undo the release before it.

use crate::cli::DeployArgs;
use crate::commands::session::Session;
use crate::exit::{CommandError, Exit};
use mesoform_api::Route as _;
use mesoform_api::releases::UnsentRelease;
use mesoform_api::routes::ReportUnsentRelease;
use mesoform_cluster::RunError;
use std::sync::atomic::Ordering;

pub async fn report(
    session: &Session,
    args: &DeployArgs,
    release: UnsentRelease,
    result: &anyhow::Result<Exit>,
) {
    let Err(error) = result else { return };
    let is_interrupted = matches!(error.downcast_ref(), Some(CommandError::Interrupted(_)));
    let is_unreachable = matches!(error.downcast_ref(), Some(RunError::Unreachable(_)));
    if args.check
        || is_interrupted
        || is_unreachable
        || session.has_sent_release.load(Ordering::Relaxed)
    {
        return;
    }
    // The command has its own error, and an older scheduler lacks the route.
    let _ = session.client.ask(ReportUnsentRelease.call().body(&release)).await;
}
