//! Sends the same random requests to etcd and to the quorum, and compares the responses and watch events.

mod strategy;

use super::engine::Engine;
use super::request::EtcdRequest;
use super::show::Show;
use crate::common::{Client, Watch};
use mesoform_etcd::pb::watch_request::RequestUnion;
use mesoform_etcd::pb::{
    DeleteRangeRequest, FilterType, PutRequest, RangeRequest, WatchCreateRequest,
};
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use std::collections::BTreeMap;
use std::time::Duration;
use strategy::{KEYS, history_watch, live_watch, request};
use tokio::time::timeout;

/// The default number of rounds. `MESOFORM_RANDOM_ROUNDS` overrides it, up to 255.
const ROUNDS: u8 = 8;
const REQUESTS: usize = 150;
/// The number of requests between the starts of two watches.
const REQUESTS_PER_WATCH: usize = 15;
/// The number of watches for old events at the end of a round.
const HISTORY_WATCHES: usize = 5;
const TEST_TIMEOUT: Duration = Duration::from_secs(60);
/// Filters of watches.
const NO_PUTS: i32 = FilterType::Noput as i32;
const NO_DELETES: i32 = FilterType::Nodelete as i32;

#[tokio::test]
#[ignore = "needs etcd"]
async fn requests_and_watches_are_answered_as_by_etcd() {
    let Some(etcd) = Engine::etcd().await else { return };
    let voter = Engine::one_voter().await;
    let rounds = std::env::var("MESOFORM_RANDOM_ROUNDS").ok();
    for round in 0..rounds.map_or(ROUNDS, |rounds| rounds.parse().unwrap()) {
        let (voter_show, etcd_show) = (voter.reset().await, etcd.reset().await);
        assert_eq!(voter_show.base, etcd_show.base);
        let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &[round; 32]);
        let runner = TestRunner::new_with_rng(Config::default(), rng);
        let sides = [Side::new(&voter, voter_show).await, Side::new(&etcd, etcd_show).await];
        Round { round, runner, sides }.run().await;
    }
}

struct Round {
    round: u8,
    runner: TestRunner,
    /// The quorum is first, etcd second.
    sides: [Side; 2],
}

impl Round {
    async fn run(mut self) {
        // etcd reads previous values when it sends an event, and omits them after a compaction. So a round has either
        // compactions or previous values.
        let compactions = self.round.is_multiple_of(2);
        let base = self.sides[0].show.base;
        for n in 0..REQUESTS {
            if n % REQUESTS_PER_WATCH == 0 {
                let watch = self.draw(live_watch(!compactions));
                self.watch(watch).await;
            }
            let request = self.draw(request(base, compactions));
            let mut answers = Vec::new();
            for side in &mut self.sides {
                answers.push(request.clone().send(&mut side.client, side.show).await);
            }
            assert_eq!(answers[0], answers[1], "round {}, request {n}: {request:#?}", self.round);
        }
        let newest = self.sides[0].revision().await;
        for _ in 0..HISTORY_WATCHES {
            let watch = self.draw(history_watch(base, newest));
            self.watch(watch).await;
        }
        let [voter, etcd] = self.sides;
        let (voter, etcd) = (voter.events().await, etcd.events().await);
        assert_eq!(voter, etcd, "the watches of round {}", self.round);
    }

    fn draw<T>(&mut self, strategy: impl Strategy<Value = T>) -> T {
        strategy.new_tree(&mut self.runner).unwrap().current()
    }

    async fn watch(&mut self, request: WatchCreateRequest) {
        for side in &mut self.sides {
            side.watch(request.clone()).await;
        }
    }
}

/// One of the servers, with the received events of its watches.
struct Side {
    client: Client,
    show: Show,
    stream: Watch,
    watches: Vec<WatchCreateRequest>,
    events: BTreeMap<usize, Vec<String>>,
}

impl Side {
    async fn new(engine: &Engine, show: Show) -> Self {
        let mut client = engine.client();
        let stream = client.open_watch().await;
        Self { client, show, stream, watches: Vec::new(), events: BTreeMap::new() }
    }

    async fn revision(&mut self) -> i64 {
        let read = RangeRequest { key: "a".into(), ..Default::default() };
        self.client.kv.range(read).await.unwrap().into_inner().header.unwrap().revision
    }

    async fn watch(&mut self, request: WatchCreateRequest) {
        self.stream.send(RequestUnion::CreateRequest(request.clone())).await;
        let id = self.watches.len();
        self.watches.push(request);
        self.receive_until(|events| events.contains_key(&id)).await;
    }

    /// Puts and deletes all keys, and waits until all watches have received these events.
    async fn events(mut self) -> BTreeMap<usize, Vec<String>> {
        for key in KEYS {
            let put = PutRequest { key: (*key).into(), ..Default::default() };
            self.client.kv.put(put).await.unwrap();
        }
        let all = DeleteRangeRequest { key: "\0".into(), range_end: "\0".into(), prev_kv: false };
        let deleted = self.client.kv.delete_range(all).await.unwrap().into_inner();
        let last = self.show.header(deleted.header);
        let last_events: Vec<String> =
            self.watches.iter().map(|watch| last_event_of(watch, &last)).collect();
        let is_complete = |events: &BTreeMap<usize, Vec<String>>| {
            last_events.iter().enumerate().all(|(id, last_event)| {
                let received = events[&id].last().unwrap();
                received.contains("canceled") || received.contains(last_event.as_str())
            })
        };
        self.receive_until(is_complete).await;
        self.events
    }

    async fn receive_until(&mut self, is_complete: impl Fn(&BTreeMap<usize, Vec<String>>) -> bool) {
        while !is_complete(&self.events) {
            let next = self.stream.responses.next();
            let Ok(response) = timeout(TEST_TIMEOUT, next).await else {
                panic!("no more events for {:#?}, after {:#?}", self.watches, self.events);
            };
            let response = response.unwrap();
            let id = usize::try_from(response.watch_id).unwrap();
            self.events.entry(id).or_default().extend(self.show.watch_response(response));
        }
    }
}

/// A substring that identifies the last event that `watch` receives during [`Side::events`], which
/// puts all keys and then deletes them in the revision `last`. The last event is the deletion of
/// the watch's last key, or the put of that key if the watch filters out deletions.
fn last_event_of(watch: &WatchCreateRequest, last: &str) -> String {
    let within = |key: &&&str| match watch.range_end.as_ref() {
        [] => key.as_bytes() == watch.key.as_ref(),
        [0] => key.as_bytes() >= watch.key.as_ref(),
        end => key.as_bytes() >= watch.key.as_ref() && key.as_bytes() < end,
    };
    let Some(key) = KEYS.iter().rfind(within) else {
        // This watch receives no events.
        return "created".to_owned();
    };
    match watch.filters.as_slice() {
        [NO_PUTS, NO_DELETES] => "created".to_owned(),
        [NO_DELETES] => {
            let deletion: usize = last.trim_start_matches('+').parse().unwrap();
            let first_put = deletion - KEYS.len();
            let put = first_put + KEYS.iter().position(|other| other == key).unwrap();
            format!("changed +{put} ")
        }
        _ => format!("delete {key}= created 0 changed {last} "),
    }
}
