//! A history of faults. Its text is one line, such as `encrypted: hang dns web; again; reboot db`.

use crate::words::{Daemon, FaultKind, Place};
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use std::fmt;

/// The services of a master. Apps do not depend on them.
pub const CONTROL_PLANE: [Daemon; 3] = [Daemon::Quorum, Daemon::Master, Daemon::Scheduler];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FaultHistory {
    /// Whether the overlay network uses WireGuard.
    pub is_encrypted: bool,
    pub steps: Vec<Step>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    pub kind: FaultKind,
    pub daemon: Option<Daemon>,
    pub place: Option<Place>,
    /// For `delete`: only the commands that contain this text run.
    pub filter: String,
}

impl FaultKind {
    fn has_daemon(self) -> bool {
        matches!(self, Self::Restart | Self::Kill | Self::Hang | Self::CrashLoop)
    }

    fn has_place(self) -> bool {
        use FaultKind::{Again, Blackout, DataLoss, MuteLeader, Release, Restart, SickApp};
        !matches!(self, Release | Restart | Blackout | DataLoss | SickApp | MuteLeader | Again)
    }
}

impl FaultHistory {
    pub fn parse(text: &str) -> Result<Self, String> {
        let (is_encrypted, steps) = match text.split_once(':') {
            Some(("plain", steps)) => (false, steps),
            Some(("encrypted", steps)) => (true, steps),
            _ => return Err("faults begin with `plain:` or `encrypted:`".into()),
        };
        let step = |text: &str| Step::parse(text).ok_or(format!("{:?} is no fault", text.trim()));
        let steps: Vec<Step> = steps.split(';').map(step).collect::<Result<_, _>>()?;
        if steps[0].kind == FaultKind::Again {
            return Err("`again` must follow a fault".into());
        }
        Ok(Self { is_encrypted, steps })
    }

    /// Has each kind of fault, and a hang of each service. Odd seeds are encrypted.
    pub fn of_seed(seed: u64) -> Self {
        let rng = &mut StdRng::seed_from_u64(seed);
        let mut groups = Vec::new();
        for kind in FaultKind::ALL.iter().copied() {
            match kind {
                FaultKind::Hang => {
                    let hangs = Daemon::ALL.iter().map(|daemon| Step::random(kind, *daemon, rng));
                    groups.extend(hangs.map(|hang| vec![hang]));
                }
                FaultKind::Again => {
                    let first = [FaultKind::Hang, FaultKind::PowerCut, FaultKind::FirewallReload];
                    let (first, daemon) = (pick(&first, rng), pick(Daemon::ALL, rng));
                    groups.push(vec![
                        Step::random(first, daemon, rng),
                        Step::random(kind, daemon, rng),
                    ]);
                }
                FaultKind::CrashLoop => {
                    groups.push(vec![Step::random(kind, pick(&CONTROL_PLANE, rng), rng)]);
                }
                _ => groups.push(vec![Step::random(kind, pick(Daemon::ALL, rng), rng)]),
            }
        }
        groups.shuffle(rng);
        Self { is_encrypted: seed % 2 == 1, steps: groups.concat() }
    }
}

fn pick<T: Copy>(choices: &[T], rng: &mut StdRng) -> T {
    *choices.choose(rng).unwrap()
}

impl Step {
    fn random(kind: FaultKind, daemon: Daemon, rng: &mut StdRng) -> Self {
        use FaultKind::{
            BlockedDns, ClosedPort, Delete, FirewallFile, FirewallReload, KillInstance,
        };
        let places: &[Place] = match kind {
            // Other hosts may have no container.
            KillInstance | Delete | FirewallReload | FirewallFile | ClosedPort | BlockedDns => {
                &[Place::Web, Place::Db]
            }
            FaultKind::FullDisks => &[Place::Idle],
            _ => Place::ALL,
        };
        Self {
            kind,
            daemon: kind.has_daemon().then_some(daemon),
            place: kind.has_place().then(|| pick(places, rng)),
            filter: String::new(),
        }
    }

    fn parse(text: &str) -> Option<Self> {
        let mut words = text.split_whitespace();
        let kind = FaultKind::from_word(words.next()?)?;
        let mut step = Self { kind, daemon: None, place: None, filter: String::new() };
        if kind.has_daemon() {
            step.daemon = Some(Daemon::from_word(words.next()?)?);
        }
        if kind.has_place() {
            step.place = Some(Place::from_word(words.next()?)?);
        }
        step.filter = Vec::from_iter(words).join(" ");
        (step.filter.is_empty() || kind == FaultKind::Delete).then_some(step)
    }
}

impl fmt::Display for FaultHistory {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let network = if self.is_encrypted { "encrypted" } else { "plain" };
        let steps: Vec<String> = self.steps.iter().map(Step::to_string).collect();
        write!(formatter, "{network}: {}", steps.join("; "))
    }
}

impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut words = vec![self.kind.to_string()];
        words.extend(self.daemon.map(|daemon| daemon.to_string()));
        words.extend(self.place.map(|place| place.to_string()));
        words.push(self.filter.clone());
        formatter.write_str(words.join(" ").trim_end())
    }
}
