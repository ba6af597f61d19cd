//! Hosts that are machines of a cloud provider, with a fake of its API on loopback. No command contacts a host.

use crate::kit::{CommandOutput, Folder, HOST_FAILED, REFUSED, UNREACHABLE};
use mesoform_cluster::OperatorDir;
use mesoform_tests::clouds::{ApiFault, Hetzner, Metal};
use mesoform_tests::eventually;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Stdio;
use std::time::Duration;

/// The cluster is named after its inventory, `hosts.ini`.
const CLUSTER: &str = "hosts";
const CLUSTER_ID: &str = "0123456789ab";
/// The public SSH key of the operator, which is also used as host key.
const KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILIG2T/B0l0gaqj3puu510tu9N1OkQ4znY3LYuEm5zCF ann";
/// Makes each SSH connection fail without using the network. mesoform does not retry a connection
/// after "Permission denied".
const NO_SSH: &str =
    r#"ansible_ssh_common_args='-F none -o "ProxyCommand=echo Permission denied >&2"'"#;
const TOKEN_VARIABLES: [&str; 3] = ["METAL_AUTH_TOKEN", "PACKET_AUTH_TOKEN", "HCLOUD_TOKEN"];

/// An operator's folder with a cluster of three hosts.
fn metal_folder(metal: &Metal) -> Folder {
    let (url, project) = (metal.url(), Metal::PROJECT);
    folder_with(&format!(
        "[masters]\nm[1:3]\n[all:vars]\nmesoform_provider=metal\nmesoform_metal_url={url}\n\
         mesoform_metal_project={project}\nmesoform_metal_plan=c3.small.x86\nmesoform_metal_os=debian_12\n\
         mesoform_metal_metadata_url={url}\n"
    ))
}

/// An operator's folder with the example inventory for Hetzner Cloud.
fn hetzner_folder(hetzner: &Hetzner) -> Folder {
    let example = without_key(include_str!("../../../../inventories/hetzner.ini"));
    folder_with(&format!("{example}mesoform_hetzner_url={}\n", hetzner.url()))
}

/// Removes the private key from an example inventory, since it is in the home folder of the user.
fn without_key(example: &str) -> String {
    let lines = example.lines().filter(|line| !line.starts_with("ansible_ssh_private_key_file"));
    lines.flat_map(|line| [line, "\n"]).collect()
}

/// `inventory` must end in the section `[all:vars]`.
fn folder_with(inventory: &str) -> Folder {
    let folder =
        Folder::with_binaries(&format!("{inventory}mesoform_authorized_keys=key.pub\n{NO_SSH}\n"));
    folder.write("key.pub", KEY.as_bytes());
    std::fs::create_dir_all(folder.path().join(".mesoform/hosts")).unwrap();
    let state = format!("{{\"id\":\"{CLUSTER_ID}\"}}");
    folder.write(".mesoform/hosts/machines.json", state.as_bytes());
    folder
}

fn call(folder: &Folder, line: &str) -> CommandOutput {
    let tokens = [("METAL_AUTH_TOKEN", Metal::TOKEN), ("HCLOUD_TOKEN", Hetzner::TOKEN)];
    call_with_tokens(folder, &format!("{line} -i hosts.ini"), &tokens)
}

/// Runs a command with no other tokens in its environment than these.
fn call_with_tokens(folder: &Folder, line: &str, tokens: &[(&str, &str)]) -> CommandOutput {
    let mut command = folder.command(line);
    for variable in TOKEN_VARIABLES {
        command.env_remove(variable);
    }
    let result = CommandOutput::of(command.envs(tokens.iter().copied()));
    for (_, token) in tokens.iter().filter(|(_, token)| !token.trim().is_empty()) {
        let output = format!("{}{}", result.stdout, result.stderr);
        assert!(!output.contains(token.trim()), "the token was printed: {result:?}");
    }
    result
}

/// Checks that the error of a run contains `cause`, and lists `hosts` as machines that cost money.
#[track_caller]
fn expect_error_lists_machines(result: &CommandOutput, cause: &str, hosts: &str) {
    let costs = format!("these machines exist and cost money: {hosts};");
    assert!(result.stderr.contains(cause) && result.stderr.contains(&costs), "{result:?}");
}

/// Host, state and address of each machine.
fn list(folder: &Folder) -> Vec<String> {
    let table = call(folder, "hosts list").expect_code(0).stdout;
    let first = |line: &str| line.split_whitespace().take(3).collect::<Vec<_>>().join(" ");
    table.lines().skip(1).map(first).collect()
}

#[test]
fn machines_are_listed_and_switched_on_and_off() {
    let metal = Metal::on_loopback();
    let folder = metal_folder(&metal);
    metal.add(CLUSTER, CLUSTER_ID, "m1");
    metal.add(CLUSTER, CLUSTER_ID, "m2");
    metal.add(CLUSTER, "another cluster", "m3");
    assert_eq!(list(&folder), ["m1 active 192.0.2.1", "m2 active 192.0.2.2", "m3 missing -"]);
    let machines = call(&folder, "hosts list --output json").expect_code(0).events();
    assert_eq!((machines.len(), &machines[0]["address"]), (2, &"192.0.2.1".into()));

    let result = call(&folder, "hosts power off m1 m2").expect_code(0);
    assert_eq!(result.stdout, "m1 is being switched off\nm2 is being switched off\n");
    assert_eq!(list(&folder)[0], "m1 inactive -");
    call(&folder, "hosts power on m1").expect_code(0);
    call(&folder, "hosts power reboot m1").expect_code(0);
    call(&folder, "hosts rescue m1").expect_code(0);
    let events = call(&folder, "hosts events m1").expect_code(0).stdout;
    let actions: Vec<&str> = events.lines().filter_map(|line| line.split("Z  ").nth(1)).collect();
    let requested = ["power_off", "power_on", "reboot", "rescue"];
    assert_eq!(actions[1..], requested.map(|action| format!("{action} requested")));
}

#[test]
fn data_are_deleted_only_after_confirmation() {
    let metal = Metal::on_loopback();
    let folder = metal_folder(&metal);
    for host in ["m1", "m2", "m2"] {
        metal.add(CLUSTER, CLUSTER_ID, host);
    }
    for line in ["hosts reinstall m1", "hosts delete m1"] {
        let refused = call(&folder, line).expect_code(REFUSED);
        assert!(refused.stderr.contains("use --yes"), "{refused:?}");
    }
    // No machine is changed if another one does not exist.
    let refused = call(&folder, "hosts delete m1 m9 --yes").expect_code(REFUSED);
    assert!(refused.stderr.contains("m9 has no machine"), "{refused:?}");
    assert_eq!(metal.hostnames(), ["m1", "m2", "m2"]);

    call(&folder, "hosts reinstall m1 --yes").expect_code(0);
    let events = call(&folder, "hosts events m1 --output json").expect_code(0).events();
    assert_eq!(events.last().unwrap()["text"], "reinstall requested");
    let machines = call(&folder, "hosts list --output json").expect_code(0).events();
    let duplicate = machines.last().unwrap();
    assert_eq!(duplicate["host"], "m2");
    let id = duplicate["id"].as_str().unwrap();
    call(&folder, &format!("hosts delete {id} m1 --yes")).expect_code(0);
    assert_eq!(metal.hostnames(), ["m2"]);
}

/// No voter answers here, so any of them may be needed.
#[test]
fn voters_in_an_unknown_state_are_stopped_only_with_the_flag_or_all_together() {
    let metal = Metal::on_loopback();
    let folder = metal_folder(&metal);
    OperatorDir::open_or_create(&folder.path().join(".mesoform/hosts"), CLUSTER).unwrap();
    for host in ["m1", "m2", "m3"] {
        metal.add(CLUSTER, CLUSTER_ID, host);
    }
    let expect_refused = |line: &str| {
        let refused = call(&folder, line).expect_code(REFUSED);
        for text in ["the state of the quorum is unknown", "--allow-majority-loss"] {
            assert!(refused.stderr.contains(text), "{refused:?}");
        }
    };
    // Each command waits for the voters before it gives up.
    std::thread::scope(|scope| {
        for line in ["power off m1", "rescue m1", "reinstall m1 --yes", "delete m1 m2 --yes"] {
            scope.spawn(move || expect_refused(&format!("hosts {line}")));
        }
    });
    assert_eq!(call(&folder, "hosts events m1").stdout.matches("requested").count(), 0);
    call(&folder, "hosts power reboot m1").expect_code(0);
    call(&folder, "hosts delete m1 --yes --allow-majority-loss").expect_code(0);
    call(&folder, "hosts delete m2 m3 --yes").expect_code(0);
    assert!(metal.hostnames().is_empty());
}

#[test]
fn destroy_deletes_only_the_machines_of_the_cluster() {
    let metal = Metal::on_loopback();
    let folder = metal_folder(&metal);
    metal.add(CLUSTER, CLUSTER_ID, "m1");
    metal.add(CLUSTER, "another cluster", "m2");
    metal.add("another name", CLUSTER_ID, "m3");
    let refused = call(&folder, "down --destroy").expect_code(REFUSED);
    let shown = |host: &str| refused.stderr.contains(&format!("{host}: delete machine "));
    assert_eq!(["m1", "m2", "m3"].map(shown), [true, false, false], "{refused:?}");
    let result = call(&folder, "down --destroy --yes").expect_code(0);
    assert_eq!(result.stdout, "1 machine deleted: m1\n");
    let result = call(&folder, "down --destroy").expect_code(0);
    assert_eq!(result.stdout, "there was no machine to delete\n");
    assert_eq!(metal.hostnames(), ["m2", "m3"]);
}

/// The provider may still create the ordered machines after `down --destroy`. They would cost money
/// until they are deleted.
#[test]
fn destroy_fails_while_orders_are_pending() {
    let metal = Metal::on_loopback();
    let folder = metal_folder(&metal);
    metal.hold_orders();
    let mut up = folder.command("up -i hosts.ini");
    up.env("METAL_AUTH_TOKEN", Metal::TOKEN).stdout(Stdio::null()).stderr(Stdio::null());
    let mut up = up.spawn().unwrap();
    let limit = Duration::from_secs(60);
    eventually("the machines are ordered", limit, || metal.held_machines() == 3);
    up.kill().unwrap();
    up.wait().unwrap();
    let failed = call(&folder, "down --destroy --yes").expect_code(HOST_FAILED);
    assert!(failed.stderr.contains("may still create machines"), "{failed:?}");
    metal.release_orders();
    let result = call(&folder, "down --destroy --yes").expect_code(0);
    assert_eq!(result.stdout, "3 machines deleted: m1, m2, m3\n");
    assert!(metal.hostnames().is_empty());
}

/// Hosts with `ansible_host` are not machines of the provider, so only their services are removed.
#[test]
fn destroy_asks_once_for_machines_and_other_hosts() {
    let metal = Metal::on_loopback();
    let folder = metal_folder(&metal);
    let hosts = "m1\nh1 ansible_host=192.0.2.8\nh2 ansible_host=192.0.2.9";
    folder.write("hosts.ini", folder.read("hosts.ini").replace("m[1:3]", hosts).as_bytes());
    metal.add(CLUSTER, CLUSTER_ID, "m1");
    let shown = |options: &str| {
        let refused = call(&folder, &format!("down --destroy{options}")).expect_code(REFUSED);
        let changes = [
            "m1: delete machine ",
            "h1: remove the services and their data\n",
            "h2: remove the services and their data\n",
        ];
        changes.map(|change| refused.stderr.contains(change))
    };
    assert_eq!(shown(""), [true, true, true]);
    assert_eq!(shown(" --limit m1,h2"), [true, false, true]);
    assert_eq!(metal.hostnames(), ["m1"]);
}

#[test]
fn machines_without_plan_and_location_are_shown() {
    let metal = Metal::on_loopback();
    let folder = metal_folder(&metal);
    metal.add(CLUSTER, CLUSTER_ID, "m1");
    metal.return_nulls();
    let table = call(&folder, "hosts list").expect_code(0).stdout;
    let row: Vec<&str> = table.lines().nth(1).unwrap().split_whitespace().collect();
    assert_eq!(row[..6], ["m1", "active", "192.0.2.1", "-", "-", "-"], "{table}");
    let refused = call(&folder, "hosts delete m1").expect_code(REFUSED);
    let question = format!("m1: delete: machine {} (192.0.2.1)\n", row[6]);
    assert!(refused.stderr.contains(&question), "{refused:?}");
}

#[test]
fn check_of_an_empty_project_creates_nothing() {
    let metal = Metal::on_loopback();
    let folder = metal_folder(&metal);
    let events = call(&folder, "up --check --output json").expect_code(0).events();
    let changes = events.iter().filter(|event| event["event"] == "change");
    let hosts: Vec<&str> = changes.filter_map(|event| event["host"].as_str()).collect();
    assert_eq!(hosts, ["m1", "m2", "m3"], "{events:?}");
    let summary = events.last().unwrap();
    assert!(summary["cluster"] == "hosts" && summary["changed"] == 3, "{summary}");
    assert!(metal.hostnames().is_empty());
}

#[test]
fn check_reports_missing_and_failed_machines() {
    let metal = Metal::on_loopback();
    let folder = metal_folder(&metal);
    metal.add(CLUSTER, CLUSTER_ID, "m1");
    metal.fail_next();
    metal.add(CLUSTER, CLUSTER_ID, "m2");
    let result = call(&folder, "up --check --replace-failed").expect_code(0);
    let machine = "at Equinix Metal: c3.small.x86 with debian_12 in any, 0.75 USD an hour";
    for expected in [
        format!("m2: delete the machine that failed, and create one {machine}"),
        format!("m3: create a machine {machine}"),
        "not compared, since `up` has not logged in to their machines yet: m1".to_owned(),
    ] {
        assert!(result.stderr.contains(&expected), "{expected}: {result:?}");
    }
    let summary =
        "2 machines would be created, and the cluster would be set up; nothing was changed\n";
    assert_eq!(result.stdout, summary);
    assert_eq!(metal.hostnames(), ["m1", "m2"]);
}

#[test]
fn failed_machine_is_reported_and_replaced() {
    let metal = Metal::on_loopback();
    let folder = metal_folder(&metal);
    metal.report_host_keys(KEY);
    metal.add(CLUSTER, CLUSTER_ID, "m1");
    metal.fail_next();
    metal.add(CLUSTER, CLUSTER_ID, "m2");
    metal.add(CLUSTER, CLUSTER_ID, "m3");
    let failed = call(&folder, "up").expect_code(HOST_FAILED);
    for expected in ["Provision failed: no disk", "`mesoform up --replace-failed` replaces it"] {
        assert!(failed.stderr.contains(expected), "{failed:?}");
    }
    // Ends the run after the machine was replaced, and before a host is contacted.
    metal.inject("PUT", ApiFault::Error(422, r#"{"errors":["no more tags"]}"#));
    let stopped = call(&folder, "up --replace-failed").expect_code(HOST_FAILED);
    expect_error_lists_machines(&stopped, "no more tags", "m1, m2, m3");
    assert_eq!(
        list(&folder),
        ["m1 active 192.0.2.1", "m2 active 192.0.2.3", "m3 active 192.0.2.2"]
    );
}

#[test]
fn refusal_of_the_first_order_changes_nothing() {
    let hetzner = Hetzner::on_loopback();
    hetzner.set_quota(0);
    let refused = call(&hetzner_folder(&hetzner), "up").expect_code(REFUSED);
    assert!(refused.stderr.contains("server limit exceeded"), "{refused:?}");
    assert!(!refused.stderr.contains("cost money"), "{refused:?}");
    assert!(hetzner.names().is_empty());
}

#[test]
fn hetzner_quota_error_lists_the_created_servers() {
    let hetzner = Hetzner::on_loopback();
    hetzner.set_quota(2);
    let failed = call(&hetzner_folder(&hetzner), "up").expect_code(HOST_FAILED);
    expect_error_lists_machines(
        &failed,
        "m3: Hetzner Cloud could not create all machines: server limit",
        "m1, m2",
    );
    assert!(failed.stderr.contains("ask Hetzner for a higher limit"), "{failed:?}");
    assert_eq!(hetzner.names(), ["hosts-m1", "hosts-m2"]);
}

#[test]
fn metal_quota_error_lists_the_created_machines() {
    let metal = Metal::on_loopback();
    // The API does not support batch orders, so machines are ordered one by one.
    metal.inject("POST", ApiFault::Error(404, r#"{"errors":["Not found"]}"#));
    metal.set_quota(1);
    let failed = call(&metal_folder(&metal), "up").expect_code(HOST_FAILED);
    expect_error_lists_machines(
        &failed,
        "m2, m3: Equinix Metal could not create all machines: Device quota",
        "m1",
    );
}

#[test]
fn quota_error_of_one_account_lists_the_machines_of_the_other() {
    let (metal, other) = (Metal::on_loopback(), Metal::on_loopback());
    let folder = metal_folder(&metal);
    let hosts = format!("m[1:2]\nm3 mesoform_metal_url={}", other.url());
    folder.write("hosts.ini", folder.read("hosts.ini").replace("m[1:3]", &hosts).as_bytes());
    other.set_quota(0);
    let failed = call(&folder, "up").expect_code(HOST_FAILED);
    expect_error_lists_machines(&failed, "Device quota exceeded", "m1, m2");
}

#[test]
fn up_fails_if_the_replacement_for_a_deleted_machine_is_refused() {
    let metal = Metal::on_loopback();
    let folder = metal_folder(&metal);
    metal.fail_next();
    for host in ["m1", "m2", "m3"] {
        metal.add(CLUSTER, CLUSTER_ID, host);
    }
    metal.set_quota(2);
    let failed = call(&folder, "up --replace-failed").expect_code(HOST_FAILED);
    expect_error_lists_machines(&failed, "Device quota exceeded", "m2, m3");
}

#[test]
fn errors_after_creation_list_the_machines() {
    for (options, code, cause) in [
        (" -e mesoform_network=private", HOST_FAILED, "have no private address"),
        (" -e mesoform_templates=templates", HOST_FAILED, "wrong.j2"),
        ("", UNREACHABLE, "3 hosts could not be reached"),
    ] {
        let metal = Metal::on_loopback();
        let folder = metal_folder(&metal);
        metal.report_host_keys(KEY);
        metal.install_at_once();
        std::fs::create_dir(folder.path().join("templates")).unwrap();
        folder.write("templates/wrong.j2", b"{% if");
        let failed = call(&folder, &format!("up{options}")).expect_code(code);
        expect_error_lists_machines(&failed, cause, "m1, m2, m3");
    }
}

#[test]
fn missing_private_key_is_reported_before_machines_are_ordered() {
    let metal = Metal::on_loopback();
    let line = "up -e ansible_ssh_private_key_file=missing-key";
    let refused = call(&metal_folder(&metal), line).expect_code(REFUSED);
    assert!(refused.stderr.contains("missing-key"), "{refused:?}");
    assert!(metal.hostnames().is_empty());
}

#[test]
fn command_that_changes_only_some_machines_fails() {
    let busy = ApiFault::Error(422, r#"{"errors":["The device is busy"]}"#);
    for (method, line, code) in [
        ("POST", "hosts power off m1", REFUSED),
        ("POST", "hosts power off m1 m2", HOST_FAILED),
        ("DELETE", "hosts delete m1 m2 --yes", HOST_FAILED),
        ("DELETE", "down --destroy --yes", HOST_FAILED),
    ] {
        let metal = Metal::on_loopback();
        metal.add(CLUSTER, CLUSTER_ID, "m1");
        metal.add(CLUSTER, CLUSTER_ID, "m2");
        metal.inject(method, busy);
        let result = call(&metal_folder(&metal), line).expect_code(code);
        assert!(result.stderr.contains("The device is busy"), "{line}: {result:?}");
    }
}

#[test]
fn example_inventory_orders_the_hosts_of_mesoform_count() {
    let metal = Metal::on_loopback();
    let example = without_key(include_str!("../../../../inventories/metal.ini"));
    let (url, project) = (metal.url(), Metal::PROJECT);
    let folder = folder_with(&example);
    let up = format!(
        "up -e mesoform_metal_url={url} -e mesoform_metal_metadata_url={url} -e mesoform_metal_project={project}"
    );
    metal.report_host_keys(KEY);
    metal.install_at_once();
    let result = call(&folder, &up).expect_code(UNREACHABLE);
    assert!(result.stderr.contains("5 hosts could not be reached"), "{result:?}");
    assert_eq!(metal.hostnames(), ["agents-1", "agents-2", "m1", "m2", "m3"]);

    // Host names are not unique in a project.
    metal.add(CLUSTER, "another cluster", "agents-3");
    call(&folder, &format!("{up} -e mesoform_count=3")).expect_code(UNREACHABLE);
    let all = ["agents-1", "agents-2", "agents-3", "agents-3", "m1", "m2", "m3"];
    assert_eq!(metal.hostnames(), all);

    let result = call(&folder, &up).expect_code(UNREACHABLE);
    let surplus = "belong to no host of the inventory, and cost money: agents-3 (";
    assert!(result.stderr.contains(surplus), "{result:?}");
    assert_eq!(metal.hostnames(), all);
}

#[test]
fn tokens_are_read_from_the_environment_or_a_file() {
    let (metal, hetzner) = (Metal::on_loopback(), Hetzner::on_loopback());
    let (at_metal, at_hetzner) = (metal_folder(&metal), hetzner_folder(&hetzner));
    let [metal_var, packet_var, hcloud_var] = TOKEN_VARIABLES;
    let (with_newline, wrong) = (format!("{}\n", Metal::TOKEN), "wrong-secret");
    for (folder, tokens, error) in [
        (&at_metal, vec![(metal_var, with_newline.as_str()), (packet_var, wrong)], None),
        (&at_metal, vec![(packet_var, Metal::TOKEN)], None),
        (&at_metal, vec![(metal_var, ""), (packet_var, Metal::TOKEN)], None),
        (&at_metal, vec![(metal_var, wrong)], Some("refuses the token (HTTP 401)")),
        (&at_metal, vec![(hcloud_var, Metal::TOKEN)], Some("no token: set METAL_AUTH_TOKEN")),
        (&at_hetzner, vec![(hcloud_var, Hetzner::TOKEN)], None),
        (&at_hetzner, vec![(hcloud_var, wrong)], Some("refuses the token (HTTP 401)")),
        (&at_hetzner, vec![(metal_var, Hetzner::TOKEN)], Some("no token: set HCLOUD_TOKEN")),
    ] {
        let result = call_with_tokens(folder, "hosts list -i hosts.ini", &tokens);
        assert_eq!(result.code, error.map_or(0, |_| REFUSED), "{tokens:?}: {result:?}");
        assert!(error.is_none_or(|error| result.stderr.contains(error)), "{tokens:?}: {result:?}");
    }

    // The file has priority, and only its owner may read it.
    at_metal.write("token", with_newline.as_bytes());
    for (mode, code) in [(0o600, 0), (0o644, REFUSED)] {
        let file = at_metal.path().join("token");
        std::fs::set_permissions(file, Permissions::from_mode(mode)).unwrap();
        let line = "hosts list -i hosts.ini -e mesoform_metal_token_file=token";
        call_with_tokens(&at_metal, line, &[(metal_var, wrong)]).expect_code(code);
    }
}

/// The number of loads matters, since each load runs the scripts and lookups of the inventory.
#[test]
fn up_loads_the_inventory_again_only_for_the_addresses() {
    let metal = Metal::on_loopback();
    let folder = metal_folder(&metal);
    metal.report_host_keys(KEY);
    metal.install_at_once();
    let script = r#"#!/bin/sh
echo "$1" >> "$0.calls"
echo '{"_meta": {"hostvars": {}}}'
"#;
    folder.write("script", script.as_bytes());
    std::fs::set_permissions(folder.path().join("script"), Permissions::from_mode(0o755)).unwrap();
    let token = [("METAL_AUTH_TOKEN", Metal::TOKEN)];
    call_with_tokens(&folder, "up -i hosts.ini -i script", &token).expect_code(UNREACHABLE);
    assert_eq!(folder.read("script.calls"), "--list\n--list\n");
}

#[test]
fn failed_user_data_is_reported() {
    let metal = Metal::on_loopback();
    let folder = metal_folder(&metal);
    metal.add(CLUSTER, CLUSTER_ID, "m1");
    metal.report("m1", "failed", "cannot install packages");
    metal.report_host_keys(KEY);
    metal.add(CLUSTER, CLUSTER_ID, "m2");
    metal.add(CLUSTER, CLUSTER_ID, "m3");
    let replaced = "m1: delete the machine that failed, and create one at Equinix Metal";
    for (line, code, message) in [
        ("up --check", 0, "have failed: m1; `mesoform up --replace-failed` replaces them"),
        ("up --check --replace-failed", 0, replaced),
        ("up --replace-failed --limit m1", REFUSED, "run `up --replace-failed` without --limit"),
        ("up", HOST_FAILED, "m1: its user-data has failed: cannot install packages"),
    ] {
        let result = call(&folder, line).expect_code(code);
        assert!(result.stderr.contains(message), "{line}: {result:?}");
    }
    assert_eq!(metal.hostnames(), ["m1", "m2", "m3"]);
}

#[test]
fn progress_of_each_machine_is_shown_without_a_terminal() {
    let metal = Metal::on_loopback();
    let folder = metal_folder(&metal);
    // Ends the run before a host is contacted.
    metal.fail_next();
    let failed = call(&folder, "up").expect_code(HOST_FAILED);
    for activity in ["ordered from Equinix Metal", "provisioning 40 %", "running"] {
        let line = format!("m2: {activity}");
        let count = failed.stderr.lines().filter(|shown| **shown == line).count();
        assert_eq!(count, 1, "{line}: {failed:?}");
    }
}

#[test]
fn user_data_sets_hosts_up() {
    let metal = Metal::on_loopback();
    let folder = metal_folder(&metal);
    // Ends the run before a host is contacted.
    metal.fail_next();
    let vars = "-e mesoform_bootstrap=user-data -e mesoform_artifact_url=http://192.0.2.99/";
    call(&folder, &format!("up {vars}")).expect_code(HOST_FAILED);
    let order = metal.order("m2");
    let document = order["userdata"].as_str().unwrap();
    // 16 KiB is the smallest size limit of cloud providers.
    assert!(document.starts_with("#cloud-config\n") && document.len() <= 16 << 10, "{document}");
    let file = |path: &str| document.contains(&format!("path: {path}"));
    for unit in ["artifact", "quorum", "master", "scheduler"] {
        assert!(file(&format!("/etc/systemd/system/mesoform-{unit}.service")), "{document}");
    }
    assert!(document.contains(KEY) && document.contains("hostname: m2"), "{document}");
    assert!(!file("/etc/mesoform/"), "settings and certificates are not known yet: {document}");
}

#[test]
fn machines_are_found_after_their_termination_time() {
    let metal = Metal::on_loopback();
    let folder = metal_folder(&metal);
    metal.add(CLUSTER, CLUSTER_ID, "m1");
    let variable = "-e mesoform_metal_termination_time=2020-01-01T00:00:00Z";
    call(&folder, &format!("hosts list {variable}")).expect_code(0);
    for command in ["up", "up --check"] {
        let refused = call(&folder, &format!("{command} {variable}")).expect_code(REFUSED);
        assert!(refused.stderr.contains("termination_time of m2 has passed"), "{refused:?}");
    }
    assert_eq!(metal.hostnames(), ["m1"]);
    call(&folder, &format!("down --destroy --yes {variable}")).expect_code(0);
    assert!(metal.hostnames().is_empty());
}

#[test]
fn private_addresses_are_not_replaced_by_public_ones() {
    let metal = Metal::on_loopback();
    let folder = metal_folder(&metal);
    for host in ["m1", "m2", "m3"] {
        metal.add(CLUSTER, CLUSTER_ID, host);
    }
    let refused = call(&folder, "up -e mesoform_network=private").expect_code(REFUSED);
    assert!(refused.stderr.contains("have no private address: m1, m2, m3"), "{refused:?}");
}

#[test]
fn playbook_variables_contain_the_addresses_of_machines() {
    let metal = Metal::on_loopback();
    let folder = metal_folder(&metal);
    for host in ["m1", "m2", "m3"] {
        metal.add(CLUSTER, CLUSTER_ID, host);
    }
    let task = "debug: {msg: '{{ ansible_host }} {{ hostvars.m3.ansible_host }}'}";
    let play =
        format!("- hosts: m2\n  connection: local\n  gather_facts: false\n  tasks:\n  - {task}\n");
    folder.write("site.yml", play.as_bytes());
    let result = call(&folder, "play site.yml").expect_code(0);
    assert!(result.stdout.contains("\"msg\": \"192.0.2.2 192.0.2.3\""), "{result:?}");
}

#[test]
fn rendered_plan_contains_the_addresses_of_machines() {
    let metal = Metal::on_loopback();
    let folder = metal_folder(&metal);
    metal.add(CLUSTER, CLUSTER_ID, "m1");
    metal.add(CLUSTER, CLUSTER_ID, "m2");
    let result = call(&folder, "render --plan --host m1").expect_code(0);
    assert!(
        result.stdout.contains("192.0.2.1") && result.stdout.contains("192.0.2.2"),
        "{result:?}"
    );
    assert!(result.stderr.contains("no machine exists for m3"), "{result:?}");
}
