use super::docker_engine::{ENGINE_ARGUMENTS, Engine, escaped};
use super::docker_values::{Compare, matches_wanted, with_text_values};
use crate::error::Result;
use crate::{Argument, Arguments, Module, Outcome, System, text_of};
use serde_json::{Map, Value, json};

/// Manages a Docker network. Recreates it if a setting differs.
pub struct DockerNetwork;

const NETWORK_ARGUMENTS: &[Argument] = &[
    Argument::text("name").required().aliases(&["network_name"]),
    Argument::text("state").default("present").one_of(&["present", "absent"]),
    Argument::text("driver").default("bridge"),
    Argument::map("driver_options"),
    Argument::list("connected").aliases(&["containers"]),
    Argument::flag("appends").aliases(&["incremental"]),
    Argument::flag("force"),
    Argument::text("ipam_driver"),
    Argument::map("ipam_driver_options"),
    Argument::any("ipam_config"),
    Argument::map("labels"),
    Argument::text("scope").one_of(&["local", "global", "swarm"]),
    Argument::flag("attachable"),
    Argument::flag("enable_ipv4"),
    Argument::flag("enable_ipv6"),
    Argument::flag("ingress"),
    Argument::flag("internal"),
];

impl Module for DockerNetwork {
    fn names(&self) -> &'static [&'static str] {
        &["docker_network"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        &[NETWORK_ARGUMENTS, ENGINE_ARGUMENTS]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let engine = Engine::new(arguments, system);
        let name = arguments.value("name");
        let path = format!("/networks/{}", escaped(&name));
        let mut existing = engine.get(&path)?;
        let is_wanted = arguments.value("state") == "present";
        let wanted = creation_body(&name, arguments);
        let is_same = |existing: &Value| matches_wanted(&wanted, existing, Compare::Contains);
        let mut connected = existing.as_ref().map(containers).unwrap_or_default();
        let mut outcome = Outcome::new(false);
        let is_kept =
            is_wanted && !arguments.flag("force") && existing.as_ref().is_none_or(is_same);
        // If the task does not set `connected`, a recreated network keeps the old network's
        // containers.
        let members = if arguments.has("connected") {
            arguments.list("connected")
        } else {
            connected.clone()
        };
        if existing.is_some() && !is_kept {
            for container in connected.drain(..) {
                disconnect(&engine, &path, &container)?;
            }
            engine.remove(&path)?;
            outcome.changed = true;
            existing = None;
        }
        if !is_wanted {
            return Ok(outcome);
        }
        if existing.is_none() {
            engine.run_change("POST", "/networks/create", Some(&wanted))?;
            outcome.changed = true;
        }
        for container in members.iter().filter(|name| !connected.contains(name)) {
            // As in Ansible, missing containers are ignored.
            if engine.container(container)?.is_some() {
                let body = json!({ "Container": container });
                engine.run_change("POST", &format!("{path}/connect"), Some(&body))?;
                outcome.changed = true;
            }
        }
        let extra = connected.iter().filter(|name| !members.contains(name));
        for container in extra.filter(|_| !arguments.flag("appends")) {
            disconnect(&engine, &path, container)?;
            outcome.changed = true;
        }
        Ok(outcome.with("network", engine.get(&path)?))
    }
}

/// The body of the request that creates a network. The engine describes an existing network with
/// the same fields, so the two can be compared.
fn creation_body(name: &str, arguments: &Arguments) -> Value {
    let mut wanted = json!({ "Name": name, "Driver": arguments.value("driver") });
    for (argument, field) in [
        ("attachable", "Attachable"),
        ("enable_ipv4", "EnableIPv4"),
        ("enable_ipv6", "EnableIPv6"),
        ("ingress", "Ingress"),
        ("internal", "Internal"),
    ] {
        if let Some(on) = arguments.optional_flag(argument) {
            wanted[field] = on.into();
        }
    }
    for (argument, field) in [("driver_options", "Options"), ("labels", "Labels")] {
        if let Some(options) = arguments.map(argument) {
            wanted[field] = with_text_values(options).into();
        }
    }
    if let Some(scope) = arguments.text("scope") {
        wanted["Scope"] = scope.into();
    }
    if let Some(driver) = arguments.text("ipam_driver") {
        wanted["IPAM"]["Driver"] = driver.into();
    }
    if let Some(options) = arguments.map("ipam_driver_options") {
        wanted["IPAM"]["Options"] = with_text_values(options).into();
    }
    if let Some(Value::Array(pools)) = arguments.any("ipam_config") {
        wanted["IPAM"]["Config"] = pools.iter().map(address_pool).collect();
    }
    wanted
}

fn address_pool(pool: &Value) -> Value {
    let fields = [
        ("subnet", "Subnet"),
        ("iprange", "IPRange"),
        ("gateway", "Gateway"),
        ("aux_addresses", "AuxiliaryAddresses"),
    ];
    let value_of = |name: &str| pool.get(name).filter(|value| !value.is_null()).cloned();
    let fields =
        fields.iter().filter_map(|(name, field)| Some(((*field).to_owned(), value_of(name)?)));
    fields.collect::<Map<String, Value>>().into()
}

fn containers(network: &Value) -> Vec<String> {
    let containers = network["Containers"].as_object().into_iter().flat_map(Map::values);
    containers.map(|container| text_of(&container["Name"])).collect()
}

fn disconnect(engine: &Engine, network: &str, container: &str) -> Result<()> {
    let body = json!({ "Container": container, "Force": true });
    engine.run_change("POST", &format!("{network}/disconnect"), Some(&body)).map(drop)
}

/// Manages a Docker volume.
pub struct DockerVolume;

const VOLUME_ARGUMENTS: &[Argument] = &[
    Argument::text("volume_name").required().aliases(&["name"]),
    Argument::text("state").default("present").one_of(&["present", "absent"]),
    Argument::text("driver").default("local"),
    Argument::map("driver_options"),
    Argument::map("labels"),
    // In older playbooks, `force: yes` means `recreate: options-changed`.
    Argument::flag("force"),
    Argument::text("recreate").default("never").one_of(&["always", "never", "options-changed"]),
];

impl Module for DockerVolume {
    fn names(&self) -> &'static [&'static str] {
        &["docker_volume"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        &[VOLUME_ARGUMENTS, ENGINE_ARGUMENTS]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let engine = Engine::new(arguments, system);
        let name = arguments.value("volume_name");
        let path = format!("/volumes/{}", escaped(&name));
        let existing = engine.get(&path)?;
        let is_wanted = arguments.value("state") == "present";
        let options = with_text_values(arguments.map("driver_options").unwrap_or_default());
        let labels = with_text_values(arguments.map("labels").unwrap_or_default());
        let driver = arguments.value("driver");
        let differs = |existing: &Value| {
            let wanted = json!({ "Driver": driver, "Options": options, "Labels": labels });
            !matches_wanted(&wanted, existing, Compare::Contains)
        };
        let is_replaced = match arguments.value("recreate").as_str() {
            "always" => true,
            "never" if !arguments.flag("force") => false,
            _ => existing.as_ref().is_some_and(differs),
        };
        let mut outcome = Outcome::new(false);
        let is_removed = existing.is_some() && (!is_wanted || is_replaced);
        if is_removed {
            engine.remove(&path)?;
            outcome.changed = true;
        }
        if !is_wanted {
            return Ok(outcome);
        }
        if existing.is_none() || is_removed {
            let body = json!({
                "Name": name, "Driver": driver, "DriverOpts": options, "Labels": labels,
            });
            engine.run_change("POST", "/volumes/create", Some(&body))?;
            outcome.changed = true;
        }
        Ok(outcome.with("volume", engine.get(&path)?))
    }
}
