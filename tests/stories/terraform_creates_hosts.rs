//! OpenTofu runs `examples/terraform`. Test hosts stand in for the machines of the provider.

use mesoform_tests::{Host, Rig, eventually};
use serde_json::json;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(400);
/// Like a provider, it gives a replaced machine a new id.
const MACHINES: &str = r#"
variable "private_addresses" { type = map(string) }
resource "terraform_data" "host" { for_each = var.private_addresses }
output "by_name" {
  value = { for name, host in terraform_data.host : name => { id = host.id, address = var.private_addresses[name] } }
}
"#;
/// The first boot takes a while, and ends with a reboot. The second boot leaves a mark.
const USER_DATA: &str = "#cloud-config\nbootcmd:\n  - echo boot >>/root/boots\n\
    runcmd:\n  - until [ -e /root/go ]; do sleep 0.2; done\npower_state: {mode: reboot}\n";

struct Project<'a> {
    rig: &'a Rig,
    tofu: &'a Path,
}

impl<'a> Project<'a> {
    fn new(rig: &'a Rig, tofu: &'a Path, masters: &[&Host], agents: &[&Host]) -> Self {
        let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples/terraform");
        for file in ["main.tf", "hosts.ini.tftpl"] {
            fs::copy(example.join(file), rig.dir().join(file)).unwrap();
        }
        ["machines", "bin"]
            .iter()
            .for_each(|folder| fs::create_dir_all(rig.dir().join(folder)).unwrap());
        fs::write(rig.dir().join("machines/main.tf"), MACHINES).unwrap();
        let all =
            masters.iter().map(|host| (host, true)).chain(agents.iter().map(|host| (host, false)));
        let hosts = serde_json::Map::from_iter(all.map(|(host, is_master)| {
            (
                host.name().to_owned(),
                json!({ "private_address": host.address(), "is_master": is_master }),
            )
        }));
        let ssh = format!("'-F none -o UserKnownHostsFile={}/known_hosts'", rig.dir().display());
        let settings = json!({ "ansible_ssh_private_key_file": rig.key(), "ansible_ssh_common_args": ssh, "mesoform_safeguards": "yes" });
        fs::write(
            rig.dir().join("terraform.tfvars.json"),
            json!({ "hosts": hosts, "settings": settings }).to_string(),
        )
        .unwrap();
        let project = Self { rig, tofu };
        project.install_mesoform(b"");
        project.start(&["init"]).wait(TIMEOUT).expect_success();
        project
    }

    /// Further bytes at its end make another version.
    fn install_mesoform(&self, suffix: &[u8]) {
        let program = [&fs::read(std::env::var("MESOFORM_BIN").unwrap()).unwrap(), suffix].concat();
        let path = self.rig.dir().join("bin/mesoform");
        fs::write(&path, program).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }

    fn start(&self, arguments: &[&str]) -> mesoform_tests::Running {
        let path = format!("PATH={}/bin:/usr/bin:/bin", self.rig.dir().display());
        self.rig.start(
            "env",
            &[&[&path, &self.tofu.display().to_string()[..]], arguments, &["-no-color"]].concat(),
        )
    }

    fn replace(&self, host: &Host) -> mesoform_tests::Run {
        host.destroy();
        let machine = format!("-replace=module.machines.terraform_data.host[\"{}\"]", host.name());
        let apply = self.start(&["apply", "-auto-approve", &machine]);
        host.boot();
        apply.wait(TIMEOUT).expect_success()
    }

    fn mesoform(&self, arguments: &[&str]) -> mesoform_tests::Run {
        self.rig.mesoform(&[arguments, &["-i", "hosts.ini"]].concat())
    }

    fn expect_healthy_with_app(&self) {
        eventually("all is well", TIMEOUT, || self.mesoform(&["status"]).success());
        self.mesoform(&["app", "list"]).expect_output("sleeper");
    }

    fn deploy(&self) {
        fs::write(
            self.rig.dir().join("app.json"),
            r#"{"id": "sleeper", "cmd": "sleep 9999", "cpus": 0.1, "mem": 16}"#,
        )
        .unwrap();
        self.mesoform(&["app", "deploy", "app.json"]).expect_success();
    }
}

#[test]
fn terraform_creates_and_replaces_hosts_long() {
    let Some(rig) = Rig::new("terraform_creates_hosts") else { return };
    let Some(tofu) = mesoform_skip::installed_by("opentofu.sh") else { return };
    let [m1, m2, m3] = ["m1", "m2", "m3"].map(|name| rig.unbooted_host(name));
    let agent = rig.cloud_host("a1");
    agent.write_user_data(USER_DATA);
    let project = Project::new(&rig, &tofu, &[&m1, &m2, &m3], &[&agent]);

    let apply = project.start(&["apply", "-auto-approve"]);
    eventually("`up` has begun before any host answers", TIMEOUT, || {
        rig.dir().join("hosts.ini").exists()
    });
    [&m1, &m2, &m3, &agent].iter().for_each(|host| host.power_on());
    eventually("`up` waits for cloud-init", TIMEOUT, || {
        apply.stdout().contains("a1: waiting for the end of its first boot")
    });
    fs::write(agent.root().join("root/go"), "").unwrap();
    // The rig's machines stop where others restart.
    eventually("cloud-init has rebooted the host", TIMEOUT, || {
        !agent.has_power()
            || fs::read_to_string(agent.root().join("root/boots")).unwrap().lines().count() > 1
    });
    if !agent.has_power() {
        assert!(!agent.root().join("etc/mesoform").exists());
        agent.kill();
        agent.boot();
    }
    apply.wait(TIMEOUT).expect_success().expect_output("is running");
    project.deploy();
    rig.log("the cluster runs");

    project.start(&["plan", "-detailed-exitcode"]).wait(TIMEOUT).expect_success();
    project.install_mesoform(b"\0");
    project
        .start(&["plan", "-detailed-exitcode"])
        .wait(TIMEOUT)
        .expect_success()
        .expect_output("No changes");
    project.install_mesoform(b"");

    for host in [&agent, &m2] {
        project.replace(host);
        project.expect_healthy_with_app();
        rig.log(&format!("{} was replaced", host.name()));
    }
}

#[test]
fn replaced_single_master_names_restore_long() {
    let Some(rig) = Rig::new("replaced_single_master") else { return };
    let Some(tofu) = mesoform_skip::installed_by("opentofu.sh") else { return };
    let master = rig.host("m1");
    let project = Project::new(&rig, &tofu, &[&master], &[]);
    project.start(&["apply", "-auto-approve"]).wait(TIMEOUT).expect_success();
    project.deploy();
    project.mesoform(&["backup", "-o", "quorum.backup"]).expect_success();

    project.replace(&master).expect_output("`mesoform restore BACKUP --overwrite");
    project.mesoform(&["status"]).expect_problem().expect_output("this cluster had apps");
    project.mesoform(&["restore", "quorum.backup", "--overwrite", "--yes"]).expect_success();
    project.expect_healthy_with_app();
}
