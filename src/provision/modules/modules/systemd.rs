use crate::error::Result;
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, Rule, System};
use serde_json::{Map, Value};
use std::path::Path;

/// Manages a systemd unit.
pub struct Systemd;

impl Module for Systemd {
    fn names(&self) -> &'static [&'static str] {
        &["systemd", "systemd_service"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const STATES: &[&str] = &["reloaded", "restarted", "running", "started", "stopped"];
        const ALL: &[&[Argument]] = &[&[
            Argument::text("name").aliases(&["service", "unit"]),
            Argument::text("state").one_of(STATES),
            Argument::flag("enabled"),
            Argument::flag("masked"),
            Argument::flag("force"),
            Argument::flag("daemon_reload").aliases(&["daemon-reload"]),
            Argument::flag("daemon_reexec").aliases(&["daemon-reexec"]),
            Argument::text("scope").default("system").one_of(&["system", "user", "global"]),
            Argument::flag("no_block"),
            Argument::flag("user"),
        ]];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        const ACTIONS: &[&str] = &["state", "enabled", "masked", "daemon_reload", "daemon_reexec"];
        &[
            Rule::AnyOf(ACTIONS),
            Rule::Requires("state", &["name"]),
            Rule::Requires("enabled", &["name"]),
            Rule::Requires("masked", &["name"]),
        ]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        // `user: yes` is the old form of `scope: user`.
        let scope =
            if arguments.flag("user") { "user".to_owned() } else { arguments.value("scope") };
        let systemctl = Systemctl { scope };
        if arguments.flag("daemon_reload") {
            system.run_change(&systemctl.command(&["daemon-reload"]))?;
        }
        if arguments.flag("daemon_reexec") {
            system.run_change(&systemctl.command(&["daemon-reexec"]))?;
        }
        let Some(name) = arguments.text("name") else { return Ok(Outcome::new(false)) };
        let wanted = WantedState {
            state: arguments.text("state"),
            is_enabled: arguments.optional_flag("enabled"),
            is_masked: arguments.optional_flag("masked"),
            no_block: arguments.flag("no_block"),
            force: arguments.flag("force"),
        };
        systemctl.apply(&name, &wanted, system)
    }
}

/// The state that a task sets. `None` keeps the current value.
pub struct WantedState {
    pub state: Option<String>,
    pub is_enabled: Option<bool>,
    pub is_masked: Option<bool>,
    /// Whether `systemctl` returns before the unit has started or stopped.
    pub no_block: bool,
    /// Whether `systemctl enable` replaces symlinks that belong to other units.
    pub force: bool,
}

/// Runs `systemctl`.
pub struct Systemctl {
    /// `system`, `user` or `global`.
    pub scope: String,
}

impl Systemctl {
    fn command(&self, args: &[&str]) -> Command {
        let command = Command::new("systemctl");
        if self.scope == "system" {
            return command.args(args);
        }
        // Only login sessions set `XDG_RUNTIME_DIR`, and tasks with `become` do not run in one.
        let runtime_dir = format!("/run/user/{}", nix::unistd::geteuid().as_raw());
        let command = command.env("XDG_RUNTIME_DIR", &runtime_dir);
        command.args([format!("--{}", self.scope)]).args(args)
    }

    fn is_masked(&self, unit: &str, system: &System) -> Result<bool> {
        Ok(system.query(&self.command(&["is-enabled", "--", unit]))?.text().trim() == "masked")
    }

    /// Whether a unit starts at boot, by Ansible's rules. With `-l`, the unit's symlinks follow its state. So an alias
    /// of a unit with such links counts as enabled; systemd would refuse to enable it.
    fn is_enabled(&self, unit: &str, system: &System) -> Result<bool> {
        let output = system.query(&self.command(&["is-enabled", "-l", "--", unit]))?;
        let text = output.text();
        Ok(match output.code {
            0 => !matches!(text.trim(), "enabled-runtime" | "indirect" | "alias"),
            1 if self.scope == "system" && !text.trim().ends_with("disabled") => {
                let name = unit.trim_end_matches(".service");
                has_init_script(unit, system)
                    && link_kinds(Path::new("/etc"), name, system).contains(&'S')
            }
            _ => false,
        })
    }

    /// Compares the unit with the wanted state, and changes what differs.
    pub fn apply(&self, name: &str, wanted: &WantedState, system: &mut System) -> Result<Outcome> {
        let unit = if name.contains('.') { name.to_owned() } else { format!("{name}.service") };
        let show_output = system.query(&self.command(&["show", "--no-pager", "--", &unit]))?;
        let status = properties(&show_output.text());
        // While an image is built, systemd does not run. Units can be enabled and masked nevertheless.
        let is_offline = status.is_empty();
        let reply = show_output.text() + &show_output.error_text();
        // In a chroot, systemctl prints `Running in chroot, ignoring command 'show'`.
        let is_in_chroot = is_offline && reply.contains("ignoring");
        if is_offline && !is_in_chroot && wanted.state.is_some() {
            let message = format!("Error: systemctl show failed: {}", reply.trim());
            return Err(ModuleError::new(message));
        }
        let property = |name: &str| status.get(name).and_then(Value::as_str).unwrap_or_default();
        let mut changed = false;
        if let Some(masked) = wanted.is_masked
            && masked != self.is_masked(&unit, system)?
        {
            let verb = if masked { "mask" } else { "unmask" };
            system.run_change(&self.command(&[verb, "--", &unit]))?;
            changed = true;
        }
        let is_found = !matches!(property("LoadState"), "not-found" | "error" | "bad-setting")
            || has_init_script(&unit, system);
        if !is_found && (wanted.state.is_some() || wanted.is_enabled.is_some()) {
            // In check mode, an earlier task that would install the service has changed nothing.
            if system.check {
                return Ok(Outcome::new(true)
                    .with("name", name)
                    .with("state", wanted.state.clone()));
            }
            return Err(ModuleError::new(match property("LoadState") {
                "not-found" => format!("Could not find the requested service {name}: host"),
                _ => format!("Error loading unit file '{name}': {}", property("LoadError")),
            }));
        }
        let mut outcome = Outcome::new(false).with("name", name);
        if let Some(enabled) = wanted.is_enabled {
            if self.is_enabled(&unit, system)? != enabled {
                let verb = if enabled { "enable" } else { "disable" };
                let mut args = vec![verb];
                args.extend(wanted.force.then_some("--force"));
                args.extend(["--", &unit]);
                system.run_change(&self.command(&args))?;
                changed = true;
            }
            outcome = outcome.with("enabled", enabled);
        }
        if is_in_chroot && wanted.state.is_some() {
            outcome =
                outcome.with_warning(format!("{name} cannot be started or stopped in a chroot"));
        } else if let Some(state) = &wanted.state {
            let is_up = matches!(property("ActiveState"), "active" | "activating" | "reloading");
            let verb = match (state.as_str(), is_up) {
                ("started" | "running", false) => Some("start"),
                ("stopped", true) => Some("stop"),
                ("stopped", false) if property("ActiveState") == "deactivating" => Some("stop"),
                ("restarted", _) => Some("restart"),
                ("reloaded", true) => Some("reload"),
                ("reloaded", false) => Some("start"),
                _ => None,
            };
            if let Some(verb) = verb {
                let mut args = vec![verb];
                args.extend(wanted.no_block.then_some("--no-block"));
                args.extend(["--", &unit]);
                let result = system.run_change(&self.command(&args));
                result.map_err(|error| {
                    ModuleError::new(format!("Unable to {verb} service {name}: {error}"))
                })?;
                changed = true;
            }
            let new_state = if state == "stopped" { "stopped" } else { "started" };
            outcome = outcome.with("state", new_state);
        }
        outcome.changed = changed;
        Ok(outcome.with("status", status))
    }
}

/// Whether a SysV script exists. Until its next `daemon-reload`, systemd may have no unit for it.
fn has_init_script(unit: &str, system: &System) -> bool {
    let name = unit.trim_end_matches(".service");
    let script = Path::new("/etc/init.d").join(name);
    system.lstat(&script).is_ok_and(|file| file.is_some())
}

/// The first letters of the service's symlinks in the `rc?.d` folders below `etc`: `S` starts the service, and `K`
/// stops it.
pub fn link_kinds(etc: &Path, name: &str, system: &System) -> Vec<char> {
    let folders = "0123456S".chars().map(|level| etc.join(format!("rc{level}.d")));
    let links = folders.flat_map(|folder| system.names(&folder).unwrap_or_default());
    let links = links.filter(|link| link.get(3..) == Some(name));
    links.filter_map(|link| link.chars().next()).collect()
}

fn properties(text: &str) -> Map<String, Value> {
    let pair = |line: &str| {
        let (name, value) = line.split_once('=')?;
        Some((name.to_owned(), Value::String(value.to_owned())))
    };
    text.lines().filter_map(pair).collect()
}
