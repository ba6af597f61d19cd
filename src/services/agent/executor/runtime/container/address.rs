//! Chooses the address of a container in the overlay network.
//!
//! Engines give out the lowest free address, so a container that has just ended passes its address to the next one. Other hosts
//! still lead its service's connections there for a moment, or until a rebooted host is back, and these would reach another
//! app. So a host uses its addresses in turn.

use super::overlay;
use crate::container::Container;
use crate::engine::{Engine, EngineError, REQUEST_TIMEOUT, lenient};
use bollard::models::{ContainerCreateBody, ContainerSummary};
use bollard::query_parameters::ListContainersOptionsBuilder;
use mesoform_subnets::{ENGINE_NETWORK, Subnet};
use std::collections::{BTreeSet, HashMap};
use std::fs::File;
use std::io;
use std::net::Ipv4Addr;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::time::Duration;

/// In the agent's folder. It has the four bytes of the address that was chosen last.
const CURSOR_FILE: &str = "last-address";
/// The lock is held only to read and write those bytes.
const LOCK_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns `request` with an address, unless it has one or is for another network. After an error, the engine chooses.
pub async fn assign(
    engine: &Engine,
    container: &Container,
    sandbox: &Path,
    request: &ContainerCreateBody,
) -> ContainerCreateBody {
    let mut request = request.clone();
    if !is_chosen_here(container, &request) {
        return request;
    }
    let network = container.overlay.as_deref().and_then(overlay::read);
    // A sandbox is `tasks/TASK/sandbox`.
    let Some((network, tasks)) = network.zip(sandbox.ancestors().nth(2)) else { return request };
    let chosen = async {
        let used = used_addresses(engine).await.map_err(io::Error::other)?;
        advance(&tasks.with_file_name(CURSOR_FILE), network.subnet, &used).await
    };
    match chosen.await {
        Ok(address) => overlay::request_address(&mut request, address.into()),
        Err(error) => tracing::warn!(%error, "the engine chooses the container's address"),
    }
    request
}

/// Whether another container has taken the address that [`assign`] has chosen, such as one that a user has started.
pub fn is_taken(error: &EngineError, container: &Container, request: &ContainerCreateBody) -> bool {
    let message = error.to_string();
    let of_docker_and_podman = ["Address already in use", "is already allocated to container"];
    is_chosen_here(container, request)
        && of_docker_and_podman.iter().any(|text| message.contains(text))
}

fn is_chosen_here(container: &Container, request: &ContainerCreateBody) -> bool {
    let requested = || {
        let endpoints = request.networking_config.as_ref()?.endpoints_config.as_ref()?;
        endpoints.get(ENGINE_NETWORK)?.ipam_config.as_ref()?.ipv4_address.as_ref()
    };
    container.overlay.is_some() && requested().is_none()
}

async fn used_addresses(engine: &Engine) -> Result<BTreeSet<Ipv4Addr>, EngineError> {
    let filters = HashMap::from([("network", vec![ENGINE_NETWORK])]);
    let options = ListContainersOptionsBuilder::default().filters(&filters).build();
    let list = engine.send_request(REQUEST_TIMEOUT, |docker| async move {
        lenient::list(docker.list_containers(Some(options)).await)
    });
    let address = |container: ContainerSummary| {
        container.network_settings?.networks?.remove(ENGINE_NETWORK)?.ip_address?.parse().ok()
    };
    Ok(list.await?.into_iter().filter_map(address).collect())
}

/// The agent and all executors share the file.
async fn advance(cursor: &Path, subnet: Subnet, used: &BTreeSet<Ipv4Addr>) -> io::Result<Ipv4Addr> {
    let file = File::options().read(true).write(true).create(true).truncate(false).open(cursor)?;
    let locked = overlay::poll(LOCK_TIMEOUT, || file.try_lock().ok()).await;
    locked.ok_or(io::ErrorKind::TimedOut)?;
    let mut last = [0; 4];
    file.read_at(&mut last, 0)?;
    let free = || subnet.net().hosts().filter(|it| *it != subnet.gateway() && !used.contains(it));
    let next = free().find(|address| *address > Ipv4Addr::from(last)).or_else(|| free().next());
    let next = next.ok_or(io::ErrorKind::AddrNotAvailable)?;
    file.write_all_at(&next.octets(), 0)?;
    Ok(next)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_address_returns_only_after_all_other_free_ones() {
        let folder = tempfile::tempdir().unwrap();
        let cursor = folder.path().join(CURSOR_FILE);
        let host = |number| Ipv4Addr::new(10, 32, 7, number);
        let (subnet, used) = (Subnet::containing(host(0)), BTreeSet::from([host(2), host(4)]));
        let mut chosen = Vec::new();
        for _ in 0..253 {
            chosen.push(advance(&cursor, subnet, &used).await.unwrap());
        }
        let expected = [3].into_iter().chain(5..=254).chain([3, 5]);
        assert_eq!(chosen, Vec::from_iter(expected.map(host)));

        let all = BTreeSet::from_iter(subnet.net().hosts());
        assert!(advance(&cursor, subnet, &all).await.is_err());
    }
}
