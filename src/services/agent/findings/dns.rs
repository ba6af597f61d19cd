//! Tries whether containers get answers from the DNS service of their host. A firewall may drop only their queries.

use crate::api::Api;
use crate::event::Event;
use crate::live_task::LiveTask;
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_endpoints::names::PROBE_QUERY;
use nix::sched::{CloneFlags, setns};
use std::fs::File;
use std::io;
use std::net::{IpAddr, UdpSocket};
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

const INTERVAL: Duration = Duration::from_secs(8);
const TIMEOUT: Duration = Duration::from_millis(700);
/// A container may have its own firewall, or a network without a way out.
const MAX_CONTAINERS: usize = 3;
const MAX_FAILURES: u32 = 3;

/// Never returns.
pub async fn keep_probing(api: &Api, server: IpAddr, finding: &watch::Sender<Option<Problem>>) {
    let mut failures = 0_u32;
    loop {
        sleep(INTERVAL).await;
        let tasks = api.ask(Event::LiveTasks).await.unwrap_or_default();
        let pids = Vec::from_iter(tasks.iter().filter_map(pid_in_own_network).take(MAX_CONTAINERS));
        let has_failed = spawn_blocking(move || is_filtered(server, &pids)).await.unwrap_or(false);
        failures = if has_failed { failures.saturating_add(1) } else { 0 };
        finding.send_replace((failures >= MAX_FAILURES).then(|| explain(server)));
    }
}

fn explain(server: IpAddr) -> Problem {
    let cause =
        "a firewall drops the DNS queries of its containers, so they do not find other apps";
    let cure = format!(
        "run `ufw allow to {server} port 53` there, or `iptables -I INPUT -d {server} -j ACCEPT`; \
         for nftables, `mesoform doctor` names the command"
    );
    Problem::new(Kind::DnsFilter, "", cause, cure).into_warning()
}

fn pid_in_own_network(task: &LiveTask) -> Option<i32> {
    let has_address = task.addresses.iter().any(IpAddr::is_ipv4);
    task.process.filter(|process| process.is_in_container && has_address).map(|process| process.pid)
}

/// A service that does not answer its own host has another problem.
fn is_filtered(server: IpAddr, pids: &[i32]) -> bool {
    // A container without a route has no firewall to blame.
    let is_dropped = |error: io::Error| error.kind() != io::ErrorKind::NetworkUnreachable;
    let is_silent = |socket| ask(&socket, server).is_err_and(is_dropped);
    !pids.is_empty()
        && pids.iter().all(|pid| bind_in_network_of(*pid).is_ok_and(is_silent))
        && bind().and_then(|socket| ask(&socket, server)).is_ok()
}

fn bind() -> io::Result<UdpSocket> {
    UdpSocket::bind("0.0.0.0:0")
}

/// The thread that enters the network ends, and the socket stays there.
fn bind_in_network_of(pid: i32) -> io::Result<UdpSocket> {
    let enter = move || {
        setns(File::open(format!("/proc/{pid}/ns/net"))?, CloneFlags::CLONE_NEWNET)?;
        bind()
    };
    let thread = std::thread::Builder::new().spawn(enter)?;
    thread.join().map_err(|_| io::Error::other("the thread ended early"))?
}

fn ask(socket: &UdpSocket, server: IpAddr) -> io::Result<()> {
    socket.set_read_timeout(Some(TIMEOUT))?;
    socket.connect((server, 53))?;
    socket.send(&PROBE_QUERY)?;
    socket.recv(&mut [0; PROBE_QUERY.len()]).map(drop)
}
