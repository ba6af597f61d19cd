use super::boot_unit::{BootUnit, EARLY};
use super::{Module, cloud_init_per, script};
use crate::fields::Fields;
use crate::host::{HostReader, STATE_DIR};
use crate::{Action, Command, FileAction, Result};
use mesoform_plan::{ChangeKind, ResourceKind};
use std::path::Path;
use std::time::Duration;

/// Time limit for each command.
const TIMEOUT: Duration = Duration::from_secs(1800);

/// Commands that run before the other modules, and at each boot.
struct Bootcmd {
    script: String,
}

pub fn read(fields: &mut Fields<'_>) -> Option<Box<dyn Module>> {
    let script = script::read(fields, "bootcmd")?;
    Some(Box::new(Bootcmd { script }))
}

impl Module for Bootcmd {
    fn name(&self) -> &'static str {
        "bootcmd"
    }

    fn ends_with_user_commands(&self) -> bool {
        true
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        let path = Path::new(STATE_DIR).join("bootcmd");
        let script_path = path.display().to_string();
        let file = FileAction { mode: 0o600, ..FileAction::new(path, self.script.as_str()) };
        let mut actions = vec![Action::StateFile(file)];
        actions.extend(cloud_init_per::install(&self.script));
        let (id, search_path) =
            (script::instance_id(&self.script), cloud_init_per::search_path(&self.script));
        let unit = BootUnit {
            module: self.name(),
            order: EARLY,
            environment: format!("INSTANCE_ID={id} PATH={search_path}"),
            commands: format!("ExecStart=/bin/sh {script_path}"),
        };
        actions.extend(unit.actions(reader)?);
        let command = Command::new(ChangeKind::Run, ResourceKind::Command, "bootcmd")
            .with_reason(script::describe_length(&self.script))
            .program("/bin/sh", &[&script_path])
            .with_env("INSTANCE_ID", &id)
            .with_env("PATH", &search_path)
            .with_timeout(TIMEOUT);
        actions.push(Action::Run(command));
        Ok(actions)
    }
}
