//! Helpers for tests that run in rounds: each round writes its number to the same key, and a read
//! checks the number.

use mesoform_checks::{Change, ClientRequest, ClientResponse, GrpcChannel, Keys, send_request};
use std::time::Duration;
use tokio::time::sleep;

/// Whether `MESOFORM_LONG` is set to a value other than 0. Tests then run all their cases, and run
/// random seeds for longer.
pub fn is_long() -> bool {
    std::env::var_os("MESOFORM_LONG").is_some_and(|long| long != "0")
}

/// The step size for a loop over similar cases, so that the loop tries one in `every` cases, or all
/// cases if [`is_long`].
pub fn sample_step(every: usize) -> usize {
    if is_long() { 1 } else { every }
}

pub fn put(round: usize) -> ClientRequest {
    let change = Change::Put { key: "k".into(), value: round.to_string(), lease: 0 };
    ClientRequest::Write { guard: None, changes: vec![change] }
}

/// Checks that a read returns the value of this round.
pub async fn expect_read(grpc_channel: &GrpcChannel, round: usize) -> Result<(), String> {
    let read =
        ClientRequest::Read { keys: Keys::One("k".into()), serializable: false, revision: 0 };
    let found = retry(grpc_channel, &read).await.found().first().cloned();
    let value = found.map(|found| found.value);
    if value.as_deref() == Some(round.to_string().as_str()) {
        return Ok(());
    }
    Err(format!("{value:?} was read after {round} was written"))
}

/// Repeats a request until it succeeds. The request may be applied twice.
pub async fn retry(grpc_channel: &GrpcChannel, request: &ClientRequest) -> ClientResponse {
    loop {
        if let Ok(answer) = send_request(grpc_channel, request).await {
            return answer;
        }
        sleep(Duration::from_millis(1)).await;
    }
}
