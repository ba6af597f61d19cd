//! Simulates several candidates and the quorum (the key-value store). Messages are delayed or lost,
//! candidates pause, and their clocks run at different speeds.

use super::candidate::{Candidate, Effect, Input, Phase};
use crate::Position;
use proptest::prelude::*;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::time::{Duration, Instant};

/// Milliseconds of the simulated time.
type Ms = u64;

const TTL: Ms = 5_000;
/// Time until the sender of a lost message notices the loss.
const RETRY_DELAY: Ms = 1_000;
/// Time without faults at the end: enough to expire all leases, to repeat lost messages, and for an election.
const FAULT_FREE_PERIOD: Ms = 10 * TTL;

/// An event of the simulation. A host starts a new candidate after each ended candidacy, and
/// `incarnation` numbers these candidates. Answers to a former candidate are ignored.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    /// `effects[number]` arrives at the quorum.
    Request {
        host: usize,
        incarnation: u32,
        number: usize,
    },
    /// `inputs[number]` arrives at the host.
    Answer {
        host: usize,
        incarnation: u32,
        number: usize,
    },
    Revoke {
        lease: i64,
    },
    Wake {
        host: usize,
        incarnation: u32,
    },
    /// A lease may have expired.
    Expire,
}

/// A host with one candidate at a time.
struct SimulatedHost {
    candidate: Candidate,
    /// The number of earlier candidates of this host.
    incarnation: u32,
    paused_until: Ms,
    /// The speed of the host's clock in percent.
    speed: u64,
}

struct Key {
    revision: i64,
    lease: i64,
}

struct SimulatedQuorum {
    /// The start of the simulation on the clocks of all hosts.
    base: Instant,
    now: Ms,
    hosts: Vec<SimulatedHost>,
    /// The pending events, ordered by time, then by `sequence`.
    queue: BinaryHeap<Reverse<(Ms, u64, Event)>>,
    sequence: u64,
    /// All requests and responses, which the events name by their index.
    effects: Vec<Effect>,
    inputs: Vec<Input>,
    /// The fault for each message, see [`Self::next_delay`]. After the last one there are no more faults.
    message_faults: std::vec::IntoIter<(u8, u16)>,
    last_lease: i64,
    /// The leases and when they expire.
    leases: BTreeMap<i64, Ms>,
    keys: BTreeMap<Vec<u8>, Key>,
    /// Watches of a key, each with the host, its incarnation, and the input that it receives after the deletion.
    watches: Vec<(Vec<u8>, usize, u32, Input)>,
    revision: i64,
    /// The create revision of the newest leader's key.
    highest_elected: i64,
}

impl SimulatedQuorum {
    fn new(speeds: &[u64], message_faults: Vec<(u8, u16)>) -> Self {
        let host = |speed: &u64| SimulatedHost {
            candidate: Candidate::new(Duration::from_millis(TTL)),
            incarnation: 0,
            paused_until: 0,
            speed: *speed,
        };
        let mut quorum = Self {
            base: Instant::now(),
            now: 0,
            hosts: speeds.iter().map(host).collect(),
            queue: BinaryHeap::new(),
            sequence: 0,
            effects: Vec::new(),
            inputs: Vec::new(),
            message_faults: message_faults.into_iter(),
            last_lease: 0,
            leases: BTreeMap::new(),
            keys: BTreeMap::new(),
            watches: Vec::new(),
            revision: 0,
            highest_elected: 0,
        };
        for host in 0..speeds.len() {
            let effects = quorum.hosts[host].candidate.start();
            quorum.execute(host, effects);
        }
        quorum
    }

    /// The time on a host's own clock.
    fn local_time(&self, host: usize) -> Instant {
        self.base + Duration::from_millis(self.now * self.hosts[host].speed / 100)
    }

    fn schedule(&mut self, when: Ms, event: Event) {
        self.sequence += 1;
        self.queue.push(Reverse((when, self.sequence, event)));
    }

    /// Takes the fault of the next message, which may pause a host. Returns the message's delay; none if it is lost.
    fn next_delay(&mut self) -> Option<Ms> {
        match self.message_faults.next() {
            None => Some(5),
            Some((0..=50, _)) => None,
            // The delay can be longer than a lease.
            Some((51..=100, delay)) => Some(u64::from(delay) % (2 * TTL)),
            Some((101..=130, pause)) => {
                let host = usize::from(pause) % self.hosts.len();
                self.hosts[host].paused_until = self.now + u64::from(pause) % (3 * TTL);
                Some(5)
            }
            Some((_, delay)) => Some(u64::from(delay) % 50),
        }
    }

    fn run(&mut self) -> Result<(), TestCaseError> {
        let mut fault_free_since = None;
        while let Some(Reverse((when, _, event))) = self.queue.pop() {
            self.now = when;
            if self.message_faults.len() == 0
                && when > *fault_free_since.get_or_insert(when) + FAULT_FREE_PERIOD
            {
                break;
            }
            self.handle_event(event);
            self.check()?;
        }
        prop_assert_eq!(self.leading().len(), 1, "exactly one candidate must lead in the end");
        Ok(())
    }

    fn handle_event(&mut self, event: Event) {
        match event {
            Event::Request { host, incarnation, number } => {
                self.handle_request(host, incarnation, number)
            }
            Event::Answer { host, incarnation, .. } | Event::Wake { host, incarnation }
                if self.hosts[host].incarnation == incarnation
                    && self.hosts[host].paused_until > self.now =>
            {
                self.schedule(self.hosts[host].paused_until, event);
            }
            Event::Answer { host, incarnation, number } => {
                self.deliver(host, incarnation, self.inputs[number].clone())
            }
            Event::Wake { host, incarnation } => self.deliver(host, incarnation, Input::Tick),
            Event::Revoke { lease } => self.end_lease(lease),
            Event::Expire => self.expire(),
        }
    }

    fn deliver(&mut self, host: usize, incarnation: u32, input: Input) {
        if self.hosts[host].incarnation != incarnation {
            return;
        }
        let now = self.local_time(host);
        let before = self.hosts[host].candidate.phase();
        let effects = self.hosts[host].candidate.handle(input, now);
        match self.hosts[host].candidate.phase() {
            Phase::Ended(_) => self.restart_candidate(host),
            phase => {
                if let (Phase::Leading { revision }, true) = (phase, phase != before) {
                    assert!(revision > self.highest_elected, "fencing tokens must increase");
                    self.highest_elected = revision;
                }
                self.execute(host, effects);
            }
        }
    }

    fn restart_candidate(&mut self, host: usize) {
        if let (Some(lease), Some(delay)) = (self.hosts[host].candidate.lease(), self.next_delay())
        {
            self.schedule(self.now + delay, Event::Revoke { lease });
        }
        self.hosts[host].incarnation += 1;
        self.hosts[host].candidate = Candidate::new(Duration::from_millis(TTL));
        let effects = self.hosts[host].candidate.start();
        self.execute(host, effects);
    }

    fn execute(&mut self, host: usize, effects: Vec<Effect>) {
        let incarnation = self.hosts[host].incarnation;
        for effect in effects {
            self.effects.push(effect);
            let number = self.effects.len() - 1;
            self.send(host, incarnation, number);
        }
        if let Some(wake) = self.hosts[host].candidate.wake_at() {
            let local = wake.saturating_duration_since(self.base).as_millis() as u64;
            let when = (local * 100).div_ceil(self.hosts[host].speed);
            self.schedule(when.max(self.now + 1), Event::Wake { host, incarnation });
        }
    }

    /// Sends an effect to the quorum. Lost messages are repeated, except for renewals.
    fn send(&mut self, host: usize, incarnation: u32, number: usize) {
        let renewal = matches!(self.effects[number], Effect::Renew { .. });
        match self.next_delay() {
            Some(delay) => {
                self.schedule(self.now + delay, Event::Request { host, incarnation, number })
            }
            None if renewal => self.answer_after(host, incarnation, RETRY_DELAY, Input::NotRenewed),
            None => {
                self.schedule(self.now + RETRY_DELAY, Event::Request { host, incarnation, number })
            }
        }
    }

    fn answer_after(&mut self, host: usize, incarnation: u32, delay: Ms, input: Input) {
        self.inputs.push(input);
        let number = self.inputs.len() - 1;
        self.schedule(self.now + delay, Event::Answer { host, incarnation, number });
    }

    /// Sends the response to the request `number`, which may be delayed or lost.
    fn answer(&mut self, host: usize, incarnation: u32, number: usize, input: Input) {
        match (self.next_delay(), &input) {
            (Some(delay), _) => self.answer_after(host, incarnation, delay, input),
            (None, Input::Renewed { .. }) => {
                self.answer_after(host, incarnation, RETRY_DELAY, Input::NotRenewed)
            }
            // The response is lost, so the request is repeated.
            (None, _) => {
                self.schedule(self.now + RETRY_DELAY, Event::Request { host, incarnation, number })
            }
        }
    }

    /// The quorum handles a request.
    fn handle_request(&mut self, host: usize, incarnation: u32, number: usize) {
        let input = match self.effects[number].clone() {
            Effect::Grant => {
                self.last_lease += 1;
                let lease = self.last_lease;
                // Use the latest possible `sent`. This is the worst case: the candidate then
                // considers its lease valid for the longest time.
                let sent = self.local_time(host);
                self.extend_lease(lease);
                Input::Granted { lease, sent }
            }
            Effect::Renew { lease, .. } if self.leases.contains_key(&lease) => {
                let sent = self.local_time(host);
                self.extend_lease(lease);
                Input::Renewed { sent }
            }
            Effect::Join { lease } if self.leases.contains_key(&lease) => {
                Input::Joined { quorum_id: 3, revision: self.join(lease) }
            }
            Effect::Renew { .. } | Effect::Join { .. } => Input::LeaseGone,
            Effect::FindPredecessor { revision } => {
                let earlier = self.keys.iter().filter(|(_, key)| key.revision < revision);
                let last = earlier.max_by_key(|(_, key)| key.revision);
                let key = last.map(|(name, _)| name.clone());
                Input::PredecessorFound {
                    key,
                    at: Position { quorum_id: 3, revision: self.revision },
                }
            }
            Effect::WatchPredecessor { key, .. } => {
                return self.watch(key, host, incarnation, Input::PredecessorGone);
            }
            Effect::WatchOwnKey { lease, .. } => {
                return self.watch(candidate_key(lease), host, incarnation, Input::OwnKeyGone);
            }
        };
        self.answer(host, incarnation, number, input);
    }

    fn extend_lease(&mut self, lease: i64) {
        self.leases.insert(lease, self.now + TTL);
        self.schedule(self.now + TTL, Event::Expire);
    }

    fn join(&mut self, lease: i64) -> i64 {
        if !self.keys.contains_key(&candidate_key(lease)) {
            self.revision += 1;
            self.keys.insert(candidate_key(lease), Key { revision: self.revision, lease });
        }
        self.keys[&candidate_key(lease)].revision
    }

    /// Sends `input` to the host once `key` is deleted.
    fn watch(&mut self, key: Vec<u8>, host: usize, incarnation: u32, input: Input) {
        match self.keys.contains_key(&key) {
            true => self.watches.push((key, host, incarnation, input)),
            false => self.answer_after(host, incarnation, 5, input),
        }
    }

    fn expire(&mut self) {
        let expired = self.leases.iter().filter(|(_, end)| **end <= self.now);
        let expired: Vec<i64> = expired.map(|(lease, _)| *lease).collect();
        expired.into_iter().for_each(|lease| self.end_lease(lease));
    }

    fn end_lease(&mut self, lease: i64) {
        self.leases.remove(&lease);
        self.keys.retain(|_, key| key.lease != lease);
        let watches: Vec<_> =
            self.watches.extract_if(.., |(key, ..)| *key == candidate_key(lease)).collect();
        for (_, host, incarnation, input) in watches {
            // Watches resume after failures, so their events are delayed, but never lost.
            let delay = self.next_delay().unwrap_or(RETRY_DELAY);
            self.answer_after(host, incarnation, delay, input);
        }
    }

    /// The hosts that lead according to their own clocks, with their revisions.
    fn leading(&self) -> Vec<(usize, i64)> {
        let leads = |host: usize| match self.hosts[host].candidate.phase() {
            Phase::Leading { revision }
                if self.hosts[host].candidate.valid_until() > Some(self.local_time(host)) =>
            {
                Some((host, revision))
            }
            _ => None,
        };
        (0..self.hosts.len()).filter_map(leads).collect()
    }

    fn check(&self) -> Result<(), TestCaseError> {
        let leading = self.leading();
        prop_assert!(leading.len() <= 1, "{leading:?} all lead at {}", self.now);
        for (host, revision) in leading {
            let lowest = self.keys.values().map(|key| key.revision).min();
            prop_assert_eq!(Some(revision), lowest, "{} leads without its key", host);
        }
        Ok(())
    }
}

fn candidate_key(lease: i64) -> Vec<u8> {
    lease.to_be_bytes().to_vec()
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..Default::default() })]

    #[test]
    fn there_is_never_more_than_one_leader(
        speeds in proptest::collection::vec(75_u64..130, 2..5),
        message_faults in proptest::collection::vec(any::<(u8, u16)>(), 0..400),
    ) {
        SimulatedQuorum::new(&speeds, message_faults).run()?;
    }
}
