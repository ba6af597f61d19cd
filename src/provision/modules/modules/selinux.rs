//! The modules `selinux`, `selinux_permissive`, `seboolean` and `sefcontext`.

use crate::error::Result;
use crate::system::Attributes;
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, Rule, System};
use mesoform_value::text::to_bytes;
use std::fs;

/// Sets the mode and policy of SELinux.
pub struct Selinux;
/// Sets whether a domain is permissive, which means that SELinux only logs what it would deny.
pub struct SelinuxPermissive;
/// Sets an SELinux boolean.
pub struct Seboolean;
/// Manages a file context mapping in the SELinux policy.
pub struct Sefcontext;

impl Module for Selinux {
    fn names(&self) -> &'static [&'static str] {
        &["selinux"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const STATES: &[&str] = &["disabled", "enforcing", "permissive"];
        const ALL: &[&[Argument]] = &[&[
            Argument::text("state").one_of(STATES).required(),
            Argument::text("policy"),
            Argument::path("configfile").default("/etc/selinux/config").aliases(&["conf", "file"]),
            Argument::flag("update_kernel_param"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let path = arguments.required_path("configfile")?;
        let state = arguments.value("state");
        let old = system.read_text(&path)?;
        let Some(old) = old else {
            let message = format!(
                "Unable to find file {}, which is needed for SELinux; install the policy first",
                path.display()
            );
            return Err(ModuleError::new(message));
        };
        let configured = |name: &str| setting(&old, name).unwrap_or_default().to_owned();
        let policy = arguments.text("policy").unwrap_or_else(|| configured("SELINUXTYPE"));
        if policy.is_empty() && state != "disabled" {
            return Err(ModuleError::new("Policy is required if state is not 'disabled'"));
        }
        let mut messages = Vec::new();
        let mut needs_reboot = false;
        let enforce = fs::read_to_string("/sys/fs/selinux/enforce").unwrap_or_default();
        let current = match (system.has_selinux, enforce.trim()) {
            (false, _) => "disabled",
            (true, "1") => "enforcing",
            (true, _) => "permissive",
        };
        if current != state {
            if system.has_selinux {
                // A running kernel cannot disable SELinux.
                let mode = if state == "enforcing" { "1" } else { "0" };
                if state != "disabled" || current == "enforcing" {
                    system.run_change(&Command::new("setenforce").args([mode]))?;
                    let new_mode = if state == "enforcing" { "enforcing" } else { "permissive" };
                    messages
                        .push(format!("SELinux state changed from '{current}' to '{new_mode}'"));
                }
            }
            needs_reboot = !system.has_selinux || state == "disabled";
        }
        for (name, wanted, what) in
            [("SELINUXTYPE", &policy, "policy configuration"), ("SELINUX", &state, "state")]
        {
            let before = configured(name);
            if before != *wanted && !wanted.is_empty() {
                messages
                    .push(format!("Config SELinux {what} changed from '{before}' to '{wanted}'"));
            }
        }
        let new = with_setting(&old, "SELINUX", &state);
        let new = if policy.is_empty() { new } else { with_setting(&new, "SELINUXTYPE", &policy) };
        let write_result = system.write(&path, &to_bytes(&new), &Attributes::default())?;
        let mut changed = write_result.changed || !messages.is_empty();
        if arguments.flag("update_kernel_param") {
            changed |= set_kernel_parameter(state != "disabled", system)?;
        }
        Ok(Outcome::new(changed)
            .with("msg", messages.join(", "))
            .with("configfile", path.display().to_string())
            .with("policy", policy)
            .with("state", state)
            .with("reboot_required", needs_reboot)
            .with_diff(write_result.diff))
    }
}

fn setting<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('=')).map(str::trim)
}

fn with_setting(text: &str, name: &str, value: &str) -> String {
    let is_match = |line: &str| line.strip_prefix(name).is_some_and(|rest| rest.starts_with('='));
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    match lines.iter_mut().find(|line| is_match(line)) {
        Some(line) => *line = format!("{name}={value}"),
        None => lines.push(format!("{name}={value}")),
    }
    lines.iter().map(|line| format!("{line}\n")).collect()
}

/// Sets `selinux=0` or `selinux=1` on the command line of all installed kernels.
fn set_kernel_parameter(is_on: bool, system: &System) -> Result<bool> {
    let kernel_info = system.query(&Command::new("grubby").args(["--info=ALL"]))?.text();
    let wanted = if is_on { "selinux=1" } else { "selinux=0" };
    let lines = kernel_info.lines().filter(|line| line.starts_with("args="));
    let mut lines =
        lines.map(|line| line.trim_end_matches('"').split([' ', '"']).any(|arg| arg == wanted));
    let changed = !lines.all(|is_set| is_set);
    if changed {
        let other = if is_on { "selinux=0" } else { "selinux=1" };
        let args = [format!("--remove-args={other}"), format!("--args={wanted}")];
        system.run_change(&Command::new("grubby").args(["--update-kernel=ALL"]).args(args))?;
    }
    Ok(changed)
}

impl Module for SelinuxPermissive {
    fn names(&self) -> &'static [&'static str] {
        &["selinux_permissive"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("domain").aliases(&["name"]).required(),
            Argument::flag("permissive").required(),
            Argument::flag("no_reload"),
            Argument::text("store").default(""),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let (domain, store) = (arguments.value("domain"), arguments.value("store"));
        let is_wanted = arguments.flag("permissive");
        let options = if store.is_empty() { Vec::new() } else { vec!["-S", store.as_str()] };
        let semanage =
            |args: &[&str]| Command::new("semanage").args(["permissive"]).args(&options).args(args);
        let listed = system.query(&semanage(&["-l"]))?.text();
        let changed = listed.lines().any(|line| line.trim() == domain) != is_wanted;
        if changed {
            let verb = if is_wanted { "-a" } else { "-d" };
            let no_reload = arguments.flag("no_reload").then_some("-N");
            system.run_change(&semanage(&[verb]).args(no_reload).args([&domain]))?;
        }
        let outcome = Outcome::new(changed).with("domain", domain).with("store", store);
        Ok(outcome.with("permissive", is_wanted))
    }
}

impl Module for Seboolean {
    fn names(&self) -> &'static [&'static str] {
        &["seboolean"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("name").required(),
            Argument::flag("state").required(),
            Argument::flag("persistent"),
            Argument::flag("ignore_selinux_state"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        if !system.has_selinux && !arguments.flag("ignore_selinux_state") {
            return Err(ModuleError::new("SELinux is disabled on this host."));
        }
        let (name, state) = (arguments.value("name"), arguments.flag("state"));
        let persistent = arguments.flag("persistent");
        let output = system.query(&Command::new("getsebool").args([&name]))?;
        let text = output.text();
        // The output looks like `httpd_can_network_connect --> off`.
        let current = text.split("--> ").nth(1).map(str::trim);
        let Some(current) = current.filter(|_| output.is_success()) else {
            return Err(ModuleError::new(format!("SELinux boolean {name} does not exist.")));
        };
        let word = if state { "on" } else { "off" };
        let mut changed = current != word;
        if persistent && !changed {
            // Lines look like `httpd_can_network_connect  (off  ,   on)  Allow …`. The first value
            // is the running one, and the second is the persistent one.
            let listed = system.query(&Command::new("semanage").args(["boolean", "-l"]))?.text();
            let line =
                listed.lines().find(|line| line.split_whitespace().next() == Some(name.as_str()));
            let stored = line.and_then(|line| line.split_once(',')?.1.split_once(')'));
            changed = stored.is_some_and(|(stored, _)| stored.trim() != word);
        }
        if changed {
            let option = persistent.then_some("-P");
            system.run_change(&Command::new("setsebool").args(option).args([&name, word]))?;
        }
        Ok(Outcome::new(changed)
            .with("name", name)
            .with("persistent", persistent)
            .with("state", state))
    }
}

/// File types: the value of `ftype`, and the name that `semanage fcontext -l` prints.
const TYPES: &[(&str, &str)] = &[
    ("a", "all files"),
    ("b", "block device"),
    ("c", "character device"),
    ("d", "directory"),
    ("f", "regular file"),
    ("l", "symbolic link"),
    ("p", "named pipe"),
    ("s", "socket"),
];

impl Module for Sefcontext {
    fn names(&self) -> &'static [&'static str] {
        &["sefcontext"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("target").aliases(&["path"]).required(),
            Argument::text("ftype").default("a").one_of(&["a", "b", "c", "d", "f", "l", "p", "s"]),
            Argument::text("setype"),
            Argument::text("seuser"),
            Argument::text("selevel").aliases(&["serange"]),
            Argument::text("state").default("present").one_of(&["present", "absent"]),
            Argument::flag("reload").default("yes"),
            Argument::flag("ignore_selinux_state"),
        ]];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::RequiredIf("state", "present", &["setype"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        if !system.has_selinux && !arguments.flag("ignore_selinux_state") {
            return Err(ModuleError::new("SELinux is disabled on this host."));
        }
        let (target, kind) = (arguments.value("target"), arguments.value("ftype"));
        let listed = system.query(&Command::new("semanage").args(["fcontext", "-l", "-C"]))?.text();
        let existing = listed.lines().find_map(|line| context_of(line, &target, &kind));
        let is_wanted = arguments.value("state") == "present";
        // `existing` has four parts: user, role, type and level.
        let part = |name: &str, at: usize, default: &str| {
            let existing = existing.as_ref().and_then(|parts| parts.get(at).cloned());
            arguments.text(name).or(existing).unwrap_or_else(|| default.to_owned())
        };
        let wanted =
            [part("seuser", 0, "system_u"), part("setype", 2, ""), part("selevel", 3, "s0")];
        let [user, setype, level] = &wanted;
        let is_same = existing.as_ref().is_some_and(|parts| {
            let existing = [parts.first(), parts.get(2), parts.get(3)];
            existing == [Some(user), Some(setype), Some(level)]
        });
        let verb = match (is_wanted, &existing) {
            (true, _) if is_same => None,
            (true, Some(_)) => Some("-m"),
            (true, None) => Some("-a"),
            (false, Some(_)) => Some("-d"),
            (false, None) => None,
        };
        if let Some(verb) = verb {
            let mut args = vec!["fcontext", verb, "-f", &kind];
            if is_wanted {
                args.extend(["-s", user, "-t", setype, "-r", level]);
            }
            args.extend((!arguments.flag("reload")).then_some("-N"));
            args.push(&target);
            system.run_change(&Command::new("semanage").args(args))?;
        }
        Ok(Outcome::new(verb.is_some())
            .with("target", target.clone())
            .with("ftype", kind.clone())
            .with("setype", arguments.text("setype"))
            .with("state", arguments.value("state")))
    }
}

/// The context `user:role:type:level` in a line like `/srv/web(/.*)?   all files   system_u:object_r:httpd_t:s0`.
fn context_of(line: &str, target: &str, kind: &str) -> Option<Vec<String>> {
    let rest = line.strip_prefix(target)?;
    let rest = rest.strip_prefix(char::is_whitespace)?.trim();
    let (_, type_name) = TYPES.iter().find(|(name, _)| *name == kind)?;
    let context = rest.strip_prefix(type_name)?.trim();
    Some(context.splitn(4, ':').map(|part| part.trim().to_owned()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_replaced_in_their_lines() {
        let text = "# SELINUX= is one of\nSELINUX=enforcing\nSELINUXTYPE=targeted\n";
        assert_eq!(setting(text, "SELINUX"), Some("enforcing"));
        assert_eq!(
            with_setting(text, "SELINUX", "permissive"),
            "# SELINUX= is one of\nSELINUX=permissive\nSELINUXTYPE=targeted\n"
        );
        let line = "/srv/web(/.*)?   all files   system_u:object_r:httpd_t:s0";
        let parts = context_of(line, "/srv/web(/.*)?", "a").unwrap();
        assert_eq!(parts[2], "httpd_t");
        assert_eq!(context_of(line, "/srv/web", "a"), None);
    }
}
