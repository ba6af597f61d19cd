use super::docker_container::DockerContainer;
use super::docker_engine::ENGINE_ARGUMENTS;
use super::docker_fields::SETTING_ARGUMENTS;
use crate::error::Result;
use crate::{Argument, Arguments, Module, Outcome, System};
use serde_json::{Value, json};

/// The container module of Ansible before 2.1. Translates its arguments and runs
/// [`DockerContainer`].
pub struct Docker;

/// Arguments that have another name in [`DockerContainer`].
const RENAMED: &[(&str, &str)] = &[
    ("cap_add", "capabilities"),
    ("cpu_set", "cpuset_cpus"),
    ("dns", "dns_servers"),
    ("extra_hosts", "etc_hosts"),
    ("memory_limit", "memory"),
    ("net", "network_mode"),
    ("pid", "pid_mode"),
    ("restart_policy_retry", "restart_retries"),
    ("signal", "kill_signal"),
    ("stdin_open", "interactive"),
];

const OWN_ARGUMENTS: &[Argument] = &[
    Argument::text("name").required(),
    Argument::text("image").required(),
    Argument::text("state").default("started").one_of(&[
        "absent",
        "killed",
        "present",
        "reloaded",
        "restarted",
        "running",
        "started",
        "stopped",
    ]),
    Argument::text("pull").one_of(&["always", "missing"]),
    // Ansible's module could start several identical containers; this module starts only one.
    Argument::text("count").one_of(&["1"]),
    Argument::flag("detach"),
    Argument::list("cap_add"),
    Argument::text("cpu_set"),
    Argument::list("dns"),
    Argument::map("extra_hosts"),
    Argument::text("memory_limit"),
    Argument::text("net"),
    Argument::text("pid"),
    Argument::integer("restart_policy_retry"),
    Argument::text("signal"),
    Argument::flag("stdin_open"),
];

impl Module for Docker {
    fn names(&self) -> &'static [&'static str] {
        &["docker"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        &[OWN_ARGUMENTS, SETTING_ARGUMENTS, ENGINE_ARGUMENTS]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let mut raw_arguments = arguments.explicit_values().clone();
        raw_arguments.shift_remove("count");
        for (old, new) in RENAMED {
            if let Some(value) = raw_arguments.shift_remove(*old) {
                raw_arguments.insert((*new).to_owned(), value);
            }
        }
        let wanted = arguments.value("state");
        let state = match wanted.as_str() {
            "killed" => "stopped",
            "reloaded" | "restarted" | "running" => "started",
            state => state,
        };
        raw_arguments.insert("state".to_owned(), state.into());
        raw_arguments.insert("force_kill".to_owned(), (wanted == "killed").into());
        raw_arguments.insert("restart".to_owned(), (wanted == "restarted").into());
        if wanted != "reloaded" {
            // Only `reloaded` replaces a container that has other settings than the task.
            raw_arguments.insert("comparisons".to_owned(), json!({ "*": "ignore" }));
        }
        let arguments = Arguments::new(&DockerContainer, raw_arguments, &system.home)?;
        let outcome = DockerContainer.run(&arguments, system)?;
        let containers: Vec<Value> = outcome.fields.get("container").cloned().into_iter().collect();
        Ok(outcome.with("ansible_facts", json!({ "docker_containers": containers })))
    }
}
