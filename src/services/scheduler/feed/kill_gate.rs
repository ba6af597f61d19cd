//! Passes the engine's calls on to the master, and holds kills while their instances drain.

use super::balancers::Balancers;
use super::held_kills::HeldKills;
use crate::core::Effect;
use mesoform_endpoints::{History, Table};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, MissedTickBehavior, interval};

/// How often the time limits of held kills are checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

pub struct KillGate {
    pub effects: mpsc::Receiver<Effect>,
    pub calls: mpsc::Sender<Effect>,
    pub tables: watch::Receiver<Option<History>>,
    pub balancers: watch::Receiver<Balancers>,
}

impl KillGate {
    /// Runs until the engine or the connection to the master ends. Kills that are still held are
    /// dropped: the next leader finds their instances in the records, and drains them again.
    pub async fn run(mut self) -> Option<()> {
        // A new leader repeats the kills of its predecessor, which need the first table.
        self.tables.wait_for(Option::is_some).await.ok()?;
        let mut held = HeldKills::default();
        let mut checks = interval(CHECK_INTERVAL);
        checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let effect = tokio::select! {
                effect = self.effects.recv() => Some(effect?),
                Ok(()) = self.tables.changed(), if !held.is_empty() => None,
                Ok(()) = self.balancers.changed(), if !held.is_empty() => None,
                _ = checks.tick(), if !held.is_empty() => None,
            };
            for call in self.calls_after(effect, &mut held) {
                self.calls.send(call).await.ok()?;
            }
        }
    }

    fn calls_after(&self, effect: Option<Effect>, held: &mut HeldKills) -> Vec<Effect> {
        let tasks = match effect {
            Some(Effect::Kill(task)) => {
                let table = self.table();
                Vec::from_iter(held.hold(task, &table, &self.balancers.borrow(), Instant::now()))
            }
            Some(other) => return vec![other],
            None => held.take_due(&self.table(), &self.balancers.borrow(), Instant::now()),
        };
        tasks.into_iter().map(Effect::Kill).collect()
    }

    fn table(&self) -> Arc<Table> {
        self.tables.borrow().as_ref().map(|history| history.table().clone()).unwrap_or_default()
    }
}
