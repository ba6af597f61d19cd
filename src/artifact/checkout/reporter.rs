use super::cargo_output::{CargoMessage, CargoOutput};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use tokio::io::AsyncReadExt;
use tokio::process::ChildStderr;

/// How often progress is also sent as a `Notice`, so that it appears in logs and pipes.
const REPORT_EVERY: Duration = Duration::from_secs(30);

/// Progress of a build.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BuildEvent {
    /// A message that stays in the output.
    Notice(String),
    /// A status line that overwrites the previous one.
    Progress(String),
}

/// Reports the progress of a build.
pub(super) struct BuildReporter<'a> {
    targets: &'a str,
    command: &'a str,
    reason: &'a str,
    on_event: &'a (dyn Fn(BuildEvent) + Sync),
    /// The resources that were already reported as locked by another cargo process.
    reported_locks: BTreeSet<String>,
    /// When the build was announced.
    announced_at: Option<Instant>,
    /// Time of the last `Notice`.
    last_notice: Instant,
}

impl<'a> BuildReporter<'a> {
    pub fn new(
        targets: &'a str,
        command: &'a str,
        reason: &'a str,
        on_event: &'a (dyn Fn(BuildEvent) + Sync),
    ) -> Self {
        let (reported_locks, last_notice) = (BTreeSet::new(), Instant::now());
        Self { targets, command, reason, on_event, reported_locks, announced_at: None, last_notice }
    }

    /// Reports what is built, why, and with which command.
    pub fn announce(&mut self) {
        if self.announced_at.is_some() {
            return;
        }
        let now = Instant::now();
        (self.announced_at, self.last_notice) = (Some(now), now);
        let Self { targets, command, reason, .. } = self;
        (self.on_event)(BuildEvent::Notice(format!(
            "building mesoform for {targets}, because {reason}: `{command}` (the first build takes \
             minutes)"
        )));
    }

    /// Reports cargo's output until it ends, and returns the last lines.
    pub async fn report_output(&mut self, mut stderr: ChildStderr) -> Vec<String> {
        let mut output = CargoOutput::default();
        let mut buffer = vec![0; 16 * 1024];
        while let Ok(read) = stderr.read(&mut buffer).await {
            if read == 0 {
                break;
            }
            for message in output.parse(&buffer[..read]) {
                self.report(message);
            }
        }
        output.last_lines()
    }

    fn report(&mut self, cargo_message: CargoMessage) {
        match cargo_message {
            CargoMessage::WaitsForLock(resource) => {
                if self.reported_locks.insert(resource.clone()) {
                    let message = format!(
                        "waiting for another cargo process, which has locked the {resource}"
                    );
                    (self.on_event)(BuildEvent::Notice(message));
                }
            }
            CargoMessage::Compiles(text) => {
                self.announce();
                self.progress(text);
            }
            CargoMessage::Progress(text) => self.progress(text),
        }
    }

    /// Reports progress only if the build was announced, since cargo also prints progress when
    /// there is nothing to build.
    fn progress(&mut self, text: String) {
        let Some(announced_at) = self.announced_at else { return };
        if self.last_notice.elapsed() >= REPORT_EVERY {
            self.last_notice = Instant::now();
            let seconds = announced_at.elapsed().as_secs();
            let message = format!("still building after {seconds} s: {text}");
            (self.on_event)(BuildEvent::Notice(message));
        }
        (self.on_event)(BuildEvent::Progress(text));
    }
}
