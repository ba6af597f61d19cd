//! Sticky sessions: a cookie names the member of a pool. It has the name of marathon-lb's cookie.

use crate::routing::Pool;
use http::header::{CACHE_CONTROL, COOKIE, SET_COOKIE};
use http::{HeaderMap, HeaderValue};

const PREFIX: &str = "mesosphere_server_id=";
/// Each app on a host name has its own id in the cookie, up to this number.
const MAX_IDS: usize = 8;

/// The ids of members in a request's cookie.
#[derive(Debug, Default)]
pub(super) struct Session(Vec<u64>);

impl Session {
    pub fn of(headers: &HeaderMap) -> Self {
        let lines = headers.get_all(COOKIE).into_iter();
        let cookies = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
        let values =
            cookies.filter_map(|cookie| str::from_utf8(cookie).ok()?.trim().strip_prefix(PREFIX));
        let ids = values.flat_map(|value| value.split('.'));
        Self(ids.filter_map(|id| u64::from_str_radix(id, 16).ok()).take(MAX_IDS).collect())
    }

    pub fn member_in(&self, pool: &Pool) -> Option<u64> {
        self.0.iter().copied().find(|id| pool.has_member(*id))
    }

    /// Sets the cookie in a response, unless it already names `member`.
    pub fn bind_to(&self, member: u64, pool: &Pool, uses_tls: bool, headers: &mut HeaderMap) {
        if self.member_in(pool) == Some(member) {
            return;
        }
        let others = self.0.iter().filter(|id| !pool.has_member(**id));
        let ids = [&member].into_iter().chain(others).take(MAX_IDS);
        let ids: Vec<_> = ids.map(|id| format!("{id:010x}")).collect();
        let secure = if uses_tls { "; Secure" } else { "" };
        let cookie = format!("{PREFIX}{}; Path=/; HttpOnly{secure}", ids.join("."));
        if let Ok(cookie) = HeaderValue::try_from(cookie) {
            headers.append(SET_COOKIE, cookie);
            // A shared cache would give all clients the same member.
            headers.append(CACHE_CONTROL, HeaderValue::from_static("private"));
        }
    }
}
