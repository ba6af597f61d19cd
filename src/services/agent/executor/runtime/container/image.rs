//! Ensures that the engine has a task's image.

use super::error::StartError;
use crate::container::{Container, Credentials, ImageName, credentials_in_sandbox};
use crate::disk;
use crate::engine::{Engine, EngineError, PulledImage, SLOW_REQUEST_TIMEOUT};
use crate::executor::events::{Event, EventSender};
use crate::executor::{Delivery, FailureReason};
use bollard::auth::DockerCredentials;
use bollard::models::{CreateImageInfo, ImageConfig};
use bollard::query_parameters::CreateImageOptionsBuilder;
use futures::{StreamExt as _, TryStreamExt as _};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior};

/// Time limit for an engine that reports no progress while it unpacks layers. The agent ends other
/// stalled pulls earlier.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(600);
/// Interval between two progress reports.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);
const MIB: i64 = 1024 * 1024;

/// An image that the engine has.
#[derive(Debug, Default)]
pub struct Image {
    pub id: String,
    pub config: ImageConfig,
}

/// Pulls the container's image. `is_new`: the engine has no image with this name. `dir`: the task's folder.
/// # Errors
/// The image does not exist or cannot be pulled.
pub async fn pull(
    engine: &Engine,
    container: &Container,
    is_new: bool,
    sandbox: &Path,
    dir: &Path,
    events: &EventSender,
) -> Result<Image, StartError> {
    let name = &container.image;
    if name.stored_digest().is_some() {
        let reason = Some(FailureReason::Image);
        Delivery::wait(dir, events).await.map_err(|message| StartError { message, reason })?;
        return find(engine, name)
            .await?
            .ok_or_else(|| failed(name, "it was removed from the engine"));
    }
    let credentials = credentials(container, sandbox).map_err(|message| failed(name, &message))?;
    download(engine, name, credentials, events).await.map_err(|cause| failed(name, &cause))?;
    let image = find(engine, name).await?;
    let image = image.ok_or_else(|| failed(name, "the engine does not list it after the pull"))?;
    let record = PulledImage { format: 1, name: name.to_string(), id: image.id.clone(), is_new };
    if let Err(error) = disk::write(&PulledImage::path(dir), &record) {
        tracing::warn!(
            %error,
            "cannot record the pulled image, so it will not be removed when it is unused"
        );
    }
    Ok(image)
}

/// Creates an image without files.
/// # Errors
/// The engine refuses, or does not respond.
pub async fn create_empty(engine: &Engine, name: &ImageName) -> Result<Image, StartError> {
    /// Two blocks of zeros end a tar archive.
    static EMPTY_ARCHIVE: [u8; 1024] = [0; 1024];
    let options =
        CreateImageOptionsBuilder::default().from_src("-").repo(&name.to_string()).build();
    let import = engine.send_request(SLOW_REQUEST_TIMEOUT, |docker| async move {
        let archive = bollard::body_full(EMPTY_ARCHIVE.as_slice().into());
        docker.create_image(Some(options), Some(archive), None).try_collect::<Vec<_>>().await
    });
    import.await.map_err(|error| format!("the image {name} cannot be created: {error}"))?;
    find(engine, name).await?.ok_or_else(|| format!("the engine has lost the image {name}").into())
}

fn failed(name: &ImageName, cause: &str) -> StartError {
    let message = format!("the image {name} cannot be pulled: {cause}");
    StartError { message, reason: Some(FailureReason::Image) }
}

/// The image with this name, if the engine has it.
/// # Errors
/// The engine does not respond.
pub async fn find(engine: &Engine, name: &ImageName) -> Result<Option<Image>, EngineError> {
    let found = engine.find_image(&name.to_string()).await?;
    Ok(found.map(|image| Image {
        id: image.id.unwrap_or_default(),
        config: image.config.unwrap_or_default(),
    }))
}

/// The task's own credentials take precedence over the agent's.
fn credentials(container: &Container, sandbox: &Path) -> Result<Option<DockerCredentials>, String> {
    let registry = container.image.registry();
    let mut all = Vec::new();
    if let Some(text) = &container.registry_config {
        let from_app = Credentials::parse(text.as_bytes(), "the app's pull configuration");
        all.push(from_app.map_err(|e| e.to_string())?);
    }
    all.extend(credentials_in_sandbox(sandbox).map_err(|e| e.to_string())?);
    for credentials in all {
        if let Some(found) = credentials.of(registry).map_err(|e| e.to_string())? {
            return Ok(Some(found));
        }
    }
    container.credentials.clone()
}

async fn download(
    engine: &Engine,
    name: &ImageName,
    credentials: Option<DockerCredentials>,
    events: &EventSender,
) -> Result<(), String> {
    let anonymous = credentials.is_none();
    let options =
        CreateImageOptionsBuilder::default().from_image(&name.base()).tag(name.version()).build();
    let mut stream = engine.docker().create_image(Some(options), None, credentials);
    let mut progress = Progress::default();
    let mut reports = tokio::time::interval(REPORT_INTERVAL);
    reports.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut last_advance, mut is_reported) = (Instant::now(), false);
    // Whether the last step has failed. After a failure, Podman may try another registry.
    let mut failed = false;
    loop {
        if last_advance.elapsed() >= PROGRESS_TIMEOUT {
            return Err(format!(
                "the container engine reported no progress for {PROGRESS_TIMEOUT:?}"
            ));
        }
        let step = tokio::select! {
            biased;
            _ = reports.tick() => {
                if !std::mem::replace(&mut is_reported, true) || progress.is_unpacking() {
                    events.send(Event::Progress(progress.text(name))).await;
                }
                continue;
            }
            step = stream.next() => step,
        };
        match step {
            None if failed => {
                return Err(format!(
                    "this version of Podman does not say why; `podman pull {name}` does"
                ));
            }
            None => return Ok(()),
            Some(Ok(step)) => {
                failed = has_failed(&step);
                if progress.add(&step) {
                    (last_advance, is_reported) = (Instant::now(), false);
                }
            }
            Some(Err(error)) => return Err(explain(&engine.error(&error), anonymous)),
        }
    }
}

/// Whether this step of a pull is a failure for which bollard returns no error: Podman 3.1 to 4.1
/// sends the cause in a field that bollard does not read.
fn has_failed(step: &CreateImageInfo) -> bool {
    step.status.is_none() && step.id.is_none()
}

/// The progress of each layer.
#[derive(Default)]
struct Progress {
    /// Received and total bytes by layer.
    layers: BTreeMap<String, (i64, i64)>,
    /// The last status and byte count by layer.
    last_steps: BTreeMap<String, (String, Option<i64>)>,
}

impl Progress {
    /// Returns whether the pull has advanced. Engines also repeat the last step of a stalled layer.
    fn add(&mut self, step: &CreateImageInfo) -> bool {
        let (Some(id), Some(status)) = (&step.id, &step.status) else { return false };
        let detail = step.progress_detail.as_ref();
        let bytes = detail.and_then(|detail| Some((detail.current?, detail.total?)));
        match (status.as_str(), bytes) {
            ("Downloading", Some((current, total))) if total > 0 => {
                self.layers.insert(id.clone(), (current, total));
            }
            ("Download complete" | "Pull complete", _) => {
                if let Some((current, total)) = self.layers.get_mut(id) {
                    *current = *total;
                }
            }
            _ => {}
        }
        let step = (status.clone(), detail.and_then(|detail| detail.current));
        self.last_steps.insert(id.clone(), step.clone()) != Some(step)
    }

    /// Whether all layers are downloaded. Podman reports nothing while it unpacks them.
    fn is_unpacking(&self) -> bool {
        let any_is = |statuses: &[&str]| {
            self.last_steps.values().any(|(status, _)| statuses.contains(&status.as_str()))
        };
        any_is(&["Download complete", "Extracting"])
            && !any_is(&["Pulling fs layer", "Waiting", "Downloading"])
    }

    fn text(&self, name: &ImageName) -> String {
        let (mut received, mut total) = (0_i64, 0_i64);
        for (layer_received, layer_total) in self.layers.values() {
            received = received.saturating_add(*layer_received);
            total = total.saturating_add(*layer_total);
        }
        match total / MIB {
            0 => format!("pulling {name}"),
            total => format!("pulling {name}: {} of {total} MiB", received / MIB),
        }
    }
}

/// A short message for common problems, followed by the engine's error. `anonymous`: the pull had no credentials.
pub fn explain(error: &EngineError, anonymous: bool) -> String {
    let message = error.to_string();
    let lower = message.to_lowercase();
    let has = |parts: &[&str]| parts.iter().any(|part| lower.contains(part));
    let kind = if has(&["no space left", "disk quota"]) {
        "no space on the disk of the container engine"
    } else if has(&[
        "denied",
        "unauthorized",
        "authentication required",
        "no basic auth",
        "forbidden",
    ]) {
        if anonymous {
            "access denied: it does not exist, or its registry needs credentials, and none are configured"
        } else {
            "access denied with the configured credentials"
        }
    } else if has(&[
        "dial tcp",
        "dial udp",
        "no such host",
        "connection refused",
        "timeout",
        "no route",
        "unreachable",
        "eof",
        "connection reset",
    ]) && !matches!(error, EngineError::Unreachable { .. })
    {
        "the registry cannot be reached"
    } else if has(&["manifest unknown", "not found", "name unknown"]) {
        "not found in its registry"
    } else {
        return message;
    };
    format!("{kind} ({message})")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_say_what_is_wrong() {
        for (message, kind) in [
            ("manifest for x/y:1 not found: manifest unknown: manifest unknown", "not found"),
            (
                "pull access denied for x/y, repository does not exist or may require 'docker login'",
                "access denied",
            ),
            (
                "Get https://r/v2/: dial tcp: lookup r on 127.0.0.53:53: no such host",
                "the registry cannot",
            ),
            ("write /var/lib/docker/tmp/x: no space left on device", "no space"),
            ("something else", "the container engine rejected the request: something else"),
        ] {
            let anonymous = true;
            let text = explain(&EngineError::Refused { message: message.into() }, anonymous);
            assert!(text.starts_with(kind) && text.contains(message), "{text}");
        }
    }

    #[test]
    fn failures_of_old_versions_of_podman_are_noticed() {
        for (step, failed) in [
            (r#"{"progressDetail": {}, "error": "manifest unknown"}"#, true),
            (r#"{"progressDetail": {}, "status": "Download complete", "id": "01ab"}"#, false),
            (r#"{"status": "Status: Image is up to date for nginx:latest"}"#, false),
        ] {
            assert_eq!(has_failed(&serde_json::from_str(step).unwrap()), failed, "{step}");
        }
    }

    #[test]
    fn a_repeated_step_is_no_progress() {
        let mut progress = Progress::default();
        let mut add = |id: &str, status: &str, current: i64| {
            let detail = serde_json::json!({ "current": current, "total": 9 });
            let step = serde_json::json!({ "id": id, "status": status, "progressDetail": detail });
            (progress.add(&serde_json::from_value(step).unwrap()), progress.is_unpacking())
        };
        assert_eq!(add("a", "Downloading", 1), (true, false));
        assert_eq!(add("b", "Download complete", 9), (true, false));
        assert_eq!(add("a", "Downloading", 1), (false, false));
        assert_eq!(add("a", "Downloading", 2), (true, false));
        assert_eq!(add("a", "Download complete", 9), (true, true));
    }

    #[test]
    fn progress_is_the_sum_of_the_layers() {
        let step = |id: &str, status: &str, part: Option<(i64, i64)>| CreateImageInfo {
            id: Some(id.into()),
            status: Some(status.into()),
            progress_detail: part.map(|(current, total)| bollard::models::ProgressDetail {
                current: Some(current),
                total: Some(total),
            }),
            ..Default::default()
        };
        let name = ImageName::parse("nginx").unwrap();
        let mut progress = Progress::default();
        assert_eq!(progress.text(&name), "pulling nginx:latest");
        progress.add(&step("a", "Downloading", Some((5 * MIB, 20 * MIB))));
        progress.add(&step("b", "Downloading", Some((0, 10 * MIB))));
        progress.add(&step("b", "Download complete", None));
        progress.add(&step("b", "Extracting", Some((1, 2))));
        assert_eq!(progress.text(&name), "pulling nginx:latest: 15 of 30 MiB");
    }
}
