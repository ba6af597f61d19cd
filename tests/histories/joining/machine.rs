//! A machine of the group, and what the operator expects of it.

use mesoform_tests::Host;

const JOURNAL: &str = "journalctl -u mesoform-lasting-join -o cat";
/// A folder in place of this file lets a join fail after the machine has got its name and the binary.
const AGENT_UNIT: &str = "etc/systemd/system/mesoform-agent.service";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    Absent,
    /// It runs, but must get no task, play or upgrade: it has not joined, or `rotate` has left it out.
    Outside,
    Active,
    Drained,
}

pub struct Machine {
    pub host: Host,
    pub state: State,
    /// The state in the backup. A machine that was created later has `Active`.
    pub state_in_backup: State,
}

impl Machine {
    pub fn new(host: Host) -> Self {
        Self { host, state: State::Absent, state_in_backup: State::Active }
    }

    pub fn name(&self) -> &str {
        self.host.name()
    }

    pub fn is_member(&self) -> bool {
        matches!(self.state, State::Active | State::Drained)
    }

    pub fn delete(&mut self) {
        if self.state != State::Absent {
            self.host.destroy();
        }
        (self.state, self.state_in_backup) = (State::Absent, State::Active);
    }

    /// Boots a new machine with this name and address.
    pub fn create(&mut self, user_data: &str) {
        self.delete();
        self.host.write_user_data(user_data);
        self.host.boot();
        self.state = State::Outside;
    }

    pub fn create_broken(&mut self, user_data: &str) {
        std::fs::create_dir_all(self.host.root().join(AGENT_UNIT).join("folder")).unwrap();
        self.create(user_data);
    }

    pub fn has_certificate(&self) -> bool {
        self.host.root().join("etc/mesoform/pki/agent.crt").exists()
    }

    pub fn runs_agent(&self) -> bool {
        self.host.run("systemctl is-active mesoform-agent").success()
    }

    pub fn journal(&self) -> String {
        self.host.run(JOURNAL).stdout
    }
}
