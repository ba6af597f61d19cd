use super::systemd::{Systemd, WantedState, link_kinds};
use crate::error::Result;
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, System};
use std::path::Path;

/// Manages a service of systemd, OpenRC or SysV init.
pub struct Service;

impl Module for Service {
    fn names(&self) -> &'static [&'static str] {
        &["service", "sysvinit"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const STATES: &[&str] = &["reloaded", "restarted", "running", "started", "stopped"];
        const ALL: &[&[Argument]] = &[&[
            Argument::text("name").aliases(&["service"]),
            Argument::text("state").one_of(STATES),
            Argument::flag("enabled"),
            Argument::text("sleep"),
            Argument::text("pattern"),
            Argument::text("runlevel").default("default").aliases(&["level", "runlevels"]),
            Argument::text("arguments").default("").aliases(&["args"]),
            // Ignored: the service manager is detected, and init scripts daemonize by themselves.
            Argument::text("use").ignored(),
            Argument::flag("daemonize").ignored(),
            // The following arguments have an effect only on hosts with systemd.
            Argument::flag("masked"),
            Argument::flag("force"),
            Argument::flag("daemon_reload").aliases(&["daemon-reload"]),
            Argument::flag("daemon_reexec").aliases(&["daemon-reexec"]),
            Argument::text("scope"),
            Argument::flag("no_block"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        if Path::new("/run/systemd/system").is_dir() {
            return Systemd.run(&arguments.for_module(&Systemd)?, system);
        }
        let wanted = WantedState {
            state: arguments.text("state"),
            is_enabled: arguments.optional_flag("enabled"),
            is_masked: None,
            no_block: false,
            force: false,
        };
        if wanted.state.is_none() && wanted.is_enabled.is_none() {
            return Err(ModuleError::new("Neither 'state' nor 'enabled' set"));
        }
        let Some(name) = arguments.text("name") else {
            return Err(ModuleError::Missing { names: "name".to_owned() });
        };
        run_init_script(&name, &wanted, arguments, system)
    }
}

/// Starts, stops and enables a service on hosts without systemd.
fn run_init_script(
    name: &str,
    wanted: &WantedState,
    arguments: &Arguments,
    system: &mut System,
) -> Result<Outcome> {
    let args = arguments.value("arguments");
    let has_openrc = system.which("rc-service").is_some();
    let command = |verb: &str| match has_openrc {
        true => Command::new("rc-service").args([name, verb]),
        false => Command::new("service").args([name, verb]).args(args.split_whitespace()),
    };
    let script = Path::new("/etc/init.d").join(name);
    if system.lstat(&script)?.is_none() {
        if system.check {
            return Ok(Outcome::new(true).with("name", name).with("state", wanted.state.clone()));
        }
        return Err(ModuleError::new(format!("Could not find the requested service {name}: host")));
    }
    let mut outcome = Outcome::new(false).with("name", name);
    if let Some(enabled) = wanted.is_enabled {
        let runlevel = has_openrc.then(|| arguments.value("runlevel"));
        outcome.changed |= set_enabled(name, enabled, runlevel.as_deref(), system)?;
        outcome = outcome.with("enabled", enabled);
    }
    if let Some(state) = &wanted.state {
        let is_up = match arguments.text("pattern") {
            Some(pattern) => is_running(&pattern),
            None => system.query(&command("status"))?.is_success(),
        };
        let pause = arguments.seconds("sleep");
        let verb = match (state.as_str(), is_up) {
            ("started" | "running", false) => Some("start"),
            ("stopped", true) => Some("stop"),
            ("restarted", _) => Some("restart"),
            ("reloaded", _) => Some("reload"),
            _ => None,
        };
        if let Some(verb) = verb {
            // After this `stop`, the `restart` below starts the service.
            if verb == "restart" && !pause.is_zero() && !system.check {
                system.run_change(&command("stop"))?;
                std::thread::sleep(pause);
            }
            system.run_change(&command(verb))?;
            outcome.changed = true;
        }
        outcome = outcome.with("state", if state == "stopped" { "stopped" } else { "started" });
    }
    Ok(outcome)
}

/// Whether the command line of any other process contains `pattern`.
fn is_running(pattern: &str) -> bool {
    let processes = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let own = std::process::id().to_string();
    processes.filter(|process| process.file_name() != own.as_str()).any(|process| {
        let line = std::fs::read(process.path().join("cmdline")).unwrap_or_default();
        String::from_utf8_lossy(&line).replace('\0', " ").contains(pattern)
    })
}

/// Sets whether a service starts at boot. `runlevel` is set only on hosts with OpenRC.
fn set_enabled(
    name: &str,
    enabled: bool,
    runlevel: Option<&str>,
    system: &mut System,
) -> Result<bool> {
    if let Some(runlevel) = runlevel {
        let output = system.query(&Command::new("rc-update").args(["show", runlevel]))?;
        let is_enabled =
            output.text().lines().any(|line| line.split('|').next().map(str::trim) == Some(name));
        if is_enabled != enabled {
            let verb = if enabled { "add" } else { "del" };
            system.run_change(&Command::new("rc-update").args([verb, name, runlevel]))?;
        }
        return Ok(is_enabled != enabled);
    }
    let links = link_kinds(Path::new("/etc"), name, system);
    let is_enabled = links.contains(&'S');
    if is_enabled == enabled {
        return Ok(false);
    }
    if system.which("update-rc.d").is_none() {
        let verb = if enabled { "on" } else { "off" };
        system.run_change(&Command::new("chkconfig").args([name, verb]))?;
        return Ok(true);
    }
    for verb in update_rc_verbs(enabled, !links.is_empty()) {
        system.run_change(&Command::new("update-rc.d").args([name, *verb]))?;
    }
    Ok(true)
}

/// The subcommands of `update-rc.d` that enable or disable a service. `defaults` creates missing
/// symlinks, but does not change the symlinks of a disabled service. Only `enable` does that.
fn update_rc_verbs(enabled: bool, has_links: bool) -> &'static [&'static str] {
    match (enabled, has_links) {
        (true, true) => &["enable"],
        (true, false) => &["defaults", "enable"],
        (false, _) => &["disable"],
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::modules::apt::Apt;
    use crate::modules::package::Package;
    use serde_json::json;

    fn forwarded_arguments(
        from: &dyn Module,
        to: &dyn Module,
        raw_arguments: serde_json::Value,
    ) -> Arguments {
        let raw_arguments = raw_arguments.as_object().unwrap().clone();
        Arguments::new(from, raw_arguments, "/root").unwrap().for_module(to).unwrap()
    }

    #[test]
    fn disabled_services_are_enabled_again() {
        let (etc, system) = (tempfile::tempdir().unwrap(), System::new().unwrap());
        for (link, kinds, verbs) in [
            (None, vec![], vec!["defaults", "enable"]),
            (Some("rc3.d/K01web"), vec!['K'], vec!["enable"]),
            (Some("rcS.d/S01web"), vec!['K', 'S'], vec!["enable"]),
        ] {
            if let Some(link) = link.map(|link| etc.path().join(link)) {
                std::fs::create_dir_all(link.parent().unwrap()).unwrap();
                std::fs::write(link, "").unwrap();
            }
            let found = link_kinds(etc.path(), "web", &system);
            assert_eq!(update_rc_verbs(true, !found.is_empty()), verbs);
            assert_eq!(found, kinds);
        }
        assert!(link_kinds(etc.path(), "webdav", &system).is_empty());
    }

    #[test]
    fn arguments_are_forwarded_to_the_systemd_and_apt_modules() {
        let raw_arguments =
            json!({ "name": "web", "state": "restarted", "daemon_reload": "yes", "sleep": 1 });
        let arguments = forwarded_arguments(&Service, &Systemd, raw_arguments);
        assert!(arguments.flag("daemon_reload"));
        assert_eq!(arguments.value("state"), "restarted");
        let raw_arguments =
            json!({ "name": "curl", "update_cache": true, "cache_valid_time": 3600 });
        let arguments = forwarded_arguments(&Package, &Apt, raw_arguments);
        assert_eq!(arguments.integer("cache_valid_time"), Some(3600));
    }
}
