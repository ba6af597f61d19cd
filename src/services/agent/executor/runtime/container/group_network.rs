//! In a local cluster, the containers of a group share a network of the engine, which resolves their names.

use crate::container::Container;
use crate::engine::{Engine, EngineError, REQUEST_TIMEOUT, SLOW_REQUEST_TIMEOUT, lenient};
use bollard::models::NetworkCreateRequest;
use bollard::query_parameters::{InspectNetworkOptions, ListContainersOptionsBuilder};
use nix::fcntl::{Flock, FlockArg};
use std::collections::HashMap;
use std::fs::File;

/// # Errors
/// The engine refuses, or does not respond.
pub async fn create(engine: &Engine, container: &Container) -> Result<(), EngineError> {
    let Some(name) = &container.group_network else { return Ok(()) };
    // Docker before version 25 would create two networks with one name.
    let folder = mesoform_files::folder_of(&container.engine).to_owned();
    let lock = tokio::task::spawn_blocking(|| {
        Flock::lock(File::open(folder).ok()?, FlockArg::LockExclusive).ok()
    });
    let _lock = tokio::time::timeout(REQUEST_TIMEOUT, lock).await;
    let inspect = engine.send_request(REQUEST_TIMEOUT, |docker| async move {
        docker.inspect_network(name, None::<InspectNetworkOptions>).await
    });
    if !matches!(inspect.await, Err(EngineError::NotFound { .. })) {
        return Ok(());
    }
    let request = NetworkCreateRequest { name: name.clone(), ..NetworkCreateRequest::default() };
    match engine
        .send_request(
            SLOW_REQUEST_TIMEOUT,
            |docker| async move { docker.create_network(request).await },
        )
        .await
    {
        Ok(_) | Err(EngineError::Conflict { .. } | EngineError::Unreadable { .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

/// An engine has addresses for only about 30 networks.
pub async fn remove_if_unused(engine: &Engine, container: &Container) {
    let Some(name) = &container.group_network else { return };
    let filters = HashMap::from([("network".to_owned(), vec![name.clone()])]);
    let options = ListContainersOptionsBuilder::default().all(true).filters(&filters).build();
    let users = engine.send_request(REQUEST_TIMEOUT, |docker| async move {
        lenient::list(docker.list_containers(Some(options)).await)
    });
    if users.await.is_ok_and(|users| users.is_empty()) {
        let _ = engine
            .send_request(
                REQUEST_TIMEOUT,
                |docker| async move { docker.remove_network(name).await },
            )
            .await;
    }
}
