//! Validates definitions with Marathon's rules and messages.

mod health;
mod network;
mod stored;

pub use stored::StoredApps;

use super::{
    AppDefinition, ContainerKind, EnvValue, Problems, ReadinessCheck, ResourceLimit,
    ResourceLimits, Volume, persistent, policy,
};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum size of a definition, in bytes, so that it fits into a record of the key-value store.
pub const MAX_BYTES: usize = 128 * 1024;
const MAX_PORTS: usize = 1000;
const ZERO_CHARACTER: &str =
    "a command, an argument or a variable must not contain a zero character";

type Check = fn(&AppDefinition, &mut Problems);

/// Each check, with the fields of a request whose values it must know: with their defaults instead,
/// it could report a problem that the app does not have.
const CHECKS: &[(Check, &[&str])] = &[
    (check_command, &["cmd", "args", "container", "containers", "executor"]),
    (check_user, &["container"]),
    (check_texts, &[]),
    (check_secret_variables, &["secrets"]),
    (check_resources, &[]),
    (check_limits, &["cpus", "mem"]),
    (check_ports, &[]),
    (super::ScalingPolicy::check, &["id", "labels", "ports", "portDefinitions", "container"]),
    (network::check, &["container", "networks", "ipAddress"]),
    (check_container, &["container", "secrets"]),
    (
        health::check,
        &["healthChecks", "ports", "portDefinitions", "container", "networks", "ipAddress"],
    ),
    (
        ReadinessCheck::validate_all,
        &["readinessChecks", "ports", "portDefinitions", "container", "networks", "ipAddress"],
    ),
    (policy::validate, &[]),
    (super::start_check::validate, &[]),
    (persistent::check, &["container", "upgradeStrategy", "unreachableStrategy"]),
    (super::external::check, &["container", "instances", "upgradeStrategy"]),
    (check_roles, &[]),
    (check_timing, &[]),
    (check_size, &[]),
];

/// Validates a complete app.
pub fn definition(app: &AppDefinition) -> Problems {
    known_fields(app, |_| true)
}

/// Validates an app in which some fields have their defaults, since their values are unknown.
pub fn known_fields(app: &AppDefinition, is_known: impl Fn(&str) -> bool) -> Problems {
    let mut problems = Problems::default();
    for (check, fields) in CHECKS {
        if fields.iter().all(|field| is_known(field)) {
            check(app, &mut problems);
        }
    }
    problems
}

/// Validates the container with its volumes.
fn check_container(app: &AppDefinition, problems: &mut Problems) {
    let Some(container) = &app.container else { return };
    if container.kind == ContainerKind::Docker && container.docker.is_none() {
        problems.add("/container/docker", "not defined");
    }
    let pull_config = container.docker.as_ref().and_then(|docker| docker.pull_config.as_ref());
    if pull_config.is_some_and(|config| !app.secrets.contains_key(&config.secret)) {
        let message = "pullConfig.secret must refer to an existing secret";
        problems.add("/container/docker/pullConfig", message);
    }
    for (index, volume) in container.volumes.iter().enumerate() {
        let path = format!("/container/volumes({index})");
        if let Volume::Secret { secret, .. } = volume
            && !app.secrets.contains_key(secret)
        {
            problems.add(&path, "volume.secret must refer to an existing secret");
        }
        if volume.container_path().split('/').any(|part| part == "..") {
            problems.add(&format!("{path}/containerPath"), "must not contain '..'");
        }
    }
}

fn check_command(app: &AppDefinition, problems: &mut Problems) {
    // An image may have a default command.
    let commands = usize::from(app.cmd.is_some()) + usize::from(!app.args.is_empty());
    if commands > 1 || commands == 0 && !app.needs_image() {
        problems.add(
            "/",
            "AppDefinition must either contain one of 'cmd' or 'args', and/or a 'container'.",
        );
    }
}

fn check_user(app: &AppDefinition, problems: &mut Problems) {
    user(app.user.as_deref(), app.needs_image(), problems);
}

pub fn user(user: Option<&str>, has_image: bool, problems: &mut Problems) {
    // With an image, `user` may also name a group: `1000:1000`.
    let is_invalid = |c: char| matches!(c, '\0' | '/') || c == ':' && !has_image;
    if user.is_some_and(|user| user.is_empty() || user.contains(is_invalid)) {
        problems.add("/user", "is not a valid user name");
    }
}

/// Validates the texts from which a process is started.
fn check_texts(app: &AppDefinition, problems: &mut Problems) {
    if app.cmd.as_deref().is_some_and(|cmd| cmd.trim().is_empty()) {
        problems.add("/cmd", "must not be an empty string");
    }
    variables(&app.env, "/env", problems);
    if app.args.iter().chain(&app.cmd).any(|text| text.contains('\0')) {
        problems.add("/", ZERO_CHARACTER);
    }
}

pub fn variables(env: &BTreeMap<String, EnvValue>, path: &str, problems: &mut Problems) {
    for name in env.keys().filter(|n| n.is_empty() || n.contains(['=', '\0'])) {
        problems.add(&format!("{path}/{name}"), "is not a valid variable name");
    }
    if env.values().filter_map(EnvValue::text).any(|text| text.contains('\0')) {
        problems.add("/", ZERO_CHARACTER);
    }
}

fn check_secret_variables(app: &AppDefinition, problems: &mut Problems) {
    secret_variables(&app.env, "/env", app, problems);
}

/// Checks that the variables `env` refer to secrets of `app`.
pub fn secret_variables(
    env: &BTreeMap<String, EnvValue>,
    path: &str,
    app: &AppDefinition,
    problems: &mut Problems,
) {
    for (name, value) in env {
        if let EnvValue::Secret { secret } = value
            && !app.secrets.contains_key(secret)
        {
            problems.add(&format!("{path}/{name}/secret"), "references an undefined secret");
        }
    }
}

fn check_resources(app: &AppDefinition, problems: &mut Problems) {
    let amounts = [("/cpus", app.cpus, 0.001), ("/mem", app.mem, 0.0), ("/disk", app.disk, 0.0)];
    for (path, amount, min) in amounts {
        if !(min..=1e9).contains(&amount) {
            problems.add(path, format!("must be from {min} to 1000000000"));
        }
    }
}

fn check_limits(app: &AppDefinition, problems: &mut Problems) {
    limits(app.resource_limits, app.cpus, app.mem, problems);
}

pub fn limits(limits: Option<ResourceLimits>, cpus: f64, mem: f64, problems: &mut Problems) {
    let limits = limits.unwrap_or_default();
    for (name, reserved, limit) in [("cpus", cpus, limits.cpus), ("mem", mem, limits.mem)] {
        let amount = limit.and_then(ResourceLimit::amount);
        if amount.is_some_and(|amount| !(reserved..=1e9).contains(&amount)) {
            problems.add(
                &format!("/resourceLimits/{name}"),
                format!("must be from '{name}' to 1000000000"),
            );
        }
    }
}

fn check_ports(app: &AppDefinition, problems: &mut Problems) {
    let mut numbers = BTreeSet::new();
    let mut names = BTreeSet::new();
    for definition in &app.port_definitions {
        if definition.port != 0 && !numbers.insert(definition.port) {
            problems.add("/portDefinitions", "Ports must be unique.");
        }
        if definition.name.as_ref().is_some_and(|name| !names.insert(name)) {
            problems.add("/portDefinitions", "Port names must be unique.");
        }
    }
    if app.port_definitions.len() > MAX_PORTS {
        let message = format!("must not have more than {MAX_PORTS} elements");
        problems.add("/portDefinitions", message);
    }
}

fn check_roles(app: &AppDefinition, problems: &mut Problems) {
    let is_valid = |role: &String| {
        let is_invalid = |c: char| c.is_whitespace() || c.is_control() || c == '/';
        !matches!(role.as_str(), "" | "." | "..")
            && !role.starts_with('-')
            && !role.contains(is_invalid)
    };
    if !app.accepted_resource_roles.iter().all(is_valid) {
        problems.add("/acceptedResourceRoles", "contains an invalid role name");
    }
}

fn check_timing(app: &AppDefinition, problems: &mut Problems) {
    if !(1.0..=1e6).contains(&app.backoff_factor) {
        problems.add("/backoffFactor", "must be from 1 to 1000000");
    }
    let strategy = &app.upgrade_strategy;
    for (name, share) in [
        ("minimumHealthCapacity", strategy.minimum_health_capacity),
        ("maximumOverCapacity", strategy.maximum_over_capacity),
    ] {
        if share < 0.0 {
            problems.add(&format!("/upgradeStrategy/{name}"), "is less than 0");
        }
        if share > 1.0 {
            problems.add(&format!("/upgradeStrategy/{name}"), "is greater than 1");
        }
    }
}

fn check_size(app: &AppDefinition, problems: &mut Problems) {
    let bytes = app.size();
    if bytes > MAX_BYTES {
        problems.add("/", format!("is {bytes} bytes long; the limit is {MAX_BYTES}"));
    }
}
