use crate::error::Result;
use crate::system::Attributes;
use crate::{
    Argument, Arguments, Command, Module, ModuleError, Outcome, Rule, System, text_of, to_bool,
};
use mesoform_value::text::to_bytes;
use std::path::PathBuf;

/// Sets a kernel parameter in a configuration file and in the running kernel.
pub struct Sysctl;

impl Module for Sysctl {
    fn names(&self) -> &'static [&'static str] {
        &["sysctl"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("name").aliases(&["key"]).required(),
            Argument::text("value").aliases(&["val"]),
            Argument::text("state").default("present").one_of(&["present", "absent"]),
            Argument::flag("sysctl_set"),
            Argument::flag("reload").default("yes"),
            Argument::path("sysctl_file").default("/etc/sysctl.conf"),
            Argument::flag("ignoreerrors"),
        ]];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::RequiredIf("state", "present", &["value"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let name = arguments.value("name").trim().to_owned();
        // YAML reads `yes` as a boolean.
        let value = arguments.any("value").map(|value| match to_bool(value) {
            Some(truth) => u8::from(truth).to_string(),
            None => with_single_spaces(&text_of(value)),
        });
        let is_present = arguments.value("state") == "present";
        if is_present && value.as_ref().is_none_or(String::is_empty) {
            return Err(ModuleError::new("value cannot be blank"));
        }
        let path = arguments.required_path("sysctl_file")?;
        let old = system.read_text(&path)?;
        let old = old.unwrap_or_default();
        let new = edited(&old, &name, value.as_deref().filter(|_| is_present));
        let mut changed = false;
        if new.lines().ne(old.lines()) {
            changed = system
                .write(&system.real_path(&path)?, &to_bytes(&new), &Attributes::default())?
                .changed;
        }
        // The running kernel may have another value than the file.
        let current = std::fs::read_to_string(proc_path(&name)).ok();
        let current = current.map(|text| with_single_spaces(&text));
        let (sets_value, reloads) = (arguments.flag("sysctl_set"), arguments.flag("reload"));
        let is_outdated = current.is_some() && current != value;
        if let Some(value) = value.filter(|_| is_present && is_outdated && (sets_value || reloads))
        {
            if sets_value {
                let ignored = arguments.flag("ignoreerrors").then_some("-e");
                let setting = format!("{name}={value}");
                system.run_change(&Command::new("sysctl").args(ignored).args(["-w", &setting]))?;
            }
            // Without `sysctl_set`, the reload below sets the value.
            changed = true;
        }
        if changed && arguments.flag("reload") {
            let ignored = arguments.flag("ignoreerrors").then_some("-e");
            let path = path.display().to_string();
            system.run_change(&Command::new("sysctl").args(ignored).args(["-p", &path]))?;
        }
        Ok(Outcome::new(changed))
    }
}

/// The path of a parameter in `/proc/sys`. As in `sysctl`, a slash in a dotted name stands for a literal dot:
/// `net.ipv4.conf.eth0/100.rp_filter` refers to the interface `eth0.100`.
fn proc_path(name: &str) -> PathBuf {
    let is_path = name.find(['.', '/']).is_some_and(|at| name[at..].starts_with('/'));
    let swapped = |c: char| match c {
        '.' => '/',
        '/' => '.',
        other => other,
    };
    let path = if is_path { name.to_owned() } else { name.chars().map(swapped).collect() };
    PathBuf::from(format!("/proc/sys/{path}"))
}

fn with_single_spaces(value: &str) -> String {
    value.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns `text` with the setting `name` set to `value` and its duplicates removed. Removes the
/// setting if `value` is `None`. Changes nothing if its last occurrence already has that value.
fn edited(text: &str, name: &str, value: Option<&str>) -> String {
    let is_setting = |line: &str| {
        let key = line.split_once('=').map(|(key, _)| key.trim());
        key == Some(name) && !line.trim_start().starts_with(['#', ';'])
    };
    let last = text.lines().rfind(|line| is_setting(line)).and_then(|line| line.split_once('='));
    if value.is_some() && last.map(|(_, old)| with_single_spaces(old)).as_deref() == value {
        return text.to_owned();
    }
    let mut lines = Vec::new();
    let mut is_done = false;
    for line in text.lines() {
        if !is_setting(line) {
            lines.push(line.to_owned());
            continue;
        }
        if let Some(value) = value.filter(|_| !is_done) {
            lines.push(format!("{name}={value}"));
            is_done = true;
        }
    }
    if let Some(value) = value.filter(|_| !is_done) {
        lines.push(format!("{name}={value}"));
    }
    lines.iter().map(|line| format!("{line}\n")).collect()
}

#[cfg(test)]
mod tests {
    use super::{edited, proc_path};
    use std::path::Path;

    #[test]
    fn names_of_interfaces_can_contain_dots() {
        let expected = Path::new("/proc/sys/net/ipv4/conf/eth0.100/rp_filter");
        for name in ["net.ipv4.conf.eth0/100.rp_filter", "net/ipv4/conf/eth0.100/rp_filter"] {
            assert_eq!(proc_path(name), expected, "{name}");
        }
    }

    #[test]
    fn setting_is_replaced_added_or_removed() {
        assert_eq!(edited("# a=1\na = 2\na=3\nb=1\n", "a", Some("4")), "# a=1\na=4\nb=1\n");
        assert_eq!(edited("a = 4\n", "a", Some("4")), "a = 4\n");
        assert_eq!(edited("a=3\na = 4", "a", Some("4")), "a=3\na = 4");
        assert_eq!(edited("b=1", "a", Some("4")), "b=1\na=4\n");
        assert_eq!(edited("a=1\nb=1\n", "a", None), "b=1\n");
    }
}
