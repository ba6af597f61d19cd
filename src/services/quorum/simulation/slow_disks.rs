//! Slow disks make writes slow, but neither fail them nor prevent an election.

use super::scenario::{Scenario, run_with_seed};
use mesoform_etcd::client::KvClient;
use mesoform_etcd::pb::{PutRequest, RangeRequest};
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Returns the leader.
async fn write_and_read(scenario: &Scenario) -> usize {
    let (term, voters) = (scenario.term(), 0..scenario.grpc_channels.len());
    for index in voters.clone().filter(|index| scenario.is_up(*index)) {
        let mut client = KvClient::new(scenario.grpc_channels[index].clone());
        let (mut reader, key) = (client.clone(), format!("{term}-{index}"));
        let get = RangeRequest { key: key.clone().into(), ..Default::default() };
        let during_the_flush = async {
            sleep(Duration::from_millis(300)).await;
            timeout(Duration::from_secs(1), reader.range(get.clone())).await
        };
        let (put, read) = tokio::join!(
            client.put(PutRequest { key: key.into(), ..Default::default() }),
            during_the_flush
        );
        put.unwrap();
        read.unwrap().unwrap();
        assert_eq!(client.range(get).await.unwrap().get_ref().count, 1);
    }
    assert_eq!(scenario.term(), term);
    voters.into_iter().find(|index| scenario.leads(*index)).unwrap()
}

#[test]
fn slow_disks_keep_their_leader_and_elect_the_next_one() {
    for (seed, millis) in [(1, 2000), (2, 2000), (3, 400), (4, 1100)] {
        let result = run_with_seed(seed, async move |mut scenario| {
            scenario.repair_and_start_all().await?;
            sleep(Duration::from_secs(10)).await;
            scenario.simulation.flush_millis.store(millis, Ordering::Relaxed);
            let leader = write_and_read(&scenario).await;
            scenario.crash(leader);
            sleep(Duration::from_secs(40)).await;
            assert_ne!(write_and_read(&scenario).await, leader);
            Ok(())
        });
        assert_eq!(result, Ok::<_, String>(()), "seed {seed}");
    }
}
