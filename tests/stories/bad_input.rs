//! Invalid input and unsuitable hosts are refused without any change. Messages name the host, the
//! cause and the remedy, and the exit code is right.

use std::fs;
use std::time::Duration;

use mesoform_tests::{Cluster, FileListing, Host, Rig, Run, eventually};
use serde_json::Value;

use crate::certificates_renew_themselves::install_certificates;
use crate::lost_connection::FIND_INCOMPLETE_FILES;
use crate::suggested_commands::{commands_for, run_mesoform};

const THREE_HOSTS: &str = "[masters]\nh1 zoo_id=1\nh2 zoo_id=2\nh3 zoo_id=3\n\n[agents]\nh[1:3]\n";
const TIMEOUT: Duration = Duration::from_secs(120);

#[test]
fn unreachable_and_unauthorized_hosts_are_refused_long() {
    let Some(rig) = Rig::new("unreachable_and_unauthorized_hosts_are_refused") else { return };
    let hosts @ [h1, h2, h3] = &rig.hosts(["h1", "h2", "h3"]);
    let before = files(hosts);

    let no_key = rig.dir().join("no_key");
    fs::write(&no_key, "this is no key").unwrap();
    for key in [no_key.display().to_string(), "/none/such".to_owned()] {
        let inventory = format!("{THREE_HOSTS}[all:vars]\nansible_ssh_private_key_file={key}\n");
        rig.cluster(&inventory)
            .up()
            .expect_refused()
            .expect_output("cluster.ini:")
            .expect_output(&format!("the private key {key} cannot be used"))
            .expect_output("correct ansible_ssh_private_key_file");
    }

    let known = fs::read_to_string(rig.known_hosts()).unwrap();
    let key_of = |host: &Host| {
        let line = known.lines().find(|line| line.starts_with(&format!("{} ", host.address())));
        line.unwrap().split_once(' ').unwrap().1.to_owned()
    };
    let without_h2: Vec<&str> = known.lines().filter(|line| !line.contains(&key_of(h2))).collect();
    fs::write(rig.known_hosts(), without_h2.join("\n") + "\n").unwrap();
    let cluster = rig.cluster(THREE_HOSTS);
    cluster
        .up()
        .expect_unreachable()
        .expect_output("h2: failed: its ssh-ed25519 host key SHA256:")
        .expect_output("is unknown")
        .expect_output("ssh-keyscan")
        .expect_output("one host cannot be reached");
    fs::write(rig.known_hosts(), known.replace(&key_of(h2), &key_of(h3))).unwrap();
    cluster
        .up()
        .expect_unreachable()
        .expect_output("h2: failed: HOST KEY CHANGED")
        .expect_output("known_hosts:2 has ssh-ed25519")
        .expect_output("ssh-keygen -R");
    // `status` suggests to remove the old key, and then to add the new one.
    for (problem, program) in
        [("h2: HOST KEY CHANGED", "ssh-keygen"), ("h2: its ssh-", "ssh-keyscan")]
    {
        let commands = commands_for(&cluster, problem);
        let command = commands.iter().find(|command| command.starts_with(program)).unwrap();
        rig.run("sh", &["-c", command]).expect_success();
    }
    cluster.status().expect_problem().expect_output("mesoform is not installed on any");
    fs::write(rig.known_hosts(), &known).unwrap();

    let wrong_user = THREE_HOSTS.replace("h1 zoo_id=1", "h1 zoo_id=1 ansible_user=nobody");
    rig.cluster(&wrong_user)
        .up()
        .expect_unreachable()
        .expect_output("h1: failed: login as nobody failed")
        .expect_output("authorized_keys");
    // The user `guarded` needs a password for sudo.
    let guarded = THREE_HOSTS.replace("h1 zoo_id=1", "h1 zoo_id=1 ansible_user=guarded");
    rig.cluster(&guarded)
        .up()
        .expect_problem()
        .expect_output("h1: failed: user guarded needs a sudo password")
        .expect_output("set ansible_become_password");
    // mesoform tries the password only once per run, since more attempts could lock the account.
    let wrong = guarded.replace("=guarded", "=guarded ansible_become_pass=wrong");
    rig.cluster(&wrong)
        .up()
        .expect_problem()
        .expect_output("h1: failed: sudo refused the password of user guarded")
        .expect_output("correct ansible_become_pass (")
        .expect_output("cluster.ini:")
        .expect_no_output("resolve its own name");
    let attempts = "journalctl --sync; journalctl --no-pager -t sudo | \
        grep -o '[0-9]* incorrect password attempt.*' | cut -d' ' -f1";
    assert_eq!(h1.run(attempts).text(), "1");
    rig.mesoform(&["status", "-i", "cluster.ini"]).expect_output("sudo refused the password");
    assert_eq!(h1.run(attempts).text(), "1\n1");
    // Missing root rights are reported for all hosts at once, before anything else happens.
    let user = format!("{THREE_HOSTS}[all:vars]\nansible_user=admin\nansible_become=no\n");
    for args in [&["up"][..], &["up", "--check"], &["status"]] {
        let cluster = rig.cluster(&user);
        let run = cluster.run(args);
        for host in hosts {
            let needs =
                |how: &str| format!("{}: {how}needs root: set ansible_become=yes", host.name());
            assert!(run.has_output(&needs("")) || run.has_output(&needs("failed: ")), "{run}");
        }
        run.expect_no_output("create directory").expect_no_output("Upload the binary");
    }

    // If one host is refused, the others are not changed.
    expect_unchanged(&before, hosts);
    h3.kill();
    rig.cluster(THREE_HOSTS)
        .up()
        .expect_unreachable()
        .expect_output(&format!("h3: failed: no connection to {}", h3.address()))
        .expect_output("nothing was changed");
    expect_unchanged(&before, &hosts[..2]);
    rig.mesoform(&["status", "-i", "cluster.ini"]).expect_unreachable().expect_output("h3");
}

#[test]
fn unsuitable_host_is_refused_long() {
    let Some(rig) = Rig::new("unsuitable_host_is_refused") else { return };
    let hosts @ [h1, h2, h3] = &rig.hosts(["h1", "h2", "h3"]);
    let before = files(hosts);

    h1.run("mount -t tmpfs -o size=8m none /opt").expect_success();
    h2.run("mount -t tmpfs -o size=64m none /var/lib").expect_success();
    rig.cluster(THREE_HOSTS)
        .up()
        .expect_refused()
        .expect_output("h1: failed: /opt has 8 MiB free, but ")
        .expect_output("h2: failed: /var/lib has 64 MiB free, but 512 MiB are required")
        .expect_output("free some space there")
        .expect_output("nothing was changed: 2 hosts are not ready for this command");
    h1.run("umount /opt").expect_success();
    h2.run("umount /var/lib").expect_success();

    start_server(h2, 5050, "taken", "busybox httpd -f -p 5050 -h /tmp");
    rig.cluster(THREE_HOSTS)
        .up()
        .expect_refused()
        .expect_output("h2: failed: port 5050 of its master is in use by busybox (pid ")
        .expect_output(", taken.service); stop that")
        .expect_output("mesoform_master_port");
    h2.run("systemctl stop taken").expect_success();

    // An sshd with the environment of a container without an init system.
    let sshd = "mount -t tmpfs none /run/systemd && exec /usr/sbin/sshd -D -p 2222";
    start_server(h3, 2222, "bare", &format!("unshare -m sh -c '{sshd}'"));
    let without_systemd = THREE_HOSTS.replace("h3 zoo_id=3", "h3 zoo_id=3 ansible_port=2222");
    rig.cluster(&without_systemd)
        .up()
        .expect_refused()
        .expect_output("h3: failed: systemd is not process 1")
        .expect_output("install systemd, or use a host");
    h3.run("systemctl stop bare").expect_success();
    expect_unchanged(&before, hosts);

    // A host of another cluster is refused by all commands.
    let other_cluster = rig.cluster_named("theirs.ini", "[masters]\nh1\n\n[agents]\nh1\n");
    other_cluster.up().expect_success();
    let expect_other_cluster = |run: Run| {
        run.expect_output("h1: failed: it belongs to the cluster \"theirs\"")
            .expect_output("not to \"cluster\"; if the inventory file was renamed")
            .expect_output("set mesoform_cluster_name=theirs")
            .expect_output("mesoform down");
    };
    let before = files(hosts);
    expect_other_cluster(rig.cluster(THREE_HOSTS).up().expect_refused());
    let down = rig.mesoform(&["down", "--yes", "-i", "cluster.ini"]).expect_refused();
    down.expect_output("if the inventory was renamed, set mesoform_cluster_name=theirs");
    expect_unchanged(&before, hosts);
    other_cluster.expect_healthy();

    // A second operator, who does not have the first one's folder for the cluster, gets credentials
    // with `mesoform adopt`.
    let operator_dir = rig.dir().join(".mesoform/theirs");
    let first_folder = rig.dir().join("first");
    fs::rename(&operator_dir, &first_folder).unwrap();
    let run = |args: &[&str]| other_cluster.run(args);
    for args in [&["up"][..], &["down", "--yes"], &["restart", "agent"]] {
        run(args).expect_refused().expect_output("`mesoform adopt` gets");
        assert!(!operator_dir.exists(), "a refused run leaves nothing behind");
    }
    expect_unchanged(&before, hosts);
    run(&["adopt"]).expect_success().expect_output("credentials for the cluster \"theirs\"");
    assert!(!operator_dir.join("ca.key").exists() && !operator_dir.join("issuer.key").exists());
    other_cluster.expect_healthy();
    run(&["up"]).expect_success().expect_output("0 changes");
    run(&["restart", "agent"]).expect_success();
    // The second operator can create certificates without the CA's key. An `up` by the first
    // operator then changes nothing.
    h1.run("rm /etc/mesoform/pki/agent.crt").expect_success();
    run(&["up"]).expect_success().expect_output("create certificate /etc/mesoform/pki/agent.crt");
    other_cluster.expect_healthy();
    fs::rename(&operator_dir, rig.dir().join("second")).unwrap();
    fs::rename(&first_folder, &operator_dir).unwrap();
    run(&["up"]).expect_success().expect_output("0 changes");

    // Only the first operator can renew a master's intermediate CA. `status` explains this to the
    // second operator.
    let swap_folders = |current: &str, next: &str| {
        fs::rename(&operator_dir, rig.dir().join(current)).unwrap();
        fs::rename(rig.dir().join(next), &operator_dir).unwrap();
    };
    install_certificates(h1, &operator_dir, &["issuer"], 30);
    swap_folders("first", "second");
    let renew = commands_for(&other_cluster, "on the machine that has the key").remove(0);
    swap_folders("second", "first");
    run_mesoform(&other_cluster, &renew).expect_success();
    swap_folders("first", "second");
    assert!(!other_cluster.expect_healthy().has_output("expires on"));

    // The key of the CA is lost: backup, `down` and `restore` are the documented way to a new CA.
    let file = rig.dir().join("backup").display().to_string();
    run(&["backup", "-o", &file]).expect_success();
    run(&["down", "--yes"]).expect_success();
    fs::rename(&operator_dir, rig.dir().join("second")).unwrap();
    run(&["restore", &file, "--yes"]).expect_success();
    other_cluster.expect_healthy();
    assert!(operator_dir.join("ca.key").exists());
}

/// A disk runs out of inodes during `up`, while `df` still shows free space.
#[test]
fn up_continues_after_a_full_disk_long() {
    let Some(rig) = Rig::new("up_continues_after_a_full_disk") else { return };
    let h1 = rig.host("h1");
    let cluster = rig.cluster("[masters]\nh1\n\n[agents]\nh1\n");
    for (mount_point, inodes) in [("/opt", 4), ("/var/lib/mesoform", 6), ("/etc/mesoform", 7)] {
        let small = format!(
            "mkdir -p {mount_point} && mount -t tmpfs -o size=2g,nr_inodes={inodes} none {mount_point}"
        );
        h1.run(&small).expect_success();
        let full = cluster.up().expect_problem().expect_output("h1: failed: ");
        let full = full.expect_output("the disk is full").expect_output(mount_point);
        println!("{}", full.stderr);
        full.expect_output("df -i");
        assert_eq!(h1.run(FIND_INCOMPLETE_FILES).expect_success().text(), "", "{mount_point}");
        // The session on the host ends shortly after the command.
        let is_unlocked = || h1.run("test ! -e /var/lib/mesoform/lock").success();
        eventually("the host is unlocked", TIMEOUT, is_unlocked);
        if mount_point != "/etc/mesoform" {
            h1.run(&format!("umount {mount_point}")).expect_success();
        }
    }
    // After space was freed, `up` completes the changes.
    h1.run("mount -o remount,nr_inodes=1000 /etc/mesoform").expect_success();
    cluster.up().expect_success().expect_output("\"cluster\" is running");
    cluster.expect_healthy();
    cluster.up().expect_success().expect_output("0 changes");
    agent_disk_fills_up(&h1, &cluster);
    voter_disk_fills_up(&h1, &cluster);
    new_port_is_checked(&h1, &cluster);
}

/// With a full disk, the agent starts no tasks. It continues by itself when there is space.
fn agent_disk_fills_up(host: &Host, cluster: &Cluster<'_>) {
    let folder = "/var/lib/mesoform/agent";
    let small_disk = format!(
        "systemctl stop mesoform-agent && mount -t tmpfs -o size=48m none {folder} && \
         systemctl start mesoform-agent"
    );
    host.run(&small_disk).expect_success();
    host.run(&format!("head -c 64M /dev/zero > {folder}/ballast"));
    let web = cluster.create_web("/web", 1);
    let message = format!(
        "the disk with the data of its agent is full, so tasks cannot start or \
        write files; free some space in {folder}"
    );
    eventually("the status names the folder", TIMEOUT, || cluster.status().has_output(&message));
    host.run(&format!("rm {folder}/ballast")).expect_success();
    web.expect_responding(1);
    cluster.expect_healthy();
    // The log has the start and the end of each outage, not each attempt to write.
    let count = |text: &str| {
        let lines = format!("journalctl --no-pager -u mesoform-agent | grep -c '{text}'");
        host.run(&lines).text().to_owned()
    };
    assert_eq!(count("cannot store the state; retrying"), count("the state is stored again"));
    assert_eq!(count("all tasks can start again"), "1");
}

/// The keys of a client fill the disk of the only voter (server of the key-value store). The
/// commands that `status` suggests free the space again.
fn voter_disk_fills_up(host: &Host, cluster: &Cluster<'_>) {
    host.move_voter_to_small_disk(96);
    eventually("the cluster is healthy with the small disk", TIMEOUT, || {
        cluster.status().success()
    });
    cluster.fill_voters(&[host]).expect_output("database space exceeded");
    let commands = commands_for(cluster, "h1: the disk with its voter's data is nearly full");
    let [delete, compact] = &commands[..] else { panic!("{commands:?}") };
    let run = |command: &str, args: &[&str]| {
        let command = command.strip_prefix("etcdctl ").unwrap();
        cluster.etcdctl(&[host], &[&[command], args].concat()).expect_success()
    };
    let deleted = run(delete, &["filler/", "--prefix", "--write-out=json"]);
    let deleted: Value = serde_json::from_str(deleted.text()).unwrap();
    run(compact, &[&deleted["header"]["revision"].to_string()]);
    eventually("the cluster is healthy again", TIMEOUT, || cluster.status().success());
    cluster.etcdctl(&[host], &["put", "story", "again"]).expect_success();
    host.move_voter_to_own_disk();
    eventually("the cluster is healthy with the original disk", TIMEOUT, || {
        cluster.status().success()
    });
}

/// Changes the scheduler's port. First, `up` refuses the new port, since another program uses it.
/// Then `status` reports that the scheduler still uses the old port, as after an interrupted `up`.
fn new_port_is_checked(h1: &Host, cluster: &Cluster<'_>) {
    let up_with_new_port = ["up", "-e", "mesoform_scheduler_port=8090"];
    start_server(h1, 8090, "taken", "busybox httpd -f -p 8090 -h /tmp");
    for args in [&up_with_new_port[..], &[&up_with_new_port[..], &["--check"]].concat()] {
        cluster
            .run(args)
            .expect_refused()
            .expect_output("h1: failed: port 8090 of its scheduler is in use by busybox (pid ")
            .expect_output(", taken.service); stop that");
    }
    h1.run("systemctl stop taken").expect_success();
    cluster.expect_healthy();

    // `status` compares the modification time of the settings with the start time of the service.
    let scheduler = "/etc/mesoform/scheduler.yml";
    h1.run(&format!("sed -i s/:8080/:8090/ {scheduler} && touch -d '+1 hour' {scheduler}"));
    let run = cluster.status().expect_problem();
    run.expect_output(
        "h1: the scheduler still runs with the settings from before the last `mesoform up`",
    )
    .expect_output(
        "the last run from this machine failed at h1: port 8090 of its scheduler is in use",
    )
    .expect_no_output("no leader elected");
    cluster.run(&up_with_new_port).expect_success();
    cluster.expect_healthy().expect_output("scheduler: h1 leads");
}

/// Runs a command as a unit, and waits until it listens on the port.
#[track_caller]
fn start_server(host: &Host, port: u16, unit: &str, command: &str) {
    host.run(&format!("systemd-run --quiet --unit={unit} {command}")).expect_success();
    let connect = format!("bash -c '</dev/tcp/127.0.0.1/{port}'");
    eventually("the server listens", TIMEOUT, || host.run(&connect).success());
}

/// The files that a refused `up` must not change.
fn files(hosts: &[Host]) -> Vec<FileListing> {
    hosts.iter().map(Host::list_static_files).collect()
}

fn expect_unchanged(before: &[FileListing], hosts: &[Host]) {
    before.iter().zip(files(hosts)).for_each(|(before, after)| before.expect_same(&after));
}
