//! `mesoform compose` and `app` with Compose files and Docker's habits, as far as they need no engine.

use crate::kit::{CommandOutput, Folder, REFUSED, USAGE};
use crate::local_cluster::Cluster;

#[test]
fn mistakes_are_named_without_a_cluster() {
    let folder = Folder::empty();
    folder.write("compose.yaml", b"services:\n  web:\n    image: web\n    prots: [80]\n");
    for command in ["convert", "deploy"] {
        folder
            .call(&format!("app {command} compose.yaml"))
            .expect_code(REFUSED)
            .expect_text("compose.yaml:4: prots: is unknown; did you mean 'ports'?");
    }
    folder.call("job deploy compose.yaml").expect_code(REFUSED).expect_text("is a Compose file");
}

#[test]
fn the_scheduler_accepts_what_public_files_become() {
    let Some(all) = mesoform_skip::shared("compose") else { return };
    let (cluster, mut accepted) = (Cluster::start(), 0);
    assert!(
        std::process::Command::new("cp")
            .arg("-r")
            .arg(&all)
            .arg(cluster.folder.path())
            .status()
            .unwrap()
            .success()
    );
    for name in all.read_dir().unwrap().map(|it| it.unwrap().file_name().into_string().unwrap()) {
        let converted = cluster.folder.call(&format!("app convert compose/{name}/compose.yaml"));
        if converted.code == 0 {
            cluster.folder.write(&format!("compose/{name}/apps.json"), converted.stdout.as_bytes());
            cluster
                .call(&format!("app deploy --check compose/{name}/apps.json"))
                .expect_text("would be made");
            accepted += 1;
        }
    }
    assert_eq!(accepted, 17);
}

#[test]
fn the_project_is_found_as_by_compose() {
    let folder = Folder::empty();
    let service = |name: &str| format!("services: {{{name}: {{image: x}}}}");
    for (file, name) in
        [("compose.yaml", "web"), ("compose.override.yaml", "debug"), ("prod.yaml", "proxy")]
    {
        folder.write(&format!("shop/{file}"), service(name).as_bytes());
    }
    folder.write("shop/src/main.c", b"");
    let services = |place: &str, options: &str| {
        let mut command = folder.command(&format!("compose {options} config --services"));
        CommandOutput::of(command.current_dir(folder.path().join(place))).expect_code(0).stdout
    };
    assert_eq!(services("shop", ""), "debug\nweb\n");
    assert_eq!(services("shop/src", ""), "debug\nweb\n");
    assert_eq!(services(".", "--project-directory shop"), "debug\nweb\n");
    assert_eq!(services("shop", "-f compose.yaml"), "web\n");
    folder.write("shop/.env", b"COMPOSE_FILE=compose.yaml:prod.yaml\n");
    assert_eq!(services("shop", ""), "proxy\nweb\n");
    assert_eq!(services("shop", "-f prod.yaml"), "proxy\n");
    folder.call("compose config").expect_code(USAGE).expect_text("there is no compose.yaml");
}

#[test]
fn options_of_docker_are_never_ignored() {
    let cluster = Cluster::start();
    cluster
        .folder
        .write("web.json", br#"{"id": "web", "cmd": "sleep 999", "cpus": 0.01, "mem": 32}"#);
    cluster.call("app deploy web.json").expect_code(0);
    let lines = [
        ("app run -e DRY_RUN=1 web -- echo has-run", "nothing reads DRY_RUN"),
        ("app exec -e DRY_RUN web -- echo has-run", "nothing reads DRY_RUN"),
        ("app exec -u postgres web -- echo has-run", "would not run as postgres"),
    ];
    for (line, cause) in lines {
        cluster.call(line).expect_code(0).expect_text("has-run").expect_text(cause);
    }
    let guarded = Cluster::start_with("--data-dir data -e mesoform_safeguards=yes");
    for (line, cause) in lines.into_iter().chain([("app list -e TAG=2", "nothing reads TAG")]) {
        guarded.call(line).expect_code(USAGE).expect_text(cause).expect_text("nothing was done");
    }
}
