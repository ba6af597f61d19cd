//! Backs up and restores the quorum (the key-value store). Also starts a new quorum from the last
//! remaining server (voter) after the majority was lost.

use std::time::Duration;

use crate::quorum_rebuilt::lost_data_is_restored;
use crate::suggested_commands::{commands_for, run_mesoform, run_suggested_commands};
use crate::voters::{lose_disks, start_voters, stop_voters, three_hosts_with_all_services};
use mesoform_tests::{Cluster, Host, Rig, Run, eventually};

const TIMEOUT: Duration = Duration::from_secs(180);
/// The file in the data folder that a command locks while it prepares new data.
const PREPARATION_LOCK: &str = ".workshop";

#[test]
fn backup_and_restore_long() {
    let Some(rig) = Rig::with_binary("backup_and_restore") else { return };
    let (hosts, cluster) = three_hosts_with_all_services(&rig);
    let web = cluster.create_web("/web", 2);
    let before = web.expect_responding(2);
    let prober = web.probe(&before);
    cluster.etcdctl(&[&hosts[0]], &["put", "saved", "yes"]).expect_success();

    // A backup does not need all voters.
    hosts[2].service("quorum").stop();
    let file = rig.dir().join("quorum.backup").display().to_string();
    let backup = cluster.run(&["backup", "-o", &file]).expect_success();
    println!("{backup}");
    let mode =
        std::os::unix::fs::PermissionsExt::mode(&std::fs::metadata(&file).unwrap().permissions());
    assert_eq!(mode & 0o777, 0o600);
    // `etcdctl snapshot save` creates the same backup, apart from the revision.
    let other = rig.dir().join("etcdctl.backup").display().to_string();
    cluster.etcdctl(&[&hosts[0]], &["snapshot", "save", &other]).expect_success();
    cluster.etcdctl(&[&hosts[0]], &["put", "saved", "too late"]).expect_success();
    let later = cluster.create_web("/later", 1);
    let late = later.expect_responding(1);
    rig.log("the backup is saved");

    // Errors: an invalid file name, and a full disk.
    let dir = rig.dir().display().to_string();
    cluster.run(&["backup", "-o", &dir]).expect_refused().expect_output("is a folder");
    backup_to_a_full_disk(&rig, &cluster);

    // A restore refuses to overwrite data without permission, and refuses damaged files.
    cluster.run(&["restore", &file, "--yes"]).expect_refused().expect_output("--overwrite");
    cluster.run(&["restore", &file, "--overwrite"]).expect_refused().expect_output("--yes");
    let mut damaged = std::fs::read(&file).unwrap();
    let middle = damaged.len() / 2;
    damaged[middle] ^= 1;
    let broken = rig.dir().join("broken.backup");
    std::fs::write(&broken, damaged).unwrap();
    let broken = broken.display().to_string();
    cluster.run(&["restore", &broken, "--yes"]).expect_refused().expect_output("checksum");
    // It also refuses the backup of another cluster, even with --yes.
    let foreign = ["restore", &file, "--yes", "--overwrite", "-e", "mesoform_cluster_name=other"];
    cluster.run(&foreign).expect_refused().expect_output("add --from-cluster cluster");

    let restored = cluster.run(&["restore", &file, "--overwrite", "--yes"]).expect_success();
    println!("{restored}");
    rig.log("the backup is restored");
    let saved = cluster.etcdctl(&[&hosts[2]], &["get", "saved", "--print-value-only"]);
    assert_eq!(saved.expect_success().text(), "yes");
    cluster.up().expect_success().expect_output("0 changes");
    assert_eq!(web.expect_responding(2), before, "the running tasks are known and continue");
    eventually("tasks without an app are killed", TIMEOUT, || !later.answers(&late[0]));
    web.scale(3).expect_status(200);
    web.expect_responding(3);
    rig.log(&format!("the app answered all {} probe requests", prober.expect_all_answered()));

    // These steps keep the data; `lost_ca_is_replaced_and_volumes_stay_long` runs them.
    let commands = commands_before_ca_expires(&rig, &cluster);
    let for_cluster = |command| format!("mesoform {command} -i {}", cluster.inventory().display());
    assert_eq!(commands, ["down --keep-data --delete-certs", "up"].map(for_cluster));

    // Restore the backup on empty hosts, with a new CA.
    run_mesoform(&cluster, "mesoform down").expect_success();
    rig.log("`mesoform down` has finished");
    let ca = || std::fs::read(cluster.operator_dir().join("ca.crt")).unwrap();
    let old_ca = ca();
    std::fs::rename(cluster.operator_dir(), rig.dir().join("old-folder")).unwrap();
    run_mesoform(&cluster, &format!("mesoform restore {other}")).expect_success();
    let saved = cluster.etcdctl(&[&hosts[1]], &["get", "saved", "--print-value-only"]);
    assert_eq!(saved.expect_success().text(), "yes");
    web.expect_responding(2);
    assert_ne!(ca(), old_ca);
    rig.log("restored on bare hosts");
    interrupted_restore_is_completed(&rig, &cluster, &hosts);
    lost_data_is_restored(&rig, &cluster, &hosts, &web);
}

#[test]
fn majority_lost_for_good_long() {
    let Some(rig) = Rig::with_binary("majority_lost_for_good") else { return };
    let (hosts, cluster) = three_hosts_with_all_services(&rig);
    let web = cluster.create_web("/web", 3);
    let before = web.expect_responding(3);
    let prober = web.probe(&before);
    cluster.etcdctl(&[&hosts[2]], &["put", "kept", "yes"]).expect_success();
    // Wait until h3, the voter that will remain, has the last write.
    eventually("h3 has the key", TIMEOUT, || {
        let get = ["get", "kept", "--consistency=s", "--print-value-only"];
        cluster.etcdctl(&[&hosts[2]], &get).text() == "yes"
    });
    let force_args = ["restart", "quorum", "--force-new-cluster", "h3"];
    cluster
        .run(&[&force_args[..], &["--yes"]].concat())
        .expect_refused()
        .expect_output("reports that the quorum has a leader");

    let not_a_voter = cluster.run(&["restart", "quorum", "--force-new-cluster", "h4", "--yes"]);
    not_a_voter
        .expect_refused()
        .expect_output("h4 is not a voter")
        .expect_output("the voters are h1, h2, h3");

    lose_disks(&hosts[..2]);
    rig.log("the disks of h1 and h2 are lost");
    eventually("there is no consensus", TIMEOUT, || cluster.status().has_output("no consensus"));
    let empty = cluster.run(&["restart", "quorum", "--force-new-cluster", "h1", "--yes"]);
    empty
        .expect_refused()
        .expect_output("h1 has no data of a quorum; voters that may have some: h3");
    // Start the voters of h1 and h2 only after the check above: h3 may send them data until it
    // notices that it has lost its majority.
    start_voters(&hosts[..2]);
    // If its data cannot be prepared, the voter continues with the old data.
    let identity = voter_checksums(&hosts[2]).lines().next().map(str::to_owned);
    let preparation_lock = LockHolder::start(&hosts[2], PREPARATION_LOCK);
    let failed = cluster.run(&[&force_args[..], &["--yes"]].concat()).expect_problem();
    println!("{}", failed.expect_output("h3: ").expect_output("another process is preparing"));
    preparation_lock.stop();
    assert_eq!(
        voter_checksums(&hosts[2]).lines().next().map(str::to_owned),
        identity,
        "the voter keeps its identity"
    );
    // Without consensus, the service does not become `active`.
    eventually("the quorum service runs again", TIMEOUT, || {
        hosts[2].service("quorum").state() == "activating"
    });
    // Without a terminal, the command prints what it would do and stops.
    cluster
        .run(&force_args)
        .expect_refused()
        .expect_output("will be lost")
        .expect_output("h3: quorum ");
    let commands = commands_for(&cluster, "cannot recover by itself: 2 of its 3 voters");
    let [force] = &commands[..] else { panic!("{commands:?}") };
    println!("{}", run_mesoform(&cluster, force).expect_success());
    rig.log("h3 has started a new quorum");
    cluster.expect_healthy();
    for host in &hosts {
        let kept = cluster.etcdctl(&[host], &["get", "kept", "--print-value-only"]);
        assert_eq!(kept.expect_success().text(), "yes", "{}", host.name());
    }
    cluster.up().expect_success().expect_output("0 changes");
    assert_eq!(web.expect_responding(3), before);
    web.scale(4).expect_status(200);
    web.expect_responding(4);
    // The cluster tolerates a failure again.
    hosts[2].service("quorum").stop();
    eventually("two of three voters continue", TIMEOUT, || {
        cluster.etcdctl(&[&hosts[0], &hosts[1]], &["put", "after", "1"]).success()
    });
    rig.log(&format!("the app answered all {} probe requests", prober.expect_all_answered()));

    start_voters(&hosts[2..]);
    cluster.expect_healthy();
    for host in &hosts {
        host.run("rm -rf /var/lib/mesoform/quorum/.replaced-*").expect_success();
    }
    two_quorums(&rig, &cluster, &hosts);
}

/// The commands that `status` suggests in the last year of the cluster's CA.
fn commands_before_ca_expires(rig: &Rig, cluster: &Cluster<'_>) -> Vec<String> {
    let [ca, key, valid] =
        ["ca.crt", "ca.key", "valid.crt"].map(|name| cluster.operator_dir().join(name));
    std::fs::rename(&ca, &valid).unwrap();
    let [ca_path, key, valid_path] = [&ca, &key, &valid].map(|path| path.display().to_string());
    let sign = ["x509", "-days", "300", "-in", &valid_path, "-signkey", &key, "-out", &ca_path];
    rig.run("openssl", &sign).expect_success();
    let commands = commands_for(cluster, "the cluster's CA expires on");
    std::fs::rename(&valid, &ca).unwrap();
    commands
}

fn interrupted_restore_is_completed(rig: &Rig, cluster: &Cluster<'_>, hosts: &[Host; 3]) {
    cluster.etcdctl(&[&hosts[0]], &["put", "saved", "yes"]).expect_success();
    let file = rig.dir().join("quorum.backup").display().to_string();
    cluster.run(&["backup", "-o", &file]).expect_success();
    cluster.etcdctl(&[&hosts[0]], &["put", "saved", "too late"]).expect_success();
    let restore = ["restore", file.as_str(), "--yes"];
    let overwrite = [&restore[..], &["--overwrite"]].concat();

    // Stopped voters still have data.
    stop_voters(hosts);
    let before: Vec<String> = hosts.iter().map(voter_checksums).collect();
    let refused = cluster.run(&restore).expect_refused().expect_output("--overwrite");
    println!("{refused}");
    for host in hosts {
        assert!(refused.has_output(&format!("{} (quorum ", host.name())), "{refused}");
    }
    refused.expect_output("voter not running");
    assert_eq!(
        hosts.iter().map(voter_checksums).collect::<Vec<_>>(),
        before,
        "nothing was changed"
    );
    cluster.restart("quorum").expect_success();
    assert_eq!(saved(cluster, &hosts[0]), "too late");
    rig.log("the data of stopped voters is detected");

    // The first host cannot prepare the data, so the quorum continues.
    let preparation_lock = LockHolder::start(&hosts[0], PREPARATION_LOCK);
    let failed = cluster.run(&overwrite).expect_problem().expect_output("h1: ");
    println!(
        "{}",
        failed.expect_output("another process is preparing").expect_output("nothing was changed")
    );
    assert_eq!(saved(cluster, &hosts[0]), "too late");
    // After an outage of the quorum, the agents need a moment to find the leading master again.
    cluster.expect_healthy();
    preparation_lock.stop();
    rig.log("nothing was changed");

    // Another process locks the data of the last voter, so the command fails when some data was
    // already moved aside.
    let data_lock = LockHolder::start(&hosts[2], "lock");
    let failed = cluster.run(&overwrite).expect_problem().expect_output("h3: ");
    println!(
        "{}",
        failed.expect_output("another process uses").expect_output("the same command again")
    );
    data_lock.stop();
    println!("{}", cluster.run(&overwrite).expect_success());
    assert_eq!(saved(cluster, &hosts[1]), "yes");
    cluster.up().expect_success().expect_output("0 changes");
    rig.log("the next run has finished the change");
}

/// The old quorum continues on unreachable hosts, and the operator starts a new one despite a
/// warning.
fn two_quorums(rig: &Rig, cluster: &Cluster<'_>, hosts: &[Host; 3]) {
    let [h1, h2, h3] = hosts;
    cluster.etcdctl(&[h1], &["put", "saved", "yes"]).expect_success();
    let file = rig.dir().join("quorum.backup").display().to_string();
    cluster.run(&["backup", "-o", &file]).expect_success();

    let others = [h2, h3];
    for other in others {
        rig.disconnect(h1, other);
        other.run("systemctl stop ssh.socket ssh.service");
    }
    eventually("the quorum of h2 and h3 continues", TIMEOUT, || {
        cluster.etcdctl(&[h2, h3], &["put", "saved", "too late"]).success()
    });
    rig.log("h2 and h3 cannot be reached, but their quorum continues");
    let restore = ["restore", &file, "--overwrite", "--yes"];
    let refused = cluster.run(&restore).expect_refused().expect_output("add --without h2,h3");
    println!("{refused}");
    // It is enough to name h2 in `--without`, since h3 alone is no majority.
    cluster.run(&[&restore[..], &["--without", "h2"]].concat()).expect_unreachable();
    rig.log("h1 creates a new quorum, since the operator says that h2 is off");
    assert_eq!(saved(cluster, h1), "yes");
    assert_eq!(saved(cluster, h2), "too late");

    for other in others {
        rig.connect(h1, other);
        other.run("systemctl start ssh.service").expect_success();
    }
    eventually("the hosts are reached again", TIMEOUT, || {
        others.iter().all(|h| h.ssh("root", "true").success())
    });
    let two_leaders = "2 quorums have leaders at the same time";
    let advice = "`mesoform restart quorum --force-new-cluster h1 -i ";
    eventually("the status reports both quorums, and a remedy", TIMEOUT, || {
        let status = cluster.status();
        status.code == 2 && status.has_output(two_leaders) && status.has_output(advice)
    });
    let up = cluster.up().expect_refused().expect_output(two_leaders);
    println!("{up}");
    // Run the command that `status` suggests.
    let restart = ["restart", "quorum", "--force-new-cluster", "h1", "--yes"];
    println!("{}", cluster.run(&restart).expect_success());
    run_suggested_commands(cluster, hosts, Run::success);
    assert_eq!(saved(cluster, h3), "yes");
    let kept = cluster.status().expect_output("found data of a previous key-value store");
    kept.expect_output("h2: /var/lib/mesoform/quorum/.replaced-");
    rig.log("one copy of the old data is left");
}

/// The two remaining voters cannot reach each other, and one of them has more data.
#[test]
fn forced_quorum_refuses_older_voter_long() {
    let Some(rig) = Rig::with_binary("forced_quorum_refuses_older_voter") else { return };
    let (hosts, cluster) = three_hosts_with_all_services(&rig);
    let [h1, h2, h3] = &hosts;
    stop_voters(&hosts[2..]);
    cluster.etcdctl(&[h1, h2], &["put", "acknowledged", "yes"]).expect_success();
    rig.disconnect(h2, h3);
    lose_disks(&hosts[..1]);
    start_voters(&hosts[2..]);
    eventually("both voters report their data, which differs", TIMEOUT, || {
        let status = |host| cluster.etcdctl(&[host], &["endpoint", "status"]).success();
        status(h2) && status(h3) && cluster.status().has_output("no consensus")
    });
    let force_args = ["restart", "quorum", "--force-new-cluster", "h3"];
    for args in [&[][..], &["--yes"]] {
        let refused = cluster.run(&[&force_args[..], args].concat()).expect_refused();
        println!(
            "{}",
            refused.expect_output("has less data than h2").expect_output("name h2 instead")
        );
    }
    let warned = cluster.run(&[&force_args[..], &["--without", "h2"]].concat()).expect_refused();
    warned.expect_output("warning: h2 has data that h3 lacks").expect_output("will be lost");
    rig.log("the command reports that h3 has less data");
    rig.connect(h2, h3);
    cluster.restart("quorum").expect_success();
    let get = ["get", "acknowledged", "--print-value-only"];
    assert_eq!(cluster.etcdctl(&[h3], &get).expect_success().text(), "yes");

    cluster.up().expect_success();
    h1.kill();
    stop_voters(&hosts[1..2]);
    cluster.up().expect_unreachable();
    cluster.etcdctl(&[h2, h3], &["put", "acknowledged", "again"]).expect_success();
    rig.log("h1 is off, and `up` has started the voter of h2");
    expect_short_logs(h2, h3);

    h2.kill();
    let advice = "`mesoform restart quorum --force-new-cluster h3 -i ";
    eventually("the status names the remedy", TIMEOUT, || cluster.status().has_output(advice));
    cluster.run(&[&force_args[..], &["--yes"]].concat()).expect_unreachable();
    assert_eq!(cluster.etcdctl(&[h3], &get).expect_success().text(), "again");
    rig.log("h2 is off, too, and h3 has started a new quorum");
    old_voters_return(&cluster, &hosts);
    for host in &hosts {
        assert_eq!(cluster.etcdctl(&[host], &get).expect_success().text(), "again");
    }
    rig.log("the old voters have joined the new quorum");
}

/// The hosts of the old quorum boot one after the other. The first voter gets the new data with the command that
/// `status` suggests, the second one by hand. The agents refuse the masters of the new quorum until the operator confirms
/// that quorum, so both runs of `up` report a problem.
fn old_voters_return(cluster: &Cluster<'_>, hosts: &[Host; 3]) {
    let [first, second, _] = hosts;
    first.boot();
    let problem =
        |host: &Host| format!("{}: its voter has the data of another quorum", host.name());
    let commands = commands_for(cluster, &problem(first));
    let [up] = &commands[..] else { panic!("{commands:?}") };
    println!("{}", run_mesoform(cluster, up));
    second.boot();
    eventually("the status names the next voter", TIMEOUT, || {
        cluster.status().has_output(&problem(second))
    });
    let renew = "systemctl stop mesoform-quorum && /opt/mesoform/bin/mesoform voter renew";
    second.run(renew).expect_success();
    println!("{}", cluster.up());
    run_suggested_commands(cluster, hosts, Run::success);
}

/// The leading master logs that the agent of h1 is lost. The other agents log the start and the
/// end of the time without a master, not each attempt to find one.
fn expect_short_logs(h2: &Host, h3: &Host) {
    let lost = "journalctl --no-pager -u mesoform-master | grep 'host=\"h1\"' | \
        grep -E 'does not respond|did not register again'";
    eventually("a master has logged that h1 is lost", TIMEOUT, || {
        [h2, h3].iter().any(|host| host.run(lost).success())
    });
    for host in [h2, h3] {
        let count = |text: &str| -> usize {
            let lines = format!("journalctl --no-pager -u mesoform-agent | grep -c '{text}'");
            host.run(&lines).text().parse().unwrap()
        };
        let failures = count("retrying until a master accepts");
        let registrations = count("registered agent_id=");
        // The agent may still look for a master.
        assert!(failures <= registrations + 1, "{failures} > {registrations} on {}", host.name());
    }
}

/// The backup does not fit on the disk: the previous file is kept, and no partial file is left.
fn backup_to_a_full_disk(rig: &Rig, cluster: &Cluster<'_>) {
    let disk = rig.dir().join("disk");
    std::fs::create_dir(&disk).unwrap();
    let (path, file) = (disk.display().to_string(), disk.join("b").display().to_string());
    rig.run("mount", &["-t", "tmpfs", "-o", "size=8k", "none", &path]).expect_success();
    std::fs::write(&file, "the last backup").unwrap();
    let failed = cluster.run(&["backup", "-o", &file]);
    let (file_count, content) =
        (std::fs::read_dir(&disk).unwrap().count(), std::fs::read_to_string(&file));
    rig.run("umount", &[&path]).expect_success();
    let failed =
        failed.expect_refused().expect_output(&file).expect_output("cannot write the backup");
    println!("{}", failed.expect_output("free some space"));
    assert_eq!((file_count, content.unwrap().as_str()), (1, "the last backup"));
}

/// A process on a host that takes a lock in a data folder as soon as it is free, and keeps it.
struct LockHolder<'h>(&'h Host);

impl<'h> LockHolder<'h> {
    fn start(host: &'h Host, lock: &str) -> Self {
        let lock = format!("/var/lib/mesoform/quorum/{lock}");
        let hold = format!("systemd-run -q --unit=holder flock {lock} sleep infinity");
        host.run(&hold).expect_success();
        Self(host)
    }

    fn stop(self) {
        self.0.run("systemctl stop holder").expect_success();
    }
}

/// Checksums of a voter's files. The first line is for `voter.json`, the voter's identity.
fn voter_checksums(host: &Host) -> String {
    let output =
        host.run("cd /var/lib/mesoform/quorum && sha256sum voter.json log.redb state.redb");
    output.expect_success().text().to_owned()
}

/// The value of the key `saved`.
fn saved(cluster: &Cluster<'_>, host: &Host) -> String {
    let get = cluster.etcdctl(&[host], &["get", "saved", "--print-value-only"]);
    get.expect_success().text().to_owned()
}
