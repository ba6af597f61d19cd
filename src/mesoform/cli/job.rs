use super::ApiOptions;
use clap::{Args, Subcommand};
use std::path::PathBuf;

const EXAMPLES: &str = "\
Examples:
  mesoform job deploy backup.yml   create or update the jobs of a file
  mesoform job show backup         show a job's next run times and its history
  mesoform job run backup --wait   run a job at once, and print its output
  mesoform job logs backup         print the output of its latest run

Exit codes: 0 success, 1 an error before any job was changed, 4 the cluster could not be reached,
5 wrong options, 130 stopped by Ctrl-C.";

const RUN_EXIT_CODES: &str = "\
With --wait, the exit code is that of the run's last attempt: 124 if it has exceeded its time limit,
and 125 if it was killed, was lost, or could not start.";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct JobArgs {
    #[command(subcommand)]
    pub action: JobAction,
}

#[derive(Debug, Subcommand)]
pub enum JobAction {
    /// Create or update the jobs that files define
    #[command(aliases = ["apply", "add", "create"])]
    Deploy {
        /// JSON or YAML with a job or a list of jobs; - is standard input
        #[arg(value_name = "FILE", required = true)]
        files: Vec<PathBuf>,
        /// Show the changes without making them
        #[arg(long)]
        check: bool,
        /// Deploy all jobs disabled, while they still run on another cluster
        #[arg(long, alias = "disabled")]
        suspended: bool,
        #[command(flatten)]
        risks: super::RiskOptions,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// List jobs with their state and next run
    #[command(aliases = ["ls", "ps"])]
    List {
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Show a job with its next run times and its history
    #[command(aliases = ["status", "describe", "history"])]
    Show {
        /// Name of the job
        name: String,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Run a job at once
    #[command(alias = "start", after_help = RUN_EXIT_CODES)]
    Run {
        /// Name of the job
        name: String,
        /// Print the output of the run, and wait for its end
        #[arg(short, long)]
        wait: bool,
        /// Arguments for the command, in place of those of the job
        #[arg(value_name = "ARGUMENT", last = true)]
        arguments: Vec<String>,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Print the output of a run
    #[command(alias = "log")]
    Logs {
        /// Name of the job
        name: String,
        /// Number of the run [default: the latest one that was launched]
        #[arg(long, value_name = "N")]
        run: Option<u64>,
        /// Keep printing new lines until the run ends
        #[arg(short, long)]
        follow: bool,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Stop the current runs of a job; its schedule continues
    #[command(alias = "stop")]
    Kill {
        /// Name of the job
        name: String,
        /// Only stop the run with this number
        #[arg(long, value_name = "N")]
        run: Option<u64>,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Start no further runs of a job; a current one continues
    #[command(aliases = ["pause", "suspend"])]
    Disable {
        /// Name of the job
        name: String,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Let a disabled job run again
    #[command(alias = "resume")]
    Enable {
        /// Name of the job
        name: String,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Delete jobs with their history, and stop their runs
    #[command(aliases = ["rm", "delete", "destroy"])]
    Remove {
        /// Names of jobs
        #[arg(required = true, value_name = "NAME")]
        names: Vec<String>,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
        #[command(flatten)]
        api: ApiOptions,
    },
}

impl JobAction {
    pub fn api(&self) -> &ApiOptions {
        match self {
            Self::Deploy { api, .. }
            | Self::List { api }
            | Self::Show { api, .. }
            | Self::Run { api, .. }
            | Self::Logs { api, .. }
            | Self::Disable { api, .. }
            | Self::Enable { api, .. }
            | Self::Kill { api, .. }
            | Self::Remove { api, .. } => api,
        }
    }
}
