//! Renders the documents (user data) of many hosts on all processors.

use crate::Compressor;
use std::num::NonZero;
use std::panic::resume_unwind;
use std::thread::{available_parallelism, scope};

/// Hosts that a thread renders in one batch, which limits the memory for finished documents.
const HOSTS_PER_THREAD: usize = 64;

/// Calls `work` for all items in parallel, and `on_result` with the results in the order of the items.
///
/// # Errors
/// The first error of `on_result`.
pub fn render_in_parallel<I: Sync, T: Send, E>(
    items: &[I],
    work: impl Fn(&I, &Compressor) -> T + Sync,
    mut on_result: impl FnMut(T) -> Result<(), E>,
) -> Result<(), E> {
    let thread_count = available_parallelism().map_or(1, NonZero::get);
    let work_on_all = |items: &[I]| {
        let compressor = Compressor::default();
        items.iter().map(|item| work(item, &compressor)).collect::<Vec<T>>()
    };
    for batch in items.chunks(thread_count * HOSTS_PER_THREAD) {
        let items_by_thread = batch.chunks(batch.len().div_ceil(thread_count));
        let results: Vec<Vec<T>> = scope(|scope| {
            let threads: Vec<_> =
                items_by_thread.map(|items| scope.spawn(move || work_on_all(items))).collect();
            let joined = threads.into_iter().map(|thread| thread.join());
            joined.map(|result| result.unwrap_or_else(|panic| resume_unwind(panic))).collect()
        });
        results.into_iter().flatten().try_for_each(&mut on_result)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_keep_order_until_first_error() {
        for count in [0, 1, 7, 5000] {
            let (items, mut results): (Vec<usize>, _) = ((0..count).collect(), Vec::new());
            render_in_parallel(
                &items,
                |item, _| item * 2,
                |twice| {
                    results.push(twice);
                    Ok::<_, ()>(())
                },
            )
            .unwrap();
            assert!(
                results.len() == count
                    && results.iter().enumerate().all(|(n, twice)| n * 2 == *twice)
            );
        }
        let mut left = 3;
        let refused = render_in_parallel(
            &[(); 9],
            |(), _| (),
            |()| {
                left -= 1;
                if left == 0 { Err("full") } else { Ok(()) }
            },
        );
        assert_eq!(refused, Err("full"));
    }
}
