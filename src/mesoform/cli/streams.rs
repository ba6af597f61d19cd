use super::{ApiOptions, Period};
use clap::{Args, ValueEnum};

const EXEC_EXAMPLES: &str = "\
Examples:
  mesoform app exec web                        a shell in an instance of the app
  mesoform app exec 3f2a1b9c -- env            a command in one instance
  mesoform app exec db -- psql < schema.sql    input and output can be files and pipes

The exit code is that of the command: 126 if it cannot be run, 127 if it is not found, and 125
if its session fails.";

#[derive(Debug, Args)]
pub struct LogsArgs {
    /// Id of an app, or id or short name of an instance
    pub id: String,
    /// Only print the output of this container of a pod
    #[arg(short, long, value_name = "NAME")]
    pub container: Option<String>,
    /// Keep printing new lines, also of new instances
    #[arg(short, long, conflicts_with = "until")]
    pub follow: bool,
    /// Number of last lines of each instance's stdout and stderr, or `all` [default: all; 100 with --follow and without --since]
    #[arg(short = 'n', long, value_name = "N", value_parser = parse_tail)]
    pub tail: Option<Tail>,
    #[command(flatten)]
    pub period: Period,
    /// Print the time before each line. With this, --since or --until, all lines are in the order of time
    #[arg(short, long)]
    pub timestamps: bool,
    /// Only print this stream
    #[arg(long)]
    pub stream: Option<StreamChoice>,
    /// Number of ended instances to include, the latest first
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u8).range(0..=100))]
    pub ended: u8,
    /// Do not print the name of the instance before each line
    #[arg(long)]
    pub no_prefix: bool,
    /// Print the access log of the load balancers instead; ID may also be a group, or / for all requests
    #[arg(long, conflicts_with_all = ["container", "stream", "ended", "no_prefix"])]
    pub requests: bool,
    /// With --requests, only print those that have failed
    #[arg(long, requires = "requests")]
    pub errors: bool,
    /// Print the output of the app's latest migration or `app run` instead, or of that with this number in `app show`
    #[arg(long, value_name = "NUMBER", conflicts_with_all = ["container", "stream", "ended", "requests", "tail", "since", "until", "timestamps"])]
    pub command: Option<Option<String>>,
    /// Whether the lines of stderr are printed to standard error.
    #[arg(skip)]
    pub separates_streams: bool,
    /// Whether the bytes of stdout are printed as they are.
    #[arg(skip)]
    pub is_exact: bool,
    #[command(flatten)]
    pub api: ApiOptions,
}

impl LogsArgs {
    /// All output of one task, as its command has written it.
    pub fn of_task(id: String, api: ApiOptions) -> Self {
        Self {
            id,
            container: None,
            follow: false,
            tail: Some(Tail::All),
            period: Period::default(),
            timestamps: false,
            stream: None,
            ended: 1,
            no_prefix: true,
            requests: false,
            errors: false,
            command: None,
            separates_streams: true,
            is_exact: false,
            api,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tail {
    All,
    Lines(u32),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum StreamChoice {
    Stdout,
    Stderr,
}

pub(super) fn parse_tail(text: &str) -> Result<Tail, &'static str> {
    match text {
        "all" => Ok(Tail::All),
        _ => text.parse().map(Tail::Lines).map_err(|_| "expected a number or `all`"),
    }
}

#[derive(Debug, Args)]
#[command(after_help = EXEC_EXAMPLES)]
pub struct ExecArgs {
    /// Id of an app, or id or short name of an instance
    pub id: String,
    /// The program and its arguments [default: bash, or else sh]
    #[arg(value_name = "COMMAND", trailing_var_arg = true)]
    pub command: Vec<String>,
    /// The container of a pod [default: the first one that runs]
    #[arg(short, long, value_name = "NAME")]
    pub container: Option<String>,
    /// Give the command a terminal [default: if standard input and output are terminals]
    #[arg(short, long, overrides_with = "no_tty")]
    pub tty: bool,
    /// Give the command pipes instead of a terminal
    #[arg(short = 'T', long)]
    pub no_tty: bool,
    #[arg(skip)]
    pub process: ProcessOptions,
    #[command(flatten)]
    pub api: ApiOptions,
}

/// Where a command differs from the instance in which it runs.
#[derive(Debug, Default, Clone)]
pub struct ProcessOptions {
    pub user: Option<String>,
    pub variables: Vec<(String, String)>,
    pub workdir: Option<String>,
}

#[derive(Debug, Args)]
pub struct UiArgs {
    /// Port on 127.0.0.1 [default: any free one]
    #[arg(short, long)]
    pub port: Option<u16>,
    /// Only print the address; do not start a browser
    #[arg(long)]
    pub no_open: bool,
    #[command(flatten)]
    pub api: ApiOptions,
}
