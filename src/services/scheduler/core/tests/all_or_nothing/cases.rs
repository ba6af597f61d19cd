//! What the random histories do not reach.

use super::files::{DB, Defect, Files, WEB, WORKER};
use super::team::Team;
use crate::core::tests::simulation::id;
use crate::core::{Command, Definitions, Refusal};
use crate::model::Undo;
use mesoform_api::apps::KeptBecause;
use mesoform_api::releases::OnFailure;
use mesoform_mesos::{Keeping, TaskState};
use serde_json::json;

fn bad(defect: Defect, app: &'static str) -> Files {
    Files { build: 2, defect: Some((defect, app)), ..Files::first() }
}

fn last_undo(team: &Team) -> Undo {
    team.cluster.state().rollbacks.values().next_back().unwrap().undo.clone().unwrap()
}

#[test]
fn a_slow_database_keeps_running_while_the_other_apps_go_back() {
    let mut team = Team::new(true);
    team.deploy(&Files { db_version: 2, ..bad(Defect::FailingCheck, DB) }).unwrap();
    let database = team.run(5).cluster.tasks_where(|task| task.app == DB);
    team.settle();
    assert!(team.roll_back("/shop").unwrap().already_undone);
    assert_eq!(team.run(30).look(), Files { db_version: 2, ..Files::first() }.look());
    assert_eq!(team.cluster.tasks_where(|task| task.app == DB), database);
    assert_eq!(last_undo(&team).kept, [(id(DB), KeptBecause::Starting)].into());
    let now = team.cluster.now();
    assert!(team.cluster.core.view(now).app_problem(&id(DB), now.wall).is_some());
}

#[test]
fn the_old_version_is_repaired_with_its_own_secret_while_the_new_one_starts() {
    let mut team = Team::new(true);
    team.deploy(&Files { secret: 2, replicas: 1, ..bad(Defect::FailingCheck, WEB) }).unwrap();
    team.run(1).crash_web(1);
    let look = team.run(3).look();
    for line in ["2 of /shop/web 1 with the secret 1", "1 of /shop/web 2 with the secret 2"] {
        assert!(look.contains(line), "{look:?}");
    }
}

#[test]
fn a_value_from_secret_set_survives_the_undo() {
    let mut team = Team::new(true);
    team.deploy(&Files { secret: 2, ..bad(Defect::Crash, WEB) }).unwrap();
    let change = team.run(1).secret_change("3").unwrap();
    team.cluster.command(Command::ChangeSecret(change.into())).unwrap();
    team.settle();
    assert!(team.look().contains("the stored secret 3"));
}

#[test]
fn a_password_lasts_until_the_end_and_its_loss_by_an_undo_is_recorded() {
    let mut team = Team::new(true);
    let open = Files { has_password: false, ..bad(Defect::Crash, WORKER) };
    team.deploy(&open).unwrap();
    assert_eq!(team.settle(), [Files::first().route()]);
    assert!(last_undo(&team).unprotected.is_empty());

    team.deploy(&Files { build: 3, defect: None, ..open }).unwrap();
    team.settle();
    team.deploy(&Files { build: 4, ..bad(Defect::Crash, WORKER) }).unwrap();
    team.settle();
    assert_eq!(last_undo(&team).unprotected, [id(WEB)].into());
}

#[test]
fn scaling_and_a_forced_restart_do_not_end_the_duty_to_undo() {
    let mut team = Team::new(true);
    team.deploy(&bad(Defect::FailingCheck, WEB)).unwrap();
    team.run(5).scale(3);
    team.cluster.own_command(Command::Restart { app: id(WEB), force: true }, &[]).unwrap();
    team.settle();
    assert_eq!(team.look(), Files { replicas: 3, ..Files::first() }.look());
}

#[test]
fn a_rollback_after_a_correction_skips_the_failed_release_in_each_mode() {
    for on_failure in [OnFailure::Undo, OnFailure::KeepTrying] {
        let mut team = Team::new(true);
        for files in [bad(Defect::Crash, WEB), Files { build: 3, ..Files::first() }] {
            let request = Definitions { on_failure: Some(on_failure), ..team.request(&files) };
            team.cluster.release(&request, false, &[]).unwrap();
            team.settle();
            let keeps_trying = on_failure == OnFailure::KeepTrying && files.defect.is_some();
            assert_eq!(team.look().contains("a deployment"), keeps_trying);
        }
        team.roll_back("/shop").unwrap();
        team.settle();
        assert_eq!(team.look(), Files::first().look(), "{on_failure}");
    }
}

#[test]
fn scaling_is_no_release_to_return_to() {
    let mut team = Team::new(true);
    team.deploy(&Files { build: 2, ..Files::first() }).unwrap();
    for count in [0, 3] {
        team.settle();
        team.scale(count);
    }
    team.settle();
    team.roll_back(WEB).unwrap();
    team.settle();
    assert!(team.look().contains("3 of /shop/web 1 with the secret 1"));
}

#[test]
fn a_request_from_an_outdated_project_is_refused() {
    let mut team = Team::new(true);
    let base = Some(team.cluster.state().project_revision("/shop"));
    let request = Definitions { base, ..team.request(&Files { build: 2, ..Files::first() }) };
    team.scale(3);
    team.settle();
    assert_eq!(team.cluster.release(&request, false, &[]), Err(Refusal::Outdated));
}

#[test]
fn the_routes_of_marathon_keep_trying_with_safeguards() {
    let mut team = Team::new(true);
    let [web, ..] = bad(Defect::Crash, WEB).apps();
    team.cluster.put(WEB, web).unwrap();
    team.settle();
    assert!(team.look().contains("a deployment"));
}

#[test]
fn one_failed_check_does_not_undo_a_version_that_has_been_ready() {
    let mut team = Team::new(true);
    let files = Files { build: 2, ..Files::first() };
    team.deploy(&files).unwrap();
    let new = team.run(1).cluster.tasks_where(|task| task.app == WORKER);
    team.cluster.fails_once.extend(new);
    team.settle();
    assert_eq!(team.look(), files.look());
}

#[test]
fn a_task_whose_process_has_ended_completes_no_release() {
    let mut team = Team::new(true);
    let files = Files { build: 2, ..Files::first() };
    let old = team.cluster.tasks_where(|task| task.app == WORKER);
    team.deploy(&files).unwrap();
    let all = team.run(1).cluster.tasks_where(|task| task.app == WORKER);
    let new = all.iter().find(|task| !old.contains(task)).unwrap();
    team.cluster.report_keeping(new, Keeping::ASKS_TO_END);
    assert!(team.run(20).look().contains("a deployment"));

    team.cluster.report_keeping(new, Keeping::RESTARTED);
    team.settle();
    assert_eq!(team.look(), files.look());
}

#[test]
fn a_new_leader_knows_that_a_process_has_ended() {
    for seconds_before_change in 1..12 {
        let mut team = Team::new(true);
        team.engine_delay = 12;
        let [.., mut db] = Files { db_version: 2, ..bad(Defect::Crash, DB) }.apps();
        db["healthChecks"] = json!([]);
        let request = team.cluster.release_of(&[db], &[]);
        team.cluster.release(&request, false, &[]).unwrap();
        team.run(seconds_before_change).lose_leader(0).settle();
        assert_eq!(team.look(), Files::first().look(), "after {seconds_before_change} s");
    }
}

#[test]
fn a_crash_while_no_scheduler_leads_completes_no_release() {
    let mut team = Team::new(true);
    let [_, worker, _] = bad(Defect::LateCrash, WORKER).apps();
    let request = team.cluster.release_of(&[worker], &[]);
    team.cluster.release(&request, false, &[]).unwrap();
    team.run(2).lose_leader(4).settle();
    assert_eq!(team.look(), Files::first().look());
}

#[test]
fn a_new_leader_goes_on_counting_crashes() {
    let mut team = Team::new(true);
    team.deploy(&bad(Defect::Crash, WEB)).unwrap();
    for _ in 0..6 {
        team.run(3).lose_leader(0);
    }
    assert!(last_undo(&team).restored.contains(&id(WEB)));
}

#[test]
fn a_database_without_checks_goes_back_if_it_crashes_after_its_start_check() {
    let mut team = Team::new(true);
    let files = Files { db_version: 2, ..bad(Defect::FailingCheck, WEB) };
    let [mut web, worker, mut db] = files.apps();
    web["healthChecks"][0]["gracePeriodSeconds"] = json!(100);
    db["healthChecks"] = json!([]);
    let request = team.cluster.release_of(&[web, worker, db], &[]);
    team.cluster.release(&request, false, &[]).unwrap();
    for _ in 0..3 {
        let running = team.run(12).cluster.tasks_where(|task| task.app == DB);
        team.cluster.set_task_state(&running[0], TaskState::Failed);
    }
    team.settle();
    assert_eq!(team.look(), Files::first().look());
}

#[test]
fn a_kept_database_goes_back_only_if_each_of_its_runs_ends_soon() {
    let cases = [(10, false, 1), (30, false, 2), (30, true, 2)];
    for (first_run_seconds, loses_leader, db_version) in cases {
        let mut team = Team::new(true);
        let [.., mut db] = Files { db_version: 2, ..bad(Defect::FailingCheck, DB) }.apps();
        db["healthChecks"][0]["gracePeriodSeconds"] = json!(1);
        let request = team.cluster.release_of(&[db], &[]);
        team.cluster.release(&request, false, &[]).unwrap();
        let plan = team.run(first_run_seconds).roll_back("/shop").unwrap();
        assert_eq!(Vec::from_iter(plan.kept.keys()), [DB]);
        for crash in 0..if loses_leader { 4 } else { 3 } {
            let running = team.cluster.tasks_where(|task| task.app == DB);
            team.cluster.set_task_state(&running[0], TaskState::Failed);
            if loses_leader && crash == 0 {
                team.lose_leader(0);
            }
            team.run(10);
        }
        team.settle();
        assert_eq!(team.look(), Files { db_version, ..Files::first() }.look());
        assert!(team.roll_back("/shop").unwrap().already_undone);
    }
}

#[test]
fn the_way_further_back_skips_a_release_that_was_rolled_back() {
    let mut team = Team::new(true);
    let first = team.cluster.state().apps[&id(WEB)].version.to_string();
    for build in [2, 3] {
        team.deploy(&Files { build, ..Files::first() }).unwrap();
        team.settle();
    }
    team.roll_back("/shop").unwrap();
    team.settle();
    team.deploy(&Files { build: 4, ..bad(Defect::Crash, WEB) }).unwrap();
    team.settle();
    for path in ["/shop", WEB] {
        assert_eq!(team.roll_back(path).unwrap().version.as_ref(), Some(&first), "{path}");
    }
}
