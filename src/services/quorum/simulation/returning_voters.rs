//! A follower that returns does not replace a working leader.

use super::scenario::{Scenario, run_with_seed};
use std::time::Duration;
use tokio::time::sleep;

/// Many election timeouts.
const ABSENCE: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy)]
enum Fault {
    CutOffFromAll,
    CutOffFromLeader,
    /// The voter restarts, and the leader's messages arrive only later.
    Restart,
}

async fn expect_no_election(mut scenario: Scenario, fault: Fault) -> Result<(), String> {
    scenario.repair_and_start_all().await?;
    sleep(ABSENCE).await;
    let count = scenario.grpc_channels.len();
    let leader = (0..count).find(|index| scenario.leads(*index)).ok_or("no voter leads")?;
    let (follower, term) = ((leader + 1) % count, scenario.term());
    let cut_off = match fault {
        Fault::CutOffFromAll => (0..count).collect(),
        Fault::CutOffFromLeader | Fault::Restart => vec![leader],
    };
    for other in cut_off {
        scenario.simulation.network.block(follower, other);
        scenario.simulation.network.block(other, follower);
    }
    if matches!(fault, Fault::Restart) {
        scenario.crash(follower);
        scenario.start_voter(follower).await;
    }
    sleep(ABSENCE).await;
    scenario.repair_and_start_all().await?;
    sleep(ABSENCE).await;
    match scenario.term() == term && scenario.leads(leader) {
        true => Ok(()),
        false => Err(format!("the term has changed from {term} to {}", scenario.term())),
    }
}

#[test]
fn returning_follower_causes_no_election() {
    for fault in [Fault::CutOffFromAll, Fault::CutOffFromLeader, Fault::Restart] {
        for seed in 1..=2 {
            let result = run_with_seed(seed, async move |scenario| {
                expect_no_election(scenario, fault).await
            });
            assert_eq!(result, Ok(()), "{fault:?}, seed {seed}");
        }
    }
}
