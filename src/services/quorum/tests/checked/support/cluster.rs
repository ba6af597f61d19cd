use super::TEST_TIMEOUT;
use super::link::Link;
use super::voter::{self, Process};
use mesoform_checks::{
    ClientRequest, GrpcChannel, Keys, Port, etcd, grpc_channel, issue, send_request,
};
use mesoform_coordination::{Coordination, dial};
use mesoform_etcd::client::{ClusterClient, MaintenanceClient};
use mesoform_etcd::pb::{MemberListRequest, StatusRequest, StatusResponse};
use mesoform_identity::{Authority, Identity, Role};
use mesoform_quorum::LevelRange;
use mesoform_settings::{PkiPaths, QuorumClientSettings, QuorumSettings, Voter};
use nix::sys::signal::Signal;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;
use tokio::time::{sleep, timeout};
use tonic::transport::Channel;

const CLUSTER: &str = "checked";

/// The tested server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Mesoform,
    Etcd,
}

/// Members on this machine. Each has its own process, and its own links (TCP proxies) to the other
/// members.
pub struct Cluster {
    kind: Kind,
    members: Vec<TestMember>,
    // The last field, since the processes must be killed before their folder is removed.
    dir: TempDir,
}

struct TestMember {
    client: Port,
    peer: Port,
    /// Links to all members, by index. A mesoform member reaches the others over its own links. An
    /// etcd member advertises one address to all others, so they all reach member `n` over
    /// `members[n].links[n]`.
    links: Vec<Link>,
    process: Option<Process>,
    /// The levels (versions of the data format) that the process supports. An older mesoform is
    /// simulated with a smaller range.
    levels: LevelRange,
}

impl Cluster {
    /// Starts a cluster. Returns `None` if etcd is not installed.
    pub async fn up(kind: Kind, count: usize) -> Option<Self> {
        if kind == Kind::Etcd && !etcd::is_installed() {
            return None;
        }
        Some(Self::start_all(kind, count, LevelRange::default()).await)
    }

    /// Starts a cluster that simulates the mesoform version that supports these levels.
    pub async fn up_with_levels(count: usize, levels: LevelRange) -> Self {
        Self::start_all(Kind::Mesoform, count, levels).await
    }

    async fn start_all(kind: Kind, count: usize, levels: LevelRange) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let authority = Authority::create(CLUSTER).unwrap();
        for role in [Role::Operator, Role::Quorum, Role::Master] {
            issue(&authority, &dir.path().join(role.as_str()), role, "any-host");
        }
        let reserve = || TestMember {
            client: Port::reserve(),
            peer: Port::reserve(),
            links: Vec::new(),
            process: None,
            levels,
        };
        let mut members: Vec<TestMember> = std::iter::repeat_with(reserve).take(count).collect();
        for from in 0..count {
            for to in 0..count {
                let target = members[to].peer.address();
                members[from].links.push(Link::to(target).await);
            }
        }
        let mut cluster = Self { kind, members, dir };
        (0..count).for_each(|index| cluster.start(index));
        cluster.wait_until_ready().await;
        cluster
    }

    pub fn kind(&self) -> Kind {
        self.kind
    }

    pub fn len(&self) -> usize {
        self.members.len()
    }

    pub fn start(&mut self, index: usize) {
        let command = match self.kind {
            Kind::Mesoform => voter::command(&self.settings(index), self.members[index].levels),
            Kind::Etcd => self.etcd_command(index),
        };
        self.members[index].process = Some(Process::start(command, &self.log(index)));
    }

    /// Starts a member that simulates the mesoform version with these levels. Later restarts use
    /// the same version.
    pub fn start_with_levels(&mut self, index: usize, levels: LevelRange) {
        self.members[index].levels = levels;
        self.start(index);
    }

    /// Removes the data and log of a stopped member.
    pub fn wipe(&self, index: usize) {
        std::fs::remove_dir_all(self.data(index)).unwrap();
        std::fs::remove_file(self.log(index)).unwrap();
    }

    /// Whether a member's log contains this text.
    pub fn has_logged(&self, index: usize, text: &str) -> bool {
        std::fs::read_to_string(self.log(index)).is_ok_and(|log| log.contains(text))
    }

    /// Whether the process has exited.
    pub fn has_ended(&mut self, index: usize) -> bool {
        self.members[index].process.as_mut().is_some_and(Process::has_ended)
    }

    pub fn kill(&mut self, index: usize) {
        self.members[index].process = None;
    }

    pub fn is_running(&self, index: usize) -> bool {
        self.members[index].process.is_some()
    }

    /// Fails if a member has exited.
    pub fn expect_alive(&mut self) {
        for index in 0..self.len() {
            let process = self.members[index].process.as_mut();
            assert!(
                !process.is_some_and(Process::has_ended),
                "member {index} has exited: {}",
                self.log_tail(index)
            );
        }
    }

    pub fn pause(&self, index: usize) {
        self.signal(index, Signal::SIGSTOP);
    }

    pub fn resume(&self, index: usize) {
        self.signal(index, Signal::SIGCONT);
    }

    fn signal(&self, index: usize, signal: Signal) {
        if let Some(process) = &self.members[index].process {
            process.signal(signal);
        }
    }

    /// Blocks the data from one member to another, but not in the other direction. Not for etcd, whose members do not
    /// have separate links.
    pub fn block(&self, from: usize, to: usize) {
        self.set_connected(from, to, false);
    }

    /// Blocks or unblocks the data from one member to another. This affects two links, since the
    /// data can use connections that either member has opened.
    fn set_connected(&self, from: usize, to: usize, connected: bool) {
        assert_eq!(
            self.kind,
            Kind::Mesoform,
            "all members reach an etcd member over the same link"
        );
        self.members[from].links[to].set(|state| state.outgoing = connected);
        self.members[to].links[from].set(|state| state.incoming = connected);
    }

    /// Disconnects these members from the others. Not for etcd.
    pub fn split(&self, minority: &[usize]) {
        for from in 0..self.len() {
            for to in 0..self.len() {
                if minority.contains(&from) != minority.contains(&to) {
                    self.set_connected(from, to, false);
                }
            }
        }
    }

    /// Limits connections between members to this number of bytes per millisecond.
    pub fn slow_down(&self, bytes_per_ms: usize) {
        for link in self.members.iter().flat_map(|member| &member.links) {
            link.set(|state| state.bytes_per_ms = Some(bytes_per_ms));
        }
    }

    /// Unblocks all links. With `close_connections`, closes the connections that were blocked; otherwise, forwards the
    /// delayed data.
    pub fn unblock_all(&self, close_connections: bool) {
        for link in self.members.iter().flat_map(|member| &member.links) {
            link.set(|state| {
                state.reset_count +=
                    u64::from(close_connections && !(state.outgoing && state.incoming));
                (state.outgoing, state.incoming) = (true, true);
            });
        }
    }

    /// Unblocks all links, resumes or starts all members, and waits until they respond.
    pub async fn repair_and_start_all(&mut self) {
        let close_connections = true;
        self.unblock_all(close_connections);
        for index in 0..self.len() {
            self.resume(index);
            if !self.is_running(index) {
                self.start(index);
            }
        }
        self.wait_until_ready().await;
    }

    /// Waits until all members respond to linearizable reads.
    pub async fn wait_until_ready(&mut self) {
        for index in 0..self.len() {
            let answers = async {
                let keys = Keys::One("ready?".to_owned());
                let read = ClientRequest::Read { keys, serializable: false, revision: 0 };
                while send_request(&self.grpc_channel(index), &read).await.is_err() {
                    sleep(Duration::from_millis(50)).await;
                }
            };
            if timeout(TEST_TIMEOUT, answers).await.is_err() {
                self.expect_alive();
                panic!("member {index} did not become ready: {}", self.log_tail(index));
            }
        }
        self.expect_alive();
    }

    /// The leader's index, from the first member that knows it.
    pub async fn leader(&self) -> Option<usize> {
        for index in 0..self.len() {
            let reported = timeout(Duration::from_millis(300), self.leader_seen_by(index)).await;
            if let Ok(Some(leader)) = reported {
                return Some(leader);
            }
        }
        None
    }

    /// The leader's index according to this member.
    pub async fn leader_seen_by(&self, index: usize) -> Option<usize> {
        let channel = self.channel(index);
        let status = MaintenanceClient::new(channel.clone()).status(StatusRequest {}).await.ok()?;
        let leader = status.into_inner().leader;
        let request = MemberListRequest { linearizable: false };
        let members = ClusterClient::new(channel).member_list(request).await.ok()?.into_inner();
        let name = &members.members.iter().find(|member| member.id == leader)?.name;
        name.trim_start_matches('h').parse().ok().filter(|index| *index < self.len())
    }

    /// A member's status. Repeats the request until the member responds.
    pub async fn status(&self, index: usize) -> StatusResponse {
        let mut client = MaintenanceClient::new(self.channel(index));
        let status = async {
            loop {
                match client.status(StatusRequest {}).await {
                    Ok(status) => return status.into_inner(),
                    Err(_) => sleep(Duration::from_millis(20)).await,
                }
            }
        };
        timeout(TEST_TIMEOUT, status).await.expect("the member does not respond")
    }

    /// A connection to one member, with the operator's certificate.
    pub fn channel(&self, index: usize) -> Channel {
        let address = self.members[index].client.address().to_string();
        dial(&address, &self.identity(Role::Operator)).unwrap()
    }

    pub fn grpc_channel(&self, index: usize) -> GrpcChannel {
        grpc_channel(self.channel(index))
    }

    pub fn grpc_channels(&self) -> Vec<GrpcChannel> {
        (0..self.len()).map(|index| self.grpc_channel(index)).collect()
    }

    /// A client for all members, with a master's certificate.
    pub fn coordination(&self) -> Coordination {
        let endpoints = self.members.iter().map(|member| member.client.address().to_string());
        let settings = QuorumClientSettings::for_cluster_quorum(endpoints.collect());
        Coordination::connect(&settings, &self.identity(Role::Master)).unwrap()
    }

    pub fn identity(&self, role: Role) -> Identity {
        Identity::load(&self.keys(role)).unwrap()
    }

    fn keys(&self, role: Role) -> PkiPaths {
        PkiPaths::in_dir(&self.dir.path().join(role.as_str()), role.as_str())
    }

    fn data(&self, index: usize) -> PathBuf {
        self.dir.path().join(format!("h{index}"))
    }

    fn log(&self, index: usize) -> PathBuf {
        self.dir.path().join(format!("h{index}.log"))
    }

    /// The last lines of a member's log.
    pub fn log_tail(&self, index: usize) -> String {
        let log = std::fs::read_to_string(self.log(index)).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(30)..].join("\n")
    }

    /// A member's settings, with its own links as the addresses of the others.
    fn settings(&self, index: usize) -> QuorumSettings {
        let voter = |(to, member): (usize, &TestMember)| Voter {
            slot: u8::try_from(to).unwrap() + 1,
            name: format!("h{to}"),
            peer: match to == index {
                true => member.peer.address().to_string(),
                false => self.members[index].links[to].address().to_string(),
            },
            client: member.client.address().to_string(),
        };
        QuorumSettings {
            format: 1,
            cluster: CLUSTER.to_owned(),
            slot: u8::try_from(index).unwrap() + 1,
            voters: self.members.iter().enumerate().map(voter).collect(),
            listen_client: self.members[index].client.address(),
            listen_peer: self.members[index].peer.address(),
            data_dir: self.data(index),
            pki: self.keys(Role::Quorum),
            heartbeat_ms: 100,
            election_timeout_ms: 500,
            progress_ms: QuorumSettings::default_progress_ms(),
        }
    }

    fn etcd_command(&self, index: usize) -> Command {
        let peer_address = |index: usize| self.members[index].links[index].address();
        let member = |index| format!("h{index}=http://{}", peer_address(index));
        let initial_cluster: Vec<String> = (0..self.len()).map(member).collect();
        let (name, data, keys) = (format!("h{index}"), self.data(index), self.keys(Role::Quorum));
        let member = etcd::Member {
            name: &name,
            data: &data,
            keys: Some(&keys),
            client: self.members[index].client.address(),
            peer: self.members[index].peer.address(),
            advertised: peer_address(index),
            all: &initial_cluster.join(","),
        };
        let mut command = member.command();
        command.args(["--heartbeat-interval", "100", "--election-timeout", "600"]);
        command
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::env::var_os("MESOFORM_KEEP").is_some() {
            self.dir.disable_cleanup(true);
            eprintln!("logs: {}", self.dir.path().display());
        }
    }
}
