//! `mesoform job`. It reads files and prints logs with the code of `mesoform app`.

pub mod deploy;
mod run;
mod show;
mod status;
mod stop;

use super::session::Session;
use crate::cli::JobAction;
use crate::exit::Exit;

pub async fn run(action: JobAction) -> anyhow::Result<Exit> {
    match action {
        JobAction::Deploy { files, check, suspended, risks, api } => {
            deploy::run(&api, &files, check, suspended, &risks).await
        }
        JobAction::List { api } => show::list(&Session::new(&api).await?).await,
        JobAction::Show { name, api } => show::run(&Session::new(&api).await?, &name).await,
        JobAction::Run { name, wait, arguments, api } => {
            run::start(&Session::new(&api).await?, &api, &name, &arguments, wait).await
        }
        JobAction::Logs { name, run, follow, api } => {
            run::logs(&Session::new(&api).await?, &api, &name, run, follow).await
        }
        JobAction::Kill { name, run, api } => {
            stop::kill(&Session::new(&api).await?, &name, run).await
        }
        JobAction::Disable { name, api } => {
            stop::set_disabled(&Session::new(&api).await?, &name, true).await
        }
        JobAction::Enable { name, api } => {
            stop::set_disabled(&Session::new(&api).await?, &name, false).await
        }
        JobAction::Remove { names, yes, api } => {
            stop::remove(&Session::new(&api).await?, &names, yes).await
        }
    }
}
