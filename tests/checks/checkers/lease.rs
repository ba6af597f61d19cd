use super::violation::{Rule, Violation};
use std::time::Duration;

/// What a test observed about one lease. All times are durations since the start of the test.
#[derive(Debug, Clone)]
pub struct LeaseHistory {
    pub id: i64,
    /// The granted time to live.
    pub ttl: Duration,
    /// The grant and all attempted renewals, in order.
    pub renewals: Vec<Renewal>,
    /// When a client asked to revoke the lease.
    pub revoked: Option<Duration>,
    /// When a watcher received the deletion of the lease's key.
    pub ended_at: Option<Duration>,
}

/// The grant of a lease or its renewal.
#[derive(Debug, Clone, Copy)]
pub struct Renewal {
    /// Just before the request was sent.
    pub sent_at: Duration,
    /// When the response was received, or the request timed out.
    pub completed_at: Duration,
    /// Whether the service confirmed the grant or renewal.
    pub renewed: bool,
}

/// Checks that a lease lasted at least its TTL after the last confirmed renewal, and at most its
/// TTL plus `grace` after the last attempted renewal.
///
/// # Errors
/// The lease expired early, late or never.
pub fn check_lease(lease: &LeaseHistory, grace: Duration) -> Result<(), Violation> {
    let renewed = lease.renewals.iter().filter(|renewal| renewal.renewed).map(|r| r.sent_at).max();
    let Some(expiry) = renewed.map(|sent_at| sent_at + lease.ttl) else { return Ok(()) };
    let Some(ended_at) = lease.ended_at else {
        return Err(Violation::new(Rule::LeaseNotExpired, format!("{lease:?} never expired")));
    };
    if ended_at < expiry && lease.revoked.is_none_or(|revoked| ended_at < revoked) {
        let details = format!("{lease:?} expired {:?} too early", expiry.saturating_sub(ended_at));
        return Err(Violation::new(Rule::LeaseExpiredEarly, details));
    }
    // A renewal without a response may have been applied.
    let last = lease.renewals.iter().map(|renewal| renewal.completed_at).max().unwrap_or_default();
    if ended_at > last + lease.ttl + grace {
        return Err(Violation::new(Rule::LeaseNotExpired, format!("{lease:?} expired late")));
    }
    Ok(())
}
