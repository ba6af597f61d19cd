use mesoform_checks::{ELECTION, FENCED_KEY, SeededRng, TestRun};
use mesoform_coordination::{Coordination, Leadership, Op, WriteError};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

const TTL: Duration = Duration::from_secs(3);

/// Repeatedly becomes the leader of an election, and writes with its fencing token.
pub async fn candidate(
    test_run: Arc<TestRun>,
    coordination: Coordination,
    mut rng: SeededRng,
    index: usize,
) {
    while !test_run.stop.is_cancelled() {
        let name = format!("c{index}").into_bytes();
        let campaign_result = tokio::select! {
            result = coordination.campaign(ELECTION, name, TTL) => result,
            () = test_run.stop.cancelled() => return,
        };
        let leadership = campaign_result.expect("the campaign was refused");
        lead(&test_run, &leadership, &mut rng).await;
        if rng.percent(50) {
            leadership.resign().await;
        }
    }
}

async fn lead(test_run: &TestRun, leadership: &Leadership, rng: &mut SeededRng) {
    for _ in 0..rng.between(5, 60) {
        if test_run.stop.is_cancelled() {
            return;
        }
        let value = format!("{}:{}", leadership.revision(), test_run.unique_number());
        match leadership.write(vec![Op::put(FENCED_KEY, value)]).await {
            Err(WriteError::Deposed) => return,
            Ok(_) | Err(_) => sleep(rng.millis(10, 60)).await,
        }
    }
}
