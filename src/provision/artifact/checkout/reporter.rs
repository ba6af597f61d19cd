use super::cargo_output::{CargoMessage, CargoOutput};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::time::{Instant, timeout};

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
    /// The text of the last `Progress`.
    last_progress: Option<String>,
}

impl<'a> BuildReporter<'a> {
    pub fn new(
        targets: &'a str,
        command: &'a str,
        reason: &'a str,
        on_event: &'a (dyn Fn(BuildEvent) + Sync),
    ) -> Self {
        Self {
            targets,
            command,
            reason,
            on_event,
            reported_locks: BTreeSet::new(),
            announced_at: None,
            last_notice: Instant::now(),
            last_progress: None,
        }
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
    pub async fn report_output(&mut self, mut stderr: impl AsyncRead + Unpin) -> Vec<String> {
        let mut output = CargoOutput::default();
        let mut buffer = vec![0; 16 * 1024];
        loop {
            match timeout(REPORT_EVERY, stderr.read(&mut buffer)).await {
                Ok(Ok(0) | Err(_)) => return output.last_lines(),
                Ok(Ok(read)) => {
                    output.parse(&buffer[..read]).into_iter().for_each(|line| self.report(line));
                }
                // Cargo prints nothing while it compiles or links a large crate, for up to minutes.
                Err(_) => {
                    if let Some(text) = self.last_progress.take() {
                        self.progress(text);
                    }
                }
            }
        }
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
        self.last_progress = Some(text.clone());
        (self.on_event)(BuildEvent::Progress(text));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Mutex;
    use tokio::io::AsyncWriteExt;

    #[tokio::test(start_paused = true)]
    async fn progress_is_repeated_while_cargo_prints_nothing() {
        let notices = Mutex::new(Vec::new());
        let on_event = |event| {
            if let BuildEvent::Notice(text) = event {
                notices.lock().unwrap().push(text);
            }
        };
        let mut reporter = BuildReporter::new("x86_64", "cargo build", "it is old", &on_event);
        let (mut writer, stderr) = tokio::io::duplex(1024);
        let cargo = async move {
            writer.write_all(b"   Compiling mesoform v0.1.0\n").await.unwrap();
            tokio::time::sleep(Duration::from_secs(70)).await;
        };
        tokio::join!(reporter.report_output(stderr), cargo);
        assert_eq!(
            notices.lock().unwrap()[1..],
            [
                "still building after 30 s: Compiling mesoform v0.1.0",
                "still building after 60 s: Compiling mesoform v0.1.0",
            ]
        );
    }
}
