//! Names the instances that are down while the scheduler still lists them, since it is away or cannot write.

use mesoform_api::monitoring::{Kind, Problem};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A change of the leader takes less.
const PATIENCE: Duration = Duration::from_secs(10);
/// Only a scheduler sends alerts. So a warning stays this long after its return.
const REMINDER_TIME: Duration = Duration::from_secs(30);

#[derive(Default)]
pub struct Watch {
    first_seen: BTreeMap<String, Instant>,
    /// With the time at which it ends.
    reminder: Option<(Problem, Instant)>,
}

impl Watch {
    pub fn problem(
        &mut self,
        ended: impl Iterator<Item = String>,
        now: Instant,
    ) -> Option<Problem> {
        let with_time = |task| {
            let time = self.first_seen.get(&task).copied().unwrap_or(now);
            (task, time)
        };
        self.first_seen = ended.map(with_time).collect();
        let overdue = self.first_seen.iter().filter(|(_, time)| now >= **time + PATIENCE);
        let Some(seconds) =
            overdue.clone().map(|(_, time)| now.duration_since(*time).as_secs()).max()
        else {
            return self.reminder.clone().filter(|(_, end)| now < *end).map(|(it, _)| it);
        };
        let tasks = Vec::from_iter(overdue.map(|(task, _)| task.as_str())).join(", ");
        let reminder = Problem::new(
            Kind::Unreplaced,
            "",
            format!(
                "instances were down for up to {seconds} s, since no scheduler answered: {tasks}"
            ),
            "one answers again; `mesoform logs scheduler` may show the cause",
        );
        self.reminder = Some((reminder.into_warning(), now + REMINDER_TIME));
        Some(Problem::new(
            Kind::Unreplaced,
            "",
            format!("instances are down, and no scheduler replaces them: {tasks}"),
            "they start again when the scheduler works and the quorum can write",
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_outage_is_a_problem_and_then_a_warning() {
        let (mut watch, start) = (Watch::default(), Instant::now());
        let mut at = |second, task: Option<&str>| {
            watch.problem(task.map(str::to_owned).into_iter(), start + Duration::from_secs(second))
        };
        assert_eq!(
            [at(0, Some("db")), at(9, Some("db")), at(11, None), at(20, Some("db"))],
            [const { None }; 4]
        );
        assert!(!at(60, Some("db")).unwrap().warning);
        let reminder = at(62, None).unwrap();
        assert!(reminder.warning && reminder.cause.contains("40 s"), "{reminder:?}");
        assert_eq!(at(90, None), None);
    }
}
