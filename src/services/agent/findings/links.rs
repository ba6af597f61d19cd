//! Restores the interfaces that the overlay service cannot: those of containers, and that of the DNS service.

use crate::api::Api;
use crate::engine::containers::container_name;
use crate::engine::{Engine, EngineError, SLOW_REQUEST_TIMEOUT};
use crate::event::Event;
use crate::live_task::LiveTask;
use bollard::models::{
    EndpointIpamConfig, EndpointSettings, NetworkConnectRequest, NetworkDisconnectRequest,
};
use mesoform_endpoints::Feed;
use mesoform_settings::{AgentSettings, Launcher};
use mesoform_subnets::ENGINE_NETWORK;
use std::collections::BTreeSet;
use std::fs;
use std::net::{IpAddr, UdpSocket};
use std::path::Path;
use std::time::Duration;
use tokio::process::Command;
use tokio::time::{sleep, timeout};

/// An interface must be missing at two checks, since it also is for a moment while it is removed on purpose.
const INTERVAL: Duration = Duration::from_secs(3);
const RETRY_PAUSE: Duration = Duration::from_secs(60);
const DNS_CARRIER: &str = "/sys/class/net/mesoform-dns/carrier";

pub async fn keep_restoring(api: &Api, settings: &AgentSettings, feed: Option<&Feed>) {
    let Some(feed) = feed.filter(|_| settings.launcher == Launcher::Systemd) else { return };
    let of_dns = async {
        if let Some(dns) = &settings.containers.dns {
            keep_dns_address(dns.address, feed).await;
        }
    };
    let of_containers = async {
        if settings.containers.overlay.is_some() {
            keep_containers_connected(api, feed).await;
        }
    };
    tokio::join!(of_dns, of_containers);
}

/// The DNS service's unit sets up the address at each start, and keeps the sockets meanwhile.
async fn keep_dns_address(address: IpAddr, feed: &Feed) {
    // A host whose port 53 belongs to another program never has the address.
    while !has_dns_address(address) {
        sleep(INTERVAL).await;
    }
    let mut was_missing = false;
    loop {
        sleep(INTERVAL).await;
        let is_missing = !has_dns_address(address);
        if is_missing && was_missing {
            let mut command = Command::new("systemctl");
            // It neither starts a stopped service, nor cancels a stop.
            command.args(["try-restart", "--job-mode=fail", "mesoform-dns.service"]);
            command.env_remove("NOTIFY_SOCKET").kill_on_drop(true);
            let _ = timeout(RETRY_PAUSE, command.output()).await;
            if has_dns_address(address) {
                feed.record_repair("the address of the DNS service");
            } else {
                sleep(RETRY_PAUSE).await;
            }
        }
        was_missing = is_missing && !was_missing;
    }
}

/// A local address is its own source. Connecting a UDP socket sends nothing.
fn has_dns_address(address: IpAddr) -> bool {
    let source = || {
        let socket = UdpSocket::bind(if address.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" })?;
        socket.connect((address, 53))?;
        socket.local_addr()
    };
    fs::read(DNS_CARRIER).is_ok_and(|carrier| carrier.starts_with(b"1"))
        && source().is_ok_and(|source| source.ip() == address)
}

async fn keep_containers_connected(api: &Api, feed: &Feed) {
    let (mut suspects, mut tried) = (BTreeSet::new(), BTreeSet::new());
    loop {
        sleep(INTERVAL).await;
        let socket = api.condition.borrow().engine().map(|engine| engine.socket.clone());
        let Some(socket) = socket else { continue };
        let mut tasks = api.ask(Event::LiveTasks).await.unwrap_or_default();
        tasks.retain(lacks_interface);
        for task in tasks.iter().filter(|task| suspects.contains(&task.key)) {
            if !tried.insert(task.key.clone()) {
                continue;
            }
            match reconnect(&socket, task).await {
                Ok(true) => feed.record_repair("the interface of a container"),
                Ok(false) => {}
                Err(error) => {
                    tracing::warn!(task = %task.key.task, %error, "a container has lost its network");
                }
            }
        }
        suspects = tasks.into_iter().map(|task| task.key).collect();
        tried.retain(|key| suspects.contains(key));
    }
}

fn lacks_interface(task: &LiveTask) -> bool {
    let Some(process) = task.process.filter(|process| process.is_in_container) else {
        return false;
    };
    !task.addresses.is_empty()
        && fs::read_to_string(format!("/proc/{}/net/dev", process.pid))
            .is_ok_and(|interfaces| !interfaces.contains("eth"))
}

/// Keeps the container's address. Returns false if it is not in the overlay network, or the operator has disconnected it.
async fn reconnect(socket: &Path, task: &LiveTask) -> Result<bool, EngineError> {
    let (engine, name) = (Engine::connect(socket).await?, container_name(&task.key.short_name()));
    let networks = engine.inspect(&name).await?.network_settings.and_then(|all| all.networks);
    let Some(old) = networks.unwrap_or_default().remove(ENGINE_NETWORK) else { return Ok(false) };
    let Some(address) = old.ip_address.filter(|address| !address.is_empty()) else {
        return Ok(false);
    };
    let endpoint = EndpointSettings {
        ipam_config: Some(EndpointIpamConfig { ipv4_address: Some(address), ..Default::default() }),
        aliases: old.aliases,
        mac_address: old.mac_address,
        ..Default::default()
    };
    let disconnect = NetworkDisconnectRequest { container: name.clone(), force: Some(true) };
    let connect = NetworkConnectRequest { container: name, endpoint_config: Some(endpoint) };
    let requests = engine.send_request(SLOW_REQUEST_TIMEOUT, |docker| async move {
        docker.disconnect_network(ENGINE_NETWORK, disconnect).await?;
        docker.connect_network(ENGINE_NETWORK, connect).await
    });
    requests.await.map(|()| true)
}
