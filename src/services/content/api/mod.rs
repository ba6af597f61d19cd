//! The OCI distribution API 1.1, and mesoform's additions, whose names begin with `_`.

mod blobs;
mod manifests;

use crate::error::{ContentError, Result};
use crate::store::{COPY, Store};
use crate::upkeep::PRUNE;
use axum::extract::{Query, Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};
use axum::{Json, Router};
use http::{HeaderValue, Method};
use mesoform_api::Route as _;
use mesoform_api::routes::PruneContent;
use mesoform_http::{Access, Caller};
use mesoform_identity::Role;
use mesoform_oci::{API, BLOBS, Digest, KEEP, LAYERS};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// What Marathon has below `/v2/`.
const MARATHON: [&str; 13] = [
    "apps",
    "artifacts",
    "deployments",
    "eventSubscriptions",
    "events",
    "groups",
    "info",
    "leader",
    "plugins",
    "pods",
    "queue",
    "schemas",
    "tasks",
];
const DEFAULT_MIN_AGE: u64 = 3600;
/// Longer than a deployment takes from confirming its content to naming it.
const LOWEST_MIN_AGE: u64 = 60;

/// Serves the store in front of a scheduler's `routes`.
pub fn serve(store: Arc<Store>, routes: Router) -> Router {
    routes.layer(from_fn_with_state(store, intercept))
}

/// Whether requests for this path may have bodies of any size.
pub fn is_upload(path: &str) -> bool {
    matches!(Target::of(path), Some(Target::Upload { .. }))
}

/// Blobs belong to no repository.
enum Target {
    Root,
    Catalog,
    Tags {
        repository: String,
    },
    Manifest {
        repository: String,
        reference: String,
    },
    Blob(String),
    /// `base` is the path up to `/blobs/uploads`. Without an id, a new upload begins.
    Upload {
        base: String,
        id: String,
    },
    Keep(String),
    Copy(String),
    Layers,
    Prune,
    PruneAll,
}

impl Target {
    fn of(path: &str) -> Option<Self> {
        let after = |start| path.strip_prefix(start).map(str::to_owned);
        let own = match path {
            "/v2/" | "/v2" => Some(Self::Root),
            "/v2/_catalog" => Some(Self::Catalog),
            LAYERS => Some(Self::Layers),
            PRUNE => Some(Self::Prune),
            PruneContent::PATH => Some(Self::PruneAll),
            _ => after(KEEP).map(Self::Keep).or_else(|| after(COPY).map(Self::Copy)),
        };
        own.or_else(|| Self::in_repository(path))
    }

    fn in_repository(path: &str) -> Option<Self> {
        let is_free = |rest: &&str| {
            !MARATHON.contains(&rest.trim_start_matches('/').split('/').next().unwrap_or_default())
        };
        let rest = path.strip_prefix(API).or(path.strip_prefix("/v2/").filter(is_free))?;
        let (front, last) = rest.rsplit_once('/')?;
        let (repository, kind) = front.rsplit_once('/')?;
        let (repository, last) = (repository.to_owned(), last.replace("%3A", ":"));
        match kind {
            "manifests" => Some(Self::Manifest { repository, reference: last }),
            "tags" if last == "list" => Some(Self::Tags { repository }),
            "blobs" => Some(Self::Blob(last)),
            "uploads" => Some(Self::Upload {
                base: path.rsplit_once("/blobs/uploads/")?.0.to_owned(),
                id: last,
            }),
            _ => None,
        }
    }
}

async fn intercept(State(store): State<Arc<Store>>, request: Request, next: Next) -> Response {
    let Some(target) = Target::of(request.uri().path()) else { return next.run(request).await };
    // A client that leaves must not cancel a write to the disk.
    let answered = tokio::spawn(answer(store, target, request)).await;
    let mut response =
        answered.unwrap_or_else(|error| Err(std::io::Error::other(error).into())).into_response();
    response
        .headers_mut()
        .insert("docker-distribution-api-version", HeaderValue::from_static("registry/2.0"));
    response
}

type Parameters = HashMap<String, String>;

async fn answer(store: Arc<Store>, target: Target, request: Request) -> Result<Response> {
    let role = authorize(&request)?;
    let Query(query) = Query::<Parameters>::try_from_uri(request.uri()).unwrap_or_default();
    let (store, method) = (&store, request.method().clone());
    Ok(match (target, method) {
        (Target::Root, Method::GET | Method::HEAD) => Json(serde_json::Map::new()).into_response(),
        (Target::Catalog, Method::GET) => manifests::list(store, None).await?,
        (Target::Tags { repository }, Method::GET) => {
            manifests::list(store, Some(&repository)).await?
        }
        (Target::Manifest { repository, reference }, _) => {
            manifests::serve(store, &repository, &reference, request).await?
        }
        (Target::Blob(digest), Method::GET | Method::HEAD) => {
            // Services ask the next scheduler themselves.
            let is_service = matches!(role, Some(Role::Scheduler | Role::Agent));
            blobs::read(store, parse(&digest)?, is_service, request).await?
        }
        (Target::Upload { base, id }, _) => {
            blobs::upload(store, &base, &id, &query, request).await?
        }
        (Target::Keep(digest), Method::POST) => {
            match (parse(&digest)?, query.contains_key("image")) {
                (root, true) => {
                    store.keep_all(store.image(root).await?.blobs).await?.into_response()
                }
                (digest, false) => store.keep(digest).await?.into_response(),
            }
        }
        (Target::Copy(digest), Method::POST) => {
            store.confirm(parse(&digest)?).await?.into_response()
        }
        (Target::Layers, Method::GET) => Json(store.layers().await?).into_response(),
        (Target::Prune, Method::POST) => {
            let is_dry_run =
                query.get("dryRun").is_some_and(|it| !it.eq_ignore_ascii_case("false"));
            let tag_age = query.get("tagAge").and_then(|seconds| seconds.parse().ok());
            Json(store.prune(min_age(&query)?, tag_age, is_dry_run).await?).into_response()
        }
        (Target::PruneAll, Method::POST) => {
            let text =
                min_age(&query).map(|_| request.uri().query().unwrap_or_default().to_owned())?;
            Json(store.prune_all(&text).await).into_response()
        }
        _ => return Err(ContentError::Unsupported),
    })
}

/// Returns the role in the caller's certificate. Masters relay the requests that they have checked.
fn authorize(request: &Request) -> Result<Option<Role>> {
    match request.extensions().get::<Caller>() {
        Some(Caller::Peer(peer)) => match peer.role {
            Role::Operator | Role::Scheduler | Role::Master => Ok(Some(peer.role)),
            Role::Agent
                if request.uri().path().starts_with(BLOBS) && request.method().is_safe() =>
            {
                Ok(Some(peer.role))
            }
            _ => Err(ContentError::Forbidden),
        },
        Some(Caller::Token(holder)) if holder.access != Access::Full => {
            Err(ContentError::Forbidden)
        }
        _ => Ok(None),
    }
}

fn min_age(query: &Parameters) -> Result<Duration> {
    let seconds = query.get("minAge").map_or(Some(DEFAULT_MIN_AGE), |text| text.parse().ok());
    let invalid = || {
        ContentError::Invalid(format!(
            "the age must be at least {LOWEST_MIN_AGE} seconds, so that uploads can end"
        ))
    };
    seconds
        .filter(|seconds| *seconds >= LOWEST_MIN_AGE)
        .map(Duration::from_secs)
        .ok_or_else(invalid)
}

fn parse(digest: &str) -> Result<Digest> {
    digest.parse().map_err(|cause: &str| ContentError::Invalid(cause.to_owned()))
}
