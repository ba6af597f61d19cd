//! Instances with persistent volumes.

use super::simulation::{Simulation, id, update};
use crate::core::{Change, Command, KillScope};
use crate::model::{Claim, GroupChange, GroupId, Timestamp};
use mesoform_api::labels::VOLUME_RETENTION_SECONDS;
use mesoform_mesos::{Resources, TaskState};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const DAY: f64 = 24.0 * 3600.0;

pub(super) fn database(instances: u32, size: u32) -> Value {
    let volume = json!({ "containerPath": "data", "mode": "RW", "persistent": { "size": size } });
    json!({
        "id": "/db", "cmd": "run", "cpus": 1, "mem": 16, "instances": instances,
        "container": { "type": "MESOS", "volumes": [volume] },
    })
}

/// A database with these volumes, which are deleted a day after its removal.
fn with_paths(paths: &[&str]) -> Value {
    let mut app = database(1, 100);
    let volume = |path| json!({ "containerPath": path, "persistent": { "size": 100 } });
    app["container"]["volumes"] = paths.iter().map(volume).collect();
    app["labels"][VOLUME_RETENTION_SECONDS.name] = DAY.to_string().into();
    app
}

fn with_database(instances: u32) -> Simulation {
    let mut simulation = Simulation::with_agents(3);
    simulation.create(database(instances, 100)).settle().expect_deployed();
    simulation
}

impl Simulation {
    fn claims(&self) -> Vec<Claim> {
        self.state().with_reservation().iter().filter_map(|instance| instance.claim()).collect()
    }

    fn unused_paths(&self) -> Vec<String> {
        self.state().unused_volumes().iter().map(|(_, it)| it.container_path.clone()).collect()
    }

    fn database_remedy(&self) -> String {
        let view = self.core.view(self.now());
        view.app_problem(&id("/db"), self.now().wall).unwrap().remedy.unwrap()
    }

    fn reason(&self) -> String {
        let view = self.core.view(self.now());
        view.waiting_in_queue(&id("/db"), self.now().wall).unwrap().reason
    }

    fn wipe_database(&mut self) -> &mut Self {
        let scope = KillScope::App { app: id("/db"), host: None };
        self.command(Command::Wipe { scope }).unwrap();
        self
    }
}

#[test]
fn an_instance_returns_to_its_volume_and_port_after_a_crash() {
    let mut simulation = with_database(1);
    let (volumes, before) = (simulation.volumes(), simulation.state().all_instances().remove(0));
    simulation.set_task_state(&before.task_id(), TaskState::Failed).settle();
    let after = simulation.state().all_instances().remove(0);
    assert_eq!(after.task_id(), format!("{}._app.2", before.id));
    assert_eq!((&after.ports, simulation.mounted_volumes()), (&before.ports, volumes));
}

#[test]
fn an_update_resizes_the_reservation_of_one_instance_after_the_other() {
    let mut simulation = with_database(3);
    let volumes = simulation.volumes();
    for (cpus, size) in [(2, 50), (1, 300)] {
        let mut update = database(3, size);
        update["cpus"] = cpus.into();
        simulation.put("/db", update).unwrap();
        simulation.expect_running("/db", 2).settle().expect_deployed();
        let reserved = simulation.reserved();
        assert_eq!(reserved.scalar("cpus"), f64::from(3 * cpus));
        assert_eq!(reserved.scalar("disk"), f64::from(3 * size));
        assert_eq!(simulation.mounted_volumes(), volumes);
    }
}

#[test]
fn an_instance_that_outgrows_its_agent_waits_and_can_be_rolled_back() {
    let mut simulation = with_database(1);
    simulation.agents[1].cpus = 64_000;
    simulation.put("/db", json!({ "cpus": 5 })).unwrap();
    simulation.settle().expect_launches(1);
    assert_eq!(
        simulation.reason(),
        "it needs h1: 1 agent lacks CPUs: 5 asked, 4 free; the old instances keep running"
    );
    let deployment = simulation.last_deployment_id.clone();
    simulation.command(Command::Cancel { deployment, force: false }).unwrap();
    assert_eq!(simulation.settle().expect_deployed().hosts("/db"), ["h1"]);
}

#[test]
fn suspended_instances_keep_their_volumes_and_the_last_one_returns_first() {
    let mut simulation = with_database(2);
    let all = simulation.volumes();
    let last = simulation.scale("/db", 1).settle().mounted_volumes();
    simulation.put("/db", json!({ "cmd": "other" })).unwrap();
    assert_eq!(simulation.settle().mounted_volumes(), last);
    simulation.scale("/db", 0).wait(2.0 * DAY).failover().expect_deployed();
    assert_eq!(simulation.scale("/db", 1).settle().mounted_volumes(), last);
    simulation.slow_kills = true;
    simulation.scale("/db", 0).scale("/db", 2).send_offers().send_offers().settle();
    assert_eq!((simulation.volumes(), simulation.mounted_volumes()), (all.clone(), all));
}

#[test]
fn an_instance_waits_for_its_agent_even_if_that_gets_a_new_id() {
    let mut simulation = with_database(1);
    let volumes = simulation.volumes();
    simulation.agent_lost(0).wait(3600.0).settle().expect_launches(1);
    let remedy = simulation.database_remedy();
    assert!(remedy.contains("the volume data") && remedy.contains("app wipe /db "), "{remedy}");
    simulation.agent_back_with_new_id(0).settle().expect_running("/db", 1);
    assert_eq!(simulation.mounted_volumes(), volumes);
}

#[test]
fn an_instance_on_a_drained_host_stops_and_waits() {
    let mut simulation = with_database(1);
    simulation.command(Command::Drain { host: "h1".to_owned() }).unwrap();
    assert_eq!(simulation.settle().task_count("/db"), 0);
    assert_eq!(simulation.reason(), "waits for its volumes on h1: the host is drained");
    assert!(simulation.wait(31.0).database_remedy().contains("`mesoform undrain h1`"));
    simulation.command(Command::Undrain { host: "h1".to_owned() }).unwrap();
    assert_eq!(simulation.settle().hosts("/db"), ["h1"]);
}

#[test]
fn an_instance_on_a_drained_host_waits_for_its_neighbours_for_a_limited_time() {
    for leaves in [true, false] {
        let mut simulation = with_database(1);
        let web = json!({ "id": "/web", "cmd": "serve", "cpus": 0.1, "constraints": [["hostname", "IS", "h1"]] });
        simulation.create(web);
        simulation.settle().command(Command::Drain { host: "h1".to_owned() }).unwrap();
        assert_eq!(simulation.wait(60.0).failover().settle().task_count("/db"), 1);
        match leaves {
            true => simulation.scale("/web", 0).wait(5.0),
            false => simulation.wait(245.0),
        };
        assert_eq!(simulation.settle().task_count("/db"), 0);
    }
}

#[test]
fn a_lost_volume_is_only_replaced_after_a_wipe() {
    let mut simulation = with_database(1);
    simulation.agent_lost(0).wait(60.0).agents[0].reserved = Resources::new();
    simulation.agent_back_with_new_id(0).wait(5.0).settle();
    let now = simulation.now();
    assert_eq!(simulation.core.view(now).app_problems(now.wall).count(), 1);
    simulation.wait(600.0).settle().expect_launches(1);
    assert!(
        simulation.reason().contains("the agent does not have them"),
        "{}",
        simulation.reason()
    );
    simulation.wipe_database().settle().expect_running("/db", 1);
    assert_eq!(simulation.claims(), [Claim::Held]);
}

#[test]
fn a_wiped_instance_on_a_lost_agent_is_replaced_and_deleted_when_that_returns() {
    let mut simulation = with_database(1);
    simulation.agent_lost(0).wipe_database().settle().expect_running("/db", 1);
    assert_eq!(simulation.volumes().len(), 2);
    simulation.agent_back(0).settle();
    assert_eq!((simulation.volumes().len(), simulation.claims()), (1, vec![Claim::Held]));
}

#[test]
fn a_destroyed_app_keeps_its_volumes_unless_its_label_sets_a_time() {
    let mut simulation = with_database(1);
    let volumes = simulation.volumes();
    simulation.delete("/db").expect_deployed().settle();
    assert_eq!(simulation.reserved().to_string(), "disk:100");
    simulation.wait(2.0 * DAY).failover().settle().create(database(0, 100));
    assert_eq!(simulation.wait(DAY).settle().scale("/db", 1).settle().mounted_volumes(), volumes);
    simulation.put("/db", with_paths(&["data"])).unwrap();
    assert_eq!(simulation.delete("/db").wait(DAY - 600.0).settle().volumes(), volumes);
    simulation.failover().wait(600.0).settle();
    assert!(simulation.reserved().is_empty() && simulation.claims().is_empty());
    assert!(simulation.suppressed);
}

#[test]
fn volumes_that_a_backup_does_not_know_are_kept_until_their_app_returns() {
    let mut simulation = Simulation::with_agents(3);
    let backup = simulation.records.clone();
    let volumes = simulation.create(database(2, 100)).settle().volumes();
    simulation.restore(&backup).wait(2.0 * DAY).settle();
    assert_eq!((simulation.task_count("/db"), simulation.claims()), (0, vec![Claim::Unknown; 2]));
    assert_eq!(simulation.create(database(2, 100)).settle().mounted_volumes(), volumes);
}

#[test]
fn a_retention_from_a_backup_deletes_nothing() {
    let mut simulation = with_database(1);
    simulation.put("/db", with_paths(&["data"])).unwrap();
    let backup = simulation.delete("/db").records.clone();
    let volumes = simulation.create(database(1, 100)).settle().wait(2.0 * DAY).volumes();
    assert_eq!(simulation.restore(&backup).settle().volumes(), volumes);
    assert_eq!(simulation.unused_paths(), ["data"]);
}

#[test]
fn a_leader_that_fails_between_two_operations_leaks_nothing() {
    for count in 0..=2 {
        let mut simulation = Simulation::with_agents(3);
        simulation.create(database(1, 100)).crash_between_operations(count).settle();
        simulation.expect_deployed();
        assert_eq!((simulation.reserved().milli("cpus"), simulation.volumes().len()), (1000, 1));
        simulation.scale("/db", 0).wipe_database().crash_between_operations(count).settle();
        assert!(simulation.reserved().is_empty() && simulation.claims().is_empty(), "{count}");
    }
}

#[test]
fn a_rollback_to_a_version_without_volumes_keeps_them() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/db", 1).settle().put("/db", database(1, 100)).unwrap();
    simulation.wait(1.0).send_offers().send_offers().send_offers();
    assert_eq!(simulation.mounted_volumes().len(), 1);
    let deployment = simulation.last_deployment_id.clone();
    simulation.command(Command::Cancel { deployment, force: false }).unwrap();
    simulation.settle().expect_deployed().expect_running("/db", 1);
    assert_eq!(simulation.unused_paths(), ["data"]);
    assert_eq!(simulation.reserved().to_string(), "disk:100");
}

#[test]
fn a_stable_index_stays_with_its_volume() {
    let mut app = database(3, 100);
    app["labels"]["MESOFORM_STABLE_INDEX"] = "true".into();
    let mut simulation = Simulation::with_agents(3);
    let by_index = |simulation: &mut Simulation| -> BTreeMap<_, _> {
        let all = simulation.settle().expect_deployed().state().all_instances();
        all.iter().map(|it| (it.index.unwrap(), it.volumes().to_vec())).collect()
    };
    let before = by_index(simulation.create(app));
    assert_eq!(by_index(simulation.scale("/db", 0).scale("/db", 1))[&0], before[&0]);
    let instance = simulation.state().all_instances()[0].task_id();
    simulation.command(Command::Wipe { scope: KillScope::Tasks(vec![instance]) }).unwrap();
    assert_ne!(by_index(&mut simulation)[&0], before[&0]);
    let after = by_index(simulation.scale("/db", 3));
    assert_eq!((&after[&1], &after[&2]), (&before[&1], &before[&2]));
}

#[test]
fn no_time_runs_while_an_app_has_the_id() {
    let mut waiting = with_paths(&["data"]);
    waiting["dependencies"] = json!(["/first"]);
    for returning in [waiting, with_paths(&["renamed"]), with_paths(&[])] {
        let mut simulation = Simulation::with_agents(1);
        let volumes = simulation.create(with_paths(&["data"])).settle().volumes();
        let apps = [("/db", returning), ("/first", json!({ "cmd": "run", "cpus": 99 }))];
        let changes = apps.map(|(app, it)| Change { app: id(app), update: update(&it) }).into();
        let command = Command::Update { changes, partial: false, may_create: true, force: false };
        simulation.delete("/db").settle().command(command).unwrap();
        simulation.wait(DAY).settle().delete("/db").settle();
        assert!(simulation.volumes().is_superset(&volumes));
    }
}

#[test]
fn the_timer_of_an_earlier_release_is_cancelled() {
    let mut simulation = with_database(1);
    let volumes = simulation.delete("/db").settle().volumes();
    let (never, now) = (Timestamp::NEVER.to_string(), simulation.now().wall.to_string());
    simulation.records.values_mut().for_each(|record| *record = record.replace(&never, &now));
    assert_eq!(simulation.failover().settle().volumes(), volumes);
    assert!(simulation.records.values().any(|it| it.contains(r#""until":"9999-01-01T"#)));
}

#[test]
fn an_app_gets_further_volumes_and_keeps_its_data_through_a_failover() {
    for (is_removed, operations) in
        [false, true].into_iter().flat_map(|it| [(it, 0), (it, 1), (it, 2)])
    {
        let mut simulation = with_database(1);
        let volumes = simulation.volumes();
        if is_removed {
            simulation.delete("/db").settle();
        }
        simulation.put("/db", with_paths(&["data", "/var/log"])).unwrap();
        simulation.crash_between_operations(operations).settle().expect_deployed();
        let mounted = simulation.mounted_volumes();
        assert!(mounted.len() == 2 && mounted.is_superset(&volumes), "{mounted:?}");
        assert_eq!(simulation.reserved().scalar("disk"), 200.0);
    }
}

#[test]
fn a_rollback_keeps_a_further_volume_for_the_next_update() {
    for has_deadline in [false, true] {
        let mut simulation = with_database(1);
        let (first, mut app) = (simulation.volumes(), with_paths(&["data", "logs"]));
        app["labels"]["MESOFORM_DEADLINE_SECONDS"] = "60".into();
        simulation.put("/db", app.clone()).unwrap();
        if has_deadline {
            simulation.send_offers().wait(61.0);
        } else {
            assert!(simulation.settle().put("/db", with_paths(&["logs"])).is_err());
            simulation.put("/db", database(1, 100)).unwrap();
        }
        assert_eq!(simulation.settle().expect_deployed().mounted_volumes(), first);
        assert_eq!(simulation.unused_paths(), ["logs"]);
        let both = simulation.volumes();
        simulation.put("/db", app).unwrap();
        assert_eq!(simulation.settle().mounted_volumes(), both);
    }
}

#[test]
fn an_app_that_returns_with_other_volumes_keeps_the_common_ones() {
    let mut simulation = Simulation::with_agents(3);
    let volumes = simulation.create(with_paths(&["data", "logs"])).settle().volumes();
    simulation.delete("/db").settle().create(with_paths(&["data", "wal"])).settle();
    assert_eq!(simulation.mounted_volumes().intersection(&volumes).count(), 1);
    assert_eq!(simulation.unused_paths(), ["logs"]);
    assert!(simulation.scale("/db", 0).wipe_database().settle().reserved().is_empty());
}

#[test]
fn a_suspended_instance_does_not_replace_a_wiped_one() {
    let mut simulation = with_database(2);
    let old = simulation.volumes();
    let task = simulation.scale("/db", 1).settle().state().all_instances()[0].task_id();
    simulation.command(Command::Wipe { scope: KillScope::Tasks(vec![task]) }).unwrap();
    simulation.failover().settle().expect_running("/db", 1);
    assert!(simulation.mounted_volumes().is_disjoint(&old));
    assert_eq!(simulation.scale("/db", 2).settle().mounted_volumes().intersection(&old).count(), 1);
}

#[test]
fn of_several_former_apps_the_one_with_the_same_volumes_returns() {
    let mut simulation = Simulation::with_agents(1);
    let data = simulation.create(with_paths(&["data"])).settle().mounted_volumes();
    simulation.delete("/db").create(with_paths(&["dta"])).settle();
    simulation.put("/db", with_paths(&["dta", "data"])).unwrap();
    simulation.settle().delete("/db").create(with_paths(&["data"])).settle();
    assert_eq!(simulation.mounted_volumes(), data);
}

#[test]
fn no_volume_is_deleted_while_a_rollback_can_bring_its_app_back() {
    let (mut simulation, mut app) = (Simulation::with_agents(1), database(1, 10));
    app["labels"][VOLUME_RETENTION_SECONDS.name] = json!("1");
    let data = simulation.create(app).settle().mounted_volumes();
    let broken = json!({ "id": "/web", "cmd": "run", "cpus": 99, "labels": { "MESOFORM_DEADLINE_SECONDS": "40" } });
    let change = GroupChange::read(&json!({ "apps": [broken] }), &GroupId::root()).unwrap();
    simulation
        .command(Command::ChangeGroup { change: Box::new(change), options: Default::default() })
        .unwrap();
    assert_eq!(simulation.settle().settle().settle().mounted_volumes(), data);
}

#[test]
fn after_a_restore_an_instance_with_newer_volumes_serves_until_it_is_replaced() {
    let mut simulation = Simulation::with_agents(1);
    let backup = simulation.create_app("/db", 1).settle().records.clone();
    let data = simulation.delete("/db").create(database(1, 10)).settle().mounted_volumes();
    assert_eq!(simulation.restore(&backup).wait(20.0).mounted_volumes(), data);
    assert_eq!(simulation.settle().expect_running("/db", 1).unused_paths(), ["data"]);
}

#[test]
fn a_constraint_chooses_among_retained_volumes() {
    for host in ["h1", "h2"] {
        let (mut simulation, mut app) = (with_database(2), database(1, 100));
        app["constraints"] = json!([["hostname", "IS", host]]);
        assert_eq!(simulation.delete("/db").settle().create(app).settle().hosts("/db"), [host]);
    }
}
