//! Tests of the rig (the hosts and the network of an end-to-end test): booting, connections, power
//! failures, pauses and network failures.

use std::time::{Duration, Instant};

use mesoform_tests::{Request, Rig, Run, eventually};

const TIMEOUT: Duration = Duration::from_secs(120);

#[test]
fn test_machines_boot_long() {
    let Some(rig) = Rig::new("test_machines_boot") else { return };
    let started = Instant::now();
    let [h1, h2, h3] = rig.hosts(["h1", "h2", "h3"]);
    println!("three hosts answer after {:.1} s", started.elapsed().as_secs_f32());

    for host in [&h1, &h2, &h3] {
        assert_eq!(host.ssh("root", "hostname").expect_success().text(), host.name());
        let state = host.run("systemctl is-system-running --wait").text().to_owned();
        assert_eq!(state, "running", "{}", host.run("systemctl --failed").text());
    }
    h1.ssh("admin", "sudo -n id -u").expect_success().expect_output("0");
    h1.ssh("guarded", "sudo -n true").expect_code(1).expect_output("a password is required");
    h1.ssh("guarded", "echo correct horse | sudo -S -p '' id -u")
        .expect_success()
        .expect_output("0");
    // Each host has its own services, and the hosts reach each other.
    h1.run("systemd-run --unit=mine sleep 1000").expect_success();
    h2.run("systemctl is-active mine").expect_output("inactive");
    h2.run("! pgrep -x sleep").expect_success();
    expect_reachable(&h1, &h2);

    // After a power failure, only the disk remains.
    h1.run("echo kept >/root/kept").expect_success();
    h1.kill();
    assert!(!h1.has_power());
    let boot_time = h1.boot();
    println!("a host is back after {:.1} s", boot_time.as_secs_f32());
    assert_eq!(h1.ssh("root", "cat /root/kept").expect_success().text(), "kept");
    h1.run("systemctl is-active mine").expect_output("inactive");

    // A blocked connection between two hosts does not affect the third one.
    rig.disconnect(&h1, &h2);
    assert!(!can_reach_sshd(&h1, &h2) && !can_reach_sshd(&h2, &h1));
    expect_reachable(&h1, &h3);
    expect_reachable(&h2, &h3);
    rig.connect(&h1, &h2);
    expect_reachable(&h1, &h2);
    rig.isolate(&h3);
    assert!(!can_reach_sshd(&h1, &h3) && !h3.ssh("root", "true").success());
    rig.reconnect(&h3);
    eventually("h3 is reached", TIMEOUT, || h3.ssh("root", "true").success());

    // A paused host accepts connections but does not answer.
    h2.pause();
    assert!(!h2.ssh("root", "true").success());
    h2.resume();
    eventually("h2 responds again", TIMEOUT, || h2.ssh("root", "true").success());
}

/// Images and packages come from the operator's machine, without internet access.
#[test]
fn hosts_run_containers_long() {
    let Some(rig) = Rig::new("hosts_run_containers") else { return };
    let (_registry, _packages) = (rig.start_registry(), rig.serve_packages());
    let bare = rig.container_host("bare");
    let [host] = rig.docker_hosts(["docker"]);
    host.run("docker run -d --name web -p 80:80 -e SAYS=hello example/webapp:v1").expect_success();
    let page = Request::get(&format!("http://{}/", host.address()));
    let serves = || rig.http(&page).body.contains("SAYS=hello");
    eventually("the container answers", TIMEOUT, serves);
    host.run("docker run --rm -m 32m rig/hungry:1").expect_code(137);
    host.kill();
    host.boot();
    host.run("docker start web").expect_success();
    eventually("the container is still there", TIMEOUT, serves);

    bare.boot();
    bare.run("apt-get update && apt-get install -y docker.io && docker info").expect_success();
}

#[test]
fn server_that_cannot_start_fails_with_its_output_long() {
    let Some(rig) = Rig::new("server_that_cannot_start") else { return };
    let start =
        || drop(rig.start_on_port(8000, "sh", &["-c", "echo error $((6 * 7)) >&2; exit 3"]));
    let failure = std::panic::catch_unwind(std::panic::AssertUnwindSafe(start)).unwrap_err();
    let message = failure.downcast_ref::<String>().unwrap();
    for part in ["the server has exited", "[exit 3 ", "error 42"] {
        assert!(message.contains(part), "{message}");
    }
}

/// A test host stands for the developer's machine, and Docker for a package with services.
#[test]
fn packages_of_the_tests_leave_no_service_behind_long() {
    let Some(rig) = Rig::new("packages_of_the_tests") else { return };
    let _packages = rig.serve_packages();
    let host = rig.container_host("developer");
    host.boot();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/packages");
    std::fs::copy(script, host.root().join("packages")).unwrap();
    // The machine's own policy allows all services.
    host.run("ln -sf /bin/true /usr/sbin/policy-rc.d").expect_success();
    let settings = || {
        let list = "systemctl list-unit-files --state=enabled --no-legend | cut -d' ' -f1 && \
                    ls /etc/rc2.d/S* && readlink /usr/sbin/policy-rc.d*";
        host.run(list).expect_success().stdout
    };
    let before = settings();
    assert_eq!(host.run("/packages missing docker.io:dockerd curl:curl").text(), "docker.io");

    host.run("/packages install docker.io:dockerd && dockerd --version").expect_success();
    assert_eq!(settings(), before);
    let states = host.run("systemctl is-active docker docker.socket containerd");
    assert_eq!(states.text(), "inactive\ninactive\ninactive");
}

#[test]
fn rig_removes_everything_long() {
    let Some(rig) = Rig::new("rig_removes_everything") else { return };
    let host = rig.host("h1");
    host.pause();
    let (dir, root) = (rig.dir().to_owned(), host.root());
    let name = dir.file_name().unwrap().to_string_lossy().into_owned();
    drop(rig);
    let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap();
    assert!(!mounts.contains(&root.display().to_string()));
    assert!(!dir.exists() && !std::path::Path::new("/run/netns").join(&name).exists());
    let leftovers = std::fs::read_dir("/sys/fs/cgroup/freezer").into_iter().flatten().flatten();
    let leftovers = leftovers.filter(|entry| entry.file_name().to_string_lossy().contains(&name));
    assert_eq!(leftovers.count(), 0);
    assert!(!host.has_power());
}

/// If a test process is killed, the next test removes its rig.
#[test]
fn killed_rig_is_removed_by_next_long() {
    let Some(rig) = Rig::new("killed_rig_is_removed_by_next") else { return };
    let mut test = std::process::Command::new(std::env::current_exe().unwrap());
    test.args(["--exact", "test_machines_boot::is_killed_not_a_test", "--ignored", "--nocapture"]);
    let mut child = test.stdout(std::process::Stdio::piped()).spawn().unwrap();
    let mut lines = std::io::BufRead::lines(std::io::BufReader::new(child.stdout.take().unwrap()));
    let line =
        lines.find_map(|line| line.ok()?.strip_prefix("rig at ").map(str::to_owned)).unwrap();
    let dir = std::path::PathBuf::from(line);
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(dir.exists());
    // Each new rig removes those whose process has ended.
    drop(Rig::new("next"));
    assert!(!dir.exists());
    let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap();
    assert!(!mounts.contains(dir.to_str().unwrap()), "{mounts}");
    // Other rigs are not removed.
    assert!(rig.dir().exists());
    rig.run("ip", &["link", "show", "br0"]).expect_success();
}

#[test]
#[ignore = "the part of killed_rig_is_removed_by_next_long that is killed"]
fn is_killed_not_a_test() {
    let rig = Rig::new("is_killed").unwrap();
    let _host = rig.host("h1");
    println!("rig at {}", rig.dir().display());
    std::thread::sleep(Duration::from_secs(60));
}

/// A number at the start of an expected text must not match the end of a longer number.
#[test]
fn expected_numbers_are_complete() {
    let run = |stdout: &str| Run {
        command: "mesoform up".to_owned(),
        code: 0,
        stdout: stdout.to_owned(),
        stderr: String::new(),
        took: Duration::ZERO,
    };
    assert!(!run("10 changes on 3 hosts").has_output("0 changes"));
    assert!(run("0 changes on 3 hosts").has_output("0 changes"));
    assert!(run("10 changes, then 0 changes").has_output("0 changes"));
    assert!(run("port 10").has_output("port 1"));
}

#[track_caller]
fn expect_reachable(one: &mesoform_tests::Host, other: &mesoform_tests::Host) {
    eventually(&format!("{} reaches {}", one.name(), other.name()), TIMEOUT, || {
        can_reach_sshd(one, other)
    });
}

/// Whether one host reaches the other's sshd.
fn can_reach_sshd(one: &mesoform_tests::Host, other: &mesoform_tests::Host) -> bool {
    let connect = format!("timeout 2 bash -c 'head -c 4 </dev/tcp/{}/22'", other.address());
    one.run(&connect).text() == "SSH-"
}
