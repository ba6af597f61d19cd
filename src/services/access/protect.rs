use crate::audit::{AuditEntry, name_author};
use crate::refusal::refuse;
use crate::{demand, read_only};
use axum::Router;
use axum::body::{Body, HttpBody};
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use futures::{StreamExt, stream};
use http::StatusCode;
use mesoform_http::{
    Access, Caller, ConnectionHandle, HttpServer, Purpose, TokenDigest, TokenVerifier,
};
use std::sync::Arc;
use std::time::Duration;
use tokio_util::task::AbortOnDropHandle;

/// Interval at which the token of a streaming response is verified again.
const RECHECK_INTERVAL: Duration = Duration::from_secs(2);

type Verifier = Arc<dyn TokenVerifier>;

/// Makes `server` accept tokens, and returns it with the routes that it must serve: `router` with
/// the limits of tokens and with the audit log.
pub fn protect(server: HttpServer, router: Router, verifier: Verifier) -> (HttpServer, Router) {
    (server.with_tokens(verifier.clone()), restrict(router, verifier))
}

fn restrict(router: Router, verifier: Verifier) -> Router {
    router.layer(from_fn_with_state(verifier, serve))
}

async fn serve(State(verifier): State<Verifier>, mut request: Request, next: Next) -> Response {
    name_author(&mut request);
    let audit_entry = AuditEntry::of(&request);
    let response = match request.extensions().get::<Caller>().cloned() {
        Some(Caller::Token(holder)) => {
            let connection = request.extensions().get::<ConnectionHandle>().cloned();
            let response = match holder.access {
                Access::Full => next.run(request).await,
                Access::Read => read_only::serve(&holder.name, request, next).await,
                Access::Demand => {
                    let prefix = holder.prefix.as_deref();
                    if demand::is_allowed(request.method(), request.uri().path(), prefix) {
                        next.run(request).await
                    } else {
                        let message = "this token allows only PUT /mesoform/demand/APP, for the apps of its prefix";
                        refuse(request, message).await
                    }
                }
                Access::Join => refuse(request, "this token only lets agents join").await,
                Access::Kv => {
                    let message = "this token opens only the key-value store, at /v1/kv/ on the port of a scheduler";
                    refuse(request, message).await
                }
            };
            if let (StatusCode::SWITCHING_PROTOCOLS, Some(open)) = (response.status(), connection) {
                tokio::spawn(abort_with_token(open, verifier.clone(), holder.digest.clone()));
            }
            response.map(|body| end_with_token(body, revoked(verifier, holder.digest)))
        }
        _ => next.run(request).await,
    };
    if let Some(entry) = audit_entry {
        entry.finish(&response);
    }
    response
}

/// Returns when the token has been revoked or has expired.
async fn revoked(verifier: Verifier, digest: TokenDigest) {
    loop {
        tokio::time::sleep(RECHECK_INTERVAL).await;
        if verifier.verify(digest.clone(), Purpose::Read).await == Ok(None) {
            return;
        }
    }
}

/// Ends an upgraded connection, such as that of `exec`, when its token is revoked.
async fn abort_with_token(connection: ConnectionHandle, verifier: Verifier, digest: TokenDigest) {
    let closed = async {
        while connection.is_open() {
            tokio::time::sleep(RECHECK_INTERVAL).await;
        }
    };
    tokio::select! {
        () = closed => {}
        () = revoked(verifier, digest) => connection.abort(),
    }
}

/// Breaks off a stream, such as events or logs, when `revoked` returns.
fn end_with_token(body: Body, revoked: impl Future<Output = ()> + Send + 'static) -> Body {
    if body.size_hint().exact().is_some() {
        return body;
    }
    // In a task of its own, the verification also ends if the client stops reading.
    let watcher = AbortOnDropHandle::new(tokio::spawn(revoked));
    Body::from_stream(stream::unfold(Some((body.into_data_stream(), watcher)), |open| async {
        let (mut chunks, mut watcher) = open?;
        let chunk = tokio::select! {
            biased;
            _ = &mut watcher => return Some((Err(axum::Error::new("the token is revoked")), None)),
            chunk = chunks.next() => chunk?,
        };
        Some((chunk, Some((chunks, watcher))))
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::routing::{any, get};
    use futures::future::BoxFuture;
    use mesoform_http::TokenHolder;
    use serde_json::json;
    use std::convert::Infallible;
    use tower::ServiceExt;

    /// Knows no token, as after a revocation.
    #[derive(Debug)]
    struct NoTokens;

    impl TokenVerifier for NoTokens {
        fn verify(
            &self,
            _: TokenDigest,
            _: Purpose,
        ) -> BoxFuture<'_, Result<Option<TokenHolder>, String>> {
            Box::pin(async { Ok(None) })
        }
    }

    async fn send(access: Access, method: &str, path: &str) -> Response {
        let app = || json!({ "id": "/db", "instances": 1, "cpus": 1, "env": { "KEY": "hunter2" } });
        let events = move || async move {
            let first = format!("event: api_post_event\ndata: {}\n\n", json!({ "a": app() }));
            let events = stream::iter([Ok::<_, Infallible>(first)]).chain(stream::pending());
            ([("content-type", "text/event-stream")], Body::from_stream(events))
        };
        let router = Router::new()
            .route("/v2/events", get(events))
            .route("/v2/groups", get(|| async { ([("content-type", "text/yaml")], "hunter2") }))
            .fallback(any(move || async move { axum::Json(json!({ "app": app() })) }));
        let holder =
            TokenHolder { name: "ci".into(), access, prefix: None, digest: TokenDigest::of(b"") };
        let request = Request::builder().method(method).uri(path).extension(Caller::Token(holder));
        let router = restrict(router, Arc::new(NoTokens));
        router.oneshot(request.body(Body::empty()).unwrap()).await.unwrap()
    }

    async fn text(response: Response) -> String {
        let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
        String::from_utf8(body.into()).unwrap()
    }

    #[tokio::test]
    async fn only_full_tokens_change_apps_and_see_their_environment() {
        assert_eq!(send(Access::Full, "PUT", "/v2/apps/db").await.status(), StatusCode::OK);
        assert_eq!(send(Access::Read, "PUT", "/v2/apps/db").await.status(), StatusCode::FORBIDDEN);
        assert!(text(send(Access::Full, "GET", "/v2/apps/db").await).await.contains("hunter2"));
        assert_eq!(
            text(send(Access::Read, "GET", "/v2/apps/db").await).await,
            r#"{"app":{"id":"/db","instances":1,"cpus":1,"env":{"KEY":"(hidden)"}}}"#
        );
    }

    #[tokio::test]
    async fn neither_filters_nor_lengths_reveal_hidden_values() {
        for path in ["/v2/apps?cmd=a", "/mesoform/apps/?id=db&%63md=a", "/v2/apps?cmd=&cmd=a"] {
            assert_eq!(send(Access::Read, "GET", path).await.status(), StatusCode::FORBIDDEN);
            assert_eq!(send(Access::Full, "GET", path).await.status(), StatusCode::OK);
        }
        let path = "/v2/apps?id=cmd&cmd=";
        let filtered = text(send(Access::Read, "GET", path).await).await;
        let head = send(Access::Read, "HEAD", path).await;
        assert_eq!(head.status(), StatusCode::OK);
        assert_eq!(head.headers()["content-length"], filtered.len().to_string());
    }

    #[tokio::test]
    async fn demand_tokens_only_push() {
        assert_eq!(
            send(Access::Demand, "PUT", "/mesoform/demand/db").await.status(),
            StatusCode::OK
        );
        assert_eq!(
            send(Access::Demand, "GET", "/v2/apps/db").await.status(),
            StatusCode::FORBIDDEN
        );
    }

    #[tokio::test]
    async fn a_response_that_cannot_be_filtered_is_withheld() {
        let response = send(Access::Read, "GET", "/v2/groups").await;
        assert_eq!(response.status(), StatusCode::FORBIDDEN);
        assert!(!text(response).await.contains("hunter2"));
    }

    #[tokio::test(start_paused = true)]
    async fn events_are_filtered_and_end_with_their_token() {
        let response = send(Access::Read, "GET", "/v2/events").await;
        let mut chunks = response.into_body().into_data_stream();
        let first = String::from_utf8(chunks.next().await.unwrap().unwrap().into()).unwrap();
        assert!(first.contains(r#""KEY":"(hidden)""#), "{first}");
        assert!(chunks.next().await.unwrap().is_err());
        assert!(chunks.next().await.is_none());
    }
}
