use std::time::Duration;

use crate::host::Host;
use crate::run::Run;

/// A systemd service on a host.
pub struct Service<'a> {
    host: &'a Host,
    name: String,
}

impl Host {
    /// `host.service("quorum")` is the unit `mesoform-quorum`.
    pub fn service(&self, name: &str) -> Service<'_> {
        Service { host: self, name: format!("mesoform-{name}") }
    }
}

impl Service<'_> {
    /// `active`, `activating`, `inactive`, `failed`…
    #[track_caller]
    pub fn state(&self) -> String {
        self.property("ActiveState")
    }

    /// Status text of the service.
    #[track_caller]
    pub fn status(&self) -> String {
        self.property("StatusText")
    }

    #[track_caller]
    pub fn restarts(&self) -> u32 {
        self.property("NRestarts").parse().unwrap()
    }

    #[track_caller]
    pub fn pid(&self) -> i32 {
        self.property("MainPID").parse().unwrap()
    }

    /// Time at which the service last became ready, on a clock that all test hosts share.
    #[track_caller]
    pub fn ready_at(&self) -> Option<Duration> {
        self.time("ActiveEnterTimestampMonotonic")
    }

    /// Time at which the service last left the state `active`: it failed, or systemd began to stop it.
    #[track_caller]
    pub fn left_active_at(&self) -> Option<Duration> {
        self.time("ActiveExitTimestampMonotonic")
    }

    /// Time at which the service was last started.
    #[track_caller]
    pub fn started_at(&self) -> Option<Duration> {
        self.time("InactiveExitTimestampMonotonic")
    }

    /// Sends SIGKILL, like the kernel's OOM killer. systemd restarts the service.
    #[track_caller]
    pub fn kill(&self) {
        self.expect_systemctl("kill -s KILL");
    }

    /// Freezes the service: connections remain open without answers, until its watchdog restarts it.
    #[track_caller]
    pub fn pause(&self) {
        self.expect_systemctl("kill -s STOP");
    }

    /// Like [`Self::pause`], but no watchdog of this host restarts a service until the next boot.
    #[track_caller]
    pub fn pause_without_watchdog(&self) {
        self.host.run("systemctl service-watchdogs no").expect_success();
        self.pause();
    }

    #[track_caller]
    pub fn resume(&self) {
        self.expect_systemctl("kill -s CONT");
    }

    /// Stops the service. systemd does not restart it.
    #[track_caller]
    pub fn stop(&self) {
        self.expect_systemctl("stop");
    }

    /// Runs a systemctl command that may fail in the current state.
    #[track_caller]
    pub fn systemctl(&self, args: &str) -> Run {
        self.host.run(&format!("systemctl {args} {}", self.name))
    }

    #[track_caller]
    fn expect_systemctl(&self, args: &str) {
        self.systemctl(args).expect_success();
    }

    #[track_caller]
    fn property(&self, property: &str) -> String {
        let command = format!("systemctl show --value -p {property} {}", self.name);
        self.host.run(&command).expect_success().text().to_owned()
    }

    #[track_caller]
    fn time(&self, property: &str) -> Option<Duration> {
        let micros: u64 = self.property(property).parse().ok()?;
        (micros > 0).then(|| Duration::from_micros(micros))
    }
}
