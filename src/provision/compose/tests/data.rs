//! No change of a file, or of the folders beside it, lets a service start without its data.

use super::{Folder, translate_text};
use crate::Surroundings;

fn project(services: &str) -> Folder {
    Folder::with(&[(
        "compose.yaml",
        &format!("{{services: {{{services}}}, volumes: {{data: , more: }}}}"),
    )])
}

#[test]
fn the_plan_says_what_becomes_of_each_path() {
    let mounts = "./conf:/etc/app ./certs:/c:ro ./init.sh:/i ./data:/d ./data/sub:/s:ro ./absent:/etc/a ./unknown:/u ./chosen:/x ./large:/l \
                  /srv/app:/h /etc/localtime:/etc/localtime /anonymous";
    let file = format!(
        "{{services: {{web: {{image: web, volumes: [{}]}}}}, x-mesoform: {{paths: {{./chosen: send, large: empty}}}}}}",
        mounts.replace(' ', ", ")
    );
    let folder = Folder::with(&[("compose.yaml", file.as_str()), ("init.sh", "")]);
    ["conf", "certs", "data/sub", "unknown", "chosen", "large"]
        .iter()
        .for_each(|name| folder.write(&format!("{name}/file"), b"x"));
    insta::assert_snapshot!(folder.translate(&Surroundings::default()).paths());
}

#[test]
fn a_data_folder_stays_data_and_its_later_content_changes_nothing() {
    for (name, has_content) in [("conf", false), ("data", true)] {
        let folder = project(&format!("web: {{image: web, volumes: ['./{name}:/x']}}"));
        has_content.then(|| folder.write(&format!("{name}/first"), b"x"));
        let deployed = folder.translate(&Surroundings::default()).deployed();
        assert_eq!(deployed.apps["/shop/web"].get("fetch").is_some(), has_content);
        folder.write(&format!("{name}/later"), b"x");
        assert_eq!(folder.translate(&deployed).app("web"), &deployed.apps["/shop/web"]);
    }
}

#[test]
fn a_volume_stays_with_its_app_whoever_mounts_it_later() {
    let mut cluster = project("db: {image: a, volumes: [data:/d]}")
        .translate(&Surroundings::default())
        .deployed();
    let shared =
        project("backup: {image: a, volumes: ['data:/d:ro']}, db: {image: a, volumes: [more:/d]}")
            .translate(&cluster);
    assert_eq!(shared.app("backup")["labels"]["MESOFORM_VOLUMES_OF"], "/shop/db");
    assert!(shared.deployed().volumes.is_superset(&cluster.volumes));
    let unused = project("db: {image: a}").translate(&cluster);
    assert_eq!(
        (unused.deployed().volumes, unused.paths().contains("no longer mounted")),
        (cluster.volumes.clone(), true)
    );
    assert!(
        project("db: {image: a, scale: 2, volumes: [data:/d]}").translate(&cluster).errors[0]
            .contains("only instance")
    );

    let renamed = project("postgres: {image: a, volumes: [data:/d]}");
    assert!(renamed.translate(&cluster).errors[0].contains("add --remove-orphans"));
    cluster.removes_orphans = true;
    assert_eq!(renamed.translate(&cluster).translation.superseded, ["/shop/db".to_owned()].into());
    cluster.apps.clear();
    assert_eq!(
        renamed.translate(&cluster).app("postgres")["labels"]["MESOFORM_VOLUMES_OF"],
        "/shop/db"
    );
}

#[test]
fn a_new_volume_of_several_containers_gets_a_holder() {
    for services in [
        "a: {image: a, volumes: [data:/d]}, b: {image: a, volumes: [data:/d]}",
        "a: {image: a, scale: 2, volumes: [data:/d]}",
        "a: {image: a, volumes: [data:/d], x-mesoform: {once: true}}",
    ] {
        let outcome = project(services).translate(&Surroundings::default());
        assert_eq!(
            outcome.deployed().volumes,
            [("/shop/shared-volumes".into(), "volume.data".into())].into()
        );
        assert_eq!(outcome.app("a")["dependencies"][0], "/shop/shared-volumes");
        assert_eq!(
            project(services).translate(&outcome.deployed()).definitions(),
            outcome.definitions()
        );
    }
}

#[test]
fn what_would_lose_data_is_an_error() {
    let global = translate_text(
        "{services: {a: {image: a, deploy: {mode: global}, volumes: [data:/d]}}, volumes: {data: }}",
    );
    assert!(global.errors[0].contains("would be on one host"));
    let folder = project("a: {image: a, volumes: ['./app.sqlite:/app.sqlite']}");
    folder.write("app.sqlite", b"");
    assert!(folder.translate(&Surroundings::default()).errors[0].contains("changes would be lost"));
}

#[test]
fn a_service_mounts_the_volumes_of_several_apps_only_on_one_host() {
    let owners = "a: {image: a, volumes: [data:/d]}, b: {image: a, volumes: [more:/d]}";
    let (mut cluster, both) = (
        project(owners).translate(&Surroundings::default()).deployed(),
        project(&format!("{owners}, c: {{image: a, volumes: [data:/d, more:/m]}}")),
    );
    cluster.hosts = [("/shop/a".into(), "h1".into()), ("/shop/b".into(), "h2".into())].into();
    assert!(both.translate(&cluster).errors[0].contains("/shop/a on h1 and of /shop/b on h2"));
    cluster.hosts.insert("/shop/b".into(), "h1".into());
    assert_eq!(
        both.translate(&cluster).app("c")["labels"]["MESOFORM_VOLUMES_OF"],
        "/shop/a /shop/b"
    );
    let shared =
        project("a: {image: a, volumes: [data:/d, ./new:/n]}, c: {image: a, volumes: [./new:/n]}")
            .translate(&cluster);
    assert_eq!(
        shared.app("shared-volumes")["constraints"][0],
        serde_json::json!(["hostname", "CLUSTER", "h1"])
    );
}

#[test]
fn code_is_sent_and_a_data_folder_within_it_is_named() {
    let folder = project(
        "a: {image: a, volumes: [./flyway:/x]}, b: {image: a, volumes: [./flyway/uploads:/u]}",
    );
    folder.write("flyway/V1.sql", b"");
    let outcome = folder.translate(&Surroundings::default());
    assert!(outcome.paths().starts_with("a: ./flyway is sent"), "{}", outcome.paths());
    assert!(outcome.warnings[0].contains("mount ./flyway/uploads here, too"));
}

#[test]
fn a_volume_is_known_by_its_name_or_its_bound_folder() {
    let volumes = |key: &str, fields: &str| {
        translate_text(&format!("{{services: {{a: {{image: a, volumes: ['{key}:/d']}}}}, volumes: {{v: {fields}, w: }}}}")).deployed().volumes
    };
    assert_eq!(volumes("v", "{name: shop_w}"), volumes("w", "{}"));
    assert_eq!(
        volumes("v", "{driver_opts: {type: none, o: bind, device: ./data}}"),
        volumes("./data", "{}")
    );
}

#[test]
fn a_migration_runs_again_for_a_changed_database() {
    let with = |volume: &str| {
        project(&format!("db: {{image: a, volumes: ['{volume}:/d']}}, migrate: {{image: m, depends_on: [db], x-mesoform: {{once: true}}}}")).translate(&Surroundings::default())
    };
    assert_ne!(with("data").app("migrate"), with("more").app("migrate"));
}
