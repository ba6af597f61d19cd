//! What users do, and what fails.

use super::apps::Release;
use crate::core::random::Random;
use crate::model::{Awaited, Phase};

pub const KINDS: usize = 47;
pub const AGENTS: usize = 3;
/// The app of [`Step::ShareVolumes`].
pub const READER: &str = "/reader";

/// Unnamed numbers are indexes of apps, tasks, volumes or agents.
#[derive(Debug, Clone)]
pub enum Step {
    /// The request of `mesoform app deploy`, with a job for each app. While it waits for its turn, further steps follow.
    Release {
        releases: Vec<(usize, Release)>,
        force: bool,
    },
    /// Releases all apps. When that has reached `phase`, the leader fails, or else the release.
    Disturb {
        number: usize,
        phase: Phase,
        is_failover: bool,
    },
    /// To the previous ready version.
    Rollback(usize),
    RunOnce(usize),
    RemoveSecret(usize),
    Prune,
    /// Through Marathon's routes. In one deployment, except for pods.
    Deploy {
        releases: Vec<(usize, Release)>,
        force: bool,
    },
    /// Most apps refuse it.
    Canary {
        app: usize,
        release: Release,
        percent: u8,
        force: bool,
    },
    Promote(usize),
    Scale {
        app: usize,
        instances: usize,
    },
    /// Changes only the label `MESOFORM_EXPOSE`.
    Expose {
        app: usize,
        is_public: bool,
    },
    ScaleRootGroup,
    RevertRootGroup,
    Demand {
        app: usize,
        instances: usize,
    },
    Restart(usize),
    /// And deploys the current definition of the app.
    ChangeSecret(usize),
    Remove(usize),
    CancelDeployment {
        force: bool,
    },
    Kill {
        task: usize,
        scale: bool,
    },
    Wipe(usize),
    /// The first `steps` of a move, or of the import of an archive or a dump. A later one completes it.
    Transfer {
        volume: usize,
        awaits: Awaited,
        steps: usize,
    },
    /// `mesoform volume use`, after a move if there is no old copy.
    UseCopy(usize),
    /// Deploys an app that mounts the volumes of the first one.
    ShareVolumes,
    /// An import on a host whose disk has the declared size of the volume only once.
    ImportWithoutRoom(usize),
    /// Removes an app whose volume another one mounts, as the rename of a Compose service does. Its host may then lose the volume.
    Rename {
        loses_volume: bool,
    },
    /// All checks fail while the writers of a volume pause for a snapshot. Several instances do so in turn.
    Snapshots {
        count: usize,
        reports_end: bool,
    },
    Drain(usize),
    Undrain(usize),
    DefineJob {
        period: usize,
        disabled: bool,
    },
    TaskCrashes(usize),
    OneCheckFails(usize),
    SlowKills(bool),
    DiskFull(usize, bool),
    /// The agent has not noticed it yet.
    EngineHangs(usize, bool),
    /// Its tasks run on.
    AgentSilent(usize),
    AllAgentsSilent,
    HostDies(usize),
    AgentReturns {
        agent: usize,
        has_new_id: bool,
    },
    MasterFails {
        seconds: usize,
    },
    Failover,
    /// The leader fails after this many operations on each offer, before any launch.
    CrashInLaunch {
        operations: usize,
    },
    Backup,
    Restore,
    Run {
        seconds: usize,
    },
    /// Longer than any time that mesoform has ever kept a volume by default.
    DaysPass,
}

/// Each scenario leaves out half of the kinds of steps, so that the others meet more often.
pub fn random(apps: usize, random: &mut Random) -> Vec<Step> {
    let mut kinds: Vec<usize> = (0..KINDS).filter(|_| random.one_in(2)).collect();
    kinds.extend([0, 1]);
    let mut steps = Vec::new();
    for _ in 0..10 + random.below(20) {
        steps.push(of_kind(random.pick(&kinds), apps, random));
        if let Some(&Step::Canary { app, .. }) = steps.last().filter(|_| random.one_in(2)) {
            steps.extend([Step::Run { seconds: random.pick(&[1, 12]) }, Step::Promote(app)]);
        }
        if !random.one_in(3) {
            steps.push(Step::Run { seconds: random.pick(&[1, 2, 4, 12, 12, 45]) });
        }
    }
    add_steps_of_backups(&mut steps, random);
    steps
}

/// These have rules of their own. They follow the other steps, so they meet whatever those have left.
fn add_steps_of_backups(steps: &mut Vec<Step>, random: &mut Random) {
    if random.one_in(6) {
        steps.push(Step::Rename { loses_volume: !random.one_in(4) });
    }
    steps.push(Step::ImportWithoutRoom(random.below(20)));
    if random.one_in(6) {
        // The pauses meet a release that is being undone.
        let number = 5 * random.below(200);
        steps.push(Step::Disturb { number, phase: Phase::Migration, is_failover: false });
        steps.push(Step::Snapshots { count: random.pick(&[1, 6]), reports_end: !random.one_in(4) });
    }
}

pub fn of_kind(kind: usize, apps: usize, random: &mut Random) -> Step {
    let (app, agent, task) = (random.below(apps), random.below(AGENTS), random.below(20));
    let force = !random.one_in(4);
    match kind {
        0 => Step::Release {
            releases: vec![(app, Release::random(random))],
            force: random.one_in(2),
        },
        1 => Step::Release {
            releases: (0..apps).map(|n| (n, Release::random(random))).collect(),
            force: random.one_in(2),
        },
        2 if random.one_in(2) => {
            Step::Deploy { releases: vec![(app, Release::random(random))], force }
        }
        2 => Step::Deploy {
            releases: (0..apps).map(|n| (n, Release::random(random))).collect(),
            force,
        },
        3 if !force => Step::Expose { app, is_public: random.one_in(2) },
        3 => Step::Scale { app, instances: random.pick(&[0, 1, 2, 4, 12]) },
        4 if force => Step::ScaleRootGroup,
        4 => Step::RevertRootGroup,
        5..=7 => Step::Demand { app, instances: random.pick(&[1, 4, 12]) },
        8 if force => Step::Restart(app),
        8 => Step::ChangeSecret(app),
        9 => Step::Remove(app),
        10 => Step::CancelDeployment { force: !force },
        11 => Step::Kill { task, scale: !force },
        12 if force => Step::Wipe(task),
        12 => Step::ShareVolumes,
        13 if random.one_in(2) => Step::Drain(agent),
        13 => Step::Undrain(agent),
        14 => Step::DefineJob { period: random.pick(&[20, 50, 7200]), disabled: !force },
        15 => Step::TaskCrashes(task),
        16 | 44 | 45 => Step::Transfer {
            volume: task,
            awaits: random.pick(&[Awaited::Start, Awaited::Readiness, Awaited::Dump]),
            steps: random.pick(&[1, 2, 3, 4, 4, 5, 5, 5]),
        },
        46 => Step::UseCopy(task),
        17 => Step::OneCheckFails(task),
        18 => Step::SlowKills(force),
        19 if random.one_in(3) => Step::EngineHangs(agent, !force),
        19 => Step::DiskFull(agent, random.one_in(2)),
        20 => Step::AgentSilent(agent),
        21 => Step::AllAgentsSilent,
        22 => Step::HostDies(agent),
        23..=25 => Step::AgentReturns { agent, has_new_id: !force },
        26 => Step::MasterFails { seconds: random.pick(&[1, 20]) },
        27 => Step::Failover,
        28 => Step::CrashInLaunch { operations: random.below(4) },
        29 => Step::Backup,
        30 => Step::Restore,
        31..=33 => Step::Canary {
            app,
            release: Release::random(random),
            percent: random.pick(&[10, 100]),
            force,
        },
        34 => Step::Promote(app),
        35..=38 => Step::Disturb {
            number: 5 * random.below(200),
            // Most apps refuse a canary.
            phase: random.pick(&[Phase::ALL, &[Phase::Canary; 3], &[Phase::Dependencies]].concat()),
            is_failover: random.one_in(2),
        },
        39 => Step::Rollback(app),
        40 => Step::RunOnce(app),
        41 => Step::RemoveSecret(task),
        42 => Step::Prune,
        _ => Step::DaysPass,
    }
}

impl Step {
    pub fn name(&self) -> String {
        format!("{self:?}").chars().take_while(char::is_ascii_alphabetic).collect()
    }

    /// Whether it sends no request that the scheduler could refuse.
    pub fn is_event(&self) -> bool {
        use Step::*;
        matches!(
            self,
            Prune
                | TaskCrashes(_)
                | OneCheckFails(_)
                | SlowKills(_)
                | DiskFull(..)
                | EngineHangs(..)
                | AgentSilent(_)
                | AllAgentsSilent
                | HostDies(_)
                | AgentReturns { .. }
                | MasterFails { .. }
                | Failover
                | CrashInLaunch { .. }
                | Backup
                | Restore
                | Run { .. }
                | DaysPass
        )
    }
}
