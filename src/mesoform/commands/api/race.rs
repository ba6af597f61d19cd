//! Staggered attempts, as in "Happy Eyeballs" (RFC 8305).

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use std::time::Duration;

/// Returns the first success, or all errors. Each attempt has a delay: it starts this long after the
/// previous one, or as soon as an attempt fails.
pub async fn race<T, E>(
    attempts: Vec<(Duration, impl Future<Output = Result<T, E>>)>,
) -> Result<T, Vec<E>> {
    let mut waiting = attempts.into_iter().peekable();
    let (mut running, mut errors) = (FuturesUnordered::new(), Vec::new());
    loop {
        running.extend(waiting.next().map(|(_, attempt)| attempt));
        let delay = waiting.peek().map(|(delay, _)| *delay);
        tokio::select! {
            result = running.next() => match result {
                Some(Ok(value)) => return Ok(value),
                Some(Err(error)) => errors.push(error),
                None => return Err(errors),
            },
            () = tokio::time::sleep(delay.unwrap_or_default()), if delay.is_some() => {}
        }
    }
}
