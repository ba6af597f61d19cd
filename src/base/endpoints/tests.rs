use crate::protocol::Update;
use crate::*;
use proptest::prelude::*;
use std::sync::Arc;

fn instance(task: u8, health: Health) -> Instance {
    Instance {
        task_id: format!("task-{task}").into(),
        agent_id: "agent".into(),
        host: "h1".into(),
        address: [10, 0, 0, 1].into(),
        container_address: None,
        is_on_overlay: false,
        ports: vec![InstancePort { host: Some(31_000 + u16::from(task)), container: None }],
        health,
        index: None,
        is_draining: false,
        is_canary: false,
        names: Vec::new(),
    }
}

fn app(id: &str, instances: impl IntoIterator<Item = Instance>) -> AppEntry {
    AppEntry::new(App { id: id.into(), ..App::default() }, instances)
}

fn with_host(mut table: Table, name: &str) -> Table {
    let host = Host::new([10, 0, 0, 1].into(), [("agent".into(), 5051)].into());
    table.hosts.insert(name.into(), Arc::new(host));
    table
}

fn update_for(history: &History, table: &Table) -> Update {
    let [plain, compressed] = [false, true].map(|it| history.update_from(table.position, it));
    assert!(matches!(plain, crate::Encoded::Json(_)), "followers of the releases cannot read gzip");
    assert_eq!(plain.decode().unwrap(), compressed.decode().unwrap());
    plain.decode().unwrap()
}

fn follow(history: &History, table: &Table) -> Table {
    replica::apply(table, &update_for(history, table)).unwrap()
}

fn any_table() -> impl Strategy<Value = Table> {
    let health = prop::sample::select(vec![Health::Healthy, Health::Unhealthy, Health::Pending]);
    let instances = prop::collection::btree_map(0..5_u8, health, 0..4);
    let apps = prop::collection::btree_map("/[a-c]", (any::<bool>(), instances), 0..3);
    (apps, "h[12]").prop_map(|(apps, host)| {
        let entries = apps.into_iter().map(|(id, (has_health_checks, instances))| {
            let app = App { id: id.into(), has_health_checks, ..App::default() };
            AppEntry::new(app, instances.into_iter().map(|(task, health)| instance(task, health)))
        });
        with_host(entries.collect(), &host)
    })
}

proptest! {
    #[test]
    fn followers_get_the_table_of_the_leader_after_any_gap(
        steps in prop::collection::vec((any_table(), any::<bool>()), 1..20),
    ) {
        let (mut history, mut table) = (History::new(Table::default()), Table::default());
        history.finish_learning();
        for (next, polls) in steps {
            history.publish(next);
            if polls {
                table = follow(&history, &table);
                prop_assert_eq!(&table, &**history.table());
            }
        }
    }
}

#[test]
fn one_change_among_10_000_endpoints_is_small_and_leaves_other_apps_shared() {
    let healthy = || (0..10).map(|task| instance(task, Health::Healthy));
    let mut next: Table = (0..1000).map(|n| app(&format!("/app-{n}"), healthy())).collect();
    let mut history = History::new(next.clone());
    let before = follow(&history, &Table::default());
    next.apps.insert("/app-7".into(), Arc::new(app("/app-7", healthy().skip(1))));
    assert!(history.publish(next.clone()));
    assert!(!history.publish(next), "nothing has changed");
    assert!(
        matches!(history.update_from(before.position, true), crate::Encoded::Json(it) if it.len() < 300)
    );
    let after = follow(&history, &before);
    let is_shared = |(id, entry)| Arc::ptr_eq(&before.apps[id], entry);
    assert_eq!(after.apps.iter().map(is_shared).filter(|is_shared| !is_shared).count(), 1);
}

#[test]
fn follower_that_is_far_behind_gets_a_snapshot() {
    let mut history = History::new(Table::default());
    let old = follow(&history, &Table::default());
    for number in 0..300 {
        history.publish(Table::from_iter([app(&format!("/app-{number}"), [])]));
    }
    assert_eq!(update_for(&history, &old).from, None);
    assert_eq!(follow(&history, &old), **history.table());
}

#[test]
fn health_and_hosts_are_kept_while_a_new_leader_learns() {
    let web = |health: &[Health]| {
        Table::from_iter([app("/web", (0..).zip(health).map(|(task, h)| instance(task, *h)))])
    };
    let health = |table: &Table| -> Vec<Health> {
        table.apps["/web"].instances.values().map(|instance| instance.health).collect()
    };
    let (healthy, unhealthy, pending) = (Health::Healthy, Health::Unhealthy, Health::Pending);
    let old = with_host(web(&[healthy, healthy, unhealthy]), "h1");
    let mut history = History::new(web(&[pending; 4]));
    let table = follow(&history, &old);
    assert_eq!(
        (health(&table), table.hosts.len()),
        (vec![healthy, healthy, unhealthy, pending], 1)
    );

    history.publish(web(&[unhealthy, pending, pending, healthy]));
    let table = follow(&history, &table);
    assert_eq!(health(&table), [unhealthy, healthy, unhealthy, healthy]);

    history.finish_learning();
    assert_eq!(follow(&history, &table), **history.table());
}

#[test]
fn copy_is_read_back_and_an_unusable_one_is_ignored() {
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(copy::load(folder.path()), None);
    let table = with_host(Table::from_iter([app("/web", [instance(1, Health::Healthy)])]), "h1");
    copy::save(folder.path(), &table).unwrap();
    assert_eq!(copy::load(folder.path()), Some(table));
    for content in [r#"{"format":2,"table":{}}"#, "{", ""] {
        std::fs::write(folder.path().join("endpoints.json"), content).unwrap();
        assert_eq!(copy::load(folder.path()), None, "{content}");
    }
}

/// The table has a canary, private apps, and the names of a Compose project. Never change the fixture.
#[test]
fn copy_of_release_b3d44e54_is_read_whole() {
    expect_copy_is_read_whole("b3d44e54");
}

/// The table has lasting addresses, a lost route, and the instances of a failed release. Never change the fixture.
#[test]
fn copy_of_release_456984a7_is_read_whole() {
    expect_copy_is_read_whole("456984a7");
}

fn expect_copy_is_read_whole(commit: &str) {
    let fixture = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures").join(commit);
    let folder = tempfile::tempdir().unwrap();
    copy::save(folder.path(), &copy::load(&fixture).unwrap()).unwrap();
    let [written, stored] = [folder.path(), &fixture]
        .map(|dir| std::fs::read_to_string(dir.join("endpoints.json")).unwrap());
    assert_eq!(written, stored);
}
