//! Modules for Docker, with a fake of the engine on a socket.

use super::fakes::{self, DOCKER};
use super::run;
use crate::{Call, Worker};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;

/// The objects of the fake engine, by paths such as `/containers/web`. Their names are also their ids.
type Objects = BTreeMap<String, Value>;

/// Starts the fake engine on a socket.
fn serve(socket: &Path) {
    let listener = UnixListener::bind(socket).unwrap();
    std::thread::spawn(move || {
        let mut objects = Objects::new();
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            let (method, path, body) = read_request(&stream);
            let (status, body) = respond(&method, &path, body, &mut objects);
            let body = body.to_string();
            let head = format!("HTTP/1.1 {status} X\r\nContent-Length: {}", body.len());
            let response = format!("{head}\r\nConnection: close\r\n\r\n{body}");
            let _ = stream.write_all(response.as_bytes());
        }
    });
}

/// The method, path and body of a request.
fn read_request(stream: &UnixStream) -> (String, String, Value) {
    let mut reader = BufReader::new(stream);
    let mut head = String::new();
    // An empty line ends the headers.
    while reader.read_line(&mut head).unwrap() > 2 {}
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
    let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
    reader.read_exact(&mut body).unwrap();
    let mut words = head.split(' ').map(str::to_owned);
    (
        words.next().unwrap(),
        words.next().unwrap(),
        serde_json::from_slice(&body).unwrap_or_default(),
    )
}

/// The status and the body of the engine's answer to a request.
fn respond(method: &str, path: &str, body: Value, objects: &mut Objects) -> (u16, Value) {
    let (path, query) = path.split_once('?').unwrap_or((path, ""));
    let parameter = |name: &str| {
        let mut pairs = query.split('&').filter_map(|pair| pair.split_once('='));
        pairs.find(|(key, _)| *key == name).map(|(_, value)| value.to_owned()).unwrap_or_default()
    };
    let path = path.trim_end_matches("/json");
    match (method, path) {
        ("GET", path) => match objects.get(path) {
            Some(object) => (200, object.clone()),
            None => (404, json!({ "message": "no such object" })),
        },
        ("DELETE", path) => {
            objects.remove(path);
            (200, Value::Null)
        }
        (_, "/images/create") => {
            let name = format!("{}:{}", parameter("fromImage"), parameter("tag"));
            objects.insert(
                format!("/images/{name}"),
                json!({ "Id": name, "Config": { "Labels": { "vendor": "a" } } }),
            );
            (200, json!({ "status": "Downloaded" }))
        }
        (_, "/containers/create") => {
            let name = parameter("name");
            let endpoints = &body["NetworkingConfig"]["EndpointsConfig"];
            let container = json!({
                "Id": name,
                "Image": body["Image"],
                "Config": body,
                "HostConfig": body["HostConfig"],
                "NetworkSettings": { "Networks": endpoints },
                "State": { "Running": false, "Paused": false },
            });
            objects.insert(format!("/containers/{name}"), container);
            (201, json!({ "Id": name }))
        }
        (_, "/networks/create" | "/volumes/create") => {
            let name = body["Name"].as_str().unwrap().to_owned();
            objects.insert(path.replace("create", &name), body);
            (201, json!({ "Name": name }))
        }
        (_, path) => {
            let (path, verb) = path.rsplit_once('/').unwrap();
            let container = objects.get_mut(path).unwrap();
            match verb {
                "start" => container["State"]["Running"] = json!(true),
                "stop" => container["State"]["Running"] = json!(false),
                "update" => {
                    let limits: Map<String, Value> = serde_json::from_value(body).unwrap();
                    container["HostConfig"].as_object_mut().unwrap().extend(limits);
                }
                other => panic!("unexpected request: {other}"),
            }
            (200, Value::Null)
        }
    }
}

#[test]
fn containers_are_replaced_only_if_they_differ() {
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("docker.sock");
    serve(&socket);
    let call = |module: &str, mut arguments: Value| {
        arguments["docker_host"] = format!("unix://{}", socket.display()).into();
        let result = run(module, arguments);
        assert_ne!(result.get("failed"), Some(&json!(true)), "{result:?}");
        result
    };
    let twice = |module: &str, arguments: Value| {
        let first = call(module, arguments.clone());
        assert_eq!(first["changed"], true, "{module}: {first:?}");
        let second = call(module, arguments);
        assert_eq!(second["changed"], false, "{module} for the second time: {second:?}");
        second
    };
    twice(
        "docker_network",
        json!({ "name": "inner", "ipam_config": [{ "subnet": "10.1.0.0/24" }] }),
    );
    twice("docker_volume", json!({ "name": "data", "labels": { "use": "site" } }));
    twice("docker_image", json!({ "name": "nginx", "source": "pull" }));
    // These arguments are from playbooks for Ansible 2.7.
    twice("docker_image", json!({ "name": "redis", "tag": "7", "pull": true }));
    let web = json!({
        "name": "web",
        "image": "nginx:latest",
        "command": "nginx -g 'daemon off;'",
        "env": { "COLOR": "red", "DEBUG": false },
        "published_ports": ["8080:80", "127.0.0.1:53:53/udp"],
        "volumes": ["data:/data", "/srv:/srv:ro", "/cache"],
        "networks": [{ "name": "inner", "aliases": ["site"] }],
        "restart_policy": "always",
        "memory": "64m",
        "healthcheck": { "test": "curl localhost", "interval": "1m30s" },
    });
    let container = &twice("docker_container", web.clone())["container"];
    assert_eq!(container["Config"]["Cmd"], json!(["nginx", "-g", "daemon off;"]));
    assert_eq!(container["Config"]["Env"], json!(["COLOR=red", "DEBUG=false"]));
    assert_eq!(container["Config"]["Healthcheck"]["Interval"], json!(90_000_000_000_i64));
    assert_eq!(container["HostConfig"]["Binds"], json!(["data:/data:rw", "/srv:/srv:ro"]));
    assert_eq!(container["HostConfig"]["NetworkMode"], "inner");
    assert_eq!(container["State"]["Running"], true);
    for (name, value) in [
        ("memory", json!("128m")),
        ("env", json!({ "COLOR": "blue" })),
        ("state", json!("stopped")),
    ] {
        let mut other = web.clone();
        other[name] = value;
        twice("docker_container", other);
    }
    // The module `docker` and its arguments are from playbooks for Ansible 1.9.
    let mut old = json!({
        "name": "old", "image": "nginx:latest", "ports": "80:80", "env": "COLOR=red", "memory_limit": "64MB", "net": "host",
    });
    let facts = &twice("docker", old.clone())["ansible_facts"];
    assert_eq!(facts["docker_containers"][0]["HostConfig"]["NetworkMode"], "host");
    old["memory_limit"] = json!("128MB");
    assert_eq!(call("docker", old.clone())["changed"], false, "the container keeps its settings");
    old["state"] = json!("reloaded");
    twice("docker", old);
    let info = |module: &str, name: &str| call(module, json!({ "name": name }));
    assert_eq!(info("docker_container_info", "web")["container"]["Image"], "nginx:latest");
    assert_eq!(info("docker_container_info", "db")["exists"], false);
    let images = &info("docker_image_info", "nginx:latest,nosuch:1")["images"];
    assert_eq!(images.as_array().unwrap().len(), 1, "{images}");
    twice("docker_container", json!({ "name": "web", "state": "absent" }));
    twice("docker_network", json!({ "name": "inner", "state": "absent" }));
}

/// Runs a module that calls `docker`. `home` contains the fake `docker` and its state.
/// The fake writes the engine's address and the arguments of the last call to the file `last`.
fn run_with_program(home: &Path, module: &str, arguments: Value) -> Map<String, Value> {
    let location = home.display().to_string();
    let path = format!("{location}:/usr/bin:/bin");
    let environment = vec![("PATH".to_owned(), path), ("HOME".to_owned(), location)];
    let call = Call { environment, ..super::call(module, arguments) };
    Worker::default().run(call, None).0
}

fn compose(home: &Path, arguments: &Value) -> Map<String, Value> {
    run_with_program(home, "docker_compose_v2", arguments.clone())
}

#[test]
fn images_are_built_and_loaded_with_the_tls_options_of_the_task() {
    let home = tempfile::tempdir().unwrap();
    fakes::write(DOCKER, home.path());
    let socket = home.path().join("docker.sock");
    serve(&socket);
    let host = format!("unix://{}", socket.display());
    for (command, argument, path) in [
        ("build", "path", home.path().to_owned()),
        ("load", "load_path", home.path().join("docker")),
    ] {
        let mut arguments = json!({ "name": "web", "docker_host": host, "validate_certs": true });
        arguments[argument] = json!(path);
        let result = run_with_program(home.path(), "docker_image", arguments);
        let last = std::fs::read_to_string(home.path().join("last")).unwrap();
        let expected = format!("{host} --tlsverify {command} ");
        assert!(last.starts_with(&expected), "{last}: {result:?}");
    }
}

#[test]
fn compose_uses_the_engine_and_certificates_of_the_task() {
    let home = tempfile::tempdir().unwrap();
    fakes::write(DOCKER, home.path());
    std::fs::write(home.path().join("containers"), "").unwrap();
    let host = format!("unix://{}/docker.sock", home.path().display());
    let arguments = json!({
        "project_src": home.path(), "docker_host": host, "tls": true, "tls_verify": true,
        "ca_cert": "/tls/ca.pem", "client_cert": "/tls/cert.pem", "client_key": "/tls/key.pem",
    });
    let result = compose(home.path(), &arguments);
    assert_eq!(result["changed"], true, "{result:?}");
    let last = std::fs::read_to_string(home.path().join("last")).unwrap();
    let options =
        "--tlsverify --tlscacert=/tls/ca.pem --tlscert=/tls/cert.pem --tlskey=/tls/key.pem";
    assert!(last.starts_with(&format!("{host} {options} compose ")), "{last}");
}

#[test]
fn compose_is_idempotent() {
    let home = tempfile::tempdir().unwrap();
    fakes::write(DOCKER, home.path());
    std::fs::write(home.path().join("containers"), "").unwrap();
    let location = home.path().display().to_string();
    let call = |arguments: &Value| compose(home.path(), arguments);
    for arguments in [
        json!({ "project_src": location, "services": ["web"], "pull": "always", "scale": { "web": 2 } }),
        json!({ "project_src": location, "state": "stopped", "timeout": 5 }),
        json!({ "project_name": "shop", "definition": { "services": {} }, "state": "absent" }),
    ] {
        let first = call(&arguments);
        assert_eq!((&first["changed"], first.get("failed")), (&json!(true), None), "{first:?}");
        assert_eq!(first["actions"][0]["id"], "shop-web-1");
        assert_eq!(call(&arguments)["changed"], false, "for the second time: {arguments}");
    }
    let log = std::fs::read_to_string(home.path().join("log")).unwrap();
    let up = " up --detach --no-color --quiet-pull";
    let expected = [
        format!("{up} --pull=always --scale=web=2 -- web"),
        format!("{up} --pull=always --scale=web=2 -- web"),
        format!("{up} --no-start --timeout=5 --"),
        " stop --timeout=5 --".to_owned(),
        format!("{up} --no-start --timeout=5 --"),
        " down --".to_owned(),
        " down --".to_owned(),
    ];
    assert_eq!(log.lines().collect::<Vec<_>>(), expected);
}

#[test]
fn checks_of_labels_and_privileges_take_effect() {
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("docker.sock");
    serve(&socket);
    let call = |mut arguments: Value| {
        arguments["docker_host"] = format!("unix://{}", socket.display()).into();
        (arguments["name"], arguments["image"]) = ("web".into(), "nginx:latest".into());
        run("docker_container", arguments)
    };
    call(json!({ "privileged": true }));
    let result = call(json!({ "container_default_behavior": "compatibility" }));
    assert_eq!(result["container"]["HostConfig"]["Privileged"], false, "{result:?}");
    let result = call(
        json!({ "labels": {}, "comparisons": { "labels": "strict" }, "image_label_mismatch": "fail" }),
    );
    assert!(result["msg"].to_string().contains("the image has the label vendor"), "{result:?}");
}

#[test]
fn compose_does_not_remove_the_project_of_a_folder_above() {
    let home = tempfile::tempdir().unwrap();
    fakes::write(DOCKER, home.path());
    std::fs::write(home.path().join("compose.yaml"), "").unwrap();
    std::fs::create_dir(home.path().join("old")).unwrap();
    let result =
        compose(home.path(), &json!({ "project_src": home.path().join("old"), "state": "absent" }));
    assert!(result["msg"].to_string().contains("has no compose.yaml"), "{result:?}");
}
