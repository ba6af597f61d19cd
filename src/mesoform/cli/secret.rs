use super::ApiOptions;
use clap::{Args, Subcommand};
use std::path::PathBuf;

const EXAMPLES: &str = "\
Examples:
  mesoform secret set shop/db-password         asks for the value
  openssl rand -hex 32 | mesoform secret set shop/session-key
  mesoform secret set shop/tls.key --file tls.key

A definition names it as {\"secrets\": {\"db\": {\"source\": \"shop/db-password\"}}}.";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct SecretArgs {
    #[command(subcommand)]
    pub action: SecretAction,
}

#[derive(Debug, Subcommand)]
pub enum SecretAction {
    /// Store the value from standard input, encrypted; it cannot be shown again
    #[command(aliases = ["create", "add"])]
    Set {
        /// The `source` in definitions
        name: String,
        /// Read the value from this file
        #[arg(long, value_name = "FILE", alias = "from-file")]
        file: Option<PathBuf>,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// List the secrets, with their users and the instances that have earlier values
    #[command(alias = "ls")]
    List {
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Return to the previous value; the current one becomes the previous one
    Rollback {
        /// Name of the secret
        name: String,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Remove a stored secret, with its previous value
    #[command(aliases = ["rm", "delete"])]
    Remove {
        /// Name of the secret
        name: String,
        /// Also if an app or a job names it
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        api: ApiOptions,
    },
}

impl SecretAction {
    pub fn api(&self) -> &ApiOptions {
        match self {
            Self::Set { api, .. }
            | Self::List { api }
            | Self::Rollback { api, .. }
            | Self::Remove { api, .. } => api,
        }
    }
}
