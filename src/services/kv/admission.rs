//! Limits the requests of each client, and of all clients together. No client gets more than half,
//! so that one faulty app does not stop the others.

use crate::error::KvError;
use crate::limits::{self, MAX_DELAY, MAX_OPEN_REQUESTS, Rate};
use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    Read,
    Write,
}

#[derive(Debug, Default)]
pub struct Admission(Mutex<Accounts>);

#[derive(Debug, Default)]
struct Accounts {
    all: Account,
    clients: HashMap<String, Account>,
}

#[derive(Debug, Default)]
struct Account {
    open_requests: usize,
    /// For each rate, the time until which it is used up (the generic cell rate algorithm).
    used_until: HashMap<&'static str, Instant>,
}

/// A request in progress.
#[derive(Debug)]
pub struct Ticket<'a> {
    admission: &'a Admission,
    client: String,
}

impl Admission {
    /// # Errors
    /// The client, or all clients, have too many requests in progress.
    pub fn open(&self, client: String, now: Instant) -> Result<Ticket<'_>, KvError> {
        let Accounts { all, clients } = &mut *self.accounts();
        if !clients.contains_key(&client) {
            clients.retain(|_, account| account.is_in_use(now));
        }
        let own = clients.entry(client.clone()).or_default();
        if own.open_requests >= MAX_OPEN_REQUESTS || all.open_requests >= 2 * MAX_OPEN_REQUESTS {
            return Err(KvError::TooManyOpen);
        }
        own.open_requests += 1;
        all.open_requests += 1;
        Ok(Ticket { admission: self, client })
    }

    fn accounts(&self) -> MutexGuard<'_, Accounts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Ticket<'_> {
    /// Counts an operation, and returns how long it must wait.
    ///
    /// # Errors
    /// It would have to wait too long. Then it is not counted.
    pub fn charge(
        &self,
        operation: Operation,
        bytes: usize,
        now: Instant,
    ) -> Result<Duration, KvError> {
        let costs = match operation {
            Operation::Read => {
                [("reads", limits::READS, 1), ("bytes read", limits::READ_BYTES, bytes)]
            }
            Operation::Write => {
                [("writes", limits::WRITES, 1), ("bytes written", limits::WRITTEN_BYTES, bytes)]
            }
        };
        let Accounts { all, clients } = &mut *self.admission.accounts();
        let own = clients.entry(self.client.clone()).or_default();
        let mut longest = Duration::ZERO;
        let mut charges = Vec::new();
        for (what, Rate { per_second, burst }, amount) in costs {
            let cost = Duration::from_secs(amount as u64) / per_second;
            let ends = [own.end_after(what, cost, now), all.end_after(what, cost / 2, now)];
            let delay = ends[0].max(ends[1]).saturating_duration_since(now + burst);
            if delay > MAX_DELAY {
                return Err(KvError::AboveRate { what, seconds: delay.as_secs() });
            }
            longest = longest.max(delay);
            charges.push((what, ends));
        }
        for (what, [own_end, all_end]) in charges {
            own.used_until.insert(what, own_end);
            all.used_until.insert(what, all_end);
        }
        Ok(longest)
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        let Accounts { all, clients } = &mut *self.admission.accounts();
        for account in clients.get_mut(&self.client).into_iter().chain([all]) {
            account.open_requests -= 1;
        }
    }
}

impl Account {
    fn end_after(&self, rate: &str, cost: Duration, now: Instant) -> Instant {
        self.used_until.get(rate).map_or(now, |until| now.max(*until)) + cost
    }

    fn is_in_use(&self, now: Instant) -> bool {
        self.open_requests > 0 || self.used_until.values().any(|until| *until > now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many writes of `bytes` the client may make at `now`.
    fn count_writes(admission: &Admission, client: &str, bytes: usize, now: Instant) -> usize {
        let ticket = admission.open(client.into(), now).unwrap();
        std::iter::from_fn(|| ticket.charge(Operation::Write, bytes, now).ok()).count()
    }

    #[test]
    fn a_client_gets_half_of_each_rate() {
        let (admission, now) = (Admission::default(), Instant::now());
        let counts = ["a", "b", "c"].map(|client| count_writes(&admission, client, 1, now));
        assert_eq!(counts, [700, 700, 0]);
        assert_eq!(count_writes(&admission, "a", 1, now + Duration::from_secs(1)), 100);
    }

    #[test]
    fn large_values_are_limited_by_their_bytes() {
        let (admission, now) = (Admission::default(), Instant::now());
        assert_eq!(count_writes(&admission, "a", 512 << 10, now), 16);
        let refused =
            admission.open("a".into(), now).unwrap().charge(Operation::Write, 512 << 10, now);
        assert_eq!(refused, Err(KvError::AboveRate { what: "bytes written", seconds: 32 }));
    }

    #[test]
    fn open_requests_are_limited_until_they_end() {
        let (admission, now) = (Admission::default(), Instant::now());
        let open = |client: &str| admission.open(client.into(), now).ok();
        let mut tickets: Vec<Ticket> = std::iter::from_fn(|| open("a")).collect();
        assert_eq!(tickets.len(), MAX_OPEN_REQUESTS);
        assert!(open("b").is_some());
        tickets.pop();
        assert!(open("a").is_some());
    }
}
