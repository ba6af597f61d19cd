use super::report::{HEARTBEAT_INTERVAL, report_changes};
use super::{MASTER_CHANGES, SCHEDULER_CHANGES};
use crate::leader_client::LeaderClient;
use axum::response::Response;
use futures::{StreamExt as _, TryStreamExt as _};
use mesoform_api::cluster::{Change, Topic};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};
use tokio_stream::wrappers::WatchStream;
use tokio_util::codec::{FramedRead, LinesCodec};
use tokio_util::io::StreamReader;
use tokio_util::sync::CancellationToken;

/// The pause before a leader's stream is opened again.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// The maximum length of a line in a leader's stream, in bytes.
const MAX_LINE: usize = 4096;

/// How often each topic has changed.
type Counters = BTreeMap<Topic, u64>;

/// Merges the changes of both leaders. All clients share one stream from each leader, which is open only while there
/// are clients.
#[derive(Debug, Clone, Default)]
pub struct ChangeFeed {
    counters: watch::Sender<Counters>,
    subscribed: Arc<Notify>,
}

impl ChangeFeed {
    pub fn start(
        masters: LeaderClient,
        schedulers: LeaderClient,
        shutdown: CancellationToken,
    ) -> Self {
        let feed = Self::default();
        let running = feed.clone();
        tokio::spawn(shutdown.run_until_cancelled_owned(running.run(masters, schedulers)));
        feed
    }

    /// The response for a client. It stays open through changes of leaders, until `shutdown`.
    pub fn subscribe(&self, shutdown: CancellationToken) -> Response {
        let states = WatchStream::new(self.counters.subscribe());
        self.subscribed.notify_one();
        let differs =
            |topic, one: &Counters, other: &Counters| one.get(&topic) != other.get(&topic);
        report_changes(states.take_until(shutdown.cancelled_owned()), Topic::ALL, differs)
    }

    async fn run(self, masters: LeaderClient, schedulers: LeaderClient) {
        loop {
            self.subscribed.notified().await;
            tokio::select! {
                () = self.counters.closed() => {}
                () = self.follow_leaders(&masters, MASTER_CHANGES, Topic::OF_MASTER) => {}
                () = self.follow_leaders(&schedulers, SCHEDULER_CHANGES, Topic::OF_SCHEDULER) => {}
                () = self.follow_election(&masters) => {}
                () = self.follow_election(&schedulers) => {}
            }
        }
    }

    /// Reads the stream of each successive leader; never returns. A stream begins with all its topics, so no change
    /// is lost between two of them.
    async fn follow_leaders(&self, leaders: &LeaderClient, path: &str, topics: &[Topic]) {
        loop {
            let leader = leaders.leader();
            let read = async {
                if let Ok(response) = leaders.get(path).await {
                    self.read_events(response, topics).await;
                    self.publish(&[Topic::Health]);
                }
                sleep(RETRY_DELAY).await;
            };
            tokio::select! {
                () = read => {}
                () = leaders.wait_until_replaced(leader.as_ref()) => {}
            }
        }
    }

    /// Publishes the events of a leader until its stream ends, or is silent for too long.
    async fn read_events(&self, response: Response, topics: &[Topic]) {
        let bytes = response.into_body().into_data_stream().map_err(std::io::Error::other);
        let codec = LinesCodec::new_with_max_length(MAX_LINE);
        let mut lines = FramedRead::new(StreamReader::new(bytes), codec);
        let mut is_change = false;
        while let Ok(Some(Ok(line))) = timeout(HEARTBEAT_INTERVAL * 3, lines.next()).await {
            match line.split_once(": ") {
                Some(("event", name)) => is_change = name == "change",
                Some(("data", data)) if is_change => match serde_json::from_str::<Change>(data) {
                    Ok(change) => self.publish(&change.topics),
                    // A newer leader may have further topics.
                    Err(_) => self.publish(topics),
                },
                _ => {}
            }
        }
    }

    /// Never returns.
    async fn follow_election(&self, leaders: &LeaderClient) {
        let mut elections = WatchStream::from_changes(leaders.election.clone());
        while elections.next().await.is_some() {
            self.publish(&[Topic::Health]);
        }
        std::future::pending().await
    }

    fn publish(&self, topics: &[Topic]) {
        self.counters.send_modify(|counters| {
            for topic in topics {
                *counters.entry(*topic).or_default() += 1;
            }
        });
    }
}
