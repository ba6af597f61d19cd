//! Polls the master for its agents, as long as an app has the label `MESOFORM_EVERY_AGENT`. Offers
//! do not list all agents, since an agent without free resources is not offered.

use crate::api::FreeResources;
use crate::core::{Input, View};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep};

const MIN_PAUSE: Duration = Duration::from_secs(1);
/// In a large cluster, the pause is this multiple of the time that a request took.
const PAUSE_FACTOR: u32 = 20;

/// Returns when the engine has stopped.
pub async fn run(
    read: FreeResources,
    mut view: watch::Receiver<Arc<View>>,
    inputs: mpsc::Sender<Input>,
) {
    loop {
        let is_needed =
            |view: &Arc<View>| !view.state.wanted_hosts.is_empty() && view.master.is_some();
        let Ok(Some(master)) = view.wait_for(is_needed).await.map(|view| view.master.clone())
        else {
            return;
        };
        let began = Instant::now();
        let pause = match read(master).await {
            Ok(agents) => {
                let pause = MIN_PAUSE.max(began.elapsed() * PAUSE_FACTOR);
                if inputs.send(Input::Agents(agents)).await.is_err() {
                    return;
                }
                pause
            }
            Err(cause) => {
                tracing::warn!(cause, "the master does not list the agents; trying again");
                MIN_PAUSE
            }
        };
        sleep(pause).await;
    }
}
