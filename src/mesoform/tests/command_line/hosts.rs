//! The output of `mesoform inventory`, and of commands that cannot reach a host.

use crate::kit::{CommandOutput, Folder, REFUSED, UNREACHABLE};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;

const INVENTORY: &str = "\
[masters]
m1 zoo_id=1 ansible_host=10.0.0.1
[agents]
m1
web[1:2]
[agents:vars]
rack=a
";

#[test]
fn inventory_output_matches_ansible() {
    let folder = Folder::with_inventory(INVENTORY);
    let output =
        |line: &str| folder.call(&format!("inventory -i hosts.ini {line}")).expect_code(0).stdout;
    insta::assert_snapshot!("inventory graph", output("--graph"));
    insta::assert_snapshot!("inventory list", output("--list"));
    insta::assert_snapshot!("inventory host", output("--host m1 -e rack=b"));
    assert_eq!(output(""), output("--list"));
    let unknown = folder.call("inventory -i hosts.ini --host web3").expect_code(REFUSED).stderr;
    assert!(unknown.contains("did you mean 'web1'?"), "{unknown}");
}

/// An inventory whose only host is this machine, with an SSH port on which no server listens.
fn inventory_with_closed_port() -> Folder {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    Folder::with_inventory(&format!("[masters]\nm1 ansible_host=127.0.0.1 ansible_port={port}\n"))
}

#[test]
fn unreachable_host_exits_with_4() {
    let folder = inventory_with_closed_port();
    let result = folder.call("up --check -i hosts.ini").expect_code(UNREACHABLE);
    let lines: Vec<&str> = result.stderr.lines().collect();
    assert!(lines[0].starts_with("m1: failed: no connection to 127.0.0.1"), "{result:?}");
    assert_eq!(lines[1], "mesoform: one host could not be reached (see above)");
    assert_eq!(result.stdout, "");
    let result = folder.call("status -i hosts.ini").expect_code(UNREACHABLE);
    let output = format!("{}{}", result.stdout, result.stderr);
    assert_eq!(output.matches("no connection to 127.0.0.1").count(), 1, "{result:?}");
    assert!(result.stdout.contains("wrong: m1: no connection to 127.0.0.1"), "{result:?}");
    assert_eq!(folder.names(), ["hosts.ini"]);
}

#[test]
fn json_output_has_one_object_per_line() {
    let folder = inventory_with_closed_port();
    let result = folder.call("up --check -i hosts.ini --output json").expect_code(UNREACHABLE);
    let events = result.events();
    let named = |name: &str| events.iter().find(|event| event["event"] == name).unwrap();
    assert_eq!(named("phase")["phase"], "connect");
    assert_eq!(named("failure")["host"], "m1");
    assert_eq!(events.last().unwrap()["exit"], 4);

    let result = folder.call("status -i hosts.ini --output json").expect_code(UNREACHABLE);
    let status = result.events().pop().unwrap();
    assert_eq!(status["event"], "status");
    assert!(status["hosts"]["m1"]["error"].is_string(), "{status}");
    // `ailments` is the JSON key of the health problems.
    assert_eq!(status["health"]["ailments"][0]["host"], "m1");
}

#[test]
fn all_commands_for_hosts_ask_for_passwords() {
    for line in ["status", "push document"] {
        let folder = inventory_with_closed_port();
        folder.write("document", b"#cloud-config\ntimezone: UTC\n");
        folder.write("ask", b"#!/bin/sh\necho \"$1\" >>asked\necho sesame\n");
        let program = folder.path().join("ask");
        std::fs::set_permissions(&program, PermissionsExt::from_mode(0o755)).unwrap();
        let mut command = folder.command(&format!("{line} -i hosts.ini -k -K"));
        command.env("SSH_ASKPASS", program).env("SSH_ASKPASS_REQUIRE", "force");
        CommandOutput::of(&mut command).expect_code(UNREACHABLE);
        let questions = "SSH password: \nBECOME password (empty: the SSH password): \n";
        assert_eq!(folder.read("asked"), questions, "{line}");
    }
}

#[test]
fn user_and_key_of_the_command_line_are_used() {
    let proxy = "ProxyCommand=echo Permission denied for %r >&2; exit 1";
    let arguments = format!("ansible_ssh_common_args=\"-F none -o '{proxy}'\"");
    let folder =
        Folder::with_inventory(&format!("[masters]\nm1 ansible_host=127.0.0.1 {arguments}\n"));
    let user = folder.call("status -i hosts.ini -u ann").expect_code(UNREACHABLE);
    assert!(format!("{user:?}").contains("Permission denied for ann"), "{user:?}");
    let key = folder.call("status -i hosts.ini --private-key no-key");
    assert!(format!("{key:?}").contains("the private key no-key cannot be used"), "{key:?}");
}

#[test]
fn ssh_configuration_is_read_without_openssh() {
    let folder = Folder::with_inventory("[masters]\nm1 ansible_ssh_common_args='-F config'\n");
    let proxy = "ProxyCommand echo Permission denied for %r at %h >&2; exit 1";
    let config = format!("Match originalhost m1\n  User ann\n  HostName 127.0.0.1\n  {proxy}\n");
    std::fs::write(folder.path().join("config"), config).unwrap();
    // The only program in PATH is the shell for the proxy command.
    std::os::unix::fs::symlink("/bin/sh", folder.path().join("sh")).unwrap();
    let mut command = folder.command("status -i hosts.ini");
    let status = CommandOutput::of(command.env("PATH", folder.path())).expect_code(UNREACHABLE);
    assert!(format!("{status:?}").contains("Permission denied for ann at 127.0.0.1"), "{status:?}");
}
