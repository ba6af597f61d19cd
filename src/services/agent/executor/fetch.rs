//! Fetches a task's files into its sandbox before the task starts.

use super::account::Account;
use super::events::{Event, EventSender};
use super::{Delivery, TaskFile, oom};
use mesoform_fetch::{Fetcher, Item, Limits, Settings};
use mesoform_mesos::CommandUri;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Interval between two progress messages. Each one becomes a status update.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(3);
/// Writing this many bytes counts as progress. The executor's own messages are shorter.
const MIN_WRITTEN_BYTES: u64 = 4096;
/// Maximum size of the cache for files with `"cache": true`, in bytes.
const MAX_CACHE_BYTES: u64 = 10_000_000_000;
/// Memory that the executor itself needs while it unpacks archives, in bytes.
const EXECUTOR_MEMORY: u64 = 24 * 1024 * 1024;

/// The user and group `nobody`.
const NOBODY: (u32, u32) = (65534, 65534);

/// Fetches the files, and reports progress and result.
pub async fn run(task: Arc<TaskFile>, events: EventSender) {
    let dir = mesoform_files::folder_of(&task.sandbox);
    if task.stored_files().next().is_some()
        && let Err(cause) = Delivery::wait(dir, &events).await
    {
        return events.send(Event::Prepared(Err(cause))).await;
    }
    let (sender, mut latest) = watch::channel("fetching files".to_owned());
    let progress = |line| drop(sender.send(line));
    let report = async {
        while next_progress(&mut latest).await {
            let line = latest.borrow_and_update().clone();
            events.send(Event::Progress(line)).await;
            tokio::time::sleep(PROGRESS_INTERVAL).await;
        }
    };
    let fetched = tokio::select! {
        fetched = fetch(&task, &progress) => fetched,
        () = report => Err("fetching ended early".to_owned()),
    };
    let _ = std::fs::remove_dir_all(Delivery::folder(dir));
    events.send(Event::Prepared(fetched)).await;
}

/// Waits for a new message, or until files have grown: copying and unpacking send no messages, and
/// the agent would take a large archive for a stalled launch. False if there will be no more messages.
async fn next_progress(messages: &mut watch::Receiver<String>) -> bool {
    let before = written_bytes();
    loop {
        match tokio::time::timeout(PROGRESS_INTERVAL, messages.changed()).await {
            Ok(changed) => return changed.is_ok(),
            Err(_) if written_bytes().saturating_sub(before) >= MIN_WRITTEN_BYTES => return true,
            Err(_) => {}
        }
    }
}

/// The number of bytes that this process has written, see proc_pid_io(5).
fn written_bytes() -> u64 {
    let counters = std::fs::read_to_string("/proc/self/io").unwrap_or_default();
    let count = counters.lines().find_map(|line| line.strip_prefix("wchar:")?.trim().parse().ok());
    count.unwrap_or(0)
}

async fn fetch(task: &TaskFile, progress: &(dyn Fn(String) + Sync)) -> Result<(), String> {
    let owner = owner(task)?;
    let mut limits = Limits::default();
    if let Some(memory) = oom::limit() {
        limits.memory_bytes = limits.memory_bytes.min(memory.saturating_sub(EXECUTOR_MEMORY));
    }
    let settings = Settings {
        cache: task.fetch_cache.clone(),
        cache_bytes: MAX_CACHE_BYTES,
        stored: Delivery::folder(mesoform_files::folder_of(&task.sandbox)),
        proxies: task.proxies.clone(),
        limits,
    };
    let fetcher = Fetcher::new(settings).map_err(|error| error.to_string())?;
    let items: Vec<Item> = task.uris.iter().map(item).collect();
    let fetched = fetcher.fetch(&items, &task.sandbox, owner, progress).await;
    fetched.map_err(|error| format!("cannot fetch {error}"))
}

/// The user and group that fetch and own the files; `None`: those of the executor. If the user of a container does
/// not exist on the host, `nobody` fetches the files, and the runtime later makes the container's user the owner of
/// the sandbox.
fn owner(task: &TaskFile) -> Result<Option<(u32, u32)>, String> {
    let Some(name) = &task.user else { return Ok(None) };
    match Account::find(name) {
        Ok(account) => Ok(account.map(|account| (account.uid.as_raw(), account.gid.as_raw()))),
        Err(_) if task.container.is_some() => {
            Ok(nix::unistd::geteuid().is_root().then_some(NOBODY))
        }
        Err(cause) => Err(cause),
    }
}

fn item(uri: &CommandUri) -> Item {
    Item {
        uri: uri.value.clone(),
        executable: uri.executable == Some(true),
        extract: uri.extract != Some(false),
        cache: uri.cache == Some(true),
        output_file: uri.output_file.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn writing_files_is_progress() {
        let (_sender, mut messages) = watch::channel(String::new());
        let file = tempfile::NamedTempFile::new().unwrap();
        let write = async { std::fs::write(&file, [0; 8192]).unwrap() };
        let progress = tokio::time::timeout(10 * PROGRESS_INTERVAL, next_progress(&mut messages));
        assert_eq!(tokio::join!(progress, write).0, Ok(true));
    }
}
