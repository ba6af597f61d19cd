use crate::keys::{election_prefix, prefix_end};
use crate::list::{position_of, range};
use crate::pool::Pool;
use crate::watch::watch;
use crate::{Leader, Position, Result};
use mesoform_etcd::pb::{RangeRequest, SortOrder, SortTarget};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch::{Receiver, Sender};
use tokio::time::sleep;
use tokio_stream::StreamExt;

const RETRY_DELAY: Duration = Duration::from_millis(200);

/// See [`crate::Coordination::observe`].
pub(crate) fn observe(pool: &Arc<Pool>, election: &str) -> Receiver<Option<Leader>> {
    let (sender, receiver) = tokio::sync::watch::channel(None);
    let (pool, prefix) = (pool.clone(), election_prefix(election));
    tokio::spawn(async move {
        tokio::select! {
            () = sender.closed() => {}
            () = follow(&pool, &prefix, &sender) => {}
        }
    });
    receiver
}

/// Reads the leader again whenever a candidate's key changes, and publishes it to `sender`.
async fn follow(pool: &Arc<Pool>, prefix: &str, sender: &Sender<Option<Leader>>) {
    loop {
        match leader(pool, prefix).await {
            Ok((leader, at)) => {
                sender.send_if_modified(|old| {
                    let changed = *old != leader;
                    *old = leader;
                    changed
                });
                watch(pool, prefix, at.next()).next().await;
            }
            Err(error) => {
                tracing::debug!(%error, prefix, "the leader cannot be read");
                sleep(RETRY_DELAY).await;
            }
        }
    }
}

/// The leader, which is the candidate with the lowest create revision; and the position of the read.
async fn leader(pool: &Pool, prefix: &str) -> Result<(Option<Leader>, Position)> {
    let full_prefix = pool.key(prefix);
    let request = RangeRequest {
        range_end: prefix_end(&full_prefix).into(),
        key: full_prefix.into(),
        limit: 1,
        sort_order: SortOrder::Ascend.into(),
        sort_target: SortTarget::Create.into(),
        ..Default::default()
    };
    let answer = range(pool, "observe", request).await?;
    let at = position_of(&answer)?;
    let leader = answer.kvs.into_iter().next();
    let leader = leader.map(|kv| Leader { revision: kv.create_revision, value: kv.value.to_vec() });
    Ok((leader, at))
}
