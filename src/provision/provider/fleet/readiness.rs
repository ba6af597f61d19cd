//! Decides whether new machines are ready. No IO.

use super::FleetMachines;
use crate::{Device, State};
use jiff::{SignedDuration, Timestamp};
use std::time::Duration;

/// How long after its creation a machine may be off without counting as failed. A new machine may
/// be off between its installation and its first start.
const FIRST_START_LIMIT: SignedDuration = SignedDuration::from_mins(5);

/// The state of all machines of an account.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Readiness {
    Ready,
    Wait,
    /// These machines failed. Returned only when no machine is pending, or after the time limit.
    Failed(Vec<Failure>),
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Failure {
    pub host: String,
    pub cause: String,
}

/// Checks the machines of `hosts`, and reports the state of each.
pub(super) fn check<'a>(
    hosts: impl Iterator<Item = &'a str>,
    found: &FleetMachines,
    elapsed: Duration,
    limit: Duration,
    now: Timestamp,
    mut report: impl FnMut(&str, String),
) -> Readiness {
    let mut failures = Vec::new();
    let mut waiting = Vec::new();
    for host in hosts {
        let mut failed = |cause: String| failures.push(Failure { host: host.to_owned(), cause });
        let Some((_, device)) = found.get(host) else {
            failed(
                "its machine has disappeared; providers delete machines whose installation fails, and those of the spot \
                 market when the price exceeds mesoform_metal_spot_price; the next `mesoform up` orders another one"
                    .to_owned(),
            );
            continue;
        };
        let is_running = device.state == State::Active && device.address().is_some();
        report(host, if is_running { "running".to_owned() } else { device.status() });
        match device.state {
            _ if is_running => {}
            State::Failed => failed(format!(
                "its machine {} failed; `mesoform up --replace-failed` replaces it",
                device.id
            )),
            State::Off if !is_new(device, now) => failed(format!(
                "its machine {} is switched off; `mesoform hosts power on {host}` starts it",
                device.id
            )),
            State::Pending | State::Active | State::Off | State::Gone => {
                waiting.push((host, device));
            }
        }
    }
    if !waiting.is_empty() && elapsed < limit {
        return Readiness::Wait;
    }
    failures.extend(waiting.into_iter().map(|(host, device)| Failure {
        host: host.to_owned(),
        cause: format!(
            "after {} min its machine {} is still: {}; `mesoform hosts delete {host}` deletes it, and the next `mesoform up` \
             orders another one",
            elapsed.as_secs() / 60,
            device.id,
            device.status()
        ),
    }));
    if failures.is_empty() { Readiness::Ready } else { Readiness::Failed(failures) }
}

fn is_new(device: &Device, now: Timestamp) -> bool {
    device.created.is_some_and(|created| now.duration_since(created) < FIRST_START_LIMIT)
}

#[cfg(test)]
mod tests {
    use super::super::found::tests::device;
    use super::*;

    #[test]
    fn machine_that_is_off_fails_only_after_its_first_start() {
        let limit = Duration::from_secs(600);
        let check = |created: &str| {
            let mut off = device("1", "h1", State::Off);
            off.created = Some(created.parse().unwrap());
            let mut found = FleetMachines::default();
            found.add(0, &["h1"], vec![off]);
            let now = "2026-01-01T00:10:00Z".parse().unwrap();
            super::check(["h1"].into_iter(), &found, Duration::ZERO, limit, now, |_, _| {})
        };
        assert_eq!(check("2026-01-01T00:09:00Z"), Readiness::Wait);
        let cause = "its machine 1 is switched off; `mesoform hosts power on h1` starts it";
        let failure = Failure { host: "h1".to_owned(), cause: cause.to_owned() };
        assert_eq!(check("2026-01-01T00:00:00Z"), Readiness::Failed(vec![failure]));
    }
}
