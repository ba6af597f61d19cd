use super::PlayArgs;
use clap::Args;
use std::path::PathBuf;

/// The options of `ansible`.
#[derive(Debug, Args)]
pub struct AdHocArgs {
    /// The hosts: an Ansible pattern, such as all or 'agents:!h3'
    pub pattern: String,
    /// The module
    #[arg(short, long = "module-name", value_name = "MODULE", default_value = "command")]
    pub module: String,
    /// The arguments of the module: a command, K=V pairs, or a JSON object
    #[arg(short = 'a', long = "args", value_name = "ARGS", allow_hyphen_values = true)]
    pub arguments: Option<String>,
    /// Run the module in the background, for at most this time
    #[arg(short = 'B', long, value_name = "SECONDS")]
    pub background: Option<u64>,
    /// With --background: 0 does not wait for the result
    #[arg(short = 'P', long, value_name = "SECONDS", requires = "background")]
    pub poll: Option<u64>,
    /// Fail if the module takes longer
    #[arg(long, value_name = "SECONDS")]
    pub task_timeout: Option<u64>,
    /// Use the variables, roles, modules and plugins in this folder, as a playbook there would
    #[arg(long, value_name = "DIR")]
    pub playbook_dir: Option<PathBuf>,
    #[command(flatten)]
    pub play: PlayArgs,
}
