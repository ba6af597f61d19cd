//! Many hosts behind one jump host, whose sshd limits concurrent logins (`MaxStartups 10:30:60`).

use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

use mesoform_transport::{Auth, Connection, Target};

use crate::kit::{Sshd, find_program};
use crate::sshd_or_return;
use mesoform_skip::Port;

/// sshd as a daemon, since `MaxStartups` has no effect with `sshd -i`.
struct Bastion {
    sshd: Sshd,
    port: Port,
    daemon: Child,
}

impl Bastion {
    fn start(sshd: Sshd) -> Self {
        let port = Port::reserve();
        let daemon = Command::new(find_program("sshd").unwrap())
            .args(["-D", "-E"])
            .arg(sshd.path("daemon.log"))
            .args(["-o", &format!("ListenAddress={}", port.address())])
            .args(["-o", "MaxStartups=10:30:60", "-o", "LogLevel=VERBOSE", "-f"])
            .arg(sshd.path("sshd_config"))
            .stdin(Stdio::null())
            .spawn()
            .unwrap();
        while TcpStream::connect(port.address()).is_err() {
            std::thread::yield_now();
        }
        let bastion = Self { sshd, port, daemon };
        let lookup = format!("[127.0.0.1]:{}", bastion.port.address().port());
        let key = bastion.sshd.host_key("ed25519");
        bastion.sshd.write_known_hosts(&format!("{lookup} {key}\n"));
        bastion
    }

    fn target(&self) -> Target {
        Target { port: self.port.address().port(), ..self.sshd.target() }
    }

    fn count_logins(&self) -> usize {
        let log = std::fs::read_to_string(self.sshd.path("daemon.log")).unwrap();
        log.matches("Accepted publickey").count()
    }
}

impl Drop for Bastion {
    fn drop(&mut self) {
        let _ = self.daemon.kill();
        let _ = self.daemon.wait();
    }
}

async fn open_all(targets: Vec<Target>) {
    let auth = Auth::default();
    let results =
        futures::future::join_all(targets.iter().map(|target| Connection::open(target, &auth)))
            .await;
    let failures: Vec<String> =
        results.iter().filter_map(|result| Some(result.as_ref().err()?.to_string())).collect();
    assert!(failures.is_empty(), "{} failures, such as {}", failures.len(), failures[0]);
    let last = results.last().unwrap().as_ref().unwrap();
    assert_eq!(last.exec("echo on", b"").await.unwrap().text(), "on");
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn hosts_share_the_connection_to_their_jump_host() {
    let bastion = Bastion::start(sshd_or_return!());
    let sshd = sshd_or_return!();
    let target = |i: usize| {
        let mut target = sshd.target();
        target.name = format!("h{i}");
        target.jump_hosts = vec![bastion.target()];
        target
    };
    open_all((0..100).map(target).collect()).await;
    assert_eq!(bastion.count_logins(), 1);
}

/// A ProxyCommand logs in to the jump host once per host, so not all of these commands may start at
/// the same time.
#[tokio::test]
#[ignore = "needs sshd"]
async fn proxy_commands_do_not_exceed_max_startups() {
    let bastion = Bastion::start(sshd_or_return!());
    let sshd = sshd_or_return!();
    let command = format!(
        "ssh -F none -o BatchMode=yes -o IdentityAgent=none -o UserKnownHostsFile={} -i {} -p {} -W 127.0.0.1:{} 127.0.0.1",
        bastion.sshd.path("known_hosts").display(),
        bastion.sshd.path("user").display(),
        bastion.port.address().port(),
        sshd.port,
    );
    let target = |i: usize| {
        let mut target = sshd.target();
        target.name = format!("h{i}");
        target.proxy_command = Some(command.clone());
        target
    };
    open_all((0..30).map(target).collect()).await;
    assert_eq!(bastion.count_logins(), 30);
}
