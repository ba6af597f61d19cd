//! Causes the faults.

use super::PROJECT;
use super::fault::{Fault, LEAKING_PROJECT, SICK_APP};
use super::reports::Reports;
use super::webhook::WEBHOOK_PORT;
use crate::history::HOST_COUNT;
use crate::site::Site;
use crate::words::FaultKind;
use mesoform_tests::{Host, eventually};
use serde_json::json;
use std::fs;
use std::thread::sleep;
use std::time::Duration;

/// No container listens there.
pub const CLOSED_PORT: u16 = 7778;
const TIMEOUT: Duration = Duration::from_secs(180);
/// Longer than the cluster waits for a silent agent.
const REBOOT_TIME: Duration = Duration::from_secs(15);
const MAINTENANCE_TIME: Duration = Duration::from_secs(22);
const BLACKOUT_TIME: Duration = Duration::from_secs(7);
const NO_MAJORITY_TIME: Duration = Duration::from_secs(60);
/// Services, probes and apps each notice a broken path at another time, and each could send an alert.
const DISCONNECT_TIME: Duration = Duration::from_secs(60);
const SMALL_DISK_MIB: u32 = 200;
const SMALL_MEMORY_MIB: u32 = 700;
/// Takes 16 MiB each second. It ends at 1 GiB, so that it cannot harm the machine.
const LEAK: &str = r#"exec awk 'BEGIN {
    mib = "x"; for (i = 0; i < 20; i++) mib = mib mib
    for (i = 0; i < 1024; i++) { kept[i] = mib i; if (i % 16 == 0) system("sleep 1") }
}'"#;
/// People save the output of `nft list ruleset`, and a line that does not load leaves them without a firewall.
const LOAD_SAVED_TABLES: &str = "nft list tables | grep mesoform | while read -r table; do nft list $table; done \
    | unshare --net nft -f -";
/// Those of VXLAN and WireGuard.
const TUNNEL_PORTS: &str = "-p udp -m multiport --dports 4789,5059";

/// Causes the fault. If it lasts until somebody ends it, `meanwhile` runs before that. Releases are made by the caller.
pub fn inject(site: &Site<'_>, fault: &Fault, meanwhile: impl FnOnce()) {
    let (rig, host) = (site.rig, &site.hosts[fault.host - 1]);
    let run = |command: &str| drop(host.run(command).expect_success());
    let mesoform = |args: &[&str]| drop(site.mesoform(args).expect_success());
    let service = || host.service(&fault.daemon().to_string());
    match fault.step.kind {
        FaultKind::Release | FaultKind::Again => unreachable!("the caller replaces these"),
        FaultKind::Restart => mesoform(&["restart", &fault.daemon().to_string()]),
        FaultKind::Drain => {
            mesoform(&["drain", &fault.host_name(), "--yes", "--timeout", "300"]);
            sleep(MAINTENANCE_TIME);
            mesoform(&["undrain", &fault.host_name()]);
        }
        FaultKind::DockerUpdate => {
            run("systemctl stop docker.socket docker.service");
            sleep(MAINTENANCE_TIME);
            run("systemctl start docker.service");
        }
        FaultKind::Kill => service().kill(),
        FaultKind::Hang => service().pause(),
        FaultKind::CrashLoop => {
            let folder = format!("/run/systemd/system/mesoform-{}.service.d", fault.daemon());
            let failure = r"[Service]\nExecStart=\nExecStart=/bin/false\n";
            run(&format!("mkdir -p {folder} && printf '{failure}' >{folder}/fail.conf"));
            run("systemctl daemon-reload");
            service().kill();
            meanwhile();
            run(&format!("rm -r {folder} && systemctl daemon-reload"));
        }
        FaultKind::KillInstance => {
            let containers = site.containers_of(PROJECT);
            let container = containers.iter().find(|container| container.host == fault.host);
            assert!(site.kill_container(container.expect("the host has an instance")));
        }
        FaultKind::SickApp => with_sick_app(site, meanwhile),
        FaultKind::MuteLeader => {
            let rule = format!("OUTPUT -p tcp --dport {WEBHOOK_PORT}");
            while_dropping(host, &[rule], || with_sick_app(site, meanwhile));
        }
        FaultKind::Leak => with_leak(site, fault, meanwhile),
        FaultKind::DockerHang => {
            run("kill -STOP $(cat /run/docker.pid)");
            meanwhile();
            run("kill -CONT $(cat /run/docker.pid)");
        }
        FaultKind::FullDisk => {
            host.move_voter_to_small_disk(SMALL_DISK_MIB);
            host.fill_small_disk();
            meanwhile();
            host.empty_small_disk();
            host.move_voter_to_own_disk();
        }
        FaultKind::FullDisks => with_full_disks(site, fault, meanwhile),
        FaultKind::FirewallReload => {
            run(LOAD_SAVED_TABLES);
            run("nft flush ruleset");
        }
        FaultKind::FirewallFile => {
            run(
                r"printf '*filter\n:FORWARD ACCEPT\n-A FORWARD -j REJECT\nCOMMIT\n' | iptables-restore",
            );
        }
        FaultKind::ClosedPort => {
            let rule = format!("-A DOCKER-USER -o mesoform0 -p tcp --dport {CLOSED_PORT} -j DROP");
            let rules =
                format!(r"*filter\n-F DOCKER-USER\n{rule}\n-A DOCKER-USER -j RETURN\nCOMMIT\n");
            run(&format!("printf '{rules}' | iptables-restore --noflush"));
        }
        FaultKind::BlockedDns => {
            while_dropping(host, &["INPUT -i mesoform0 -p udp --dport 53".to_owned()], meanwhile);
        }
        FaultKind::Delete => {
            // The kernel refuses to delete a table that a running service owns.
            let deletion = host.run(&fault.step.filter);
            assert!(deletion.success() || deletion.has_output("not permitted"), "{deletion}");
        }
        FaultKind::BlockedTunnel => {
            while_dropping(host, &[format!("INPUT {TUNNEL_PORTS}")], meanwhile);
        }
        FaultKind::LargePackets => {
            let rule = |chain| format!("{chain} -t raw {TUNNEL_PORTS} -m length --length 1401:");
            while_dropping(host, &["PREROUTING", "OUTPUT"].map(rule), meanwhile);
        }
        FaultKind::Disconnect => {
            let other = &site.hosts[fault.next_host() - 1];
            rig.disconnect(host, other);
            sleep(DISCONNECT_TIME);
            meanwhile();
            rig.connect(host, other);
        }
        FaultKind::Partition => {
            rig.isolate(host);
            meanwhile();
            rig.reconnect(host);
        }
        FaultKind::CutOff => {
            let others = || site.hosts.iter().filter(|other| other.name() != host.name());
            others().for_each(|other| rig.disconnect(host, other));
            meanwhile();
            others().for_each(|other| rig.connect(host, other));
        }
        FaultKind::Freeze => {
            host.pause();
            meanwhile();
            host.resume();
        }
        FaultKind::PowerCut => site.without_hosts(&[fault.host], Host::kill, meanwhile),
        FaultKind::Reboot => {
            site.without_hosts(&[fault.host], Host::shut_down, || sleep(REBOOT_TIME));
        }
        FaultKind::Blackout => {
            let all = Vec::from_iter(1..=HOST_COUNT);
            site.without_hosts(&all, Host::kill, || sleep(BLACKOUT_TIME));
        }
        FaultKind::NoMajority => {
            let others = || site.hosts.iter().filter(|other| other.name() != host.name());
            others().for_each(|other| other.service("quorum").stop());
            sleep(NO_MAJORITY_TIME);
            for other in others() {
                other.service("quorum").systemctl("start --no-block").expect_success();
            }
        }
        FaultKind::DataLoss => lose_data(site),
    }
}

fn while_dropping(host: &Host, rules: &[String], meanwhile: impl FnOnce()) {
    rules.iter().for_each(|rule| host.filter(&format!("-I {rule} -j DROP")));
    meanwhile();
    rules.iter().for_each(|rule| host.filter(&format!("-D {rule} -j DROP")));
}

/// The agent moves only while it has no tasks.
fn with_full_disks(site: &Site<'_>, fault: &Fault, meanwhile: impl FnOnce()) {
    let host = &site.hosts[fault.host - 1];
    let move_agent = |commands: &str| {
        site.mesoform(&["drain", &fault.host_name(), "--yes"]).expect_success();
        let stop = "cd /var/lib/mesoform && systemctl stop mesoform-agent && cp -a agent copy";
        let start = "cp -a copy/. agent && rm -r copy && systemctl start mesoform-agent";
        host.run(&format!("{stop} && {commands} && {start}")).expect_success();
        site.mesoform(&["undrain", &fault.host_name()]).expect_success();
    };
    move_agent(&format!("rm -r agent/* && mount -t tmpfs -o size={SMALL_DISK_MIB}m tmpfs agent"));
    host.move_voter_to_small_disk(SMALL_DISK_MIB);
    host.fill_small_disk();
    host.run("cat /dev/zero >/var/lib/mesoform/agent/ballast");
    meanwhile();
    // The early warnings would follow by now.
    sleep(MAINTENANCE_TIME);
    host.run("rm /var/lib/mesoform/agent/ballast").expect_success();
    host.empty_small_disk();
    host.move_voter_to_own_disk();
    move_agent("umount agent");
}

fn with_sick_app(site: &Site<'_>, meanwhile: impl FnOnce()) {
    site.cluster.create_app(&format!("/{SICK_APP}"), &json!({ "cmd": "exit 3" }));
    meanwhile();
    site.mesoform(&["app", "remove", SICK_APP, "--yes", "--force"]).expect_success();
}

/// Lasts at least until the kernel has killed the service.
fn with_leak(site: &Site<'_>, fault: &Fault, meanwhile: impl FnOnce()) {
    let host = &site.hosts[fault.host - 1];
    let service = json!({
        "image": "debian:12", "init": true, "restart": "always", "command": ["sh", "-c", LEAK],
        "deploy": { "placement": { "constraints": [format!("node.hostname == {}", fault.host_name())] } },
    });
    let compose = json!({ "name": LEAKING_PROJECT, "services": { "cache": service } });
    fs::write(site.rig.dir().join("compose.yaml"), compose.to_string()).unwrap();
    host.limit_memory(Some(SMALL_MEMORY_MIB));
    site.mesoform(&["app", "deploy", "compose.yaml"]).expect_success();
    let leaking_process = || host.run("pgrep -ox awk").stdout;
    let first = leaking_process();
    meanwhile();
    eventually("the leaking process is killed, and starts again", TIMEOUT, || {
        !["", first.as_str()].contains(&leaking_process().as_str())
    });
    site.mesoform(&["app", "remove", LEAKING_PROJECT, "--yes", "--force"]).expect_success();
    host.limit_memory(None);
}

fn lose_data(site: &Site<'_>) {
    let file = site.rig.dir().join("quorum.backup").display().to_string();
    site.mesoform(&["backup", "-o", &file]).expect_success();
    for service in ["scheduler", "master", "quorum"] {
        site.hosts.iter().for_each(|host| host.service(service).stop());
    }
    for host in site.hosts {
        host.run("rm -r /var/lib/mesoform/quorum/*").expect_success();
    }
    eventually("`status` names the loss", TIMEOUT, || {
        Reports::read(site).status_says("the data of the quorum is lost")
    });
    site.mesoform(&["restore", &file, "--yes"]).expect_success();
    fs::remove_file(file).unwrap();
}
