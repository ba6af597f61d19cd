use super::Module;
use super::shutdown::{Shutdown, ShutdownMode};
use crate::fields::{Fields, wrong_type};
use crate::host::HostReader;
use crate::yaml::Value;
use crate::{Action, Result};

/// Switches the host off or restarts it after all other modules.
struct PowerState(Shutdown);

pub fn read(fields: &mut Fields<'_>) -> Option<Box<dyn Module>> {
    let node = fields.node("power_state")?;
    let mut section = Fields::of(node, "power_state", fields.errors)?;
    let wanted = section.required("mode");
    let mode = ShutdownMode::ALL.into_iter().find(|mode| Some(mode.as_str()) == wanted.as_deref());
    if let (Some(wanted), None) = (&wanted, mode) {
        let cause = format!("power_state: the mode {wanted:?} is unknown");
        section.errors.add(section.line, cause, "use poweroff, reboot or halt");
    }
    let delay = delay(&mut section);
    let message = section.text("message");
    let timeout = section.node("timeout").map_or(Some(30), |node| match &node.value {
        Value::Int(seconds, _) => u32::try_from(*seconds).ok(),
        Value::Float(seconds) if (0.0..86_400.0).contains(seconds) => Some(seconds.ceil() as u32),
        _ => node.scalar_text().and_then(|word| word.trim().parse().ok()),
    });
    if timeout.is_none() {
        section.errors.add(
            section.line,
            "power_state: the timeout is not a number of seconds",
            "correct it",
        );
    }
    let (is_enabled, condition) = condition(&mut section);
    section.finish();
    let shutdown = Shutdown { mode: mode?, delay: delay?, message, timeout: timeout?, condition };
    is_enabled.then(|| Box::new(PowerState(shutdown)) as Box<dyn Module>)
}

/// Returns the delay in minutes, or `Some(None)` for no delay. If the value is invalid, reports an
/// error and returns `None`.
fn delay(fields: &mut Fields<'_>) -> Option<Option<u32>> {
    let Some(node) = fields.node("delay") else { return Some(None) };
    let word = node.scalar_text().unwrap_or_default();
    let minutes = word.trim().trim_start_matches('+').parse::<u32>();
    match (word.as_str(), minutes) {
        ("now", _) => Some(None),
        (_, Ok(minutes)) => Some(Some(minutes)),
        _ => {
            wrong_type(fields.errors, node, "power_state: delay", "now, or a number of minutes");
            None
        }
    }
}

/// Returns whether the shutdown is enabled, and the shell command that must succeed first, if any.
fn condition(fields: &mut Fields<'_>) -> (bool, Option<String>) {
    let Some(node) = fields.node("condition") else { return (true, None) };
    match &node.value {
        Value::Bool(is_enabled) => (*is_enabled, None),
        Value::Text(command) => (true, Some(command.clone())),
        Value::List(args) => {
            let quoted = args.iter().filter_map(|word| word.scalar_text());
            let quoted = quoted.map(|word| format!("'{}'", word.replace('\'', r"'\''")));
            (true, Some(quoted.collect::<Vec<_>>().join(" ")))
        }
        _ => {
            wrong_type(fields.errors, node, "power_state: condition", "true, false or a command");
            (true, None)
        }
    }
}

impl Module for PowerState {
    fn name(&self) -> &'static str {
        "power_state_change"
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        let delay = self.0.delay;
        let when = delay.map_or_else(|| "now".to_owned(), |minutes| format!("in {minutes} min"));
        Ok(vec![self.0.action(reader, &when)?])
    }

    fn ends_run(&self) -> bool {
        true
    }
}
