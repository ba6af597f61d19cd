//! `mesoform voter`: manages this host's voter (a server of the key-value store) for the operator.
//! Requests are authenticated with the voter's certificate.

mod backup;
mod begin;
mod connection;
mod members;
mod renew;

use crate::cli::{VoterAction, VoterArgs};
use crate::exit::Exit;
use connection::VoterConnection;
use mesoform_settings::{QuorumSettings, load};

pub async fn run(args: VoterArgs) -> anyhow::Result<Exit> {
    let settings: QuorumSettings = load(&args.config)?;
    match args.action {
        VoterAction::Members => members::list(&VoterConnection::to(settings)?).await,
        VoterAction::Promote { id } => members::promote(&VoterConnection::to(settings)?, id).await,
        VoterAction::Remove { id } => members::remove(&VoterConnection::to(settings)?, id).await,
        VoterAction::Renew => renew::run(&settings),
        VoterAction::Backup => backup::run(&VoterConnection::to(settings)?).await,
        VoterAction::Stage { own: false } => begin::from_backup(&settings),
        VoterAction::Stage { own: true } => begin::from_own_data(&settings),
        VoterAction::Begin { overwrite } => begin::activate_prepared_data(&settings, overwrite),
    }
}
