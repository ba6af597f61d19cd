//! Measures the demand of autoscaled apps while this scheduler leads, and sends it to the core.
//!
//! To add a metric, add it to `model::Metric`, and write a loop that measures the apps with it.

mod cpu;
mod polled;
mod requests;

use crate::core::{Demand, Input, View};
use crate::feed::EndpointFeed;
use crate::model::{AppId, Metric};
use mesoform_gateway::AgentDirectory;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::{Interval, MissedTickBehavior};

#[derive(Clone)]
pub struct DemandSources {
    pub feed: EndpointFeed,
    pub agents: AgentDirectory,
    /// For agents over mutual TLS, and for instances over plain HTTP.
    pub client: reqwest::Client,
}

/// The connection of a source to the core.
struct Reporter {
    view: watch::Receiver<Arc<View>>,
    inputs: mpsc::Sender<Input>,
}

impl DemandSources {
    /// Never returns.
    pub async fn run(self, view: watch::Receiver<Arc<View>>, inputs: mpsc::Sender<Input>) {
        let reporter = Reporter { view, inputs };
        tokio::join!(
            cpu::run(&reporter, &self.agents, &self.client),
            polled::run(&reporter, &self.client),
            requests::run(&reporter, &self.feed),
        );
    }
}

impl Reporter {
    fn view(&self) -> Arc<View> {
        self.view.borrow().clone()
    }

    async fn send(&self, demands: Vec<(AppId, Demand)>) {
        if !demands.is_empty() {
            // This fails only at the end of the leadership.
            let _ = self.inputs.send(Input::Demand(demands)).await;
        }
    }
}

fn metrics(view: &View) -> impl Iterator<Item = (&AppId, &Metric)> {
    view.scaled.iter().filter_map(|(id, scaled)| Some((id, scaled.policy.metric()?)))
}

fn every(period: Duration) -> Interval {
    let mut interval = tokio::time::interval(period);
    interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
    interval
}
