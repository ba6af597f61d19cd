//! Finds what has happened while no leader was watching: the gap itself, and the hosts that have rebooted.

use crate::stored::Stored;
use mesoform_api::Timestamp;
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_coordination::{Coordination, Result};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const LAST_CHECK_KEY: &str = "/mesoform/last-check";
const BOOTS_KEY: &str = "/mesoform/boots";
/// The leader stores the time this often. So a gap may look longer by this much.
const WRITE_SECONDS: f64 = 10.0;
/// An ordinary change of the leader looks shorter.
const MIN_GAP_SECONDS: f64 = 25.0;
/// All must fit into one record.
const MAX_HOSTS: usize = 1000;
const MAX_NAMED_HOSTS: usize = 20;

/// The last known boot of a host. Its JSON is a stored format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Boot {
    pub id: String,
    pub address: String,
}

/// What the stored values say about the time before this leader.
#[derive(Debug, Clone, Copy)]
pub enum Past {
    Watched,
    /// They come from a backup.
    Restored,
    /// The cluster runs only when its user needs it, so a gap is no outage.
    OnDemand,
}

/// Lives as long as one leadership.
pub struct Outages {
    last_check: Stored<Option<Timestamp>>,
    stored_boots: Stored<BTreeMap<String, Boot>>,
    pub watch: OutageWatch,
}

/// The part without IO.
#[derive(Debug, Default)]
pub struct OutageWatch {
    pub boots: BTreeMap<String, Boot>,
    /// The start and the end of the gap before this leader, until it is reported.
    gap: Option<(Timestamp, Timestamp)>,
    /// The last check in the backup from which the quorum was restored, until that is reported.
    restored: Option<Timestamp>,
    /// Until they are reported.
    rebooted: BTreeSet<String>,
}

impl Outages {
    /// # Errors
    /// The quorum does not answer.
    pub async fn load(coordination: &Coordination, past: Past) -> Result<Self> {
        let last_check = Stored::<Option<Timestamp>>::load(coordination, LAST_CHECK_KEY).await?;
        let stored_boots = Stored::<BTreeMap<_, _>>::load(coordination, BOOTS_KEY).await?;
        let watch = match past {
            Past::Watched => {
                OutageWatch::new(last_check.value, stored_boots.value.clone(), Timestamp::now())
            }
            Past::Restored => OutageWatch { restored: last_check.value, ..OutageWatch::default() },
            Past::OnDemand => OutageWatch::default(),
        };
        Ok(Self { last_check, stored_boots, watch })
    }

    /// What is not reported yet stays in the quorum, for the next leader.
    pub async fn save(&mut self) {
        let now = Timestamp::now();
        let is_recent = |at: Timestamp| at <= now && at.seconds_until(now) < WRITE_SECONDS;
        if self.watch.gap.is_none() && !self.last_check.value.is_some_and(is_recent) {
            self.last_check.update(&Some(now)).await;
        }
        if self.watch.rebooted.is_empty() {
            self.stored_boots.update(&self.watch.boots).await;
        }
    }
}

impl OutageWatch {
    fn new(last_check: Option<Timestamp>, boots: BTreeMap<String, Boot>, now: Timestamp) -> Self {
        let start = last_check.filter(|at| at.seconds_until(now) >= MIN_GAP_SECONDS);
        Self { boots, gap: start.map(|start| (start, now)), ..Self::default() }
    }

    /// `is_expected`: the host has announced its shutdown or is drained, or an alert says that it is down.
    pub fn record_boot(&mut self, host: &str, boot: Boot, is_expected: bool) {
        let known = self.boots.get(host);
        if known.is_some_and(|known| known.id != boot.id) && (self.gap.is_some() || !is_expected) {
            self.rebooted.insert(host.to_owned());
        }
        if known.is_some() || self.boots.len() < MAX_HOSTS {
            self.boots.insert(host.to_owned(), boot);
        }
    }

    /// Call this only when the hosts have had the time to find this leader.
    pub fn take_report(&mut self, now: Timestamp) -> Option<Problem> {
        if let Some(time) = self.restored.take() {
            let cause = format!("the quorum was restored from a backup of {time}");
            let cure = "repeat the deployments and other changes since then";
            return Some(Problem::new(Kind::Outage, "restore", cause, cure).happened_at(now));
        }
        let rebooted = std::mem::take(&mut self.rebooted);
        let hosts = Vec::from_iter(rebooted.iter().take(MAX_NAMED_HOSTS).map(String::as_str));
        let hosts = hosts.join(", ");
        let gap = self.gap.take().map(|(start, end)| {
            let seconds = start.seconds_until(end);
            format!("the cluster had no working leader for up to {seconds:.0} s, until {end}")
        });
        let cause = match gap {
            None if rebooted.is_empty() => return None,
            None => format!("these hosts have rebooted without a shutdown: {hosts}"),
            Some(gap) if rebooted.is_empty() => gap,
            Some(gap) => format!("{gap}, and these hosts have rebooted: {hosts}"),
        };
        let cure = if rebooted.is_empty() {
            "`mesoform logs quorum` may show the cause"
        } else {
            "`journalctl -b -1 -e` there may show the cause; if it ends abruptly, check their power"
        };
        Some(Problem::new(Kind::Outage, &hosts, cause, cure).happened_at(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The report of a leader that starts `seconds` after the last check. h1 has a new boot.
    fn report(seconds: i64, new_boot: &str, is_expected: bool) -> Option<String> {
        let boot = |id: &str| Boot { id: id.into(), address: String::new() };
        let now = Timestamp::from_millis(seconds * 1000);
        let boots = ["h1", "h2"].map(|host| (host.to_owned(), boot("a")));
        let mut watch = OutageWatch::new(Some(Timestamp::default()), boots.into(), now);
        watch.record_boot("h1", boot(new_boot), is_expected);
        watch.record_boot("h2", boot("a"), false);
        watch.record_boot("new", boot("c"), false);
        let report = watch.take_report(now);
        assert_eq!(watch.take_report(now), None);
        report.map(|problem| problem.cause)
    }

    #[test]
    fn a_gap_and_a_crash_are_reported_but_no_failover_and_no_orderly_reboot() {
        assert_eq!([report(20, "a", false), report(20, "b", true)], [None, None]);
        let gap =
            "the cluster had no working leader for up to 30 s, until 1970-01-01T00:00:30.000Z";
        assert_eq!(report(30, "a", false).unwrap(), gap);
        assert_eq!(
            report(30, "b", true).unwrap(),
            format!("{gap}, and these hosts have rebooted: h1")
        );
        assert_eq!(
            report(20, "b", false).unwrap(),
            "these hosts have rebooted without a shutdown: h1"
        );
    }
}
