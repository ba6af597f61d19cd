use super::{InventoryOptions, LoginOptions, OutputOptions};
use clap::Args;
use mesoform_transport::shell_word;
use std::fmt::Display;
use std::path::PathBuf;

const HEADING: &str = "Cluster";
const LOCATING_VARIABLES: [&str; 2] = ["mesoform_cluster_name", "mesoform_scheduler_port"];

/// Selects the cluster for a command that uses its API.
#[derive(Debug, Clone, Args)]
pub struct ApiOptions {
    #[command(flatten)]
    pub output: OutputOptions,
    /// Inventory of the cluster [default: the cluster on this machine, hosts.ini or vagrant/hosts.ini]
    #[arg(short, long, value_name = "INV", env = "MESOFORM_INVENTORY", help_heading = HEADING)]
    pub inventory: Vec<String>,
    /// Set a variable, with priority over the inventory: K=V, JSON, or @FILE
    #[arg(short, long = "extra-vars", value_name = "K=V", help_heading = HEADING)]
    pub extra_vars: Vec<String>,
    /// Data folder of the cluster on this machine (without an inventory)
    #[arg(long, value_name = "DIR", help_heading = HEADING)]
    pub data_dir: Option<PathBuf>,
    /// Address of a scheduler, such as https://h1:8080; separate several with commas
    #[arg(long, env = "MESOFORM_URL", value_delimiter = ',', hide_env_values = true, help_heading = HEADING)]
    pub url: Vec<String>,
    /// Certificate of the cluster's CA (ca.crt)
    #[arg(long, value_name = "FILE", env = "MESOFORM_CA_FILE", help_heading = HEADING)]
    pub ca_file: Option<PathBuf>,
    /// File with a token or the admin password [default: $MESOFORM_TOKEN, or the stored credentials]
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    pub token_file: Option<PathBuf>,
    /// User to log in as, if only SSH reaches the hosts
    #[arg(short, long, value_name = "USER", help_heading = HEADING)]
    pub user: Option<String>,
    /// Private key to log in with
    #[arg(long, alias = "key-file", value_name = "FILE", help_heading = HEADING)]
    pub private_key: Option<PathBuf>,
    /// Ask for the password of the user who logs in
    #[arg(short = 'k', long, help_heading = HEADING)]
    pub ask_pass: bool,
    /// The stored credentials count, even if `MESOFORM_TOKEN` is set.
    #[arg(skip)]
    pub is_operator: bool,
}

impl ApiOptions {
    /// Whether an option or the environment selects the cluster.
    pub fn names_cluster(&self) -> bool {
        !self.url.concat().is_empty() || !self.inventory.is_empty() || self.data_dir.is_some()
    }

    /// The options that select all hosts of the inventory.
    pub fn hosts(&self) -> InventoryOptions {
        let login = LoginOptions {
            user: self.user.clone(),
            private_key: self.private_key.clone(),
            ask_pass: self.ask_pass,
            ask_become_pass: false,
        };
        let (inventory, extra_vars) = (self.inventory.clone(), self.extra_vars.clone());
        InventoryOptions { inventory, limit: None, extra_vars, forks: 1, login }
    }
}

impl InventoryOptions {
    /// The options that reach the API of the same cluster.
    pub fn api(&self, output: OutputOptions) -> ApiOptions {
        ApiOptions {
            output,
            inventory: self.inventory.clone(),
            extra_vars: self.extra_vars.clone(),
            data_dir: None,
            url: Vec::new(),
            is_operator: true,
            ca_file: None,
            token_file: None,
            user: self.login.user.clone(),
            private_key: self.login.private_key.clone(),
            ask_pass: self.login.ask_pass,
        }
    }

    /// The options with which another command reaches the same cluster, each after a space. Most
    /// variables are left out, since they may be secrets.
    pub fn for_messages(&self) -> String {
        let locates_cluster = |variable: &&String| match variable.split_once('=') {
            Some((name, value)) => LOCATING_VARIABLES.contains(&name) && !value.contains('='),
            None => variable.starts_with('@'),
        };
        let option = |name: &str, value: &dyn Display| format!(" {name} {}", shell_word(value));
        let mut text: String = self.inventory.iter().map(|source| option("-i", source)).collect();
        text.extend(self.extra_vars.iter().filter(locates_cluster).map(|it| option("-e", it)));
        text.extend(self.login.user.iter().map(|user| option("-u", user)));
        text.extend(self.login.private_key.iter().map(|it| option("--private-key", &it.display())));
        text
    }
}

#[derive(Debug, Args)]
pub struct PipeArgs {
    pub address: String,
    pub port: u16,
}
