//! Asks the agents to pull the images that a failover would need. Nothing waits for this.

use crate::api::{Agents, LeaderHandle};
use crate::core::Offer;
use futures::{StreamExt as _, stream};
use mesoform_api::agents::{AgentRow, AgentState};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const INTERVAL: Duration = Duration::from_secs(5);
/// An agent may remove an image that nobody has asked for in 15 minutes.
const RENEWAL: Duration = Duration::from_secs(5 * 60);
/// Registries limit the number of pulls.
const RETRY: Duration = Duration::from_secs(30 * 60);
const CONCURRENT_AGENTS: usize = 4;

/// By image: when to ask again.
type Schedule = BTreeMap<String, Instant>;

/// Never returns.
pub async fn keep(agents: &Agents, handle: &LeaderHandle) {
    let mut schedules = BTreeMap::<String, Schedule>::new();
    loop {
        sleep(INTERVAL).await;
        if !handle.view().state.apps.values().any(|app| app.needs_image()) {
            continue;
        }
        let active = agents.all().await.into_iter().filter(|it| it.state == AgentState::Active);
        let active =
            Vec::from_iter(active.map(|it| (schedules.remove(&it.id).unwrap_or_default(), it)));
        let rounds =
            stream::iter(active).map(|(schedule, agent)| ask(agents, handle, agent, schedule));
        schedules = rounds.buffer_unordered(CONCURRENT_AGENTS).collect().await;
    }
}

/// Starts at most one pull that takes long, so that the agent stays free for those of deployments.
async fn ask(
    agents: &Agents,
    handle: &LeaderHandle,
    AgentRow { id, host, attributes, .. }: AgentRow,
    mut schedule: Schedule,
) -> (String, Schedule) {
    let view = handle.view();
    let wanted = view.state.spare_images_for(&Offer { host, attributes, ..Offer::default() });
    schedule.retain(|_, due| *due > Instant::now());
    for image in wanted {
        if schedule.contains_key(image) {
            continue;
        }
        let pause = match agents.keep_spare(&id, image).await {
            Ok(true) => RENEWAL,
            Ok(false) => break,
            Err(cause) => {
                tracing::info!(agent = id, image, cause, "cannot pull an image in advance");
                RETRY
            }
        };
        schedule.insert(image.clone(), Instant::now() + pause);
    }
    (id, schedule)
}
