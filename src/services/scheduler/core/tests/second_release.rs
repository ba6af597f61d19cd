//! Releases that meet another release, a migration, or a rollback.

use super::simulation::{Simulation, id, update};
use crate::core::{
    Change, Command, CommandResult, Consent, Definitions, KillScope, Refusal, SecretChange,
};
use crate::model::SecretRecord;
use mesoform_api::apps::{AppProblem, ProblemKind};
use mesoform_api::images::StoredImage;
use mesoform_api::releases::{CommandRequest, CommandState};
use mesoform_api::risks::RiskKind;
use mesoform_mesos::TaskState;
use mesoform_oci::Digest;
use serde_json::{Value, json};

fn app(name: &str, version: &str) -> Value {
    json!({ "id": name, "cmd": version, "cpus": 0.1 })
}

fn with(mut app: Value, field: &str, value: Value) -> Value {
    app[field] = value;
    app
}

fn migrating(version: &str) -> Value {
    with(app("/web", version), "labels", json!({ "MESOFORM_PRE_DEPLOY": "migrate" }))
}

fn job(version: &str) -> Value {
    json!({ "name": "report", "command": version, "schedule": "R/2100-01-01T00:00:00Z/P1D" })
}

fn risks<T: std::fmt::Debug>(result: Result<T, Refusal>) -> Vec<String> {
    let Err(Refusal::Risky(open)) = result else { panic!("{result:?}") };
    open.risks.into_iter().map(|risk| risk.kind).collect()
}

impl Simulation {
    fn ship(&mut self, apps: &[Value], jobs: &[Value]) -> &mut Self {
        assert_eq!(self.release(&self.release_of(apps, jobs), false, &[]).unwrap().waits, None);
        self
    }

    fn go_on(&mut self) -> &mut Self {
        (0..5).for_each(|_| _ = self.list_agents().answer_survey().launch().wait(1.0));
        self.expect_stored_state();
        self
    }

    fn end_all(&mut self, command: &str, state: TaskState) -> &mut Self {
        for task in self.tasks_where(|it| it.definition.cmd.as_deref() == Some(command)) {
            self.set_task_state(&task, state);
        }
        self
    }

    /// The commands of all tasks.
    fn running_commands(&self) -> String {
        let mut all = Vec::from_iter(self.tasks.values().flat_map(|it| it.definition.cmd.clone()));
        all.sort();
        all.join(" ")
    }

    fn return_to(&mut self, app: Value) -> Result<crate::core::DeployResult, Refusal> {
        self.release(&Definitions { is_return: true, ..self.release_of(&[app], &[]) }, false, &[])
    }

    fn undo(&mut self) -> Result<CommandResult, Refusal> {
        self.own_command(
            Command::Cancel { deployment: self.last_deployment_id.clone(), force: false },
            &[],
        )
    }

    fn patch(&mut self, fields: Value, force: bool) -> &mut Self {
        let changes = vec![Change { app: id("/web"), update: update(&fields) }];
        self.own_command(Command::Update { changes, partial: true, may_create: false, force }, &[])
            .unwrap();
        self
    }

    fn job_version(&self) -> Value {
        self.job("report").definition.to_json()["command"].take()
    }

    fn command_states(&self) -> Vec<CommandState> {
        self.state().commands_of(&id("/web")).map(|it| it.status.state).collect()
    }

    fn problem_of_web(&self) -> Option<AppProblem> {
        self.core.view(self.now()).app_problem(&id("/web"), self.now().wall)
    }
}

/// `v1` serves, and the migration of `v2` runs.
fn in_migration() -> Simulation {
    let mut cluster = Simulation::with_agents(2);
    cluster
        .ship(&[app("/web", "v1")], &[job("v1")])
        .go_on()
        .ship(&[migrating("v2")], &[job("v2")])
        .go_on();
    cluster
}

#[test]
fn waiting_releases_keep_their_order_under_a_new_leader() {
    let mut cluster = in_migration();
    let waiting = ["v3", "v4"].map(|version| {
        let release = cluster.release_of(&[app("/web", version)], &[job(version)]);
        let turn = cluster.wait(1.0).release(&release, false, &[]).unwrap().waits.unwrap();
        assert!(turn.is_migration);
        (release, crate::core::OnConflict::Wait { ticket: Some(turn.ticket) })
    });
    cluster.failover().end_all("migrate", TaskState::Finished).send_offers();
    let [first, second] = &waiting;
    assert!(cluster.release_with(&first.0, first.1, &[]).unwrap().waits.is_some());
    assert_eq!(cluster.launch().expect_deployed().job_version(), "v2");
    assert!(cluster.release_with(&second.0, second.1, &[]).unwrap().waits.is_some());
    for ((release, turn), version) in [(first, "v3"), (second, "v4")] {
        cluster.release_with(release, *turn, &[]).unwrap();
        assert_eq!(cluster.go_on().running_commands(), version);
    }
    assert_eq!(cluster.command_states(), [CommandState::Succeeded]);
}

#[test]
fn killing_a_migration_is_a_risk_that_only_safeguards_and_own_routes_refuse() {
    let mut cluster = in_migration();
    let forced = cluster.release_of(&[app("/web", "v3")], &[]);
    assert_eq!(risks(cluster.release(&forced, true, &[])), ["kill-migration"]);
    assert_eq!(risks(cluster.undo()), ["kill-migration"]);
    for (safeguards, is_own_route, left) in
        [(true, true, "migrate v1"), (true, false, ""), (false, true, "")]
    {
        let mut cluster = in_migration();
        cluster.command(Command::SetSafeguards(safeguards)).unwrap();
        let consent = Consent { is_own_route, ..Consent::default() };
        let _ = cluster
            .failover()
            .command_with(Command::Delete { app: id("/web"), force: true }, consent);
        assert_eq!(cluster.go_on().running_commands(), left);
    }
    cluster.release(&forced, true, &[RiskKind::KillMigration]).unwrap();
    assert_eq!(cluster.go_on().running_commands(), "v3");
    assert_eq!(
        (cluster.command_states(), cluster.job_version()),
        (vec![CommandState::Failed], json!("v1"))
    );
}

#[test]
fn a_migration_on_a_silent_agent_is_unknown_until_the_agent_returns_or_is_given_up() {
    for returns in [true, false] {
        let mut cluster = in_migration();
        let agent = cluster.tasks.values().find(|it| it.definition.id.is_job_run()).unwrap().agent;
        cluster.agents_silent(&[agent]).wait(70.0).go_on().failover().go_on().expect_deployed();
        assert_eq!(cluster.command_states(), [CommandState::Unknown]);
        assert_eq!(cluster.problem_of_web().unwrap().kind, ProblemKind::Migration);
        let again = cluster.release_of(&[migrating("v2")], &[]);
        assert_eq!(risks(cluster.release(&again, false, &[])), ["beside-unknown-migration"]);
        if returns {
            assert!(
                cluster
                    .agent_back(agent)
                    .go_on()
                    .release(&again, false, &[])
                    .unwrap()
                    .waits
                    .is_some()
            );
            assert_eq!(
                cluster.end_all("migrate", TaskState::Finished).command_states(),
                [CommandState::Succeeded]
            );
        } else {
            cluster.release(&again, false, &[RiskKind::BesideUnknownMigration]).unwrap();
            assert_eq!(
                cluster.go_on().command_states(),
                [CommandState::Unknown, CommandState::Running]
            );
        }
    }
}

#[test]
fn during_a_long_migration_a_client_attaches_and_the_old_version_scales() {
    let mut cluster = in_migration();
    let plan = cluster
        .release(&cluster.release_of(&[migrating("v2")], &[job("v2b")]), false, &[])
        .unwrap();
    assert_eq!(
        (plan.attached_to.as_ref(), plan.commands.len()),
        (Some(&cluster.last_deployment_id), 1)
    );
    assert_eq!(
        cluster.patch(json!({ "instances": 2 }), false).failover().go_on().running_commands(),
        "migrate v1 v1"
    );
    assert_eq!((cluster.problem_of_web(), cluster.job_version()), (None, json!("v1")));
    assert_eq!(cluster.wait(600.0).problem_of_web().unwrap().kind, ProblemKind::Migration);
    assert_eq!(cluster.end_all("migrate", TaskState::Finished).go_on().running_commands(), "v2 v2");
    assert_eq!(cluster.job_version(), "v2b");
}

#[test]
fn a_forced_scaling_takes_the_jobs_of_the_release_with_it() {
    let mut cluster = in_migration();
    cluster.end_all("migrate", TaskState::Finished).patch(json!({ "instances": 2 }), true);
    assert_eq!(cluster.job_version(), "v1");
    assert_eq!(cluster.go_on().job_version(), "v2");
}

#[test]
fn a_correction_replaces_a_failed_release_and_keeps_its_order() {
    let mut cluster = Simulation::with_agents(2);
    let web = with(migrating("web"), "dependencies", json!(["/db"]));
    cluster.ship(&[app("/db", "broken"), web.clone()], &[job("v1")]);
    (0..4).for_each(|_| _ = cluster.wait(5.0).send_offers().end_all("broken", TaskState::Failed));
    assert_eq!(
        cluster.ship(&[app("/db", "db"), web], &[job("v1")]).send_offers().running_commands(),
        "db"
    );
    assert_eq!(cluster.go_on().running_commands(), "db migrate");
    assert_eq!(
        cluster.end_all("migrate", TaskState::Finished).go_on().expect_deployed().job_version(),
        "v1"
    );
}

#[test]
fn jobs_return_with_their_app_without_a_run_and_stay_disabled() {
    let mut cluster = Simulation::with_agents(2);
    let at_once = with(job("v1"), "schedule", json!("R//P1D"));
    cluster.ship(&[app("/web", "old")], &[at_once]).go_on().end_all("v1", TaskState::Finished);
    let added = with(job("new"), "name", json!("added"));
    cluster.ship(&[app("/web", "new")], &[job("v2"), added]).go_on().failover();
    cluster.return_to(app("/web", "old")).unwrap();
    assert_eq!(cluster.go_on().running_commands(), "old");
    assert_eq!((cluster.job_version(), cluster.job("report").state.last_number), (json!("v1"), 1));
    cluster.return_to(app("/web", "new")).unwrap();
    assert_eq!(cluster.go_on().job_version(), "v2");
    assert!(cluster.job("added").definition.disabled);

    let warnings = cluster.define(job("by hand")).return_to(app("/web", "old")).unwrap().warnings;
    assert_eq!(warnings, ["the job report stays as it is, since it was changed after the release"]);
    assert_eq!(cluster.go_on().job_version(), "by hand");
}

#[test]
fn other_apps_and_jobs_wait_for_the_promotion_and_the_stable_secret_is_in_use() {
    let apps = |version: &str| {
        [
            with(app("/web", version), "secrets", json!({ "key": { "source": version } })),
            app("/worker", &format!("work-{version}")),
        ]
    };
    let mut cluster = Simulation::with_agents(2);
    cluster.set_secret("v1").set_secret("v2").ship(&apps("v1"), &[job("v1")]).go_on();
    let canary = Definitions {
        canary_percent: Some(10),
        canary_apps: [id("/web")].into(),
        ..cluster.release_of(&apps("v2"), &[job("v2")])
    };
    cluster.release(&canary, false, &[]).unwrap();
    cluster.command(Command::RemoveSecret { name: "v1".into(), force: false }).unwrap_err();
    cluster.force_put("/worker", json!({ "instances": 2 })).unwrap_err();
    assert_eq!(
        cluster.go_on().set_secret("v2").release(&canary, false, &[]).unwrap().old_secrets.len(),
        1
    );
    assert_eq!(cluster.go_on().failover().go_on().running_commands(), "v1 v2 work-v1");
    assert_eq!(
        (cluster.job_version(), cluster.state().old_secrets_of(&id("/web"))),
        (json!("v1"), vec![])
    );
    cluster.command(Command::Promote { app: id("/web") }).unwrap();
    assert_eq!(
        (cluster.go_on().running_commands(), cluster.job_version()),
        ("v2 work-v2".into(), json!("v2"))
    );
}

#[test]
fn a_refused_release_sets_no_secret_and_an_accepted_one_removes_in_order() {
    let mut cluster = in_migration();
    cluster.ship(&[app("/renamed", "renamed"), app("/orphan", "orphan")], &[]).go_on();
    let after = SecretRecord { name: "key".into(), ..SecretRecord::default() };
    let release = Definitions {
        secrets: vec![SecretChange { before: None, after, has_new_value: true }],
        remove_first: vec![id("/renamed")],
        remove_last: vec![id("/orphan")],
        ..cluster.release_of(&[app("/web", "v3")], &[])
    };
    let before = cluster.state();
    cluster.release(&release, true, &[]).unwrap_err();
    assert_eq!(cluster.state(), before);
    cluster.end_all("migrate", TaskState::Finished).go_on().slow_kills = true;
    cluster.release(&release, false, &[]).unwrap();
    assert_eq!(cluster.go_on().failover().go_on().running_commands(), "orphan renamed v2");
    cluster.end_killed_tasks().slow_kills = false;
    assert_eq!(cluster.send_offers().running_commands(), "orphan v2 v3");
    assert_eq!(
        (cluster.go_on().running_commands(), cluster.state().secrets.len()),
        ("v3".into(), 1)
    );
}

#[test]
fn a_rollback_says_that_a_secret_keeps_its_new_value() {
    let web =
        |version| with(app("/web", version), "secrets", json!({ "key": { "source": "key" } }));
    let mut cluster = Simulation::with_agents(2);
    cluster.set_secret("key").ship(&[web("v1")], &[]).go_on().ship(&[web("v2")], &[]).go_on();
    assert_eq!(cluster.set_secret("key").problem_of_web(), None);
    cluster.ship(&[web("v2")], &[]).undo().unwrap();
    assert_eq!(cluster.go_on().failover().problem_of_web().unwrap().kind, ProblemKind::Secret);
    assert_eq!(cluster.ship(&[web("v2")], &[]).go_on().problem_of_web(), None);
    assert_eq!(risks(cluster.return_to(web("v1"))), ["rollback-past-secret"]);
}

#[test]
fn a_rolled_back_image_and_one_from_a_registry_are_risks_and_only_unused_tags_expire() {
    let web = |image: &str| json!({ "id": "/web", "instances": 0, "container": { "docker": { "image": image } } });
    let push = |cluster: &mut Simulation, name: &str, build: u8| {
        let image = StoredImage {
            name: name.into(),
            digest: Digest::of(&[build]).to_string(),
            ..StoredImage::default()
        };
        cluster.wait(1.0).command(Command::TagImage(image.into())).unwrap();
    };
    let mut cluster = Simulation::with_agents(1);
    for build in [1, 2] {
        push(&mut cluster, "shop:latest", build);
        cluster.ship(&[web("shop")], &[]);
    }
    let first = *cluster.state().versions.get("/web").unwrap().keys().next().unwrap();
    cluster.wait(1.0).patch(json!({ "version": first }), false);
    for (image, risk) in [("shop", "rolled-back-image"), ("shop:2", "registry-image")] {
        assert_eq!(
            risks(cluster.release(&cluster.release_of(&[web(image)], &[]), false, &[])),
            [risk]
        );
    }
    push(&mut cluster, "shop:latest", 3);
    cluster.ship(&[web("shop")], &[]);
    for (name, build) in [("for:rollback", 1), ("old:unused", 4), ("new:unused", 5)] {
        push(&mut cluster, name, build);
    }
    cluster.command(Command::RemoveUnusedTags { before: cluster.now().wall }).unwrap();
    assert_eq!(
        Vec::from_iter(cluster.state().images.keys().cloned()).join(" "),
        "for:rollback new:unused shop:latest"
    );
}

fn with_volume(app: Value) -> Value {
    let volume = json!({ "containerPath": "data", "mode": "RW", "persistent": { "size": 1 } });
    with(app, "container", json!({ "type": "MESOS", "volumes": [volume] }))
}

#[test]
fn a_migration_with_volumes_runs_between_stop_and_start() {
    let labels = json!({ "MESOFORM_PRE_DEPLOY": "migrate", "MESOFORM_PRE_DEPLOY_VOLUMES": "true" });
    let mut cluster = Simulation::with_agents(3);
    for (version, end, then) in [
        ("v1", TaskState::Finished, "v1"),
        ("v2", TaskState::Failed, "v1"),
        ("v3", TaskState::Finished, "v3"),
    ] {
        cluster
            .ship(&[with_volume(with(app("/web", version), "labels", labels.clone()))], &[])
            .go_on()
            .failover();
        assert_eq!(cluster.go_on().wait(60.0).running_commands(), "migrate");
        assert_eq!(cluster.problem_of_web(), None);
        let task = cluster.tasks.values().next().unwrap();
        assert_eq!(task.instance.host, cluster.state().with_reservation()[0].host);
        assert_eq!(
            cluster.end_all("migrate", end).go_on().expect_deployed().running_commands(),
            then
        );
    }
    assert_eq!(cluster.volumes().len(), 1);
}

#[test]
fn a_single_command_gets_volumes_only_on_request_and_keeps_its_exit_code() {
    let mut cluster = Simulation::with_agents(2);
    cluster.ship(&[with_volume(app("/web", "v1"))], &[]).go_on();
    for volumes in [false, true].repeat(6) {
        let request = CommandRequest {
            args: vec!["echo".into(), "a b".into()],
            volumes,
            ..CommandRequest::default()
        };
        cluster.command(Command::RunOnce { app: id("/web"), request }).unwrap();
        assert_eq!(cluster.go_on().failover().go_on().running_commands(), "exec echo 'a b' v1");
        let task = cluster.tasks_where(|it| it.definition.id.is_job_run()).remove(0);
        let end = cluster.exit_status(&task, 3);
        let task = cluster.tasks.remove(&task).unwrap();
        assert_eq!(
            cluster.state().launch(task.instance, &task.definition).shared_volumes.len(),
            usize::from(volumes)
        );
        cluster.input(end);
    }
    let codes =
        Vec::from_iter(cluster.go_on().state().commands.values().map(|it| it.status.exit_code));
    assert_eq!(codes, [Some(3); 10]);
}

#[test]
fn an_index_that_is_scaled_away_serves_until_the_lower_one_is_back() {
    let web = with(
        with(app("/web", "v1"), "instances", json!(2)),
        "labels",
        json!({ "MESOFORM_STABLE_INDEX": "true" }),
    );
    for web in [web.clone(), with_volume(web)] {
        let mut cluster = Simulation::with_agents(2);
        let first =
            cluster.ship(&[web], &[]).go_on().tasks_where(|it| it.instance.index == Some(0));
        cluster
            .command(Command::Kill { scope: KillScope::Tasks(first), scale: true, force: false })
            .unwrap();
        let indexes = |cluster: &Simulation| {
            Vec::from_iter(cluster.tasks.values().flat_map(|it| it.instance.index))
        };
        assert_eq!(indexes(&cluster), [1]);
        assert_eq!(indexes(cluster.go_on().expect_deployed()), [0]);
    }
}

#[test]
fn only_with_safeguards_the_old_version_replaces_an_instance_after_a_failed_release() {
    for (safeguards, expected) in [(true, "v1"), (false, "v2")] {
        let mut cluster = Simulation::with_agents(2);
        cluster.command(Command::SetSafeguards(safeguards)).unwrap();
        cluster.ship(&[app("/web", "v1")], &[]).go_on().go_on().ship(&[app("/web", "v2")], &[]);
        (0..4).for_each(|_| _ = cluster.send_offers().end_all("v2", TaskState::Failed).wait(3.0));
        let problem = cluster.problem_of_web().map(|it| it.kind);
        assert_eq!(problem, (!safeguards).then_some(ProblemKind::Crashing));
        assert_eq!(cluster.end_all("v1", TaskState::Failed).go_on().running_commands(), expected);
    }
}

#[test]
fn releases_neither_enable_a_disabled_job_nor_take_that_of_another_app() {
    let mut cluster = Simulation::with_agents(2);
    cluster.command(Command::SetSafeguards(true)).unwrap();
    cluster.ship(&[app("/web", "v1")], &[job("v1")]).go_on().define(with(
        job("v1"),
        "disabled",
        json!(true),
    ));
    for version in ["v2", "v3"] {
        cluster.ship(&[app("/web", version)], &[job(version)]).go_on().go_on();
        assert!(cluster.job_version() == version && cluster.job("report").definition.disabled);
    }
    let copy = cluster.release_of(&[app("/staging", "v4")], &[job("v4")]);
    assert_eq!(risks(cluster.release(&copy, false, &[])), ["job-of-other-app"]);
}

#[test]
fn a_rollback_names_a_separate_job_that_keeps_the_image() {
    let mut cluster = Simulation::with_agents(1);
    let version = |image| {
        with(
            with(app("/web", "x"), "instances", json!(0)),
            "container",
            json!({ "docker": { "image": image } }),
        )
    };
    cluster.ship(&[version("web:1")], &[]).go_on().ship(&[version("web:2")], &[]).go_on();
    cluster.define(with(job("x"), "container", json!({ "type": "DOCKER", "image": "web:2" })));
    assert!(
        cluster
            .return_to(version("web:1"))
            .unwrap()
            .warnings
            .concat()
            .contains("report keeps the image")
    );
}

#[test]
fn a_release_of_only_a_job_is_not_passed_and_an_omitted_job_is_named() {
    let mut cluster = Simulation::with_agents(2);
    for (of_app, of_job) in [("v1", "v1"), ("v2", "v2"), ("v2", "broken")] {
        cluster.ship(&[app("/web", of_app)], &[job(of_job)]).go_on().go_on();
    }
    assert_eq!(risks(cluster.return_to(app("/web", "v1"))), ["rollback-past-job"]);
    let result =
        cluster.release(&cluster.release_of(&[app("/web", "v3")], &[]), false, &[]).unwrap();
    assert!(result.warnings.concat().contains("job remove report"));
}

#[test]
fn a_restart_replaces_a_rollback_that_fails() {
    let mut cluster = Simulation::with_agents(2);
    cluster.ship(&[app("/web", "v1")], &[]).go_on().go_on().ship(&[app("/web", "v2")], &[]);
    cluster.end_all("v1", TaskState::Failed).undo().unwrap();
    cluster.send_offers().end_all("v1", TaskState::Failed);
    cluster.own_command(Command::Restart { app: id("/web"), force: false }, &[]).unwrap();
}

#[test]
fn the_rollback_of_a_failed_correction_returns_all_apps_of_the_file() {
    let mut cluster = Simulation::with_agents(2);
    let file = |version: &str| [app("/web", version), app("/worker", &format!("work-{version}"))];
    cluster.ship(&file("v1"), &[]).go_on();
    for version in ["v2", "v3"] {
        cluster.ship(&file(version), &[]);
        for _ in 0..8 {
            cluster
                .send_offers()
                .end_all(&format!("work-{version}"), TaskState::Failed)
                .run_all_tasks()
                .wait(5.0);
        }
        assert!(cluster.running_commands().starts_with(&format!("{version} work-v1")));
    }
    cluster.undo().unwrap();
    assert_eq!(cluster.go_on().go_on().running_commands(), "v1 work-v1");
}

#[test]
fn an_undone_release_of_another_app_does_not_hide_the_rollback_of_a_build() {
    let digest = |build: u8| Digest::of(&[build]).to_string();
    let shop = |name: &str, build, instances: u8| {
        let image = mesoform_oci::Tag::meant_by("shop").unwrap().pinned(digest(build));
        json!({ "id": name, "instances": instances, "container": { "docker": { "image": image } } })
    };
    let mut cluster = Simulation::with_agents(1);
    for build in [1, 2] {
        let image = StoredImage {
            name: "shop:latest".into(),
            digest: digest(build),
            ..StoredImage::default()
        };
        cluster.wait(1.0).command(Command::TagImage(image.into())).unwrap();
        cluster
            .ship(&[shop("/web", build, 0)], &[])
            .ship(&[shop("/web-staging", build, build - 1)], &[]);
    }
    cluster.wait(1.0).undo().unwrap();
    let first = *cluster.state().versions.get("/web").unwrap().keys().next().unwrap();
    cluster.wait(1.0).patch(json!({ "version": first }), false);
    let again = cluster.release_of(&[shop("/web", 2, 0)], &[]);
    assert_eq!(risks(cluster.release(&again, false, &[])), ["rolled-back-image"]);
}

#[test]
fn with_safeguards_a_failing_release_ends_after_a_power_cut() {
    let mut cluster = Simulation::with_agents(2);
    cluster.command(Command::SetSafeguards(true)).unwrap();
    cluster.ship(&[app("/web", "v1")], &[]).go_on().go_on().ship(&[app("/web", "v2")], &[]);
    cluster.tasks.clear();
    cluster.failover();
    (0..6).for_each(|_| _ = cluster.send_offers().end_all("v2", TaskState::Failed).wait(3.0));
    assert_eq!(cluster.go_on().running_commands(), "v1");
}

#[test]
fn a_secret_that_only_a_restore_has_marked_is_not_blamed() {
    let web =
        |version| with(app("/web", version), "secrets", json!({ "key": { "source": "key" } }));
    let mut cluster = Simulation::with_agents(2);
    let backup = cluster.set_secret("key").ship(&[web("v1")], &[]).go_on().go_on().records.clone();
    cluster.end_all("v1", TaskState::Failed).go_on().go_on().restore(&backup).wait(120.0).go_on();
    assert_eq!(cluster.state().old_secrets_of(&id("/web")), ["key"]);
    cluster.ship(&[web("v2")], &[]).undo().unwrap();
    assert_eq!(cluster.go_on().problem_of_web(), None);
}
