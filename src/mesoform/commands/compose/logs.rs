//! `mesoform compose logs`.

use super::project::{Deployed, Service};
use crate::cli::{ComposeLogsArgs, LogsArgs, Tail};
use crate::commands::app::{logs, run::print_logs};
use crate::exit::Exit;
use anyhow::ensure;
use mesoform_api::apps::AppState;

/// Docker keeps the output from before a container's restart, which is an ended instance here.
const ENDED_INSTANCES: u8 = 10;

pub async fn run(project: &Deployed, args: &ComposeLogsArgs) -> anyhow::Result<Exit> {
    ensure!(!project.services.is_empty(), project.absence());
    let services = project.named_or_all(&args.services)?;
    let (session, mut ids) = (&project.session, Vec::new());
    for service in &services {
        match project.last_run(service).await? {
            Some(last) if args.period.contains(last.ended_at.unwrap_or(last.started_at).into()) => {
                let of_app = LogsArgs::of_task(service.app.id.clone(), session.options.clone());
                print_logs(session, &of_app, Some(&last.id)).await?;
            }
            Some(_) => {}
            None => ids.push(service.target(args.index)?),
        }
    }
    if args.services.is_empty() {
        ids = vec![project.group.clone()];
    }
    // Without a crash, the ended instances are those of earlier releases, which would bury the last lines.
    let is_well = |Service { app, .. }: &&Service| {
        app.last_failure.is_none() && (app.state == AppState::Running || args.services.is_empty())
    };
    let omits_ended =
        args.tail != Tail::All && !args.period.is_set() && services.iter().all(is_well);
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
