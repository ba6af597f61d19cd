use crate::consensus::Consensus;
use crate::leader_lookup::{LeaderLookup, Route};
use mesoform_notify::{Notifier, feed_watchdog};
use std::convert::Infallible;
use std::time::Duration;
use tokio::runtime::Handle;

/// Interval between two checks whether the registry can be written.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Pause between two checks whether the quorum (the key-value store) has consensus.
const RETRY_PAUSE: Duration = Duration::from_millis(300);

/// Reports to the service manager: READY when the quorum has consensus, and then which master
/// leads.
pub async fn report<C: Consensus>(consensus: C, mut lookup: LeaderLookup) {
    let notifier = Notifier::default();
    notifier.set_status("waiting for consensus");
    while let Err(cause) = consensus.check_consensus().await {
        notifier.set_status(&format!("waiting for consensus: {cause}"));
        tokio::time::sleep(RETRY_PAUSE).await;
    }
    notifier.ready();
    notifier.set_status(&status_text(&lookup));
    loop {
        let changed = tokio::time::timeout(CHECK_INTERVAL, lookup.changed()).await;
        if matches!(changed, Ok(false)) {
            return;
        }
        notifier.set_status(&status_text(&lookup));
    }
}

/// Feeds the watchdog while the HTTP servers' `runtimes` answer, and the engine of a leader.
pub async fn watch_for_hangs(runtimes: [Handle; 2], lookup: LeaderLookup) -> Infallible {
    let ask_engine = || async {
        if let Route::Local(engine) = lookup.route() {
            let _ = engine.read(|_| ()).await;
        }
    };
    feed_watchdog(&runtimes, ask_engine).await
}

fn status_text(lookup: &LeaderLookup) -> String {
    match lookup.route() {
        Route::Local(engine) => {
            let write_error = engine.write_error().map_or_else(String::new, |cause| {
                format!("; agents cannot be added or removed, since the registry cannot be written: {cause}")
            });
            format!("leading since revision {}{write_error}", engine.fence().revision)
        }
        Route::Remote(leader) => format!("standing by; {} leads", leader.candidate.host),
        Route::NoLeader => "waiting for a leading master".to_owned(),
    }
}
