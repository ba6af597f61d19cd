//! `mesoform compose`: the lines of Docker Compose, over the code of `app`. `project.rs` finds the files and the
//! project's apps. The other files each have one command, or a few related ones.

mod config;
mod copy;
mod down;
mod instances;
mod list;
mod logs;
mod override_file;
mod process;
mod project;
mod rollback;
mod stats;
mod up;

use super::app::{self, forward};
use super::session::Session;
use crate::cli::{
    ApiOptions, ChangeArgs, ChangeOptions, ColorChoice, ComposeAction, ComposeArgs, DRY_RUN_TIP,
    RollbackArgs, WaitOptions,
};
use crate::exit::{CommandError, Exit};
use anyhow::bail;
use project::{Deployed, Files};

const DEFAULT_TIMEOUT_SECONDS: u64 = 600;

pub async fn run(args: ComposeArgs) -> anyhow::Result<Exit> {
    let mut api = ApiOptions { output: args.output(), ..args.api };
    if args.dry_run && !matches!(args.action, ComposeAction::Up(_)) {
        bail!(CommandError::Usage(DRY_RUN_TIP.to_owned()));
    }
    let mut files = Files::find(args.project)?;
    files.choose_inventory(&mut api);
    override_file::choose(&mut files, &api, &args.action, args.dry_run).await?;
    match args.action {
        ComposeAction::Up(mut up) => {
            up.dry_run |= args.dry_run;
            without_color_if(up.style.no_color, &mut api);
            up::run(&files, api, up).await
        }
        ComposeAction::Config(config) => {
            // A session reports the variables that nothing reads.
            if !api.extra_vars.is_empty() {
                Session::new(&api).await?;
            }
            config::print(&files, api.output, &config)
        }
        ComposeAction::Build(build) => config::build(&files, &api, &build).await,
        ComposeAction::Pull(pull) => {
            let options = files.options_for(&pull.services, pull.include_deps);
            app::compose::pull::run(files.paths()?, &options, &api, &pull).await
        }
        ComposeAction::Ls(ls) => list::projects(&Session::new(&api).await?, &ls).await,
        ComposeAction::Ps(ps) => list::instances(&Deployed::open(&files, &api).await?, &ps).await,
        ComposeAction::Stats(stats) => {
            stats::run(&Deployed::open(&files, &api).await?, &stats).await
        }
        ComposeAction::Logs(logs) => {
            without_color_if(logs.style.no_color, &mut api);
            logs::run(&Deployed::open(&files, &api).await?, &logs).await
        }
        ComposeAction::Exec(exec) => {
            process::exec(&Deployed::open(&files, &api).await?, exec).await
        }
        ComposeAction::Run(run) => process::run(&files, &api, run).await,
        ComposeAction::Cp(copy) => copy::run(&Deployed::open(&files, &api).await?, &copy).await,
        ComposeAction::Forward { service, ports, index } => {
            let project = Deployed::open(&files, &api).await?;
            let id = project.service(&service)?.target(index)?;
            forward::run(&project.session, &id, &ports).await
        }
        ComposeAction::Down(args) => {
            down::check(&args)?;
            let options = change_options(&args.change, None);
            change(&files, &api, &options, args.yes, async |project| {
                down::run(project, &args, &options).await
            })
            .await
        }
        ComposeAction::Start { services, wait, change: args } => {
            let options = change_options(&args, wait.wait_timeout);
            change(&files, &api, &options, false, async |project| {
                instances::start(project, &services, &options).await
            })
            .await
        }
        ComposeAction::Stop { services, yes, change: args } => {
            let options = change_options(&args, None);
            change(&files, &api, &options, yes, async |project| {
                instances::stop(project, &services, yes, &options).await
            })
            .await
        }
        ComposeAction::Restart { services, change: args, .. } => {
            let options = change_options(&args, None);
            change(&files, &api, &options, false, async |project| {
                instances::restart(project, &services, &options).await
            })
            .await
        }
        ComposeAction::Scale { replicas, change: args, .. } => {
            let options = change_options(&args, None);
            change(&files, &api, &options, false, async |project| {
                instances::scale(project, &replicas, &options).await
            })
            .await
        }
        ComposeAction::Rollback { service, to, yes, change: args } => {
            let options = change_options(&args, None);
            change(&files, &api, &options, yes, async |project| {
                let id = match &service {
                    Some(name) => project.service(name)?.app.id.clone(),
                    None => project.group.clone(),
                };
                let (change, api) = (options.clone(), api.clone());
                let args =
                    RollbackArgs { id, version: to, keep_instances: false, yes, change, api };
                rollback::run(project, service.as_deref(), args).await
            })
            .await
        }
    }
}

fn without_color_if(is_plain: bool, api: &mut ApiOptions) {
    if is_plain {
        api.output.color = ColorChoice::Never;
    }
}

/// As in Compose, a time limit of 0 is the default.
fn change_options(args: &ChangeArgs, timeout: Option<u64>) -> ChangeOptions {
    let timeout = timeout.filter(|seconds| *seconds > 0).unwrap_or(DEFAULT_TIMEOUT_SECONDS);
    ChangeOptions {
        force: args.force,
        risks: args.risks.clone(),
        wait: WaitOptions { no_wait: false, timeout },
        undoes_failure: true,
    }
}

async fn change(
    files: &Files,
    api: &ApiOptions,
    options: &ChangeOptions,
    is_confirmed: bool,
    work: impl AsyncFnOnce(&Deployed) -> anyhow::Result<Exit>,
) -> anyhow::Result<Exit> {
    let session = Session::for_change(api, options, is_confirmed).await?;
    let project = Deployed::read(files, session).await?;
    project.check_origin().await?;
    match work(&project).await {
        Err(error) => Err(app::locked::explain(&project.session, error).await),
        done => done,
    }
}
