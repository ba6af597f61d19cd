use super::simulation::{Simulation, id};
use crate::core::{Command, GroupOptions, Input};
use crate::model::{GroupChange, GroupId};
use mesoform_mesos::TaskState;
use proptest::prelude::*;
use proptest::test_runner::FileFailurePersistence;
use serde_json::json;

const APPS: [&str; 3] = ["/a", "/b/c", "/d"];

/// Fields of type `usize` are indexes of apps, tasks or agents. `Wait` is in seconds.
#[derive(Debug, Clone)]
enum Step {
    Put {
        app: usize,
        instances: u32,
        /// Becomes a part of `cmd`. The value 0 also replaces a running deployment of the app by
        /// force.
        command: u8,
        app_options: AppOptions,
    },
    /// Changes the root group: 0 replaces its content by two of the apps, 1 reverts it to its
    /// oldest version, and 2 scales all apps.
    Group(u8),
    Unhealthy(usize),
    AllUnhealthy(bool),
    SlowKills(bool),
    Delete(usize),
    Restart(usize),
    Kill {
        app: usize,
        scale: bool,
    },
    CancelLast {
        force: bool,
    },
    Offers,
    TaskRuns(usize),
    TaskEnds(usize, TaskState),
    AgentLost(usize),
    AgentBack(usize),
    Failover,
    CrashWhileHandlingOffers {
        after_commit: bool,
    },
    Disconnect,
    Connect,
    Wait(u16),
}

/// Settings of an app that can delay its deployment or cause its instances to be replaced.
#[derive(Debug, Clone, Copy)]
struct AppOptions {
    has_health_checks: bool,
    /// Whether the app depends on the first app of [`APPS`].
    depends: bool,
    /// Seconds until an unreachable instance is replaced.
    inactive_after: u16,
    has_readiness_checks: bool,
    has_deadline: bool,
    has_stable_index: bool,
}

fn app_options() -> impl Strategy<Value = AppOptions> {
    let inactive_after = prop_oneof![Just(0), Just(100)];
    (any::<[bool; 5]>(), inactive_after).prop_map(|(switches, inactive_after)| {
        let [has_health_checks, depends, has_readiness_checks, has_deadline, has_stable_index] =
            switches;
        AppOptions {
            has_health_checks,
            depends,
            inactive_after,
            has_readiness_checks,
            has_deadline,
            has_stable_index,
        }
    })
}

fn step() -> impl Strategy<Value = Step> {
    let app = 0..APPS.len();
    let end = prop_oneof![
        Just(TaskState::Failed),
        Just(TaskState::Finished),
        Just(TaskState::Killed),
        Just(TaskState::Lost),
        Just(TaskState::Error),
    ];
    prop_oneof![
        4 => (app.clone(), 0..5u32, 0..3u8, app_options()).prop_map(
            |(app, instances, command, app_options)| {
                Step::Put { app, instances, command, app_options }
            }
        ),
        1 => (0..3u8).prop_map(Step::Group),
        2 => (0..20usize).prop_map(Step::Unhealthy),
        1 => any::<bool>().prop_map(Step::AllUnhealthy),
        3 => any::<bool>().prop_map(Step::SlowKills),
        1 => app.clone().prop_map(Step::Delete),
        1 => app.clone().prop_map(Step::Restart),
        1 => (app, any::<bool>()).prop_map(|(app, scale)| Step::Kill { app, scale }),
        1 => any::<bool>().prop_map(|force| Step::CancelLast { force }),
        8 => Just(Step::Offers),
        8 => (0..20usize).prop_map(Step::TaskRuns),
        3 => (0..20usize, end).prop_map(|(n, state)| Step::TaskEnds(n, state)),
        1 => (0..3usize).prop_map(Step::AgentLost),
        2 => (0..3usize).prop_map(Step::AgentBack),
        1 => Just(Step::Failover),
        1 => any::<bool>().prop_map(|after_commit| Step::CrashWhileHandlingOffers { after_commit }),
        1 => Just(Step::Disconnect),
        3 => Just(Step::Connect),
        3 => (1..400u16).prop_map(Step::Wait),
    ]
}

fn perform(simulation: &mut Simulation, step: Step) {
    match step {
        Step::Put { app, instances, command, app_options } => {
            let checks = json!([{ "intervalSeconds": 5, "gracePeriodSeconds": 30 }]);
            let depends = app_options.depends && app > 0;
            // The strategy of the first app allows no additional instance.
            let share = if app == 0 { 0.0 } else { 0.5 };
            let readiness =
                app_options.has_readiness_checks.then(|| json!({ "portName": "default" }));
            let fields = json!({
                "readinessChecks": readiness.as_slice(),
                "labels": {
                    "MESOFORM_DEADLINE_SECONDS": app_options.has_deadline.then_some("120"),
                    "MESOFORM_STABLE_INDEX": app_options.has_stable_index,
                },
                "healthChecks": if app_options.has_health_checks { checks } else { json!([]) },
                "dependencies": if depends { json!([APPS[0]]) } else { json!([]) },
                "unreachableStrategy": {
                    "inactiveAfterSeconds": app_options.inactive_after,
                    "expungeAfterSeconds": app_options.inactive_after * 5,
                },
                "cmd": format!("run {command}"), "cpus": 0.5, "instances": instances,
                "upgradeStrategy": { "minimumHealthCapacity": share, "maximumOverCapacity": share },
            });
            let _ = match command {
                0 => simulation.force_put(APPS[app], fields),
                _ => simulation.put(APPS[app], fields),
            };
        }
        Step::Group(kind) => {
            let app = |id| json!({ "id": id, "cmd": "run 0", "cpus": 0.5 });
            let oldest = simulation.state().group_versions.keys().next().copied();
            let body = match (kind, oldest) {
                (0, _) => json!({ "apps": [app(APPS[0]), app(APPS[2])], "groups": [] }),
                (1, Some(version)) => json!({ "version": version }),
                _ => json!({ "scaleBy": 1.5 }),
            };
            let change = GroupChange::read(&body, &GroupId::root()).unwrap();
            let options = GroupOptions { create: false, force: kind == 0, dry_run: false };
            let command = Command::ChangeGroup { change: Box::new(change), options };
            let _ = simulation.command(command);
        }
        Step::Unhealthy(n) => {
            let all = simulation.tasks_where(|_| true);
            simulation.unhealthy.extend(all.get(n % all.len().max(1)).cloned());
        }
        Step::AllUnhealthy(unhealthy) => simulation.all_unhealthy = unhealthy,
        Step::SlowKills(slow) => simulation.slow_kills = slow,
        Step::Delete(app) => {
            let _ = simulation.command(Command::Delete { app: id(APPS[app]), force: true });
        }
        Step::Restart(app) => {
            let _ = simulation.command(Command::Restart { app: id(APPS[app]), force: false });
        }
        Step::Kill { app, scale } => {
            let _ = match scale {
                true => simulation.kill_and_scale(APPS[app]),
                false => simulation.kill(APPS[app]),
            };
        }
        Step::CancelLast { force } => {
            let deployment = simulation.last_deployment_id.clone();
            let _ = simulation.command(Command::Cancel { deployment, force });
        }
        Step::Offers => drop(simulation.send_offers()),
        Step::TaskRuns(n) => {
            let staging = simulation.tasks_where(|t| t.state == TaskState::Staging);
            if let Some(task) = staging.get(n % staging.len().max(1)) {
                simulation.set_task_state(task, TaskState::Running);
            }
        }
        Step::TaskEnds(n, state) => {
            let all = simulation.tasks_where(|_| true);
            if let Some(task) = all.get(n % all.len().max(1)) {
                simulation.set_task_state(task, state);
            }
        }
        Step::AgentLost(agent) => drop(simulation.agent_lost(agent)),
        Step::AgentBack(agent) => drop(simulation.agent_back(agent)),
        Step::Failover => drop(simulation.failover()),
        Step::CrashWhileHandlingOffers { after_commit } => {
            let input = Input::Offers(simulation.make_offers());
            match after_commit {
                true => simulation.crash_after_commit(input),
                false => simulation.crash_before_commit(input),
            };
        }
        Step::Disconnect => drop(simulation.disconnect()),
        Step::Connect => drop(simulation.connect()),
        Step::Wait(seconds) => drop(simulation.wait(f64::from(seconds))),
    }
}

/// Checks that a new leader would load the same state.
pub(super) fn check_records(simulation: &Simulation) {
    let records = simulation.records.iter().map(|(k, v)| (k.as_str(), v.as_bytes()));
    let mut loaded = crate::core::State::load(records).unwrap();
    let state = simulation.state();
    loaded.wanted_hosts.clone_from(&state.wanted_hosts);
    loaded.quorum_id = state.quorum_id;
    assert_eq!(loaded, state);
}

/// Ends all faults, and gives all deployments the time and the offers to finish.
fn end_all_faults(simulation: &mut Simulation) {
    simulation.connect();
    simulation.unhealthy.clear();
    simulation.all_unhealthy = false;
    simulation.slow_kills = false;
    (0..3).for_each(|agent| {
        simulation.agent_back(agent);
    });
    for _ in 0..30 {
        // Wait longer than the maximum launch delay after failures, which is 300 s.
        simulation.end_killed_tasks().wait(310.0).send_offers().run_all_tasks();
    }
}

/// Failing cases are stored next to this file. By default, proptest stores them in the folder above that of `lib.rs`,
/// which is outside of this crate.
const REGRESSIONS: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/core/tests/random_faults.regressions");

pub(super) fn config() -> ProptestConfig {
    let regressions_file = FileFailurePersistence::Direct(REGRESSIONS);
    let failure_persistence = Some(Box::new(regressions_file) as _);
    ProptestConfig { failure_persistence, ..ProptestConfig::default() }
}

proptest! {
    #![proptest_config(config())]
    #[test]
    fn converges_after_random_faults(steps in prop::collection::vec(step(), 1..60)) {
        let mut simulation = Simulation::with_agents(3);
        for step in steps {
            perform(&mut simulation, step);
            check_records(&simulation);
        }
        end_all_faults(&mut simulation);
        check_records(&simulation);
        simulation.expect_deployed();
        for app in APPS {
            let wanted = simulation.state().apps.get(&id(app)).map_or(0, |a| a.instances as usize);
            prop_assert_eq!(simulation.running(app), wanted);
            let tasks = simulation.task_count(app);
            prop_assert_eq!(tasks, wanted, "Mesos runs tasks of {} that the scheduler does not track", app);
        }
    }
}
