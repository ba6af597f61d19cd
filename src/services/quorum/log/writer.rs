use super::early_ack::Flushed;
use super::ops::LogOp;
use super::store::{COMMITTED, LOG, META, PURGED, VOTE};
use super::write_times::WriteTimes;
use crate::metrics::Histogram;
use crate::raft::LogId;
use redb::{Database, ReadableTable, Table, WriteTransaction};
use serde::Serialize;
use std::sync::Arc;
use std::sync::mpsc::Receiver;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// How often the id of the last committed entry is written. The id only speeds up the next startup,
/// and each write dirties one more page.
const COMMITTED_HINT_INTERVAL: Duration = Duration::from_millis(500);

type Log<'t> = Table<'t, u64, &'static [u8]>;
type Meta<'t> = Table<'t, &'static str, &'static [u8]>;

/// Executes operations until all senders are dropped. Waiting operations share one flush.
pub fn run(mut log_writer: LogWriter, ops: &Receiver<LogOp>) {
    while let Ok(first) = ops.recv() {
        log_writer.write(std::iter::once(first).chain(ops.try_iter()).collect());
    }
}

/// Writes batches of operations. After an error the writer refuses all later operations, since the
/// content of the disk is then unknown until a restart.
pub struct LogWriter {
    database: Arc<Database>,
    error: Option<String>,
    committed: CommittedHint,
    fsyncs: Arc<Histogram>,
    flushed: watch::Sender<Flushed>,
    pub times: WriteTimes,
}

impl LogWriter {
    pub fn new(
        database: Arc<Database>,
        fsyncs: Arc<Histogram>,
        flushed: watch::Sender<Flushed>,
    ) -> Self {
        Self {
            database,
            error: None,
            committed: CommittedHint::default(),
            fsyncs,
            flushed,
            times: WriteTimes::default(),
        }
    }

    pub fn write(&mut self, batch: Vec<LogOp>) {
        self.committed.update(&batch);
        let result = match &self.error {
            Some(cause) => Err(cause.clone()),
            // The id of the last committed entry alone is not worth a flush: a later batch writes it.
            None if batch.iter().all(|op| op.committed().is_some()) => Ok(()),
            None => {
                self.times.begin();
                let result = write(&self.database, &batch, &mut self.committed, &self.fsyncs);
                self.times.end();
                result
            }
        };
        self.error = result.as_ref().err().cloned();
        // Publish the progress before the callers receive the result, since they may then wait for
        // `flushed`.
        self.publish_flushed(batch.iter().filter_map(LogOp::last_written).max());
        for op in batch {
            op.finish(result.clone());
        }
    }

    fn publish_flushed(&self, last: Option<LogId>) {
        let error = &self.error;
        self.flushed.send_if_modified(|flushed| {
            if error.is_some() {
                flushed.error.clone_from(error);
            } else {
                flushed.upto = flushed.upto.max(last);
            }
            error.is_some() || last.is_some()
        });
    }
}

/// Buffers the id of the last committed entry until it is written.
#[derive(Default)]
struct CommittedHint {
    committed: Option<LogId>,
    last_write_at: Option<Instant>,
}

impl CommittedHint {
    fn update(&mut self, batch: &[LogOp]) {
        self.committed = batch.iter().rev().find_map(LogOp::committed).or(self.committed);
    }

    /// Returns the buffered id if it is time to write it.
    fn take_due(&mut self) -> Option<LogId> {
        if self
            .last_write_at
            .is_some_and(|last_write_at| last_write_at.elapsed() < COMMITTED_HINT_INTERVAL)
        {
            return None;
        }
        self.last_write_at = self.committed.map(|_| Instant::now());
        self.committed.take()
    }
}

fn write(
    database: &Database,
    batch: &[LogOp],
    committed: &mut CommittedHint,
    fsyncs: &Histogram,
) -> Result<(), String> {
    let transaction = database.begin_write().map_err(|e| e.to_string())?;
    write_all(&transaction, batch, committed.take_due()).map_err(|e| e.to_string())?;
    fsyncs.time(|| transaction.commit()).map_err(|e| e.to_string())
}

fn write_all(
    transaction: &WriteTransaction,
    batch: &[LogOp],
    committed: Option<LogId>,
) -> Result<(), redb::Error> {
    let mut log = transaction.open_table(LOG)?;
    batch.iter().try_for_each(|op| write_entries(&mut log, op))?;
    // Opening a table costs time even if nothing is written to it.
    if committed.is_none() && !batch.iter().any(LogOp::writes_meta) {
        return Ok(());
    }
    let mut meta = transaction.open_table(META)?;
    batch.iter().try_for_each(|op| write_meta(&mut meta, op))?;
    committed.map_or(Ok(()), |committed| set(&mut meta, COMMITTED, &committed))
}

fn write_entries(log: &mut Log<'_>, op: &LogOp) -> Result<(), redb::Error> {
    match op {
        LogOp::Append { entries, .. } => {
            for (index, entry) in entries {
                log.insert(index, entry.as_slice())?;
            }
        }
        LogOp::Truncate { from, .. } => log.retain_in(*from.., |_, _| false)?,
        LogOp::Purge { upto, .. } => log.retain_in(..=upto.index, |_, _| false)?,
        LogOp::Vote { .. } | LogOp::Committed(_) => {}
    }
    Ok(())
}

fn write_meta(meta: &mut Meta<'_>, op: &LogOp) -> Result<(), redb::Error> {
    match op {
        LogOp::Vote { vote, .. } => set(meta, VOTE, vote)?,
        // Purges can arrive out of order, so the stored id must only increase.
        LogOp::Purge { upto, .. } if purged(meta)? < Some(*upto) => set(meta, PURGED, upto)?,
        _ => {}
    }
    Ok(())
}

fn purged(meta: &Meta<'_>) -> Result<Option<LogId>, redb::Error> {
    let Some(json) = meta.get(PURGED)? else { return Ok(None) };
    Ok(Some(serde_json::from_slice(json.value()).map_err(std::io::Error::from)?))
}

fn set(meta: &mut Meta<'_>, name: &str, value: &impl Serialize) -> Result<(), redb::Error> {
    let json = serde_json::to_vec(value).map_err(std::io::Error::from)?;
    meta.insert(name, json.as_slice())?;
    Ok(())
}
