//! `mesoform render` creates tokens, and `mesoform serve` accepts them.

use crate::kit::{Folder, REFUSED};
use mesoform_identity::{
    JOIN_PATH, JoinRequest, JoinResponse, KeyRequest, Role, inspect, pinned_client_config,
};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Child, Stdio};
use std::time::Duration;

const HOSTS: &str = "[masters]\nm1 ansible_host=10.0.0.1\n[agents]\na1 ansible_host=10.0.0.2\n[all:vars]\n\
    mesoform_artifact_url=http://127.0.0.1:8000/\nmesoform_join_url=https://127.0.0.1:8000\n";

struct Server {
    child: Child,
    address: String,
}

impl Server {
    fn start(folder: &Folder) -> Self {
        Self::start_at(folder, "127.0.0.1:0", "https://127.0.0.1:8000")
    }

    /// `join_url`: the start of the URL that the server must print.
    fn start_at(folder: &Folder, listen: &str, join_url: &str) -> Self {
        let mut command = folder.command(&format!("serve -i hosts.ini --listen {listen}"));
        std::fs::create_dir_all(folder.path().join("tmp")).unwrap();
        command.env("TMPDIR", folder.path().join("tmp"));
        let log = std::fs::File::create(folder.path().join("log")).unwrap();
        let child = command.stdout(Stdio::piped()).stderr(log).spawn().unwrap();
        // Create the guard first, so that the server is killed if an assertion below fails.
        let mut server = Self { child, address: String::new() };
        let mut lines = BufReader::new(server.child.stdout.take().unwrap()).lines();
        let first = lines.next().unwrap().unwrap();
        let address = first.strip_prefix("mesoform_artifact_url=http://").unwrap();
        let address = address.replace("<an address of this machine>", "127.0.0.1");
        server.address = address.strip_suffix('/').unwrap().to_owned();
        let message: Vec<String> = lines.by_ref().take(2).map(Result::unwrap).collect();
        assert!(message[1].starts_with(&format!("mesoform_join_url={join_url}")), "{message:?}");
        server
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Renders the files of all hosts, and returns the `join.json` of `host`, which contains its token.
fn join_file(folder: &Folder, host: &str) -> serde_json::Value {
    folder.call_with_binaries("render --units -i hosts.ini -o out").expect_code(0);
    let path = folder.path().join("out").join(host).join("etc/mesoform/join.json");
    assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    serde_json::from_str(&std::fs::read_to_string(path).unwrap()).unwrap()
}

fn request(join_file: &serde_json::Value, roles: &[Role]) -> JoinRequest {
    let csr = |role: &Role| (*role, KeyRequest::generate().unwrap().csr_pem);
    JoinRequest {
        token: join_file["token"].as_str().unwrap().to_owned(),
        host: "a1".into(),
        address: None,
        requests: roles.iter().map(csr).collect(),
        secrets: vec!["credentials".into()],
        wants_plan: false,
    }
}

fn client(folder: &Folder, join_file: &serde_json::Value) -> reqwest::Client {
    let pin = join_file["plan"]["steps"][0]["ca_fingerprint"].as_str().unwrap();
    let ca = folder.read(".mesoform/hosts/ca.crt");
    let tls = pinned_client_config(&ca, pin, "hosts", &[Role::Enroller], &[b"http/1.1"]).unwrap();
    let builder = reqwest::Client::builder().tls_backend_preconfigured((*tls).clone());
    builder.no_proxy().timeout(Duration::from_secs(60)).build().unwrap()
}

async fn post(client: &reqwest::Client, url: &str, request: &JoinRequest) -> (u16, String) {
    let body = serde_json::to_string(request).unwrap();
    let answer = client.post(url).body(body).send().await.unwrap();
    (answer.status().as_u16(), answer.text().await.unwrap())
}

#[tokio::test]
async fn token_is_accepted_once_over_tls() {
    let folder = Folder::with_binaries(HOSTS);
    let join_file = join_file(&folder, "a1");
    // `places` is the JSON key of the server URLs.
    assert_eq!(join_file["places"][0], "https://127.0.0.1:8000");
    let server = Server::start(&folder);
    let client = client(&folder, &join_file);
    let [http, https] =
        ["http", "https"].map(|scheme| format!("{scheme}://{}{JOIN_PATH}", server.address));
    let first = request(&join_file, &[Role::Agent]);
    let (status, message) = post(&client, &http, &first).await;
    assert_eq!((status, message.contains("use https:// to join")), (403, true), "{message}");
    let (status, body) = post(&client, &https, &first).await;
    assert_eq!(status, 200, "{body}");
    let answer: JoinResponse = serde_json::from_str(&body).unwrap();
    let ca = folder.read(".mesoform/hosts/ca.crt");
    let info = inspect(&answer.chains[&Role::Agent], &ca).unwrap();
    assert_eq!((info.role, info.host.as_str()), (Role::Agent, "a1"));
    assert!(info.ips.contains(&"10.0.0.2".parse().unwrap()));
    assert!(answer.secrets["credentials"].starts_with("admin:"));

    // The token stays used after a restart of the server.
    drop(server);
    let server = Server::start(&folder);
    let https = format!("https://{}{JOIN_PATH}", server.address);
    let (status, message) = post(&client, &https, &request(&join_file, &[Role::Agent])).await;
    assert_eq!((status, message.contains("was used on")), (403, true), "{message}");
    assert_eq!(post(&client, &https, &first).await.0, 200, "a retry with the same keys succeeds");
    let (status, message) = post(&client, &https, &request(&join_file, &[Role::Master])).await;
    assert_eq!((status, message.contains("the role master")), (403, true), "{message}");
    let log = folder.read("log");
    assert!(log.contains("rejected a join request: this token was used on"), "{log}");
    assert!(log.contains("peer=127.0.0.1:") && !log.contains(&first.token[20..60]), "{log}");
    let tokens_file = folder.path().join(".mesoform/hosts/joined.json");
    assert_eq!(std::fs::metadata(tokens_file).unwrap().permissions().mode() & 0o777, 0o600);
}

/// The operator can start `serve` first, add the variables that it prints to the inventory, and then
/// render, while the server keeps running.
#[tokio::test]
async fn serve_prints_missing_variables() {
    let folder = Folder::with_binaries(HOSTS);
    let join_file = join_file(&folder, "a1");
    // Remove `mesoform_join_url` from the inventory.
    folder.write("hosts.ini", HOSTS.replace("mesoform_join_url", "unused").as_bytes());
    let start = || Server::start_at(&folder, "0.0.0.0:0", "https://<an address of this");
    let first = start();
    // Two servers do not conflict.
    let _second = start();
    let client = client(&folder, &join_file);
    let url = format!("https://{}{JOIN_PATH}", first.address);
    let (status, body) = post(&client, &url, &request(&join_file, &[Role::Agent])).await;
    assert_eq!(status, 200, "{body}");
    assert!(!folder.path().join(".mesoform/hosts/enroller.key").exists());
}

#[test]
fn server_deletes_its_temporary_files_on_sigint_and_sigterm() {
    let folder = Folder::with_binaries(HOSTS);
    join_file(&folder, "a1");
    let temp_entries = || std::fs::read_dir(folder.path().join("tmp")).unwrap().count();
    for signal in [Signal::SIGINT, Signal::SIGTERM] {
        let mut server = Server::start(&folder);
        assert_eq!(temp_entries(), 1);
        kill(Pid::from_raw(server.child.id().try_into().unwrap()), signal).unwrap();
        assert!(server.child.wait().unwrap().success(), "{signal}");
        assert_eq!(temp_entries(), 0, "{signal}");
    }
}

#[test]
fn tokens_are_created_for_joining_hosts() {
    let folder = Folder::with_binaries(HOSTS);
    let has_token = |line: &str, host: &str| {
        let _ = std::fs::remove_dir_all(folder.path().join("docs"));
        folder.call_with_binaries(&format!("render {line} -i hosts.ini -o docs")).expect_code(0);
        let candidates =
            ["yaml", "ign"].map(|extension| folder.path().join(format!("docs/{host}.{extension}")));
        let path = candidates.iter().find(|path| path.exists()).unwrap();
        let text = std::fs::read_to_string(path).unwrap();
        let is_private = std::fs::metadata(path).unwrap().permissions().mode() & 0o077 == 0;
        let has_token = text.contains("/etc/mesoform/join.json");
        assert!(is_private || !has_token, "{line}: other users could read the token");
        has_token
    };
    let large = "--limit-bytes 99999";
    assert!(has_token(&format!("--cloud-config {large}"), "m1"));
    assert!(has_token(&format!("--ignition {large}"), "a1"));
    assert!(!has_token(&format!("--cloud-config --no-token {large}"), "m1"));
    assert!(
        !has_token(&format!("--coreos {large}"), "m1"),
        "a CoreOS document is applied at every boot, so it must not contain a single-use token"
    );
    let masters = format!("--cloud-config --enrol-at masters {large}");
    assert!(has_token(&masters, "a1") && !has_token(&masters, "m1"));
    for (line, message) in [
        ("--token-ttl 8760h", "a time from 1m to 168h"),
        ("--token-ttl soon", "a time from 1m to 168h"),
        ("--token-ttl 1h --no-token", "cannot be used with"),
        ("-e mesoform_join_url=http://h:1", "https://HOST:PORT"),
    ] {
        let result =
            folder.call_with_binaries(&format!("render --cloud-config -i hosts.ini {line}"));
        assert!(result.code != 0 && result.stderr.contains(message), "{line}: {result:?}");
    }
}

/// One boot document (user data) serves several machines, which send their own names and addresses.
#[tokio::test]
async fn unlisted_hosts_send_their_names() {
    let folder = Folder::with_binaries(HOSTS);
    let line = "render --units --role agent --count 1 -i hosts.ini -o out";
    let message = folder.call_with_binaries(line).expect_code(0);
    assert!(message.stderr.contains("a token for 1 host"), "{message:?}");
    let path = folder.path().join("out/agent/etc/mesoform/join.json");
    let join_file: serde_json::Value =
        serde_json::from_str(&std::fs::read_to_string(path).unwrap()).unwrap();
    // `guest` is the JSON key of the flag that makes the host send its own name and address.
    assert_eq!(join_file["guest"], true);
    assert!(!folder.path().join("out/agent/etc/mesoform/agent.yml").exists());
    assert!(!folder.path().join("out/agent/etc/hostname").exists());
    let server = Server::start(&folder);
    let client = client(&folder, &join_file);
    let url = format!("https://{}{JOIN_PATH}", server.address);
    let new_host = |host: &str, address: &str| JoinRequest {
        host: host.into(),
        address: address.parse().ok(),
        ..request(&join_file, &[Role::Agent])
    };
    for (request, message) in [
        (new_host("m1", "127.0.0.1"), "already has a host \"m1\""),
        (
            new_host("a9", "10.0.0.9"),
            "reports the address 10.0.0.9, but its request comes from 127.0.0.1",
        ),
        (new_host("a9", ""), "must send its address"),
    ] {
        let (status, reason) = post(&client, &url, &request).await;
        let reason = reason.replace('\\', "");
        assert_eq!((status, reason.contains(message)), (403, true), "{reason}");
    }
    // The server reads later changes of the inventory.
    folder.write(
        "hosts.ini",
        HOSTS.replace("a1 ansible", "a7 ansible_host=10.0.0.7\na1 ansible").as_bytes(),
    );
    let (status, reason) = post(&client, &url, &new_host("a7", "127.0.0.1")).await;
    assert_eq!((status, reason.contains("already")), (403, true), "{reason}");
    let forged = format!("a9\n{}", "x".repeat(100));
    let (status, reason) = post(&client, &url, &new_host(&forged, "127.0.0.1")).await;
    assert_eq!((status, reason.contains(&"x".repeat(64))), (400, false), "{reason}");
    let log = folder.read("log");
    assert!(log.contains("cannot be a host name") && !log.contains("\nxxx"), "{log}");
    // An address that only this machine can reach is refused.
    let (status, reason) = post(&client, &url, &new_host("a9", "127.0.0.1")).await;
    assert_eq!((status, reason.contains("means the local machine")), (503, true), "{reason}");
    for (line, message) in [
        ("--role agent --host a1", "cannot be used with"),
        ("--count 3", "--role"),
        ("--role master --count 3", "already has masters"),
    ] {
        let result =
            folder.call_with_binaries(&format!("render --cloud-config -i hosts.ini {line}"));
        assert!(result.code != 0 && result.stderr.contains(message), "{line}: {result:?}");
    }
    let coreos =
        folder.call_with_binaries("render --coreos --role agent -i hosts.ini").expect_code(REFUSED);
    assert!(coreos.stderr.contains("have to join with a token"), "{coreos:?}");
}

#[test]
fn unlisted_masters_share_a_document() {
    let vars = HOSTS.split_once("[all:vars]").unwrap().1;
    let folder = Folder::with_binaries(&format!("[all:vars]{vars}"));
    let line = "render --cloud-config --role master,agent -i hosts.ini --count";
    let document = folder.call_with_binaries(&format!("{line} 3")).expect_code(0).stdout;
    assert!(document.contains("mesoform-quorum.service") && document.contains("join.json"));
    for host_specific in
        ["path: /etc/mesoform/quorum.yml", "path: /etc/mesoform/agent.yml", "hostname:", ":2380"]
    {
        assert!(!document.contains(host_specific), "{document}");
    }
    assert!(document.len() < 16 * 1024, "{}", document.len());
    let two = folder.call_with_binaries(&format!("{line} 2")).expect_code(REFUSED);
    assert!(two.stderr.contains("one, three or five"), "{two:?}");
    // A document for agents can be rendered even if the inventory has no hosts.
    let agents =
        folder.call_with_binaries("render --cloud-config --role agent --count 9 -i hosts.ini");
    assert!(agents.expect_code(0).stdout.contains("mesoform-agent.service"));
    let nonexistent =
        folder.call_with_binaries("serve -i hosts.ini --forget n1").expect_code(REFUSED);
    assert!(
        nonexistent.stderr.contains("n1 is not among the hosts that joined"),
        "{nonexistent:?}"
    );
}
