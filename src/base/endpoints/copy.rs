//! The copy of the table on disk, which a service uses until a scheduler answers.

use crate::Table;
use crate::changes::Changes;
use mesoform_mesos::parse_stored;
use serde::{Deserialize, Serialize};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

const FILE: &str = "endpoints.json";
/// A version that does not know the format starts without the copy, so a new format does not
/// prevent a downgrade.
const FORMAT: u32 = 1;
/// The shortest time between two writes.
const PAUSE: Duration = Duration::from_secs(1);
/// The time until a failed write is repeated.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

#[derive(Serialize, Deserialize)]
struct Stored {
    format: u32,
    table: Changes,
}

/// Reads the copy in `folder`. Logs why it cannot be used.
pub(crate) fn load(folder: &Path) -> Option<Table> {
    let path = folder.join(FILE);
    let stored = match std::fs::read(&path) {
        Ok(json) => parse_stored::<Stored>(&json, FORMAT).map_err(|error| error.to_string()),
        Err(error) if error.kind() == ErrorKind::NotFound => return None,
        Err(error) => Err(format!("cannot be read: {error}")),
    };
    let ignore = |cause: &String| tracing::warn!("ignoring {}, which {cause}", path.display());
    let mut table = Table::default();
    stored.inspect_err(ignore).ok()?.table.apply_to(&mut table);
    Some(table)
}

pub(crate) fn save(folder: &Path, table: &Table) -> io::Result<()> {
    let json = serde_json::to_vec(&Stored { format: FORMAT, table: Changes::snapshot(table) })?;
    mesoform_files::write_durable(&folder.join(FILE), &json, 0o600)
}

/// Writes each new table until `shutdown`. Passes the reason for a failed write to `on_result`.
pub(crate) async fn keep_current(
    folder: PathBuf,
    mut tables: watch::Receiver<Option<Arc<Table>>>,
    on_result: impl Fn(Option<String>),
    shutdown: CancellationToken,
) {
    let mut saved = tables.borrow_and_update().clone();
    loop {
        tokio::select! {
            biased;
            changed = tables.changed() => if changed.is_err() { return },
            () = shutdown.cancelled() => return,
        }
        let Some(table) = tables.borrow_and_update().clone() else { continue };
        if saved.as_ref().is_some_and(|saved| Changes::between(saved, &table).count() == 0) {
            continue;
        }
        let (to, copy) = (folder.clone(), table.clone());
        let written = tokio::task::spawn_blocking(move || save(&to, &copy)).await;
        let error = written.unwrap_or_else(|error| Err(error.into())).err();
        match error {
            None => saved = Some(table),
            Some(_) if shutdown.is_cancelled() => return,
            Some(_) => tables.mark_changed(),
        }
        let pause = if error.is_some() { RETRY_PAUSE } else { PAUSE };
        on_result(error.map(|error| format!("{}: {error}", folder.join(FILE).display())));
        shutdown.run_until_cancelled(tokio::time::sleep(pause)).await;
    }
}
