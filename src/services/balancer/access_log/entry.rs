use crate::routing::Member;
use mesoform_api::Timestamp;
use mesoform_api::requests::LoggedRequest;
use std::borrow::Cow;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Limit for the method, the host and the path together.
const MAX_LINE_BYTES: usize = 256;

/// One request, or one connection to a TCP port.
#[derive(Debug)]
pub(crate) struct Entry {
    pub began: Instant,
    pub client: IpAddr,
    /// The method and the target, with a blank between them.
    line: String,
    pub app: Option<Arc<str>>,
    /// The member that was tried last.
    pub member: Option<Arc<Member>>,
    pub status: Option<u16>,
    /// Until the head of the response.
    pub wait: Option<Duration>,
    pub duration: Duration,
    pub cause: Option<Cow<'static, str>>,
    /// The app has failed, and not the client.
    pub has_failed: bool,
}

impl Entry {
    pub fn new(client: IpAddr, began: Instant) -> Self {
        let (line, app, member, status, wait, duration, cause, has_failed) = Default::default();
        Self { began, client, line, app, member, status, wait, duration, cause, has_failed }
    }

    /// Leaves out what may be credentials: a user before the host, and parameters in the path.
    pub fn set_request(&mut self, method: &str, host: &str, path: &str) {
        let host = host.rsplit('@').next().unwrap_or_default();
        let path = path.split(';').next().unwrap_or_default();
        let parts = [method, " ", host, path];
        self.line.reserve_exact(parts.iter().map(|it| it.len()).sum::<usize>().min(MAX_LINE_BYTES));
        for part in parts {
            let room = MAX_LINE_BYTES - self.line.len();
            self.line.push_str(&part[..part.floor_char_boundary(room)]);
        }
    }

    pub(super) fn show(&self, time: Timestamp, balancer: &str) -> LoggedRequest {
        let (method, target) = self.line.split_once(' ').unwrap_or((&self.line, ""));
        LoggedRequest {
            time,
            balancer: balancer.to_owned(),
            app: self.app.as_deref().map(str::to_owned),
            client: self.client,
            method: method.to_owned(),
            target: target.to_owned(),
            status: self.status,
            millis: self.duration.as_micros() as f64 / 1e3,
            instance: self.member.as_ref().map(|member| member.task_id.to_string()),
            canary: self.member.as_ref().is_some_and(|member| member.is_canary),
            cause: self.cause.as_deref().map(str::to_owned),
        }
    }
}
