//! One line in the service's log for each request of a user that can change something.

use axum::extract::{ConnectInfo, Request};
use axum::response::Response;
use http::header::{HeaderValue, LOCATION};
use mesoform_api::Route as _;
use mesoform_api::routes::{Deploy, ParseYaml, ResumeLogs};
use mesoform_http::Caller;
use mesoform_identity::Role;
use std::net::{IpAddr, SocketAddr};

/// Frameworks send this header with each call after `SUBSCRIBE`, up to thousands a second.
const STREAM_ID: &str = "mesos-stream-id";
const FRAMEWORK_PATHS: [&str; 2] = ["/api/v1/scheduler", "/master/api/v1/scheduler"];
const DEPLOYMENT_ID: &str = "marathon-deployment-id";
/// The task in which a command runs.
const TASK: &str = "x-mesoform-task";

/// The header with the user or token of a request. It stays when services relay the request.
pub const AUTHOR: &str = "x-mesoform-author";

/// Replaces what a client may have sent as [`AUTHOR`].
pub(crate) fn name_author(request: &mut Request) {
    let name = match request.extensions().get::<Caller>() {
        Some(Caller::Peer(peer)) if matches!(peer.role, Role::Master | Role::Scheduler) => return,
        caller => caller.and_then(|caller| HeaderValue::try_from(caller.to_string()).ok()),
    };
    request.headers_mut().insert(AUTHOR, name.unwrap_or(HeaderValue::from_static("unknown")));
}

/// An extension of a response, if only the body of the request tells what it does.
#[derive(Debug, Clone)]
pub enum AuditedCall {
    Read,
    /// The type of the call.
    Change(String),
}

/// Is logged when it is dropped: a change may also take effect if its client does not wait for the
/// response. The body is never logged, since it may contain secrets.
#[derive(Debug)]
pub(crate) struct AuditEntry {
    user: String,
    client: Option<IpAddr>,
    request: String,
    status: Option<u16>,
    created: Option<String>,
    deployment: Option<String>,
    task: Option<String>,
    is_read: bool,
}

impl AuditEntry {
    /// `None` for reads, and for requests that another service has already logged and relays.
    pub fn of(request: &Request) -> Option<Self> {
        let caller = request.extensions().get::<Caller>()?;
        let is_relayed = matches!(caller, Caller::Peer(peer) if peer.role != Role::Operator);
        let is_framework_call = request.headers().contains_key(STREAM_ID)
            && FRAMEWORK_PATHS.contains(&request.uri().path());
        let target = request.uri().path_and_query().map_or("/", |target| target.as_str());
        // The editor of the web UI sends a dry run after each pause in typing.
        let is_dry_run = target.strip_prefix(Deploy::PATH) == Some("?dryRun=true");
        let is_read = request.method().is_safe()
            || [ResumeLogs::PATH, ParseYaml::PATH].contains(&request.uri().path())
            || is_dry_run;
        if is_read || is_relayed || is_framework_call {
            return None;
        }
        let address = request.extensions().get::<ConnectInfo<SocketAddr>>();
        Some(Self {
            user: caller.to_string(),
            client: address.map(|address| address.ip()),
            request: format!("{} {target}", request.method()),
            status: None,
            created: None,
            deployment: None,
            task: None,
            is_read: false,
        })
    }

    pub fn finish(mut self, response: &Response) {
        let header = |name: &str| Some(response.headers().get(name)?.to_str().ok()?.to_owned());
        self.status = Some(response.status().as_u16());
        self.created = header(LOCATION.as_str()).filter(|_| response.status().is_success());
        self.deployment = header(DEPLOYMENT_ID);
        self.task = header(TASK);
        match response.extensions().get() {
            Some(AuditedCall::Read) => self.is_read = true,
            Some(AuditedCall::Change(kind)) => self.request = format!("{} {kind}", self.request),
            None => {}
        }
    }
}

impl Drop for AuditEntry {
    fn drop(&mut self) {
        if self.is_read {
            return;
        }
        tracing::info!(
            user = self.user,
            client = self.client.map(tracing::field::display),
            request = self.request,
            status = self.status,
            created = self.created,
            deployment = self.deployment,
            task = self.task,
            "audit"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::Body;

    fn is_logged(request: http::request::Builder) -> bool {
        let request = request.extension(Caller::User("admin".into())).body(Body::empty());
        AuditEntry::of(&request.unwrap()).is_some()
    }

    #[test]
    fn a_client_cannot_choose_its_name() {
        let request = Request::delete("/v2/apps/web").header(AUTHOR, "token:ci");
        let mut request =
            request.extension(Caller::User("admin".into())).body(Body::empty()).unwrap();
        name_author(&mut request);
        assert_eq!(Vec::from_iter(request.headers().get_all(AUTHOR)), ["admin"]);
    }

    #[test]
    fn changes_are_logged_except_the_calls_of_a_subscribed_framework() {
        assert!(!is_logged(Request::get("/v2/apps")));
        assert!(is_logged(Request::delete("/v2/apps/web")));
        assert!(is_logged(Request::post("/mesoform/forward?app=db&port=5432")));
        assert!(is_logged(Request::delete("/v2/apps/web").header(STREAM_ID, "1")));
        assert!(is_logged(Request::post("/api/v1/scheduler")));
        assert!(!is_logged(Request::post("/api/v1/scheduler").header(STREAM_ID, "1")));
    }
}
