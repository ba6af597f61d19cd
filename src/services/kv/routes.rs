//! Consul's HTTP API for keys.

use crate::admission::{Admission, Operation, Ticket};
use crate::error::KvError;
use crate::request::{Form, Read, Request};
use crate::store::Store;
use crate::table::{Change, Index, Item, Selection, key_names};
use axum::extract::{DefaultBodyLimit, Path, Query, State};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Json, Router};
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use http::{Method, StatusCode};
use mesoform_coordination::Coordination;
use mesoform_http::{Access, Caller, Purpose, TokenVerifier};
use mesoform_identity::Role;
use serde::Serialize;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

/// About the size of an item's JSON without its key and value.
const ITEM_OVERHEAD_BYTES: usize = 100;
const HEADERS: [(&str, &str); 5] = [
    ("x-consul-knownleader", "true"),
    ("x-consul-lastcontact", "0"),
    ("cache-control", "no-store"),
    // A browser must not run a raw value as a page of the web UI's origin.
    ("x-content-type-options", "nosniff"),
    ("content-security-policy", "sandbox"),
];

struct Service {
    store: Store,
    admission: Admission,
    tokens: Arc<dyn TokenVerifier>,
    stop: CancellationToken,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct ItemJson<'i> {
    lock_index: Index,
    key: &'i str,
    flags: u64,
    value: Option<String>,
    create_index: Index,
    modify_index: Index,
}

/// The routes below `/v1/kv/`, which work until `stop`. They check the rights of the [`Caller`]
/// themselves, so merge them with the other routes after `mesoform_access::protect`.
pub fn routes(
    coordination: Coordination,
    tokens: Arc<dyn TokenVerifier>,
    stop: CancellationToken,
) -> Router {
    let (store, admission) = (Store::new(coordination), Admission::default());
    let service = Arc::new(Service { store, admission, tokens, stop });
    let follower = service.clone();
    tokio::spawn(async move { follower.stop.run_until_cancelled(follower.store.follow()).await });
    // The server limits bodies, and the limit of values has a message of its own.
    let methods = get(serve).put(serve).delete(serve).layer(DefaultBodyLimit::disable());
    let paths = ["/v1/kv", "/v1/kv/", "/v1/kv/{*key}"].into_iter();
    paths
        .fold(Router::new(), |router, path| router.route(path, methods.clone()))
        .route("/v1/agent/self", get(describe_agent))
        .with_state(service)
}

async fn serve(
    State(service): State<Arc<Service>>,
    Extension(caller): Extension<Caller>,
    method: Method,
    key: Option<Path<String>>,
    Query(parameters): Query<HashMap<String, String>>,
    body: Bytes,
) -> Result<Response, KvError> {
    let is_prefix = ["recurse", "keys"].iter().any(|name| parameters.contains_key(*name));
    let key = key.map(|Path(key)| key).unwrap_or_default();
    let key = service.without_leading_slashes(&caller, Selection { key, is_prefix }).await?;
    let request = Request::new(key, parameters)?;
    authorize(&caller, request.key())?;
    let ticket = service.admission.open(caller.to_string(), Instant::now())?;
    let change = match method {
        Method::PUT => request.into_put(body)?,
        Method::DELETE => request.into_delete()?,
        _ => return service.read(&caller, &ticket, request.into_read()?).await,
    };
    let bytes = match &change {
        Change::Put { key, value, .. } => key.len() + value.len(),
        Change::Delete { selection, .. } => selection.key.len(),
    };
    pace(&ticket, Operation::Write, bytes).await?;
    Ok(Json(service.store.write(&change).await?).into_response())
}

fn authorize(caller: &Caller, key: &str) -> Result<(), KvError> {
    match caller {
        Caller::Token(holder) => match (holder.access, &holder.prefix) {
            (Access::Read | Access::Demand | Access::Join, _) => Err(KvError::NoAccess),
            (_, Some(prefix)) if !key.starts_with(prefix) => {
                Err(KvError::OutsidePrefix(prefix.clone()))
            }
            (Access::Kv | Access::Full, _) => Ok(()),
        },
        other => other.require_role_in(&[Role::Operator]).map(drop).map_err(|_| KvError::NoAccess),
    }
}

async fn pace(ticket: &Ticket<'_>, operation: Operation, bytes: usize) -> Result<(), KvError> {
    let delay = ticket.charge(operation, bytes, Instant::now())?;
    if !delay.is_zero() {
        sleep(delay).await;
    }
    Ok(())
}

/// `consul watch` needs the name of a node before it begins.
async fn describe_agent(Extension(caller): Extension<Caller>) -> Result<Response, KvError> {
    authorize(&caller, prefix_of(&caller).unwrap_or_default())?;
    let config = serde_json::json!({ "Datacenter": "dc1", "NodeName": "mesoform" });
    Ok(Json(serde_json::json!({ "Config": config })).into_response())
}

fn prefix_of(caller: &Caller) -> Option<&str> {
    let Caller::Token(holder) = caller else { return None };
    holder.prefix.as_deref()
}

impl Service {
    /// Consul ignores slashes before a key. Earlier versions of mesoform kept them, so the keys and
    /// the tokens that have them keep their meaning.
    async fn without_leading_slashes(
        &self,
        caller: &Caller,
        selection: Selection,
    ) -> Result<String, KvError> {
        let trimmed = selection.key.trim_start_matches('/').to_owned();
        let is_literal = trimmed != selection.key
            && match prefix_of(caller).filter(|prefix| !prefix.is_empty()) {
                Some(prefix) => prefix.starts_with('/'),
                None => !self.store.read(&selection).await?.0.is_empty(),
            };
        Ok(if is_literal { selection.key } else { trimmed })
    }

    async fn read(
        &self,
        caller: &Caller,
        ticket: &Ticket<'_>,
        read: Read,
    ) -> Result<Response, KvError> {
        if !read.may_be_stale {
            self.store.catch_up().await?;
        }
        if let Some((wait, known_index)) = read.blocking {
            let mut changes = self.store.changes();
            if self.store.read(&read.selection).await?.1 <= known_index {
                let changed = timeout(wait, changes.wait_for(&read.selection));
                self.stop.run_until_cancelled(changed).await;
                self.verify_again(caller).await?;
            }
        }
        let (items, index) = self.store.read(&read.selection).await?;
        let size = |item: &Item| match read.form {
            Form::Keys { .. } => item.key.len(),
            Form::Items | Form::RawValue => item.size() + ITEM_OVERHEAD_BYTES,
        };
        pace(ticket, Operation::Read, items.iter().map(size).sum()).await?;
        let body = tokio::task::spawn_blocking(move || encode(&read, &items)).await;
        let body = body.map_err(|error| KvError::Unavailable(error.to_string()))?;
        Ok((HEADERS, [("x-consul-index", index.to_string())], body).into_response())
    }

    /// A token that was revoked while its request waited must not get a later value.
    async fn verify_again(&self, caller: &Caller) -> Result<(), KvError> {
        let Caller::Token(holder) = caller else { return Ok(()) };
        let verified = self.tokens.verify(holder.digest.clone(), Purpose::Read).await;
        verified.map_err(KvError::Unavailable)?.map(drop).ok_or(KvError::Revoked)
    }
}

fn encode(read: &Read, items: &[Item]) -> Response {
    let prefix = &read.selection.key;
    match (&read.form, items) {
        (Form::Keys { separator }, _) if !items.is_empty() || prefix.is_empty() => {
            Json(key_names(items, prefix, separator)).into_response()
        }
        (_, []) => StatusCode::NOT_FOUND.into_response(),
        (Form::RawValue, [item]) => {
            ([("content-type", "text/plain")], item.value.clone()).into_response()
        }
        _ => Json(items.iter().map(ItemJson::of).collect::<Vec<_>>()).into_response(),
    }
}

impl<'i> ItemJson<'i> {
    fn of(item: &'i Item) -> Self {
        Self {
            lock_index: 0,
            key: &item.key,
            flags: item.flags,
            value: (!item.value.is_empty()).then(|| BASE64_STANDARD.encode(&item.value)),
            create_index: item.create_index,
            modify_index: item.modify_index,
        }
    }
}
