//! Boothooks and scripts. Each is a module of its own, so that the next run repeats only those that have failed.

use super::boot_unit::{BootUnit, EARLY, LATE};
use super::{Module, cloud_init_per, runcmd, script};
use crate::document_error::ErrorCollector;
use crate::host::{HostReader, STATE_DIR};
use crate::user_data::{Script, ScriptKind};
use crate::{Action, Command, FileAction, Result};
use mesoform_plan::{ChangeKind, DocumentRequest, ResourceKind};
use std::collections::BTreeMap;
use std::path::Path;

pub struct ScriptModules {
    pub boothooks: Vec<Box<dyn Module>>,
    /// The scripts of the final stage, including that of `runcmd`.
    pub last: Vec<Box<dyn Module>>,
}

/// Boothooks run in the order of the parts. Other scripts run by kind, and then by name.
pub fn modules(
    scripts: Vec<Script>,
    runcmd: Option<Box<dyn Module>>,
    errors: &ErrorCollector,
) -> ScriptModules {
    let mut sorted = BTreeMap::new();
    let mut replaced = Vec::new();
    for (number, mut script) in scripts.into_iter().enumerate() {
        if script.kind == ScriptKind::Boothook {
            script.name = format!("{number:03}-{}", script.name);
        }
        replaced.extend(sorted.insert((script.kind, script.name.clone()), ScriptPart::new(script)));
    }
    let runcmd_key = (ScriptKind::User, "runcmd".to_owned());
    replaced.extend(runcmd.as_ref().and_then(|_| sorted.remove(&runcmd_key)));
    for part in replaced {
        errors.warn(
            part.script.line,
            "the script does not run, since a later one has its name",
            "rename it",
        );
    }
    let mut all: BTreeMap<_, Box<dyn Module>> = BTreeMap::new();
    for kind in [ScriptKind::Boothook, ScriptKind::PerBoot] {
        let parts: Vec<_> =
            sorted.values().filter(|part| part.script.kind == kind).cloned().collect();
        if !parts.is_empty() {
            all.insert((kind, String::new()), Box::new(LaterBoots { kind, parts }));
        }
    }
    for (key, part) in sorted {
        all.insert(key, Box::new(part));
    }
    all.extend(runcmd.map(|module| (runcmd_key, module)));
    let last = all.split_off(&(ScriptKind::PerOnce, String::new()));
    ScriptModules { boothooks: all.into_values().collect(), last: last.into_values().collect() }
}

fn folder(kind: ScriptKind) -> &'static str {
    match kind {
        ScriptKind::Boothook => "boothook",
        ScriptKind::PerOnce => "per-once",
        ScriptKind::PerBoot => "per-boot",
        ScriptKind::PerInstance => "per-instance",
        ScriptKind::User => "scripts",
    }
}

#[derive(Clone)]
struct ScriptPart {
    /// The path below [`STATE_DIR`].
    name: String,
    script: Script,
}

impl ScriptPart {
    fn new(script: Script) -> Self {
        Self { name: format!("{}/{}", folder(script.kind), script.name), script }
    }

    fn path(&self) -> String {
        format!("{STATE_DIR}/{}", self.name)
    }

    fn install(&self) -> Vec<Action> {
        let file =
            FileAction { mode: 0o700, ..FileAction::new(self.path(), self.script.text.as_str()) };
        [Action::StateFile(file)]
            .into_iter()
            .chain(cloud_init_per::install(&self.script.text))
            .collect()
    }

    fn instance_id(&self) -> Option<String> {
        (self.script.kind == ScriptKind::Boothook).then(|| script::instance_id(&self.script.text))
    }
}

impl Module for ScriptPart {
    fn name(&self) -> &str {
        &self.name
    }

    fn ends_run(&self) -> bool {
        DocumentRequest::may_reboot(&self.script.text)
    }

    fn needs_success(&self) -> bool {
        false
    }

    fn ends_with_user_commands(&self) -> bool {
        // A marker file decides for these scripts.
        self.script.kind != ScriptKind::PerOnce
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        let Script { kind, name, text, .. } = &self.script;
        // Unlike the record, this file outlasts the document.
        let marker = (*kind == ScriptKind::PerOnce)
            .then(|| Path::new(STATE_DIR).join("per-once-done").join(name));
        if marker.as_ref().is_some_and(|path| reader.exists(path)) {
            return Ok(vec![Action::Note(format!("{} has run before, and is skipped", self.name))]);
        }
        let mut command = Command::new(ChangeKind::Run, ResourceKind::Command, &self.name)
            .with_reason(script::describe_length(text))
            .program::<&str>(&self.path(), &[])
            .with_env("PATH", &cloud_init_per::search_path(text))
            .with_timeout(runcmd::TIMEOUT);
        command.env.extend(self.instance_id().map(|id| ("INSTANCE_ID".to_owned(), id)));
        let mut actions = self.install();
        actions.push(Action::Run(command));
        actions.extend(marker.map(|path| Action::StateFile(FileAction::new(path, ""))));
        Ok(actions)
    }
}

/// Installs the unit that runs the scripts of one kind at each boot.
struct LaterBoots {
    kind: ScriptKind,
    parts: Vec<ScriptPart>,
}

impl Module for LaterBoots {
    fn name(&self) -> &'static str {
        folder(self.kind)
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        // With `-`, a failed script does not stop the others.
        let line = |part: &ScriptPart| match part.instance_id() {
            Some(id) => format!("ExecStart=-/usr/bin/env INSTANCE_ID={id} {}\n", part.path()),
            None => format!("ExecStart=-{}\n", part.path()),
        };
        let texts: String = self.parts.iter().map(|part| part.script.text.as_str()).collect();
        let before_bootcmd = format!("{EARLY}\nBefore=mesoform-bootcmd.service");
        let unit = BootUnit {
            module: self.name(),
            order: if self.kind == ScriptKind::Boothook { &before_bootcmd } else { LATE },
            environment: format!("PATH={}", cloud_init_per::search_path(&texts)),
            // Background processes continue while the unit is active.
            commands: self.parts.iter().map(line).collect::<String>() + "RemainAfterExit=yes",
        };
        Ok(self.parts.iter().flat_map(ScriptPart::install).chain(unit.actions(reader)?).collect())
    }
}
