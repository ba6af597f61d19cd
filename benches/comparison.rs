use crate::{Provisioners, Sample, SshHosts, Table, Targets, runs, selected};
use mesoform_tests::Rig;
use std::collections::BTreeSet;
use std::time::Duration;

/// A program that exceeds this duration is not measured again with the same number of hosts, unless
/// the environment variable `FULL` is set.
const SLOW_THRESHOLD: Duration = Duration::from_secs(10);

/// Runs the tasks of the playbook `site.yml` on the hosts and returns the duration. The string is
/// the destination folder (the playbook's variable `dir`).
type RunTasks<'a> = Box<dyn Fn(&Targets, &str) -> Duration + 'a>;

/// A program to compare with mesoform.
pub struct Peer<'a> {
    pub name: &'static str,
    pub goal: Goal,
    pub run: RunTasks<'a>,
}

#[derive(Debug, Clone, Copy)]
pub enum Goal {
    /// The peer takes at least this number of times as long as mesoform.
    TimesFaster(f64),
    /// mesoform takes at most this number of times as long as the peer.
    AtMostTimesAsLong(f64),
}

impl Goal {
    pub fn remark(self, mesoform: &Sample, peer: &Sample) -> String {
        match self {
            Self::TimesFaster(goal) => {
                format!("{:.1} times mesoform's time; goal: {goal}", peer.ratio(mesoform))
            }
            Self::AtMostTimesAsLong(goal) => {
                format!("mesoform takes {:.1} times as long; goal: {goal}", mesoform.ratio(peer))
            }
        }
    }
}

/// Compares `mesoform play` with other programs, for several host counts and network latencies.
pub struct Comparison {
    /// Host counts, from the environment variable `HOSTS`.
    counts: Vec<usize>,
    /// Additional round-trip times in milliseconds, from the environment variable `DELAYS`.
    delays: Vec<u64>,
    /// The labels of successive runs with the same destination folder. The first run creates the
    /// folder.
    passes: &'static [&'static str],
}

impl Comparison {
    /// Reads the host counts and delays from the environment.
    pub fn new(passes: &'static [&'static str]) -> Self {
        let counts = selected("HOSTS", vec![1, 5, 20]);
        Self { counts, delays: selected("DELAYS", vec![0, 25]), passes }
    }

    pub fn boot<'a>(&self, rig: &'a Rig) -> SshHosts<'a> {
        let count = self.counts.iter().max().expect("HOSTS must name a number of hosts");
        // `run` always needs the addresses without a delay: it first copies mesoform's binary through them.
        SshHosts::boot(rig, *count, &[&[0], &self.delays[..]].concat())
    }

    /// Measures all selected rows, and prints a table for each number of hosts and delay. `PEERS` selects peers by
    /// name prefix.
    pub fn run(&self, hosts: &SshHosts<'_>, programs: &Provisioners<'_>, mut peers: Vec<Peer<'_>>) {
        let names = selected("PEERS", peers.iter().map(|peer| peer.name.to_owned()).collect());
        let is_named = |peer: &Peer<'_>, name: &String| {
            peer.name.to_lowercase().starts_with(&name.to_lowercase())
        };
        for name in &names {
            assert!(peers.iter().any(|peer| is_named(peer, name)), "PEERS: {name} is unknown");
        }
        peers.retain(|peer| names.iter().any(|name| is_named(peer, name)));
        let all_hosts = hosts.targets(*self.counts.iter().max().unwrap(), 0);
        let took = programs.mesoform(&all_hosts, "/srv/binary").as_secs_f64();
        println!(
            "hosts without mesoform's binary: {}; first run: {took:.2} s",
            all_hosts.addresses.len()
        );
        let mut slow = BTreeSet::new();
        for count in &self.counts {
            for delay in &self.delays {
                println!("\nhosts: {count}, delay: {delay} ms");
                let targets = hosts.targets(*count, *delay);
                self.measure(&targets, *delay, programs, &peers, &mut slow).print();
            }
        }
        if !slow.is_empty() {
            println!(
                "\nPrograms that took more than {} s were measured once. FULL=1 measures all rows.",
                SLOW_THRESHOLD.as_secs()
            );
        }
    }

    fn measure(
        &self,
        targets: &Targets,
        delay: u64,
        programs: &Provisioners<'_>,
        peers: &[Peer<'_>],
        slow: &mut BTreeSet<(&'static str, usize)>,
    ) -> Table {
        let count = targets.addresses.len();
        let mut mesoform_samples = vec![Sample::default(); self.passes.len()];
        let mut peer_samples = vec![mesoform_samples.clone(); peers.len()];
        for run in 0..runs(1) {
            let dir = |program: &str| format!("/srv/{program}-{count}-{delay}-{run}");
            for sample in &mut mesoform_samples {
                sample.add(programs.mesoform(targets, &dir("mesoform")));
            }
            for (number, (peer, samples)) in peers.iter().zip(&mut peer_samples).enumerate() {
                for sample in samples {
                    if slow.contains(&(peer.name, count)) {
                        break;
                    }
                    let took = (peer.run)(targets, &dir(&format!("peer{number}")));
                    sample.add(took);
                    if took > SLOW_THRESHOLD && std::env::var_os("FULL").is_none() {
                        slow.insert((peer.name, count));
                    }
                }
            }
        }
        let mut table = Table::default();
        for (pass, (name, mesoform)) in self.passes.iter().zip(&mesoform_samples).enumerate() {
            table.row(format!("{name}: mesoform"), mesoform, "");
            for (peer, samples) in peers.iter().zip(&peer_samples) {
                let sample = &samples[pass];
                if !sample.is_empty() {
                    let remark = peer.goal.remark(mesoform, sample);
                    table.row(format!("{name}: {}", peer.name), sample, remark);
                }
            }
        }
        table
    }
}
