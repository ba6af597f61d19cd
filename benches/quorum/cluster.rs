use crate::launch::MemberCommand;
use crate::member::Member;
use crate::score::ServerKind;
use mesoform_checks::client::Client;
use mesoform_checks::issue;
use mesoform_identity::{Authority, Role};
use mesoform_settings::{PkiPaths, Voter};
use std::net::TcpListener;
use std::path::Path;
use std::time::{Duration, Instant};

/// Timeout for cluster startup.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
const MEMBERS: u8 = 3;

/// Three members on this machine, which are killed on drop.
pub struct Cluster {
    pub kind: ServerKind,
    operator: PkiPaths,
    pub members: Vec<Member>,
    /// The time from starting the processes until all members respond to linearizable reads.
    pub startup_time: Duration,
}

impl Cluster {
    /// Returns `None` if the program is not installed.
    pub async fn start(
        kind: ServerKind,
        member_command: MemberCommand,
        dir: &Path,
    ) -> Option<Self> {
        let authority = Authority::create("bench").unwrap();
        let operator = issue(&authority, &dir.join("operator"), Role::Operator, "bench");
        let voters = voters();
        let commands: Vec<_> = voters
            .iter()
            .map(|voter| {
                let home = dir.join(&voter.name);
                let pki = issue(&authority, &home, Role::Quorum, &voter.name);
                let command = member_command(voter, &voters, &home, pki);
                (voter.client.clone(), home.join("data"), command)
            })
            .collect();
        let begin = Instant::now();
        let members = commands
            .into_iter()
            .map(|(address, data, command)| Member::start(address, data, command));
        let members = members.collect::<Option<Vec<_>>>()?;
        let mut cluster = Self { kind, operator, members, startup_time: Duration::ZERO };
        cluster.wait_until_ready().await;
        cluster.startup_time = begin.elapsed();
        Some(cluster)
    }

    /// Waits until all members respond to linearizable reads.
    pub async fn wait_until_ready(&self) {
        for client in self.clients() {
            until_ok(|| {
                let mut client = client.clone();
                async move { client.get("ready").await.is_ok() }
            })
            .await;
        }
    }

    /// One connection to each member.
    pub fn clients(&self) -> Vec<Client> {
        let connect = |member: &Member| Client::connect(&self.operator, &member.address);
        self.members.iter().map(connect).collect()
    }

    /// Opens `count` connections, distributed over all members. The first is to the leader.
    pub async fn connections(&self, count: usize) -> Vec<Client> {
        let leader = self.leader().await;
        let member = |n: usize| &self.members[(leader + n) % self.members.len()].address;
        (0..count).map(|n| Client::connect(&self.operator, member(n))).collect()
    }

    /// The leader's index.
    pub async fn leader(&self) -> usize {
        for (index, mut client) in self.clients().into_iter().enumerate() {
            let status = client.status().await;
            if status.header.unwrap().member_id == status.leader {
                return index;
            }
        }
        panic!("there is no leader");
    }
}

/// Repeats a request until it succeeds.
pub async fn until_ok<F: Future<Output = bool>>(request: impl Fn() -> F) {
    let begin = Instant::now();
    while !tokio::time::timeout(Duration::from_secs(2), request()).await.unwrap_or(false) {
        assert!(begin.elapsed() < READY_TIMEOUT, "the cluster does not respond");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

fn voters() -> Vec<Voter> {
    let mut addresses = unused_addresses(usize::from(MEMBERS) * 2).into_iter();
    let mut next = || addresses.next().unwrap();
    let voter = |slot| Voter { slot, name: format!("h{slot}"), peer: next(), client: next() };
    (1..=MEMBERS).map(voter).collect()
}

/// Returns `count` unused addresses.
pub fn unused_addresses(count: usize) -> Vec<String> {
    // The listeners stay open until all addresses are chosen, so that the addresses differ.
    let bind = |_| TcpListener::bind("127.0.0.1:0").unwrap();
    let listeners: Vec<_> = (0..count).map(bind).collect();
    listeners.iter().map(|listener| listener.local_addr().unwrap().to_string()).collect()
}
