//! Listens for a few seconds on the ports of services that do not run. Without a listener, a firewall that rejects
//! connections looks like an open one, and datagrams get no answer in either case.

use super::Port;
use mesoform_transport::{
    Channel, ChannelEnd, ChannelReader, ChannelWriter, Connection, shell_word,
};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::io::{
    AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader, Split, Take,
};
use tokio::time::timeout;

const SCRIPT: &str = include_str!("listen.sh");
/// For the start and for the end of the script.
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a datagram may take after its sender has finished.
const DATAGRAM_TIMEOUT: Duration = Duration::from_secs(2);
/// Other programs may send datagrams to the port, too.
const MAX_OUTPUT_BYTES: u64 = 4 << 20;

/// The listeners of one host. They also end if this is dropped, or the connection is lost.
pub(super) struct Listeners {
    lines: Split<BufReader<Take<ChannelReader>>>,
    input: ChannelWriter,
    _end: ChannelEnd,
    pub has_udp: bool,
}

impl Listeners {
    /// Leaves out the ports that are in use.
    pub async fn start(connection: &Connection, ports: &BTreeSet<Port>) -> Option<Self> {
        let word =
            |port: &Port| format!(" {}/{}", if port.is_udp() { "udp" } else { "tcp" }, port.last);
        let command = format!(
            "exec sh -c {} mesoform{}",
            shell_word(SCRIPT),
            ports.iter().map(word).collect::<String>()
        );
        let Channel { stdin, stdout, end } = connection.stream_as_root(&command).await.ok()?;
        let lines = BufReader::new(stdout.take(MAX_OUTPUT_BYTES)).split(b'\n');
        let mut listeners = Self { lines, input: stdin, _end: end, has_udp: false };
        let mut has_udp = false;
        let is_ready = |line: &str| {
            has_udp |= line.contains("@listening udp/");
            line.ends_with("@ready")
        };
        listeners.read_until(SCRIPT_TIMEOUT, is_ready).await;
        Some(Self { has_udp, ..listeners })
    }

    /// Ends the listeners. Returns those of the `expected` numbers that no datagram has contained.
    pub async fn stop(mut self, mut expected: BTreeSet<usize>) -> BTreeSet<usize> {
        if !expected.is_empty() {
            let has_all = |line: &str| {
                if let Some(number) =
                    line.rsplit_once("@received ").and_then(|(_, it)| it.parse().ok())
                {
                    expected.remove(&number);
                }
                expected.is_empty()
            };
            self.read_until(DATAGRAM_TIMEOUT, has_all).await;
        }
        // The ports must be free for an `up` that follows at once.
        if self.input.shutdown().await.is_ok() {
            self.read_until(SCRIPT_TIMEOUT, |_| false).await;
        }
        expected
    }

    /// Also returns at the end of the output, and after `limit`.
    async fn read_until(&mut self, limit: Duration, mut is_last: impl FnMut(&str) -> bool) {
        let read = async {
            while let Ok(Some(line)) = self.lines.next_segment().await {
                if is_last(&String::from_utf8_lossy(&line)) {
                    break;
                }
            }
        };
        drop(timeout(limit, read).await);
    }
}
