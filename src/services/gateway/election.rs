//! Follows the elections of masters and schedulers in the quorum (the key-value store).

use futures::StreamExt as _;
use mesoform_coordination::{Coordination, Entry, election_prefix};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

const RETRY_DELAY: Duration = Duration::from_millis(200);
/// How long a candidate is remembered after it has left. The quorum does not show whether a service has failed or
/// was removed from the cluster.
const MEMORY: Duration = Duration::from_secs(24 * 3600);

/// The winner of an election.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leader {
    /// `host:port` of its public API.
    pub address: String,
    /// The revision at which the leader's key was created. Later leaders have higher terms.
    pub term: i64,
}

/// The last known state of an election.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Election {
    pub leader: Option<Leader>,
    /// Current and recent candidates, by the address of their public API.
    pub(crate) candidates: BTreeMap<String, Candidate>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Candidate {
    pub host: String,
    /// Set when the candidacy has ended.
    left_at: Option<Instant>,
}

/// The fields that the candidacies of masters and schedulers have in common.
#[derive(Deserialize)]
struct Candidacy {
    host: String,
    http: String,
}

/// Both elections of a cluster.
#[derive(Debug, Clone)]
pub struct Elections {
    pub masters: watch::Receiver<Election>,
    pub schedulers: watch::Receiver<Election>,
}

impl Elections {
    /// Follows the elections until all receivers are dropped. Must be called within a tokio runtime.
    pub fn observe(coordination: &Coordination) -> Self {
        let [masters, schedulers] = ["master", "scheduler"].map(|name| {
            let (sender, receiver) = watch::channel(Election::default());
            let coordination = coordination.clone();
            tokio::spawn(async move {
                let prefix = election_prefix(name);
                tokio::select! {
                    () = sender.closed() => {}
                    () = follow(&coordination, &prefix, &sender) => {}
                }
            });
            receiver
        });
        Self { masters, schedulers }
    }
}

/// Reads the candidacies again whenever one of them changes.
async fn follow(coordination: &Coordination, prefix: &str, sender: &watch::Sender<Election>) {
    loop {
        match coordination.list(prefix).await {
            Ok((entries, position)) => {
                sender.send_modify(|election| election.update(&entries, Instant::now()));
                coordination.watch(prefix, position.next()).next().await;
            }
            Err(error) => {
                tracing::debug!(%error, prefix, "the candidates cannot be read");
                sleep(RETRY_DELAY).await;
            }
        }
    }
}

impl Election {
    /// Applies the current keys of the election. The oldest key is the leader's.
    pub(crate) fn update(&mut self, entries: &[Entry], now: Instant) {
        let read = |entry: &Entry| serde_json::from_slice::<Candidacy>(&entry.value).ok();
        let oldest = entries.iter().min_by_key(|entry| entry.create_revision);
        self.leader = oldest.and_then(|entry| {
            Some(Leader { address: read(entry)?.http, term: entry.create_revision })
        });
        for candidate in self.candidates.values_mut() {
            candidate.left_at.get_or_insert(now);
        }
        for Candidacy { host, http } in entries.iter().filter_map(read) {
            // A host that has changed its address is not missing.
            self.candidates.retain(|_, other| other.host != host || other.left_at.is_none());
            self.candidates.insert(http, Candidate { host, left_at: None });
        }
        self.candidates.retain(|_, candidate| candidate.is_remembered(now));
    }
}

impl Candidate {
    pub fn is_remembered(&self, now: Instant) -> bool {
        self.left_at.is_none_or(|left_at| now.duration_since(left_at) < MEMORY)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub fn candidacy(host: &str, address: &str, revision: i64) -> Entry {
        let value = serde_json::json!({ "host": host, "http": address }).to_string().into_bytes();
        Entry { key: String::new(), value, create_revision: revision, mod_revision: revision }
    }

    #[test]
    fn the_oldest_candidacy_leads_and_missing_candidates_are_remembered_for_a_day() {
        let (mut election, start) = (Election::default(), Instant::now());
        let addresses =
            |election: &Election| election.candidates.keys().cloned().collect::<Vec<_>>();
        election.update(&[candidacy("h1", "a:1", 7), candidacy("h2", "b:1", 5)], start);
        assert_eq!(election.leader, Some(Leader { address: "b:1".into(), term: 5 }));
        election.update(&[candidacy("h1", "c:1", 9)], start);
        assert_eq!(addresses(&election), ["b:1", "c:1"]);
        election.update(&[], start + MEMORY);
        assert_eq!(addresses(&election), ["c:1"]);
        assert_eq!(election.leader, None);
    }
}
