use super::{State, defragment};
use crate::blocking::blocking;
use crate::disk_space::Alarms;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

const INTERVAL: Duration = Duration::from_millis(250);
/// Pause after a defragmentation, which may have failed.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);

/// While the disk is nearly full, measures the unused part of the state machine's file. Defragments
/// the file if there is too little space for writes although much of the file is unused. Never
/// returns.
pub async fn defragment_when_full(
    alarms: Alarms,
    state: Arc<State>,
    stop_token: CancellationToken,
) {
    let mut tick = tokio::time::interval(INTERVAL);
    tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut not_before = Instant::now();
    loop {
        tick.tick().await;
        if !alarms.is_disk_low() {
            continue;
        }
        let state_to_measure = state.clone();
        // This updates the measurement that `would_defragmentation_help` uses. An error is ignored
        // here, since other tasks report disk errors.
        let _ = blocking(move || state_to_measure.measure_in_use()).await;
        let helps = alarms.would_defragmentation_help() && !state.is_being_defragmented();
        if helps && Instant::now() >= not_before {
            defragment_state(&alarms, &state, &stop_token).await;
            not_before = Instant::now() + RETRY_INTERVAL;
        }
    }
}

async fn defragment_state(alarms: &Alarms, state: &Arc<State>, stop_token: &CancellationToken) {
    tracing::info!(
        "writes are refused because the disk is full; defragmenting the state to free space"
    );
    if let Err(error) =
        defragment(state.clone(), alarms.headroom_to_defragment(), stop_token.clone()).await
    {
        tracing::warn!(%error, "the state could not be defragmented");
    }
}
