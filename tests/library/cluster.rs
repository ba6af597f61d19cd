use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::binary;
use crate::host::Host;
use crate::http::{Answer, Request};
use crate::rig::Rig;
use crate::run::Run;
use crate::wait::pause_after;

/// Port of the Marathon API.
const SCHEDULER_PORT: u16 = 8080;

/// Time limit for the cluster to recover. Emulated hosts are many times slower.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(300);

/// A test cluster, with methods that run `mesoform` commands: `cluster.up().expect_success()`.
pub struct Cluster<'a> {
    rig: &'a Rig,
    inventory: PathBuf,
}

impl Rig {
    /// Writes an inventory and returns its cluster.
    pub fn cluster(&self, inventory: &str) -> Cluster<'_> {
        self.cluster_named("cluster.ini", inventory)
    }

    /// Like [`Self::cluster`], with the name of the inventory file, which also names the cluster.
    pub fn cluster_named(&self, file: &str, inventory: &str) -> Cluster<'_> {
        Cluster::new(self, self.write_inventory_with_addresses(file, inventory))
    }

    /// A cluster whose hosts `up` creates: the inventory has no addresses. Writes `token` to the file `token` beside
    /// the inventory.
    pub fn cluster_at_provider(&self, token: &str, inventory: &str) -> Cluster<'_> {
        let file = self.dir().join("token");
        fs::write(&file, token).unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).unwrap();
        Cluster::new(self, self.write_inventory_file("cloud.ini", inventory.trim()))
    }
}

impl<'a> Cluster<'a> {
    fn new(rig: &'a Rig, inventory: PathBuf) -> Self {
        Self { rig, inventory }
    }

    pub fn inventory(&self) -> &Path {
        &self.inventory
    }

    /// The operator's folder of the cluster, with its CA, admin credentials and logs. It is named
    /// after the inventory file.
    pub fn operator_dir(&self) -> PathBuf {
        let name = self.inventory.file_stem().unwrap_or_default();
        self.rig.dir().join(".mesoform").join(name)
    }

    /// `user:password` of the HTTP APIs.
    #[track_caller]
    pub fn credentials(&self) -> String {
        let text = fs::read_to_string(self.operator_dir().join("admin.yml")).unwrap();
        let value = |name: &str| {
            let line = text.lines().find_map(|line| line.strip_prefix(name));
            line.unwrap().trim().trim_matches(['"', '\'']).to_owned()
        };
        format!("{}:{}", value("user:"), value("password:"))
    }

    /// A request to a service on a host, with credentials and CA.
    #[track_caller]
    pub fn request(&self, method: &str, host: &Host, port: u16, path: &str) -> Request {
        let url = format!("https://{}:{port}{path}", host.address());
        Request::new(method, &url)
            .ca(&self.operator_dir().join("ca.crt"))
            .credentials(&self.credentials())
    }

    /// Sends a request that [`Self::request`] has created.
    #[track_caller]
    pub fn send(&self, request: &Request) -> Answer {
        self.rig.http(request)
    }

    /// Sends a request to the scheduler on this host.
    #[track_caller]
    pub fn call_api_at(&self, host: &Host, method: &str, path: &str, body: Option<&str>) -> Answer {
        let mut request = self.request(method, host, SCHEDULER_PORT, path);
        if let Some(body) = body {
            request = request.body(body);
        }
        self.rig.http(&request)
    }

    /// Sends a request to the schedulers of all running hosts in turn, until one responds with a status other than 502
    /// or 503. If none does, returns the first response.
    #[track_caller]
    pub fn call_api(&self, method: &str, path: &str, body: Option<&str>) -> Answer {
        let hosts = self.rig.hosts_with_power();
        let mut answers = hosts.iter().map(|host| self.call_api_at(host, method, path, body));
        let first = answers.next().unwrap();
        // Status 0: no response.
        let is_unavailable = |answer: &Answer| matches!(answer.status, 0 | 502 | 503);
        if !is_unavailable(&first) {
            return first;
        }
        answers.find(|answer| !is_unavailable(answer)).unwrap_or(first)
    }

    /// Result of `status --output json`.
    #[track_caller]
    pub fn health(&self) -> Value {
        let status = self.run(&["status", "--output", "json"]);
        let lines = status.stdout.lines().filter_map(|line| serde_json::from_str(line).ok());
        let found = lines.into_iter().find(|line: &Value| line["event"] == "status");
        found.unwrap_or_else(|| panic!("no status\n{status}"))["health"].take()
    }

    pub(crate) fn rig(&self) -> &Rig {
        self.rig
    }

    /// Address of the host with this name or address.
    pub(crate) fn address_of(&self, host: &str) -> Option<Ipv4Addr> {
        host.parse().ok().or_else(|| Some(self.rig.find(host)?.address()))
    }

    #[track_caller]
    pub fn up(&self) -> Run {
        self.run(&["up"])
    }

    /// Runs `up` with another version of mesoform: the same program with an additional byte at its
    /// end.
    #[track_caller]
    pub fn upgrade(&self) -> Run {
        self.upgrade_with(&[])
    }

    /// Same as [`Self::upgrade`], with further options.
    #[track_caller]
    pub fn upgrade_with(&self, options: &[&str]) -> Run {
        let newer = self.rig.dir().join("newer-mesoform");
        let mut program = fs::read(binary::tested()).unwrap();
        program.push(0);
        fs::write(&newer, program).unwrap();
        fs::set_permissions(&newer, fs::Permissions::from_mode(0o755)).unwrap();
        let args = ["up", "-i", &self.inventory.display().to_string()];
        self.rig.run(&newer.display().to_string(), &[&args, options].concat())
    }

    /// Runs `up --check`.
    #[track_caller]
    pub fn check(&self) -> Run {
        self.run(&["up", "--check"])
    }

    #[track_caller]
    pub fn status(&self) -> Run {
        self.run(&["status"])
    }

    /// Waits until `status` reports a healthy cluster, and returns that result. On a busy machine,
    /// `status` may briefly report an election or a slow response as a problem, even after a
    /// successful `up`.
    #[track_caller]
    pub fn expect_healthy(&self) -> Run {
        let (start, mut last) = (Instant::now(), String::new());
        loop {
            let began = Instant::now();
            let status = self.status();
            if status.success() {
                return status;
            }
            assert!(start.elapsed() < RECOVERY_TIMEOUT, "the cluster does not recover\n{status}");
            if last != status.stdout {
                last.clone_from(&status.stdout);
                println!("{last}");
            }
            pause_after(began);
        }
    }

    /// Runs `restart` with a long timeout, since the command waits until the cluster has recovered.
    #[track_caller]
    pub fn restart(&self, service: &str) -> Run {
        self.run(&["restart", service, "--timeout", "250"])
    }

    #[track_caller]
    pub fn down(&self) -> Run {
        self.run(&["down", "--yes"])
    }

    /// Runs any `mesoform` command with this cluster's inventory.
    #[track_caller]
    pub fn run(&self, args: &[&str]) -> Run {
        let inventory = self.inventory.display().to_string();
        let (own, rest) = args.split_at(args.iter().take_while(|arg| **arg != "--").count());
        self.rig.mesoform(&[own, &["-i", &inventory], rest].concat())
    }
}
