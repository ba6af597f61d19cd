//! `mesoform vagrant` with a fake `vagrant` that replays the output of Vagrant 2.3.4 with libvirt.

mod cloud_box;

use crate::kit::{CommandOutput, Folder, REFUSED, UNREACHABLE};
use mesoform_artifact::VERSION_MARKER;
use mesoform_skip::Port;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde_json::{Value, json};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

/// A folder with the fake Vagrant as `bin/vagrant`. Nothing listens on the SSH port of its
/// machines.
struct VagrantFolder {
    folder: Folder,
    port: Port,
}

impl VagrantFolder {
    fn new() -> Self {
        let folder = Self { folder: Folder::with_inventory(""), port: Port::reserve() };
        std::fs::create_dir(folder.folder.path().join("bin")).unwrap();
        std::fs::create_dir(folder.project()).unwrap();
        folder.write_program("vagrant", include_str!("vagrant.sh"));
        folder
    }

    /// The working directory in which `mesoform vagrant` runs.
    fn project(&self) -> PathBuf {
        self.folder.path().join("my project")
    }

    fn write_program(&self, name: &str, script: &str) {
        let program = self.folder.path().join("bin").join(name);
        std::fs::write(&program, script).unwrap();
        std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755)).unwrap();
    }

    fn command(&self, line: &str) -> Command {
        let path = format!("{}/bin:/usr/bin:/bin", self.folder.path().display());
        let mut command = self.folder.command(line);
        command.env("PATH", path).env("SSH_PORT", self.port.address().port().to_string());
        command.current_dir(self.project());
        command
    }

    fn call(&self, line: &str) -> CommandOutput {
        CommandOutput::of(&mut self.command(line))
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.project().join(name)).unwrap_or_default()
    }

    /// The number of times that machines were started.
    fn starts(&self) -> usize {
        self.read("calls").matches("up --machine-readable").count()
    }
}

#[test]
fn machines_are_written_to_an_inventory() {
    let folder = VagrantFolder::new();
    // The machines have no sshd, so `mesoform up` cannot reach them.
    let up = folder.call("vagrant --count 3 -o json").expect_code(UNREACHABLE);
    let reports_activity = |text: &str| {
        up.events().iter().any(|event| event["host"] == "node2" && event["text"] == text)
    };
    assert!(
        reports_activity("Waiting for machine to boot. This may take a few minutes..."),
        "{up:?}"
    );
    let inventory = folder.read("vagrant/hosts.ini");
    assert!(inventory.contains("\nnode3 mesoform_address=192.168.61.13\n"), "{inventory}");
    assert!(inventory.contains("\nmesoform_docker=yes\n"), "{inventory}");
    let ssh = folder.read("vagrant/ssh_config");
    assert_eq!(ssh.matches("User vagrant").count(), 3, "{ssh}");

    let status = folder.call("vagrant status").expect_code(UNREACHABLE).stdout;
    assert!(
        status.starts_with("MACHINE  ADDRESS        STATE\nnode1    192.168.61.11  running\n"),
        "{status}"
    );
    // Machines that run are not started again.
    folder.call("vagrant up").expect_code(UNREACHABLE);
    assert_eq!(folder.starts(), 1);

    folder.call("vagrant destroy").expect_code(REFUSED);
    folder.call("vagrant destroy --yes").expect_code(0);
    assert!(!folder.project().join("vagrant").exists());
}

/// The boot documents (user data) are not subject to the size limits of cloud providers, and use
/// the architecture of this computer.
#[test]
fn new_machines_have_boot_documents() {
    let folder = VagrantFolder::new();
    let arch = std::env::consts::ARCH;
    let name = format!("mesoform-{}-{arch}-unknown-linux-musl", env!("CARGO_PKG_VERSION"));
    let release = Folder::with_binaries("");
    let elf_header = std::fs::read(release.path().join(&name)).unwrap();
    folder.folder.write(&name, &[&elf_header, VERSION_MARKER.as_bytes()].concat());
    let variables = folder.project().join("vagrant/group_vars");
    std::fs::create_dir_all(&variables).unwrap();
    // Random, so that the text would exceed the default limit even if it were compressed.
    let random = (0..9000_u32).map(|n| format!("{:08x}", n.wrapping_mul(2_654_435_761)));
    let file = format!("{{path: /etc/large, content: '{}'}}", random.collect::<String>());
    std::fs::write(variables.join("all.yml"), format!("mesoform_extra_files: [{file}]\n")).unwrap();

    folder.call("vagrant").expect_code(UNREACHABLE);
    let document = folder.read("vagrant/documents/node1.yaml");
    assert!(document.contains("path: /etc/large\n") && document.len() > 64 << 10, "{document}");
}

#[test]
fn stopped_and_missing_machines_are_started() {
    let folder = VagrantFolder::new();
    folder.call("vagrant").expect_code(UNREACHABLE);
    let files = [folder.read("vagrant/hosts.ini"), folder.read("vagrant/ssh_config")];

    folder.call("vagrant halt").expect_code(0);
    let status = folder.call("vagrant status").expect_code(0).stdout;
    assert!(status.contains("node2    192.168.61.12  shutoff\n"), "{status}");
    assert!(status.ends_with("`mesoform vagrant up` starts them\n"), "{status}");
    folder.call("vagrant").expect_code(UNREACHABLE);
    assert_eq!(folder.starts(), 2);

    // Simulate `vagrant destroy node2`.
    std::fs::remove_file(folder.project().join("vagrant/.state-node2")).unwrap();
    let status = folder.call("vagrant status").expect_code(UNREACHABLE).stdout;
    assert!(status.contains("node2    192.168.61.12  not created\n"), "{status}");
    folder.call("vagrant").expect_code(UNREACHABLE);
    assert_eq!(folder.starts(), 3);
    assert_eq!([folder.read("vagrant/hosts.ini"), folder.read("vagrant/ssh_config")], files);
}

#[test]
fn machines_of_an_older_version_get_no_engine() {
    let folder = VagrantFolder::new();
    let record = folder.project().join("vagrant/.vagrant/machines/node1/libvirt");
    std::fs::create_dir_all(&record).unwrap();
    std::fs::write(record.join("id"), "5324e460").unwrap();
    std::fs::write(folder.project().join("vagrant/machines.json"), r#"{"count": 3}"#).unwrap();
    folder.call("vagrant").expect_code(UNREACHABLE);
    let inventory = folder.read("vagrant/hosts.ini");
    assert!(inventory.contains("node1") && !inventory.contains("docker"), "{inventory}");
}

/// The Vagrantfile reads the saved options.
#[test]
fn options_are_saved_for_the_vagrantfile() {
    let folder = VagrantFolder::new();
    let options = "--memory 512 --cpus 1 --box my/box --provider libvirt --emulate";
    folder.call(&format!("vagrant --count 3 {options}")).expect_code(UNREACHABLE);
    let saved: Value = serde_json::from_str(&folder.read("vagrant/machines.json")).unwrap();
    let expected = json!({
        "count": 3, "memory": 512, "cpus": 1,
        "box": "my/box", "provider": "libvirt", "emulate": true, "engine": true,
        "discovery": true,
    });
    assert_eq!(saved, expected);
    let calls = folder.read("calls");
    assert!(calls.contains("up --provider libvirt --machine-readable\n"), "{calls}");
}

#[test]
fn validate_reports_the_errors_of_vagrant() {
    let folder = VagrantFolder::new();
    let valid = folder.call("vagrant validate").expect_code(0).stdout;
    assert!(valid.ends_with("/my project/vagrant is valid\n"), "{valid}");
    assert!(folder.read("vagrant/Vagrantfile").contains("Vagrant.configure"));

    std::fs::write(folder.project().join("invalid"), "").unwrap();
    let invalid = folder.call("vagrant validate").expect_code(REFUSED).stderr;
    assert!(invalid.contains("* A box must be specified."), "{invalid}");
}

#[test]
fn ssh_gets_the_arguments_and_returns_its_exit_code() {
    let folder = VagrantFolder::new();
    folder.call("vagrant").expect_code(UNREACHABLE);
    let none = folder.call("vagrant ssh node9").expect_code(REFUSED);
    assert!(none.stderr.contains("there are node1, node2, node3"), "{none:?}");

    folder.write_program("ssh", "#!/bin/sh\nshift 2\nprintf '<%s>' \"$@\"\nexit 7\n");
    let mut command = folder.command("vagrant ssh node2");
    let result = CommandOutput::of(command.args(["ls", "-l", "a  b"])).expect_code(7);
    assert_eq!(result.stdout, "<node2><ls><-l><a  b>");
}

/// If Vagrant were killed before its cleanup, it could leave a machine behind that it has no record
/// of.
#[test]
fn vagrant_cleans_up_after_ctrl_c() {
    let folder = VagrantFolder::new();
    std::fs::write(folder.project().join("slow"), "").unwrap();
    let mut command = folder.command("vagrant");
    command.process_group(0).stdout(Stdio::null()).stderr(Stdio::piped());
    let up = command.spawn().unwrap();
    let is_waiting = || {
        std::thread::sleep(Duration::from_millis(10));
        folder.read("calls").contains("waiting")
    };
    assert!((0..6000).any(|_| is_waiting()), "Vagrant was not called");
    // Like a terminal, send SIGINT to the whole foreground process group.
    killpg(Pid::from_raw(up.id().try_into().unwrap()), Signal::SIGINT).unwrap();
    let output = up.wait_with_output().unwrap();
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(130), "{stderr}");
    assert!(folder.read("calls").ends_with("cleaned up\n"), "{stderr}");
    assert!(stderr.contains("run the same command again"), "{stderr}");
}

#[test]
fn missing_programs_are_named_with_their_packages() {
    for (line, packages, alternative) in [
        ("vagrant", "apt-get install vagrant", "--backend nspawn"),
        ("vagrant --backend nspawn", "apt-get install systemd-container", "--backend vagrant"),
    ] {
        let folder = Folder::with_inventory("");
        let mut command = folder.command(line);
        let output = CommandOutput::of(command.env("PATH", "/nowhere")).expect_code(REFUSED).stderr;
        for words in [packages, alternative, "`mesoform up`"] {
            assert!(output.contains(words), "{output}");
        }
    }
}
