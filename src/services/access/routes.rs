//! The routes that manage tokens, and the one that tells a client what it may do.

use crate::list::TokenError;
use crate::refusal::refuse;
use crate::store::TokenStore;
use axum::extract::{Path, Request, State};
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse, Response};
use axum::routing::{delete, get, put};
use axum::{Extension, Json, Router};
use bytes::Bytes;
use http::{StatusCode, header};
use mesoform_api::Route as _;
use mesoform_api::routes::{EnsureJoinToken, ListTokens, RevokeToken, ShowSession};
use mesoform_api::tokens::{JoinTokenRequest, NewToken, Session, TokenInfo, TokenList};
use mesoform_http::{Access, Caller, error_response};
use mesoform_identity::Role;
use std::sync::Arc;

/// Each master and scheduler answers these routes itself, since they need no leader.
pub fn token_routes(store: Arc<TokenStore>) -> Router {
    Router::new()
        .route(ListTokens::PATH, get(list).post(create))
        .route(RevokeToken::PATH, delete(revoke))
        .route(EnsureJoinToken::PATH, put(ensure_join_token))
        .route_layer(from_fn(require_operator))
        .route(ShowSession::PATH, get(session))
        .with_state(store)
}

/// Tokens cannot manage tokens: the owner of a leaked one could otherwise outlast its revocation.
async fn require_operator(caller: Extension<Caller>, request: Request, next: Next) -> Response {
    if matches!(*caller, Caller::Token(_)) || caller.require_role_in(&[Role::Operator]).is_err() {
        let message = "managing tokens requires the admin password or the operator's certificate";
        return refuse(request, message).await;
    }
    next.run(request).await
}

async fn session(Extension(caller): Extension<Caller>) -> Json<Session> {
    Json(match caller {
        Caller::Token(holder) => Session { name: holder.name, access: holder.access },
        other => Session { name: other.to_string(), access: Access::Full },
    })
}

async fn list(State(store): State<Arc<TokenStore>>) -> Result<Json<TokenList>, TokenError> {
    Ok(Json(TokenList { tokens: store.list().await? }))
}

async fn create(State(store): State<Arc<TokenStore>>, body: Bytes) -> Result<Response, TokenError> {
    let new: NewToken = match serde_json::from_slice(&body) {
        Ok(new) => new,
        Err(error) => {
            let message =
                format!(r#"{error}; send {{"name": "…", "access": "read", "full" or "kv"}}"#);
            return Ok(error_response(StatusCode::BAD_REQUEST, message));
        }
    };
    let created = store.create(new).await?;
    let headers = [
        (header::LOCATION, format!("{}/{}", ListTokens::PATH, created.info.name)),
        (header::CACHE_CONTROL, "no-store".to_owned()),
    ];
    Ok((StatusCode::CREATED, headers, Json(created)).into_response())
}

async fn ensure_join_token(
    State(store): State<Arc<TokenStore>>,
    Json(request): Json<JoinTokenRequest>,
) -> Result<Response, TokenError> {
    let token = store.join_token().ensure(&request).await?;
    Ok(([(header::CACHE_CONTROL, "no-store")], Json(token)).into_response())
}

async fn revoke(
    State(store): State<Arc<TokenStore>>,
    Path(name): Path<String>,
) -> Result<Json<TokenInfo>, TokenError> {
    store.revoke(&name).await.map(Json)
}

impl IntoResponse for TokenError {
    fn into_response(self) -> Response {
        let status = match self {
            Self::InvalidName(_)
            | Self::ReservedName(_)
            | Self::InvalidPrefix
            | Self::InvalidJoinToken
            | Self::JoinAccess
            | Self::AlreadyExpired(_) => StatusCode::UNPROCESSABLE_ENTITY,
            Self::Exists(_) | Self::TooMany => StatusCode::CONFLICT,
            Self::Unknown(_) => StatusCode::NOT_FOUND,
            Self::Unreadable(_) | Self::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
        };
        error_response(status, self.to_string())
    }
}
