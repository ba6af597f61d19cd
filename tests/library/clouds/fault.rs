//! Errors that a test injects into the responses of a fake cloud API.

use super::http::{Reply, Request};
use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};

/// An error for one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ApiFault {
    /// HTTP 429. The request has no effect, and can be repeated at once.
    RateLimit,
    /// HTTP 502 with an HTML page, as from a proxy. The request has no effect.
    BadGateway,
    /// The request has its effect, and the connection is closed without a response.
    LostResponse,
    /// The request has its effect, and the connection stays open without a response.
    NoResponse,
    /// The request has its effect, and the response is an HTML page with HTTP 200.
    InvalidJson,
    /// An error of the API, with this status and JSON. The request has no effect.
    Error(u16, &'static str),
}

/// Errors for the next requests, each with its HTTP method.
#[derive(Default)]
pub(super) struct PlannedFaults(Mutex<VecDeque<(&'static str, ApiFault)>>);

impl PlannedFaults {
    pub fn add(&self, method: &'static str, fault: ApiFault) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push_back((method, fault));
    }

    /// Returns the response of `answer`, or the next error for the method of the request.
    pub fn answer(&self, request: &Request, answer: impl FnOnce() -> Reply) -> Reply {
        let fault = {
            let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            let line = format!("{} {}", request.method, request.path);
            let next = all.iter().position(|(start, _)| line.starts_with(start));
            next.and_then(|index| all.remove(index))
        };
        match fault {
            None => answer(),
            Some((_, ApiFault::RateLimit)) => Reply::Text(429, "Retry-After: 0", ""),
            Some((_, ApiFault::BadGateway)) => {
                Reply::Text(502, "Server: proxy", "<html><body>502 Bad Gateway</body></html>")
            }
            Some((_, ApiFault::InvalidJson)) => {
                answer();
                Reply::Text(200, "Server: proxy", "<html><body>OK</body></html>")
            }
            Some((_, ApiFault::Error(status, body))) => {
                Reply::Json(status, serde_json::from_str(body).unwrap())
            }
            Some((_, ApiFault::LostResponse)) => {
                answer();
                Reply::Disconnect
            }
            Some((_, ApiFault::NoResponse)) => {
                answer();
                Reply::Silence
            }
        }
    }
}
