use super::context::Simulation;
use crate::log::{LogOp, LogWriter};
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::sleep;

/// Executes a log's operations with random delays. Operations that arrive meanwhile are written together, like
/// with a real disk.
pub async fn write(mut log_writer: LogWriter, mut ops: UnboundedReceiver<LogOp>) {
    while let Some(first) = ops.recv().await {
        if let Some(simulation) = Simulation::current() {
            sleep(simulation.millis(0, 4)).await;
        }
        let mut batch = vec![first];
        while let Ok(op) = ops.try_recv() {
            batch.push(op);
        }
        let millis = Simulation::current().map_or(0, |it| it.flush_millis.load(Ordering::Relaxed));
        if millis > 0 && batch.iter().any(|op| op.committed().is_none()) {
            log_writer.times.begin();
            sleep(Duration::from_millis(millis)).await;
        }
        log_writer.write(batch);
    }
}
