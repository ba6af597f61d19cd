//! Reports hosts whose clocks differ from the clock of this machine.

use super::{Health, HealthProblem};
use crate::preflight::{CLOCK_REMEDY, clock_difference};
use std::collections::BTreeMap;

impl Health {
    /// `skews` maps each host with a wrong clock to its skew in seconds (positive if ahead). Clock
    /// skew causes other problems, so it is listed first.
    #[must_use]
    pub(crate) fn with_clocks(mut self, skews: &BTreeMap<String, i64>) -> Self {
        let problem = |(host, seconds): (&String, &i64)| {
            HealthProblem::new(clock_difference(*seconds), CLOCK_REMEDY)
                .of_kind(super::Kind::Clock)
                .on_host(host)
                .made_permanent()
        };
        let mut problems: Vec<HealthProblem> = skews.iter().map(problem).collect();
        problems.append(&mut self.problems);
        Self { problems, ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrong_clocks_come_first() {
        let mut health = Health::default();
        health.problems.push(HealthProblem::new("there is no leading master", "wait"));
        let health = health.with_clocks(&[("h2".to_owned(), 3600)].into());
        insta::assert_snapshot!(health.messages().join("\n"), @r"
        h2: its clock is 3600 s ahead of the clock of this machine, which breaks certificates and logs; start an NTP client there (`timedatectl set-ntp true`; if the host has none, install chrony first), or correct this machine's clock if all hosts differ
        there is no leading master; wait
        ");
    }
}
