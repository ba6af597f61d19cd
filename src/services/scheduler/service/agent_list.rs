//! Polls the master for its agents: for apps with the label `MESOFORM_EVERY_AGENT`, and for the
//! addresses of instances. Offers do not suffice, since an agent without free resources is not offered.

use crate::api::FreeResources;
use crate::core::{Input, View};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, timeout};

const MIN_PAUSE: Duration = Duration::from_secs(1);
/// In a large cluster, the pause is this multiple of the time that a request took.
const PAUSE_FACTOR: u32 = 20;
/// The further pause while only addresses are needed, which rarely change.
const IDLE_PAUSE_PER_AGENT: Duration = Duration::from_millis(20);

/// Returns when the engine has stopped.
pub async fn run(
    read: FreeResources,
    mut view: watch::Receiver<Arc<View>>,
    inputs: mpsc::Sender<Input>,
) {
    let is_urgent = |view: &Arc<View>| !view.state.wanted_hosts.is_empty();
    loop {
        let is_needed = |view: &Arc<View>| {
            (is_urgent(view) || !view.state.instances.is_empty()) && view.master.is_some()
        };
        let Ok(Some(master)) = view.wait_for(is_needed).await.map(|view| view.master.clone())
        else {
            return;
        };
        let began = Instant::now();
        let (took, count) = match read(master).await {
            Ok(agents) => {
                let size = (began.elapsed(), agents.len() as u32);
                if inputs.send(Input::Agents(agents)).await.is_err() {
                    return;
                }
                size
            }
            Err(cause) => {
                tracing::warn!(cause, "the master does not list the agents; trying again");
                (Duration::ZERO, 0)
            }
        };
        sleep(MIN_PAUSE.max(took * PAUSE_FACTOR)).await;
        let idle_pause = MIN_PAUSE.max(IDLE_PAUSE_PER_AGENT * count);
        let _ = timeout(idle_pause, view.wait_for(is_urgent)).await;
    }
}
