//! The settings that depend on the command of a task: program, environment, user and resources.

use super::TaskDefaults;
use crate::core::{Launch, Task, TaskKey};
use crate::executor::{Program, TaskFile};
use crate::launcher::{LaunchSettings, amount};
use crate::paths::AgentPaths;
use mesoform_fetch::Proxies;
use mesoform_mesos::{AgentId, CommandInfo, TaskInfo};
use std::collections::BTreeMap;

/// The default PATH, if neither the task nor the agent has one.
pub(super) const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// The executor's settings. The core has already rejected tasks without a command.
pub fn task_file(
    key: &TaskKey,
    task: &Task,
    agent: Option<&AgentId>,
    paths: &AgentPaths,
    defaults: &TaskDefaults,
) -> TaskFile {
    let command = task.info().command.clone().unwrap_or_default();
    // Use the task's own grace period, since there is no kill request that could override it.
    let grace = task.grace(None).as_millis();
    TaskFile {
        format: TaskFile::format_of(None),
        task: key.task.clone(),
        program: program(&command),
        environment: environment(key, &command, agent, paths, defaults),
        sandbox: paths.sandbox(key),
        socket: paths.socket(key),
        user: user(&command, &task.launch, defaults),
        grace_ms: u64::try_from(grace).unwrap_or(u64::MAX),
        log_bytes: defaults.log_bytes,
        uris: command.uris.clone(),
        fetch_cache: None,
        proxies: if command.uris.is_empty() {
            Proxies::default()
        } else {
            defaults.proxies.clone()
        },
        health_check: task.info().health_check.clone(),
        volumes: None,
        container: None,
    }
}

pub fn launch_settings(key: &TaskKey, task: &Task, paths: &AgentPaths) -> LaunchSettings {
    let TaskInfo { resources, limits, .. } = task.info();
    // A limit without an amount stands for unlimited memory.
    let mem =
        limits.get("mem").map_or_else(|| Some(amount(resources, "mem")), |limit| limit.amount());
    LaunchSettings {
        short_name: key.short_name(),
        dir: paths.task(key),
        cpus: amount(resources, "cpus"),
        cpu_limit: limits.get("cpus").and_then(|limit| limit.amount()),
        mem: mem.unwrap_or(0.0),
        grace: task.grace(None),
        binds: Vec::new(),
        needs_engine: false,
        hides_agent_files: true,
    }
}

/// The variable with the path of mesoform on the host.
pub(super) const EXECUTABLE: &str = "MESOFORM_EXECUTABLE";

pub(super) fn program(command: &CommandInfo) -> Program {
    let value = command.value.clone().unwrap_or_default();
    if command.is_shell() {
        return Program::Shell(value);
    }
    let first = command.arguments.first().cloned().unwrap_or_default();
    let path = if value.is_empty() { first } else { value };
    Program::Argv { path, arguments: command.arguments.clone() }
}

fn environment(
    key: &TaskKey,
    command: &CommandInfo,
    agent: Option<&AgentId>,
    paths: &AgentPaths,
    defaults: &TaskDefaults,
) -> BTreeMap<String, String> {
    let path = defaults.path.clone().unwrap_or_else(|| PATH.to_owned());
    let mut environment = BTreeMap::from([("PATH".to_owned(), path)]);
    environment.extend(defaults.executable.clone().map(|path| (EXECUTABLE.to_owned(), path)));
    let variables = command.environment.iter().flat_map(|e| &e.variables);
    let usable = variables.filter(|v| !v.name.is_empty() && !v.name.contains('='));
    environment.extend(usable.map(|v| (v.name.clone(), v.value.clone().unwrap_or_default())));
    let sandbox = paths.sandbox(key).display().to_string();
    let agent = agent.map_or_else(String::new, |id| id.value.clone());
    let mesos_variables = [
        ("MESOS_SANDBOX", sandbox.clone()),
        ("MESOS_DIRECTORY", sandbox),
        ("MESOS_TASK_ID", key.task.clone()),
        ("MESOS_EXECUTOR_ID", key.task.clone()),
        ("MESOS_FRAMEWORK_ID", key.framework.clone()),
        ("MESOS_AGENT_ID", agent.clone()),
        ("MESOS_SLAVE_ID", agent),
    ];
    environment.extend(mesos_variables.map(|(name, value)| (name.to_owned(), value)));
    environment
}

/// The user of the task: the one in the task's command, or else the framework's user, or else the
/// agent's default user. The user in the command must exist. The two fallbacks only apply if the
/// agent runs as root.
fn user(command: &CommandInfo, launch: &Launch, defaults: &TaskDefaults) -> Option<String> {
    let task_user = command.user.clone().filter(|user| !user.is_empty());
    if task_user.is_some() || !defaults.is_root {
        return task_user;
    }
    let framework = Some(launch.framework.user.clone()).filter(|user| !user.is_empty());
    framework.or_else(|| defaults.task_user.clone())
}
