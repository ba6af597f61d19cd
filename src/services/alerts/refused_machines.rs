//! The machines that try to join with lasting user data, and are refused. No command reaches their journals, so the masters
//! record them in the quorum, and the leading scheduler reports them as one problem.

use mesoform_api::Timestamp;
use mesoform_api::monitoring::{Kind, Problem, excerpt};
use mesoform_api::tokens::JOIN_TOKEN;
use mesoform_coordination::{Coordination, Entry, Result};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

const KEY: &str = "/mesoform/refused-machines";
/// How many refused machines the problem names, each with its own cause.
const NAMED_MACHINES: usize = 3;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct JoinRefusal {
    pub cause: String,
    pub cure: String,
    /// How long this refusal is normal, for example while the machine's predecessor times out.
    pub patience_seconds: f64,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Attempts {
    refusal: JoinRefusal,
    first: Timestamp,
    last: Timestamp,
}

/// Its JSON is a stored format.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct RefusedMachines(BTreeMap<IpAddr, Attempts>);

impl RefusedMachines {
    pub const MAX: usize = 20;
    /// How often a master records a machine, which tries every ten seconds.
    pub const INTERVAL: Duration = Duration::from_secs(30);

    /// # Errors
    /// The quorum does not answer.
    pub async fn read(quorum: &Coordination) -> Result<Self> {
        Ok(Self::parse(quorum.get(KEY).await?.as_ref()))
    }

    /// A conflict loses the change. The machine's next attempt repeats a refusal, and an outdated one expires.
    ///
    /// # Errors
    /// The quorum does not answer.
    pub async fn change(quorum: &Coordination, edit: impl FnOnce(&mut Self)) -> Result<()> {
        let entry = quorum.get(KEY).await?;
        let stored = Self::parse(entry.as_ref());
        let mut edited = stored.clone();
        edit(&mut edited);
        if edited != stored {
            let json = serde_json::to_string(&edited).unwrap_or_default();
            quorum.compare_and_swap(KEY, json, entry.as_ref(), Vec::new()).await?;
        }
        Ok(())
    }

    fn parse(entry: Option<&Entry>) -> Self {
        entry.and_then(|entry| serde_json::from_slice(&entry.value).ok()).unwrap_or_default()
    }

    pub fn add(&mut self, address: IpAddr, refusal: JoinRefusal, now: Timestamp) {
        self.0.retain(|_, attempts| attempts.is_current(now));
        let first = self.0.remove(&address).map_or(now, |attempts| attempts.first);
        if self.0.len() < Self::MAX {
            let refusal = JoinRefusal { cause: excerpt(&refusal.cause), ..refusal };
            self.0.insert(address, Attempts { refusal, first, last: now });
        }
    }

    pub fn remove(&mut self, address: IpAddr) {
        self.0.remove(&address);
    }

    pub fn problem(&self, now: Timestamp) -> Option<Problem> {
        let mut due = self.0.iter().filter(|(_, attempts)| {
            attempts.is_current(now)
                && attempts.first.seconds_until(attempts.last) >= attempts.refusal.patience_seconds
        });
        let named = Vec::from_iter(due.by_ref().take(NAMED_MACHINES));
        let cure = &named.first()?.1.refusal.cure;
        let mut causes = Vec::from_iter(named.iter().map(|(address, Attempts { refusal, .. })| {
            format!("the machine {address} cannot join: {}", refusal.cause)
        }));
        if let others @ 1.. = due.count() {
            causes.push(format!("further refused machines: {others}"));
        }
        Some(Problem::new(Kind::Agent, JOIN_TOKEN, causes.join("; "), cure))
    }
}

impl Attempts {
    /// Otherwise the machine was deleted.
    fn is_current(&self, now: Timestamp) -> bool {
        self.last.seconds_until(now) < 3.0 * RefusedMachines::INTERVAL.as_secs_f64()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_millis(second * 1000)
    }

    fn refuse(machines: &mut RefusedMachines, number: u8, patience_seconds: f64, second: i64) {
        let refusal = JoinRefusal { cause: "no".into(), cure: String::new(), patience_seconds };
        machines.add(IpAddr::from([10, 0, 0, number]), refusal, at(second));
    }

    fn cause(machines: &RefusedMachines, second: i64) -> Option<String> {
        machines.problem(at(second)).map(|problem| problem.cause)
    }

    #[test]
    fn a_machine_is_a_problem_from_the_end_of_the_patience_until_it_stops_trying() {
        let mut machines = RefusedMachines::default();
        refuse(&mut machines, 1, 60.0, 0);
        assert_eq!(cause(&machines, 70), None);
        refuse(&mut machines, 1, 60.0, 70);
        assert_eq!(cause(&machines, 70).unwrap(), "the machine 10.0.0.1 cannot join: no");
        assert_eq!(cause(&machines, 160), None);
        refuse(&mut machines, 1, 60.0, 160);
        assert_eq!(cause(&machines, 160), None);
    }

    #[test]
    fn many_machines_are_one_problem_of_limited_size() {
        let mut machines = RefusedMachines::default();
        (1..100).for_each(|number| refuse(&mut machines, number, 0.0, 0));
        machines.remove(IpAddr::from([10, 0, 0, 1]));
        let named = [2, 3, 4].map(|last| format!("the machine 10.0.0.{last} cannot join: no; "));
        assert_eq!(cause(&machines, 1).unwrap(), named.concat() + "further refused machines: 16");
    }
}
