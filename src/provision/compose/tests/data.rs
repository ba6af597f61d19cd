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
fn a_folder_keeps_its_volume_when_the_service_that_made_it_data_leaves() {
    for mount in ["./data/pg:/pg", "./data:/pg:ro"] {
        let db = format!("db: {{image: a, volumes: ['{mount}']}}");
        let both = project(&format!("{db}, backup: {{image: a, volumes: ['./data:/all']}}"))
            .translate(&Surroundings::default());
        assert_eq!(project(&db).translate(&both.deployed()).app("db"), both.app("db"));
    }
}

#[test]
fn a_folder_with_a_database_is_never_sent_unasked() {
    let with = |mount: &str, file: &str| {
        let folder = project(&format!("a: {{image: a, volumes: ['{mount}']}}"));
        folder.write(file, b"x");
        folder.translate(&Surroundings::default())
    };
    assert!(with("./app.sqlite:/app.sqlite", "app.sqlite").paths().contains("kept as data"));
    assert!(with("./config:/config", "config/home.db").paths().contains("kept as data"));
    assert!(
        with("./www:/var/www/html", "www/content/uploads/a.php").paths().contains("kept as data")
    );
    assert!(
        with(".:/code", "db.sqlite3").errors[0].contains("changes of ./db.sqlite3 would be lost")
    );
    assert_eq!(with(".:/code", "node_modules/a/words.db").errors, [""; 0]);
    assert!(
        with("./init-db:/docker-entrypoint-initdb.d", "init-db/a.sql").paths().contains("is sent")
    );
}

#[test]
fn a_choice_for_a_path_takes_effect_or_is_refused() {
    let with = |path: &str, choice: &str| {
        translate_text(&format!(
            "{{services: {{a: {{image: a, volumes: ['{path}:/x']}}}}, x-mesoform: {{paths: {{{path}: {choice}}}}}}}"
        ))
    };
    assert!(with("./compose.yaml", "empty").errors[0].contains("single file"));
    assert!(with("../other", "copy").errors[0].contains("outside"));
    assert!(with("../other", "host").paths().contains("this path of the host"));
}

#[test]
fn services_whose_paths_of_a_host_overlap_share_that_host() {
    let services = [
        ("a", "/srv/media:/m"),
        ("b", "/srv/media:/m:ro"),
        ("c", "/srv/media/tv:/m"),
        ("d", "/srv:/m:ro"),
    ];
    let text = services
        .map(|(name, mount)| format!("{name}: {{image: a, volumes: ['{mount}']}}"))
        .join(", ");
    let outcome = project(&text).translate(&Surroundings::default());
    for (name, _) in services {
        assert_eq!(
            outcome.app(name)["labels"]["MESOFORM_VOLUMES_OF"],
            "/shop/shared-volumes",
            "{name}"
        );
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
    assert_eq!(
        project("db: {image: a, scale: 2, volumes: [data:/d]}").translate(&cluster).app("db")["labels"]
            ["MESOFORM_VOLUMES_OF"],
        "/shop/db"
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
}

#[test]
fn the_holder_gets_the_safest_backup_that_its_users_ask_for() {
    let service = |method| {
        format!(
            "{method}: {{image: a, volumes: [data:/d], x-mesoform: {{labels: {{MESOFORM_BACKUP: {method}}}}}}}"
        )
    };
    let outcome =
        project(&["live", "stop"].map(service).join(", ")).translate(&Surroundings::default());
    let method = |app| outcome.app(app)["labels"]["MESOFORM_BACKUP"].as_str();
    assert_eq!(["shared-volumes", "live"].map(method), [Some("stop"), None]);
}

#[test]
fn a_shared_volume_is_left_out_of_backups_only_if_all_its_users_say_so() {
    let none = "{image: a, volumes: [data:/d], x-mesoform: {labels: {MESOFORM_BACKUP: none}}}";
    for (other, expected) in [(none, Some("none")), ("{image: a, volumes: [data:/d]}", None)] {
        let outcome =
            project(&format!("one: {none}, other: {other}")).translate(&Surroundings::default());
        assert_eq!(outcome.app("shared-volumes")["labels"]["MESOFORM_BACKUP"].as_str(), expected);
    }
}

#[test]
fn code_is_sent_and_a_data_folder_within_it_is_shared() {
    let folder = project(
        "a: {image: a, volumes: [./flyway:/x]}, b: {image: a, volumes: [./flyway/uploads:/u]}",
    );
    folder.write("flyway/V1.sql", b"");
    let outcome = folder.translate(&Surroundings::default());
    assert!(outcome.paths().starts_with("a: ./flyway is sent"), "{}", outcome.paths());
    assert!(outcome.paths().contains("a: ./flyway/uploads is kept as data"));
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
