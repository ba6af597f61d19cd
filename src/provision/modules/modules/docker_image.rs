use super::docker_engine::{
    ENGINE_ARGUMENTS, Engine, docker_command, engine_address, escaped, name_and_tag,
};
use super::docker_values::with_text_values;
use crate::error::Result;
use crate::system::Attributes;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Rule, System, text_of, to_bool};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};
use std::path::Path;

/// Pulls, builds or loads a Docker image. Can also tag, push or remove it.
pub struct DockerImage;

const IMAGE_ARGUMENTS: &[Argument] = &[
    Argument::text("name").required(),
    Argument::text("tag").default("latest"),
    Argument::text("state").default("present").one_of(&["absent", "present"]),
    Argument::text("source").one_of(&["build", "load", "pull", "local"]),
    Argument::map("build"),
    // A map of options or, in old versions of Ansible, a flag.
    Argument::any("pull"),
    Argument::path("load_path"),
    Argument::text("repository"),
    Argument::flag("push"),
    Argument::flag("force_source"),
    Argument::flag("force_absent"),
    Argument::flag("force_tag"),
];

/// Arguments of Ansible 2.7 and before, which did not have `source` and `build`.
const OLD_ARGUMENTS: &[Argument] = &[
    Argument::text("path").aliases(&["build_path"]),
    Argument::text("dockerfile"),
    Argument::map("buildargs"),
    Argument::map("container_limits"),
    Argument::flag("nocache"),
    Argument::flag("rm").default("yes"),
    // Ignored: `docker build` has no such option.
    Argument::integer("http_timeout").ignored(),
    Argument::flag("force"),
];

impl Module for DockerImage {
    fn names(&self) -> &'static [&'static str] {
        &["docker_image"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        &[IMAGE_ARGUMENTS, OLD_ARGUMENTS, ENGINE_ARGUMENTS]
    }

    fn rules(&self) -> &'static [Rule] {
        &[
            Rule::RequiredIf("source", "build", &["build"]),
            Rule::RequiredIf("source", "load", &["load_path"]),
        ]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let engine = Engine::new(arguments, system);
        let name = full_name(&arguments.value("name"), &arguments.value("tag"));
        let existing = engine.image(&name)?;
        let forces = |what: &str| arguments.flag(what) || arguments.flag("force");
        if arguments.value("state") == "absent" {
            if existing.is_none() {
                return Ok(Outcome::new(false).with("image", json!({})));
            }
            let force = forces("force_absent");
            engine.remove(&format!("/images/{}?force={force}", escaped(&name)))?;
            let done = Outcome::new(true).with("image", json!({ "state": "Deleted" }));
            return Ok(done.with("actions", json!([format!("Removed image {name}")])));
        }
        let mut outcome = Outcome::new(false);
        let mut actions = Vec::new();
        let mut image = existing.clone();
        if existing.is_none() || forces("force_source") {
            let done = fetch_image(&name, existing.is_some(), arguments, &engine, system)?;
            if let Some((action, output)) = done {
                actions.push(action);
                outcome = outcome.with("stdout", output);
            }
            image = engine.image(&name)?;
            let is_same = existing.is_some() && id(&existing) == id(&image);
            // Check mode fetches no image, so `is_same` is meaningless there: assume a change.
            outcome.changed = !actions.is_empty() && (system.check || !is_same);
        }
        let mut pushed = name.clone();
        if let Some(repository) = arguments.text("repository") {
            let (_, tag) = name_and_tag(&name);
            pushed = full_name(&repository, tag);
            let tagged = engine.image(&pushed)?;
            if tagged.is_none() || forces("force_tag") {
                let (repository, tag) = name_and_tag(&pushed);
                let (repository, tag) = (escaped(repository), escaped(tag));
                let path =
                    format!("/images/{}/tag?repo={repository}&tag={tag}&force=1", escaped(&name));
                engine.run_change("POST", &path, None)?;
                actions.push(format!("Tagged image {name} to {pushed}"));
                outcome.changed |= tagged.is_none() || id(&tagged) != id(&image);
                image = engine.image(&pushed)?.or(image);
            }
        }
        if arguments.flag("push") {
            outcome.changed |= engine.push(&pushed)?;
            actions.push(format!("Pushed image {pushed}"));
        }
        let image = image.unwrap_or_else(|| json!({}));
        Ok(outcome.with("actions", actions).with("image", image))
    }
}

/// Pulls, builds or loads an image. Returns a description of the action, and its output. Returns
/// `None` if `source` is `local` and the image exists.
fn fetch_image(
    name: &str,
    exists: bool,
    arguments: &Arguments,
    engine: &Engine,
    system: &System,
) -> Result<Option<(String, String)>> {
    let docker = docker_command(arguments).env("DOCKER_HOST", &engine_address(arguments, system));
    let source_argument = arguments.text("source");
    let source = match source_argument.as_deref() {
        Some(source) => source,
        None if arguments.has("path") => "build",
        None if arguments.has("load_path") => "load",
        None => "pull",
    };
    match source {
        "build" => {
            let build = arguments.map("build").unwrap_or_else(|| legacy_build_argument(arguments));
            let path = build.get("path").map(text_of).unwrap_or_default();
            let path = engine.local_path(&path);
            if !path.is_dir() {
                let message = format!(
                    "Requested build path {} could not be found or you do not have access.",
                    path.display()
                );
                return Err(ModuleError::new(message));
            }
            let output = system.run_change(&docker.args(build_options(name, &build, &path)))?;
            let output = output.text() + &output.error_text();
            Ok(Some((format!("Built image {name} from {}", path.display()), output)))
        }
        "load" => {
            let path = arguments.required_path("load_path")?;
            if !path.is_file() {
                let path = path.display();
                let message =
                    format!("Error loading image {name}. Specified path {path} does not exist.");
                return Err(ModuleError::new(message));
            }
            let path = path.display().to_string();
            let output = system.run_change(&docker.args(["load", "--input", &path]))?;
            if !system.check && engine.image(name)?.is_none() {
                let message = format!("The archive did not contain image '{name}'.");
                return Err(ModuleError::new(message).with("stdout", output.text()));
            }
            Ok(Some((format!("Loaded image {name} from {path}"), output.text())))
        }
        "pull" => {
            let platform = arguments.map("pull").and_then(|pull| pull.get("platform").map(text_of));
            engine.pull(name, platform.as_deref())?;
            Ok(Some((format!("Pulled image {name}"), String::new())))
        }
        _ if exists => Ok(None),
        _ => Err(ModuleError::new(format!("Cannot find the image {name} locally."))),
    }
}

/// The argument `build`, made from [`OLD_ARGUMENTS`].
fn legacy_build_argument(arguments: &Arguments) -> Map<String, Value> {
    let names = [
        ("path", "path"),
        ("dockerfile", "dockerfile"),
        ("buildargs", "args"),
        ("container_limits", "container_limits"),
        ("nocache", "nocache"),
        ("rm", "rm"),
    ];
    let value = |old: &str| arguments.any(old).cloned();
    let entries = names.into_iter().filter_map(|(old, name)| Some((name.to_owned(), value(old)?)));
    entries.collect()
}

/// The arguments of `docker build`.
fn build_options(name: &str, build: &Map<String, Value>, path: &Path) -> Vec<String> {
    let mut options = vec!["build".to_owned(), format!("--tag={name}")];
    let text = |name: &str| build.get(name).filter(|value| !value.is_null()).map(text_of);
    let flag = |name: &str| build.get(name).and_then(to_bool);
    if let Some(file) = text("dockerfile") {
        options.push(format!("--file={}", path.join(file).display()));
    }
    for (argument, option) in
        [("network", "network"), ("platform", "platform"), ("shm_size", "shm-size")]
    {
        options.extend(text(argument).map(|value| format!("--{option}={value}")));
    }
    options.extend(text("target").map(|target| format!("--target={target}")));
    for (argument, option, separator) in
        [("args", "build-arg", "="), ("labels", "label", "="), ("etc_hosts", "add-host", ":")]
    {
        let values = build.get(argument).and_then(Value::as_object).cloned().unwrap_or_default();
        let pairs = with_text_values(values).into_iter();
        options.extend(
            pairs.map(|(name, value)| format!("--{option}={name}{separator}{}", text_of(&value))),
        );
    }
    let limits = build.get("container_limits").and_then(Value::as_object).into_iter().flatten();
    for (limit, value) in limits.filter(|(_, value)| !value.is_null()) {
        let option = match limit.as_str() {
            "memswap" => "memory-swap",
            "cpushares" => "cpu-shares",
            "cpusetcpus" => "cpuset-cpus",
            other => other,
        };
        options.push(format!("--{option}={}", text_of(value)));
    }
    let caches = build.get("cache_from").and_then(Value::as_array).into_iter().flatten();
    options.extend(caches.map(|image| format!("--cache-from={}", text_of(image))));
    options.extend(flag("nocache").filter(|on| *on).map(|_| "--no-cache".to_owned()));
    options.extend(flag("pull").filter(|on| *on).map(|_| "--pull".to_owned()));
    options.extend(flag("rm").filter(|on| !*on).map(|_| "--rm=false".to_owned()));
    options.push(path.display().to_string());
    options
}

/// Appends `tag` to an image name, unless the name has a tag or digest already, or is an id.
fn full_name(name: &str, tag: &str) -> String {
    let last = name.rsplit('/').next().unwrap_or(name);
    if last.contains([':', '@']) || tag.is_empty() {
        return name.to_owned();
    }
    format!("{name}:{tag}")
}

fn id(image: &Option<Value>) -> Option<&Value> {
    image.as_ref().and_then(|image| image.get("Id"))
}

/// Stores or removes the credentials for an image registry, in the format of `docker login`.
pub struct DockerLogin;

const LOGIN_ARGUMENTS: &[Argument] = &[
    Argument::text("registry_url")
        .default("https://index.docker.io/v1/")
        .aliases(&["registry", "url"]),
    Argument::text("username"),
    Argument::text("password"),
    // Ignored: registries do not use the email address.
    Argument::text("email"),
    Argument::flag("reauthorize").aliases(&["reauth"]),
    Argument::text("state").default("present").one_of(&["present", "absent"]),
    Argument::path("config_path").default("~/.docker/config.json").aliases(&["dockercfg_path"]),
];

impl Module for DockerLogin {
    fn names(&self) -> &'static [&'static str] {
        &["docker_login"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        &[LOGIN_ARGUMENTS, ENGINE_ARGUMENTS]
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::RequiredIf("state", "present", &["username", "password"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let registry = arguments.value("registry_url");
        let path = arguments.required_path("config_path")?;
        let mut config: Map<String, Value> = match system.read(&path)? {
            Some(bytes) if !bytes.trim_ascii().is_empty() => serde_json::from_slice(&bytes)
                .map_err(|error| {
                    let (path, line) = (path.display(), error.line());
                    ModuleError::new(format!(
                        "{path}:{line}: the file is not a JSON object; correct or remove it"
                    ))
                })?,
            _ => Map::new(),
        };
        if let Some(helper) = config.get("credsStore").map(text_of) {
            let message = format!(
                "{} uses the credential helper {helper}, which this module cannot call; use \
                 'command: docker login'",
                path.display()
            );
            return Err(ModuleError::new(message));
        }
        let mut logins = match config.remove("auths") {
            Some(Value::Object(logins)) => logins,
            _ => Map::new(),
        };
        let mut outcome = Outcome::new(false).with("login_result", json!({}));
        if arguments.value("state") == "absent" {
            outcome.changed = logins.remove(&registry).is_some();
        } else {
            let (user, password) = (arguments.value("username"), arguments.value("password"));
            let login = json!({ "auth": STANDARD.encode(format!("{user}:{password}")) });
            let is_same =
                logins.get(&registry).and_then(|login| login.get("auth")) == login.get("auth");
            if !is_same || arguments.flag("reauthorize") {
                let body = json!({
                    "username": user, "password": password, "serveraddress": registry,
                });
                let response =
                    Engine::new(arguments, system).run_change("POST", "/auth", Some(&body));
                let response = response.map_err(|error| {
                    let message =
                        format!("Logging into {registry} for user {user} failed - {error}");
                    ModuleError::new(message)
                })?;
                logins.insert(registry, login);
                outcome = Outcome::new(true).with("login_result", response);
            }
        }
        if outcome.changed {
            config.insert("auths".to_owned(), logins.into());
            let content = serde_json::to_vec_pretty(&config);
            let content = content.map_err(|error| ModuleError::new(error.to_string()))?;
            let folder = path.parent().unwrap_or(Path::new("/"));
            system.make_folders(folder, &Attributes::default())?;
            let private = Attributes::new(None, None, Some(&json!("0600")))?;
            system.write(&path, &content, &private)?;
        }
        Ok(outcome)
    }
}
