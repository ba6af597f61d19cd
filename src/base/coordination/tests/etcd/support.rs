//! Real etcd clusters on free ports of 127.0.0.1.

use mesoform_checks::{Port, etcd, issue};
use mesoform_coordination::{Coordination, CoordinationError, Leadership, Op};
use mesoform_identity::{Authority, Identity, Role};
use mesoform_settings::{PkiPaths, QuorumClientSettings};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tokio::time::timeout;

pub const SECOND: Duration = Duration::from_secs(1);
pub const MINUTE: Duration = Duration::from_secs(60);

/// Timeout for steps that should always succeed.
pub const TEST_TIMEOUT: Duration = Duration::from_secs(90);

/// Runs `future`, which must end within [`TEST_TIMEOUT`].
pub async fn with_timeout<T>(future: impl Future<Output = T>) -> T {
    timeout(TEST_TIMEOUT, future).await.expect("timed out")
}

/// Flags of etcd for a long election timeout, to avoid unexpected elections on a busy machine.
const SLOW_ELECTIONS: [&str; 4] = ["--heartbeat-interval", "100", "--election-timeout", "2000"];

/// The certificates of a cluster.
pub struct Pki {
    authority: Authority,
    dir: tempfile::TempDir,
}

impl Pki {
    pub fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        Self { authority: Authority::create("demo").unwrap(), dir }
    }

    pub fn paths(&self, role: Role) -> PkiPaths {
        let paths = PkiPaths::in_dir(self.dir.path(), role.as_str());
        if paths.cert.exists() {
            return paths;
        }
        issue(&self.authority, self.dir.path(), role, "h1")
    }

    pub fn identity(&self, role: Role) -> Identity {
        Identity::load(&self.paths(role)).unwrap()
    }
}

/// A running etcd cluster; it is killed when dropped.
pub struct Etcd {
    pub pki: Pki,
    /// The role in the servers' certificates. `None` for plain HTTP.
    role: Option<Role>,
    members: Vec<Member>,
    peers: String,
}

struct Member {
    name: String,
    dir: PathBuf,
    client: Port,
    peer: Port,
    process: Option<Child>,
}

impl Etcd {
    /// Starts a cluster, and waits until it has consensus. Returns `None` if etcd is not installed.
    pub async fn start(members: usize) -> Option<Self> {
        Self::start_with(members, Some(Role::Quorum)).await
    }

    /// Like [`Self::start`], with certificates that lack [`Role::Quorum`], like those of an
    /// external etcd. Does not wait for consensus, since clients of the quorum (the bundled
    /// key-value store) refuse such servers.
    pub async fn start_without_quorum_role(members: usize) -> Option<Self> {
        Self::start_with(members, Some(Role::Agent)).await
    }

    /// Like [`Self::start`], without TLS. Does not wait for consensus.
    pub async fn start_plain(members: usize) -> Option<Self> {
        Self::start_with(members, None).await
    }

    async fn start_with(members: usize, role: Option<Role>) -> Option<Self> {
        if !etcd::is_installed() {
            return None;
        }
        let etcd = Self::launch(members, role);
        if role == Some(Role::Quorum) {
            let client = etcd.client(Role::Master);
            with_timeout(async { while client.check_consensus().await.is_err() {} }).await;
        }
        Some(etcd)
    }

    fn launch(members: usize, role: Option<Role>) -> Self {
        let pki = Pki::new();
        let member = |index: usize| Member {
            name: format!("m{index}"),
            dir: pki.dir.path().join(format!("m{index}")),
            client: Port::reserve(),
            peer: Port::reserve(),
            process: None,
        };
        let members: Vec<Member> = (0..members).map(member).collect();
        let peers: Vec<String> = members
            .iter()
            .map(|one| format!("{}=http://{}", one.name, one.peer.address()))
            .collect();
        let mut etcd = Self { pki, role, members, peers: peers.join(",") };
        (0..etcd.members.len()).for_each(|index| etcd.spawn(index));
        etcd
    }

    fn spawn(&mut self, index: usize) {
        let pki = self.role.map(|role| self.pki.paths(role));
        let process = self.members[index].command(&self.peers, pki.as_ref()).spawn().unwrap();
        self.members[index].process = Some(process);
    }

    pub fn settings(&self) -> QuorumClientSettings {
        let endpoints = self.members.iter().map(|one| one.client.address().to_string());
        QuorumClientSettings::for_cluster_quorum(endpoints.collect())
    }

    pub fn client(&self, role: Role) -> Coordination {
        Coordination::connect(&self.settings(), &self.pki.identity(role)).unwrap()
    }

    pub fn identity(&self, role: Role) -> Identity {
        self.pki.identity(role)
    }

    /// A client for only one member.
    pub fn client_of(&self, index: usize) -> Coordination {
        let endpoints = vec![self.settings().endpoints.remove(index)];
        let identity = self.pki.identity(Role::Master);
        Coordination::connect(&QuorumClientSettings::for_cluster_quorum(endpoints), &identity)
            .unwrap()
    }

    fn signal(&self, index: usize, signal: Signal) {
        let process = self.members[index].process.as_ref().unwrap();
        kill(Pid::from_raw(process.id().try_into().unwrap()), signal).unwrap();
    }

    /// Pauses a member. Its connections stay open.
    pub fn pause(&self, index: usize) {
        self.signal(index, Signal::SIGSTOP);
    }

    pub fn resume(&self, index: usize) {
        self.signal(index, Signal::SIGCONT);
    }

    pub fn kill(&mut self, index: usize) {
        let mut process = self.members[index].process.take().unwrap();
        process.kill().unwrap();
        process.wait().unwrap();
    }

    /// Restarts a killed member, and waits until it is healthy.
    pub async fn restart(&mut self, index: usize) {
        self.spawn(index);
        let client = self.client_of(index);
        with_timeout(async { while client.check_consensus().await.is_err() {} }).await;
    }

    /// Replaces a cluster of one member by a new cluster with the same data.
    pub async fn restore_from_snapshot(&mut self) {
        let snapshot = self.pki.dir.path().join("snapshot").display().to_string();
        self.ctl(&["snapshot", "save", &snapshot]);
        self.kill(0);
        let Member { name, dir, peer, .. } = &self.members[0];
        std::fs::remove_dir_all(dir).unwrap();
        self.ctl(&[
            "snapshot",
            "restore",
            &snapshot,
            &format!("--name={name}"),
            &format!("--data-dir={}", dir.display()),
            &format!("--initial-cluster={}", self.peers),
            &format!("--initial-advertise-peer-urls=http://{}", peer.address()),
            "--initial-cluster-token=restored",
        ]);
        self.restart(0).await;
    }

    /// Runs `etcdctl` as the operator and returns its output.
    pub fn ctl(&self, arguments: &[&str]) -> String {
        self.try_ctl(arguments).unwrap()
    }

    pub fn try_ctl(&self, arguments: &[&str]) -> Result<String, String> {
        let keys = self.pki.paths(Role::Operator);
        etcd::ctl(&self.settings().endpoints, &keys, arguments, &[])
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        for process in self.members.iter_mut().filter_map(|one| one.process.as_mut()) {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

impl Member {
    fn command(&self, peers: &str, keys: Option<&PkiPaths>) -> Command {
        let member = etcd::Member {
            name: &self.name,
            data: &self.dir,
            keys,
            client: self.client.address(),
            peer: self.peer.address(),
            advertised: self.peer.address(),
            all: peers,
        };
        let mut command = member.command();
        let log = std::fs::File::create(self.dir.with_extension("log")).unwrap();
        command.args(SLOW_ELECTIONS).stdout(Stdio::null()).stderr(log);
        command
    }
}

/// Campaigns for `election` with `name` as the candidate, and waits until it is elected.
pub async fn become_leader(
    client: &Coordination,
    election: &str,
    name: &str,
    ttl: Duration,
) -> Leadership {
    with_timeout(client.campaign(election, name.into(), ttl)).await.unwrap()
}

pub async fn put(leader: &Leadership, key: &str, value: &str) -> i64 {
    leader.write(vec![Op::put(key, value)]).await.unwrap()
}

pub async fn value_of(
    client: &Coordination,
    key: &str,
) -> Result<Option<String>, CoordinationError> {
    let entry = client.get(key).await?;
    Ok(entry.map(|entry| String::from_utf8(entry.value).unwrap()))
}
