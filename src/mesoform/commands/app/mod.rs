//! `mesoform app`: one file for each subcommand, and these for all of them:
//!
//! | file | job |
//! |---|---|
//! | `status.rs`, `lookup.rs` | read the state of apps; find an app by its id |
//! | `release.rs`, `plan.rs`, `locked.rs`, `unsent.rs` | send a release; show what it changes; explain a refusal; report an early failure |
//! | `wait.rs`, `goal.rs`, `progress.rs`, `undone.rs` | follow a deployment to its goals; display it; follow its undo |

mod autoscale;
mod canary;
pub mod compose;
mod deploy;
mod events;
pub mod exec;
pub mod forward;
pub mod goal;
pub mod group;
pub mod history;
mod image_volumes;
mod list;
pub mod locked;
pub mod logs;
pub mod lookup;
mod older_cluster;
mod plan;
mod progress;
mod release;
pub mod remove;
mod requests;
pub mod rollback;
pub mod run;
pub mod scale;
mod show;
pub mod status;
mod undone;
mod unsent;
pub mod volumes;
mod wait;
pub mod wipe;

use super::risks::Consent;
use super::session::Session;
use super::unread_options;
use crate::cli::{ApiOptions, AppAction, ChangeOptions, DeployArgs};
use crate::exit::Exit;
use group::Group;

pub async fn run(mut action: AppAction) -> anyhow::Result<Exit> {
    if let AppAction::Deploy(args) = &mut action {
        deploy::find_files(args)?;
    }
    match action {
        AppAction::Deploy(args) => {
            let is_compose = compose::is_meant(&args.files);
            deploy_files(args, is_compose).await
        }
        AppAction::Convert(args) => compose::convert(&args),
        AppAction::List { group, api } => list::run(&Session::new(&api).await?, group).await,
        AppAction::Show { id, api } => {
            let session = &Session::new(&api).await?;
            match Group::find(session, &id).await? {
                Some(group) => group.show().await,
                None => show::run(session, &id).await,
            }
        }
        AppAction::Scale { id, instances, change, api } => {
            make_change(&api, &change, false, async |it| {
                scale::run(it, &id, instances, &change).await
            })
            .await
        }
        AppAction::Autoscale(args) => autoscale::run(&Session::new(&args.api).await?, &args).await,
        AppAction::Restart { id, change, api } => {
            make_change(&api, &change, false, async |it| match Group::find(it, &id).await? {
                Some(group) => group.restart(&change).await,
                None => {
                    scale::update_old_proxies(it, &id, &change).await?;
                    scale::restart(it, &id, &change).await
                }
            })
            .await
        }
        AppAction::Promote { id, wait, api } => {
            scale::promote(&Session::new(&api).await?, &id, wait).await
        }
        AppAction::Rollback(args) => {
            make_change(&args.api, &args.change, args.yes, async |it| {
                rollback::run(it, &args).await
            })
            .await
        }
        AppAction::Remove { ids, yes, change, api } => {
            make_change(&api, &change, yes, async |it| remove::run(it, &ids, yes, &change).await)
                .await
        }
        AppAction::Volumes { id, api } => volumes::run(&Session::new(&api).await?, id).await,
        AppAction::Wipe(args) => wipe::run(&Session::new(&args.api).await?, &args).await,
        AppAction::Logs(args) if args.requests => {
            requests::run(&Session::new(&args.api).await?, &args).await
        }
        AppAction::Logs(mut args) => {
            let session = Session::new(&args.api).await?;
            args.id = lookup::resolve(&session.client, &args.id).await;
            match &args.command {
                Some(id) => run::print_logs(&session, &args, id.as_deref()).await,
                None => logs::run(&session, &args).await,
            }
        }
        AppAction::Run(args) => {
            let session =
                Session::new(&args.api).await?.with_consent(Consent::new(&args.risks, false));
            if !args.command.is_empty() {
                unread_options::check_user(&session).await?;
            }
            run::run(&session, &args).await
        }
        AppAction::Exec(mut args) => {
            let session = Session::new(&args.api).await?;
            unread_options::check_user(&session).await?;
            args.id = lookup::resolve(&session.client, &args.id).await;
            exec::run(&session, &args).await
        }
        AppAction::Forward(args) => {
            let session = Session::new(&args.api).await?;
            let id = lookup::resolve(&session.client, &args.id).await;
            forward::run(&session, &id, &args.ports).await
        }
        AppAction::Events { id, period, api } if period.is_set() => {
            events::list_past(&Session::new(&api).await?, id, period).await
        }
        AppAction::Events { id, api, .. } => events::run(&Session::new(&api).await?, id).await,
    }
}

pub async fn deploy_files(args: DeployArgs, is_compose: bool) -> anyhow::Result<Exit> {
    let (api, is_check) = (args.api.clone(), args.check);
    let exit = if is_compose { compose::deploy(args).await } else { deploy::run(args).await }?;
    if !is_check {
        super::lost_apps::remember_deployment(&api).await;
    }
    Ok(exit)
}

async fn make_change(
    api: &ApiOptions,
    options: &ChangeOptions,
    is_confirmed: bool,
    change: impl AsyncFnOnce(&Session) -> anyhow::Result<Exit>,
) -> anyhow::Result<Exit> {
    let session = Session::for_change(api, options, is_confirmed).await?;
    match change(&session).await {
        Ok(exit) => Ok(exit),
        Err(error) => Err(locked::explain(&session, error).await),
    }
}
