//! Starts members in their own processes, with this test binary.

use mesoform_quorum::{LevelRange, QuorumError, Tuning};
use mesoform_settings::QuorumSettings;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

/// The environment variable with the path of the settings.
const SETTINGS_VAR: &str = "MESOFORM_CHECKED_VOTER";
/// The environment variable with the newest level (version of the data format) that the simulated
/// mesoform version supports.
const NEWEST_LEVEL_VAR: &str = "MESOFORM_CHECKED_LEVEL";
/// The path of [`voter_process`].
const VOTER_PROCESS: &str = "checked::support::voter::voter_process";

/// Not a test: this runs in a member's process.
#[test]
fn voter_process() {
    let Some(path) = std::env::var_os(SETTINGS_VAR) else { return };
    // The process exits when the test that has started it ends, which closes stdin.
    std::thread::spawn(|| {
        let _ = std::io::stdin().read_to_end(&mut Vec::new());
        std::process::exit(0);
    });
    let filter = tracing_subscriber::EnvFilter::try_from_default_env();
    tracing_subscriber::fmt()
        .with_env_filter(filter.unwrap_or_else(|_| "info".into()))
        .with_writer(std::io::stderr)
        .init();
    let settings: QuorumSettings = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    if let Err(error) = runtime.block_on(serve(settings)) {
        panic!("{error}");
    }
}

async fn serve(settings: QuorumSettings) -> Result<(), QuorumError> {
    let peer = TcpListener::bind(settings.listen_peer).await.unwrap();
    let client = TcpListener::bind(settings.listen_client).await.unwrap();
    let newest = std::env::var(NEWEST_LEVEL_VAR).unwrap().parse().unwrap();
    let tuning = Tuning { levels: LevelRange::up_to(newest), ..Tuning::default() };
    mesoform_quorum::serve(settings, tuning, peer, client, CancellationToken::new()).await
}

/// The command that starts a member. The member simulates the mesoform version that supports these
/// levels.
pub fn command(settings: &QuorumSettings, levels: LevelRange) -> Command {
    let path = settings.data_dir.with_extension("json");
    std::fs::write(&path, serde_json::to_vec(settings).unwrap()).unwrap();
    let mut command = Command::new(std::env::current_exe().unwrap());
    command
        .args([VOTER_PROCESS, "--exact", "--nocapture", "--test-threads=1"])
        .env(SETTINGS_VAR, path);
    command.env(NEWEST_LEVEL_VAR, levels.newest().to_string());
    command
}

/// A child process; it is killed when dropped.
pub struct Process(Child);

impl Process {
    /// Starts a process that appends its stderr to `log`.
    pub fn start(mut command: Command, log: &Path) -> Self {
        let log = File::options().create(true).append(true).open(log).unwrap();
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(log);
        Self(command.spawn().unwrap())
    }

    pub fn signal(&self, signal: Signal) {
        kill(Pid::from_raw(self.0.id().try_into().unwrap()), signal).unwrap();
    }

    /// Whether the process has exited.
    pub fn has_ended(&mut self) -> bool {
        self.0.try_wait().unwrap().is_some()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // SIGKILL also ends paused processes.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
