//! Long-running calls: watches, keep-alives, and campaigns or locks that wait for another client.
//! The files in `answers/` give each call a name, to refer to it later.
//!
//! | request | meaning |
//! |---|---|
//! | `begin second lock l` | sends the request `lock l`, and names the call `second` |
//! | `finish second`, `abort second` | waits for the response of the call `second`, or cancels the call |
//! | `watch w create a z` | watches the keys from `a` to `z` on the stream `w` |
//! | `watch w receive 2` | waits for two events on the stream `w` |
//! | `keep k 7` | renews the lease 7 on the stream `k` |
//! | `observe o e` | waits for the next leader of the election `e` on the stream `o` |

use super::parser::{Args, Word};
use super::request::EtcdRequest;
use super::show::Show;
use crate::common::{self, Client, Responses, TEST_TIMEOUT};
use mesoform_etcd::pb::watch_request::RequestUnion;
use mesoform_etcd::pb::*;
use std::collections::{HashMap, VecDeque};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;

#[derive(Default)]
pub struct Streams {
    watches: HashMap<String, Watch>,
    keep_alives: HashMap<String, KeepAlive>,
    observations: HashMap<String, Responses<LeaderResponse>>,
    waiting: HashMap<String, JoinHandle<Vec<String>>>,
}

/// A watch stream, with received responses that were not shown yet.
struct Watch {
    stream: common::Watch,
    received: VecDeque<String>,
}

struct KeepAlive {
    requests: Option<mpsc::Sender<LeaseKeepAliveRequest>>,
    answers: Responses<LeaseKeepAliveResponse>,
}

impl Streams {
    /// Executes a line about a long-running call, and returns the responses. Returns `None` for all other lines.
    pub async fn execute(
        &mut self,
        words: &[Word],
        client: &mut Client,
        show: Show,
    ) -> Option<Vec<String>> {
        let text = |at: usize| match words.get(at) {
            Some(Word::Text { bytes, .. }) => String::from_utf8_lossy(bytes).into_owned(),
            _ => String::new(),
        };
        let name = text(1);
        let rest = words.get(2..).unwrap_or_default();
        Some(match text(0).as_str() {
            "watch" => self.watch(&name, rest, client, show).await,
            "keep" => self.keep(&name, Args::new(rest, show.base), client, show).await,
            "observe" => self.observe(&name, Args::new(rest, show.base), client, show).await,
            "begin" => {
                let (request, mut client) = (EtcdRequest::read(rest, show.base), client.clone());
                let call = tokio::spawn(async move { request.send(&mut client, show).await });
                self.waiting.insert(name, call);
                Vec::new()
            }
            "finish" => {
                let call = self.waiting.remove(&name).expect("this call was not started");
                timeout(TEST_TIMEOUT, call).await.expect("the call does not end").unwrap()
            }
            "abort" => {
                self.waiting.remove(&name).expect("this call was not started").abort();
                Vec::new()
            }
            _ => return None,
        })
    }

    async fn watch(
        &mut self,
        name: &str,
        words: &[Word],
        client: &mut Client,
        show: Show,
    ) -> Vec<String> {
        let args = Args::new(words, show.base);
        if !self.watches.contains_key(name) {
            let watch = Watch { stream: client.open_watch().await, received: VecDeque::new() };
            self.watches.insert(name.to_owned(), watch);
        }
        let watch = self.watches.get_mut(name).unwrap();
        let request = match args.text_at(0).as_str() {
            "create" => RequestUnion::CreateRequest(watch_create_request(&args)),
            "cancel" => {
                RequestUnion::CancelRequest(WatchCancelRequest { watch_id: args.number_at(1) })
            }
            "progress" => RequestUnion::ProgressRequest(WatchProgressRequest {}),
            "receive" => return watch.next_events(args.number_at(1), show).await,
            other => panic!("unknown: {other}"),
        };
        watch.stream.send(request).await;
        if args.has("no-response") {
            return Vec::new();
        }
        watch.next_events(1, show).await
    }

    async fn keep(
        &mut self,
        name: &str,
        args: Args,
        client: &mut Client,
        show: Show,
    ) -> Vec<String> {
        if !self.keep_alives.contains_key(name) {
            let (requests, stream) = mpsc::channel(4);
            let (stream, mut lease) = (ReceiverStream::new(stream), client.lease.clone());
            let answers = Responses::of(async move { lease.lease_keep_alive(stream).await });
            let keep_alive = KeepAlive { requests: Some(requests), answers };
            self.keep_alives.insert(name.to_owned(), keep_alive);
        }
        let keep = self.keep_alives.get_mut(name).unwrap();
        if args.has("end") {
            keep.requests = None;
        } else {
            let request = LeaseKeepAliveRequest { id: args.number_at(0) };
            keep.requests.as_ref().unwrap().send(request).await.unwrap();
        }
        vec![
            keep.answers
                .next()
                .await
                .map_or_else(|end| end, |answer| show.keep_alive_response(answer)),
        ]
    }

    /// The next response to an observer of an election.
    async fn observe(
        &mut self,
        name: &str,
        args: Args,
        client: &mut Client,
        show: Show,
    ) -> Vec<String> {
        if !self.observations.contains_key(name) {
            let request = LeaderRequest { name: args.at(0) };
            let mut election = client.election.clone();
            let stream = Responses::of(async move { election.observe(request).await });
            self.observations.insert(name.to_owned(), stream);
        }
        let stream = self.observations.get_mut(name).unwrap();
        stream.next().await.map_or_else(|end| vec![end], |response| show.leader(response))
    }
}

impl Watch {
    /// Returns this number of events or other responses.
    async fn next_events(&mut self, count: i64, show: Show) -> Vec<String> {
        let mut lines = Vec::new();
        for _ in 0..count {
            while self.received.is_empty() {
                match self.stream.responses.next().await {
                    Ok(response) => self.received.extend(show.watch_response(response)),
                    Err(end) => self.received.push_back(end),
                }
            }
            lines.extend(self.received.pop_front());
        }
        // The order of different watches is random, so sort by their ids.
        lines.sort_by_key(|line| line.split(':').next().and_then(|id| id.parse::<i64>().ok()));
        lines
    }
}

fn watch_create_request(args: &Args) -> WatchCreateRequest {
    let filters = [
        ("no-puts", FilterType::Noput as i32),
        ("no-deletes", FilterType::Nodelete as i32),
        ("invalid-filters", 9),
        ("invalid-filters", -1),
        ("invalid-filters", FilterType::Noput as i32),
    ];
    let filters = filters.iter().filter(|(flag, _)| args.has(flag));
    WatchCreateRequest {
        key: args.at(1),
        range_end: args.at(2),
        start_revision: args.number("rev"),
        progress_notify: args.has("progress"),
        filters: filters.map(|(_, filter)| *filter).collect(),
        prev_kv: args.has("prev"),
        watch_id: args.number("id"),
        fragment: args.has("fragment"),
    }
}
