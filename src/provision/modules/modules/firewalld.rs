use crate::error::Result;
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, Rule, System, text_of};
use serde_json::Value;

/// Manages a setting of a firewalld zone, or creates or deletes a zone.
pub struct Firewalld;

/// Settings that take a value. Each entry has the task's argument and the `firewall-cmd` option.
const SETTINGS: &[(&str, &str)] = &[
    ("service", "service"),
    ("protocol", "protocol"),
    ("port", "port"),
    ("rich_rule", "rich-rule"),
    ("source", "source"),
    ("interface", "interface"),
    ("icmp_block", "icmp-block"),
];
/// Settings that are on or off.
const SWITCHES: &[(&str, &str)] = &[
    ("icmp_block_inversion", "icmp-block-inversion"),
    ("masquerade", "masquerade"),
    ("forward", "forward"),
];

impl Module for Firewalld {
    fn names(&self) -> &'static [&'static str] {
        &["firewalld"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const STATES: &[&str] = &["absent", "disabled", "enabled", "present"];
        const TARGETS: &[&str] = &["%%REJECT%%", "ACCEPT", "DROP", "default"];
        const ALL: &[&[Argument]] = &[&[
            Argument::text("state").one_of(STATES).required(),
            Argument::text("service"),
            Argument::text("protocol"),
            Argument::text("port"),
            Argument::any("port_forward"),
            Argument::text("rich_rule"),
            Argument::text("source"),
            Argument::text("interface"),
            Argument::text("icmp_block"),
            Argument::flag("icmp_block_inversion"),
            Argument::flag("masquerade"),
            Argument::flag("forward"),
            Argument::text("target").one_of(TARGETS),
            Argument::text("zone"),
            Argument::flag("permanent"),
            Argument::flag("immediate"),
            Argument::flag("offline"),
            Argument::integer("timeout").default("0"),
        ]];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[
            Rule::Exclusive(&[
                "icmp_block",
                "icmp_block_inversion",
                "service",
                "protocol",
                "port",
                "port_forward",
                "rich_rule",
                "interface",
                "forward",
                "masquerade",
                "source",
                "target",
            ]),
            Rule::Requires("target", &["zone"]),
            Rule::Requires("source", &["permanent"]),
        ]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let is_running =
            system.query(&Command::new("firewall-cmd").args(["--state"]))?.is_success();
        let permanent = arguments.flag("permanent");
        let immediate = arguments.flag("immediate") || !permanent;
        if !is_running && immediate && !(permanent && arguments.flag("offline")) {
            return Err(ModuleError::new(
                "firewall is not currently running, unable to perform immediate actions without a running firewall \
                 daemon",
            ));
        }
        let zone = Zone { name: arguments.text("zone"), is_running };
        let state = arguments.value("state");
        let Some(setting) = Setting::new(arguments)? else {
            return zone.apply_to_zone(&state, arguments, system);
        };
        if !matches!(state.as_str(), "enabled" | "disabled") {
            let message = "absent and present state can only be used in zone level operations";
            return Err(ModuleError::new(message));
        }
        // As in Ansible, `masquerade: no` with `state: disabled` turns masquerading on.
        let is_wanted = (state == "enabled") == setting.is_on;
        let mut changed = false;
        if permanent {
            changed |= zone.set(&setting, is_wanted, Configuration::Permanent, system)?;
        }
        if immediate && is_running {
            let timeout = arguments.integer("timeout").unwrap_or(0);
            let runtime = Configuration::Runtime { timeout };
            changed |= zone.set(&setting, is_wanted, runtime, system)?;
        }
        let mut message = match (permanent, immediate) {
            (true, true) => "Permanent and Non-Permanent(immediate) operation",
            (true, false) => "Permanent operation",
            _ => "Non-permanent operation",
        }
        .to_owned();
        if changed {
            message.push_str(&format!(", Changed {} to {state}", setting.description));
        }
        Ok(Outcome::new(changed).with("msg", message))
    }
}

struct Setting {
    /// The name in the options of `firewall-cmd`: `port` for `--add-port`.
    option: &'static str,
    value: Option<String>,
    /// For a setting in `SWITCHES`, the task's boolean value. True for all other settings.
    is_on: bool,
    /// The setting and its value, for the message of the result.
    description: String,
}

impl Setting {
    /// The setting that the task names. `None` for an operation on a whole zone.
    fn new(arguments: &Arguments) -> Result<Option<Self>> {
        for &(name, option) in SETTINGS {
            if let Some(value) = arguments.text(name) {
                if name == "port" && !value.contains('/') {
                    let message = "improper port format (missing protocol?)";
                    return Err(ModuleError::new(message));
                }
                let description = format!("{name} {value}");
                return Ok(Some(Self { option, value: Some(value), is_on: true, description }));
            }
        }
        for &(name, option) in SWITCHES {
            if let Some(is_on) = arguments.optional_flag(name) {
                let description = format!("{name} {}", text_of(&is_on.into()));
                return Ok(Some(Self { option, value: None, is_on, description }));
            }
        }
        let Some(Value::Array(forwards)) = arguments.any("port_forward") else { return Ok(None) };
        let [forward] = &forwards[..] else {
            return Err(ModuleError::new("Only one port forward supported at a time"));
        };
        let field = |name: &&str| {
            let value = forward.get(*name).map(text_of).filter(|value| !value.is_empty())?;
            Some(format!("{name}={value}"))
        };
        let names = ["port", "proto", "toport", "toaddr"];
        let fields: Vec<String> = names.iter().filter_map(field).collect();
        let value = fields.join(":");
        let description = format!("port_forward {value}");
        Ok(Some(Self { option: "forward-port", value: Some(value), is_on: true, description }))
    }

    /// An option of `firewall-cmd` such as `--add-port=80/tcp`. The verb is `query`, `add`, `change` or `remove`.
    fn option_with(&self, verb: &str) -> String {
        match &self.value {
            Some(value) => format!("--{verb}-{}={value}", self.option),
            None => format!("--{verb}-{}", self.option),
        }
    }
}

/// The two configurations of firewalld.
#[derive(Clone, Copy)]
enum Configuration {
    /// The permanent configuration, which applies after a reload or reboot.
    Permanent,
    /// The runtime configuration. A new setting expires after `timeout` seconds, or at the next
    /// reload if `timeout` is 0.
    Runtime { timeout: i64 },
}

struct Zone {
    /// `None`: the default zone.
    name: Option<String>,
    /// Whether firewalld is running.
    is_running: bool,
}

impl Zone {
    /// A command for the zone. Uses `firewall-offline-cmd` if the daemon is not running.
    fn command(&self, configuration: Configuration) -> Command {
        let permanent = matches!(configuration, Configuration::Permanent).then_some("--permanent");
        let zone = self.name.as_ref().map(|name| format!("--zone={name}"));
        match self.is_running {
            true => Command::new("firewall-cmd").args(permanent).args(zone),
            false => Command::new("firewall-offline-cmd").args(zone),
        }
    }

    /// Turns a setting on or off. Returns whether it has changed.
    fn set(
        &self,
        setting: &Setting,
        is_wanted: bool,
        configuration: Configuration,
        system: &System,
    ) -> Result<bool> {
        let query = self.command(configuration).args([setting.option_with("query")]);
        let output = system.query(&query)?;
        // Exit code 0: the setting is active; 1: it is not.
        if output.code > 1 {
            let cause = [output.error_text(), output.text()].concat();
            return Err(ModuleError::new(format!("ERROR: Exception caught: {}", cause.trim())));
        }
        if output.is_success() == is_wanted {
            return Ok(false);
        }
        let verb = match (is_wanted, setting.option) {
            // An interface can belong to only one zone; `change` moves it from its old zone.
            (true, "interface") => "change",
            (true, _) => "add",
            (false, _) => "remove",
        };
        let timeout = match configuration {
            Configuration::Runtime { timeout } if is_wanted && timeout > 0 => {
                Some(format!("--timeout={timeout}"))
            }
            _ => None,
        };
        let change = self.command(configuration).args([setting.option_with(verb)]).args(timeout);
        system.run_change(&change)?;
        Ok(true)
    }

    /// Creates or deletes the zone, or sets its target.
    fn apply_to_zone(
        &self,
        state: &str,
        arguments: &Arguments,
        system: &System,
    ) -> Result<Outcome> {
        let Some(name) = &self.name else {
            return Err(ModuleError::new("no setting and no zone specified"));
        };
        let is_wanted = matches!(state, "present" | "enabled");
        let target = arguments.text("target");
        if !arguments.flag("permanent") {
            let message = "Zone operations must be permanent. Make sure you didn't set the 'permanent' flag to 'false' or \
                           the 'immediate' flag to 'true'.";
            return Err(ModuleError::new(message));
        }
        let permanent = Configuration::Permanent;
        // The commands for the list of zones do not accept `--zone`.
        let all_zones = Self { name: None, is_running: self.is_running };
        if let Some(target) = target {
            let wanted = if is_wanted { target } else { "default".to_owned() };
            let existing = system.query(&self.command(permanent).args(["--get-target"]))?.text();
            let changed = existing.trim() != wanted;
            if changed {
                system.run_change(
                    &self.command(permanent).args([format!("--set-target={wanted}")]),
                )?;
            }
            let message = format!("Set zone {name} target to {wanted}");
            return Ok(Outcome::new(changed).with("msg", message));
        }
        let zones = system.query(&all_zones.command(permanent).args(["--get-zones"]))?.text();
        let exists = zones.split_whitespace().any(|zone| zone == name);
        if exists != is_wanted {
            let verb = if is_wanted { "new" } else { "delete" };
            system.run_change(
                &all_zones.command(permanent).args([format!("--{verb}-zone={name}")]),
            )?;
        }
        let verb = if is_wanted { "Added" } else { "Removed" };
        let message =
            if exists == is_wanted { String::new() } else { format!("{verb} zone {name}") };
        Ok(Outcome::new(exists != is_wanted).with("msg", message))
    }
}
