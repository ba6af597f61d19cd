//! Tells a client what it must know before it writes the definition of a container.

use super::Api;
use crate::container::{Credentials, ImageName};
use crate::engine::{Engine, PulledImage};
use crate::executor::explain_pull;
use crate::host::disk_usage;
use axum::Json;
use axum::extract::{Query, State};
use bollard::query_parameters::CreateImageOptionsBuilder;
use futures::future::{BoxFuture, Shared};
use futures::{FutureExt as _, TryStreamExt as _};
use mesoform_api::agents::EngineReport;
use serde::Deserialize;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::timeout;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
const PING_TIMEOUT: Duration = Duration::from_secs(2);
const PULL_TIMEOUT: Duration = Duration::from_secs(3600);
const MAX_PULLS: usize = 16;
const MAX_USAGE_FOR_SPARES: f64 = 0.8;

type Lookup = Shared<BoxFuture<'static, Result<EngineReport, String>>>;

/// The images whose answers no client has got yet.
#[derive(Clone, Default)]
pub struct Lookups(Arc<Mutex<BTreeMap<(String, Pull), Lookup>>>);

#[derive(Deserialize)]
pub struct Question {
    image: Option<String>,
    #[serde(default)]
    pull: Pull,
    /// Asks whether the engine answers right now. If not, the report has an `error`.
    #[serde(default)]
    ping: bool,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Pull {
    Always,
    #[default]
    Missing,
    Never,
    /// As `Missing`, for a later failover. The image is removed like that of a task.
    Spare,
}

pub async fn report(
    State(api): State<Arc<Api>>,
    Query(question): Query<Question>,
) -> Json<EngineReport> {
    let socket = api.condition.borrow().engine().map(|engine| engine.socket.clone());
    let obstacle = socket
        .is_none()
        .then(|| "it has no container engine that answers".to_owned())
        .or_else(|| api.containers.names_obstacle());
    let mut report = EngineReport { obstacle, ..EngineReport::default() };
    if question.ping {
        // The condition lags behind in both directions.
        let last = api.condition.borrow().last_engine.as_ref().map(|engine| engine.socket.clone());
        if let Some(socket) = last
            && !matches!(timeout(PING_TIMEOUT, Engine::connect(&socket)).await, Ok(Ok(_)))
        {
            report.error = Some("its container engine does not answer".to_owned());
        }
    }
    let Some(name) = question.image else { return Json(report) };
    let Some(socket) = socket else {
        return Json(EngineReport { error: report.obstacle.clone(), ..report });
    };
    let name = (name, question.pull);
    let all = || api.lookups.0.lock().unwrap_or_else(PoisonError::into_inner);
    let lookup = {
        let mut all = all();
        all.retain(|other, lookup| *other == name || lookup.peek().is_none_or(Result::is_err));
        if all.len() >= MAX_PULLS {
            all.retain(|other, lookup| *other == name || lookup.peek().is_none());
        }
        let start = || {
            let lookup = timeout(PULL_TIMEOUT, configuration(socket, name.clone(), api.clone()));
            let lookup = lookup
                .map(|result| result.unwrap_or(Err("the pull has taken an hour".to_owned())))
                .boxed()
                .shared();
            tokio::spawn(lookup.clone());
            lookup
        };
        (all.len() < MAX_PULLS || all.contains_key(&name))
            .then(|| all.entry(name.clone()).or_insert_with(start).clone())
    };
    if let Ok(result) = timeout(
        ANSWER_TIMEOUT,
        lookup.map_or(std::future::pending().right_future(), |it| it.left_future()),
    )
    .await
    {
        all().remove(&name);
        match result {
            Ok(found) => (report.image, report.digest) = (found.image, found.digest),
            Err(cause) => report.error = Some(cause),
        }
    }
    Json(report)
}

async fn configuration(
    socket: PathBuf,
    (name, pull): (String, Pull),
    api: Arc<Api>,
) -> Result<EngineReport, String> {
    let (name, engine) = (
        ImageName::parse(&name)?,
        Engine::connect(&socket).await.map_err(|error| error.to_string())?,
    );
    let find =
        async || engine.find_image(&name.to_string()).await.map_err(|error| error.to_string());
    let is_new = find().await?.is_none();
    if name.stored_digest().is_some() && pull != Pull::Never {
        api.content.load_in_advance(&socket, &name).await?;
    } else if pull == Pull::Always || is_new {
        if pull == Pull::Never {
            return Err("the host lacks it, and its pull_policy is never".to_owned());
        }
        let data_dir = api.condition.borrow().engine().and_then(|it| it.data_dirs.first().cloned());
        if pull == Pull::Spare
            && data_dir.and_then(|it| disk_usage(&it)) > Some(MAX_USAGE_FOR_SPARES)
        {
            return Err("its disk is too full for an image that no task needs yet".to_owned());
        }
        let all = api
            .containers
            .registry_config
            .as_deref()
            .map(Credentials::load)
            .transpose()
            .map_err(|error| error.to_string())?
            .flatten();
        let credentials = all
            .map_or(Ok(None), |all| all.of(name.registry()))
            .map_err(|error| error.to_string())?;
        let (is_anonymous, options) = (
            credentials.is_none(),
            CreateImageOptionsBuilder::default()
                .from_image(&name.base())
                .tag(name.version())
                .build(),
        );
        let steps = engine.docker().create_image(Some(options), None, credentials);
        steps
            .try_for_each(async |_| Ok(()))
            .await
            .map_err(|error| explain_pull(&engine.error(&error), is_anonymous))?;
    }
    let image = find().await?.ok_or("the engine does not list it after the pull")?;
    if let Some(id) = image.id.clone().filter(|_| pull == Pull::Spare) {
        let pulled = PulledImage { format: 1, name: name.to_string(), id, is_new };
        pulled.note_as_spare(&api.paths.spare_images()).map_err(|error| error.to_string())?;
    }
    let digest = name.digest_among(&image.repo_digests.unwrap_or_default());
    Ok(EngineReport {
        image: Some(serde_json::json!(image.config.unwrap_or_default())),
        digest,
        ..EngineReport::default()
    })
}
