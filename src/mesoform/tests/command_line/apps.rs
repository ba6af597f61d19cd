//! `mesoform app` with the cluster on this machine.

use crate::kit::{CommandOutput, Folder, HOST_FAILED, REFUSED, UNREACHABLE, USAGE, mesoform};
use crate::local_cluster::Cluster;
use insta::assert_snapshot;
use mesoform_skip::Port;
use mesoform_tests::eventually;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::process::Stdio;
use std::time::Duration;

const EXAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../examples");

fn start() -> Cluster {
    Cluster::start_with("-e mesoform_cpus=4 -e mesoform_mem=1024")
}

fn with_stdin(folder: &Folder, line: &str, input: &str) -> CommandOutput {
    let (reader, mut writer) = std::io::pipe().unwrap();
    writer.write_all(input.as_bytes()).unwrap();
    drop(writer);
    CommandOutput::of(folder.command(line).stdin(reader))
}

#[test]
fn examples_are_valid_and_a_group_goes_through_its_life() {
    let cluster = start();
    let app = |line: &str| cluster.folder.call(&format!("app {line}"));
    let paths = std::fs::read_dir(EXAMPLES).unwrap().map(|entry| entry.unwrap().path());
    for file in paths.filter(|path| path.is_file()) {
        let name = file.file_stem().unwrap().display().to_string();
        let check = app(&format!("deploy --check --example {name}"));
        assert!(check.stdout.contains("create with") && check.stderr.is_empty(), "{check:?}");
    }
    assert!(app("list").expect_code(0).stdout.starts_with("there are no apps"));

    let deploy = format!("deploy {EXAMPLES}/shop.yml");
    let first = app(&deploy).expect_code(0);
    assert!(first.stdout.contains("/shop/web is running: 2 of 2 instances healthy"), "{first:?}");
    assert!(first.stderr.contains("waits for /shop/api"), "{first:?}");
    let again = app(&format!("{deploy} -o json")).expect_code(0).events();
    assert!(again.last().unwrap()["deployment"].is_null(), "{again:?}");
    let list = app("list shop -o json").expect_code(0).events();
    assert_eq!(list[1]["names"][0], "web-shop.marathon.mesos");
    assert!(list[1]["urls"][0].as_str().unwrap().starts_with("http://web-shop.localhost:"));

    app("scale shop/web 1").expect_code(0);
    app("restart shop/web").expect_code(0);
    // The restart is skipped, since it has changed nothing in the definition.
    assert!(app("rollback shop/web").expect_code(0).stdout.contains("scale to 2 instances"));
    let saved = app("show shop/web -o json").expect_code(0).stdout;
    let unchanged = with_stdin(&cluster.folder, "app deploy -", &saved).expect_code(0);
    assert!(unchanged.stdout.starts_with("/shop/web: unchanged"), "{unchanged:?}");
    assert!(!app("show shop/web").expect_code(0).stdout.contains("api-shop"));

    let emptied = with_stdin(&cluster.folder, "app deploy -", "{id: shop, apps: []}");
    assert!(
        emptied.expect_code(REFUSED).stderr.contains("/shop/api, which its group does not list")
    );
    assert_snapshot!(app("remove web").expect_code(REFUSED).stderr, @r#"mesoform: the cluster "local" has no app /web; did you mean /shop/web?"#);
    app("remove shop").expect_code(REFUSED);
    app("remove / --yes").expect_code(USAGE);
    app("remove .. --yes").expect_code(REFUSED);
    app("remove shop --yes").expect_code(0);
    assert!(app("list -o json").expect_code(0).events().is_empty());
}

#[test]
fn mistakes_failures_and_shortages_are_explained() {
    let cluster = start();
    let folder = &cluster.folder;
    let utf16 = "\u{feff}id: a\r\ncmd: x\r\nmem: much\r\ncpu: 1\r\n---\r\nid: b\r\n".encode_utf16();
    folder.write("a.yml", &utf16.flat_map(u16::to_le_bytes).collect::<Vec<u8>>());
    folder.write("b.json", b"{\n\"id\": }");
    folder.write("ok.yml", b"{id: ok, cmd: sleep 1000}");
    assert_snapshot!(folder.call("app deploy ok.yml a.yml b.json").expect_code(REFUSED).stderr, @r#"
    warning: a.yml:4: cpu: unknown field, ignored; did you mean 'cpus'?
    note: on the cluster "local"
    mesoform: 3 mistakes in the definitions; nothing was changed:
      a.yml:3: mem: must be a number
      a.yml:6: an app needs cmd, args or a container, and not both cmd and args
      b.json:2: invalid JSON in column 7: expected value
    "#);
    assert!(folder.call("app list -o json").events().is_empty());

    let labelled =
        with_stdin(folder, "app deploy - --check", "{id: a, cmd: x, labels: {HAPROXY_0_X: y}}");
    assert!(labelled.stderr.starts_with("warning: /a: label HAPROXY_0_X"), "{labelled:?}");

    // Without health checks, the deployment itself succeeds.
    folder.write("crash.yml", b"id: crash\ncmd: printf 'oops\\033[2J\\n'; exit 3\nmem: 16");
    let crash = folder.call("app deploy crash.yml").expect_code(HOST_FAILED).stderr;
    assert!(crash.contains("status 3") && crash.contains("  | oops"), "{crash}");
    assert!(!crash.contains('\x1b'), "{crash}");
    folder.call("app remove crash -y").expect_code(0);

    folder.write("big.yml", b"id: big\ncmd: sleep 1000\nmem: 2048\nenv: {TOKEN: hunter2}");
    assert_snapshot!(folder.call("app deploy big.yml --check").expect_code(HOST_FAILED).stdout, @r#"
    /big: create with 1 instance
        + cmd: "sleep 1000"
        + mem: 2048
        + env.TOKEN: (hidden)
        + portDefinitions[0].port: 10000
      does not fit: room for 0 of 1 new instance; 1 agent lacks memory: 2048 MB asked, 1024 MB free
    1 change would be made; nothing was changed
    "#);
    let mut deploy = folder.command("app deploy big.yml");
    let mut deploy = deploy.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut stderr = BufReader::new(deploy.stderr.take().unwrap());
    assert!((&mut stderr).lines().any(|line| line.unwrap().contains("1 agent lacks memory")));
    kill(Pid::from_raw(deploy.id().try_into().unwrap()), Signal::SIGINT).unwrap();
    let mut rest = String::new();
    stderr.read_to_string(&mut rest).unwrap();
    assert!(rest.contains("the deployment continues"), "{rest}");
    assert_eq!(deploy.wait().unwrap().code(), Some(130));
    folder.call("app deploy big.yml --timeout 1").expect_code(HOST_FAILED);
    assert_snapshot!(folder.call("app scale big 2").expect_code(REFUSED).stderr, @r#"
    note: on the cluster "local"
    mesoform: a deployment of the same apps is still running; nothing was changed
      it waits for /big: 1 agent lacks memory: 2048 MB asked, 1024 MB free
    add --force to make this change anyway, or undo that deployment with `mesoform app rollback /big`
    "#);
    folder.call("app rollback big --yes").expect_code(0);
    assert!(folder.call("app list -o json").events().is_empty());
}

#[test]
fn a_rollback_returns_to_the_release_that_worked() {
    let cluster = start();
    let app = |line: &str| cluster.folder.call(&format!("app {line}"));
    let deploy = |mem: u32, options: &str| {
        let check = "{protocol: COMMAND, command: {value: 'true'}, delaySeconds: 0}";
        let web = format!(
            "{{id: web, cmd: exec sleep 1000, cpus: 0.1, mem: {mem}, healthChecks: [{check}], \
             labels: {{MESOFORM_PREEMPTIBLE: true}}}}"
        );
        with_stdin(&cluster.folder, &format!("app deploy - {options}"), &web)
    };
    deploy(31, "--yes").expect_code(0);
    assert!(deploy(2048, "--check").expect_code(HOST_FAILED).stdout.contains("fits on no agent"));
    deploy(2048, "--no-wait").expect_code(0);
    deploy(33, "--force").expect_code(0);
    app("scale web 2").expect_code(0);
    assert!(app("show web").stdout.contains("never ready    changed mem"));
    app("rollback web --keep-instances").expect_code(0);
    let web = &app("show web -o json").events()[0];
    assert_eq!((web["mem"].as_f64(), web["wanted"].as_u64()), (Some(31.0), Some(2)));
}

#[test]
fn events_of_one_app_are_printed() {
    let cluster = start();
    let mut events = cluster.folder.command("app events b");
    let mut events = events.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut notes = BufReader::new(events.stderr.take().unwrap()).lines();
    assert!(notes.any(|line| line.unwrap().contains("waiting for events")));
    for id in ["a", "b"] {
        let app = format!("{{id: {id}, cmd: sleep 1000, mem: 16}}");
        with_stdin(&cluster.folder, "app deploy - --no-wait", &app).expect_code(0);
    }
    let lines = BufReader::new(events.stdout.take().unwrap()).lines().map(Result::unwrap);
    let lines: Vec<String> = lines.take_while(|line| !line.ends_with("has finished")).collect();
    events.kill().unwrap();
    events.wait().unwrap();
    assert!(lines.iter().all(|line| line.contains(" /b: ")), "{lines:?}");
    assert!(lines.iter().any(|line| line.contains(": running")), "{lines:?}");
}

#[test]
fn a_missing_cluster_is_reported() {
    assert!(mesoform("app list").expect_code(USAGE).stderr.contains("`mesoform up` starts one"));
    let closed = Port::reserve();
    let refused = mesoform(&format!("app list --url {}", closed.address()));
    assert!(refused.expect_code(UNREACHABLE).stderr.contains("connection refused"));
    let without_credentials = Folder::with_inventory("[masters]\nh1\n").call("app list");
    assert!(without_credentials.expect_code(REFUSED).stderr.contains("`mesoform adopt`"));
}

#[test]
fn volumes_are_listed_recovered_and_wiped() {
    let cluster = start();
    let folder = &cluster.folder;
    let app = |line: &str| folder.call(&format!("app {line}"));
    let volume = "{containerPath: data, mode: RW, persistent: {size: 8}}";
    let cmd = "echo start >>data/log; exec sleep 1000";
    let definition =
        format!("{{id: db, cmd: {cmd}, container: {{type: MESOS, volumes: [{volume}]}}}}");
    folder.write("db.yml", definition.as_bytes());
    let expect_log = |expected: &str| {
        let log = || {
            Some(app("volumes db -o json").events().first()?["path"].as_str()?.to_owned() + "/log")
        };
        let has_content = |path| std::fs::read_to_string(path).is_ok_and(|log| log == expected);
        eventually(expected, Duration::from_secs(60), || log().is_some_and(has_content));
    };
    app("deploy db.yml").expect_code(0);
    expect_log("start\n");
    assert!(app("show db").expect_code(0).stdout.contains("8 MiB  in-use"));

    assert!(app("remove db").expect_code(REFUSED).stderr.contains("kept until it is wiped"));
    let removed = app("remove db --yes").expect_code(0).stdout;
    assert!(removed.contains("to recover it, deploy /db with the volume data"), "{removed}");
    assert!(app("volumes").expect_code(0).stdout.contains("retained"));
    let status = folder.call("status").expect_code(0).stdout;
    assert!(status.contains("note: no app uses the volume data of /db"), "{status}");
    let further = volume.replace("data", "logs");
    folder.write("renamed.yml", definition.replace(volume, &further).as_bytes());
    assert!(app("deploy renamed.yml --check").stdout.contains("starts without this data"));
    folder.write("db.yml", definition.replace(volume, &format!("{volume}, {further}")).as_bytes());
    app("deploy db.yml").expect_code(0);
    expect_log("start\nstart\n");

    assert!(app("wipe db").expect_code(REFUSED).stderr.contains("the volume data of /db"));
    assert!(app("wipe db 1234 --yes").expect_code(REFUSED).stderr.contains("nothing was deleted"));
    app("wipe db --yes").expect_code(0);
    expect_log("start\n");
}
