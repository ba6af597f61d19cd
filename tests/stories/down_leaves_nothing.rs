//! `down` removes everything that mesoform has installed, and nothing else, after confirmation.

use std::time::Duration;

use mesoform_tests::{App, Cluster, FileListing, Host, Rig, eventually};

const TIMEOUT: Duration = Duration::from_secs(120);
const INVENTORY: &str = "[masters]\nh[1:3]\n\n[agents]\nh[1:3]\n";

#[test]
fn down_leaves_nothing_long() {
    let Some(rig) = Rig::new("down_leaves_nothing") else { return };
    let hosts = &rig.hosts(["h1", "h2", "h3"]);
    let bare = &hosts.each_ref().map(list_bare_host);
    let cluster = rig.cluster(INVENTORY);
    cluster.up().expect_success();
    let web = cluster.create_web("/web", 3);
    web.expect_responding(3);
    one_host_is_removed(&rig, &cluster, &web, hosts, bare);
    keep_data_removes_everything_else(&cluster, &web, hosts);
    let tasks = web.expect_responding(3);

    // Without confirmation nothing happens.
    let refused = cluster.run(&["down"]).expect_refused().expect_output("nothing was removed");
    refused.expect_output("h1: remove unit mesoform-quorum.service").expect_output("--yes");
    assert_eq!(web.expect_responding(3), tasks);

    let down = cluster.down().expect_success().expect_output("was removed");
    println!("down took {:.1} s", down.took.as_secs_f32());
    for (host, bare) in hosts.iter().zip(bare) {
        expect_bare(host, bare);
    }
    let has_ended = |task: &mesoform_tests::Task| !web.answers(task);
    assert!(tasks.iter().all(has_ended), "tasks outlive their cluster");
    // The operator's folder remains, since it is needed to create the cluster again.
    assert!(cluster.operator_dir().join("ca.key").exists());

    // If nothing is left to remove, there is no confirmation prompt.
    for args in [&["down", "--yes"][..], &["down"], &["down", "--keep-data"]] {
        cluster.run(args).expect_success().expect_output("0 changes");
    }
    for (host, bare) in hosts.iter().zip(bare) {
        expect_bare(host, bare);
    }
}

/// Removing one host does not affect the others, and the only instance of an app moves first.
fn one_host_is_removed(
    rig: &Rig,
    cluster: &Cluster<'_>,
    web: &App<'_>,
    hosts: &[Host],
    bare: &[FileListing],
) {
    let single = cluster.create_app("/single", &App::web_with_check("/single", 1));
    single.expect_healthy(1);
    let name = single.expect_running(1)[0].host.clone();
    let others = hosts.iter().filter(|host| host.name() != name);
    let [one, other] = others.collect::<Vec<_>>()[..] else { panic!("{name}") };
    let voter = one.name();
    let names = format!("{voter}\n{}\n", other.name());
    let fewer = format!("[quorum]\n{voter}\n\n[masters]\n{names}\n[agents]\n{names}");
    let fewer = rig.cluster(&fewer);
    // The command that `status` suggests for a host that has left the inventory.
    let remove = format!("remove it with `mesoform down -l {name} -i ");
    eventually("the status suggests `mesoform down -l`", TIMEOUT, || {
        fewer.status().has_output(&remove)
    });
    rig.write_inventory(INVENTORY);
    let running = [one, other].map(services);
    single.expect_no_downtime(|| cluster.run(&["down", "-l", &name, "--yes"]).expect_success());
    let removed = hosts.iter().position(|host| host.name() == name).unwrap();
    expect_bare(&hosts[removed], &bare[removed]);
    assert_eq!([one, other].map(services), running);
    let elsewhere = web.expect_responding(3);
    assert!(elsewhere.iter().all(|task| task.host != name), "{elsewhere:?}");
    let up = cluster.up().expect_success();
    println!("up of a host that was taken out took {:.1} s", up.took.as_secs_f32());
    cluster.expect_healthy().expect_output("agents: 3 of 3");
}

fn keep_data_removes_everything_else(cluster: &Cluster<'_>, web: &App<'_>, hosts: &[Host; 3]) {
    let data = hosts.each_ref().map(identity_checksums);
    let down = cluster.run(&["down", "--yes", "--keep-data"]).expect_success();
    down.expect_no_output("/var/lib/mesoform").expect_no_output("/etc/mesoform");
    for (host, data) in hosts.iter().zip(&data) {
        expect_no_traces(host);
        host.run("test ! -e /opt/mesoform && test -d /var/lib/mesoform/quorum").expect_success();
        assert_eq!(&identity_checksums(host), data, "{}", host.name());
    }
    let up = cluster.up().expect_success().expect_no_output("/etc/mesoform/pki");
    up.expect_output("create directory /opt/mesoform");
    web.expect_responding(3);
    cluster.expect_healthy();
}

/// Waits until a host has booted completely, and lists its files.
pub fn list_bare_host(host: &Host) -> FileListing {
    assert_eq!(host.run("systemctl is-system-running --wait").text(), "running");
    host.list_with_contents()
}

pub fn expect_bare(host: &Host, bare: &FileListing) {
    expect_no_traces(host);
    bare.expect_same(&host.list_with_contents());
    assert_eq!(host.run("getent passwd; getent group").text().matches("mesoform").count(), 0);
}

fn expect_no_traces(host: &Host) {
    // Search only the sources and targets of mounts. The options of the host's overlay mount contain the path of the
    // build folder, which may contain "mesoform" too.
    let traces = "pgrep -a mesoform; pgrep -a busybox; \
        systemctl list-units --all --plain --no-legend '*mesoform*'; \
        systemctl list-unit-files --no-legend '*mesoform*'; \
        find /run /tmp /var/tmp /dev/shm /sys/fs/cgroup -name '*mesoform*'; \
        cut -d ' ' -f 1,2 /proc/mounts | grep mesoform";
    // The last session may still be ending. After the timeout, the assertion prints what is left.
    let mut found = String::new();
    let timeout = Duration::from_secs(90);
    let start = std::time::Instant::now();
    eventually("the search for traces ends", timeout * 2, || {
        found = host.run(traces).text().to_owned();
        found.is_empty() || start.elapsed() > timeout
    });
    assert_eq!(found, "", "{}", host.name());
}

fn services(host: &Host) -> String {
    let show = "systemctl show --property=Id,MainPID,InvocationID 'mesoform-[qmsa]*.service'";
    host.run(show).expect_success().stdout
}

/// Checksums of the host's cluster file, credentials, keys and certificates, which make up its
/// identity in the cluster.
fn identity_checksums(host: &Host) -> String {
    host.run("cd /etc/mesoform && sha256sum cluster *.credentials pki/*").expect_success().stdout
}
