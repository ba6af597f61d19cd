//! Answers the core's surveys of unused resources, which preemption needs.

use crate::api::FreeResources;
use crate::core::{Input, View};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep};

/// The pause after a survey is this multiple of the time that it took, which limits the load on the
/// master of a large cluster.
const PAUSE_FACTOR: u32 = 4;
const MAX_PAUSE: Duration = Duration::from_secs(2);

/// Returns when the engine has stopped.
pub async fn run(
    read: FreeResources,
    mut view: watch::Receiver<Arc<View>>,
    inputs: mpsc::Sender<Input>,
) -> Option<()> {
    let mut answered = None;
    loop {
        let is_open = |view: &Arc<View>| view.survey.is_some() && view.survey != answered;
        let master;
        (answered, master) =
            view.wait_for(is_open).await.map(|view| (view.survey, view.master.clone())).ok()?;
        let began = Instant::now();
        let warn = |cause: &String| tracing::warn!(cause, "preemption waits for the master");
        let unused = match master {
            Some(master) => read(master).await.inspect_err(warn).ok(),
            None => None,
        };
        inputs.send(Input::UnusedResources(unused)).await.ok()?;
        sleep(MAX_PAUSE.min(began.elapsed() * PAUSE_FACTOR)).await;
    }
}
