//! `mesoform app logs`: prints the output of instances, and resumes after a lost connection.

use crate::cli::{LogsArgs, StreamChoice, Tail};
use crate::commands::api::{ApiClient, ErrorResponse, EventStream};
use crate::commands::ctrl_c::ctrl_c;
use crate::commands::session::{Session, event_line};
use crate::exit::Exit;
use crate::render::{Style, above_progress, one_line, printable};
use anyhow::Context as _;
use axum::http::{Request, header};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use mesoform_api::logs::{LogEvent, LogStream, Resume};
use mesoform_api::routes::ReadLogs;
use mesoform_api::{Call, Route, Timestamp};
use mesoform_cluster::RunError;
use serde_json::json;
use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, timeout};

/// The default of `--tail` with `--follow`.
const FOLLOW_TAIL: Tail = Tail::Lines(100);
/// How long a new line waits for earlier ones of other instances.
const SORT_DELAY: Duration = Duration::from_millis(250);
const RETRY_DELAY: Duration = Duration::from_millis(300);
/// Time limit for one attempt to resume.
const RESUME_TIMEOUT: Duration = Duration::from_secs(20);
/// Without `--follow`, the command gives up after this time without a connection.
const RETRY_PERIOD: Duration = Duration::from_secs(30);
const WRITE_FAILED: &str = "cannot write to standard output";

pub async fn run(session: &Session, args: &LogsArgs) -> anyhow::Result<Exit> {
    run_in_group(session, args, &args.id).await
}

/// The name of each instance begins with the id of its app within `group`.
pub async fn run_in_group(session: &Session, args: &LogsArgs, group: &str) -> anyhow::Result<Exit> {
    let is_closed = |error: &io::Error| error.kind() == io::ErrorKind::BrokenPipe;
    tokio::select! {
        result = print_logs(session, args, group) => match result {
            Err(error) if error.downcast_ref().is_some_and(is_closed) => Ok(Exit::Success),
            result => result,
        },
        _ = ctrl_c() => Ok(Exit::Interrupted),
    }
}

/// A request for the app or instance `id`, or for one container of it.
pub fn target<R: Route>(route: R, id: &str, container: Option<&str>) -> Call<R> {
    let name = if id.contains(".instance-") { "task" } else { "app" };
    route.call().with(name, id).with_each("container", container)
}

fn is_ordered(args: &LogsArgs) -> bool {
    args.timestamps || args.period.is_set()
}

fn path(args: &LogsArgs) -> String {
    let tail = match args.tail.or((args.follow && !args.period.is_set()).then_some(FOLLOW_TAIL)) {
        Some(Tail::Lines(count)) => Some(count),
        _ => None,
    };
    let stream = args.stream.map(|stream| match stream {
        StreamChoice::Stdout => LogStream::Stdout.name(),
        StreamChoice::Stderr => LogStream::Stderr.name(),
    });
    let call = target(ReadLogs, &args.id, args.container.as_deref());
    let call = call.with("follow", args.follow).with("ended", args.ended);
    let call = call.with_each("since", args.period.since).with_each("until", args.period.until);
    let call = call.with_each("ordered", is_ordered(args).then_some(true));
    let call = call.with_each("exact", args.is_exact.then_some(true));
    call.with_each("tail", tail).with_each("stream", stream).target
}

async fn print_logs(session: &Session, args: &LogsArgs, group: &str) -> anyhow::Result<Exit> {
    let path = path(args);
    let mut events = match session.client.events(&path).await {
        Ok(events) => events,
        Err(error) => {
            return Err(super::lookup::with_advice(&session.client, &args.id, error).await);
        }
    };
    let mut printer = Printer {
        session,
        args,
        group,
        instances: BTreeMap::new(),
        count: 0,
        held: BTreeMap::new(),
        is_catching_up: false,
    };
    args.period.warning().iter().for_each(|warning| session.warn(warning));
    let mut resume = Resume::default();
    let mut ticks = interval(SORT_DELAY / 5);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let next = tokio::select! {
            next = events.next() => next,
            _ = ticks.tick(), if !printer.is_catching_up && !printer.held.is_empty() => {
                let is_due = |arrived: &Instant| arrived.elapsed() >= SORT_DELAY;
                let due = printer.held.iter().rfind(|(_, (arrived, _))| is_due(arrived));
                printer.release(due.map(|(time, _)| *time).unwrap_or_default()).context(WRITE_FAILED)?;
                continue;
            }
        };
        let Ok(Some(event)) = next else {
            events = reconnect(&printer, &path, &resume).await?;
            continue;
        };
        let event =
            serde_json::from_str(&event.data).context("the scheduler sent an invalid event")?;
        if let LogEvent::End { complete } = event {
            printer.release(Timestamp::NEVER).context(WRITE_FAILED)?;
            return Ok(if complete { Exit::Success } else { Exit::Unreachable });
        }
        if let LogEvent::Bytes { has_gap: true, .. } = event {
            anyhow::bail!(
                "it was written faster than it could be read; `mesoform app exec` has no such limit"
            );
        }
        resume.record(&event);
        printer.print(event).context(WRITE_FAILED)?;
    }
}

async fn reconnect(
    printer: &Printer<'_>,
    path: &str,
    resume: &Resume,
) -> anyhow::Result<EventStream> {
    let (deadline, mut has_failed) = (Instant::now() + RETRY_PERIOD, false);
    loop {
        sleep(RETRY_DELAY).await;
        let resumed = timeout(RESUME_TIMEOUT, resume_stream(&printer.session.client, path, resume));
        let error = match resumed.await {
            Ok(Ok(events)) => {
                if has_failed {
                    printer.notice("connected again");
                }
                return Ok(events);
            }
            Ok(Err(error)) => error,
            Err(_) => RunError::Unreachable("the scheduler does not answer".to_owned()).into(),
        };
        let status = error.downcast_ref::<ErrorResponse>().map(|response| response.status);
        if status.is_some_and(|status| status.is_client_error())
            || (!printer.args.follow && Instant::now() >= deadline)
        {
            return Err(error);
        }
        if !std::mem::replace(&mut has_failed, true) {
            printer.notice("the connection to the scheduler was lost; trying again");
        }
    }
}

async fn resume_stream(
    client: &ApiClient,
    path: &str,
    resume: &Resume,
) -> anyhow::Result<EventStream> {
    let request = Request::post(path).header(header::CONTENT_TYPE, "application/json");
    let response = client.send(request.body(serde_json::to_vec(resume)?.into())?).await?;
    Ok(EventStream::new(client.check_status(response).await?))
}

/// Prints lines to standard output, and remarks to standard error.
struct Printer<'a> {
    session: &'a Session,
    args: &'a LogsArgs,
    group: &'a str,
    /// The instances that may have further lines, by the id of their task.
    instances: BTreeMap<String, Instance>,
    /// The number of instances so far, which selects the colour of the next.
    count: usize,
    /// The text of lines that earlier ones may still follow, with its arrival.
    held: BTreeMap<Timestamp, (Instant, String)>,
    /// Whether the scheduler says when lines can be printed.
    is_catching_up: bool,
}

struct Instance {
    name: String,
    host: String,
    prefix: String,
    has_ended: bool,
    has_lines: bool,
}

impl Printer<'_> {
    fn print(&mut self, event: LogEvent) -> io::Result<()> {
        match event {
            LogEvent::Instance { task, name, host, ended, .. }
                if !self.instances.contains_key(&task) =>
            {
                self.add_instance(task, name, host, ended);
            }
            LogEvent::Lines { task, stream, lines, times, .. } if !lines.is_empty() => {
                return self.print_lines(&task, stream, &lines, &times);
            }
            LogEvent::Bytes { base64, .. } => {
                let bytes = BASE64_STANDARD.decode(base64).map_err(io::Error::other)?;
                let mut out = io::stdout().lock();
                return out.write_all(&bytes).and_then(|()| out.flush());
            }
            LogEvent::Reached { time } => {
                self.is_catching_up = time.is_some();
                return self.release(time.unwrap_or(Timestamp::NEVER));
            }
            LogEvent::Finished { task, .. } => {
                let finished = self.instances.remove(&task);
                if let Some(instance) = finished.filter(|it| self.args.follow && !it.has_ended) {
                    self.remark(&format!("{} has ended", instance.name));
                }
            }
            LogEvent::Notice { message } => self.notice(&message),
            _ => {}
        }
        Ok(())
    }

    fn add_instance(&mut self, task: String, name: String, host: String, has_ended: bool) {
        // In the logs of a group, each line also names its app.
        let group = format!("{}_", self.group.trim_matches('/').replace('/', "_"));
        let member = task.strip_prefix(&group).and_then(|rest| rest.rsplit_once(".instance-"));
        let name =
            member.map_or(name.clone(), |(app, _)| format!("{} {name}", app.replace('_', "/")));
        let prefix = match self.args.no_prefix {
            true => String::new(),
            false => {
                self.session.style.numbered(self.count, &format!("{} |", one_line(&name))) + " "
            }
        };
        self.count += 1;
        self.instances.insert(task, Instance { name, host, prefix, has_ended, has_lines: false });
    }

    fn print_lines(
        &mut self,
        task: &str,
        stream: LogStream,
        lines: &[String],
        times: &[Timestamp],
    ) -> io::Result<()> {
        let is_first =
            self.instances.get_mut(task).map(|it| !std::mem::replace(&mut it.has_lines, true));
        let Some(Instance { name, host, prefix, has_ended, .. }) = self.instances.get(task) else {
            return Ok(());
        };
        if is_first == Some(true) {
            self.remark(&format!("{name} on {host}{}", if *has_ended { ", ended" } else { "" }));
        }
        let format = |line: &String, time: Option<&Timestamp>| match self.session.is_json() {
            true => {
                let fields = json!({ "task": task, "instance": name, "host": host, "stream": stream, "line": line, "time": time });
                event_line("log", fields) + "\n"
            }
            false => {
                let time = time.filter(|_| self.args.timestamps).map(|time| format!("{time} "));
                format!("{prefix}{}{}\n", time.unwrap_or_default(), plain_text(line))
            }
        };
        if is_ordered(self.args) && times.len() == lines.len() {
            for (line, time) in lines.iter().zip(times) {
                let (_, text) =
                    self.held.entry(*time).or_insert_with(|| (Instant::now(), String::new()));
                text.push_str(&format(line, Some(time)));
            }
            return Ok(());
        }
        if is_ordered(self.args) {
            self.session.warn_once(&format!(
                "the lines of {name} have no times, so all are printed; instances that this version of mesoform starts have them"
            ));
        }
        let text: String =
            lines.iter().enumerate().map(|(index, line)| format(line, times.get(index))).collect();
        if self.args.separates_streams && stream == LogStream::Stderr && !self.session.is_json() {
            return above_progress(|| io::stderr().lock().write_all(text.as_bytes()));
        }
        above_progress(|| io::stdout().lock().write_all(text.as_bytes()))
    }

    /// Prints the held lines up to `time`.
    fn release(&mut self, time: Timestamp) -> io::Result<()> {
        let later = self.held.split_off(&time.plus_millis(1));
        let due = std::mem::replace(&mut self.held, later).into_values();
        let text = String::from_iter(due.map(|(_, text)| text));
        above_progress(|| io::stdout().lock().write_all(text.as_bytes()))
    }

    fn remark(&self, text: &str) {
        if !self.session.is_json() {
            let text =
                Style::of(self.session.output.color).faint(&format!("==> {}", one_line(text)));
            let _ = above_progress(|| writeln!(io::stderr().lock(), "{text}"));
        }
    }

    fn notice(&self, message: &str) {
        self.session.warn(message);
    }
}

/// A line without control characters. Of colour codes and other CSI sequences, the parameters are removed, too.
pub fn plain_text(line: &str) -> String {
    let line = line.replace(['\r', '\n'], " ");
    let mut parts = line.split("\x1b[");
    let first = parts.next().unwrap_or_default();
    let rest = parts.map(|part| {
        let part = part.trim_start_matches(|c| matches!(c, ' '..='?'));
        part.strip_prefix(|c| matches!(c, '@'..='~')).unwrap_or(part)
    });
    printable(&std::iter::once(first).chain(rest).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn colours_are_removed_with_their_parameters() {
        assert_eq!(
            plain_text("\x1b[1;31merror\x1b[0m:\t50%\r100% \x1b[?25l€"),
            "error:\t50% 100% €"
        );
    }

    proptest! {
        #[test]
        fn no_control_character_remains(line in "[\\x00-\\x1f\\x7f-\\x9f\\[\\];0ma€]*") {
            prop_assert!(plain_text(&line).chars().all(|c| c == '\t' || !c.is_control()));
        }
    }
}
