use super::shutdown::{Shutdown, ShutdownMode};
use super::{DeferredStep, Module, cloud_init_per, script};
use crate::fields::Fields;
use crate::host::{HostReader, STATE_DIR};
use crate::{Action, Command, FileAction, Result};
use mesoform_plan::{ChangeKind, DocumentRequest, ResourceKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Time limit for the whole script; large installations take a while.
pub const TIMEOUT: Duration = Duration::from_secs(3600);

/// The script creates this file to request a reboot, which then removes it.
const REBOOT_FILE: &str = "/run/mesoform-reboot";

/// Writes the commands of `runcmd` to a script. As in cloud-init, the script is written in the
/// config stage and runs in the final stage.
struct Runcmd {
    script: String,
}

/// Runs the script. `scripts_user` is the name of this module in cloud-init.
struct ScriptsUser {
    script: String,
}

/// The module that writes the script, and the one that runs it.
type RuncmdModules = (Option<Box<dyn Module>>, Option<Box<dyn Module>>);

pub fn read(fields: &mut Fields<'_>) -> RuncmdModules {
    let Some(script) = script::read(fields, "runcmd") else { return (None, None) };
    let script = with_deferred_reboot(script);
    let commands = ScriptsUser { script: script.clone() };
    (Some(Box::new(Runcmd { script })), Some(Box::new(commands)))
}

/// Lets a `reboot` in the last line only create a file. The reboot itself would end this process before it has recorded and
/// reported its result.
fn with_deferred_reboot(script: String) -> String {
    let Some((start, last)) = script.trim_end().rsplit_once('\n') else { return script };
    let words =
        last.split_whitespace().filter_map(|word| word.trim_matches('\'').rsplit("bin/").next());
    match Vec::from_iter(words.skip_while(|word| *word == "sudo"))[..] {
        ["reboot"] | ["reboot", "now"] | ["systemctl", "reboot"] | ["shutdown", "-r", "now"]
            if !start.ends_with('\\') =>
        {
            format!("{start}\n: >{REBOOT_FILE}\n")
        }
        _ => script,
    }
}

/// Reboots the host if the script has created [`REBOOT_FILE`].
struct Reboot;

impl DeferredStep for Reboot {
    fn resource_name(&self) -> &'static str {
        "reboot"
    }

    fn actions(&self, reader: &dyn HostReader, is_check: bool) -> Result<Vec<Action>> {
        if !is_check && reader.text(Path::new(REBOOT_FILE))?.is_none() {
            return Ok(Vec::new());
        }
        Ok(vec![
            Shutdown::immediate(ShutdownMode::Reboot)
                .action(reader, DocumentRequest::REBOOT_REASON)?,
        ])
    }
}

fn path() -> PathBuf {
    Path::new(STATE_DIR).join("scripts/runcmd")
}

impl Module for Runcmd {
    fn name(&self) -> &'static str {
        "runcmd"
    }

    fn actions(&self, _: &dyn HostReader) -> Result<Vec<Action>> {
        let file = FileAction { mode: 0o700, ..FileAction::new(path(), self.script.as_str()) };
        Ok([Action::StateFile(file)]
            .into_iter()
            .chain(cloud_init_per::install(&self.script))
            .collect())
    }
}

impl Module for ScriptsUser {
    fn name(&self) -> &'static str {
        "scripts_user"
    }

    fn deferred_steps(&self) -> Vec<&dyn DeferredStep> {
        if self.script.contains(REBOOT_FILE) { vec![&Reboot] } else { Vec::new() }
    }

    fn ends_run(&self) -> bool {
        DocumentRequest::may_reboot(&self.script)
    }

    fn needs_success(&self) -> bool {
        false
    }

    fn ends_with_user_commands(&self) -> bool {
        true
    }

    fn actions(&self, _: &dyn HostReader) -> Result<Vec<Action>> {
        let command = Command::new(ChangeKind::Run, ResourceKind::Command, "runcmd")
            .with_reason(script::describe_length(&self.script))
            .program::<&str>(&path().display().to_string(), &[])
            .with_env("PATH", &cloud_init_per::search_path(&self.script))
            .with_timeout(TIMEOUT);
        Ok(vec![Action::Run(command)])
    }
}
