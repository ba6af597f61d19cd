use super::{Distro, Module, cloud_init_per, script};
use crate::fields::Fields;
use crate::host::{HostReader, STATE_DIR};
use crate::{Action, Command, FileAction, Result};
use mesoform_plan::{ChangeKind, ResourceKind};
use std::path::Path;
use std::time::Duration;

/// Time limit for each command.
const TIMEOUT: Duration = Duration::from_secs(1800);

const UNIT: &str = "/etc/systemd/system/mesoform-bootcmd.service";
const WANTS_LINK: &str = "/etc/systemd/system/multi-user.target.wants/mesoform-bootcmd.service";

/// Commands that run before the other modules, and at each boot.
struct Bootcmd {
    script: String,
}

pub fn read(fields: &mut Fields<'_>) -> Option<Box<dyn Module>> {
    let script = script::read(fields, "bootcmd")?;
    Some(Box::new(Bootcmd { script }))
}

impl Bootcmd {
    fn id(&self) -> String {
        mesoform_plan::sha256_hex(&self.script)[..16].to_owned()
    }

    /// Returns the systemd unit that runs the commands at later boots, as cloud-init does. Its
    /// `ExecCondition` checks that the last applied document has a `bootcmd`.
    fn unit(&self, path: &str) -> String {
        let (id, search_path) = (self.id(), cloud_init_per::search_path(&self.script));
        format!(
            "[Unit]\n\
             Description=bootcmd of the #cloud-config that mesoform has applied\n\
             After=systemd-networkd.service networking.service NetworkManager.service\n\
             Before=network-online.target ssh.service sshd.service\n\
             \n\
             [Service]\n\
             Type=oneshot\n\
             Environment=INSTANCE_ID={id} PATH={search_path}\n\
             ExecCondition=/bin/grep -qF '\"bootcmd\"' {STATE_DIR}/record.json\n\
             ExecStart=/bin/sh {path}\n\
             TimeoutStartSec=1800\n\
             \n\
             [Install]\n\
             WantedBy=multi-user.target\n"
        )
    }
}

impl Module for Bootcmd {
    fn name(&self) -> &'static str {
        "bootcmd"
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        let path = Path::new(STATE_DIR).join("bootcmd");
        let script_path = path.display().to_string();
        let file = FileAction { mode: 0o600, ..FileAction::new(path, self.script.as_str()) };
        let mut actions = vec![Action::StateFile(file)];
        actions.extend(cloud_init_per::install(&self.script));
        if Distro::of(reader)?.has_systemd {
            let unit = FileAction::new(UNIT, self.unit(&script_path));
            actions.push(Action::File(unit));
            actions.push(Action::Link { path: WANTS_LINK.into(), target: UNIT.into() });
            let reload = Command::after_changes("systemctl", &["daemon-reload"]);
            actions.push(Action::Run(reload));
        } else {
            let text = "bootcmd runs now, but not at later boots, since the host has no systemd";
            actions.push(Action::Note(text.to_owned()));
        }
        let command = Command::new(ChangeKind::Run, ResourceKind::Command, "bootcmd")
            .with_reason(script::describe_length(&self.script))
            .program("/bin/sh", &[&script_path])
            .with_env("INSTANCE_ID", &self.id())
            .with_env("PATH", &cloud_init_per::search_path(&self.script))
            .with_timeout(TIMEOUT);
        actions.push(Action::Run(command));
        Ok(actions)
    }
}
