use crate::model::{AppDefinition, AssignedPort, ContainerKind, Instance};
use crate::secrets::AppSecrets;
use std::collections::BTreeMap;

/// A label whose variable name or value has at least this many bytes does not become a variable, as
/// in Marathon.
const MAX_LABEL_VALUE: usize = 512;
const LABEL_PREFIX: &str = "MARATHON_APP_LABEL_";

/// The environment of an instance's task. The app's own variables take precedence. `MESOS_TASK_ID`
/// is set here; the agent adds the other variables with the prefix `MESOS_`.
/// # Errors
/// A secret cannot be read.
pub fn environment(
    app: &AppDefinition,
    instance: &Instance,
    secrets: AppSecrets<'_>,
) -> Result<BTreeMap<String, String>, String> {
    let mut env = app_variables(app, instance);
    env.extend(labels(&app.labels));
    env.extend(ports(&app.assigned_ports(instance)));
    env.extend(
        instance.index.map(|index| ("MESOFORM_INSTANCE_INDEX".to_owned(), index.to_string())),
    );
    env.insert("HOST".to_owned(), instance.host.clone());
    for (name, value) in &app.env {
        env.insert(name.clone(), secrets.value(value)?);
    }
    if app.is_plain() {
        env.retain(|name, _| {
            app.env.contains_key(name)
                || ["MESOS_TASK_ID", "MESOFORM_INSTANCE_INDEX"].contains(&name.as_str())
        });
    } else if app.id.is_job_run() {
        // As in Chronos, a job cannot override these.
        env.retain(|name, _| app.env.contains_key(name));
        env.insert("HOST".to_owned(), instance.host.clone());
        env.extend(
            ["mesos_task_id", "MESOS_TASK_ID"].map(|it| (it.to_owned(), instance.task_id())),
        );
    }
    Ok(env)
}

/// `MESOS_TASK_ID`, and the variables of Marathon that describe the app.
fn app_variables(app: &AppDefinition, instance: &Instance) -> BTreeMap<String, String> {
    // `{:?}` always prints a decimal point, as Marathon does.
    let pairs = [
        ("MESOS_TASK_ID", instance.task_id()),
        ("MARATHON_APP_ID", app.id.to_string()),
        ("MARATHON_APP_VERSION", app.version.to_string()),
        ("MARATHON_APP_RESOURCE_CPUS", format!("{:?}", app.cpus)),
        ("MARATHON_APP_RESOURCE_MEM", format!("{:?}", app.mem)),
        ("MARATHON_APP_RESOURCE_DISK", format!("{:?}", app.disk)),
        ("MARATHON_APP_RESOURCE_GPUS", "0".to_owned()),
        ("MARATHON_APP_ENFORCE_GROUP_ROLE", "FALSE".to_owned()),
    ];
    let container = app.container.as_ref().filter(|c| c.kind == ContainerKind::Docker);
    let image = container.and_then(|container| container.docker.as_ref());
    let image = image.map(|docker| ("MARATHON_APP_DOCKER_IMAGE", docker.image.clone()));
    pairs.into_iter().chain(image).map(|(name, value)| (name.to_owned(), value)).collect()
}

/// `MARATHON_APP_LABELS` with the names of the labels, and a variable for each label.
pub fn labels(labels: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let short = labels.iter().filter(|(name, value)| {
        name.len() < MAX_LABEL_VALUE - LABEL_PREFIX.len() && value.len() < MAX_LABEL_VALUE
    });
    let valid: BTreeMap<String, &String> = short.map(|(name, v)| (escape(name), v)).collect();
    let names: Vec<&str> = valid.keys().map(String::as_str).collect();
    let mut env = BTreeMap::from([("MARATHON_APP_LABELS".to_owned(), names.join(" "))]);
    env.extend(valid.iter().map(|(name, v)| (format!("{LABEL_PREFIX}{name}"), (*v).clone())));
    env
}

/// Replaces each sequence of invalid characters by one underscore.
pub fn escape(name: &str) -> String {
    let mut escaped = String::with_capacity(name.len());
    let mut follows_invalid = false;
    for c in name.chars() {
        let is_allowed = c.is_ascii_alphanumeric() || c == '_';
        if is_allowed {
            escaped.push(c.to_ascii_uppercase());
        } else if !follows_invalid {
            escaped.push('_');
        }
        follows_invalid = !is_allowed;
    }
    escaped
}

/// `PORT`, `PORT0`…, `PORTS`, `PORT_<number>`, `PORT_<NAME>`: the ports on the host, or in the
/// container if there is no host port.
fn ports(ports: &[AssignedPort<'_>]) -> BTreeMap<String, String> {
    let mut env = BTreeMap::new();
    if ports.is_empty() {
        return env;
    }
    let mut listed = Vec::new();
    for (index, assigned) in ports.iter().enumerate() {
        let Some(number) = assigned.client_port() else { continue };
        let wanted = if assigned.port.requested == 0 { number } else { assigned.port.requested };
        env.insert(format!("PORT{index}"), number.to_string());
        env.insert(format!("PORT_{wanted}"), number.to_string());
        if let Some(name) = assigned.port.name {
            env.insert(format!("PORT_{}", name.to_uppercase()), number.to_string());
        }
        // Fixed container ports without a host port are not in `PORTS`, as in Marathon.
        if assigned.host.is_some() || assigned.port.requested == 0 {
            listed.push(number.to_string());
        }
    }
    env.extend(listed.first().map(|first| ("PORT".to_owned(), first.clone())));
    env.insert("PORTS".to_owned(), listed.join(","));
    env
}
