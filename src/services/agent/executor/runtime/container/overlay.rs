//! Creates the engine's network for the host's subnet of the overlay network. Each executor checks it, since
//! `docker network prune` may remove it at any time.

use crate::container::Container;
use crate::engine::{
    Engine, EngineError, REQUEST_TIMEOUT, SLOW_REQUEST_TIMEOUT, TASK_LABEL, containers, lenient,
};
use crate::executor::events::{Event, EventSender};
use bollard::models::{ContainerCreateBody, Ipam, IpamConfig, NetworkCreateRequest};
use bollard::query_parameters::{ListContainersOptionsBuilder, ListNetworksOptions};
use mesoform_subnets::{BRIDGE_INTERFACE, ENGINE_NETWORK, HostNetwork, SUBNET_LABEL};
use nix::fcntl::{Flock, FlockArg};
use std::collections::HashMap;
use std::fs::File;
use std::path::Path;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long a container waits for the overlay service, as after a reboot.
const SERVICE_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const MTU_LABEL: &str = "mesoform.mtu";
/// The first version of Docker that drops packets which are routed to a container, and has an option against that.
const DOCKER_WITH_GATEWAY_MODE: u32 = 28;

/// The engine's network, compared with the host's part of the overlay network.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Missing,
    /// mesoform has not created it.
    Foreign,
    OtherSubnet,
    OtherMtu,
    Current,
}

/// Whether a container can be created without [`prepare`].
pub async fn is_prepared(engine: &Engine, network_file: &Path) -> bool {
    let Some(network) = read(network_file) else { return false };
    state(engine, network).await == Ok(State::Current)
}

/// Waits until the overlay service has set up the host, and creates the engine's network if necessary.
///
/// # Errors
/// A message for users.
pub async fn prepare(
    engine: &Engine,
    network_file: &Path,
    events: &EventSender,
) -> Result<(), String> {
    let network = wait_for_service(network_file, events).await?;
    let failed = |error: EngineError| format!("the overlay network cannot be used: {error}");
    if state(engine, network).await.map_err(failed)? == State::Current {
        return Ok(());
    }
    let _lock = lock(mesoform_files::folder_of(network_file)).await?;
    let prepared = match state(engine, network).await.map_err(failed)? {
        State::Current => Ok(()),
        State::Missing => create(engine, network).await,
        State::Foreign => {
            return Err(format!(
                "the container engine has a network '{ENGINE_NETWORK}' that mesoform has not \
                 created; remove it"
            ));
        }
        // Another host may have the old subnet, so these containers cannot be reached.
        State::OtherSubnet => {
            for container in members(engine).await.map_err(failed)? {
                containers::remove(engine, &container).await.map_err(failed)?;
            }
            replace(engine, network).await
        }
        // While containers use the network, path MTU discovery makes up for the difference.
        State::OtherMtu if !members(engine).await.map_err(failed)?.is_empty() => Ok(()),
        State::OtherMtu => replace(engine, network).await,
    };
    prepared.map_err(failed)
}

/// For a host whose overlay network is off. The engine may still have the network while `up` removes it, and a
/// container that starts then would run without any. A network of the user with the same name is fine.
///
/// # Errors
/// A message for users.
pub async fn check_unused(engine: &Engine, container: &Container) -> Result<(), String> {
    let mode = container.body.host_config.as_ref().and_then(|it| it.network_mode.as_deref());
    if mode != Some(ENGINE_NETWORK) {
        return Ok(());
    }
    match labels(engine).await.map_err(|error| error.to_string())? {
        Some(labels) if !labels.contains_key(SUBNET_LABEL) => Ok(()),
        _ => Err("the container's network is the overlay network, which is off; set mesoform_overlay=yes".into()),
    }
}

pub fn request_address(request: &mut ContainerCreateBody, address: std::net::IpAddr) {
    let networks =
        request.networking_config.get_or_insert_default().endpoints_config.get_or_insert_default();
    let endpoint = networks.entry(ENGINE_NETWORK.to_owned()).or_default();
    endpoint.ipam_config.get_or_insert_default().ipv4_address = Some(address.to_string());
}

pub fn read(network_file: &Path) -> Option<HostNetwork> {
    serde_json::from_slice(&std::fs::read(network_file).ok()?).ok()
}

async fn wait_for_service(
    network_file: &Path,
    events: &EventSender,
) -> Result<HostNetwork, String> {
    if read(network_file).is_none() {
        events.send(Event::Progress("waiting for the overlay network".into())).await;
    }
    let network = poll(SERVICE_TIMEOUT, || read(network_file)).await;
    network.ok_or_else(|| {
        "this host is not in the overlay network; `mesoform status` shows the cause".into()
    })
}

/// Lets one executor at a time change the network.
async fn lock(folder: &Path) -> Result<Flock<File>, String> {
    let try_lock = || Flock::lock(File::open(folder).ok()?, FlockArg::LockExclusiveNonblock).ok();
    let lock = poll(SLOW_REQUEST_TIMEOUT, try_lock).await;
    lock.ok_or_else(|| format!("{}: cannot be locked", folder.display()))
}

pub async fn poll<T>(limit: Duration, attempt: impl Fn() -> Option<T>) -> Option<T> {
    let deadline = Instant::now() + limit;
    loop {
        match attempt() {
            None if Instant::now() < deadline => {}
            result => return result,
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// The labels of the engine's network, if it exists.
async fn labels(engine: &Engine) -> Result<Option<HashMap<String, String>>, EngineError> {
    let list = engine.send_request(REQUEST_TIMEOUT, |docker| async move {
        docker.list_networks(None::<ListNetworksOptions>).await
    });
    let found = list.await?.into_iter().find(|found| found.name.as_deref() == Some(ENGINE_NETWORK));
    Ok(found.map(|found| found.labels.unwrap_or_default()))
}

async fn state(engine: &Engine, wanted: HostNetwork) -> Result<State, EngineError> {
    let Some(labels) = labels(engine).await? else { return Ok(State::Missing) };
    Ok(match labels.get(SUBNET_LABEL) {
        None => State::Foreign,
        Some(subnet) if *subnet != wanted.subnet.to_string() => State::OtherSubnet,
        Some(_) if labels.get(MTU_LABEL) != Some(&wanted.mtu.to_string()) => State::OtherMtu,
        Some(_) => State::Current,
    })
}

/// The ids of the tasks' containers in the network.
async fn members(engine: &Engine) -> Result<Vec<String>, EngineError> {
    let filters = HashMap::from([("network", vec![ENGINE_NETWORK]), ("label", vec![TASK_LABEL])]);
    let options = ListContainersOptionsBuilder::default().all(true).filters(&filters).build();
    let list = engine.send_request(REQUEST_TIMEOUT, |docker| async move {
        lenient::list(docker.list_containers(Some(options)).await)
    });
    Ok(list.await?.into_iter().filter_map(|container| container.id).collect())
}

async fn replace(engine: &Engine, network: HostNetwork) -> Result<(), EngineError> {
    let remove = engine.send_request(SLOW_REQUEST_TIMEOUT, |docker| async move {
        docker.remove_network(ENGINE_NETWORK).await
    });
    remove.await?;
    create(engine, network).await
}

async fn create(engine: &Engine, network: HostNetwork) -> Result<(), EngineError> {
    let version =
        engine.send_request(REQUEST_TIMEOUT, |docker| async move { docker.version().await });
    let request = request(network, &version.await?.version.unwrap_or_default());
    let create = engine.send_request(SLOW_REQUEST_TIMEOUT, |docker| async move {
        docker.create_network(request).await
    });
    create.await.map(drop)
}

/// The engine keeps doing NAT for published ports and for packets that leave the cluster.
fn request(network: HostNetwork, engine_version: &str) -> NetworkCreateRequest {
    let (subnet, mtu) = (network.subnet.to_string(), network.mtu.to_string());
    let mut options = vec![
        ("com.docker.network.bridge.name", BRIDGE_INTERFACE),
        ("com.docker.network.driver.mtu", &mtu),
    ];
    let major = engine_version.split('.').next().and_then(|major| major.parse::<u32>().ok());
    if major.is_some_and(|major| major >= DOCKER_WITH_GATEWAY_MODE) {
        // The overlay service protects the containers instead.
        options.push(("com.docker.network.bridge.gateway_mode_ipv4", "nat-unprotected"));
    }
    let map = |pairs: &[(&str, &str)]| {
        Some(pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect())
    };
    let addresses = IpamConfig {
        subnet: Some(subnet.clone()),
        gateway: Some(network.subnet.gateway().to_string()),
        ..Default::default()
    };
    NetworkCreateRequest {
        name: ENGINE_NETWORK.into(),
        driver: Some("bridge".into()),
        ipam: Some(Ipam { config: Some(vec![addresses]), ..Default::default() }),
        options: map(&options),
        labels: map(&[(SUBNET_LABEL, &subnet), (MTU_LABEL, &mtu)]),
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_docker_28_and_later_get_a_gateway_mode() {
        let network = serde_json::from_str(r#"{"subnet":"10.32.7.0/24","mtu":1450}"#).unwrap();
        let has_mode = |version| {
            let options = request(network, version).options.unwrap();
            options.values().any(|value| value == "nat-unprotected")
        };
        let versions = ["20.10.24+dfsg1", "27.5.1", "5.4.2", "", "28.0.0", "29.1"];
        assert_eq!(versions.map(has_mode), [false, false, false, false, true, true]);
    }
}
