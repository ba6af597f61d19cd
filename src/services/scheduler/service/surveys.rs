//! Answers the core's questions to the master: surveys of unused resources, and lists of tasks.

use super::master_views::Reader;
use crate::api::Agents;
use crate::core::{Input, Offer, View};
use futures::{StreamExt as _, stream};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep};

/// The pause after a survey is this multiple of the time that it took, which limits the load on the
/// master of a large cluster.
const PAUSE_FACTOR: u32 = 4;
const MAX_PAUSE: Duration = Duration::from_secs(2);
const MAX_CONCURRENT_PINGS: usize = 64;

/// Adds to each result of `read` which of [`View::engines_to_ask`] do not answer.
pub fn with_engines(
    read: Reader<Vec<Offer>>,
    agents: Agents,
    view: watch::Receiver<Arc<View>>,
) -> Reader<Vec<Offer>> {
    Arc::new(move |master| {
        let (read, agents) = (read.clone(), agents.clone());
        let asked = Vec::from_iter(view.borrow().engines_to_ask.iter().cloned());
        Box::pin(async move {
            let pings = stream::iter(asked).map(|id| {
                let agents = agents.clone();
                async move { agents.is_engine_silent(&id).await.then_some(id) }
            });
            let silent: Vec<_> = pings.buffer_unordered(MAX_CONCURRENT_PINGS).collect().await;
            let silent = BTreeSet::from_iter(silent.into_iter().flatten());
            let mut offers = read(master).await?;
            for offer in &mut offers {
                offer.is_engine_silent = silent.contains(&offer.agent_id);
            }
            Ok(offers)
        })
    })
}

/// `open` gives the number of the question that waits for an `answer`. Returns when the engine has stopped.
pub async fn run<T>(
    read: Reader<T>,
    open: fn(&View) -> Option<u64>,
    answer: fn(Option<T>) -> Input,
    mut view: watch::Receiver<Arc<View>>,
    inputs: mpsc::Sender<Input>,
) -> Option<()> {
    let mut answered = None;
    loop {
        let is_open = |view: &Arc<View>| open(view).is_some() && open(view) != answered;
        let master;
        (answered, master) =
            view.wait_for(is_open).await.map(|view| (open(&view), view.master.clone())).ok()?;
        let began = Instant::now();
        let warn = |cause: &String| tracing::warn!(cause, "the master does not list its agents");
        let result = match master {
            Some(master) => read(master).await.inspect_err(warn).ok(),
            None => None,
        };
        inputs.send(answer(result)).await.ok()?;
        sleep(MAX_PAUSE.min(began.elapsed() * PAUSE_FACTOR)).await;
    }
}
