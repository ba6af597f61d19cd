use crate::cluster::{until_ok, unused_addresses};
use crate::member::Member;
use std::fmt::Write;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use zookeeper_client::{Client, Error};

const MEMBERS: usize = 3;
/// The path of the JAR file on Debian. Its manifest contains the class path.
const JAR: &str = "/usr/share/java/zookeeper.jar";
/// Sessions must not expire on a busy machine.
const SESSION_TIMEOUT: Duration = Duration::from_secs(30);

/// Three members of Debian's ZooKeeper on this machine, which are killed on drop. They use plain TCP, as usual for
/// ZooKeeper.
pub struct Ensemble {
    pub members: Vec<Member>,
    /// The time from starting the processes until all members respond to synced reads.
    pub startup_time: Duration,
}

impl Ensemble {
    /// Returns `None` if ZooKeeper is not installed.
    pub async fn start(dir: &Path) -> Option<Self> {
        std::fs::create_dir_all(dir).unwrap();
        if !Path::new(JAR).exists() {
            return None;
        }
        let peers: Vec<_> = unused_addresses(MEMBERS * 2).chunks(2).map(peer).collect();
        let clients = unused_addresses(MEMBERS);
        let begin = Instant::now();
        let members = clients.into_iter().enumerate().map(|(index, address)| {
            let home = dir.join(format!("h{index}"));
            let command = member_command(&home, index, &address, &peers);
            Member::start(address, home.join("data"), command)
        });
        let members = members.collect::<Option<Vec<_>>>()?;
        let mut ensemble = Self { members, startup_time: Duration::ZERO };
        ensemble.wait_until_ready().await;
        ensemble.startup_time = begin.elapsed();
        Some(ensemble)
    }

    /// Waits until all members respond to synced reads.
    pub async fn wait_until_ready(&self) {
        for member in &self.members {
            until_ok(|| async {
                let Ok(client) = connect(&member.address).await else { return false };
                synced_read(&client, "/").await.is_ok()
            })
            .await;
        }
    }

    /// Opens `count` sessions, distributed over all members. The first is with the leader.
    pub async fn sessions(&self, count: usize) -> Vec<Client> {
        let leader = self.leader().await;
        let member = |n: usize| &self.members[(leader + n) % self.members.len()].address;
        let connecting = (0..count).map(|n| connect(member(n)));
        futures::future::try_join_all(connecting).await.unwrap()
    }

    /// The leader's index.
    pub async fn leader(&self) -> usize {
        for (index, member) in self.members.iter().enumerate() {
            if srvr(&member.address).await.is_ok_and(|status| status.contains("Mode: leader")) {
                return index;
            }
        }
        panic!("there is no leader");
    }
}

/// Opens a session with one of `addresses`.
pub async fn connect(addresses: &str) -> Result<Client, Error> {
    Client::connector().with_session_timeout(SESSION_TIMEOUT).connect(addresses).await
}

/// Reads a node, after the session's member has received all writes that the leader has committed.
pub async fn synced_read(client: &Client, path: &str) -> Result<(), Error> {
    // The member processes the requests of a session in the order of these calls.
    let (synced, read) = tokio::join!(client.sync(path), client.get_data(path));
    synced.and(read.map(|_| ()))
}

/// The response to the command `srvr`, which contains the mode: leader or follower.
async fn srvr(address: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(b"srvr").await?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await?;
    Ok(answer)
}

/// An address with the ports for replication and for elections.
fn peer(ports: &[String]) -> String {
    let (_, election) = ports[1].rsplit_once(':').unwrap();
    format!("{}:{election}", ports[0])
}

/// The command that starts a member with the default settings, except that it has no connection limit and enables the
/// `srvr` command, which shows the leader.
fn member_command(home: &Path, index: usize, address: &str, peers: &[String]) -> Command {
    let data = home.join("data");
    std::fs::create_dir_all(&data).unwrap();
    std::fs::write(data.join("myid"), format!("{}\n", index + 1)).unwrap();
    let (ip, port) = address.rsplit_once(':').unwrap();
    let mut settings = format!(
        "tickTime=2000\ninitLimit=10\nsyncLimit=5\nmaxClientCnxns=0\nadmin.enableServer=false\n\
         4lw.commands.whitelist=srvr\ndataDir={}\nclientPort={port}\nclientPortAddress={ip}\n",
        data.display()
    );
    for (index, peer) in peers.iter().enumerate() {
        writeln!(settings, "server.{}={peer}", index + 1).unwrap();
    }
    let file = home.join("zoo.cfg");
    std::fs::write(&file, settings).unwrap();
    let mut command = Command::new("java");
    command.args(["-cp", JAR, "org.apache.zookeeper.server.quorum.QuorumPeerMain"]).arg(file);
    command
}
