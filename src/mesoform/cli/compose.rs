//! The options of `mesoform compose`. They have Docker's names and meanings; `compose_tips.rs` has Docker's others.

use super::app::parse_service;
use super::streams::parse_tail;
use super::{
    ApiOptions, ColorChoice, OutputFormat, OutputOptions, Period, PortMapping, RiskOptions, Tail,
};
use clap::{Arg, ArgAction, Args, Subcommand, ValueEnum};
use std::path::PathBuf;

const EXAMPLES: &str = "\
Examples:
  mesoform compose up -d                 deploy compose.yaml, and wait until it is ready
  mesoform compose logs -f web
  mesoform compose exec web sh
  mesoform compose forward db 5432       reach a private port from this machine
  mesoform compose -i staging.ini ps     name the cluster; the default is hosts.ini

Exit codes: 0 success, 1 an error before anything was changed, 2 a service failed or does not fit,
4 the cluster could not be reached, 5 wrong options, 130 stopped by Ctrl-C.";

/// The options of the cluster that may also follow the command. `-e` and `-u` are Docker's there.
const AFTER_COMMAND: [&str; 7] =
    ["inventory", "url", "data_dir", "ca_file", "token_file", "output", "color"];

fn allow_after_command(option: Arg) -> Arg {
    match option.get_id().as_str() {
        "output" => option.short(None).global(true),
        id if AFTER_COMMAND.contains(&id) => option.global(true),
        _ => option,
    }
}

/// For the commands in which `-i` is Docker's.
fn long_inventory() -> Arg {
    Arg::new("inventory").long("inventory").action(ArgAction::Append).hide(true)
}

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, mut_args = allow_after_command)]
pub struct ComposeArgs {
    #[command(flatten)]
    pub project: ProjectOptions,
    /// With `up`: show the changes without making them
    #[arg(long)]
    pub dry_run: bool,
    /// Same as --color
    #[arg(long, value_name = "WHEN")]
    pub ansi: Option<ColorChoice>,
    /// tty and plain select --color; json is --output json
    #[arg(long, value_name = "MODE")]
    pub progress: Option<Progress>,
    #[command(flatten)]
    pub api: ApiOptions,
    #[command(subcommand)]
    pub action: ComposeAction,
}

impl ComposeArgs {
    pub fn output(&self) -> OutputOptions {
        let mut options = self.api.output;
        match self.progress {
            Some(Progress::Json) => options.output = OutputFormat::Json,
            Some(Progress::Tty) => options.color = ColorChoice::Always,
            Some(Progress::Plain) => options.color = ColorChoice::Never,
            Some(Progress::Auto) | None => {}
        }
        OutputOptions { color: self.ansi.unwrap_or(options.color), ..options }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Progress {
    Auto,
    Tty,
    Plain,
    Json,
}

#[derive(Debug, Args)]
pub struct ProjectOptions {
    /// Compose file; further ones are merged into it [default: $COMPOSE_FILE, or compose.yaml here or above]
    #[arg(short, long, value_name = "FILE")]
    pub file: Vec<PathBuf>,
    /// Name of the project [default: the name in the file, or the name of its folder]
    #[arg(short, long, value_name = "NAME")]
    pub project_name: Option<String>,
    /// Include the services of this profile
    #[arg(long, value_name = "NAME")]
    pub profile: Vec<String>,
    /// Read the variables from this file instead of .env
    #[arg(long, value_name = "FILE")]
    pub env_file: Vec<PathBuf>,
    /// The folder in which relative paths begin [default: the folder of the first file]
    #[arg(long, value_name = "DIR")]
    pub project_directory: Option<PathBuf>,
    /// Do not merge the compose.override.yaml beside the file
    #[arg(long, global = true)]
    pub no_override: bool,
}

#[derive(Debug, Subcommand)]
pub enum ComposeAction {
    /// Build and deploy the project. A release that fails is undone
    Up(ComposeUpArgs),
    /// Stop and remove the services; their volumes stay
    Down(ComposeDownArgs),
    /// List the instances of the services
    Ps(PsArgs),
    /// Print the output of the services
    Logs(ComposeLogsArgs),
    /// Run a command in a running instance
    Exec(ComposeExecArgs),
    /// Run a command in a new container of a deployed service, without input
    Run(ComposeRunArgs),
    /// Start stopped services, and those that they depend on
    Start {
        #[arg(value_name = "SERVICE")]
        services: Vec<String>,
        #[command(flatten)]
        wait: WaitArgs,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Stop services; `start` returns to the same number of instances
    Stop {
        #[arg(value_name = "SERVICE")]
        services: Vec<String>,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Replace the instances, one service at a time; it does not apply changes of the files
    Restart {
        #[arg(value_name = "SERVICE")]
        services: Vec<String>,
        /// Restart only these services, which is always so
        #[arg(long)]
        no_deps: bool,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Set the number of instances of services
    Scale {
        #[arg(required = true, value_name = "SERVICE=NUMBER", value_parser = parse_replicas)]
        replicas: Vec<(String, u32)>,
        /// Change only these services, which is always so
        #[arg(long)]
        no_deps: bool,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Undo the last release of the project, or of one service; data stays as it is
    Rollback {
        service: Option<String>,
        /// Return to this release, as `mesoform app show` lists it
        #[arg(long, value_name = "VERSION")]
        to: Option<String>,
        /// Do not ask before removing services that the running release has created
        #[arg(short, long)]
        yes: bool,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Let programs on this machine reach private ports of a service
    Forward {
        service: String,
        /// The port in the container, or LOCAL:REMOTE
        #[arg(required = true, value_name = "PORT")]
        ports: Vec<PortMapping>,
        /// Use the instance with this number
        #[arg(long, value_name = "N")]
        index: Option<usize>,
    },
    /// Look the tags of images up again; the next `up` deploys the new images
    Pull(PullArgs),
    /// Build the images on this machine
    Build(BuildArgs),
    /// Copy files to or from the instances of a service; the image needs sh and tar
    Cp(CopyArgs),
    /// Show the CPU and memory that the instances use
    Stats(StatsArgs),
    /// Check the files, and print them merged; needs no cluster
    Config(ConfigArgs),
    /// List the projects of the cluster
    Ls(LsArgs),
}

#[derive(Debug, Args)]
pub struct ChangeArgs {
    /// Replace a running release of the same services
    #[arg(long)]
    pub force: bool,
    #[command(flatten)]
    pub risks: RiskOptions,
}

#[derive(Debug, Args)]
pub struct WaitArgs {
    /// Wait until the services are ready, and then end
    #[arg(long)]
    pub wait: bool,
    /// Seconds to wait until the services are ready [default: 600]
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(0..=86_400))]
    pub wait_timeout: Option<u64>,
}

#[derive(Debug, Args)]
pub struct ComposeUpArgs {
    /// Only these services, and those that they depend on
    #[arg(value_name = "SERVICE")]
    pub services: Vec<String>,
    /// End when the services are ready, instead of following their output
    #[arg(short, long)]
    pub detach: bool,
    /// Show the changes and whether they fit, without making them
    #[arg(long, visible_alias = "check")]
    pub dry_run: bool,
    /// Build the images, which is the default
    #[arg(long)]
    pub build: bool,
    /// Use the images that were built before
    #[arg(long, conflicts_with = "build")]
    pub no_build: bool,
    /// Do not print the output of builds
    #[arg(long)]
    pub quiet_build: bool,
    /// always: look the tags of images up again
    #[arg(long, value_name = "POLICY", value_parser = ["always", "policy"])]
    pub pull: Option<String>,
    /// Do not print the progress of pulls, which is always so
    #[arg(long)]
    pub quiet_pull: bool,
    /// First push the images that only this machine has
    #[arg(long)]
    pub push: bool,
    /// Leave out the services that the named ones depend on
    #[arg(long)]
    pub no_deps: bool,
    /// Also replace the instances of unchanged services
    #[arg(long)]
    pub force_recreate: bool,
    /// Remove the services that the files lack; their volumes stay
    #[arg(long)]
    pub remove_orphans: bool,
    /// Set the number of instances, with priority over the files
    #[arg(long, value_name = "SERVICE=NUMBER", value_parser = parse_replicas)]
    pub scale: Vec<(String, u32)>,
    /// Give the service a domain at the load balancer, for its first port or this one, until the file has `x-mesoform: {publish: false}`
    #[arg(long, value_name = "SERVICE[:PORT]", value_delimiter = ',', value_parser = parse_service)]
    pub publish: Vec<(String, Option<u16>)>,
    /// Open the service's ports as they are written, on its host and for everyone, until the file has `x-mesoform: {open: false}`
    #[arg(long, value_name = "SERVICE", value_delimiter = ',')]
    pub open: Vec<String>,
    /// Ask no questions
    #[arg(short, long)]
    pub yes: bool,
    #[command(flatten)]
    pub wait: WaitArgs,
    #[command(flatten)]
    pub change: ChangeArgs,
    /// Print the time before each line of output
    #[arg(long, conflicts_with_all = ["detach", "wait"])]
    pub timestamps: bool,
    #[command(flatten)]
    pub style: LogStyle,
}

#[derive(Debug, Clone, Copy, Args)]
pub struct LogStyle {
    /// Same as --color never
    #[arg(long)]
    pub no_color: bool,
    /// Do not print the name of the instance before each line
    #[arg(long)]
    pub no_log_prefix: bool,
}

#[derive(Debug, Args)]
pub struct ComposeDownArgs {
    #[arg(value_name = "SERVICE")]
    pub services: Vec<String>,
    /// Also remove the services that the files lack
    #[arg(long)]
    pub remove_orphans: bool,
    /// Also delete the volumes; needs --delete-volumes
    #[arg(short, long)]
    pub volumes: bool,
    /// Delete the named and anonymous volumes, with their data on the cluster
    #[arg(long)]
    pub delete_volumes: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    #[command(flatten)]
    pub change: ChangeArgs,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub enum ListFormat {
    #[default]
    Table,
    Json,
}

#[derive(Debug, Args)]
pub struct PsArgs {
    #[arg(value_name = "SERVICE")]
    pub services: Vec<String>,
    /// Also list stopped services
    #[arg(short, long)]
    pub all: bool,
    /// Only print the ids of the instances
    #[arg(short, long)]
    pub quiet: bool,
    /// Only print the names of the services
    #[arg(long = "services", conflicts_with = "quiet")]
    pub only_services: bool,
    /// Only list those in this state
    #[arg(long, value_name = "STATE", value_parser = ["running", "created", "restarting", "removing", "dead", "exited"])]
    pub status: Vec<String>,
    /// Same as --status
    #[arg(long, value_name = "status=STATE", value_parser = |text: &str| parse_filter(text, "status"))]
    pub filter: Option<String>,
    /// json: one object per line
    #[arg(long, value_enum, default_value_t)]
    pub format: ListFormat,
    /// Do not shorten the lines to the terminal's width
    #[arg(long)]
    pub no_trunc: bool,
}

#[derive(Debug, Args)]
pub struct ComposeLogsArgs {
    #[arg(value_name = "SERVICE")]
    pub services: Vec<String>,
    /// Keep printing new lines, also of new instances
    #[arg(short, long, conflicts_with = "until")]
    pub follow: bool,
    /// Number of last lines of each instance's stdout and stderr, or `all`
    #[arg(short = 'n', long, value_name = "N", value_parser = parse_tail, default_value = "all")]
    pub tail: Tail,
    #[command(flatten)]
    pub period: Period,
    /// Print the time before each line
    #[arg(short, long)]
    pub timestamps: bool,
    /// Only print the output of the instance with this number
    #[arg(long, value_name = "N", requires = "services")]
    pub index: Option<usize>,
    #[command(flatten)]
    pub style: LogStyle,
}

#[derive(Debug, Args)]
pub struct ProcessArgs {
    /// Set a variable; NAME alone takes its value from this machine
    #[arg(short, long, value_name = "NAME=VALUE")]
    pub env: Vec<String>,
    /// Run the command as this user
    #[arg(id = "container_user", short = 'u', long = "user", value_name = "USER")]
    pub user: Option<String>,
    /// Run the command in this folder
    #[arg(short, long, value_name = "DIR")]
    pub workdir: Option<String>,
    /// Give the command pipes instead of a terminal
    #[arg(short = 'T', long, alias = "no-TTY")]
    pub no_tty: bool,
    /// The service, and then the program with its arguments
    #[arg(required = true, value_names = ["SERVICE", "COMMAND"], num_args = 1.., trailing_var_arg = true)]
    pub words: Vec<String>,
}

#[derive(Debug, Args)]
#[command(arg = long_inventory())]
pub struct ComposeExecArgs {
    #[command(flatten)]
    pub process: ProcessArgs,
    /// Use the instance with this number
    #[arg(long, value_name = "N")]
    pub index: Option<usize>,
    /// Pass the input to the command, which is always so
    #[arg(short, long, hide = true)]
    pub interactive: bool,
    /// Give the command a terminal [default: if standard input and output are terminals]
    #[arg(short, long, conflicts_with = "no_tty")]
    pub tty: bool,
}

#[derive(Debug, Args)]
#[command(arg = long_inventory())]
pub struct ComposeRunArgs {
    #[command(flatten)]
    pub process: ProcessArgs,
    /// Print the number of the command, and let it run in the background
    #[arg(short, long)]
    pub detach: bool,
    /// Replace the entry point of the image
    #[arg(long, value_name = "COMMAND")]
    pub entrypoint: Option<String>,
    /// Remove the container at its end, which is always so
    #[arg(long)]
    pub rm: bool,
    /// Do not start other services, which is always so
    #[arg(long)]
    pub no_deps: bool,
    #[command(flatten)]
    pub risks: RiskOptions,
}

#[derive(Debug, Args)]
pub struct PullArgs {
    #[arg(value_name = "SERVICE")]
    pub services: Vec<String>,
    /// Also pull for the services that these depend on
    #[arg(long)]
    pub include_deps: bool,
    /// Leave out the images with `build`, which is always so
    #[arg(long)]
    pub ignore_buildable: bool,
    /// Warn of images that cannot be pulled, and go on
    #[arg(long)]
    pub ignore_pull_failures: bool,
    /// Do not print the result for each image
    #[arg(short, long)]
    pub quiet: bool,
}

#[derive(Debug, Args)]
pub struct BuildArgs {
    #[arg(value_name = "SERVICE")]
    pub services: Vec<String>,
    /// Also build for the services that these depend on
    #[arg(long)]
    pub with_dependencies: bool,
    /// Do not use the engine's cache
    #[arg(long)]
    pub no_cache: bool,
    /// Look for newer base images
    #[arg(long)]
    pub pull: bool,
    /// Do not print the output of builds
    #[arg(short, long)]
    pub quiet: bool,
}

#[derive(Debug, Args)]
pub struct CopyArgs {
    /// SERVICE:PATH, a path on this machine, or - for a tar archive on standard input
    pub source: String,
    /// SERVICE:PATH, a path on this machine, or - for a tar archive on standard output
    pub destination: String,
    /// Keep the owners of files that are copied to a service
    #[arg(short, long)]
    pub archive: bool,
    /// Use the instance with this number [default: from the first one, or to all]
    #[arg(long, value_name = "N")]
    pub index: Option<usize>,
}

#[derive(Debug, Args)]
pub struct StatsArgs {
    #[arg(value_name = "SERVICE")]
    pub services: Vec<String>,
    /// Print one measurement, and end
    #[arg(long)]
    pub no_stream: bool,
    /// json: one object per line
    #[arg(long, value_enum, default_value_t)]
    pub format: ListFormat,
    /// Do not shorten the lines to the terminal's width
    #[arg(long)]
    pub no_trunc: bool,
}

#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("part"))]
pub struct ConfigArgs {
    /// Only these services, and those that they depend on
    #[arg(value_name = "SERVICE")]
    pub services: Vec<String>,
    /// Only check the files
    #[arg(short, long, group = "part")]
    pub quiet: bool,
    /// Format of the merged file
    #[arg(long, value_parser = ["yaml", "json"], group = "part")]
    pub format: Option<String>,
    /// Print the names of the services
    #[arg(long = "services", group = "part")]
    pub lists_services: bool,
    /// Print the names of the images
    #[arg(long, group = "part")]
    pub images: bool,
    /// Print the names of the volumes
    #[arg(long, group = "part")]
    pub volumes: bool,
    /// Print the names of the profiles
    #[arg(long, group = "part")]
    pub profiles: bool,
}

#[derive(Debug, Args)]
pub struct LsArgs {
    /// Also list projects without instances
    #[arg(short, long)]
    pub all: bool,
    /// Only print the names
    #[arg(short, long)]
    pub quiet: bool,
    /// Only list the projects whose names contain this text
    #[arg(long, value_name = "name=TEXT", value_parser = |text: &str| parse_filter(text, "name"))]
    pub filter: Option<String>,
    /// json: one list
    #[arg(long, value_enum, default_value_t)]
    pub format: ListFormat,
}

fn parse_replicas(text: &str) -> Result<(String, u32), &'static str> {
    let pair = text.split_once('=').and_then(|(name, count)| Some((name, count.parse().ok()?)));
    let pair = pair.filter(|(_, count)| *count <= 1_000_000);
    pair.map(|(name, count)| (name.to_owned(), count))
        .ok_or("expected a service and a number, such as web=3")
}

fn parse_filter(text: &str, key: &str) -> Result<String, String> {
    let value = text.split_once('=').filter(|(name, _)| *name == key);
    value.map(|(_, value)| value.to_owned()).ok_or(format!("the only filter is {key}=VALUE"))
}
