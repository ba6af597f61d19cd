use super::docker_engine::{ENGINE_ARGUMENTS, docker_command, engine_address};
use super::docker_values::with_text_values;
use crate::error::Result;
use crate::shell_words::words;
use crate::system::private_folder;
use crate::{
    Argument, Arguments, Command, Module, ModuleError, Outcome, Rule, System, text_of, to_bool,
};
use serde_json::{Value, json};
use std::fs;

/// Manages a Compose project by running `docker compose`.
pub struct DockerCompose;

const PROJECT_ARGUMENTS: &[Argument] = &[
    Argument::path("project_src"),
    Argument::text("project_name"),
    Argument::list("files"),
    Argument::map("definition"),
    Argument::list("env_files"),
    Argument::list("profiles"),
    Argument::list("services"),
    Argument::text("state").default("present").one_of(&[
        "absent",
        "present",
        "restarted",
        "stopped",
    ]),
    Argument::flag("dependencies").default("yes"),
    Argument::text("recreate").default("auto").one_of(&["always", "never", "auto", "smart"]),
    Argument::flag("renew_anon_volumes"),
    Argument::text("remove_images").one_of(&["all", "local"]),
    Argument::flag("remove_volumes"),
    Argument::flag("remove_orphans"),
    Argument::map("scale"),
    Argument::integer("timeout"),
    Argument::flag("wait"),
    Argument::integer("wait_timeout"),
    Argument::flag("assume_yes"),
    // `always`, `never` and so on, or a boolean in the old module `docker_compose`.
    Argument::any("build"),
    Argument::any("pull"),
    // Only the old module `docker_compose` has these two arguments.
    Argument::flag("restarted"),
    Argument::flag("stopped"),
    Argument::flag("check_files_existing"),
    // Ignored: the name in the engine's certificate is always checked.
    Argument::flag("hostname_check").ignored(),
    Argument::flag("ignore_build_events"),
    Argument::flag("nocache"),
];

/// Statuses that `docker compose` prints when it changes a container, network or volume. It really
/// prints `Recreate`, not `Recreating`.
const CHANGES: &[&str] =
    &["Creating", "Killing", "Recreate", "Removing", "Restarting", "Starting", "Stopping"];

/// Refuses a folder without a Compose file, for which Compose would change the project of a folder above it.
fn check_project_file(
    folder: &std::path::Path,
    arguments: &Arguments,
    system: &System,
) -> Result<()> {
    const NAMES: [&str; 4] =
        ["compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];
    let has_file = |folder: &std::path::Path| {
        NAMES.iter().any(|name| matches!(system.stat(&folder.join(name)), Ok(Some(_))))
    };
    // Without such a folder, `COMPOSE_FILE` may name the file.
    let is_checked = arguments
        .optional_flag("check_files_existing")
        .unwrap_or_else(|| folder.ancestors().any(has_file));
    if is_checked && !has_file(folder) && arguments.list("files").is_empty() {
        let folder = folder.display();
        return Err(ModuleError::new(format!(
            "{folder} has no compose.yaml; set files, or check_files_existing: false"
        )));
    }
    Ok(())
}

impl Module for DockerCompose {
    fn names(&self) -> &'static [&'static str] {
        &["docker_compose_v2", "docker_compose", "docker_service"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        &[PROJECT_ARGUMENTS, ENGINE_ARGUMENTS]
    }

    fn rules(&self) -> &'static [Rule] {
        &[
            Rule::AnyOf(&["project_src", "definition"]),
            Rule::Exclusive(&["project_src", "definition"]),
            Rule::Requires("definition", &["project_name"]),
        ]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let mut docker = docker_command(arguments);
        // At this point, `docker.args` contains only TLS options. If there are any, `DOCKER_HOST`
        // must be set: `docker` would otherwise connect to a TCP port instead of the socket.
        if arguments.has("docker_host") || !docker.args.is_empty() {
            docker = docker.env("DOCKER_HOST", &engine_address(arguments, system));
        }
        docker = docker.args(["compose", "--ansi", "never"]);
        docker.folder = arguments.path("project_src");
        if let Some(folder) = &docker.folder {
            match system.stat(folder)? {
                // In check mode, an earlier task would have created the folder.
                Some(found) if found.is_predicted => return Ok(Outcome::new(true)),
                Some(_) => check_project_file(folder, arguments, system)?,
                None => {
                    let message = format!("the folder {} does not exist", folder.display());
                    return Err(ModuleError::new(message));
                }
            }
        }
        let definition = private_folder()?;
        if let Some(services) = arguments.map("definition") {
            let path = definition.path().join("compose.yaml");
            // JSON is valid YAML.
            fs::write(&path, Value::Object(services).to_string())
                .map_err(ModuleError::io("cannot write", &path))?;
            docker.folder = Some(definition.path().to_owned());
        }
        let name = arguments.text("project_name");
        docker = docker.args(name.map(|name| format!("--project-name={name}")));
        for (argument, option) in
            [("files", "file"), ("env_files", "env-file"), ("profiles", "profile")]
        {
            let values = arguments.list(argument).into_iter();
            docker = docker.args(values.map(|value| format!("--{option}={value}")));
        }
        let project = Project { docker, arguments, system };
        let state = arguments.value("state");
        let mut outputs = Vec::new();
        match state.as_str() {
            "absent" => outputs.push(project.run(&project.down())?),
            "restarted" => outputs.push(project.run(&project.restart())?),
            _ if state == "stopped" || arguments.flag("stopped") => {
                let mut create = project.up();
                create.push("--no-start".to_owned());
                outputs.push(project.run(&create)?);
                let is_stopped = |container: &Value| {
                    matches!(container["State"].as_str(), Some("created" | "exited"))
                };
                // `stop` reports all containers, even those that were already stopped.
                if !project.containers()?.iter().all(is_stopped) {
                    outputs.push(project.run(&["stop".to_owned()])?);
                }
            }
            _ => {
                outputs.push(project.run(&project.up())?);
                if arguments.flag("restarted") {
                    outputs.push(project.run(&project.restart())?);
                }
            }
        }
        let actions: Vec<Value> = outputs.iter().flat_map(|output| actions(output)).collect();
        let outcome = Outcome::new(!actions.is_empty()).with("actions", actions);
        let outcome = outcome.with("containers", project.containers()?);
        Ok(outcome.with("stderr", outputs.concat()))
    }
}

struct Project<'a> {
    /// `docker compose` with the options of the project.
    docker: Command,
    arguments: &'a Arguments,
    system: &'a System,
}

impl Project<'_> {
    /// Runs a command for the services of the task. Returns its stderr, which lists the changes.
    fn run(&self, command: &[String]) -> Result<String> {
        let timeout = self.arguments.integer("timeout");
        let timeout = timeout.map(|seconds| format!("--timeout={seconds}"));
        let dry_run = self.system.check.then_some("--dry-run");
        let docker = self.docker.clone().args(command).args(timeout).args(dry_run);
        let docker = docker.args(["--"]).args(self.arguments.list("services"));
        let output = self.system.run(&docker)?;
        let text = output.error_text();
        if !output.is_success() {
            let error = ModuleError::new(docker.failure(&text, &output)).with("rc", output.code);
            return Err(error.with("stdout", output.text()).with("stderr", text));
        }
        Ok(text)
    }

    /// The arguments of `docker compose` that create and start the containers.
    fn up(&self) -> Vec<String> {
        let arguments = self.arguments;
        let mut command = words(&["up", "--detach", "--no-color", "--quiet-pull"]);
        let (build, pull) = (arguments.any("build"), arguments.any("pull"));
        // True means `always`. False adds no option, so the default of `docker compose` applies.
        let is_set_to = |value: Option<&Value>, word: &str| {
            value.is_some_and(|value| match to_bool(value) {
                Some(is_set) => is_set && word == "always",
                None => text_of(value) == word,
            })
        };
        let recreate = arguments.value("recreate");
        for (is_set, option) in [
            (is_set_to(build, "always"), "--build"),
            (is_set_to(build, "never"), "--no-build"),
            (is_set_to(pull, "always"), "--pull=always"),
            (is_set_to(pull, "missing"), "--pull=missing"),
            (is_set_to(pull, "never"), "--pull=never"),
            (recreate == "always", "--force-recreate"),
            (recreate == "never", "--no-recreate"),
            (arguments.flag("remove_orphans"), "--remove-orphans"),
            (arguments.flag("renew_anon_volumes"), "--renew-anon-volumes"),
            (!arguments.flag("dependencies"), "--no-deps"),
            (arguments.flag("wait"), "--wait"),
            (arguments.flag("assume_yes"), "--yes"),
        ] {
            command.extend(is_set.then(|| option.to_owned()));
        }
        let wait_timeout = arguments.integer("wait_timeout");
        command.extend(wait_timeout.map(|seconds| format!("--wait-timeout={seconds}")));
        for (service, count) in with_text_values(arguments.map("scale").unwrap_or_default()) {
            command.push(format!("--scale={service}={}", text_of(&count)));
        }
        command
    }

    fn restart(&self) -> Vec<String> {
        let mut command = words(&["restart"]);
        command.extend((!self.arguments.flag("dependencies")).then(|| "--no-deps".to_owned()));
        command
    }

    fn down(&self) -> Vec<String> {
        let mut command = words(&["down"]);
        for (argument, option) in
            [("remove_orphans", "--remove-orphans"), ("remove_volumes", "--volumes")]
        {
            command.extend(self.arguments.flag(argument).then(|| option.to_owned()));
        }
        let images = self.arguments.text("remove_images");
        command.extend(images.map(|which| format!("--rmi={which}")));
        command
    }

    fn containers(&self) -> Result<Vec<Value>> {
        let list = self.docker.clone().args(["ps", "--all", "--format=json", "--no-trunc"]);
        let output = self.system.query(&list)?;
        // Older versions of Compose print a JSON array, and newer ones one object per line.
        let values = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>();
        let values = values.flatten().flat_map(|value| match value {
            Value::Array(containers) => containers,
            container => vec![container],
        });
        Ok(values.collect())
    }
}

/// The changes in the output of `docker compose`, in lines like ` Container shop-web-1  Starting`.
fn actions(output: &str) -> Vec<Value> {
    let action = |line: &str| {
        let line = line.trim().trim_start_matches("DRY-RUN MODE -");
        let words: Vec<&str> = line.split_whitespace().collect();
        let [kind @ ("Container" | "Network" | "Volume"), id, status] = words[..] else {
            return None;
        };
        let what = kind.to_lowercase();
        CHANGES.contains(&status).then(|| json!({ "what": what, "id": id, "status": status }))
    };
    output.lines().filter_map(action).collect()
}
