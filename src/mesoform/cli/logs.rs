use super::streams::parse_tail;
use super::{InventoryOptions, OutputOptions, Tail, time};
use clap::Args;
use jiff::Timestamp;
use mesoform_cluster::Service;
use mesoform_cluster::journal::LogQuery;
use std::path::PathBuf;

/// The number of old lines before the new ones of `--follow`.
const FOLLOW_TAIL: usize = 100;

// `-f` is `--follow` here, as in journalctl and tail.
#[derive(Debug, Args)]
#[command(mut_arg("forks", |forks| forks.short(None)))]
pub struct ServiceLogsArgs {
    /// quorum, master, scheduler, agent, overlay, dns, balancer, or all; the other names of `restart` work, too
    #[arg(required = true, value_name = "SERVICE", value_parser = parse_services)]
    services: Vec<Services>,
    /// Keep printing new lines
    #[arg(short, long)]
    follow: bool,
    /// Start at this time: 10m, "2 hours ago", yesterday, 14:30, "2026-03-01 14:30", or RFC 3339
    #[arg(long, value_name = "TIME", value_parser = time::parse, allow_hyphen_values = true)]
    since: Option<Timestamp>,
    /// End at this time
    #[arg(long, value_name = "TIME", value_parser = time::parse, allow_hyphen_values = true, conflicts_with = "follow")]
    until: Option<Timestamp>,
    /// Number of last lines, or `all` [default: all; 100 with --follow and without --since]
    #[arg(short = 'n', long, alias = "lines", value_name = "N", value_parser = parse_tail)]
    tail: Option<Tail>,
    #[command(flatten)]
    pub hosts: InventoryOptions,
    #[command(flatten)]
    pub output: OutputOptions,
    /// Data folder of the cluster on this machine (without an inventory)
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Services {
    All,
    One(Service),
}

impl ServiceLogsArgs {
    pub fn to_query(&self) -> LogQuery {
        let is_wanted = |service: &Service| {
            self.services.iter().any(|it| [Services::All, Services::One(*service)].contains(it))
        };
        let tail = match self.tail {
            Some(Tail::All) => None,
            Some(Tail::Lines(lines)) => Some(lines as usize),
            None => (self.follow && self.since.is_none()).then_some(FOLLOW_TAIL),
        };
        let services = Service::ALL.into_iter().filter(is_wanted).collect();
        LogQuery { services, since: self.since, until: self.until, tail, follow: self.follow }
    }
}

/// Also takes the name of a unit.
fn parse_services(text: &str) -> Result<Services, String> {
    match text.to_lowercase().trim_start_matches("mesoform-").trim_end_matches(".service") {
        "all" => Ok(Services::All),
        name => name.parse().map(Services::One).map_err(|error| {
            format!("{error}; `mesoform compose logs SERVICE` and `mesoform app logs ID` print the output of apps")
        }),
    }
}
