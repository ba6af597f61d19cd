use crate::error::Result;
use crate::system::{Attributes, FileKind};
use crate::{Argument, Arguments, Command, Module, Outcome, System};
use mesoform_value::text::to_bytes;
use std::collections::BTreeSet;
use std::path::Path;

/// Loads or unloads a kernel module.
pub struct Modprobe;

impl Module for Modprobe {
    fn names(&self) -> &'static [&'static str] {
        &["modprobe"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("name").required(),
            Argument::text("state").default("present").one_of(&["present", "absent"]),
            Argument::text("params").default(""),
            Argument::text("persistent")
                .default("disabled")
                .one_of(&["absent", "disabled", "present"]),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let (name, state) = (arguments.value("name"), arguments.value("state"));
        let loaded = std::fs::read_to_string("/proc/modules").unwrap_or_default();
        // The kernel lists module names with `_` instead of `-`.
        let listed_name = name.replace('-', "_");
        let is_loaded = loaded.lines().any(|line| line.split(' ').next() == Some(&listed_name))
            || is_built_in(&listed_name);
        let changed = is_loaded != (state == "present");
        if changed {
            let command = match state.as_str() {
                "present" => {
                    let params = arguments.value("params");
                    Command::new("modprobe").args([&name]).args(params.split_whitespace())
                }
                _ => Command::new("modprobe").args(["-r", &name]),
            };
            system.run_change(&command)?;
        }
        let changed = persist(&name, arguments, system)? || changed;
        let outcome = Outcome::new(changed).with("name", name).with("state", state);
        Ok(outcome.with("params", arguments.value("params")))
    }
}

/// Configures whether the module is loaded at each boot, with files for `systemd-modules-load` and `modprobe`.
fn persist(name: &str, arguments: &Arguments, system: &mut System) -> Result<bool> {
    let is_wanted = match arguments.value("persistent").as_str() {
        "disabled" => return Ok(false),
        word => word == "present",
    };
    let params = arguments.value("params");
    let params = Some(params.trim()).filter(|params| is_wanted && !params.is_empty());
    let (load, options) = (is_wanted.then_some(""), format!("options {name}"));
    let is_load_new = set_line(Path::new("/etc/modules-load.d"), name, name, load, system)?;
    Ok(set_line(Path::new("/etc/modprobe.d"), name, &options, params, system)? || is_load_new)
}

/// Sets the values of `key`, such as `options dummy`, in the `.conf` files of a folder. If `wanted`
/// is `None`, the key must not occur. As in Ansible, old lines with the key are commented out, and
/// the new line is appended to `NAME.conf`. Returns whether a file has changed.
fn set_line(
    folder: &Path,
    name: &str,
    key: &str,
    wanted: Option<&str>,
    system: &mut System,
) -> Result<bool> {
    let mut files = Vec::new();
    let paths = match system.stat(folder)? {
        Some(_) => system.paths(folder)?,
        None => Vec::new(),
    };
    for path in paths {
        // A symlink to `/dev/null` masks a file from a package.
        let is_file = system.stat(&path)?.is_some_and(|file| file.kind == FileKind::File);
        if is_file && path.extension().is_some_and(|extension| extension == "conf") {
            let text = system.read_text(&path)?.unwrap_or_default();
            files.push((path, text));
        }
    }
    let lines = files.iter().flat_map(|(_, text)| text.lines());
    let existing = lines.filter_map(|line| values(key, line)).reduce(|all, more| &all | &more);
    if existing == wanted.map(|wanted| wanted.split_whitespace().collect::<BTreeSet<&str>>()) {
        return Ok(false);
    }
    for (path, text) in &files {
        let line = |line: &str| match values(key, line) {
            Some(_) => format!("#{line}"),
            None => line.to_owned(),
        };
        let new: String = text.split_inclusive('\n').map(line).collect();
        system.write(&system.real_path(path)?, &to_bytes(&new), &Attributes::default())?;
    }
    if let Some(wanted) = wanted {
        let path = folder.join(format!("{name}.conf"));
        let mut text = system.read_text(&path)?.unwrap_or_default();
        if !text.is_empty() && !text.ends_with('\n') {
            text.push('\n');
        }
        text += format!("{key} {wanted}").trim_end();
        text.push('\n');
        system.write(&system.real_path(&path)?, &to_bytes(&text), &Attributes::default())?;
    }
    Ok(true)
}

/// The words after `key` in a line. `None` for lines without the key.
fn values<'l>(key: &str, line: &'l str) -> Option<BTreeSet<&'l str>> {
    let mut words = line.split_whitespace().take_while(|word| !word.starts_with(['#', ';']));
    let has_key = key.split(' ').all(|part| words.next() == Some(part));
    has_key.then(|| words.collect())
}

/// Whether the module is built into the kernel.
fn is_built_in(listed_name: &str) -> bool {
    let release = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    let list = format!("/lib/modules/{}/modules.builtin", release.trim());
    let list = std::fs::read_to_string(list).unwrap_or_default();
    let name = |line: &str| Some(line.rsplit('/').next()?.split('.').next()?.replace('-', "_"));
    list.lines().any(|line| name(line).as_deref() == Some(listed_name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn old_options_are_commented_out_and_other_lines_are_kept() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        fs::write(path("dummy.conf"), "blacklist x\noptions dummy a=1").unwrap();
        fs::write(path("other.conf"), "options dummy b=2 # b\noptions dummy2 b=2\n").unwrap();
        let mut system = System::new().unwrap();
        let mut set = |params: Option<&str>| {
            set_line(folder.path(), "dummy", "options dummy", params, &mut system).unwrap()
        };
        assert!(!set(Some("b=2 a=1")));
        assert!(set(Some("a=3")));
        assert!(!set(Some("a=3")));
        let text = |name: &str| fs::read_to_string(path(name)).unwrap();
        assert_eq!(text("dummy.conf"), "blacklist x\n#options dummy a=1\noptions dummy a=3\n");
        assert_eq!(text("other.conf"), "#options dummy b=2 # b\noptions dummy2 b=2\n");
        assert!(set(None));
        assert!(!set(None));
        assert!(text("dummy.conf").ends_with("\n#options dummy a=3\n"));
    }
}
