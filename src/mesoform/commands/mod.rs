//! One file per command.

mod adopt;
mod alerts;
mod api;
mod app;
mod apply;
mod backup;
mod backup_source;
mod bundle;
mod certificate_request;
mod certificates;
mod completions;
mod compose;
mod confirm;
mod ctrl_c;
mod definitions;
mod doctor;
mod down;
mod drain;
#[cfg(target_os = "linux")]
mod executor;
mod exposure;
mod find_cluster;
mod first_steps;
mod hello;
mod hosts;
mod image;
mod init;
mod inventory;
mod job;
mod join;
mod joined_agents;
mod local;
mod logs;
mod lost_apps;
mod majority;
mod pass_on;
mod pipe;
mod play;
mod push;
mod render;
mod report;
mod restart;
mod restore;
mod risks;
mod rotate;
mod run;
mod secret;
mod serve;
#[cfg(target_os = "linux")]
mod service;
mod session;
mod shutdown;
mod spec;
mod status;
mod token;
mod ui;
mod unread_options;
mod up;
mod vagrant;
mod vault;
mod volume;
mod volume_guard;
mod voter;
mod warnings;

use crate::cli::{Cli, Command};
use crate::exit::{CommandError, Exit};
use anyhow::Context as _;

pub fn run(cli: Cli) -> anyhow::Result<Exit> {
    spec::login::prepare_connections();
    match cli.command {
        Command::Up(args) if args.hosts.inventory.is_empty() => {
            if !args.check && !args.diff && args.hosts.limit.is_none() {
                find_cluster::note_unused_inventories();
            }
            run_async(local::run(args))
        }
        Command::Up(args) => run_async(up::run(args)),
        Command::Init(args) => init::run(&args),
        Command::Status(args) => run_async(status::run(args)),
        Command::Alerts(args) => run_async(alerts::run(args)),
        Command::Doctor(args) => run_async(doctor::run(args)),
        Command::Logs(args) => run_async(logs::run(args)),
        Command::Compose(args) => run_async(compose::run(*args)),
        Command::App(args) => run_async(app::run(args.action)),
        Command::Job(args) => run_async(job::run(args.action)),
        Command::Ui(args) => run_async(ui::run(args)),
        Command::Image(args) => run_async(image::run(args.action)),
        Command::Secret(args) => run_async(secret::run(args.action)),
        Command::Volume(args) => run_async(volume::run(args.action)),
        Command::Token(args) => run_async(token::run(args.action)),
        Command::Restart(args) => run_async(restart::run(args)),
        Command::Down(args) => run_async(down::run(args)),
        Command::Vagrant(args) => run_async(vagrant::run(args)),
        Command::Drain(args) => run_async(drain::run(args)),
        Command::Undrain(args) => run_async(drain::run_undrain(args)),
        Command::Adopt(args) => run_async(adopt::run(args)),
        Command::Rotate(args) => run_async(rotate::run(args)),
        Command::Render(args) => run_async(render::run(args)),
        Command::Serve(args) => run_async(serve::run(args)),
        Command::Push(args) => run_async(push::run(args)),
        Command::Play(args) => run_async(play::run(*args)),
        Command::Run(args) => run_async(play::ad_hoc::run(*args)),
        Command::Vault(args) => run_async(vault::run(args)),
        Command::Module { calls: true } => {
            Ok(mesoform_modules::serve_calls().map(|()| Exit::Success)?)
        }
        Command::Module { calls: false } => {
            mesoform_modules::serve(std::io::stdin(), std::io::stdout())?;
            Ok(Exit::Success)
        }
        Command::Inventory(args) => inventory::run(&args),
        Command::Hosts(args) => run_async(hosts::run(args)),
        Command::Completions { shell } => completions::shell(shell),
        Command::Man { output_dir: None } => completions::man(),
        Command::Man { output_dir: Some(dir) } => completions::pages(&dir),
        Command::Bundle(args) => run_async(bundle::run(args)),
        #[cfg(target_os = "linux")]
        Command::Service(command) => run_service(command),
        #[cfg(not(target_os = "linux"))]
        Command::Service(_) => anyhow::bail!(
            "the services run only on Linux; `mesoform up -i hosts.ini` starts them on hosts"
        ),
        Command::Apply(args) => apply::run(args),
        Command::Backup(args) => run_async(backup::run(args)),
        Command::Restore(args) => run_async(restore::run(args)),
        Command::Voter(args) => run_async(voter::run(args)),
        Command::PassOn(args) => pass_on::run(args),
        Command::Join { master: None } => run_async(join::run()),
        Command::Join { master: Some(master) } => run_async(join::lasting::run(master)),
        Command::Containers => doctor::print_containers(),
        Command::Certificates(args) => run_async(certificates::run(args)),
        Command::Report(args) => run_async(report::run(args)),
        Command::Drained(args) => run_async(drain::run_drained(args)),
        Command::Pipe(args) => run_async(pipe::run(args)),
        Command::Hello { port } => run_async(hello::run(port)),
    }
}

#[cfg(target_os = "linux")]
fn run_service(command: crate::cli::ServiceCommand) -> anyhow::Result<Exit> {
    use crate::cli::ServiceCommand;
    match command {
        ServiceCommand::Quorum(args) => run_async(service::quorum(args)),
        ServiceCommand::Master(args) => run_async(service::master(args)),
        ServiceCommand::Scheduler(args) => run_async(service::scheduler(args)),
        ServiceCommand::Agent(args) => run_async(service::agent(args)),
        ServiceCommand::Overlay(args) => run_async(service::overlay(args)),
        ServiceCommand::Dns(args) => run_async(service::dns(args)),
        ServiceCommand::Balancer(args) => run_async(service::balancer(args)),
        ServiceCommand::Executor { dir } => executor::run(&dir),
        ServiceCommand::Pause => executor::pause(),
    }
}

fn run_async(work: impl Future<Output = anyhow::Result<Exit>>) -> anyhow::Result<Exit> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .context("cannot start the async runtime")?;
    let result = runtime.block_on(async {
        tokio::select! {
            result = work => result,
            () = ctrl_c::unhandled() => Err(CommandError::Interrupted("interrupted".to_owned()).into()),
        }
    });
    // Restore terminal echo, since the command may have ended during a password prompt.
    play::prompt::show_input();
    // Background work, such as name resolution, must not delay the exit.
    runtime.shutdown_background();
    result
}
