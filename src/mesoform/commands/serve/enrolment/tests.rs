//! Tests in which machines that are not in the inventory join through `mesoform serve`.

use super::*;
use crate::cli::{BinaryOptions, ServeArgs};
use mesoform_cluster::{Service, resolve};
use mesoform_identity::{JoinClaims, KeyRequest, Role, inspect};
use mesoform_inventory::{ExtraVars, Inventory};
use std::path::PathBuf;

const MASTER_ROLES: [Role; 5] =
    [Role::Quorum, Role::Master, Role::Scheduler, Role::Agent, Role::Issuer];

struct Fixture {
    folder: tempfile::TempDir,
    api: EnrolmentApi,
    masters: JoinClaims,
    agents: JoinClaims,
}

impl Fixture {
    /// A server with this inventory, and tokens for three masters and for nine agents.
    fn new(inventory: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("hosts.ini"), inventory).unwrap();
        let api = api(&folder);
        let token = |roles: &[Role], max_hosts| JoinClaims {
            id: JoinClaims::new_id().unwrap(),
            cluster: "hosts".into(),
            server: JoinServer::Operator,
            host: String::new(),
            unlisted_hosts: Some(max_hosts),
            roles: roles.to_vec(),
            dns: Vec::new(),
            ips: Vec::new(),
            issued_at: 0,
            expires_at: Timestamp::now().as_second() + 3600,
        };
        let (masters, agents) = (token(&MASTER_ROLES, 3), token(&[Role::Agent], 9));
        Self { folder, api, masters, agents }
    }

    fn path(&self) -> PathBuf {
        self.folder.path().join("hosts.ini")
    }

    fn request(&self, token: &JoinClaims, host: &str, address: &str) -> JoinRequest {
        let csr = |role: &Role| (*role, KeyRequest::generate().unwrap().csr_pem);
        JoinRequest {
            token: self
                .api
                .operator_dir
                .authority
                .sign_join_token(token)
                .unwrap()
                .expose()
                .to_owned(),
            host: host.into(),
            address: address.parse().ok(),
            requests: token.roles.iter().map(csr).collect(),
            secrets: vec!["credentials".into()],
            wants_plan: true,
        }
    }

    /// Returns the answer, or the message if the host has to wait.
    fn join(&self, request: &JoinRequest) -> Result<JoinResponse, String> {
        let from = request.address.unwrap();
        match self.api.enrol(request, from) {
            Ok(EnrolmentResult::Joined(answer)) => Ok(answer),
            Ok(EnrolmentResult::Waiting { reason, .. }) => Err(format!("waits: {reason}")),
            Err(error) => Err(error.to_string()),
        }
    }

    /// The message for a host that is refused or has to wait.
    #[track_caller]
    fn refusal_text(&self, request: &JoinRequest) -> String {
        self.join(request).err().unwrap()
    }
}

fn api(folder: &tempfile::TempDir) -> EnrolmentApi {
    let operator_dir =
        OperatorDir::open_or_create(&folder.path().join(".mesoform/hosts"), "hosts").unwrap();
    let inventory = vec![folder.path().join("hosts.ini").display().to_string()];
    let listen = "127.0.0.1:0".parse().unwrap();
    let binary = BinaryOptions::default();
    let args = ServeArgs { inventory, extra_vars: Vec::new(), binary, listen, forget: None };
    let spec = resolve(&Inventory::load("h1,", &ExtraVars::default()).unwrap()).unwrap();
    let secrets = Secrets::of_cluster(&spec, &operator_dir, None);
    EnrolmentApi::new(operator_dir, secrets, InventoryFile::new(&args).unwrap()).unwrap()
}

/// The content of a file in the plan that the host gets.
fn file_in_plan(answer: &JoinResponse, file: &str) -> String {
    let plan = Plan::parse_join_part(answer.plan.as_ref().unwrap()).unwrap();
    let content = plan.steps.iter().find_map(|step| match step {
        Step::File { path, content, .. } if path.ends_with(file) => Some(content.clone()),
        _ => None,
    });
    content.unwrap()
}

#[test]
fn three_unlisted_masters_join() {
    let mut fixture = Fixture::new("[all:vars]\nmesoform_leadership_ttl_ms=9000");
    let agent = fixture.request(&fixture.agents, "a1", "10.0.0.9");
    assert_eq!(
        fixture.refusal_text(&agent),
        "waits: the masters of the cluster have not joined yet"
    );
    let machines = [("n2", "10.0.0.2"), ("n1", "10.0.0.1"), ("n3", "10.0.0.3")];
    let masters = machines.map(|(name, at)| fixture.request(&fixture.masters, name, at));
    let message = fixture.refusal_text(&masters[0]);
    assert_eq!(message, "waits: 1 of 3 masters have joined (n2)");
    // The server restarts, and the host asks again.
    fixture.api = api(&fixture.folder);
    assert_eq!(fixture.refusal_text(&masters[0]), message);
    assert_eq!(fixture.refusal_text(&masters[1]), "waits: 2 of 3 masters have joined (n2, n1)");
    assert!(!std::fs::read_to_string(fixture.path()).unwrap().contains("n1"));

    let last = fixture.join(&masters[2]).unwrap();
    let answers = masters.iter().map(|request| fixture.join(request).unwrap());
    let answers: Vec<JoinResponse> = answers.chain([last]).collect();
    let inventory =
        Inventory::load(fixture.path().to_str().unwrap(), &ExtraVars::default()).unwrap();
    let spec = resolve(&inventory).unwrap();
    let voters: Vec<&str> = spec.voters().iter().map(|host| host.name.as_str()).collect();
    assert_eq!(voters, ["n2", "n1", "n3"]);
    assert_eq!(
        spec.hosts_with(Service::Agent).count(),
        4,
        "the agent that asked first is in the inventory"
    );
    for (answer, (name, at)) in answers.iter().zip(machines) {
        // The host gets the same plan that `up` would compute from the updated inventory.
        let host = spec.host(name).unwrap();
        let expected = plan(&spec, &fixture.api.operator_dir, host).unwrap().join_part();
        assert_eq!(answer.plan.as_deref(), Some(expected.to_json().unwrap().as_str()));
        let quorum = file_in_plan(answer, "quorum.yml");
        assert!(machines.iter().all(|(_, at)| quorum.contains(&format!("{at}:2380"))), "{quorum}");
        let ca = fixture.api.operator_dir.certificate_pem();
        let certificate = inspect(&answer.chains[&Role::Master], ca).unwrap();
        assert!(
            certificate.host == name && certificate.ips.contains(&at.parse().unwrap()),
            "{certificate:?}"
        );
        assert!(answer.secrets.contains_key("credentials"));
    }
    let answer = fixture.join(&agent).unwrap();
    assert!(file_in_plan(&answer, "agent.yml").contains("10.0.0.2:5055"));

    for (request, message) in [
        (fixture.request(&fixture.masters, "n4", "10.0.0.4"), "already has masters"),
        (fixture.request(&fixture.agents, "n1", "10.0.0.5"), "already has a host \"n1\""),
        (
            fixture.request(&fixture.agents, "localhost", "10.0.0.5"),
            "host name \"localhost\" is not valid",
        ),
        (
            fixture.request(&fixture.agents, "agents", "10.0.0.5"),
            "host name \"agents\" is not valid",
        ),
        (
            JoinRequest { address: "10.0.0.8".parse().ok(), ..agent },
            "address of a1 is 10.0.0.9 in the inventory",
        ),
    ] {
        let refusal = fixture.refusal_text(&request);
        assert!(refusal.contains(message), "{refusal}");
    }
}

/// A host that the operator removes from the inventory is not added again.
#[test]
fn agent_is_added_to_inventory_once() {
    let fixture = Fixture::new("[mesos_masters]\nm1 ansible_host=10.0.0.1\n[mesos_slaves]\n");
    let before = std::fs::read_to_string(fixture.path()).unwrap();
    let first = fixture.request(&fixture.agents, "a1", "10.0.0.9");
    fixture.join(&first).unwrap();
    let text = std::fs::read_to_string(fixture.path()).unwrap();
    assert_eq!(text, format!("{before}a1 ansible_host=10.0.0.9\n"));
    std::fs::write(fixture.path(), &before).unwrap();
    let message = fixture.refusal_text(&first);
    assert!(message.contains("host \"a1\" was removed from the inventory"), "{message}");
    fixture.join(&fixture.request(&fixture.agents, "a2", "10.0.0.8")).unwrap();
    assert!(!std::fs::read_to_string(fixture.path()).unwrap().contains("a1"));
    std::fs::write(fixture.path(), "[masters\n").unwrap();
    let message = fixture.refusal_text(&fixture.request(&fixture.agents, "a3", "10.0.0.7"));
    assert!(message.contains("the inventory has errors"), "{message}");
}

/// The server keeps its own list of the joined hosts, and tells the operator which lines to add to
/// the inventory.
#[test]
fn hosts_join_if_the_inventory_cannot_be_written() {
    let fixture = Fixture::new("");
    std::fs::remove_file(fixture.path()).unwrap();
    // Use a host list instead of a file. A read-only file would not do, since root can write to any file.
    let list = "m1,";
    let mut api = api(&fixture.folder);
    api.inventory = InventoryFile::new(&ServeArgs {
        inventory: vec![list.into()],
        extra_vars: vec!["mesoform_cluster_name=hosts".into()],
        binary: BinaryOptions::default(),
        listen: "127.0.0.1:0".parse().unwrap(),
        forget: None,
    })
    .unwrap();
    let fixture = Fixture { api, ..fixture };
    let first = fixture.request(&fixture.agents, "a1", "10.0.0.9");
    for _ in 0..2 {
        assert!(file_in_plan(&fixture.join(&first).unwrap(), "agent.yml").contains("10.0.0.9"));
    }
}

/// The server could not write to the inventory at first, so the operator has added hosts to it.
#[test]
fn log_names_only_hosts_that_the_server_has_added() {
    // With only one subscriber, `tracing` disables a message for all threads if a thread without it logs it first.
    let _second = tracing::Dispatch::new(tracing_subscriber::registry());
    let before = "[mesos_masters]\nm1 ansible_host=10.0.0.1\n[mesos_slaves]\n";
    let (a1, a2) = ("a1 ansible_host=10.0.0.9\n", "a2 ansible_host=10.0.0.8\n");
    for (operator_lines, added) in [(a1.to_owned(), Some("a2")), (format!("{a1}{a2}"), None)] {
        let fixture = Fixture::new(before);
        // The server does not change files in UTF-16.
        let text = format!("\u{feff}{before}");
        let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        std::fs::write(fixture.path(), utf16).unwrap();
        fixture.join(&fixture.request(&fixture.agents, "a1", "10.0.0.9")).unwrap();
        let second = fixture.request(&fixture.agents, "a2", "10.0.0.8");
        fixture.join(&second).unwrap();
        std::fs::write(fixture.path(), format!("{before}{operator_lines}")).unwrap();

        let log = fixture.folder.path().join("log");
        let writer = std::sync::Mutex::new(std::fs::File::create(&log).unwrap());
        let subscriber = tracing_subscriber::fmt().with_writer(writer).finish();
        tracing::subscriber::with_default(subscriber, || fixture.join(&second)).unwrap();
        let log = std::fs::read_to_string(log).unwrap();
        let names = log.split_once("added ").and_then(|(_, rest)| rest.split_once(" to "));
        assert_eq!(names.map(|(names, _)| names), added, "{log}");
        let text = std::fs::read_to_string(fixture.path()).unwrap();
        assert_eq!(text, format!("{before}{a1}{a2}"));
    }
}
