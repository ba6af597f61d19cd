//! Containers in Mesos' format, and the resulting requests for the engine.

use super::*;
use crate::engine::EngineInfo;
use bollard::models::HostConfig;
use mesoform_mesos::{CommandInfo, ContainerInfo, Environment};
use serde_json::json;
use std::collections::BTreeMap;
use std::path::Path;

fn engine() -> EngineInfo {
    EngineInfo {
        socket: "/run/docker.sock".into(),
        kind: "docker".into(),
        version: "20".into(),
        data_dirs: Vec::new(),
        selinux: false,
        uses_system_slices: false,
        lacks_live_restore: false,
    }
}

const UNPRIVILEGED: bool = false;
const PRIVILEGED: bool = true;

fn convert(
    info: serde_json::Value,
    command: &CommandInfo,
    allow_privileged: bool,
) -> Result<Container, String> {
    let info: ContainerInfo = serde_json::from_value(info).unwrap();
    let inputs = ContainerInputs {
        info: &info,
        command,
        name: "mesoform-x".into(),
        labels: BTreeMap::new(),
        environment: BTreeMap::from([("PORT0".into(), "31000".into())]),
        dir: Path::new("/w/tasks/x"),
        cpus: 0.5,
        cpu_limit: None,
        mem: 64.0,
        engine: &engine(),
        allow_privileged,
        host_paths: HostPathPolicy::Except(Vec::new()),
        agent_registry_config: None,
    };
    from_mesos(&inputs).map(|(container, _)| container)
}

fn container(info: serde_json::Value) -> Container {
    convert(info, &CommandInfo::shell("x"), UNPRIVILEGED).unwrap()
}

fn host_config(container: Container) -> HostConfig {
    container.body.host_config.unwrap()
}

#[test]
fn all_settings_of_a_container_are_converted() {
    let container_settings = container(json!({
        "type": "DOCKER",
        "hostname": "web",
        "docker": {
            "image": "nginx", "network": "BRIDGE", "force_pull_image": true,
            "port_mappings": [{"host_port": 31000, "container_port": 80, "protocol": "tcp"}],
            "parameters": [
                {"key": "label", "value": "MESOS_TASK_ID=a=b"}, {"key": "env", "value": "A=1"},
                {"key": "ulimit", "value": "nofile=1024:2048"}, {"key": "shm-size", "value": "64m"},
                {"key": "volume", "value": "/srv/x:/x:ro"},
            ],
        },
        "volumes": [
            {"container_path": "/data", "host_path": "data", "mode": "RW"},
            {"container_path": "rel", "host_path": "/srv/y", "mode": "RO"},
        ],
    }));
    assert!(container_settings.force_pull);
    assert_eq!(
        container_settings.ports,
        [Port { host: 31000, container: 80, protocol: "tcp".into() }]
    );
    let mounts: Vec<String> = container_settings
        .mounts
        .iter()
        .map(|m| format!("{:?} {} {}", m.source, m.target, m.read_only))
        .collect();
    assert_eq!(
        mounts,
        [
            r#"Host("/srv/x") /x true"#,
            r#"Sandbox("data") /data false"#,
            r#"Host("/srv/y") /mnt/mesos/sandbox/rel true"#,
        ]
    );
    assert_eq!(container_settings.body.env.as_ref().unwrap().join(" "), "PORT0=31000 A=1");
    assert_eq!(container_settings.body.labels.as_ref().unwrap()["MESOS_TASK_ID"], "a=b");
    let host = host_config(container_settings);
    assert_eq!((host.memory, host.cpu_shares), (Some(64 << 20), Some(512)));
    assert_eq!((host.shm_size, host.network_mode.as_deref()), (Some(64 << 20), Some("bridge")));
    let log = host.log_config.unwrap();
    assert_eq!(
        (log.typ.unwrap(), &log.config.unwrap()["max-size"]),
        ("json-file".into(), &"10m".into())
    );
}

#[test]
fn variables_and_labels_keep_the_spaces_of_their_values() {
    let parameters = json!([
        {"key": "env", "value": " A= x "}, {"key": "env", "value": "B "}, {"key": "label", "value": "c=y "},
    ]);
    let docker = json!({"image": "x", "parameters": parameters});
    let body = container(json!({"type": "DOCKER", "docker": docker})).body;
    assert_eq!(body.env.unwrap(), ["PORT0=31000", "A= x ", "B"]);
    assert_eq!(body.labels.unwrap()["c"], "y ");
}

#[test]
fn networks_follow_the_rules_of_mesos() {
    let docker = |extra: serde_json::Value| {
        let mut info = json!({"type": "DOCKER", "docker": {"image": "x"}});
        info.as_object_mut().unwrap().extend(extra.as_object().unwrap().clone());
        host_config(container(info)).network_mode.unwrap()
    };
    assert_eq!(docker(json!({})), "host");
    assert_eq!(docker(json!({"docker": {"image": "x", "network": "NONE"}})), "none");
    let user = json!({"docker": {"image": "x", "network": "USER"}, "network_infos": [{"name": "backend"}]});
    assert_eq!(docker(user), "backend");
    let mesos = |networks: serde_json::Value| {
        let image = json!({"type": "DOCKER", "docker": {"name": "x"}});
        let info = json!({"type": "MESOS", "mesos": {"image": image}, "network_infos": networks});
        host_config(container(info)).network_mode.unwrap()
    };
    assert_eq!(mesos(json!([])), "host");
    assert_eq!(mesos(json!([{"name": "mesos-bridge"}])), "bridge");
    assert_eq!(mesos(json!([{"name": "backend"}])), "backend");
}

#[test]
fn commands_follow_the_rules_of_mesos() {
    let docker = json!({"type": "DOCKER", "docker": {"image": "x"}});
    let mesos =
        json!({"type": "MESOS", "mesos": {"image": {"type": "DOCKER", "docker": {"name": "x"}}}});
    let command_of = |info: &serde_json::Value, value: Option<&str>, arguments: &[&str]| {
        let command = CommandInfo {
            shell: Some(false),
            value: value.map(str::to_owned),
            arguments: arguments.iter().map(|a| (*a).to_owned()).collect(),
            environment: Some(Environment::default()),
            ..Default::default()
        };
        let body = convert(info.clone(), &command, UNPRIVILEGED).unwrap().body;
        (body.entrypoint.map(|e| e.join(" ")), body.cmd.map(|c| c.join(" ")))
    };
    let some = |text: &str| Some(text.to_owned());
    assert_eq!(command_of(&docker, None, &[]), (None, None), "the image's defaults");
    assert_eq!(command_of(&docker, None, &["-v", "a"]), (None, some("-v a")));
    assert_eq!(command_of(&mesos, Some("/bin/x"), &["x", "-v"]), (some("/bin/x"), some("-v")));
    let shell = container(docker).body;
    assert_eq!(shell.entrypoint.unwrap(), ["/bin/sh"]);
    assert_eq!(shell.cmd.unwrap(), ["-c", "x"]);
}

#[test]
fn all_mistakes_are_reported_together() {
    let info = json!({
        "type": "DOCKER",
        "docker": {
            "image": "Nginx", "privileged": true,
            "parameters": [
                {"key": "restart", "value": "always"}, {"key": "colour", "value": "red"},
                {"key": "cap-add", "value": "SYS_ADMIN"}, {"key": "shm-size", "value": "big"},
            ],
        },
        "volumes": [{"container_path": "/x", "mode": "RO"}],
    });
    let error = convert(info, &CommandInfo::shell("x"), UNPRIVILEGED).err().unwrap();
    for part in [
        "'Nginx' is not a valid image name",
        "'restart' is not supported: mesoform restarts tasks itself",
        "'colour' is unknown; supported are add-host, cap-add",
        "'cap-add' gives a container control of the host; set mesoform_container_allow=privileged",
        "'shm-size' is invalid: it must be a size",
        "privileged containers are not allowed on this host; set mesoform_container_allow=privileged",
        "the volume for /x: it has no path on the host",
    ] {
        assert!(error.contains(part), "{part}\n{error}");
    }
}

#[test]
fn options_that_give_control_of_the_host_need_permission() {
    let info = |parameters: serde_json::Value| json!({"type": "DOCKER", "docker": {"image": "x", "parameters": parameters}});
    let with_option = |key: &str, value: &str| info(json!([{"key": key, "value": value}]));
    let shell = CommandInfo::shell("x");
    for (key, value) in [
        ("cap-add", "NET_BIND_SERVICE"),
        ("security-opt", "no-new-privileges:true"),
        ("net", "host"),
        ("rm", "true"),
    ] {
        assert!(convert(with_option(key, value), &shell, UNPRIVILEGED).is_ok(), "{key}");
    }
    for (key, value) in [
        ("device", "/dev/fuse"),
        ("pid", "host"),
        ("security-opt", "seccomp=unconfined"),
        ("net", "container:other"),
        ("ipc", "host"),
        ("volumes-from", "other"),
    ] {
        assert!(convert(with_option(key, value), &shell, UNPRIVILEGED).is_err(), "{key}");
        assert!(convert(with_option(key, value), &shell, PRIVILEGED).is_ok(), "{key}");
    }
}

#[test]
fn options_have_the_same_effect_as_for_docker_run() {
    let parameters = json!([
        {"key": "volume-driver", "value": "nfs"}, {"key": "volume", "value": "data:/data"},
        {"key": "publish-all", "value": "true"}, {"key": "ip", "value": "10.0.0.7"},
        {"key": "net", "value": "front"}, {"key": "network-alias", "value": "db"}, {"key": "v", "value": "/cache"},
    ]);
    let info = json!({"type": "DOCKER", "docker": {"image": "x", "parameters": parameters}});
    let container = container(info);
    assert_eq!(container.mounts[0].source, Source::Volume("data".into()));
    assert_eq!(json!(container.body)["Volumes"], json!({"/cache": {}}));
    let networks = container.body.networking_config.clone().unwrap().endpoints_config.unwrap();
    let endpoint = &networks["front"];
    assert_eq!(endpoint.aliases.as_deref().unwrap(), ["db"]);
    let address = endpoint.ipam_config.as_ref().unwrap().ipv4_address.as_deref();
    assert_eq!(address, Some("10.0.0.7"));
    let host = host_config(container);
    assert_eq!(host.volume_driver.as_deref(), Some("nfs"));
    assert_eq!(host.publish_all_ports, Some(true));
}
