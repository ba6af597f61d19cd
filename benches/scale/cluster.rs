//! The services, on loopback and with the default time-outs. With agents in memory, the masters run in this process.

use crate::agent::{Transport, address_of};
use crate::wait;
use axum::Router;
use mesoform_benches::selected;
use mesoform_checks::{Port, issue};
use mesoform_cluster::Timing;
use mesoform_endpoints::Feed;
use mesoform_http::Caller;
use mesoform_identity::{Authority, Identity, Peer, Role};
use mesoform_mesos::agent_protocol::{CONNECT_TIMEOUT, PROBE_INTERVAL, PROBE_TIMEOUT};
use mesoform_settings::FeedSettings;
use serde_json::{Value, json};
use std::fs::File;
use std::process::{Child, Command};
use std::time::Duration;
use tempfile::TempDir;
use tokio_util::sync::CancellationToken;

const NAME: &str = "bench";
/// Indexes in [`Cluster::processes`].
const SCHEDULER: usize = 0;
const LEADER: usize = 1;
const POLL: Duration = Duration::from_millis(500);

struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

pub struct Cluster {
    voters: Vec<Process>,
    /// The scheduler and the masters, of which the first one leads.
    processes: Vec<Process>,
    masters_in_memory: Vec<(Router, CancellationToken)>,
    master_addresses: Vec<String>,
    first_master_api: String,
    pub scheduler: String,
    authority: Authority,
    dir: TempDir,
    /// In memory, since each file is synced.
    certificates: TempDir,
    _ports: [Port; 11],
}

impl Cluster {
    pub async fn start(in_memory: bool) -> Self {
        let (ports, timing) = ([(); 11].map(|()| Port::reserve()), Timing::default());
        let [scheduler, http_1, http_2, master_1, master_2, of_voters @ ..] =
            ports.each_ref().map(|it| it.address().to_string());
        let mut cluster = Self {
            voters: Vec::new(),
            processes: Vec::new(),
            masters_in_memory: Vec::new(),
            master_addresses: vec![master_1.clone(), master_2.clone()],
            first_master_api: http_1.clone(),
            scheduler: scheduler.clone(),
            authority: Authority::create(NAME).unwrap(),
            dir: TempDir::with_prefix("mesoform-scale").unwrap(),
            certificates: TempDir::new_in("/dev/shm").unwrap(),
            _ports: ports,
        };
        let count: u8 = selected("VOTERS", vec![3])[0];
        let voters = Vec::from_iter(of_voters.chunks(2).zip(1..=count).map(|(addresses, slot)| {
            json!({ "slot": slot, "name": format!("q{slot}"), "peer": addresses[0], "client": addresses[1] })
        }));
        for voter in &voters {
            let name = voter["name"].as_str().unwrap();
            let settings = json!({
                "slot": voter["slot"], "voters": voters, "listen_client": voter["client"], "listen_peer": voter["peer"],
                "data_dir": cluster.dir.path().join(name).join("data"),
                "heartbeat_ms": timing.heartbeat, "election_timeout_ms": timing.election_timeout,
            });
            cluster.start_service(Role::Quorum, name, settings, false).await;
        }
        cluster.voters = std::mem::take(&mut cluster.processes);
        let with_api = |mut settings: Value, host: &str, address: &str| {
            settings["hostname"] = host.into();
            settings["http"] = json!({ "listen": address, "advertise": address, "scheme": "http" });
            settings["quorum"] =
                json!({ "endpoints": Vec::from_iter(voters.iter().map(|it| &it["client"])) });
            settings["leadership_ttl_ms"] = timing.leadership_ttl.into();
            settings
        };
        let settings = json!({ "masters": [master_1, master_2], "failover_timeout_ms": timing.failover_timeout });
        cluster
            .start_service(Role::Scheduler, "s", with_api(settings, "s", &scheduler), false)
            .await;
        for (host, http, agents) in [("m1", http_1, master_1), ("m2", http_2, master_2)] {
            let settings = json!({
                "listen_agents": agents, "advertise_agents": agents, "agent_ping_ms": timing.agent_ping,
                "agent_ping_misses": timing.agent_ping_misses, "agent_reregister_ms": timing.agent_reregister,
            });
            cluster
                .start_service(Role::Master, host, with_api(settings, host, &http), in_memory)
                .await;
            cluster.await_status(|status| status["connected_master"].is_string()).await;
        }
        cluster
    }

    async fn start_service(
        &mut self,
        role: Role,
        host: &str,
        mut settings: Value,
        in_memory: bool,
    ) {
        let home = self.dir.path().join(host);
        (settings["format"], settings["cluster"]) = (1.into(), NAME.into());
        settings["pki"] = json!(issue(&self.authority, &home, role, host));
        if in_memory {
            let ((sender, routes), stop) =
                (tokio::sync::oneshot::channel(), CancellationToken::new());
            let (settings, stopped) = (serde_json::from_value(settings).unwrap(), stop.clone());
            // With its own runtime, as in its own process.
            std::thread::spawn(move || {
                let master = mesoform_master::run_with_agents_in_memory(settings, sender, stopped);
                tokio::runtime::Runtime::new().unwrap().block_on(master).unwrap();
            });
            return self.masters_in_memory.push((routes.await.unwrap(), stop));
        }
        // JSON is YAML.
        std::fs::write(home.join("settings.yml"), settings.to_string()).unwrap();
        self.processes.push(self.spawn(role, host));
    }

    fn spawn(&self, role: Role, host: &str) -> Process {
        let home = self.dir.path().join(host);
        let mut command =
            Command::new(std::env::var_os("MESOFORM_BIN").expect("MESOFORM_BIN names the binary"));
        command
            .args([role.as_str(), "--config"])
            .arg(home.join("settings.yml"))
            .stderr(File::create(home.join("log")).unwrap());
        Process(command.spawn().unwrap())
    }

    /// Kills the scheduler and starts it again.
    pub fn restart_scheduler(&mut self) {
        self.processes.remove(SCHEDULER);
        self.processes.insert(SCHEDULER, self.spawn(Role::Scheduler, "s"));
    }

    fn operator(&self) -> reqwest::Client {
        self.client(Role::Operator, "operator").timeout(crate::STEP_LIMIT).build().unwrap()
    }

    /// A real follower of the table of endpoints.
    pub fn feed(&self) -> Feed {
        let data_dir = self.dir.path().join("dns");
        let settings = FeedSettings {
            cluster: NAME.to_owned(),
            address: "127.0.0.1".to_owned(),
            services: [].into(),
            schedulers: vec![self.scheduler.clone()],
            pki: issue(&self.authority, &data_dir, Role::Dns, "dns"),
            data_dir,
        };
        Feed::start_in_memory(&settings, Role::Dns, &CancellationToken::new()).unwrap()
    }

    pub fn client(&self, role: Role, host: &str) -> reqwest::ClientBuilder {
        let paths = issue(&self.authority, &self.certificates.path().join(host), role, host);
        let tls = Identity::load(&paths).unwrap().client_config(&[b"h2"]).unwrap();
        let builder =
            reqwest::Client::builder().no_proxy().redirect(reqwest::redirect::Policy::none());
        builder.tls_backend_preconfigured((*tls).clone())
    }

    pub fn transport(&self, number: usize) -> Transport {
        let host = &format!("h{number}");
        if self.masters_in_memory.is_empty() {
            let has_probes = selected("PROBES", vec![1]) == [1];
            let client = self
                .client(Role::Agent, host)
                .local_address(address_of(number))
                .connect_timeout(CONNECT_TIMEOUT)
                .http2_keep_alive_interval(has_probes.then_some(PROBE_INTERVAL))
                .http2_keep_alive_timeout(PROBE_TIMEOUT);
            return Transport::Loopback(client.build().unwrap(), self.master_addresses.clone());
        }
        let peer = Peer { cluster: NAME.to_owned(), role: Role::Agent, host: host.to_owned() };
        Transport::Memory(
            Caller::Peer(peer),
            self.masters_in_memory.iter().map(|it| it.0.clone()).collect(),
        )
    }

    /// The processes of the leading master and of the scheduler.
    pub fn processes(&self) -> [u32; 2] {
        [LEADER, SCHEDULER]
            .map(|index| self.processes.get(index).map_or(std::process::id(), |it| it.0.id()))
    }

    /// A process is killed; a master in memory resigns.
    pub fn stop_leader(&mut self) {
        match self.masters_in_memory.first() {
            Some((_, stop)) => stop.cancel(),
            None => drop(self.processes.remove(LEADER)),
        }
    }

    pub async fn deploy(&self, id: &str, instances: usize, constraints: Value, check: &Value) {
        let checks = Vec::from_iter((selected("CHECKS", vec![1]) == [1]).then_some(check));
        let app = json!({
            "id": id, "cmd": "run", "cpus": 1, "instances": instances, "constraints": constraints, "healthChecks": checks,
        });
        let request = self.operator().put(format!("http://{}/v2/apps/{id}", self.scheduler));
        request.json(&app).send().await.unwrap().error_for_status().unwrap();
    }

    /// Returns the size of the response.
    pub async fn read(&self, service: Role, path: &str) -> usize {
        let address =
            if service == Role::Master { &self.first_master_api } else { &self.scheduler };
        let response = self.operator().get(format!("http://{address}{path}")).send().await;
        let (mut response, mut size) = (response.unwrap().error_for_status().unwrap(), 0);
        while let Some(chunk) = response.chunk().await.unwrap() {
            size += chunk.len();
        }
        size
    }

    pub async fn await_running(&self, instances: usize) {
        self.await_status(|status| status["instances"]["running"] == instances).await;
    }

    async fn await_status(&self, is_wanted: impl Fn(Value) -> bool) {
        let (client, url) = (self.operator(), format!("http://{}/mesoform/status", self.scheduler));
        let status = async || client.get(&url).send().await?.json::<Value>().await;
        wait("the status of the scheduler", POLL, async || status().await.is_ok_and(&is_wanted))
            .await;
    }
}
