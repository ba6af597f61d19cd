//! Prints the journals of a service on all of its hosts.

use super::connect;
use crate::journal::{JournalReader, LogEntry, LogQuery, ReorderBuffer};
use crate::run::{HostRun, Run, RunError};
use crate::{RunEvent, RunObserver, clock};
use async_recursion::async_recursion as boxed;
use futures::StreamExt as _;
use mesoform_transport::{Auth, Connection, TransportError};
use std::collections::{BTreeMap, VecDeque};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;

const RECONNECT_INTERVAL: Duration = Duration::from_secs(3);
const QUEUE_LENGTH: usize = 1024;

/// Receives each entry, and ends the command with `Break`.
type Printer<'a> = &'a mut dyn FnMut(&LogEntry) -> ControlFlow<()>;

/// Passes the entries to `print` in the order of time.
///
/// # Errors
/// No host runs the service, or a host has failed. The entries of the others were printed.
#[boxed(?Send)]
pub async fn logs<'a>(
    run: &'a mut Run,
    query: &LogQuery,
    print: Printer<'a>,
) -> Result<(), RunError> {
    run.hosts.retain(|host| query.services.iter().any(|service| host.spec.runs(*service)));
    if run.hosts.is_empty() {
        let message =
            "no selected host runs this service; `mesoform status` lists the services of each host";
        return Err(RunError::Refused(message.to_owned()));
    }
    connect::inspect(run).await;
    let mut readers = start_readers(run, query).await;
    if print_existing(run, &mut readers, query, print).await.is_continue() && query.follow {
        let (sender, receiver) = mpsc::channel(QUEUE_LENGTH);
        let hosts = run.hosts.iter_mut().zip(readers).filter(|(host, _)| host.failure.is_none());
        let hosts = hosts.map(|(host, reader)| {
            follow(host, query, reader.and_then(|it| it.cursor), &sender, &run.observer)
        });
        tokio::select! {
            _ = futures::future::join_all(hosts) => {}
            _ = print_new(receiver, print) => {}
        }
    }
    run.check_hosts()
}

/// One for each host of the run.
async fn start_readers(run: &mut Run, query: &LogQuery) -> Vec<Option<JournalReader>> {
    let observer = &*run.observer;
    let starts = run.hosts.iter_mut().map(|host| async move {
        let connection = host.connection.clone().filter(|_| host.failure.is_none())?;
        if let Some(offset) = clock::offset(&connection).await {
            notify(
                observer,
                host,
                &format!("{}, and so are the times of its lines", clock::describe(offset)),
            );
        }
        if host.facts.cluster.is_none() {
            notify(observer, host, crate::health::NOT_INSTALLED);
        }
        JournalReader::existing(&connection, query)
            .await
            .map_err(|error| host.fail(error, observer))
            .ok()
    });
    futures::stream::iter(starts).buffered(run.options.forks).collect().await
}

/// Merges the journals while it reads them, so it holds one entry of each host, and the tail.
async fn print_existing(
    run: &mut Run,
    readers: &mut [Option<JournalReader>],
    query: &LogQuery,
    print: Printer<'_>,
) -> ControlFlow<()> {
    let (mut next_entries, mut tail) = (BTreeMap::new(), VecDeque::new());
    let mut to_read = 0..readers.len();
    loop {
        for index in to_read {
            let Some(reader) = &mut readers[index] else { continue };
            match reader.next().await {
                Ok(entry) => next_entries.extend(entry.map(|entry| ((entry.time, index), entry))),
                Err(error) => run.hosts[index].fail(error, &*run.observer),
            }
        }
        let Some(((time, index), entry)) = next_entries.pop_first() else {
            return tail.iter().try_for_each(print);
        };
        to_read = index..index + 1;
        match query.tail {
            _ if !query.includes(time) => {}
            None => print(&entry)?,
            Some(lines) => {
                tail.push_back(entry);
                tail.drain(..tail.len().saturating_sub(lines));
            }
        }
    }
}

/// Sends the new entries of a host, also after it has rebooted. Returns when the host has failed.
async fn follow(
    host: &mut HostRun,
    query: &LogQuery,
    mut cursor: Option<String>,
    sender: &mpsc::Sender<LogEntry>,
    observer: &Arc<dyn RunObserver>,
) {
    loop {
        let forward = async {
            let mut reader =
                JournalReader::following(host.connection()?, query, cursor.clone()).await?;
            while let Some(entry) = reader.next().await? {
                cursor.clone_from(&reader.cursor);
                // The receiver lives for as long as this function runs.
                drop(sender.send(entry).await);
            }
            Ok::<_, RunError>(())
        };
        // A shutdown may end `journalctl` before the connection, so every end is treated alike.
        let cause = forward.await.map_or_else(
            |error| error.without_host(&host.spec.name).to_string(),
            |()| "journalctl has ended".to_owned(),
        );
        let cause = cause.split("; ").next().unwrap_or_default();
        notify(&**observer, host, &format!("{cause}; connecting again"));
        if let Err(error) = reconnect(host).await {
            return host.fail(error.into(), &**observer);
        }
    }
}

/// Waits until the host answers. Repeats no failed login, since hosts lock accounts for that.
async fn reconnect(host: &mut HostRun) -> Result<(), TransportError> {
    let target = host.spec.connection.clone().resolve().await?;
    loop {
        tokio::time::sleep(RECONNECT_INTERVAL).await;
        match Connection::open(&target, &Auth::from_environment()).await {
            Err(
                TransportError::Unreachable { .. }
                | TransportError::Lost { .. }
                | TransportError::UserRefused { .. },
            ) => {}
            result => {
                let connection = host.connection.insert(Arc::new(result?));
                return connection.exec_as_root("true", b"").await.map(drop);
            }
        }
    }
}

async fn print_new(mut receiver: mpsc::Receiver<LogEntry>, print: Printer<'_>) -> ControlFlow<()> {
    let mut buffer = ReorderBuffer::default();
    loop {
        let deadline = buffer.next_deadline();
        tokio::select! {
            Some(entry) = receiver.recv() => buffer.add(entry, Instant::now()),
            () = tokio::time::sleep_until(deadline.unwrap_or_else(Instant::now).into()), if deadline.is_some() => {}
            else => return ControlFlow::Continue(()),
        }
        while let Some(entry) = buffer.take_due(Instant::now()) {
            print(&entry)?;
        }
    }
}

fn notify(observer: &dyn RunObserver, host: &HostRun, text: &str) {
    observer.on_event(RunEvent::Notice { message: format!("{}: {text}", host.spec.name) });
}
