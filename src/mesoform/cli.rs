//! Command-line arguments and their help.

mod ad_hoc;
mod alerts;
mod api;
mod app;
mod backups;
mod binary;
mod bundle;
mod certificates;
mod compose;
mod compose_tips;
mod docker_habits;
mod doctor;
mod drain;
mod forward;
mod groups;
mod hosts;
mod image;
mod init;
mod job;
mod login;
mod logs;
mod majority;
mod pass_on;
mod play;
mod push;
mod recovery;
mod render;
mod risks;
mod rotate;
mod secret;
mod selection;
mod serve;
pub mod service;
mod short_help;
mod staging;
mod streams;
mod time;
mod tips;
mod token;
mod vagrant;
mod vault;
mod volume;
mod voter;

pub use ad_hoc::AdHocArgs;
pub use alerts::AlertsArgs;
pub use api::{ApiOptions, PipeArgs};
pub use app::{
    AppAction, AppArgs, AutoscaleArgs, ChangeOptions, ComposeOptions, ConvertArgs, DeployArgs,
    DockerOptions, Example, RollbackArgs, RunOnceArgs, WaitOptions, WipeArgs,
};
pub use backups::{BackupAction, BackupSource, S3Options, ScheduleArgs, VerifyArgs, VolumesOption};
pub use binary::BinaryOptions;
pub use bundle::BundleArgs;
pub use certificates::{CertificatesAction, CertificatesArgs};
pub use compose::{
    BuildArgs, ChangeArgs, ComposeAction, ComposeArgs, ComposeDownArgs, ComposeExecArgs,
    ComposeLogsArgs, ComposeRunArgs, ComposeUpArgs, ConfigArgs, CopyArgs, ListFormat, LsArgs,
    ProcessArgs, ProjectOptions, PsArgs, PullArgs, StatsArgs,
};
pub use compose_tips::DRY_RUN as DRY_RUN_TIP;
pub use doctor::DoctorArgs;
pub use drain::{DrainArgs, DrainedAction, DrainedArgs, UndrainArgs};
pub use forward::{ForwardArgs, PortMapping};
pub use hosts::{HostsAction, HostsArgs, MachineOptions, Power};
pub use image::{ImageAction, ImageArgs};
pub use init::InitArgs;
pub use job::{JobAction, JobArgs};
pub use login::LoginOptions;
pub use logs::ServiceLogsArgs;
pub use majority::MajorityOptions;
pub use pass_on::PassOnArgs;
pub use play::{DialectChoice, PlayArgs, PlayCommandArgs, PlaybookArgs};
pub use push::{ApplyArgs, DocumentOptions, PushArgs};
pub use recovery::{BackupArgs, RestoreArgs};
pub use render::{EnrolAt, NewHostRole, RenderArgs};
pub use risks::RiskOptions;
pub use rotate::RotateArgs;
pub use secret::{SecretAction, SecretArgs};
pub use serve::ServeArgs;
pub use service::ServiceCommand;
pub use staging::StagingOptions;
pub use streams::{ExecArgs, LogsArgs, ProcessOptions, StreamChoice, Tail, UiArgs};
pub use time::Period;
pub use token::{TokenAccess, TokenAction, TokenArgs};
pub use vagrant::{VagrantAction, VagrantArgs, VagrantUpArgs};
pub use vault::{VaultAction, VaultArgs, VaultStringArgs};
pub use volume::{ExportArgs, ImportArgs, VolumeAction, VolumeArgs};
pub use voter::{VoterAction, VoterArgs};

use clap::builder::styling::{AnsiColor, Styles};
use clap::{Args, CommandFactory, FromArgMatches as _, Parser, Subcommand, ValueEnum};
use std::ffi::OsString;
use std::path::{Path, PathBuf};

const STYLES: Styles = Styles::styled()
    .header(AnsiColor::Green.on_default().bold())
    .usage(AnsiColor::Green.on_default().bold())
    .literal(AnsiColor::Cyan.on_default().bold())
    .placeholder(AnsiColor::Cyan.on_default());

pub const EXAMPLES: &str = "\
Examples:
  mesoform up                          start a cluster on this machine, without root
  mesoform init root@192.0.2.11        write hosts.ini for these hosts
  mesoform up -i hosts.ini --check     show what `up` would change on the hosts of an inventory
  mesoform up -i hosts.ini             create or update the cluster on these hosts
  mesoform status -i hosts.ini         show services, leaders and problems
  mesoform compose up -d               deploy the compose.yaml of this folder
  mesoform app deploy web.json         start or update an app of Marathon
  mesoform restart zookeeper-equivalent -i hosts.ini
  mesoform down -i hosts.ini           remove the cluster from its hosts
  mesoform vagrant                     start three virtual machines with a cluster

Exit codes: 0 success, 1 an error before any host was changed, 2 a host failed,
4 a host could not be reached, 5 wrong options, 130 stopped by Ctrl-C.";

/// From bare hosts to a running Mesos- and Marathon-compatible cluster
#[derive(Debug, Parser)]
#[command(name = "mesoform", version = crate::version::DESCRIPTION, styles = STYLES, after_help = EXAMPLES, max_term_width = 100)]
pub struct Cli {
    #[command(subcommand)]
    pub command: Command,
}

impl Cli {
    /// Whether the output is one JSON object per line.
    pub fn wants_json(&self) -> bool {
        let output = match &self.command {
            Command::Up(args) => args.output,
            Command::Status(args) => args.output,
            Command::Alerts(args) => args.api.output,
            Command::Doctor(args) => args.output,
            Command::Logs(args) => args.output,
            Command::Compose(args) => args.output(),
            Command::App(args) => args.action.output(),
            Command::Job(args) => args.action.api().output,
            Command::Ui(args) => args.api.output,
            Command::Image(args) => args.action.api().output,
            Command::Secret(args) => args.action.api().output,
            Command::Volume(args) => args.action.api().output,
            Command::Token(args) => args.action.api().output,
            Command::Restart(args) => args.output,
            Command::Down(args) => args.output,
            Command::Drain(args) => args.output,
            Command::Undrain(args) => args.output,
            Command::Adopt(args) => args.output,
            Command::Rotate(args) => args.output,
            Command::Backup(args) => args.output(),
            Command::Restore(args) => args.output,
            Command::Apply(args) => args.options.output,
            Command::Push(args) => args.options.output,
            Command::Play(args) => args.play.output,
            Command::Run(args) => args.play.output,
            Command::Bundle(args) => args.output,
            Command::Hosts(args) => args.action.options().output,
            Command::Vagrant(args) => match args.output() {
                Some(output) => output,
                None => return false,
            },
            _ => return false,
        };
        output.output == OutputFormat::Json
    }
}

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Write an inventory with the recommended settings; contacts no host
    Init(InitArgs),
    /// Create or update a cluster: on the hosts of an inventory, or on this machine
    Up(UpArgs),
    /// Show the services, leaders and problems of a cluster
    Status(StatusArgs),
    /// Show the problems that the cluster sees by itself, and test its notifications
    #[command(aliases = ["alert", "problems"])]
    Alerts(AlertsArgs),
    /// Check this machine, the inventory, the hosts and their network, and change nothing
    Doctor(DoctorArgs),
    /// Print the log of a service from all hosts, in the order of time
    Logs(ServiceLogsArgs),
    /// Run a Compose project in the cluster, with the lines of `docker compose`
    Compose(Box<ComposeArgs>),
    /// Deploy, show, scale and remove apps
    App(AppArgs),
    /// Deploy, show, run and remove scheduled jobs
    Job(JobArgs),
    /// Open the web UI in a browser, logged in
    Ui(UiArgs),
    /// Push images to the cluster, which then needs no registry; list, remove and prune them
    #[command(alias = "images")]
    Image(ImageArgs),
    /// Set, list and remove the secrets of apps and jobs
    #[command(alias = "secrets")]
    Secret(SecretArgs),
    /// List, export, import and move persistent volumes
    #[command(alias = "volumes")]
    Volume(VolumeArgs),
    /// Create, list and revoke tokens for colleagues, pipelines and monitoring
    Token(TokenArgs),
    /// Restart a service, one voter of the quorum at a time
    Restart(RestartArgs),
    /// Stop a cluster and remove it from its hosts
    Down(DownArgs),
    /// Run a cluster on local machines: virtual machines of Vagrant, or containers
    Vagrant(VagrantArgs),
    /// Move running instances to other hosts, for maintenance
    Drain(DrainArgs),
    /// Let instances run on drained hosts again
    Undrain(UndrainArgs),
    /// Get credentials for a running cluster, after losing its folder or as another operator
    Adopt(AdoptArgs),
    /// Replace all keys and the password, to end the access of a lost laptop or a former colleague
    Rotate(RotateArgs),
    /// Schedule backups of the whole cluster, or save the quorum to a file
    Backup(BackupArgs),
    /// Restore the cluster from a scheduled backup, or its quorum from a file
    Restore(RestoreArgs),
    /// Write cloud-config, Ignition or units, with which machines join at their first boot
    Render(RenderArgs),
    /// Serve the binary and certificates to machines with a boot document of `render`
    Serve(ServeArgs),
    /// Apply a #cloud-config to running hosts
    Push(PushArgs),
    /// Run Ansible playbooks; the hosts need no Python
    #[command(version = crate::version::DESCRIPTION, infer_long_args = true, args_override_self = true)]
    Play(Box<PlayCommandArgs>),
    /// Run one command or module on hosts, and group equal outputs
    #[command(version = crate::version::DESCRIPTION, infer_long_args = true, args_override_self = true)]
    Run(Box<AdHocArgs>),
    /// Encrypt and edit secrets for playbooks and inventories, like ansible-vault
    Vault(VaultArgs),
    /// Apply a #cloud-config to this host, as cloud-init does
    Apply(ApplyArgs),
    /// Show, restart or delete the machines that `up` created at a cloud provider
    Hosts(HostsArgs),
    /// Show the parsed inventory in the formats of ansible-inventory
    Inventory(InventoryArgs),
    /// Build a release in a checkout: static binaries for x86_64 and aarch64
    Bundle(BundleArgs),
    /// Print shell completions
    Completions { shell: clap_complete::Shell },
    /// Print the manual page (roff)
    Man {
        /// Write one page per command to this folder instead
        #[arg(long, value_name = "DIR")]
        output_dir: Option<PathBuf>,
    },

    #[command(flatten)]
    Service(ServiceCommand),
    /// Manage the voter of this host (used by `up`, `restart`, `backup` and `restore` over SSH)
    #[command(hide = true)]
    Voter(VoterArgs),
    /// Renew the certificates of this host (used by a timer)
    #[command(hide = true)]
    Certificates(CertificatesArgs),
    /// Serve this binary to other hosts (used by `up` over SSH)
    #[command(hide = true)]
    PassOn(PassOnArgs),
    /// Get the certificates of this host with its token (used by a unit at the first boot)
    #[command(hide = true)]
    Join {
        /// With lasting user data: HOST:PORT of the master that has sent this binary
        #[arg(long)]
        master: Option<String>,
    },
    /// Print the addresses and ports of some containers on this host (used by `doctor` over SSH)
    #[command(hide = true)]
    Containers,
    /// Print the state of this host's services as JSON (used by `status` over SSH)
    #[command(hide = true)]
    Report(ReportArgs),
    /// Run one module of a playbook in the background (`play` does this)
    #[command(hide = true)]
    Module {
        /// Run modules for another user's process, until standard input ends
        #[arg(long)]
        calls: bool,
    },
    /// Ask the leading scheduler about a drained host (used by `drain` over SSH)
    #[command(hide = true)]
    Drained(DrainedArgs),
    /// Connect standard input and output to a port (used over SSH if sshd forwards no connections)
    #[command(hide = true)]
    Pipe(PipeArgs),
    /// Answer HTTP requests with a greeting (used by the example apps)
    #[command(hide = true)]
    Hello {
        #[arg(long)]
        port: u16,
    },
}

/// Selects hosts and variables.
#[derive(Debug, Args)]
pub struct InventoryOptions {
    /// Ansible inventory (file, folder or script), or a list of hosts: 'h1,h2,'
    #[arg(short, long, value_name = "INV", env = "MESOFORM_INVENTORY")]
    pub inventory: Vec<String>,
    /// Only use these hosts (Ansible patterns; @FILE: one pattern per line)
    #[arg(short, long, value_name = "PATTERN")]
    pub limit: Option<String>,
    /// Set a variable, with priority over the inventory: K=V, JSON, or @FILE
    #[arg(short, long = "extra-vars", value_name = "K=V")]
    pub extra_vars: Vec<String>,
    /// Maximum number of hosts at the same time
    #[arg(short, long, value_name = "N", default_value_t = 32, value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub forks: u16,
    #[command(flatten)]
    pub login: LoginOptions,
}

/// Output options.
#[derive(Debug, Args, Clone, Copy)]
pub struct OutputOptions {
    /// Output format; json: one object per line
    #[arg(short, long, value_enum, default_value_t = OutputFormat::Text)]
    pub output: OutputFormat,
    /// Colours and live progress; auto: if standard error is a terminal
    #[arg(long, value_enum, default_value_t = ColorChoice::Auto)]
    pub color: ColorChoice,
}

impl OutputOptions {
    /// The defaults, for commands that have no output options.
    pub const DEFAULT: Self = Self { output: OutputFormat::Text, color: ColorChoice::Auto };
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum OutputFormat {
    Text,
    Json,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ColorChoice {
    Auto,
    Always,
    Never,
}

#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("removal").args(["prune", "replace_failed"]).multiple(true))]
pub struct UpArgs {
    #[command(flatten)]
    pub hosts: InventoryOptions,
    #[command(flatten)]
    pub output: OutputOptions,
    /// Show the changes without making them
    #[arg(long)]
    pub check: bool,
    /// Remove what is not in the inventory: voters from the quorum, and services with their data from hosts
    #[arg(long)]
    pub prune: bool,
    /// With --prune or --replace-failed, also delete the persistent volumes of these hosts
    #[arg(long, requires = "removal")]
    pub delete_volumes: bool,
    /// Do not ask before voters or schedulers move to other hosts because of their groups
    #[arg(short, long)]
    pub yes: bool,
    #[command(flatten)]
    pub risks: RiskOptions,
    #[command(flatten)]
    pub majority: MajorityOptions,
    #[command(flatten)]
    pub staging: StagingOptions,
    /// Show the changes in files
    #[arg(long)]
    pub diff: bool,
    /// Delete machines of a cloud provider that failed, and create new ones
    #[arg(long)]
    pub replace_failed: bool,
    /// Wait until new hosts accept the login, for this many seconds
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "300", value_parser = clap::value_parser!(u64).range(0..=86_400))]
    pub wait_for_ssh: Option<u64>,
    /// Seconds to wait until the cluster is ready
    #[arg(long, value_name = "SECONDS", default_value_t = 120, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub timeout: u64,
    #[command(flatten)]
    pub binary: BinaryOptions,
    /// Data folder of the cluster on this machine (without an inventory)
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub struct StatusArgs {
    #[command(flatten)]
    pub hosts: InventoryOptions,
    #[command(flatten)]
    pub output: OutputOptions,
    /// Judge only the cluster's own services: problems of apps and jobs do not count
    #[arg(long)]
    pub services: bool,
    /// Also show the full causes of errors
    #[arg(short, long)]
    pub verbose: bool,
    /// Data folder of the cluster on this machine (without an inventory)
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// Ask a scheduler, such as https://h1:8080, instead of all hosts; needs no SSH
    #[arg(long, env = "MESOFORM_URL", value_delimiter = ',', hide_env_values = true)]
    pub url: Vec<String>,
    /// Certificate of the cluster's CA (ca.crt)
    #[arg(long, value_name = "FILE", env = "MESOFORM_CA_FILE")]
    pub ca_file: Option<PathBuf>,
    /// File with a token or the admin password [default: $MESOFORM_TOKEN]
    #[arg(long, value_name = "FILE")]
    pub token_file: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub struct RestartArgs {
    /// quorum (zookeeper, zookeeper-equivalent), master (mesos-master), scheduler (marathon) or
    /// agent (mesos-agent, mesos-slave), overlay, dns (mesos-dns), balancer (marathon-lb)
    #[arg(value_parser = tips::service_to_restart)]
    pub service: mesoform_cluster::Service,
    #[command(flatten)]
    pub hosts: InventoryOptions,
    #[command(flatten)]
    pub output: OutputOptions,
    /// Agents: accept the masters of a new quorum after the old one was lost for good. Tasks keep running
    #[arg(long)]
    pub accept_quorum: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    #[command(flatten)]
    pub majority: MajorityOptions,
    /// Quorum: start a new one from the data of this host's voter, after the disks of most voters were lost
    /// for good. The other voters join it
    #[arg(long, value_name = "HOST", conflicts_with = "accept_quorum")]
    pub force_new_cluster: Option<String>,
    /// With --force-new-cluster: give up data that only these voters have
    #[arg(long, value_name = "HOST,…", value_delimiter = ',', requires = "force_new_cluster")]
    pub without: Vec<String>,
    /// Seconds to wait until each group of hosts is ready
    #[arg(long, value_name = "SECONDS", default_value_t = 120, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub timeout: u64,
    /// Data folder of the cluster on this machine (without an inventory)
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub struct DownArgs {
    #[command(flatten)]
    pub hosts: InventoryOptions,
    #[command(flatten)]
    pub output: OutputOptions,
    /// Keep the data of the quorum, persistent volumes, sandboxes and certificates
    #[arg(long)]
    pub keep_data: bool,
    /// With --keep-data: delete the certificates, to replace the cluster's CA
    #[arg(long, requires = "keep_data")]
    pub delete_certs: bool,
    /// Also remove hosts that have persistent volumes, and delete their data
    #[arg(long, conflicts_with = "keep_data")]
    pub delete_volumes: bool,
    /// Delete the machines that `up` created at a cloud provider
    #[arg(long, conflicts_with = "keep_data")]
    pub destroy: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    #[command(flatten)]
    pub majority: MajorityOptions,
}

#[derive(Debug, Args)]
pub struct AdoptArgs {
    /// Any host of the cluster. This also writes an inventory: hosts.ini, or the file of -i
    #[arg(value_name = "[USER@]HOST[:PORT]", conflicts_with = "limit")]
    pub host: Option<String>,
    #[command(flatten)]
    pub hosts: InventoryOptions,
    #[command(flatten)]
    pub output: OutputOptions,
    /// Create a new admin password, which the next `up` installs on the hosts. The old password
    /// cannot be read from them
    #[arg(long)]
    pub new_password: bool,
}

#[derive(Debug, Args)]
pub struct InventoryArgs {
    /// Ansible inventory (file, folder or script), or a list of hosts: 'h1,h2,'
    #[arg(short, long, value_name = "INV", env = "MESOFORM_INVENTORY")]
    pub inventory: Vec<String>,
    /// Also read group_vars and host_vars in this folder, as for a playbook there
    #[arg(long, value_name = "DIR")]
    pub playbook_dir: Option<PathBuf>,
    /// Set a variable, with priority over the inventory: K=V, JSON, or @FILE
    #[arg(short, long = "extra-vars", value_name = "K=V")]
    pub extra_vars: Vec<String>,
    /// Show all groups and hosts, as ansible-inventory --list
    #[arg(long, conflicts_with_all = ["graph", "host"])]
    pub list: bool,
    /// Show the tree of groups, as ansible-inventory --graph
    #[arg(long, conflicts_with = "host")]
    pub graph: bool,
    /// Show the variables of one host, as ansible-inventory --host
    #[arg(long, value_name = "HOST")]
    pub host: Option<String>,
}

#[derive(Debug, Args)]
pub struct ReportArgs {
    /// Folder with the settings of the services
    #[arg(long, value_name = "DIR", default_value = "/etc/mesoform")]
    pub etc: PathBuf,
    /// Also try the connections to other hosts, and ask the agent which tasks it cannot start
    #[arg(long)]
    pub diagnose: bool,
    /// Report the formats of the stored data instead
    #[arg(long, value_name = "SCOPE")]
    pub formats: Option<FormatScope>,
    /// List the formats that another binary can read instead
    #[arg(long, value_name = "FILE", conflicts_with = "formats")]
    pub formats_of: Option<PathBuf>,
}

/// The data whose formats are reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum FormatScope {
    /// The files of this host
    Files,
    /// Also the records in the quorum
    All,
}

/// Whether an invalid command line contains `--output json`, or `-o json` if `-o` is short for `--output`.
pub fn requests_json(args: impl Iterator<Item = OsString>) -> bool {
    let args: Vec<OsString> = args.collect();
    let has_short_form = !short_o_is_a_path(&args);
    let is_option = |arg: &OsString| arg == "--output" || has_short_form && arg == "-o";
    let is_json = |arg: &OsString| {
        arg == "--output=json" || has_short_form && (arg == "-ojson" || arg == "-o=json")
    };
    args.windows(2).any(|pair| is_option(&pair[0]) && pair[1] == "json") || args.iter().any(is_json)
}

/// Whether `-o` names a file or folder for the command in `args`, as for `backup`.
fn short_o_is_a_path(args: &[OsString]) -> bool {
    let cli = Cli::command();
    let command = args.get(1).and_then(|name| cli.find_subcommand(name));
    let mut options = command.into_iter().flat_map(|command| command.get_arguments());
    options.any(|option| option.get_short() == Some('o') && option.get_long() != Some("output"))
}

/// Parses the command line. If the program is called through a symlink named `mesoform-quorum`, the
/// command is `quorum`.
pub fn parse(args: impl Iterator<Item = OsString>) -> Result<Cli, clap::Error> {
    let mut args: Vec<OsString> = args.collect();
    // Each task has an executor, which would keep the memory of clap's description of all commands.
    if let [_, command, option, dir] = &args[..]
        && command == "executor"
        && option == "--dir"
    {
        return Ok(Cli { command: Command::Service(ServiceCommand::Executor { dir: dir.into() }) });
    }
    let service = args
        .first()
        .and_then(|arg0| Path::new(arg0).file_name()?.to_str()?.strip_prefix("mesoform-"))
        .filter(|name| mesoform_cluster::Service::ALL.iter().any(|service| service.name() == *name))
        .map(OsString::from);
    if let Some(service) = service {
        args.insert(1, service);
    }
    if let Some(command) = ServiceCommand::parse_alone(&args) {
        return Ok(Cli { command: Command::Service(command) });
    }
    docker_habits::rewrite(&mut args)?;
    let mut cli = Cli::command();
    if short_help::is_wanted(&args) {
        cli = short_help::shorten(cli);
    }
    let mut cli = groups::with_grouped_help(cli);
    let mut matches = cli.try_get_matches_from_mut(&args);
    if matches.as_ref().is_ok_and(selection::has_conflict) {
        matches = selection::without_environment(Cli::command()).try_get_matches_from(&args);
    }
    matches
        .and_then(|mut it| {
            Cli::from_arg_matches_mut(&mut it).map_err(|error| error.format(&mut cli))
        })
        .map_err(|error| tips::add(error, &args))
}

#[cfg(test)]
mod tests;
