use crate::error::Result;
use crate::system::{Attributes, FileKind};
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, System};
use mesoform_value::text::to_bytes;
use std::path::{Path, PathBuf};

/// Sets the time zone of the machine, and whether its hardware clock uses local time.
pub struct Timezone;

const ZONES: &str = "/usr/share/zoneinfo";

impl Module for Timezone {
    fn names(&self) -> &'static [&'static str] {
        &["timezone"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("name"),
            Argument::text("hwclock").aliases(&["rtc"]).one_of(&["UTC", "local"]),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let mut changed = false;
        if let Some(name) = arguments.text("name") {
            let zone = PathBuf::from(ZONES).join(&name);
            if name.starts_with('/') || name.contains("..") || !zone.is_file() {
                return Err(ModuleError::new(format!(
                    "given timezone \"{name}\" is not available"
                )));
            }
            let local = Path::new("/etc/localtime");
            let is_current = match system.lstat(local)?.map(|file| file.kind) {
                Some(FileKind::Link(target)) => target.ends_with(Path::new("zoneinfo").join(&name)),
                _ => false,
            };
            if !is_current {
                system.link(local, &zone)?;
                changed = true;
            }
            let file = Path::new("/etc/timezone");
            if system.lstat(file)?.is_some() {
                let text = format!("{name}\n");
                changed |= system.write(file, &to_bytes(&text), &Attributes::default())?.changed;
            }
        }
        if let Some(clock) = arguments.text("hwclock") {
            let output =
                system.query(&Command::new("timedatectl").args(["show", "-p", "LocalRTC"]))?;
            let is_local = output.text().contains("=yes");
            if is_local != (clock == "local") {
                let word = if is_local { "0" } else { "1" };
                system.run_change(&Command::new("timedatectl").args(["set-local-rtc", word]))?;
                changed = true;
            }
        }
        Ok(Outcome::new(changed))
    }
}
