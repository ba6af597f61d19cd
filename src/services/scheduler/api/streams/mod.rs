//! Routes that reach into tasks through their agents: logs, commands, and connections to ports.

mod agents;
mod logs;
mod sessions;
mod target;

pub use agents::Agents;
pub use target::task_of;

use super::reply::{ErrorResponse, HandlerResult};
use super::request::ApiRequest;
use super::role::LeaderHandle;
use http::StatusCode;
use mesoform_api::routes::{self, RouteId};
use mesoform_gateway::AgentDirectory;
use mesoform_streams::exec::Overrides;
use std::str::FromStr;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The maximum number of open streams of logs.
const MAX_LOG_READERS: usize = 128;
/// The maximum number of commands, and also of connections to ports.
const MAX_SESSIONS: usize = 256;
const MAX_FORWARDED_CONNECTIONS: usize = 512;

pub struct Streams {
    pub agents: Agents,
    log_readers: Arc<Semaphore>,
    commands: Arc<Semaphore>,
    connections: Arc<Semaphore>,
    forwarded_connections: Arc<Semaphore>,
}

impl Streams {
    /// `tls` contains this scheduler's certificate, and must accept only agents as servers.
    /// # Errors
    /// The HTTP client cannot be created.
    pub fn new(directory: AgentDirectory, tls: &rustls::ClientConfig) -> reqwest::Result<Self> {
        Ok(Self {
            agents: Agents::new(directory, tls)?,
            log_readers: Arc::new(Semaphore::new(MAX_LOG_READERS)),
            commands: Arc::new(Semaphore::new(MAX_SESSIONS)),
            connections: Arc::new(Semaphore::new(MAX_SESSIONS)),
            forwarded_connections: Arc::new(Semaphore::new(MAX_FORWARDED_CONNECTIONS)),
        })
    }

    /// `None` if the request is for another route.
    pub async fn serve(
        &self,
        handle: &LeaderHandle,
        request: &ApiRequest,
    ) -> Option<HandlerResult> {
        let route = routes::find(&request.method, &request.parts())?.0;
        Some(match route.id {
            RouteId::ReadLogs | RouteId::ResumeLogs => logs::open(self, handle, request).await,
            RouteId::Exec => sessions::exec(self, handle, request, Overrides::default()).await,
            RouteId::ExecCustom => sessions::exec_custom(self, handle, request).await,
            RouteId::Forward => sessions::forward(self, handle, request).await,
            RouteId::Connect => sessions::connect(self, handle, request).await,
            _ => return None,
        })
    }
}

fn take_slot(slots: &Arc<Semaphore>, what: &str) -> Result<OwnedSemaphorePermit, ErrorResponse> {
    slots.clone().try_acquire_owned().map_err(|_| {
        let message = format!("the scheduler has too many open {what}; close some, or try later");
        ErrorResponse::new(StatusCode::TOO_MANY_REQUESTS, message)
    })
}

fn bad_request(message: impl Into<String>) -> ErrorResponse {
    ErrorResponse::new(StatusCode::BAD_REQUEST, message)
}

/// The query parameter `name` as an unsigned number.
fn number<T: FromStr>(request: &ApiRequest, name: &str) -> Result<Option<T>, ErrorResponse> {
    let invalid = |text: &str| bad_request(format!("{name}: {text:?} is not a valid number"));
    request.param(name).map(|text| text.parse().map_err(|_| invalid(text))).transpose()
}
