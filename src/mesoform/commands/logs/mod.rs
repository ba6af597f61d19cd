//! `mesoform logs`: prints the logs of services.

mod local;

use super::find_cluster;
use super::run::{OperatorDirUse, RunSettings};
use crate::cli::{OutputFormat, ServiceLogsArgs};
use crate::commands::ctrl_c::ctrl_c;
use crate::exit::{CommandError, Exit};
use crate::render::{self, Style, printable};
use anyhow::{Context as _, bail};
use jiff::tz::TimeZone;
use mesoform_cluster::journal::LogEntry;
use mesoform_cluster::{Service, logs};
use serde::Serialize;
use std::io::{self, ErrorKind, Write as _};
use std::ops::ControlFlow;

pub async fn run(mut args: ServiceLogsArgs) -> anyhow::Result<Exit> {
    let query = args.to_query();
    if query.since.zip(query.until).is_some_and(|(since, until)| since > until) {
        bail!(CommandError::Usage("--since is later than --until".into()));
    }
    let mut printer = Printer {
        format: args.output.output,
        style: Style::of_stdout(args.output.color),
        zone: TimeZone::system(),
        host_width: 0,
        names_services: query.services.len() > 1,
        result: Ok(()),
    };
    let print_all = async {
        if find_cluster::is_local(&mut args.hosts, args.data_dir.as_deref())? {
            return local::print(args.data_dir.as_deref(), &query, |entry| printer.print(entry))
                .await;
        }
        let observer = render::plain_observer(args.output);
        let scope = crate::commands::joined_agents::scope(&args.hosts, &*observer).await?;
        let hosts = query.services.iter().flat_map(|service| scope.spec.hosts_with(*service));
        printer.host_width = hosts.map(|host| host.name.chars().count()).max().unwrap_or_default();
        let mut run =
            scope.run(&args.hosts, observer, RunSettings::new(OperatorDirUse::MayBeMissing))?;
        Ok(logs(&mut run, &query, &mut |entry| printer.print(entry)).await?)
    };
    tokio::select! {
        result = print_all => result?,
        _ = ctrl_c() => return Ok(Exit::Interrupted),
    }
    match printer.result {
        // The reader has enough, as with `| head`.
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(Exit::Success),
        result => result.map(|()| Exit::Success).context("cannot write the output"),
    }
}

struct Printer {
    format: OutputFormat,
    style: Style,
    zone: TimeZone,
    host_width: usize,
    names_services: bool,
    /// Of the last write.
    result: io::Result<()>,
}

#[derive(Serialize)]
#[serde(tag = "event", rename_all = "lowercase")]
enum Event<'a> {
    Log(&'a LogEntry),
}

impl Printer {
    fn print(&mut self, entry: &LogEntry) -> ControlFlow<()> {
        let text = match self.format {
            OutputFormat::Json => render::json_text(&Event::Log(entry)).unwrap_or_default() + "\n",
            OutputFormat::Text => self.text(entry),
        };
        self.result = io::stdout().write_all(text.as_bytes());
        if self.result.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    }

    /// Each line of a message gets the prefix, so that it cannot pass for a line of another host.
    fn text(&self, entry: &LogEntry) -> String {
        let time = entry
            .time
            .to_zoned_datetime(self.zone.clone())
            .strftime("%Y-%m-%d %H:%M:%S%.3f")
            .to_string();
        let mut source = format!("{:1$}", entry.host, self.host_width);
        if self.names_services {
            source += &format!(" {:9}", entry.service.map_or("-", Service::name));
        }
        let prefix = format!("{} {}", self.style.faint(&time), self.style.strong(&source));
        let line = |line: &str| match entry.priority {
            0..=3 => format!("{prefix} {}\n", self.style.failed(line)),
            4 => format!("{prefix} {}\n", self.style.changed(line)),
            _ => format!("{prefix} {line}\n"),
        };
        printable(entry.message.trim_end()).split('\n').map(line).collect()
    }
}
