//! A history of an autoscaling group. Its text is one line, such as `join 1; drain 1; replace 1; revoke`.

use crate::words::JoinKind;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt as _, SeedableRng};
use std::collections::VecDeque;
use std::fmt;

pub const MACHINE_COUNT: usize = 3;

/// What can happen to a machine that has joined. A seed has each of these, on a random machine.
const MACHINE_EPISODES: &[&[JoinKind]] = {
    use JoinKind::*;
    &[
        &[Drain, Reboot, Replace],
        &[Drain, Delete],
        &[Delete, HalfJoin, Replace],
        &[Replace],
        &[Expel, Delete],
        &[LateExpel, Delete],
        &[ExpelOff, Delete],
        &[LoseVolume],
    ]
};
/// The same for the cluster. The steps of machines come in between.
const CLUSTER_EPISODES: &[&[JoinKind]] = {
    use JoinKind::*;
    &[
        &[Backup, Revoke, Restore],
        &[Backup, NewToken, Restore],
        &[Backup, Revoke, DataLoss],
        &[Play],
        &[Upgrade],
        &[Stranger],
    ]
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JoinHistory(pub Vec<Step>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Step {
    pub kind: JoinKind,
    /// From 1.
    pub machine: Option<usize>,
}

impl JoinKind {
    fn has_machine(self) -> bool {
        use JoinKind::*;
        matches!(
            self,
            Join | HalfJoin
                | Drain
                | Reboot
                | Delete
                | Replace
                | Expel
                | LateExpel
                | ExpelOff
                | LoseVolume
        )
    }
}

impl JoinHistory {
    pub fn parse(text: &str) -> Result<Self, String> {
        let step = |text: &str| Step::parse(text).ok_or(format!("{:?} is no step", text.trim()));
        let history = Self(text.split(';').map(step).collect::<Result<_, _>>()?);
        match history.first_impossible_step() {
            Some(step) => Err(format!("`{step}` cannot follow the steps before it")),
            None => Ok(history),
        }
    }

    fn first_impossible_step(&self) -> Option<Step> {
        use JoinKind::*;
        // The step with which each machine was created, drained or expelled.
        let (mut machines, mut has_backup) = ([None; MACHINE_COUNT + 1], false);
        self.0.iter().copied().find(|step| {
            let machine = &mut machines[step.machine.unwrap_or(0)];
            let is_possible = match step.kind {
                Join | HalfJoin => machine.is_none(),
                Delete | Replace => machine.is_some(),
                Drain | Reboot | Expel | LateExpel | ExpelOff => {
                    matches!(machine, Some(Join | Replace | Drain))
                }
                LoseVolume => matches!(machine, Some(Join | Replace)),
                Restore | DataLoss => has_backup,
                _ => true,
            };
            match step.kind {
                Join | HalfJoin | Replace | Drain | Expel | LateExpel | ExpelOff => {
                    *machine = Some(step.kind)
                }
                Delete => *machine = None,
                Backup => has_backup = true,
                _ => {}
            }
            !is_possible
        })
    }

    /// Has each kind of step.
    pub fn of_seed(seed: u64) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed);
        // The first queue has the steps of the cluster.
        let mut queues: [VecDeque<Step>; MACHINE_COUNT + 1] = Default::default();
        for kind in shuffled(CLUSTER_EPISODES, rng).concat() {
            queues[0].push_back(Step { kind, machine: None });
        }
        for episode in shuffled(MACHINE_EPISODES, rng) {
            let number = rng.random_range(1..=MACHINE_COUNT);
            let queue = &mut queues[number];
            let is_absent = queue.back().is_none_or(|last| last.kind == JoinKind::Delete);
            let kinds =
                is_absent.then_some(JoinKind::Join).into_iter().chain(episode.iter().copied());
            queue.extend(kinds.map(|kind| Step { kind, machine: Some(number) }));
        }
        let mut turns = Vec::from_iter((0..queues.len()).flat_map(|at| vec![at; queues[at].len()]));
        turns.shuffle(rng);
        // The steps of the cluster mean little without a machine.
        let first_machine = turns.iter().position(|queue| *queue != 0).unwrap();
        turns.swap(0, first_machine);
        Self(turns.into_iter().filter_map(|queue| queues[queue].pop_front()).collect())
    }
}

fn shuffled<T: Copy>(items: &[T], rng: &mut StdRng) -> Vec<T> {
    let mut items = items.to_vec();
    items.shuffle(rng);
    items
}

impl Step {
    fn parse(text: &str) -> Option<Self> {
        let mut words = text.split_whitespace();
        let mut step = Self { kind: JoinKind::from_word(words.next()?)?, machine: None };
        if step.kind.has_machine() {
            let number = words.next()?.parse().ok();
            step.machine = Some(number.filter(|number| (1..=MACHINE_COUNT).contains(number))?);
        }
        words.next().is_none().then_some(step)
    }
}

impl fmt::Display for JoinHistory {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&Vec::from_iter(self.0.iter().map(Step::to_string)).join("; "))
    }
}

impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", self.kind)?;
        self.machine.map_or(Ok(()), |number| write!(formatter, " {number}"))
    }
}
