use super::scenario::{Scenario, run_with_seed};
use super::voter::tuning;
use crate::etcd_errors::TOO_MANY_REQUESTS;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use mesoform_checks::{Change, ClientRequest, GrpcChannel, send_request};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const WRITERS: usize = 12;
const WRITES_PER_WRITER: usize = 30;
const VALUE_BYTES: usize = 3000;
/// The largest size of a log entry without its value.
const ENTRY_OVERHEAD: usize = 200;

#[test]
fn log_size_stays_within_its_limit() {
    run_with_seed(1, async |mut scenario: Scenario| {
        scenario.repair_and_start_all().await?;
        let writers = writers(&scenario, async |grpc_channel, writer| {
            for _ in 0..WRITES_PER_WRITER {
                retry(&grpc_channel, writer).await;
            }
        });
        let largest = largest_log(&scenario, writers).await;
        let written_bytes = WRITERS * WRITES_PER_WRITER * VALUE_BYTES;
        println!("{written_bytes} bytes were written; the largest log had {largest} bytes");
        assert!(largest <= max_log_size(), "{largest} of {written_bytes} written bytes");
        Ok(())
    })
    .unwrap();
}

/// The test holds the write lock of each voter's state machine, so that the logs cannot be purged.
/// Each write waits for some seconds, and is then refused.
#[test]
fn writes_are_refused_while_the_log_cannot_be_purged() {
    run_with_seed(2, async |mut scenario: Scenario| {
        scenario.repair_and_start_all().await?;
        let locks = scenario.lock_state_machines().await;
        let refusals = AtomicUsize::new(0);
        let refused_writers = writers(&scenario, async |grpc_channel, writer| {
            let end = Instant::now() + Duration::from_secs(60);
            while Instant::now() < end {
                let refused = send_request(&grpc_channel, &put(writer)).await.unwrap_err();
                if refused.message() == TOO_MANY_REQUESTS {
                    refusals.fetch_add(1, Ordering::Relaxed);
                }
                sleep(Duration::from_millis(1)).await;
            }
        });
        let largest = largest_log(&scenario, refused_writers).await;
        let refusals = refusals.into_inner();
        println!("the largest log had {largest} bytes; {refusals} writes were refused");
        assert!(largest > 2 * tuning().bytes_to_snapshot, "{largest}");
        assert!(largest <= max_log_size(), "{largest}");
        assert!(refusals > WRITERS, "{refusals}");

        drop(locks);
        let retrying_writers =
            writers(&scenario, async |grpc_channel, writer| retry(&grpc_channel, writer).await);
        let _: Vec<()> = retrying_writers.collect().await;
        while scenario.largest_log_size() > tuning().bytes_to_snapshot {
            sleep(Duration::from_millis(1)).await;
        }
        Ok(())
    })
    .unwrap();
}

/// The largest size that a log can reach. A leader accepts no writes of clients while its log is
/// larger than twice the purge threshold. But each client may have one write in progress when the
/// log reaches that limit.
fn max_log_size() -> u64 {
    let in_flight = u64::try_from(WRITERS * (VALUE_BYTES + ENTRY_OVERHEAD)).unwrap();
    2 * tuning().bytes_to_snapshot + in_flight
}

fn writers<'w, F: Future<Output = ()> + 'w>(
    scenario: &Scenario,
    write: impl Fn(GrpcChannel, usize) -> F,
) -> FuturesUnordered<F> {
    let grpc_channel =
        |writer: usize| scenario.grpc_channels[writer % scenario.grpc_channels.len()].clone();
    (0..WRITERS).map(|writer| write(grpc_channel(writer), writer)).collect()
}

/// Waits for `work`, and returns the largest size that any voter's log had during the wait.
async fn largest_log<F: Future<Output = ()>>(
    scenario: &Scenario,
    mut work: FuturesUnordered<F>,
) -> u64 {
    let mut largest = 0;
    loop {
        largest = largest.max(scenario.largest_log_size());
        tokio::select! {
            biased;
            done = work.next() => if done.is_none() { return largest },
            () = sleep(Duration::from_millis(1)) => {}
        }
    }
}

fn put(writer: usize) -> ClientRequest {
    let (key, value) = (format!("k{writer}"), "v".repeat(VALUE_BYTES));
    ClientRequest::Write { guard: None, changes: vec![Change::Put { key, value, lease: 0 }] }
}

/// Repeats a write until it succeeds.
async fn retry(grpc_channel: &GrpcChannel, writer: usize) {
    while send_request(grpc_channel, &put(writer)).await.is_err() {
        sleep(Duration::from_millis(1)).await;
    }
}
