use super::{ApiOptions, ExecArgs, LogsArgs, RiskOptions};
use clap::{Args, Subcommand, ValueEnum};
use std::collections::BTreeMap;
use std::path::PathBuf;

const EXAMPLES: &str = "\
Examples:
  mesoform app deploy --example hello   start a first app
  mesoform app deploy web.yml --check   show what would change, and whether it fits
  mesoform app deploy web.yml           create or update the apps of a file
  mesoform app show web                 show an app's addresses, instances and problems
  mesoform app logs web --follow        print the output of all instances
  mesoform app scale web 5

Exit codes: 0 success, 1 an error before any app was changed, 2 an app failed or does not fit,
4 the cluster could not be reached, 5 wrong options, 130 stopped by Ctrl-C.";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct AppArgs {
    #[command(subcommand)]
    pub action: AppAction,
}

#[derive(Debug, Subcommand)]
pub enum AppAction {
    /// Create or update the apps and groups that files define
    #[command(alias = "apply")]
    Deploy(DeployArgs),
    /// Print the definitions that a Compose file becomes; needs no cluster
    Convert(ConvertArgs),
    /// List apps with their state and address
    #[command(aliases = ["ls", "ps"])]
    List {
        /// Only list the apps in this group
        group: Option<String>,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Show an app with its addresses, instances and problems
    #[command(aliases = ["status", "describe"])]
    Show {
        /// Id of the app, or of a group such as a Compose project
        id: String,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Set the number of instances of an app
    Scale {
        /// Id of the app
        id: String,
        /// Number of instances; 0 suspends the app
        #[arg(value_name = "N", value_parser = clap::value_parser!(u32).range(0..=1_000_000))]
        instances: u32,
        #[command(flatten)]
        change: ChangeOptions,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Show why an app has scaled; pause autoscaling, or push a demand
    Autoscale(AutoscaleArgs),
    /// Replace all instances of an app, as its upgradeStrategy allows
    Restart {
        /// Id of the app, or of a group such as a Compose project
        id: String,
        #[command(flatten)]
        change: ChangeOptions,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Let the version of an app's canary replace all instances
    Promote {
        /// Id of the app
        id: String,
        #[command(flatten)]
        wait: WaitOptions,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Undo the running deployment of an app, or return to an earlier version
    Rollback(RollbackArgs),
    /// Stop and delete apps or groups
    #[command(aliases = ["rm", "delete", "destroy"])]
    Remove {
        /// Ids of apps or groups
        #[arg(required = true, value_name = "ID")]
        ids: Vec<String>,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
        #[command(flatten)]
        change: ChangeOptions,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// List persistent volumes with their use, also those of removed apps
    Volumes {
        /// Only list the volumes of this app or group
        id: Option<String>,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Delete the persistent volumes of an app with their data
    Wipe(WipeArgs),
    /// Print the output of an app's instances, also of ended ones
    #[command(alias = "log")]
    Logs(LogsArgs),
    /// Run a command in an instance
    Exec(ExecArgs),
    /// Forward local ports to an instance, such as the private port of a database
    #[command(aliases = ["port-forward", "proxy"])]
    Forward(super::ForwardArgs),
    /// Run a command once in a task of its own, with the app's image, files, variables and secrets
    Run(RunOnceArgs),
    /// Print the events of apps, instances and deployments as they happen; with --since, past ones
    Events {
        /// Only print the events of this app or group
        id: Option<String>,
        #[command(flatten)]
        period: super::Period,
        #[command(flatten)]
        api: ApiOptions,
    },
}

impl AppAction {
    pub fn output(&self) -> super::OutputOptions {
        let api = match self {
            Self::Convert(args) => return args.output,
            Self::Deploy(args) => &args.api,
            Self::Autoscale(args) => &args.api,
            Self::Rollback(args) => &args.api,
            Self::Wipe(args) => &args.api,
            Self::Logs(args) => &args.api,
            Self::Exec(args) => &args.api,
            Self::Forward(args) => &args.api,
            Self::Run(args) => &args.api,
            Self::List { api, .. }
            | Self::Show { api, .. }
            | Self::Scale { api, .. }
            | Self::Restart { api, .. }
            | Self::Promote { api, .. }
            | Self::Remove { api, .. }
            | Self::Volumes { api, .. }
            | Self::Events { api, .. } => api,
        };
        api.output
    }
}

#[derive(Debug, Args)]
pub struct DeployArgs {
    /// JSON or YAML with an app, a pod, a group, a job, or a list of them; or Compose files, then files of jobs; - is standard input [default: compose.yaml]
    #[arg(value_name = "FILE")]
    pub files: Vec<PathBuf>,
    /// Same as FILE, as in Compose
    #[arg(short, long, value_name = "FILE", conflicts_with = "files")]
    pub file: Vec<PathBuf>,
    /// Deploy an example that is built into mesoform
    #[arg(long, value_name = "NAME")]
    pub example: Option<Example>,
    /// Show the changes and whether they fit, without making them
    #[arg(long)]
    pub check: bool,
    /// Deploy all apps with 0 instances, and all jobs disabled, while they still run on another cluster
    #[arg(long, conflicts_with = "canary")]
    pub suspended: bool,
    /// First push the images of the files that Docker or Podman has on this machine
    #[arg(long)]
    pub push: bool,
    /// Give the new version this share of the requests, such as 10%, and wait for `app promote` or `app rollback`
    #[arg(long, value_name = "PERCENT", value_parser = parse_percent)]
    pub canary: Option<u8>,
    /// The app that gets the canary if several change; the others wait for its promotion [default: the only one with a URL]
    #[arg(long, value_name = "ID", requires = "canary")]
    pub canary_app: Option<String>,
    /// If the release fails, do not undo it, and let the cluster keep trying [default without safeguards]
    #[arg(long)]
    pub keep_trying: bool,
    /// Replace ${NAME} and ${NAME:-DEFAULT} in the files with this machine's environment variables, except in commands
    #[arg(long)]
    pub substitute: bool,
    /// Do not ask before removing apps that a group's file does not contain, or leaving volumes unused
    #[arg(short, long)]
    pub yes: bool,
    #[command(flatten)]
    pub change: ChangeOptions,
    #[command(flatten)]
    pub api: ApiOptions,
    #[command(flatten)]
    pub compose: ComposeOptions,
    /// Remove the project's apps whose services the files lack; their volumes stay
    #[arg(long, help_heading = COMPOSE)]
    pub remove_orphans: bool,
    /// Look the tags of images up again, and update the services whose images have changed
    #[arg(long, help_heading = COMPOSE)]
    pub pull: bool,
}

const COMPOSE: &str = "Compose files";

#[derive(Debug, Args)]
pub struct ConvertArgs {
    /// A Compose file, and those that are merged into it
    #[arg(value_name = "FILE", required = true)]
    pub files: Vec<PathBuf>,
    #[command(flatten)]
    pub output: super::OutputOptions,
    #[command(flatten)]
    pub compose: ComposeOptions,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
pub struct ComposeOptions {
    /// The name of the group; by default that in the file, or that of its folder
    #[arg(short, long, value_name = "NAME", help_heading = COMPOSE)]
    pub project_name: Option<String>,
    /// Also deploy the services of this profile
    #[arg(long, value_name = "NAME", help_heading = COMPOSE)]
    pub profile: Vec<String>,
    /// Read the variables from this file instead of .env
    #[arg(long, value_name = "FILE", help_heading = COMPOSE)]
    pub env_file: Vec<PathBuf>,
    /// Do not merge the compose.override.yaml beside the file
    #[arg(long, help_heading = COMPOSE)]
    pub no_override: bool,
    /// Give the service a domain at the load balancer, for its first port or for this one in the container
    #[arg(long, value_name = "SERVICE[:PORT]", value_delimiter = ',', value_parser = parse_service, help_heading = COMPOSE)]
    pub publish: Vec<(String, Option<u16>)>,
    /// Open the service's ports as they are written, on its host and for everyone
    #[arg(long, value_name = "SERVICE", value_delimiter = ',', help_heading = COMPOSE)]
    pub open: Vec<String>,
    /// Deploy only this service, and those that it depends on
    #[arg(long, value_name = "NAME", value_delimiter = ',', help_heading = COMPOSE)]
    pub service: Vec<String>,
    #[arg(skip)]
    pub docker: DockerOptions,
}

/// What only the options of `mesoform compose` can set.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DockerOptions {
    pub folder: Option<PathBuf>,
    /// With `-f`, which has priority over `COMPOSE_FILE`.
    pub ignores_file_variable: bool,
    pub replicas: BTreeMap<String, u32>,
    pub skips_dependencies: bool,
    pub skips_build: bool,
    pub is_build_quiet: bool,
}

pub(super) fn parse_service(text: &str) -> Result<(String, Option<u16>), &'static str> {
    let Some((name, port)) = text.split_once(':') else { return Ok((text.to_owned(), None)) };
    Ok((
        name.to_owned(),
        Some(
            port.parse()
                .map_err(|_| "expected a service, perhaps with its port, such as web:8080")?,
        ),
    ))
}

fn parse_percent(text: &str) -> Result<u8, &'static str> {
    let number = text.trim().trim_end_matches('%').trim_end().parse().ok();
    number
        .filter(|percent| *percent <= 100)
        .ok_or("expected a whole number from 0 to 100, such as 10%")
}

/// The files in `examples/`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Example {
    Hello,
    Nginx,
    Shop,
}

#[derive(Debug, Args)]
pub struct AutoscaleArgs {
    /// Id of the app
    pub id: String,
    /// Keep the current number of instances
    #[arg(long, conflicts_with = "resume")]
    pub pause: bool,
    /// Follow the demand again
    #[arg(long)]
    pub resume: bool,
    /// Set the demand of an app with MESOFORM_SCALE_METRIC=pushed
    #[arg(long, value_name = "NUMBER", value_parser = parse_demand, conflicts_with_all = ["pause", "resume"])]
    pub demand: Option<f64>,
    #[command(flatten)]
    pub api: ApiOptions,
}

fn parse_demand(text: &str) -> Result<f64, &'static str> {
    let number = text.parse().ok().filter(|number: &f64| number.is_finite() && *number >= 0.0);
    number.ok_or("must be a number of at least 0")
}

#[derive(Debug, Args)]
pub struct RollbackArgs {
    /// Id of the app, or of a group such as a Compose project
    pub id: String,
    /// One of the versions that `app show` lists, or its start [default: the previous ready one]
    #[arg(id = "app_version", value_name = "VERSION")]
    pub version: Option<String>,
    /// Keep the number of instances, and skip versions that differ only in it
    #[arg(long)]
    pub keep_instances: bool,
    /// Do not ask before removing apps that the running deployment has created
    #[arg(short, long)]
    pub yes: bool,
    #[command(flatten)]
    pub change: ChangeOptions,
    #[command(flatten)]
    pub api: ApiOptions,
}

/// Options of the commands that start a deployment.
#[derive(Debug, Clone, Args)]
pub struct ChangeOptions {
    /// Replace a running deployment of the same apps
    #[arg(long)]
    pub force: bool,
    #[command(flatten)]
    pub risks: RiskOptions,
    #[command(flatten)]
    pub wait: WaitOptions,
    /// Whether a release is all or nothing also without safeguards.
    #[arg(skip)]
    pub undoes_failure: bool,
}

#[derive(Debug, Clone, Copy, Args)]
pub struct WaitOptions {
    /// Do not wait for the end of the deployment
    #[arg(long)]
    pub no_wait: bool,
    /// Seconds to wait for the end of the deployment
    #[arg(long, value_name = "SECONDS", default_value_t = 600, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub timeout: u64,
}

#[derive(Debug, Args)]
pub struct WipeArgs {
    /// Id of the app, which may have been removed
    pub id: String,
    /// Only wipe these instances, as `mesoform app volumes` names them
    #[arg(value_name = "INSTANCE")]
    pub instances: Vec<String>,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    /// Also wipe during a deployment, and forget wiped volumes whose host is lost
    #[arg(long)]
    pub force: bool,
    #[command(flatten)]
    pub risks: RiskOptions,
    #[command(flatten)]
    pub api: ApiOptions,
}

const RUN_EXAMPLES: &str = "\
Examples:
  mesoform app run shop -- ./manage.py clearsessions
  mesoform app run shop -- sh -c 'echo $DATABASE_HOST'

The exit code is that of the command, or 125 if it has none. Ctrl-C stops the command; if only the
connection is lost, it runs on. It has no input: for a shell, use `mesoform app exec`.";

#[derive(Debug, Args)]
#[command(after_help = RUN_EXAMPLES)]
pub struct RunOnceArgs {
    /// Id of the app
    pub id: String,
    /// The program and its arguments
    #[arg(value_name = "COMMAND", trailing_var_arg = true, required_unless_present_any = ["stop", "migration"])]
    pub command: Vec<String>,
    /// Repeat the app's migration, as after the import of an older backup
    #[arg(long, conflicts_with_all = ["command", "no_entrypoint", "stop"])]
    pub migration: bool,
    /// Also mount the app's volumes, although its instances use them
    #[arg(long)]
    pub volumes: bool,
    /// Do not pass the command to the image's ENTRYPOINT
    #[arg(long)]
    pub no_entrypoint: bool,
    /// Stop the command or the migration that `app show` lists with this number
    #[arg(long, value_name = "NUMBER", conflicts_with_all = ["command", "volumes", "no_entrypoint"])]
    pub stop: Option<String>,
    #[command(flatten)]
    pub risks: RiskOptions,
    #[command(flatten)]
    pub api: ApiOptions,
}
