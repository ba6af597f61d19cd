//! Follows `docs/start/first-app.md`. Only its addresses and keys are replaced: pebble stands for
//! Let's Encrypt, SeaweedFS for S3, and a CGI script for the chat.

mod first_month;

use crate::compose_file_runs::BUILD_BASE;
use mesoform_tests::{Host, Rig, Run, Running, eventually};
use std::fs;
use std::path::Path;
use std::time::Duration;

const PAGE: &str = include_str!("../../../docs/start/first-app.md");
const FILES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/stories/first_app");
const TIMEOUT: Duration = Duration::from_secs(180);

#[test]
fn guide_leads_from_three_hosts_to_an_app() {
    follow_guide("first_app", |rig, hosts| {
        hosts[2].run("systemctl stop 'mesoform-balancer*'").expect_success();
        expect_message(rig, "the load balancer on node3 is down");
    });
}

fn follow_guide(name: &str, afterwards: fn(&Rig, &[Host])) {
    let Some(rig) = &Rig::with_binary(name) else { return };
    let Some(weed) = mesoform_skip::installed_by("seaweedfs.sh") else { return };
    let Some(pebble) = mesoform_skip::installed_by("pebble.sh") else { return };
    let [hosts @ .., laptop] = &rig.docker_hosts(["node1", "node2", "node3", "laptop"]);
    let operator = rig.operator_address();
    shell(rig, &format!("'{FILES}/prepare' {operator} {}", hosts[0].address())).expect_success();
    let _s3 = rig.start_s3(&weed);
    let _chat = rig.serve_files(8001, &rig.dir().join("chat"));
    let _acme = start_acme(rig, &pebble, &hosts[0]);
    prepare_engine(rig, laptop);
    let mut guide = Guide::new(rig, hosts);
    let get = |query: &str| shell(rig, &format!("curl -fsSL 'http://shop.example.com/?{query}'"));

    guide.follow("1. Start the cluster");
    rig.mesoform(&["image", "push", "postgres:17"]).expect_success();
    guide.follow("2. Store the password");
    guide.follow("3. Deploy your app");
    shell(rig, "curl -si http://shop.example.com").expect_output("location: https://shop.");
    rig.mesoform(&["app", "show", "shop/db"]).expect_output("private: ");
    assert_eq!(get("tea").text(), "tea");

    guide.follow("4. Back it up");
    assert_eq!(get("milk").text(), "tea\nmilk");
    let import = PAGE.split('`').find(|it| it.starts_with("mesoform volume import")).unwrap();
    shell(rig, import).expect_success();
    eventually("the app has the rows of the backup", TIMEOUT, || get("").text() == "tea");

    guide.follow("5. Get alerts");
    assert_eq!(guide.blocks_left, 0, "the story leaves out a step of the guide");
    afterwards(rig, hosts);
}

#[track_caller]
fn expect_message(rig: &Rig, text: &str) {
    eventually(&format!("the chat has {text:?}"), TIMEOUT, || {
        fs::read_to_string(rig.dir().join("chat/messages")).unwrap().contains(text)
    });
}

struct Guide<'a> {
    rig: &'a Rig,
    page: String,
    /// The `export` commands so far. Each command runs in a new shell.
    exports: String,
    blocks_left: usize,
}

impl<'a> Guide<'a> {
    fn new(rig: &'a Rig, hosts: &[Host]) -> Self {
        let operator = rig.operator_address();
        let mut page = PAGE
            .replace("=letsencrypt", &format!("=https://{operator}:14000/dir"))
            .replace("https://chat.example.net", &format!("http://{operator}:8001/cgi-bin"))
            .replace("https://s3.example.net", &format!("http://{operator}:8333"))
            .replace("s3://acme", "s3://safe")
            .replace("YOUR_ID", "operator")
            .replace("YOUR_KEY", "right");
        for (host, number) in hosts.iter().zip(11..) {
            page = page.replace(&format!("192.0.2.{number}"), &host.address().to_string());
        }
        assert!(page.contains(":14000/dir"), "the guide must order its certificate from pebble");
        Self { rig, page, exports: String::new(), blocks_left: code_blocks(PAGE).count() }
    }

    /// Runs the `console` blocks of a section, and expects the output that they show. Appends each
    /// other block to the file that its first line names.
    fn follow(&mut self, heading: &str) {
        let section = self.page.split("\n## ").find(|section| section.starts_with(heading));
        for block in code_blocks(section.expect("the guide has this heading")) {
            self.blocks_left -= 1;
            let (language, content) = block.split_once('\n').unwrap();
            if language != "console" {
                let name = content.lines().next().unwrap().trim_start_matches("# ");
                let file = self.rig.dir().join(name);
                fs::write(&file, fs::read_to_string(&file).unwrap_or_default() + content).unwrap();
                continue;
            }
            for step in block.split("\n$ ").skip(1) {
                let (command, output) = step.split_once('\n').unwrap_or((step, ""));
                let script = format!("{}{command}\n", self.exports);
                let run = shell(self.rig, &script).expect_success();
                assert!(output.lines().all(|line| run.has_output(line)), "no {output:?} in\n{run}");
                if command.starts_with("export ") {
                    self.exports = script;
                }
            }
        }
        self.rig.log(heading);
    }
}

fn code_blocks(text: &str) -> impl Iterator<Item = &str> {
    text.split("```").skip(1).step_by(2)
}

#[track_caller]
fn shell(rig: &Rig, script: &str) -> Run {
    rig.run("sh", &["-c", script])
}

/// Gives the operator a Docker with the image `postgres:17`, and the folder `shop/`.
pub fn prepare_engine(rig: &Rig, laptop: &Host) {
    let _registry = rig.start_registry();
    let copy = format!(
        "cd '{FILES}' && cp -r postgres '{}' && cp -r shop '{}'",
        laptop.root().display(),
        rig.dir().display()
    );
    shell(rig, &copy).expect_success();
    laptop.install_postgres();
    laptop.run(BUILD_BASE).expect_success();
    laptop.run("docker build -q -t postgres:17 /postgres").expect_success();
    laptop.lend_engine(rig.dir(), "docker");
}

/// Starts pebble, and a DNS server for it that resolves all names to `balancer`.
fn start_acme(rig: &Rig, programs: &Path, balancer: &Host) -> [Running; 2] {
    let (programs, address) = (programs.display(), balancer.address());
    let variables = "PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 NO_PROXY='*'";
    let only_dns = "-defaultIPv6= -http01= -https01= -tlsalpn01=";
    let servers = [
        (8055, format!("pebble-challtestsrv -defaultIPv4={address} {only_dns}")),
        (15000, "pebble -config=pebble.json -dnsserver=127.0.0.1:8053".to_owned()),
    ]
    .map(|(port, line)| {
        rig.start_on_port(port, "sh", &["-c", &format!("exec env {variables} '{programs}'/{line}")])
    });
    let root = format!("https://{}:15000/roots/0", rig.operator_address());
    eventually("pebble answers", TIMEOUT, || {
        rig.run("curl", &["-sf", "--cacert", "pebble.crt", "-o", "root.crt", &root]).success()
    });
    servers
}
