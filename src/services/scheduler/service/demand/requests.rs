//! The requests that the balancers report.

use super::{Reporter, every, metrics};
use crate::core::{Demand, Measurement, View};
use crate::feed::{Balancers, EndpointFeed};
use crate::model::{AppId, Metric};
use std::time::Duration;
use tokio::time::Instant;

const INTERVAL: Duration = Duration::from_secs(1);

pub async fn run(reporter: &Reporter, feed: &EndpointFeed) {
    let Some(mut balancers) = feed.balancers().await else { return };
    let mut ticks = every(INTERVAL);
    loop {
        let is_tick = tokio::select! {
            _ = ticks.tick() => true,
            Ok(()) = balancers.changed() => false,
        };
        let demands = demands(&reporter.view(), &balancers.borrow(), is_tick, Instant::now());
        reporter.send(demands).await;
    }
}

/// Between ticks, only the requests for apps without instances cannot wait.
fn demands(
    view: &View,
    balancers: &Balancers,
    is_tick: bool,
    now: Instant,
) -> Vec<(AppId, Demand)> {
    let mut demands = Vec::new();
    for (id, metric) in metrics(view) {
        if !is_tick && view.state.apps.get(id).is_none_or(|app| app.instances > 0) {
            continue;
        }
        let traffic = balancers.traffic(id.as_str(), now);
        demands.extend(traffic.map(|_| (id.clone(), Demand::Requested)));
        let value = match metric {
            Metric::Requests if is_tick => traffic.unwrap_or_default().requests_per_second,
            Metric::Concurrency if is_tick => traffic.unwrap_or_default().open_requests,
            _ => continue,
        };
        let measurement = match balancers.missing_traffic(now) {
            None => Measurement::Complete(value),
            Some(cause) if traffic.is_some() => Measurement::AtLeast(value, cause),
            Some(cause) => Measurement::Failed(cause),
        };
        demands.push((id.clone(), Demand::Measured(measurement)));
    }
    demands
}
