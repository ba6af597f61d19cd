//! Creates the container of a task.
//!
//! Creating a container takes about as long as the start of an executor, so the agent creates the
//! container in parallel. Agent and executor coordinate only through the container's name: the
//! executor takes over an existing container, waits for a creation in progress, or creates the
//! container itself. So either process can exit at any time, and a leftover container is found by
//! its name or its labels.

use super::{address, body, checked_mounts, image, overlay};
use crate::container::{Container, volume_request};
use crate::engine::{Engine, EngineError, RETRY_PAUSE, SLOW_REQUEST_TIMEOUT, containers};
use bollard::Docker;
use bollard::models::{ContainerCreateBody, ContainerInspectResponse, ContainerStateStatusEnum};
use bollard::query_parameters::CreateContainerOptionsBuilder;
use futures::FutureExt as _;
use mesoform_backoff::Backoff;
use std::path::Path;
use std::time::Duration;
use tokio::time::Instant;

/// While the executor waits for the engine to create the container.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(2), RETRY_PAUSE);

/// Creates the container of a task whose executor is starting. Leaves the creation to the executor
/// if the image must be pulled, if the overlay network is not ready, or if only the executor can
/// mount the container's volumes.
///
/// # Errors
/// The container cannot be created, or already exists. The executor tries again, and reports its
/// own error.
pub async fn create_container_early(container: &Container, sandbox: &Path) -> Result<(), String> {
    if container.force_pull
        || checked_mounts::are_needed(container)
        || container.has_external_volumes()
        || container.group_network.is_some()
        || !container.fills.is_empty()
    {
        return Ok(());
    }
    let to_message = |error: EngineError| error.to_string();
    let engine = Engine::connect(&container.engine).await.map_err(to_message)?;
    let Some(image) = image::find(&engine, &container.image).await.map_err(to_message)? else {
        return Ok(());
    };
    match &container.overlay {
        Some(network_file) if !overlay::is_prepared(&engine, network_file).await => return Ok(()),
        Some(_) => {}
        None => {
            overlay::check_unused(&engine, container).await?;
            body::check_network(&engine, container).await?;
        }
    }
    let request = body::of(container, &image, sandbox, None)?;
    let request = address::assign(&engine, container, sandbox, &request).await;
    create(&engine, &container.name, request).await.map_err(to_message)
}

/// Lets the engine's drivers create the external volumes that do not exist yet.
///
/// # Errors
/// The engine lacks a driver, or the driver fails. The message is for users.
pub async fn external_volumes(engine: &Engine, container: &Container) -> Result<(), String> {
    for volume in container.external_volumes() {
        let request = volume_request(volume);
        let create = |docker: Docker| async move { docker.create_volume(request).await };
        match engine.send_request(SLOW_REQUEST_TIMEOUT, create).await {
            // The description of the volume in the response is not needed.
            Ok(_) | Err(EngineError::Unreadable { .. }) => {}
            Err(error) => return Err(format!("external volume '{}': {error}", volume.name)),
        }
    }
    Ok(())
}

/// What to do with a container that the agent has created.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EarlyContainer {
    TakeOver,
    /// The request has changed. The agent may be so slow that it creates the container after the executor's first attempt.
    Replace,
}

/// Takes over the container that the agent has created, or awaits `request` and creates it.
///
/// # Errors
/// The engine refuses, or does not respond.
pub async fn take_or_create(
    engine: &Engine,
    name: &str,
    request: impl Future<Output = ContainerCreateBody>,
    early: EarlyContainer,
) -> Result<(), EngineError> {
    let request = request.shared();
    let deadline = Instant::now() + SLOW_REQUEST_TIMEOUT;
    let mut backoff = BACKOFF;
    loop {
        match engine.inspect(name).await {
            Ok(details) if early == EarlyContainer::TakeOver && was_never_started(&details) => {
                return Ok(());
            }
            // An earlier attempt has left this container, perhaps in a state that `bollard` does not know.
            Ok(_) | Err(EngineError::Unreadable { .. }) => {
                containers::remove(engine, name).await?;
            }
            // There is no container, or the engine is busy.
            Err(_) => {}
        }
        match create(engine, name, request.clone().await).await {
            // The engine is still creating the container for the agent, so `inspect` has missed it.
            Err(EngineError::Conflict { .. }) if Instant::now() < deadline => {
                tokio::time::sleep(backoff.next_pause()).await;
            }
            created => return created,
        }
    }
}

fn was_never_started(details: &ContainerInspectResponse) -> bool {
    let status = details.state.as_ref().and_then(|state| state.status);
    status == Some(ContainerStateStatusEnum::CREATED)
}

async fn create(
    engine: &Engine,
    name: &str,
    request: ContainerCreateBody,
) -> Result<(), EngineError> {
    let options = CreateContainerOptionsBuilder::default().name(name).build();
    let create =
        |docker: Docker| async move { docker.create_container(Some(options), request).await };
    engine.send_request(SLOW_REQUEST_TIMEOUT, create).await.map(drop)
}
