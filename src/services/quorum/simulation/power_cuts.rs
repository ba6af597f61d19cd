use super::network::MessageFaults;
use super::rounds::{expect_read, put, retry, sample_step};
use super::scenario::{Scenario, run_with_seed};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::sleep;

/// Cuts the power of all voters right after a write was acknowledged. The first read afterwards
/// must see the write, even if the old leader restarts before the other voters notice its absence.
/// At that time the old leader does not know yet which entries are committed.
#[test]
fn first_read_after_a_power_cut_is_current() {
    run_with_seed(1, async |mut scenario: Scenario| {
        scenario.repair_and_start_all().await?;
        // Delay messages, so that the voters learn at different times what is committed.
        scenario.simulation.network.set_message_faults(MessageFaults {
            lost: 10,
            twice: 0,
            late: 50,
        });
        for round in (0..60).step_by(sample_step(2)) {
            retry(&scenario.grpc_channels[round % scenario.grpc_channels.len()], &put(round)).await;
            (0..scenario.grpc_channels.len()).for_each(|index| scenario.crash(index));
            for index in 0..scenario.grpc_channels.len() {
                scenario.start_voter(index).await;
            }
            let first = &scenario.grpc_channels[(round + 1) % scenario.grpc_channels.len()];
            expect_read(first, round).await?;
        }
        Ok(())
    })
    .unwrap();
}

/// Cuts a voter's power in one of the flushes while it installs a snapshot, purges its log and
/// appends further entries. The voter must start again, whichever flush was interrupted.
#[test]
fn power_cut_in_any_flush_of_a_snapshot_is_safe() {
    let run_with_cut_after = |flushes| {
        run_with_seed(7, async move |mut scenario: Scenario| {
            scenario.repair_and_start_all().await?;
            scenario.crash(0);
            for round in 0..120 {
                retry(&scenario.grpc_channels[1], &put(round)).await;
            }
            scenario.start_voter(0).await;
            scenario.cut_power_after(0, flushes);
            for round in 120..160 {
                retry(&scenario.grpc_channels[1 + round % 2], &put(round)).await;
            }
            sleep(Duration::from_secs(5)).await;
            let was_cut = !scenario.is_up(0);
            scenario.repair_and_start_all().await?;
            expect_read(&scenario.grpc_channels[0], 159).await?;
            Ok(was_cut)
        })
        .map_err(|failure| format!("cut in flush {flushes}: {failure}"))
    };
    let cuts: Vec<bool> =
        (0..16).step_by(sample_step(3)).map(|n| run_with_cut_after(n).unwrap()).collect();
    assert!(cuts.iter().all(|was_cut| *was_cut), "{cuts:?}");
}

/// Cuts a voter's power, possibly the leader's, in one of the flushes while another voter, whose
/// data was deleted, joins again. In the end there must be as many voters as before: an unfinished
/// change of members would leave a dead voter among them.
#[test]
fn power_cut_in_any_flush_of_a_member_change_is_safe() {
    let mut cuts = 0;
    for (index, flushes) in (1..3).flat_map(|index| (0..8).map(move |flushes| (index, flushes))) {
        let report = run_with_seed(11, async move |mut scenario: Scenario| {
            scenario.repair_and_start_all().await?;
            retry(&scenario.grpc_channels[0], &put(1)).await;
            scenario.await_voters().await?;
            scenario.cut_power_after(index, flushes);
            scenario.wipe_and_restart(0).await;
            sleep(Duration::from_secs(5)).await;
            let was_cut = !scenario.is_up(index);
            scenario.repair_and_start_all().await?;
            scenario.await_voters().await?;
            expect_read(&scenario.grpc_channels[0], 1).await?;
            Ok(was_cut)
        });
        let was_cut =
            report.map_err(|failure| format!("voter {index}, cut in flush {flushes}: {failure}"));
        cuts += u32::from(was_cut.unwrap());
    }
    assert!(cuts >= 10, "{cuts} voters lost their power");
}

/// Cuts a voter's power in one of the flushes during and after a defragmentation. The voter must
/// start again, whichever flush was interrupted, and whether or not the new file has replaced the
/// old one.
#[test]
fn power_cut_in_any_flush_of_a_defragmentation_is_safe() {
    let run_with_cut_after = |seed, flushes| {
        run_with_seed(seed, async move |mut scenario: Scenario| {
            scenario.repair_and_start_all().await?;
            for round in 0..10 {
                retry(&scenario.grpc_channels[1], &put(round)).await;
            }
            scenario.defragment(0);
            scenario.cut_power_after(0, flushes);
            for round in 10..80 {
                retry(&scenario.grpc_channels[1 + round % 2], &put(round)).await;
            }
            let was_cut = !scenario.is_up(0);
            scenario.repair_and_start_all().await?;
            expect_read(&scenario.grpc_channels[0], 79).await?;
            Ok((was_cut, scenario.simulation.total_and_undone_renames()))
        })
        .map_err(|failure| format!("seed {seed}, cut in flush {flushes}: {failure}"))
    };
    // Each pair is the number of renames, and the number of renames that the power cut has undone.
    // The power cut comes before the new file is renamed (0, 0), after the rename is durable (1,
    // 0), or in between, where it undoes the rename (1, 1). The last case needs a flush of another
    // file at that moment, which happens only with some seeds.
    let all = BTreeSet::from([(0, 0), (1, 0), (1, 1)]);
    let mut seen = BTreeSet::new();
    for seed in 13..33 {
        let flush_step = 4 * sample_step(2);
        let mut cuts: Vec<_> = (0..100)
            .step_by(flush_step)
            .map(|flushes| run_with_cut_after(seed, flushes).unwrap())
            .collect();
        let first_after_rename = cuts.iter().position(|(_, renames)| *renames != (0, 0)).unwrap();
        // Also cut the power in the flushes that were skipped between the last cut before the
        // rename and the first cut after the rename.
        let skipped_flushes =
            (0..100).skip((first_after_rename - 1) * flush_step + 1).take(flush_step - 1);
        cuts.extend(skipped_flushes.map(|flushes| run_with_cut_after(seed, flushes).unwrap()));
        assert!(cuts.iter().all(|(was_cut, _)| *was_cut), "seed {seed}: {cuts:?}");
        seen.extend(cuts.into_iter().map(|(_, renames)| renames));
        println!("seed {seed}: {seen:?}");
        if seen == all {
            return;
        }
    }
    panic!("{seen:?} is not {all:?}");
}
