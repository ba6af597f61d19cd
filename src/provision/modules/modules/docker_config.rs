//! The configuration of containers: from the task's arguments to the objects of the Docker Engine.

use super::docker_engine::Engine;
use super::docker_fields::{FIELDS, SETTING_ARGUMENTS, Section, UPDATABLE};
use super::docker_values::{
    Compare, has_extra, health_check, matches_wanted, mount_object, parse_size, port_bindings,
    with_protocol, with_text_values,
};
use crate::error::Result;
use crate::{ArgumentKind, Arguments, ModuleError, split_words, text_of};
use serde_json::{Map, Value, json};

/// A field of a container that a task sets.
#[derive(Debug, Clone)]
struct Setting {
    argument: &'static str,
    section: Section,
    /// The field of the Docker API.
    field: &'static str,
    value: Value,
    compare: Compare,
    /// Whether extra values, which neither the task nor the image sets, count as a difference.
    is_exact: bool,
}

/// The container settings that a task specifies.
#[derive(Debug)]
pub struct Config(Vec<Setting>);

impl Config {
    /// # Errors
    /// A value, such as a size or port, is invalid.
    pub fn new(arguments: &Arguments, engine: &Engine) -> Result<Self> {
        let mut config = Self(Vec::new());
        for (name, section, field, compare) in FIELDS {
            let kind =
                SETTING_ARGUMENTS.iter().find(|known| known.name == *name).map(|known| known.kind);
            if arguments.has(name) {
                let value = api_value(name, kind, arguments);
                config.add(name, *section, field, value, *compare);
            }
        }
        config.add_process(arguments)?;
        config.add_limits_and_policies(arguments)?;
        config.add_ports_and_hosts(arguments)?;
        config.add_storage(arguments, engine)?;
        config.add_namespaces(arguments, engine)?;
        config.apply_comparisons(arguments)?;
        Ok(config)
    }

    fn add(
        &mut self,
        argument: &'static str,
        section: Section,
        field: &'static str,
        value: Value,
        compare: Compare,
    ) {
        self.0.push(Setting { argument, section, field, value, compare, is_exact: false });
    }

    /// Adds the command, the environment and the health check.
    fn add_process(&mut self, arguments: &Arguments) -> Result<()> {
        if let Some(command) = arguments.any("command") {
            let words = match command {
                Value::Array(words) => words.iter().map(text_of).collect(),
                line => split_words(&text_of(line))?,
            };
            // If the command is empty, the container runs the command of its image.
            let compare = if words.is_empty() { Compare::Ignored } else { Compare::Same };
            self.add("command", Section::Config, "Cmd", json!(words), compare);
        }
        if arguments.has("entrypoint") {
            let words = arguments.list("entrypoint").into();
            self.add("entrypoint", Section::Config, "Entrypoint", words, Compare::Same);
        }
        let mut environment = Vec::new();
        if let Some(path) = arguments.path("env_file") {
            let text = std::fs::read_to_string(&path);
            let text = text.map_err(ModuleError::io("cannot read", &path))?;
            let lines = text.lines().map(str::trim);
            let lines = lines.filter(|line| line.contains('=') && !line.starts_with('#'));
            environment.extend(lines.map(str::to_owned));
        }
        for (name, value) in with_text_values(arguments.map("env").unwrap_or_default()) {
            environment.retain(|known: &String| known.split('=').next() != Some(name.as_str()));
            environment.push(format!("{name}={}", text_of(&value)));
        }
        if !environment.is_empty() {
            self.add("env", Section::Config, "Env", json!(environment), Compare::Contains);
        }
        if let Some(check) = arguments.map("healthcheck") {
            let check = health_check(&check)?;
            self.add("healthcheck", Section::Config, "Healthcheck", check, Compare::Contains);
        }
        Ok(())
    }

    /// Adds the memory and CPU limits, the restart policy, the log driver and `ulimits`.
    fn add_limits_and_policies(&mut self, arguments: &Arguments) -> Result<()> {
        for (name, field) in [
            ("memory", "Memory"),
            ("memory_reservation", "MemoryReservation"),
            ("memory_swap", "MemorySwap"),
            ("shm_size", "ShmSize"),
        ] {
            if let Some(text) = arguments.text(name) {
                self.add(
                    name,
                    Section::HostConfig,
                    field,
                    parse_size(&text)?.into(),
                    Compare::Same,
                );
            }
        }
        if let Some(cpus) = arguments.text("cpus") {
            let cpus = cpus.parse::<f64>().ok().filter(|cpus| *cpus >= 0.0);
            let cpus = cpus.ok_or_else(|| ModuleError::new("cpus must be a number"))?;
            let nano_cpus = (cpus * 1e9).round() as i64;
            self.add("cpus", Section::HostConfig, "NanoCpus", nano_cpus.into(), Compare::Same);
        }
        if let Some(policy) = arguments.text("restart_policy") {
            let retries = arguments.integer("restart_retries").unwrap_or(0);
            let policy = json!({ "Name": policy, "MaximumRetryCount": retries });
            self.add("restart_policy", Section::HostConfig, "RestartPolicy", policy, Compare::Same);
        }
        if arguments.has("log_driver") || arguments.has("log_options") {
            let options = with_text_values(arguments.map("log_options").unwrap_or_default());
            let driver = arguments.text("log_driver").unwrap_or_else(|| "json-file".to_owned());
            let log = json!({ "Type": driver, "Config": options });
            self.add("log_driver", Section::HostConfig, "LogConfig", log, Compare::Contains);
        }
        let limits = arguments.list("ulimits").into_iter().map(|limit| {
            // The format is `name:soft:hard`, such as `nofile:1024:2048`.
            let parts: Vec<&str> = limit.split([':', '=']).collect();
            let number = |at: usize| parts.get(at).and_then(|text| text.parse::<i64>().ok());
            let bad = || ModuleError::new(format!("Error parsing ulimits value {limit}"));
            let soft = number(1).ok_or_else(bad)?;
            let hard = number(2).unwrap_or(soft);
            Ok(json!({ "Name": parts[0], "Soft": soft, "Hard": hard }))
        });
        let limits = limits.collect::<Result<Vec<Value>>>()?;
        if !limits.is_empty() {
            self.add("ulimits", Section::HostConfig, "Ulimits", limits.into(), Compare::Contains);
        }
        Ok(())
    }

    /// Adds ports, entries of `/etc/hosts`, and links to other containers.
    fn add_ports_and_hosts(&mut self, arguments: &Arguments) -> Result<()> {
        let mut exposed = Map::new();
        for port in arguments.list("exposed_ports") {
            exposed.insert(with_protocol(&port), json!({}));
        }
        if arguments.has("published_ports") {
            let address = arguments.value("default_host_ip");
            let mut bindings = Map::new();
            for published in arguments.list("published_ports") {
                for (port, binding) in port_bindings(&published, &address)? {
                    exposed.insert(port.clone(), json!({}));
                    let all = bindings.entry(port).or_insert_with(|| json!([]));
                    if let Value::Array(all) = all {
                        all.push(binding);
                    }
                }
            }
            let bindings = bindings.into();
            self.add(
                "published_ports",
                Section::HostConfig,
                "PortBindings",
                bindings,
                Compare::Contains,
            );
        }
        if !exposed.is_empty() {
            let exposed = exposed.into();
            self.add("exposed_ports", Section::Config, "ExposedPorts", exposed, Compare::Contains);
        }
        if let Some(hosts) = arguments.map("etc_hosts") {
            let line = |(name, address): (&String, &Value)| format!("{name}:{}", text_of(address));
            let hosts: Vec<String> = hosts.iter().map(line).collect();
            self.add(
                "etc_hosts",
                Section::HostConfig,
                "ExtraHosts",
                json!(hosts),
                Compare::Contains,
            );
        }
        if arguments.has("links") {
            let container = arguments.value("name");
            let link = |link: String| {
                let (name, alias) = link.split_once(':').unwrap_or((&link, &link));
                // The engine stores links in this format, and accepts it in requests, too.
                format!("/{name}:/{container}/{alias}")
            };
            let links: Vec<String> = arguments.list("links").into_iter().map(link).collect();
            self.add("links", Section::HostConfig, "Links", json!(links), Compare::Contains);
        }
        Ok(())
    }

    /// Adds volumes, mounts, temporary file systems and devices.
    fn add_storage(&mut self, arguments: &Arguments, engine: &Engine) -> Result<()> {
        if arguments.has("volumes") {
            let (binds, anonymous): (Vec<String>, Vec<String>) =
                arguments.list("volumes").into_iter().partition(|volume| volume.contains(':'));
            let bind = |bind: String| {
                let (from, to) = bind.split_once(':').unwrap_or((&bind, ""));
                let from = match from.starts_with(['~', '.']) {
                    true => engine.local_path(from).display().to_string(),
                    false => from.to_owned(),
                };
                format!("{from}:{to}{}", if to.contains(':') { "" } else { ":rw" })
            };
            let binds: Vec<String> = binds.into_iter().map(bind).collect();
            self.add("volumes", Section::HostConfig, "Binds", json!(binds), Compare::Contains);
            if !anonymous.is_empty() {
                let volumes: Map<String, Value> =
                    anonymous.into_iter().map(|path| (path, json!({}))).collect();
                self.add("volumes", Section::Config, "Volumes", volumes.into(), Compare::Contains);
            }
        }
        if let Some(Value::Array(mounts)) = arguments.any("mounts") {
            let mounts = mounts.iter().map(mount_object).collect::<Result<Vec<Value>>>()?;
            self.add("mounts", Section::HostConfig, "Mounts", mounts.into(), Compare::Contains);
        }
        if arguments.has("tmpfs") {
            let mount = |mount: String| match mount.split_once(':') {
                Some((path, options)) => (path.to_owned(), Value::from(options)),
                None => (mount, Value::from("")),
            };
            let mounts: Map<String, Value> =
                arguments.list("tmpfs").into_iter().map(mount).collect();
            self.add("tmpfs", Section::HostConfig, "Tmpfs", mounts.into(), Compare::Contains);
        }
        if arguments.has("devices") {
            let device = |device: String| {
                let parts: Vec<&str> = device.split(':').collect();
                json!({
                    "PathOnHost": parts[0],
                    "PathInContainer": parts.get(1).unwrap_or(&parts[0]),
                    "CgroupPermissions": parts.get(2).unwrap_or(&"rwm"),
                })
            };
            let devices: Vec<Value> = arguments.list("devices").into_iter().map(device).collect();
            self.add("devices", Section::HostConfig, "Devices", devices.into(), Compare::Contains);
        }
        Ok(())
    }

    /// Adds the IPC, network and PID namespace modes. The engine stores `container:NAME` with the
    /// container's id, so names are resolved here. The network mode `default` is not compared,
    /// since the engine stores it as `bridge`.
    fn add_namespaces(&mut self, arguments: &Arguments, engine: &Engine) -> Result<()> {
        for (name, field) in
            [("ipc_mode", "IpcMode"), ("network_mode", "NetworkMode"), ("pid_mode", "PidMode")]
        {
            let Some(mode) = arguments.text(name) else { continue };
            let other = match mode.strip_prefix("container:") {
                Some(other) => engine.container(other)?,
                None => None,
            };
            let id = other.map(|other| format!("container:{}", text_of(&other["Id"])));
            let is_default = field == "NetworkMode" && mode == "default";
            let compare = if is_default { Compare::Ignored } else { Compare::Same };
            self.add(name, Section::HostConfig, field, id.unwrap_or(mode).into(), compare);
        }
        Ok(())
    }

    /// Sets the container's network mode to the network `name`. Tasks without `network_mode` use
    /// the first network in `networks`.
    pub fn set_network(&mut self, name: &str) {
        self.add("network_mode", Section::HostConfig, "NetworkMode", name.into(), Compare::Same);
    }

    /// Applies the argument `comparisons`, such as `{env: strict, image: ignore, '*': ignore}`.
    fn apply_comparisons(&mut self, arguments: &Arguments) -> Result<()> {
        for setting in &mut self.0 {
            match comparison(arguments, setting.argument)?.as_deref() {
                Some("ignore") => setting.compare = Compare::Ignored,
                // `Compare::Same` is already strict, and `strict` does not override `Ignored`.
                Some("strict") => setting.is_exact = setting.compare == Compare::Contains,
                Some("allow_more_present") => setting.compare = Compare::Contains,
                _ => {}
            }
        }
        Ok(())
    }

    /// The body of the request that creates a container.
    pub fn creation_body(&self, image: &str) -> Value {
        let mut body = json!({ "Image": image, "HostConfig": {} });
        for setting in &self.0 {
            let section = match setting.section {
                Section::HostConfig => &mut body["HostConfig"],
                Section::Config => &mut body,
            };
            section[setting.field] = setting.value.clone();
        }
        body
    }

    /// The body of the request that changes a running container. Only some settings can change.
    pub fn update_body(&self) -> Value {
        let settings = self.0.iter().filter(|setting| UPDATABLE.contains(&setting.field));
        let field = |setting: &Setting| (setting.field.to_owned(), setting.value.clone());
        settings.map(field).collect::<Map<String, Value>>().into()
    }

    /// Returns the fields in which the container differs from the task: first the fields that need
    /// a new container, then the fields that can change while it runs. `container` and `image` are
    /// `docker inspect` data.
    pub fn differences(
        &self,
        container: &Value,
        image: &Value,
    ) -> (Vec<&'static str>, Vec<&'static str>) {
        let differs = |setting: &&Setting| {
            let (section, image_value) = match setting.section {
                Section::HostConfig => ("HostConfig", &Value::Null),
                Section::Config => ("Config", &image["Config"][setting.field]),
            };
            // A container without a health check has no `Healthcheck` field. That matches a task
            // that disables the health check.
            let no_check = json!({ "Test": ["NONE"] });
            let existing = match &container[section][setting.field] {
                Value::Null if setting.field == "Healthcheck" => &no_check,
                existing => existing,
            };
            !matches_wanted(&setting.value, existing, setting.compare)
                || (setting.is_exact && has_extra(&setting.value, image_value, existing))
        };
        let different = self.0.iter().filter(differs).map(|setting| setting.field);
        different.partition(|field| !UPDATABLE.contains(field))
    }
}

/// The comparison mode that `comparisons` sets for an argument: `ignore`, `strict` or `allow_more_present`.
pub fn comparison(arguments: &Arguments, name: &str) -> Result<Option<String>> {
    let comparisons = arguments.map("comparisons").unwrap_or_default();
    let declared = SETTING_ARGUMENTS.iter().find(|argument| argument.name == name);
    let is_name_or_alias =
        |key: &str| key == name || declared.is_some_and(|argument| argument.aliases.contains(&key));
    let specific =
        comparisons.iter().find(|(key, _)| is_name_or_alias(key)).map(|(_, value)| value);
    let word = specific.or_else(|| comparisons.get("*")).map(text_of);
    match word.as_deref() {
        None | Some("ignore" | "strict" | "allow_more_present") => Ok(word),
        Some(other) => Err(ModuleError::new(format!("Unknown comparison mode '{other}'!"))),
    }
}

/// The value of an argument in the type that the Docker API expects.
fn api_value(name: &str, kind: Option<ArgumentKind>, arguments: &Arguments) -> Value {
    match kind {
        Some(ArgumentKind::Flag) => arguments.flag(name).into(),
        Some(ArgumentKind::Integer) => arguments.integer(name).into(),
        Some(ArgumentKind::List) => arguments.list(name).into(),
        Some(ArgumentKind::Map) => with_text_values(arguments.map(name).unwrap_or_default()).into(),
        _ => arguments.text(name).into(),
    }
}
