use super::docker_config::{Config, comparison};
use super::docker_engine::{ENGINE_ARGUMENTS, Engine, escaped};
use super::docker_fields::SETTING_ARGUMENTS;
use super::docker_values::{Compare, matches_wanted};
use crate::error::Result;
use crate::{Argument, ArgumentKind, Arguments, Module, ModuleError, Outcome, Rule, System};
use crate::{text_of, to_bool};
use serde_json::{Map, Value, json};
use std::time::{Duration, Instant};

/// Manages a Docker container. Recreates it if its settings differ from the task's.
pub struct DockerContainer;

const CONTAINER_ARGUMENTS: &[Argument] = &[
    Argument::text("name").required(),
    Argument::text("state")
        .default("started")
        .one_of(&["absent", "present", "healthy", "started", "stopped"]),
    Argument::text("image"),
    Argument::text("pull").default("missing"),
    Argument::text("platform"),
    Argument::flag("recreate"),
    Argument::flag("restart"),
    Argument::flag("paused"),
    Argument::flag("detach").default("yes"),
    Argument::flag("cleanup"),
    // Ignored: with `detach: no`, the result always has the output.
    Argument::flag("output_logs"),
    Argument::flag("force_kill").aliases(&["forcekill"]),
    Argument::text("kill_signal"),
    Argument::flag("keep_volumes").default("yes"),
    Argument::any("networks"),
    Argument::flag("networks_cli_compatible").default("yes"),
    Argument::flag("purge_networks"),
    Argument::map("comparisons"),
    Argument::flag("ignore_image"),
    // Ignored: settings are compared with the image that the container has.
    Argument::text("image_comparison").ignored().one_of(&["desired-image", "current-image"]),
    Argument::text("image_label_mismatch").one_of(&["ignore", "fail"]),
    Argument::text("image_name_mismatch").default("recreate").one_of(&["ignore", "recreate"]),
    // Ignored: check mode predicts a pull only if the image is missing.
    Argument::text("pull_check_mode_behavior").ignored().one_of(&["image_not_present", "always"]),
    Argument::new("removal_wait_timeout", ArgumentKind::Number).default("60"),
    Argument::new("healthy_wait_timeout", ArgumentKind::Number).default("300"),
    Argument::text("container_default_behavior").one_of(&["compatibility", "no_defaults"]),
    // Ignored: each item of a list is one word of the command.
    Argument::text("command_handling").ignored().one_of(&["compatibility", "correct"]),
];

impl Module for DockerContainer {
    fn names(&self) -> &'static [&'static str] {
        &["docker_container"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        &[CONTAINER_ARGUMENTS, SETTING_ARGUMENTS, ENGINE_ARGUMENTS]
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::RequiredIf("state", "present", &["image"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        // With these defaults, a container that is privileged is replaced, unless the task asks for that.
        let arguments = &arguments.with_flags_off(
            match arguments.value("container_default_behavior").as_str() {
                "compatibility" => &[
                    "auto_remove",
                    "init",
                    "interactive",
                    "paused",
                    "privileged",
                    "read_only",
                    "tty",
                ],
                _ => &[],
            },
        );
        let engine = Engine::new(arguments, system);
        let name = arguments.value("name");
        let mut task = Task { arguments, engine, is_check: system.check, changed: false };
        if arguments.value("state") == "absent" {
            if let Some(existing) = task.engine.container(&name)? {
                task.remove(&existing)?;
            }
            return Ok(Outcome::new(task.changed));
        }
        let Some(container) = task.create_or_update(&name)? else {
            return Ok(Outcome::new(task.changed));
        };
        task.set_state(&name, container)
    }
}

/// The state of one run of the module.
struct Task<'a> {
    arguments: &'a Arguments,
    engine: Engine,
    is_check: bool,
    changed: bool,
}

impl Task<'_> {
    fn run_change(&mut self, method: &str, path: &str, body: Option<&Value>) -> Result<Value> {
        self.changed = true;
        self.engine.run_change(method, path, body)
    }

    /// Creates, recreates or updates the container, and returns its `docker inspect` data. Returns
    /// `None` in check mode if the container would be created.
    fn create_or_update(&mut self, name: &str) -> Result<Option<Value>> {
        let arguments = self.arguments;
        let mut config = Config::new(arguments, &self.engine)?;
        let networks = self.networks()?;
        if let Some((first, _)) = networks
            .first()
            .filter(|_| arguments.flag("networks_cli_compatible") && !arguments.has("network_mode"))
        {
            config.set_network(first);
        }
        let existing = self.engine.container(name)?;
        let image = self.ensure_image()?;
        let mut is_new = existing.is_none();
        if let Some(existing) = &existing {
            let own_image = self.engine.image(&text_of(&existing["Image"]))?.unwrap_or_default();
            self.check_image_labels(image.as_ref().unwrap_or(&own_image))?;
            let (immutable, updatable) = config.differences(existing, &own_image);
            if !immutable.is_empty()
                || arguments.flag("recreate")
                || self.has_different_image(existing, image.as_ref())?
            {
                self.remove(existing)?;
                is_new = true;
            } else if !updatable.is_empty() {
                let id = text_of(&existing["Id"]);
                let update = config.update_body();
                self.run_change("POST", &format!("/containers/{id}/update"), Some(&update))?;
            }
        }
        if is_new {
            let current = existing.map(|existing| text_of(&existing["Config"]["Image"]));
            let image = arguments.text("image").or(current);
            let image = image.ok_or_else(|| {
                ModuleError::new("Cannot create container when image is not specified!")
            })?;
            self.create(name, &config.creation_body(&image), &networks)?;
            if self.is_check {
                return Ok(None);
            }
        }
        self.connect_networks(name, &networks)?;
        self.engine.container(name)
    }

    /// Returns the wanted image, and pulls it if necessary. Returns `None` if the task names no
    /// image, or in check mode if the image is missing.
    fn ensure_image(&mut self) -> Result<Option<Value>> {
        let Some(name) = self.arguments.text("image") else { return Ok(None) };
        let existing = self.engine.image(&name)?;
        let pull = self.arguments.value("pull");
        let pull = match to_bool(&Value::from(pull.as_str())) {
            Some(true) => "always",
            Some(false) => "missing",
            None => pull.as_str(),
        };
        match (pull, &existing) {
            ("missing" | "never", Some(_)) => return Ok(existing),
            ("never", None) => {
                let message = format!("Cannot find image with name {name}, and pull=never");
                return Err(ModuleError::new(message));
            }
            ("missing" | "always", _) => {}
            (other, _) => {
                let message =
                    format!("value of pull must be one of: never, missing, always, got: {other}");
                return Err(ModuleError::new(message));
            }
        }
        if self.is_check {
            self.changed |= existing.is_none();
            return Ok(existing);
        }
        self.engine.pull(&name, self.arguments.text("platform").as_deref())?;
        let image = self.engine.image(&name)?;
        let id = |image: &Option<Value>| image.as_ref().map(|image| text_of(&image["Id"]));
        self.changed |= id(&existing) != id(&image);
        Ok(image)
    }

    /// `image_label_mismatch: fail`: a strict list of labels must include those of the image.
    fn check_image_labels(&self, image: &Value) -> Result<()> {
        let is_checked = self.arguments.value("image_label_mismatch") == "fail"
            && comparison(self.arguments, "labels")?.as_deref() == Some("strict");
        let Some(labels) = self.arguments.map("labels").filter(|_| is_checked) else {
            return Ok(());
        };
        let mut inherited = image["Config"]["Labels"].as_object().into_iter().flat_map(Map::keys);
        match inherited.find(|name| !labels.contains_key(*name)) {
            Some(name) => Err(ModuleError::new(format!(
                "the image has the label {name}, which cannot be removed; add it to labels, or set image_label_mismatch: ignore"
            ))),
            None => Ok(()),
        }
    }

    /// Whether the container runs a different image than the task specifies.
    fn has_different_image(&self, existing: &Value, image: Option<&Value>) -> Result<bool> {
        let comparison = comparison(self.arguments, "image")?;
        if self.arguments.flag("ignore_image") || comparison.as_deref() == Some("ignore") {
            return Ok(false);
        }
        let Some(name) = self.arguments.text("image") else { return Ok(false) };
        let has_other_name = self.arguments.value("image_name_mismatch") == "recreate"
            && existing["Config"]["Image"] != name.as_str();
        Ok(has_other_name || image.is_some_and(|image| image["Id"] != existing["Image"]))
    }

    fn create(&mut self, name: &str, body: &Value, networks: &[(String, Value)]) -> Result<()> {
        let mut body = body.clone();
        // Older engines accept only one network in this request. The other networks are connected
        // after the container is created.
        let first = networks.first().filter(|_| self.arguments.flag("networks_cli_compatible"));
        if let Some((network, endpoint)) = first {
            let endpoints = Map::from_iter([(network.clone(), endpoint.clone())]);
            body["NetworkingConfig"] = json!({ "EndpointsConfig": endpoints });
        }
        let platform = self.arguments.text("platform");
        let platform = platform.map(|name| format!("&platform={}", escaped(&name)));
        let platform = platform.unwrap_or_default();
        let path = format!("/containers/create?name={}{platform}", escaped(name));
        self.run_change("POST", &path, Some(&body)).map(drop)
    }

    /// The names of the wanted networks, and the settings of their endpoints.
    fn networks(&self) -> Result<Vec<(String, Value)>> {
        let Some(Value::Array(networks)) = self.arguments.any("networks") else {
            return Ok(Vec::new());
        };
        let endpoint = |network: &Value| {
            let name = network.get("name").map(text_of).or(network.as_str().map(str::to_owned));
            let name = name.ok_or_else(|| ModuleError::new("networks: 'name' is missing"))?;
            if self.engine.get(&format!("/networks/{}", escaped(&name)))?.is_none() {
                let message = format!(
                    "Parameter error: network named {name} could not be found. Does it exist?"
                );
                return Err(ModuleError::new(message));
            }
            let mut endpoint = Map::new();
            let mut addresses = Map::new();
            for (argument, field) in
                [("ipv4_address", "IPv4Address"), ("ipv6_address", "IPv6Address")]
            {
                if let Some(address) = network.get(argument).filter(|address| !address.is_null()) {
                    addresses.insert(field.to_owned(), address.clone());
                }
            }
            if !addresses.is_empty() {
                endpoint.insert("IPAMConfig".to_owned(), addresses.into());
            }
            for (argument, field) in
                [("aliases", "Aliases"), ("links", "Links"), ("mac_address", "MacAddress")]
            {
                if let Some(value) = network.get(argument).filter(|value| !value.is_null()) {
                    endpoint.insert(field.to_owned(), value.clone());
                }
            }
            Ok((name, Value::from(endpoint)))
        };
        networks.iter().map(endpoint).collect()
    }

    /// Connects the container to the wanted networks, and disconnects it from other networks if the task requires it.
    fn connect_networks(&mut self, name: &str, networks: &[(String, Value)]) -> Result<()> {
        let comparison = comparison(self.arguments, "networks")?;
        if comparison.as_deref() == Some("ignore") {
            return Ok(());
        }
        let container = self.engine.container(name)?.unwrap_or_default();
        let connected = &container["NetworkSettings"]["Networks"];
        for (network, endpoint) in networks {
            let existing = connected.get(network);
            if existing
                .is_some_and(|existing| matches_wanted(endpoint, existing, Compare::Contains))
            {
                continue;
            }
            if existing.is_some() {
                self.disconnect(name, network)?;
            }
            let body = json!({ "Container": name, "EndpointConfig": endpoint });
            self.run_change(
                "POST",
                &format!("/networks/{}/connect", escaped(network)),
                Some(&body),
            )?;
        }
        let is_exact =
            self.arguments.flag("purge_networks") || comparison.as_deref() == Some("strict");
        if is_exact && self.arguments.has("networks") {
            let is_wanted = |name: &str| networks.iter().any(|(wanted, _)| wanted == name);
            let connected = connected.as_object().into_iter().flat_map(Map::keys);
            for network in connected.filter(|network| !is_wanted(network)) {
                self.disconnect(name, network)?;
            }
        }
        Ok(())
    }

    fn disconnect(&mut self, name: &str, network: &str) -> Result<()> {
        let body = json!({ "Container": name });
        let path = format!("/networks/{}/disconnect", escaped(network));
        self.run_change("POST", &path, Some(&body)).map(drop)
    }

    fn remove(&mut self, container: &Value) -> Result<()> {
        let id = text_of(&container["Id"]);
        if is_running(container) {
            self.stop(&id)?;
        }
        self.changed = true;
        let volumes = !self.arguments.flag("keep_volumes");
        self.engine.remove(&format!("/containers/{id}?v={volumes}"))?;
        // The engine removes the container in the background. Its name cannot be reused until the
        // removal has finished.
        let timeout = self.arguments.seconds("removal_wait_timeout");
        let is_gone = self.wait(&id, timeout, Option::is_none)?;
        if is_gone { Ok(()) } else { Err(ModuleError::new(format!("container {id} still exists"))) }
    }

    fn stop(&mut self, id: &str) -> Result<()> {
        let path = match self.arguments.integer("stop_timeout") {
            _ if self.arguments.flag("force_kill") => {
                let signal = self.arguments.text("kill_signal");
                let signal = signal.unwrap_or_else(|| "SIGKILL".to_owned());
                format!("/containers/{id}/kill?signal={}", escaped(&signal))
            }
            Some(seconds) => format!("/containers/{id}/stop?t={seconds}"),
            None => format!("/containers/{id}/stop"),
        };
        self.run_change("POST", &path, None).map(drop)
    }

    /// Waits until `is_done` returns true for the container. Returns `false` on timeout.
    fn wait(
        &self,
        id: &str,
        timeout: Duration,
        is_done: impl Fn(&Option<Value>) -> bool,
    ) -> Result<bool> {
        let begin = Instant::now();
        while !self.is_check && !is_done(&self.engine.container(id)?) {
            if begin.elapsed() >= timeout {
                return Ok(false);
            }
            std::thread::sleep(Duration::from_millis(250));
        }
        Ok(true)
    }

    /// Starts, stops, restarts or pauses the container as `state` says.
    fn set_state(mut self, name: &str, container: Value) -> Result<Outcome> {
        let state = self.arguments.value("state");
        let id = text_of(&container["Id"]);
        let must_run = matches!(state.as_str(), "started" | "healthy");
        if must_run && !is_running(&container) {
            self.run_change("POST", &format!("/containers/{id}/start"), None)?;
            if !self.arguments.flag("detach") && !self.is_check {
                return self.wait_for_exit(&container);
            }
        } else if must_run && self.arguments.flag("restart") {
            let seconds = self.arguments.integer("stop_timeout").unwrap_or(10);
            self.run_change("POST", &format!("/containers/{id}/restart?t={seconds}"), None)?;
        } else if state == "stopped" && is_running(&container) {
            self.stop(&id)?;
        }
        let paused = self.arguments.optional_flag("paused").filter(|_| must_run);
        if let Some(paused) = paused.filter(|paused| container["State"]["Paused"] != *paused) {
            let action = if paused { "pause" } else { "unpause" };
            self.run_change("POST", &format!("/containers/{id}/{action}"), None)?;
        }
        if state == "healthy" {
            let timeout = self.arguments.seconds("healthy_wait_timeout");
            let is_healthy = |found: &Option<Value>| {
                let health = found.as_ref().and_then(|found| found["State"].get("Health"));
                // As in Ansible, a container without a health check is healthy.
                health.is_none_or(|health| health["Status"] == "healthy")
            };
            if !self.wait(&id, timeout, is_healthy)? {
                let message =
                    format!("Timeout of {} s: container {name} is not healthy", timeout.as_secs());
                return Err(ModuleError::new(message));
            }
        }
        let container = self.engine.container(name)?.unwrap_or(container);
        Ok(Outcome::new(self.changed).with("container", container))
    }

    /// For `detach: no`: waits for the container to exit. Its exit code is the result.
    fn wait_for_exit(mut self, container: &Value) -> Result<Outcome> {
        let id = text_of(&container["Id"]);
        let wait_response = self.run_change("POST", &format!("/containers/{id}/wait"), None)?;
        let status = wait_response["StatusCode"].as_i64().unwrap_or_default();
        let output = match self.arguments.flag("auto_remove") {
            true => "Cannot retrieve result as auto_remove is enabled".to_owned(),
            false => self.engine.logs(&id)?,
        };
        let mut container = self.engine.container(&id)?.unwrap_or_else(|| container.clone());
        container["Output"] = output.as_str().into();
        if self.arguments.flag("cleanup") {
            self.remove(&container)?;
        }
        if status == 0 {
            let outcome = Outcome::new(true).with("container", container);
            return Ok(outcome.with("status", status));
        }
        let failed = ModuleError::new(output).with("status", status).with("changed", true);
        Err(failed.with("container", container))
    }
}

/// Whether the container's process runs. Old versions of Docker set the field `Ghost` if they lost
/// track of the process during a daemon restart.
fn is_running(container: &Value) -> bool {
    let state = &container["State"];
    state["Running"] == true && state["Ghost"] != true
}
