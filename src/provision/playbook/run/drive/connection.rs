//! Calls that the operator's machine makes: modules, and `reboot` and `wait_for_connection` with Ansible's results and
//! messages.

use super::Hosts;
use crate::run::{Answer, Target, Unreachable};
use mesoform_backoff::Backoff;
use mesoform_modules::{Become, Call, FETCH_MODULE, text_of};
use serde_json::{Map, Value, json};
use std::thread::sleep;
use std::time::{Duration, Instant};

type Fields = Map<String, Value>;

/// The kernel creates a new id at each boot.
const BOOT_ID_COMMAND: &str = "cat /proc/sys/kernel/random/boot_id";
/// Maximum pause between attempts to connect to a host that reboots.
const MAX_PAUSE: Duration = Duration::from_secs(12);

/// Runs a module, or an action that concerns the connection, as `user`.
pub fn call_on(hosts: &dyn Hosts, target: &Target, call: &Call, user: Option<Become>) -> Answer {
    let action = Action { hosts, target, user, arguments: &call.arguments };
    let result = match (call.module.as_str(), target.is_local) {
        ("reboot", false) => action.reboot(),
        ("reboot", true) => {
            let cause = "Running reboot with local connection would reboot the control node.";
            failed(cause, json!({ "elapsed": 0, "rebooted": false }))
        }
        ("wait_for_connection", false) => action.wait_for_connection(),
        ("wait_for_connection", true) => {
            let delay = action.seconds("delay", 0);
            sleep(delay);
            fields(json!({ "changed": false, "elapsed": delay.as_secs() }))
        }
        ("reset_connection", _) => {
            hosts.disconnect(target);
            Fields::new()
        }
        _ => match hosts.call(target, call.clone(), action.user) {
            Ok(result) => without_reserved_fields(result, call),
            Err(Unreachable(cause)) => {
                return Answer::Unreachable(format!("{}: {cause}", target.host));
            }
        },
    };
    Answer::Value(Value::Object(result))
}

/// Hosts may not set internal fields, or name other files of the operator's machine.
fn without_reserved_fields(mut result: Fields, call: &Call) -> Fields {
    crate::run::secrets::take(&mut result);
    result.retain(|name, _| !name.starts_with("_ansible_"));
    if call.module == FETCH_MODULE && result.contains_key("dest") {
        result.insert("dest".to_owned(), call.arguments.get("dest").cloned().unwrap_or_default());
    }
    result
}

struct Action<'a> {
    hosts: &'a dyn Hosts,
    target: &'a Target,
    user: Option<Become>,
    arguments: &'a Fields,
}

impl Action<'_> {
    fn reboot(&self) -> Fields {
        let old_boot_id = match self.output(BOOT_ID_COMMAND) {
            Ok(id) => id,
            Err(cause) => return failed(&cause, json!({ "rebooted": false })),
        };
        let line = self.text("reboot_command").unwrap_or_else(|| {
            // As in Ansible, the delay is rounded down to minutes. Alpine has no `shutdown`.
            let minutes = self.seconds("pre_reboot_delay", 0).as_secs() / 60;
            let message = self.text("msg");
            let message = message.unwrap_or_else(|| "Reboot initiated by Ansible".to_owned());
            let message = message.replace('\'', r"'\''");
            format!(
                "if command -v shutdown; then shutdown -r {minutes} '{message}'; else reboot; fi"
            )
        });
        // The connection may end before the result arrives.
        if let Ok(result) = self.shell(&line)
            && result.get("rc").and_then(Value::as_i64) != Some(0)
        {
            let cause = format!("Reboot command failed. Error was {}", cause_of(&result));
            return failed(&cause, json!({ "rebooted": false }));
        }
        let start = Instant::now();
        sleep(self.seconds("post_reboot_delay", 0));
        let limit = self.seconds("reboot_timeout", 600);
        let is_new = |id: &String| !id.is_empty() && *id != old_boot_id;
        let pauses = (Duration::from_secs(1), MAX_PAUSE);
        let boot = retry(limit, pauses, "last boot time check", || {
            self.hosts.disconnect(self.target);
            let id = self.output(BOOT_ID_COMMAND)?;
            is_new(&id).then_some(()).ok_or_else(|| "boot time has not changed".to_owned())
        });
        let test = self.text("test_command").unwrap_or_else(|| "whoami".to_owned());
        let tested = boot.and_then(|()| {
            retry(limit, pauses, "post-reboot test command", || {
                let tested = self.output(&test);
                // The host may have rebooted once more.
                tested.map(drop).inspect_err(|_| self.hosts.disconnect(self.target))
            })
        });
        let elapsed = start.elapsed().as_secs();
        match tested {
            Ok(()) => fields(json!({ "changed": true, "rebooted": true, "elapsed": elapsed })),
            Err(cause) => failed(&cause, json!({ "rebooted": true, "elapsed": elapsed })),
        }
    }

    fn wait_for_connection(&self) -> Fields {
        let start = Instant::now();
        sleep(self.seconds("delay", 0));
        let ping = || {
            let call = Call { module: "ping".to_owned(), ..Call::default() };
            let answer = self.hosts.call(self.target, call, self.user.clone());
            answer.map(drop).map_err(|Unreachable(cause)| cause)
        };
        let (limit, pause) = (self.seconds("timeout", 600), self.seconds("sleep", 1));
        let reached = retry(limit, (pause, pause), "ping module test", || {
            ping().inspect_err(|_| self.hosts.disconnect(self.target))
        });
        let elapsed = start.elapsed().as_secs();
        match reached {
            Ok(()) => fields(json!({ "changed": false, "elapsed": elapsed })),
            Err(cause) => failed(&cause, json!({ "elapsed": elapsed })),
        }
    }

    /// Runs a shell command, and returns its stdout.
    fn output(&self, line: &str) -> Result<String, String> {
        let result = self.shell(line).map_err(|Unreachable(cause)| cause)?;
        match result.get("rc").and_then(Value::as_i64) {
            Some(0) => Ok(result.get("stdout").map(text_of).unwrap_or_default()),
            _ => Err(cause_of(&result)),
        }
    }

    fn shell(&self, line: &str) -> Result<Fields, Unreachable> {
        let arguments = Map::from_iter([(crate::words::RAW.to_owned(), json!(line))]);
        let call = Call { module: "shell".to_owned(), arguments, ..Call::default() };
        self.hosts.call(self.target, call, self.user.clone())
    }

    fn text(&self, name: &str) -> Option<String> {
        self.arguments.get(name).map(text_of).filter(|text| !text.is_empty())
    }

    fn seconds(&self, name: &str, default: u64) -> Duration {
        // Old versions have names such as `reboot_timeout_sec`.
        let text = self.text(name).or_else(|| self.text(&format!("{name}_sec")));
        Duration::from_secs(text.and_then(|text| text.trim().parse().ok()).unwrap_or(default))
    }
}

/// Retries `attempt` until it succeeds or `limit` has passed. The backoff doubles from `pause` up to `longest`.
fn retry(
    limit: Duration,
    (pause, longest): (Duration, Duration),
    name: &str,
    attempt: impl Fn() -> Result<(), String>,
) -> Result<(), String> {
    let (start, mut backoff) = (Instant::now(), Backoff::new(pause, longest.max(pause)));
    loop {
        let Err(cause) = attempt() else { return Ok(()) };
        let left = limit.saturating_sub(start.elapsed());
        if left.is_zero() {
            let limit = limit.as_secs();
            return Err(format!("Timed out waiting for {name} (timeout={limit}): {cause}"));
        }
        sleep(backoff.next_pause().min(left));
    }
}

fn cause_of(result: &Fields) -> String {
    let parts = ["stdout", "stderr"].map(|name| result.get(name).map(text_of).unwrap_or_default());
    let output = parts.join(", ");
    match output.trim_matches([',', ' ']) {
        "" => result.get("msg").map(text_of).unwrap_or_default(),
        output => output.to_owned(),
    }
}

fn failed(cause: &str, more: Value) -> Fields {
    let mut result = fields(json!({ "changed": false, "failed": true, "msg": cause }));
    result.extend(fields(more));
    result
}

fn fields(value: Value) -> Fields {
    match value {
        Value::Object(fields) => fields,
        _ => Fields::new(),
    }
}
