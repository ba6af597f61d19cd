use super::command::{PATH, program};
use super::container::fallback_user;
use super::defaults::ContainerDefaults;
use super::*;
use crate::container::{CommandVolumes, HostPathPolicy, ManagedFolder, Mount, Source};
use crate::core::Launch;
use crate::engine::containers::Labels;
use crate::executor::Program;
use mesoform_fetch::Proxies;
use mesoform_mesos::{
    CommandInfo, CommandUri, ContainerType, Environment, FrameworkId, FrameworkInfo, Limit,
    Resource, TaskInfo,
};

/// The executor's settings for a command of the framework's user `bob`.
fn file(command: CommandInfo, defaults: &TaskDefaults) -> TaskFile {
    file_for("bob", command, defaults)
}

/// `user`: the framework's user.
fn file_for(user: &str, command: CommandInfo, defaults: &TaskDefaults) -> TaskFile {
    let (key, task, paths) = test_task(user, command);
    task_file(&key, &task, Some(&AgentId::new("a")), &paths, defaults)
}

fn test_task(user: &str, command: CommandInfo) -> (TaskKey, Task, AgentPaths) {
    let mut framework = FrameworkInfo::new("marathon", user);
    framework.id = Some(FrameworkId::new("f"));
    let resources = vec![Resource::scalar("cpus", 0.1), Resource::scalar("mem", 32.0)];
    let info = TaskInfo::command("t.1", AgentId::new("a"), command, resources);
    let key = TaskKey::of(&framework, &info);
    let task = Task::new(Launch::new(framework, info, "boot".into(), 0.0));
    (key, task, AgentPaths { work_dir: "/w".into(), run_dir: "/r".into() })
}

#[test]
fn limits_take_precedence_over_reserved_resources() {
    let (key, mut task, paths) = test_task("", CommandInfo::shell("true"));
    assert_eq!(launch_settings(&key, &task, &paths).mem, 32.0);
    task.launch.task.limits.insert("mem".into(), Limit::new(None));
    task.launch.task.limits.insert("cpus".into(), Limit::new(Some(1.0)));
    let limited = launch_settings(&key, &task, &paths);
    assert_eq!((limited.cpus, limited.cpu_limit, limited.mem), (0.1, Some(1.0), 0.0));
}

/// The defaults of an agent without root.
pub fn unprivileged() -> TaskDefaults {
    let labels = Labels { cluster: "c".into(), agent: "/w".into() };
    let containers = ContainerDefaults {
        labels,
        allow_privileged: false,
        host_paths: HostPathPolicy::Except(vec!["/w".into()]),
        dns: None,
        registry_config: None,
        overlay: None,
        supports_command_volumes: true,
    };
    let proxies = Proxies::default();
    TaskDefaults {
        executor_api: None,
        forbids_swap: false,
        ca: None,
        own_host: None,
        agent_address: "10.0.0.1".into(),
        agent_port: 5051,
        path: None,
        executable: None,
        is_root: false,
        task_user: None,
        log_bytes: 1,
        proxies,
        containers,
    }
}

#[test]
fn a_task_sees_its_own_variables_and_those_of_mesos() {
    let mut command = CommandInfo::shell("true");
    command.environment = Some(Environment::from_iter([
        ("PORT0", "31000"),
        ("MESOS_SANDBOX", "/elsewhere"),
        ("", "x"),
        ("A=B", "x"),
    ]));
    let file = file(command, &unprivileged());
    let names: Vec<&str> = file.environment.keys().map(String::as_str).collect();
    assert_eq!(
        names.join(" "),
        "LIBPROCESS_IP MESOS_AGENT_ENDPOINT MESOS_AGENT_ID MESOS_ALLOCATION_ROLE MESOS_DIRECTORY \
         MESOS_EXECUTOR_ID MESOS_FRAMEWORK_ID MESOS_SANDBOX MESOS_SLAVE_ID MESOS_TASK_ID PATH PORT0"
    );
    let values = ["LIBPROCESS_IP", "MESOS_AGENT_ENDPOINT", "MESOS_ALLOCATION_ROLE"]
        .map(|name| &file.environment[name]);
    assert_eq!(values, ["10.0.0.1", "10.0.0.1:5051", "*"]);
    assert!(file.environment["MESOS_SANDBOX"].starts_with("/w/tasks/"));
    assert_eq!(file.environment["PATH"], PATH);
    assert!(!format!("{file:?}").contains("31000"), "secrets are not shown");
}

#[test]
fn a_program_gets_the_arguments_that_mesos_would_pass() {
    let mut command = CommandInfo { shell: Some(false), ..Default::default() };
    command.value = Some("/bin/echo".into());
    command.arguments = vec!["echo".into(), "hi".into()];
    let Program::Argv { path, arguments } = program(&command) else { panic!() };
    assert_eq!((path.as_str(), arguments.len()), ("/bin/echo", 2));
    command.value = None;
    let Program::Argv { path, .. } = program(&command) else { panic!() };
    assert_eq!(path, "echo");
}

#[test]
fn an_agent_run_by_root_uses_the_frameworks_user() {
    let root = TaskDefaults { is_root: true, ..unprivileged() };
    assert_eq!(file(CommandInfo::shell("true"), &unprivileged()).user, None);
    assert_eq!(file(CommandInfo::shell("true"), &root).user.as_deref(), Some("bob"));
    let own = CommandInfo { user: Some("eve".into()), ..CommandInfo::shell("true") };
    assert_eq!(
        file(own, &unprivileged()).user.as_deref(),
        Some("eve"),
        "the executor reports that it cannot change users"
    );
}

#[test]
fn the_agents_default_user_has_the_lowest_precedence() {
    let task_user = Some("mesoform-task".to_owned());
    let root = TaskDefaults { is_root: true, task_user: task_user.clone(), ..unprivileged() };
    let without_user = || CommandInfo::shell("true");
    let user = |framework, command| file_for(framework, command, &root).user.unwrap();
    assert_eq!(user("", without_user()), "mesoform-task");
    assert_eq!(user("bob", without_user()), "bob");
    let empty = CommandInfo { user: Some(String::new()), ..without_user() };
    assert_eq!(user("", empty), "mesoform-task");
    let own = CommandInfo { user: Some("root".into()), ..without_user() };
    assert_eq!(user("", own), "root");
    let unprivileged = TaskDefaults { task_user, ..unprivileged() };
    assert_eq!(file_for("", without_user(), &unprivileged).user, None, "the agent's own user");
}

#[test]
fn the_agents_files_are_hidden_from_commands_and_downloads() {
    let mut framework = FrameworkInfo::new("marathon", "");
    framework.id = Some(FrameworkId::new("f"));
    let paths = AgentPaths { work_dir: "/w".into(), run_dir: "/r".into() };
    let engine = EngineInfo {
        socket: "/e".into(),
        kind: "docker".into(),
        version: "20.10".into(),
        data_dirs: Vec::new(),
        selinux: false,
        uses_system_slices: false,
        lacks_live_restore: false,
    };
    let hides_agent_files = |image: Option<&str>, uris: Vec<CommandUri>| {
        let command = CommandInfo { uris, ..CommandInfo::shell("true") };
        let mut info = TaskInfo::command("t.1", AgentId::new("a"), command, vec![]);
        let container =
            |image: &str| serde_json::json!({"type": "DOCKER", "docker": {"image": image}});
        info.container = image.map(|image| serde_json::from_value(container(image)).unwrap());
        let key = TaskKey::of(&framework, &info);
        let task = Task::new(Launch::new(framework.clone(), info, "boot".into(), 0.0));
        prepare(&key, &task, None, None, &paths, &unprivileged(), Some(&engine))
            .unwrap()
            .launch
            .hides_agent_files
    };
    let uri = || CommandUri { value: "file:///srv/a".into(), ..CommandUri::default() };
    assert!(hides_agent_files(None, vec![]));
    assert!(hides_agent_files(Some("app"), vec![uri()]));
    assert!(!hides_agent_files(Some("app"), vec![]), "the engine runs the container's processes");
}

#[test]
fn a_user_that_the_image_lacks_is_replaced_as_in_mesos() {
    let fallback =
        |name| [ContainerType::Docker, ContainerType::Mesos].map(|kind| fallback_user(name, kind));
    assert_eq!(fallback("root"), [Some(String::new()), Some("0:0".into())]);
    assert_eq!(fallback("no-such-user"), [None, None]);
}

/// The volumes of a command, and the paths that its unit mounts.
fn prepared_volumes(
    dir: &tempfile::TempDir,
    host_paths: HostPathPolicy,
    target: &str,
    source: &str,
) -> Result<(Vec<Mount>, Vec<Bind>), String> {
    let paths = AgentPaths { work_dir: dir.path().join("w"), run_dir: dir.path().join("r") };
    let mut framework = FrameworkInfo::new("marathon", "");
    framework.id = Some(FrameworkId::new("f"));
    let mut info = TaskInfo::command("t.1", AgentId::new("a"), CommandInfo::shell("true"), vec![]);
    let volume = serde_json::json!({"container_path": target, "host_path": source, "mode": "RO"});
    let container = serde_json::json!({"type": "MESOS", "volumes": [volume]});
    info.container = Some(serde_json::from_value(container).unwrap());
    let key = TaskKey::of(&framework, &info);
    std::fs::create_dir_all(paths.sandbox(&key)).unwrap();
    let task = Task::new(Launch::new(framework, info, "boot".into(), 0.0));
    let mut defaults = unprivileged();
    defaults.containers.host_paths = host_paths;
    let Prepared { file, launch, .. } = prepare(&key, &task, None, None, &paths, &defaults, None)?;
    let CommandVolumes { mounts, .. } = file.volumes.unwrap();
    Ok((mounts, launch.binds))
}

#[test]
fn volumes_of_a_command_cannot_hide_the_executors_files() {
    let dir = tempfile::tempdir().unwrap();
    let prepared = |target: &str, source: &str| {
        let host_paths = HostPathPolicy::Except(vec!["/w".into()]);
        prepared_volumes(&dir, host_paths, target, source)
    };
    let folder = dir.path().display().to_string();
    let (mounts, binds) = prepared(&folder, "/srv").unwrap();
    let expected = Mount { source: Source::Host("/srv".into()), target: folder, read_only: true };
    assert_eq!((mounts, binds), (vec![expected], vec![]));
    let (mounts, _) = prepared("data", "data").unwrap();
    assert_eq!(mounts[0].source, Source::Sandbox("data".into()));
    assert!(mounts[0].target.ends_with("sandbox/data"), "{mounts:?}");
    for (target, source, cause) in
        [("/etc/passwd", "/srv", "must not change"), ("data", "/proc", "must not access")]
    {
        let error = prepared(target, source).unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn a_command_that_may_mount_all_paths_can_mount_hidden_ones() {
    let dir = tempfile::tempdir().unwrap();
    let (mounts, binds) =
        prepared_volumes(&dir, HostPathPolicy::Any, "/srv", "/etc/mesoform").unwrap();
    assert_eq!((binds[0].source.to_str(), binds[0].read_only), (Some("/etc/mesoform"), true));
    assert_eq!(mounts[0].source, Source::Host(binds[0].target.clone()));
}

#[test]
fn mounts_of_a_persistent_volumes_place_in_the_sandbox_get_the_volume() {
    let dir = tempfile::tempdir().unwrap();
    let (key, mut task, mut paths) = test_task("", CommandInfo::shell("true"));
    paths.work_dir = dir.path().to_owned();
    let volume = serde_json::json!({
        "name": "disk", "type": "SCALAR", "scalar": {"value": 1}, "role": "db",
        "disk": {"persistence": {"id": "v"}, "volume": {"container_path": "./pg", "mode": "RW"}},
    });
    task.launch.task.resources.push(serde_json::from_value(volume).unwrap());
    let mounts = [("/srv/a", "pg"), ("/srv/b", "pg/wal"), ("/srv/c", "pgdata")];
    let mounts = mounts.map(|(target, source)| {
        serde_json::json!({"container_path": target, "host_path": source, "mode": "RW"})
    });
    let container = serde_json::json!({"type": "MESOS", "volumes": mounts});
    task.launch.task.container = Some(serde_json::from_value(container).unwrap());
    let resources = mesoform_mesos::Resources::read(&task.info().resources).unwrap();
    let root = crate::volumes::folder(&paths, resources.volumes().next().unwrap());
    std::fs::create_dir_all(&root).unwrap();

    let Prepared { file, launch, .. } =
        prepare(&key, &task, None, None, &paths, &unprivileged(), None).unwrap();
    assert_eq!((file.format, &launch.binds[0].source), (3, &root));
    let mounts = file.volumes.unwrap().mounts;
    let source = |target: &str| &mounts.iter().find(|m| m.target.ends_with(target)).unwrap().source;
    let managed = |subfolder: &str| {
        let (root, subfolder) = (root.clone(), subfolder.into());
        Source::Managed(ManagedFolder { root, subfolder, belongs_to_task: true })
    };
    assert_eq!([source("sandbox/pg"), source("/srv/a")], [&managed(""); 2]);
    assert_eq!(
        [source("/srv/b"), source("/srv/c")],
        [&managed("wal"), &Source::Sandbox("pgdata".into())]
    );
}
