use super::{Distro, Family, Module};
use crate::fields::Fields;
use crate::host::HostReader;
use crate::yaml::Value;
use crate::{Action, CloudInitError, Command, FileAction, Result};
use mesoform_plan::{ChangeKind, ResourceKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Generating a locale may take minutes on a slow machine.
const TIMEOUT: Duration = Duration::from_secs(900);

struct Locale {
    name: String,
    file: Option<PathBuf>,
}

pub fn read(fields: &mut Fields<'_>) -> Option<Box<dyn Module>> {
    let file = fields.text("locale_configfile").map(PathBuf::from);
    let node = fields.node("locale")?;
    if node.value == Value::Bool(false) {
        return None;
    }
    let name = fields.required("locale")?;
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-@".contains(c);
    if !name.chars().all(is_plain) || file.as_ref().is_some_and(|file| !file.is_absolute()) {
        let cause = format!("the locale {name:?} or its file is not valid");
        fields.errors.add(
            node.line,
            cause,
            "use a locale such as en_US.UTF-8, and an absolute path for the file",
        );
        return None;
    }
    Some(Box::new(Locale { name, file }))
}

impl Module for Locale {
    fn name(&self) -> &'static str {
        "locale"
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        let distro = Distro::of(reader)?;
        let default_file = match distro.family {
            Family::Debian => "/etc/default/locale",
            Family::RedHat => "/etc/locale.conf",
            Family::Alpine | Family::Other => {
                let cause = format!("the configuration file of {:?} is unknown", distro.id);
                return Err(CloudInitError::host(
                    "locale",
                    cause,
                    "write the file with write_files",
                ));
            }
        };
        let file = self.file.clone().unwrap_or_else(|| PathBuf::from(default_file));
        let line = format!("LANG={}", self.name);
        let text = reader.text(&file)?.unwrap_or_default();
        if distro.family == Family::RedHat {
            return Ok(vec![Action::File(FileAction::new(file, replace_lang(&text, &line)))]);
        }
        Ok(if has_locale(&text, &self.name) { Vec::new() } else { self.debian_commands(&file) })
    }
}

impl Locale {
    /// Generates the locale, and sets it in `file`.
    fn debian_commands(&self, file: &Path) -> Vec<Action> {
        let mut actions = Vec::new();
        if !["c", "c.utf-8", "posix"].contains(&self.name.to_lowercase().as_str()) {
            let generate = Command::new(ChangeKind::Create, ResourceKind::Locale, &self.name);
            let generate = generate.program("locale-gen", &[&self.name]);
            actions.push(Action::Run(generate.with_timeout(TIMEOUT)));
        }
        let file = file.display().to_string();
        let args = [format!("--locale-file={file}"), format!("LANG={}", self.name)];
        let update = Command::new(ChangeKind::Update, ResourceKind::File, file);
        let update = update.with_reason(&self.name).program("update-locale", &args);
        actions.push(Action::Run(update.with_timeout(TIMEOUT)));
        actions
    }
}

/// Whether the last `LANG` in the file is this locale.
fn has_locale(text: &str, name: &str) -> bool {
    let value =
        |line: &str| Some(line.trim().strip_prefix("LANG=")?.trim_matches(['"', '\'']).to_owned());
    let last = text.lines().filter_map(value).next_back();
    last.is_some_and(|current| current.eq_ignore_ascii_case(name))
}

/// Replaces all lines with `LANG` by `new_line`, which comes last.
fn replace_lang(text: &str, new_line: &str) -> String {
    let others = text.lines().filter(|line| !line.trim_start().starts_with("LANG="));
    others.chain([new_line]).map(|line| format!("{line}\n")).collect()
}
