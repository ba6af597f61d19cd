//! `mesoform compose logs`.

use super::project::Deployed;
use crate::cli::{ComposeLogsArgs, LogsArgs, Tail};
use crate::commands::app::logs;
use crate::exit::Exit;
use anyhow::ensure;
use mesoform_api::apps::AppState;

/// Docker keeps the output from before a container's restart, which is an ended instance here.
const ENDED_INSTANCES: u8 = 10;

pub async fn run(project: &Deployed, args: &ComposeLogsArgs) -> anyhow::Result<Exit> {
    ensure!(!project.services.is_empty(), project.absence());
    let services = project.named_or_all(&args.services)?;
    let ids = if args.services.is_empty() {
        vec![project.group.clone()]
    } else {
        services.iter().map(|service| service.target(args.index)).collect::<Result<_, _>>()?
    };
    // The last lines of a service that works are the last lines of its running instances.
    let is_well = |state| matches!(state, AppState::Running | AppState::Finished);
    let omits_ended = args.tail != Tail::All
        && !args.period.is_set()
        && services.iter().all(|service| is_well(service.app.state))
        && (args.services.is_empty() || services.iter().all(|service| !service.is_stopped()));
    let print = async |id| {
        let args = LogsArgs {
            follow: args.follow,
            tail: Some(args.tail),
            period: args.period,
            timestamps: args.timestamps,
            ended: if omits_ended { 0 } else { ENDED_INSTANCES },
            no_prefix: args.style.no_log_prefix,
            separates_streams: false,
            ..LogsArgs::of_task(id, project.session.options.clone())
        };
        logs::run_in_group(&project.session, &args, &project.group).await
    };
    let exits = futures::future::try_join_all(ids.into_iter().map(print)).await?;
    Ok(exits.into_iter().find(|exit| *exit != Exit::Success).unwrap_or(Exit::Success))
}
