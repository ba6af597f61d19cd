use crate::checked::support::{Cluster, Kind};
use mesoform_checks::{SeededRng, TestRun};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Longest wait for the cluster to recover before the next fault.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(6);

/// The minimum number of client calls in a run. On a slow machine, the run is extended to reach
/// this number.
const MIN_CALLS: u64 = 300;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    Kill,
    KillAll,
    Pause,
    /// Blocks the messages from one member to one other member.
    BlockOneWay,
    /// Blocks all messages from a member.
    BlockOutgoing,
    /// Blocks all messages to a member.
    BlockIncoming,
    /// Disconnects a minority of the members.
    Split,
}

/// Injects faults, one after the other.
pub struct Nemesis {
    rng: SeededRng,
    log: Vec<String>,
}

impl Nemesis {
    pub fn new(rng: SeededRng) -> Self {
        Self { rng, log: Vec::new() }
    }

    /// Injects faults for the duration `length`. Returns their descriptions.
    pub async fn inject_faults(
        mut self,
        cluster: &mut Cluster,
        test_run: &TestRun,
        length: Duration,
    ) -> Vec<String> {
        let end = Instant::now() + length;
        while Instant::now() < end
            || (test_run.done() < MIN_CALLS && Instant::now() < end + length * 2)
        {
            self.await_progress(cluster, test_run).await;
            let fault = self.choose(cluster.kind());
            self.apply_fault(cluster, test_run, fault).await;
        }
        self.log
    }

    /// Waits until requests are answered again, so that the next fault affects a working cluster.
    async fn await_progress(&mut self, cluster: &mut Cluster, test_run: &TestRun) {
        let before = test_run.done();
        let done = || test_run.done() - before;
        let wanted = self.rng.between(20, 300);
        let start = Instant::now();
        let mut recovery_time = None;
        while done() < wanted && start.elapsed() < RECOVERY_TIMEOUT {
            sleep(Duration::from_millis(20)).await;
            cluster.expect_alive();
            if done() > 10 {
                recovery_time.get_or_insert(start.elapsed());
            }
        }
        if let Some(last) = self.log.last_mut() {
            let recovered =
                recovery_time.map_or_else(|| "never".to_owned(), |took| format!("{took:.1?}"));
            last.push_str(&format!(" (recovered after {recovered})"));
        }
    }

    fn choose(&mut self, kind: Kind) -> Fault {
        use Fault::{BlockIncoming, BlockOneWay, BlockOutgoing, Kill, KillAll, Pause, Split};
        match kind {
            Kind::Mesoform => *self.rng.one_of(&[
                Kill,
                Kill,
                KillAll,
                Pause,
                Pause,
                Pause,
                BlockOneWay,
                BlockOneWay,
                BlockOutgoing,
                BlockIncoming,
                Split,
            ]),
            // All etcd members use the same link to a member, so single links cannot be interrupted.
            Kind::Etcd => *self.rng.one_of(&[Kill, Kill, KillAll, Pause, Pause]),
        }
    }

    async fn apply_fault(&mut self, cluster: &mut Cluster, test_run: &TestRun, fault: Fault) {
        let count = cluster.len();
        let leader = cluster.leader().await;
        // Choose the leader as the target of the fault more often than the other members.
        let index = leader.filter(|_| self.rng.percent(60)).unwrap_or(self.rng.index(count));
        let other = (index + 1 + self.rng.index(count - 1)) % count;
        self.log.push(format!("{:.1}s {fault:?} {index}", test_run.elapsed().as_secs_f32()));
        match fault {
            Fault::Kill => {
                cluster.kill(index);
                self.wait(100, 1500).await;
                cluster.start(index);
            }
            Fault::KillAll => {
                (0..count).for_each(|index| cluster.kill(index));
                (0..count).for_each(|index| cluster.start(index));
            }
            Fault::Pause => {
                cluster.pause(index);
                self.wait(300, 2500).await;
                cluster.resume(index);
            }
            Fault::BlockOneWay => cluster.block(index, other),
            Fault::BlockOutgoing => {
                (0..count).filter(|to| *to != index).for_each(|to| cluster.block(index, to))
            }
            Fault::BlockIncoming => {
                (0..count).filter(|to| *to != index).for_each(|to| cluster.block(to, index))
            }
            Fault::Split => {
                let minority: Vec<usize> =
                    (0..count / 2).map(|step| (index + step) % count).collect();
                cluster.split(&minority);
            }
        }
        if matches!(
            fault,
            Fault::BlockOneWay | Fault::BlockOutgoing | Fault::BlockIncoming | Fault::Split
        ) {
            self.wait(300, 2500).await;
            let close_connections = self.rng.percent(50);
            cluster.unblock_all(close_connections);
        }
    }

    /// Waits for a random time between these limits, in milliseconds.
    async fn wait(&mut self, low: u64, high: u64) {
        sleep(self.rng.millis(low, high)).await;
    }
}
