//! Runs `journalctl` on a host. It needs no mesoform there, so it also works after a failed `up`.

use super::entry::FIELDS;
use super::{LogEntry, LogQuery};
use crate::RunError;
use mesoform_transport::{Channel, Connection, shell_word};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader};
use tokio::time::timeout;

/// journald splits the output of a service at 48 KiB, which is at most four times as long in JSON.
const MAX_LINE_BYTES: u64 = 1 << 20;
/// For the next one of the entries that exist.
const READ_TIMEOUT: Duration = Duration::from_secs(120);
/// Ends `journalctl` with the connection. It would notice this only with its next line.
const END_WITH_INPUT: &str = "exec 3<&0; { read -r _ <&3; kill $$; } >/dev/null 2>&1 &";

pub(crate) struct JournalReader {
    host: String,
    output: BufReader<Channel>,
    /// `None` while following; the keep-alives of SSH then reveal a lost host.
    time_limit: Option<Duration>,
    /// The position of the last entry that was read.
    pub cursor: Option<String>,
}

impl JournalReader {
    /// Reads the entries that exist. There may be more than the query wants.
    pub async fn existing(connection: &Connection, query: &LogQuery) -> Result<Self, RunError> {
        let mut command = journalctl(query) + &time_range(query);
        // With a time range, some versions take the first lines instead of the last. One line is needed for its cursor.
        if let (Some(lines), None, None) = (query.tail, query.since, query.until) {
            command += &format!(" --lines {}", lines.clamp(1, i32::MAX as usize));
        }
        Self::start(connection, &command, Some(READ_TIMEOUT), None).await
    }

    /// Reads the entries after `cursor` (without one, all), and waits for new ones.
    pub async fn following(
        connection: &Connection,
        query: &LogQuery,
        cursor: Option<String>,
    ) -> Result<Self, RunError> {
        let start = cursor
            .as_ref()
            .map_or_else(|| time_range(query), |it| format!(" --after-cursor {}", shell_word(it)));
        let command = format!("{END_WITH_INPUT} {} --follow --no-tail{start}", journalctl(query));
        Self::start(connection, &command, None, cursor).await
    }

    async fn start(
        connection: &Connection,
        command: &str,
        time_limit: Option<Duration>,
        cursor: Option<String>,
    ) -> Result<Self, RunError> {
        let output = BufReader::new(connection.stream_as_root(command).await?);
        Ok(Self { host: connection.target().name.clone(), output, time_limit, cursor })
    }

    /// `None` after the last entry.
    pub async fn next(&mut self) -> Result<Option<LogEntry>, RunError> {
        let Some(limit) = self.time_limit else { return self.read().await };
        let message = || {
            format!(
                "journalctl has printed nothing for {} s; check the host's load and disk",
                limit.as_secs()
            )
        };
        timeout(limit, self.read()).await.map_err(|_| RunError::Failed(message()))?
    }

    async fn read(&mut self) -> Result<Option<LogEntry>, RunError> {
        let mut line = Vec::new();
        // The exit status below also reports a lost connection.
        while let Ok(1..) =
            (&mut self.output).take(MAX_LINE_BYTES).read_until(b'\n', &mut line).await
        {
            if let Some((entry, cursor)) = LogEntry::parse(&self.host, &line) {
                self.cursor = Some(cursor);
                return Ok(Some(entry));
            }
            line.clear();
        }
        let end = &mut self.output.get_mut().end;
        match end.wait().await? {
            exit if exit.success() => Ok(None),
            exit => Err(RunError::Failed(format!(
                "journalctl has failed ({exit}): {}",
                end.stderr().trim()
            ))),
        }
    }
}

fn journalctl(query: &LogQuery) -> String {
    let units: String =
        query.services.iter().map(|service| format!(" --unit {}", service.unit())).collect();
    format!(
        "exec journalctl --no-pager --quiet --all --output json --output-fields {FIELDS}{units}"
    )
}

/// In seconds since 1970, so that the host's time zone does not matter.
fn time_range(query: &LogQuery) -> String {
    let since = query.since.map(|time| format!(" --since @{}", time.as_second().max(0)));
    let until = query.until.map(|time| format!(" --until @{}", time.as_second().max(0) + 1));
    since.into_iter().chain(until).collect()
}
