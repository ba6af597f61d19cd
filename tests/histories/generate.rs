//! Makes the history of a seed.

use crate::history::{HOST_COUNT, History, Release, Step, services};
use crate::words::{Change, Defect, Feature, HostEvent, Incident, Service};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

pub fn history(seed: u64) -> History {
    let rng = &mut StdRng::seed_from_u64(seed);
    let features = Feature::ALL.iter().copied().filter(|_| rng.random_bool(0.6)).collect();
    let services = services(&features);
    let steps = (0..rng.random_range(5..=15)).map(|_| step(rng, &services)).collect();
    History { features, steps }
}

fn step(rng: &mut StdRng, services: &[Service]) -> Step {
    let service = pick(rng, services);
    // Events of hosts are rare, since each one hits all histories.
    match rng.random_range(0..100) {
        0..24 => Step::Release(release(rng, services, None)),
        24..56 => {
            let defect = match pick(rng, Defect::ALL) {
                // Only the web service has a port.
                Defect::WrongAddress => (Defect::WrongAddress, Service::Web),
                defect => (defect, service),
            };
            Step::Release(release(rng, services, Some(defect)))
        }
        56..66 => Step::Rollback,
        66..76 if service == Service::Worker => Step::Scale(service, rng.random_range(0..=2)),
        66..76 => Step::Scale(Service::Web, rng.random_range(2..=4)),
        76..82 => Step::Restart,
        82..86 => Step::Remove,
        86..96 => Step::Kill(service),
        _ => Step::Host(pick(rng, HostEvent::ALL), rng.random_range(1..=HOST_COUNT)),
    }
}

fn release(rng: &mut StdRng, services: &[Service], defect: Option<(Defect, Service)>) -> Release {
    let is_possible = |change: &Change| *change != Change::Db || services.contains(&Service::Db);
    let possible = Change::ALL.iter().copied().filter(is_possible);
    let changes = possible.filter(|_| rng.random_bool(0.2)).collect();
    // A third of the histories should have a change of the leader. It is chosen more often, since many releases end before it happens.
    let incident = match rng.random_range(0..100) {
        0..12 => Some(Incident::LeaderChange),
        12..40 => Some(pick(rng, Incident::ALL)),
        _ => None,
    };
    Release { changes, defect, incident }
}

fn pick<T: Copy>(rng: &mut StdRng, choices: &[T]) -> T {
    *choices.choose(rng).unwrap()
}
