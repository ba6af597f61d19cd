//! Units that repeat commands at later boots, as cloud-init's own services do.

use super::Distro;
use crate::host::{HostReader, STATE_DIR};
use crate::{Action, Command, FileAction, Result};

/// The order of cloud-init's stage `init`.
pub const EARLY: &str = "After=systemd-networkd.service networking.service NetworkManager.service\n\
                         Before=network-online.target ssh.service sshd.service";
/// The order of its stage `final`.
pub const LATE: &str = "Wants=network-online.target\nAfter=network-online.target multi-user.target";

/// A unit that runs as long as the record of the last applied document lists its module.
pub struct BootUnit<'a> {
    pub module: &'a str,
    /// Lines of the section `Unit`.
    pub order: &'a str,
    pub environment: String,
    /// Lines of the section `Service`.
    pub commands: String,
}

impl BootUnit<'_> {
    pub fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        let Self { module, order, environment, commands } = self;
        if !Distro::of(reader)?.has_systemd {
            let text =
                format!("{module} runs now, but not at later boots, since the host has no systemd");
            return Ok(vec![Action::Note(text)]);
        }
        let text = format!(
            "[Unit]\n\
             Description={module} of the #cloud-config that mesoform has applied\n\
             {order}\n\
             \n\
             [Service]\n\
             Type=oneshot\n\
             Environment={environment}\n\
             ExecCondition=/bin/grep -qF '\"{module}\"' {STATE_DIR}/record.json\n\
             {commands}\n\
             TimeoutStartSec=1800\n\
             \n\
             [Install]\n\
             WantedBy=multi-user.target\n"
        );
        let [unit, link] = ["", "multi-user.target.wants/"]
            .map(|folder| format!("/etc/systemd/system/{folder}mesoform-{module}.service"));
        Ok(vec![
            Action::File(FileAction::new(&unit, text)),
            Action::Link { path: link.into(), target: unit.into() },
            Action::Run(Command::after_changes("systemctl", &["daemon-reload"])),
        ])
    }
}
