//! The copy of the keys, and the writes to the quorum.
//!
//! Each transaction ends with a write of one more key, the *head*, and fails if the head has changed
//! since the copy was made. So each decision about `cas` and free room is made on the current keys,
//! and the copy knows where a transaction ends. A read is linearizable if the copy has reached the
//! current head: the quorum answers one small read at a time, however much apps read.

use crate::error::KvError;
use crate::table::{Change, Decision, Index, Item, Selection, Table};
use base64::prelude::{BASE64_STANDARD, Engine};
use futures::StreamExt;
use mesoform_coordination::{CasResult, Coordination, Entry, Op, WatchEvent};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, broadcast, watch};
use tokio::time::{Instant, sleep, timeout};

const PREFIX: &str = "/mesoform/kv/";
const HEAD: &str = "/mesoform/kv/head";
const ITEMS: &str = "/mesoform/kv/items/";
const FORMAT: u32 = 1;
/// Time in which a request must get the current keys, or its turn to write.
const TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// More writers than a cluster has schedulers.
const REMEMBERED_WRITERS: usize = 16;
/// A blocking read that is further behind than this many changes returns early.
const QUEUED_CHANGES: usize = 1024;

#[derive(Debug)]
pub struct Store {
    coordination: Coordination,
    copy: watch::Sender<LocalCopy>,
    /// The keys of each transaction; `None` if any key may have changed.
    changes: broadcast::Sender<Option<Arc<[Arc<str>]>>>,
    /// When the last read of the head began, and its revision. Held during a read.
    last_read: Mutex<Option<(Instant, i64)>>,
    /// Held during a write.
    writer: Mutex<Writer>,
}

#[derive(Debug, Default)]
struct LocalCopy {
    /// `None` until the keys are read. The error is the cause why they are unusable.
    usable: Option<Result<(), String>>,
    table: Table,
    head: Option<Entry>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Head {
    format: u32,
    /// The index of the last deletion; `None` if it is the write of this head.
    deleted_at: Option<Index>,
    /// The last write of each recent writer. A writer finds out from it whether a write with a
    /// lost response has taken place.
    writers: VecDeque<Writer>,
}

/// A process that writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Writer {
    id: u32,
    attempts: u64,
}

#[derive(Debug, Serialize, Deserialize)]
struct StoredItem {
    flags: u64,
    /// In Base64.
    value: String,
}

/// Receives the changes from the time of its creation on.
pub struct Changes(broadcast::Receiver<Option<Arc<[Arc<str>]>>>);

impl Store {
    pub fn new(coordination: Coordination) -> Self {
        Self {
            coordination,
            copy: watch::Sender::default(),
            changes: broadcast::Sender::new(QUEUED_CHANGES),
            last_read: Mutex::default(),
            writer: Mutex::new(Writer { id: rand::random(), attempts: 0 }),
        }
    }

    /// Keeps the copy current until the future is dropped.
    pub async fn follow(&self) -> Infallible {
        loop {
            let (entries, position) = match self.coordination.list(PREFIX).await {
                Ok(listed) => listed,
                Err(error) => {
                    tracing::debug!(%error, "the keys of apps cannot be read; trying again");
                    sleep(RETRY_DELAY).await;
                    continue;
                }
            };
            let mut copy = LocalCopy { usable: Some(Ok(())), ..LocalCopy::default() };
            entries.into_iter().for_each(|entry| copy.apply(WatchEvent::Put(entry)));
            self.copy.send_replace(copy);
            let _ = self.changes.send(None);
            let mut events = self.coordination.watch(PREFIX, position.next());
            let mut transaction = Vec::new();
            while let Some(event) = events.next().await {
                let is_last = match &event {
                    WatchEvent::Put(Entry { key, .. }) | WatchEvent::Delete { key, .. } => {
                        key == HEAD
                    }
                    WatchEvent::Compacted { .. } => break,
                };
                transaction.push(event);
                if is_last {
                    let keys = transaction.iter().filter_map(item_key).map(Arc::from).collect();
                    self.copy.send_modify(|copy| transaction.drain(..).for_each(|e| copy.apply(e)));
                    let _ = self.changes.send(Some(keys));
                }
            }
        }
    }

    pub fn changes(&self) -> Changes {
        Changes(self.changes.subscribe())
    }

    /// Reads the copy, which may be behind the quorum; see [`Self::catch_up`].
    pub async fn read(&self, selection: &Selection) -> Result<(Vec<Item>, Index), KvError> {
        self.wait_for_revision(0).await?;
        Ok(self.copy.borrow().table.read(selection))
    }

    /// Waits until the copy has all changes that ended before this call.
    pub async fn catch_up(&self) -> Result<(), KvError> {
        let called = Instant::now();
        let read_head = async {
            let mut last_read = self.last_read.lock().await;
            if let Some((_, revision)) = last_read.filter(|(began, _)| *began > called) {
                return Ok::<_, KvError>(revision);
            }
            let began = Instant::now();
            let revision = revision_of(self.coordination.get(HEAD).await?.as_ref());
            *last_read = Some((began, revision));
            Ok(revision)
        };
        let revision = timeout(TIMEOUT, read_head).await.map_err(|_| no_answer())??;
        self.wait_for_revision(revision).await
    }

    /// Returns false if the condition `cas` of the change does not hold.
    pub async fn write(&self, change: &Change) -> Result<bool, KvError> {
        let deadline = Instant::now() + TIMEOUT;
        let mut writer = timeout(TIMEOUT, self.writer.lock()).await.map_err(|_| no_answer())?;
        self.catch_up().await?;
        while Instant::now() < deadline {
            let (decision, old_head) = {
                let copy = self.copy.borrow();
                (copy.table.decide(change)?, copy.head.clone())
            };
            if decision != Decision::Write {
                return Ok(decision == Decision::AlreadyDone);
            }
            writer.attempts += 1;
            let head = to_json(&Head::parse(old_head.as_ref())?.followed_by(change, *writer));
            let ops = vec![operation(change)];
            let written = self.coordination.compare_and_swap(HEAD, head, old_head.as_ref(), ops);
            match written.await.map_err(|error| KvError::UnknownOutcome(error.to_string()))? {
                CasResult::Done => return Ok(true),
                CasResult::Conflict(head)
                    if Head::parse(head.as_ref())?.writers.contains(&writer) =>
                {
                    return Ok(true);
                }
                CasResult::Conflict(head) => {
                    self.wait_for_revision(revision_of(head.as_ref())).await?
                }
            }
        }
        Err(KvError::Unavailable("other clients keep writing; try again".into()))
    }

    async fn wait_for_revision(&self, revision: i64) -> Result<(), KvError> {
        let mut copies = self.copy.subscribe();
        let reached = copies
            .wait_for(|copy| copy.usable.is_some() && revision_of(copy.head.as_ref()) >= revision);
        let Ok(Ok(copy)) = timeout(TIMEOUT, reached).await else { return Err(no_answer()) };
        copy.usable.clone().unwrap_or(Ok(())).map_err(KvError::Unavailable)
    }
}

impl Changes {
    /// Waits for a change that may concern `selection`.
    pub async fn wait_for(&mut self, selection: &Selection) {
        while let Ok(Some(keys)) = self.0.recv().await {
            if keys.iter().any(|key| selection.contains(key)) {
                return;
            }
        }
    }
}

impl LocalCopy {
    fn apply(&mut self, event: WatchEvent) {
        let key = item_key(&event).map(Arc::<str>::from);
        match (event, key) {
            (WatchEvent::Put(entry), Some(key)) => match parse_item(key, &entry) {
                Some(item) => self.table.insert(item),
                None => tracing::warn!(key = entry.key, "ignoring an invalid key of an app"),
            },
            (WatchEvent::Delete { .. }, Some(key)) => self.table.remove(&key),
            (WatchEvent::Put(entry), None) if entry.key == HEAD => {
                let head = Head::parse(Some(&entry));
                self.table.deleted_at = head.as_ref().ok().and_then(|h| h.deleted_at).unwrap_or(0);
                self.usable = Some(head.map(drop).map_err(|_| Head::UNREADABLE.to_owned()));
                self.head = Some(entry);
            }
            (WatchEvent::Delete { key, .. }, None) if key == HEAD => self.head = None,
            _ => {}
        }
    }
}

impl Head {
    const UNREADABLE: &str =
        "a later version of mesoform has written the keys; upgrade this host with `mesoform up`";

    /// Resolves `deleted_at`, if there is a head.
    fn parse(entry: Option<&Entry>) -> Result<Self, KvError> {
        let Some(entry) = entry else { return Ok(Self { deleted_at: Some(0), ..Self::default() }) };
        let head = serde_json::from_slice::<Self>(&entry.value).ok().filter(|h| h.format <= FORMAT);
        let head = head.ok_or_else(|| KvError::Unavailable(Self::UNREADABLE.into()))?;
        Ok(Self { deleted_at: head.deleted_at.or(Some(entry.mod_revision.unsigned_abs())), ..head })
    }

    fn followed_by(mut self, change: &Change, writer: Writer) -> Self {
        self.writers.retain(|other| other.id != writer.id);
        self.writers.push_front(writer);
        self.writers.truncate(REMEMBERED_WRITERS);
        let deleted_at = self.deleted_at.filter(|_| matches!(change, Change::Put { .. }));
        Self { format: FORMAT, deleted_at, ..self }
    }
}

fn operation(change: &Change) -> Op {
    match change {
        Change::Put { key, value, flags, .. } => {
            let stored = StoredItem { flags: *flags, value: BASE64_STANDARD.encode(value) };
            Op::put(format!("{ITEMS}{key}"), to_json(&stored))
        }
        Change::Delete { selection: Selection { key, is_prefix }, .. } => match is_prefix {
            true => Op::DeletePrefix { prefix: format!("{ITEMS}{key}") },
            false => Op::delete(format!("{ITEMS}{key}")),
        },
    }
}

fn item_key(event: &WatchEvent) -> Option<&str> {
    match event {
        WatchEvent::Put(Entry { key, .. }) | WatchEvent::Delete { key, .. } => {
            key.strip_prefix(ITEMS)
        }
        WatchEvent::Compacted { .. } => None,
    }
}

fn parse_item(key: Arc<str>, entry: &Entry) -> Option<Item> {
    let StoredItem { flags, value } = serde_json::from_slice(&entry.value).ok()?;
    Some(Item {
        key,
        value: BASE64_STANDARD.decode(value).ok()?.into(),
        flags,
        create_index: entry.create_revision.unsigned_abs(),
        modify_index: entry.mod_revision.unsigned_abs(),
    })
}

fn revision_of(head: Option<&Entry>) -> i64 {
    head.map_or(0, |head| head.mod_revision)
}

fn to_json(record: &impl Serialize) -> String {
    serde_json::to_string(record).unwrap_or_default()
}

fn no_answer() -> KvError {
    KvError::Unavailable("the quorum does not answer; see `mesoform status`".into())
}
