//! Test fixture that simulates an operator's folder and `mesoform` commands, with a fake provider
//! and short timeouts.

use mesoform_artifact::ExplicitBinaries;
use mesoform_cluster::{RunEvent, RunObserver, resolve};
use mesoform_inventory::{ExtraVars, Inventory};
use mesoform_provider::{
    Action, Fleet, FleetError, FleetMachines, Provider, Retries, Timing, orders,
};
use serde_json::{Value, json};
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

pub const KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILIG2T/B0l0gaqj3puu510tu9N1OkQ4znY3LYuEm5zCF ann";

pub const ACTIONS: [Action; 5] =
    [Action::PowerOn, Action::PowerOff, Action::Reboot, Action::Rescue, Action::Reinstall];

/// An operator's folder with an inventory, a token and a key.
pub struct Operator {
    folder: tempfile::TempDir,
    pub events: Events,
    pub timing: Timing,
}

/// Collects the events of a run.
#[derive(Default)]
pub struct Events(Mutex<Vec<String>>);

impl RunObserver for Events {
    fn on_event(&self, progress: RunEvent) {
        self.0.lock().unwrap().push(format!("{progress:?}"));
    }
}

impl Events {
    pub fn contain(&self, text: &str) -> bool {
        self.0.lock().unwrap().iter().any(|line| line.contains(text))
    }
}

/// Short timeouts and intervals, for a fake API on loopback.
fn timing() -> Timing {
    let short = Duration::from_millis(5);
    let retries = Retries { attempts: 4, first: short, longest: short, ..Retries::default() };
    Timing {
        list_interval: short,
        lost_limit: Duration::from_millis(200),
        accepted_limit: Duration::from_secs(10),
        queue_limit: Duration::from_secs(60),
        poll_interval: short,
        retries,
    }
}

impl Operator {
    pub fn with(inventory: &str, token: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let operator = Self { folder, events: Events::default(), timing: timing() };
        for (name, text) in [("cloud.ini", inventory), ("key.pub", KEY)] {
            std::fs::write(operator.folder.path().join(name), text).unwrap();
        }
        operator.write_token(token);
        operator
    }

    pub fn write_token(&self, token: &str) {
        let mut options = std::fs::File::options();
        let options = options.write(true).create(true).truncate(true).mode(0o600);
        let file = options.open(self.folder.path().join("token"));
        file.unwrap().write_all(token.as_bytes()).unwrap();
    }

    /// Appends lines to the inventory, whose last section is `[all:vars]` at first.
    pub fn add_variables(&self, lines: &str) {
        let file = std::fs::File::options().append(true).open(self.folder.path().join("cloud.ini"));
        writeln!(file.unwrap(), "{lines}").unwrap();
    }

    /// The file with the public key.
    pub fn key_file(&self) -> PathBuf {
        self.folder.path().join("key.pub")
    }

    pub fn inventory(&self) -> Inventory {
        let file = self.folder.path().join("cloud.ini");
        Inventory::load(&file.display().to_string(), &ExtraVars::default()).unwrap()
    }

    pub fn fleet(&self) -> Fleet {
        let inventory = self.inventory();
        let spec = resolve(&inventory).unwrap();
        Fleet::of(&inventory, &spec, self.timing).unwrap().unwrap()
    }

    /// The provider of the first host.
    pub fn provider(&self) -> Arc<dyn Provider> {
        let inventory = self.inventory();
        let orders = orders(&inventory, &resolve(&inventory).unwrap()).unwrap();
        orders[0].account.provider(self.timing.retries).unwrap()
    }

    /// Creates the missing machines, like `mesoform up`.
    pub async fn create(&self) -> Result<FleetMachines, FleetError> {
        let fleet = self.fleet();
        let found = fleet.find().await?;
        fleet.create(&found, &ExplicitBinaries::default(), &self.events).await
    }

    /// Stores the host keys of new machines in their labels, like `mesoform up`.
    pub async fn log_in(&self, found: FleetMachines) -> FleetMachines {
        self.try_log_in(found).await.unwrap()
    }

    pub async fn try_log_in(&self, found: FleetMachines) -> Result<FleetMachines, FleetError> {
        let hosts = resolve(&self.inventory()).unwrap().hosts;
        let connections = hosts.into_iter().map(|host| (host.name, host.connection)).collect();
        self.fleet().log_in(found, &connections, &self.events).await
    }

    /// Deletes the local state of the cluster, to simulate another operator.
    pub fn delete_state(&self) {
        std::fs::remove_dir_all(self.folder.path().join(".mesoform")).unwrap();
    }

    /// Edits `machines.json` as if a run had been interrupted `age` ago while it ordered machines.
    pub fn set_interrupted(&self, age: Duration) {
        let file = self.folder.path().join(".mesoform/cloud/machines.json");
        let mut state: Value = serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap();
        state["creating"] = json!((jiff::Timestamp::now() - age).to_string());
        std::fs::write(file, state.to_string()).unwrap();
    }
}

/// Waits for a condition, which another task fulfils.
pub async fn until(condition: impl Fn() -> bool) {
    while !condition() {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}
