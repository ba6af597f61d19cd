//! A host that was set up by its boot document (user data) is in the same state as a host that was
//! set up by `up`. A later `up` changes nothing on that host.

use std::collections::BTreeSet;
use std::time::Duration;

use mesoform_tests::{Host, Rig, eventually};

use crate::boots_from_user_data::has_joined;

const TIMEOUT: Duration = Duration::from_secs(400);
/// Succeeds if systemd has started the units that need no other host. Without this check, the test
/// would not notice if `up` had to start them, since it ignores [`START_UNIT`] in the changes.
const CHECK_UNITS_STARTED: &str = "! systemctl show --property ActiveState mesoform-quorum mesoform-agent | \
    grep -q inactive";
/// The prefix of the changes that start a unit. Masters and schedulers start after the quorum (the
/// key-value store) has formed, and either systemd or `up` may start them.
const START_UNIT: &str = "start unit ";
/// Lists the files of mesoform with types, modes and owners, without the data of services.
const FILES: &str = "cd / && find etc/mesoform opt/mesoform var/lib/mesoform etc/systemd/system \
    -path var/lib/mesoform/runs -prune -o -path 'var/lib/mesoform/*/*' ! -path '*/units/*' -prune -o \
    \\( -path '*mesoform*' -o -name 'mesoform*' \\) -printf '%p %y %m %u:%g %l\\n' | sort";
const USERS: &str = "grep -h ^mesoform /etc/passwd | cut -d: -f1,2,6,7 | sort; \
    grep -h ^mesoform /etc/group | cut -d: -f1,4 | sort";
const UNITS: &str = "systemctl list-unit-files --no-legend --plain 'mesoform*' | \
    grep -v ^mesoform-run- | sort";

#[test]
fn boot_document_has_same_result_as_up_long() {
    let Some(rig) = Rig::new("boot_document_has_same_result_as_up") else { return };
    let [h1, h2] = ["h1", "h2"].map(|name| rig.cloud_host(name));
    let h3 = rig.unbooted_host("h3");
    let address = format!("{}:8000", rig.operator_address());
    // `serve` accepts HTTP and HTTPS on the same port.
    let cluster = rig.cluster(&format!(
        "[masters]\nh[1:3]\n\n[agents]\nh[1:3]\n\n[all:vars]\nmesoform_artifact_url=http://{address}/\n\
         mesoform_join_url=https://{address}\n"
    ));
    let inventory = cluster.inventory().display().to_string();
    for host in [&h1, &h2] {
        let render = ["render", "--cloud-config", "--host", host.name()];
        host.write_user_data(&cluster.run(&render).expect_success().stdout);
    }
    let _server = rig.start_mesoform(&["serve", "-i", &inventory, "--listen", &address]);
    std::thread::scope(|scope| {
        for host in [&h1, &h2, &h3] {
            scope.spawn(|| host.boot());
        }
    });
    for host in [&h1, &h2] {
        eventually("the host has joined and started its services", TIMEOUT, || {
            has_joined(host) && host.run(CHECK_UNITS_STARTED).success()
        });
    }
    rig.log("two hosts have joined");

    let changes = cluster.run(&["up", "--output", "json"]).expect_success().changes();
    let changed_hosts: BTreeSet<&str> = changes
        .iter()
        .filter(|(_, changes)| changes.iter().any(|change| !change.starts_with(START_UNIT)))
        .map(|(host, _)| host.as_str())
        .collect();
    assert_eq!(changed_hosts, BTreeSet::from(["h3"]), "{changes:#?}");
    let again = cluster.run(&["up", "--output", "json"]).expect_success().changes();
    assert!(again.is_empty(), "{again:#?}");
    for command in [FILES, USERS, UNITS] {
        let [booted, set_up] = [&h1, &h3].map(|host| output_lines(host, command));
        assert!(booted.len() > 4, "{booted:#?}");
        assert_eq!(booted, set_up, "{command}");
    }
}

fn output_lines(host: &Host, command: &str) -> Vec<String> {
    host.run(command).expect_success().stdout.lines().map(str::to_owned).collect()
}
