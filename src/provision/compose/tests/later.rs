//! Later deployments: from other checkouts, with renamed data, and with moved tags.

use super::{Folder, Outcome};
use crate::{ImageFacts, Surroundings};
use mesoform_api::projects::PathMeaning;

/// `keys` are those of the service `web`, and `top` follows the services.
fn checkout(keys: &str, top: &str) -> Folder {
    let text = format!("services: {{web: {{image: a, {keys}}}}}\n{top}");
    Folder::with(&[("compose.yaml", &text), ("config/app.yaml", "a: 1")])
}

fn deployed(folder: &Folder) -> Surroundings {
    folder.translate(&Surroundings::default()).deployed()
}

fn risks(outcome: &Outcome) -> Vec<&str> {
    assert_eq!(outcome.errors, [""; 0]);
    outcome.translation.risks.iter().map(|it| it.kind.as_str()).collect()
}

#[test]
fn the_meaning_of_a_writable_path_is_chosen_once_for_all_checkouts() {
    let translate =
        |cluster: &Surroundings| checkout("volumes: [./config:/config]", "").translate(cluster);
    let guessed = translate(&Surroundings::default());
    assert_eq!(risks(&translate(&guessed.deployed())), ["send-writable"]);
    for meaning in [PathMeaning::Send, PathMeaning::Copy, PathMeaning::Empty] {
        let chosen = translate(&Surroundings {
            answers: [("./config".into(), meaning)].into(),
            ..Surroundings::default()
        });
        let later = translate(&chosen.deployed());
        assert_eq!((risks(&later), later.translation.guesses.len()), (Vec::new(), 0));
        assert_eq!(later.app("web")["container"], chosen.app("web")["container"]);
    }
}

#[test]
fn renamed_data_is_a_risk_until_the_file_names_its_source() {
    for (old, new, cure) in [
        ("./data", "./rows", "x-mesoform: {renamed: {./rows: ./data}}"),
        ("data", "rows", "volumes: {rows: {name: shop_data}}"),
    ] {
        let with = |source, top| checkout(&format!("volumes: [{source}:/d]"), top);
        let cluster = deployed(&with(old, "volumes: {data: }"));
        assert_eq!(risks(&with(new, "volumes: {rows: }").translate(&cluster)), ["leave-data"]);
        let cured = with(new, cure).translate(&cluster);
        assert_eq!((risks(&cured), cured.deployed().volumes), (Vec::new(), cluster.volumes));
    }
}

#[test]
fn a_service_that_would_no_longer_find_its_data_is_a_risk() {
    let with = |keys| checkout(keys, "volumes: {data: }");
    let cluster = deployed(&with("volumes: [data:/d]"));
    for keys in ["", "volumes: [data:/d], environment: [PGDATA=/d/pg]"] {
        let changed = with(keys).translate(&cluster);
        assert_eq!(risks(&changed), ["leave-data"], "{keys}");
        assert_eq!(risks(&with(keys).translate(&changed.deployed())), [""; 0]);
    }
}

#[test]
fn the_own_files_of_a_colleague_are_risks() {
    let folder = checkout("env_file: .env", "");
    folder.write(".env", b"A=1\nB=2");
    let cluster = deployed(&folder);
    folder.write(".env", b"A=3\nB=");
    assert_eq!(risks(&folder.translate(&cluster)), [""; 0]);
    folder.write(".env", b"A=3");
    folder.write("compose.override.yaml", b"services: {web: {command: debug}}");
    assert_eq!(risks(&folder.translate(&cluster)), ["unset-variable", "new-override"]);
    assert_eq!(risks(&folder.translate(&deployed(&folder))), [""; 0]);
}

#[test]
fn a_password_that_the_balancers_cannot_see_is_a_risk() {
    let keys = "ports: [80], labels: [HAPROXY_0_AUTH=a:b:c], x-mesoform: {host: example.com}";
    assert_eq!(risks(&checkout(keys, "").translate(&Surroundings::default())), ["disable-privacy"]);
}

#[test]
fn a_service_can_ask_to_stop_before_its_replacement_starts() {
    let outcome = checkout("deploy: {update_config: {order: stop-first}}", "")
        .translate(&Surroundings::default());
    assert_eq!(outcome.app("web")["upgradeStrategy"]["maximumOverCapacity"], 0);
    assert_eq!(outcome.warnings, [""; 0]);
}

#[test]
fn a_host_name_moves_to_a_new_service_in_two_steps() {
    let named = "{image: a, ports: [80], x-mesoform: {host: example.com}}";
    let first =
        of_text(&format!("services: {{web: {named}}}"), &Surroundings::default()).deployed();
    let both = of_text(&format!("services: {{web: {named}, proxy: {named}}}"), &first);
    let moved = format!("services: {{web: {{image: a}}, proxy: {named}}}");
    assert_eq!(risks(&of_text(&moved, &first)), ["take-name"]);
    assert_eq!([risks(&both), risks(&of_text(&moved, &both.deployed()))].concat(), [""; 0]);
}

#[test]
fn a_checkout_without_its_variables_is_a_risk() {
    for entry in ["KEY=$KEY", "KEY=${KEY:-example}", "URL=db://${KEY}@db", "KEY"] {
        let [first, second] = [(); 2].map(|()| checkout(&format!("environment: ['{entry}']"), ""));
        assert_eq!(risks(&second.translate(&deployed(&second))), [""; 0]);
        first.write(".env", b"KEY=sesame");
        assert_eq!(risks(&second.translate(&deployed(&first))), ["unset-variable"], "{entry}");
    }
}

#[test]
fn a_service_keeps_its_digest_until_the_tag_is_looked_up_again() {
    let with = |digest: &str, is_latest, cluster| {
        let facts = ImageFacts { digest: Some(digest.into()), is_latest, ..ImageFacts::default() };
        checkout("", "")
            .translate(&Surroundings { images: [("a".into(), facts)].into(), ..cluster })
    };
    let first = with("sha256:1", true, Surroundings::default());
    let images = [false, true].map(|is_latest| {
        with("sha256:2", is_latest, first.deployed()).app("web")["container"]["docker"]["image"]
            .clone()
    });
    assert_eq!(images, ["a@sha256:1", "a@sha256:2"]);
}

fn of_text(text: &str, cluster: &Surroundings) -> Outcome {
    Folder::with(&[("compose.yaml", text)]).translate(cluster)
}

#[test]
fn a_public_service_stays_so_after_its_removal_and_a_rename_asks() {
    let text = "services: {web: {image: a, ports: [8000:80]}}";
    for asked in [
        Surroundings { published: [("web".into(), None)].into(), ..Surroundings::default() },
        Surroundings { opened: ["web".into()].into(), ..Surroundings::default() },
    ] {
        let first = of_text(text, &asked);
        let mut cluster = Surroundings { removes_orphans: true, ..first.deployed() };
        let renamed = of_text(&text.replace("web", "front"), &cluster);
        assert_eq!(risks(&renamed), ["close-ports"]);
        assert!(renamed.translation.record.successors.contains("/shop/front"));
        cluster.apps.clear();
        assert_eq!(of_text(text, &cluster).app("web"), first.app("web"));
    }
}

#[test]
fn a_copy_that_claims_the_same_host_name_is_a_risk() {
    let with = |top| checkout("ports: [80], x-mesoform: {host: example.com}", top);
    let cluster = Surroundings {
        with_host_names: deployed(&with("")).apps.into_values().collect(),
        ..Surroundings::default()
    };
    assert_eq!(risks(&with("").translate(&cluster)), [""; 0]);
    assert_eq!(risks(&with("name: staging").translate(&cluster)), ["take-name"]);
}

#[test]
fn an_image_that_has_lost_its_volume_is_a_risk() {
    let facts = ImageFacts {
        config: serde_json::json!({ "Volumes": { "/data": {} } }),
        ..ImageFacts::default()
    };
    let cluster = checkout("", "")
        .translate(&Surroundings {
            images: [("a".into(), facts)].into(),
            ..Surroundings::default()
        })
        .deployed();
    assert_eq!(risks(&checkout("", "").translate(&cluster)), ["leave-data"]);
    assert_eq!(risks(&checkout("volumes: [/data]", "").translate(&cluster)), [""; 0]);
}

#[test]
fn profiles_change_no_other_service_unless_its_folder_becomes_data() {
    let text = "services: {web: {image: a, volumes: ['./config:/c:ro']}, job: {image: a, KEY}}";
    let with = |key, cluster: &Surroundings| {
        Folder::with(&[("compose.yaml", &text.replace("KEY", key)), ("config/a.db", "")])
            .translate(cluster)
    };
    let first = with("", &Surroundings::default());
    assert_eq!(
        with("profiles: [x]", &first.deployed()).app("web")["labels"],
        first.app("web")["labels"]
    );
    let only_job = Surroundings { selected: ["job".into()].into(), ..first.deployed() };
    assert!(
        with("volumes: [./config:/c]", &only_job).paths().contains("web: ./config is kept as data")
    );
}

#[test]
fn a_proxy_of_version_0_4_restarts_once_with_its_backend() {
    let text = "services: {web: {image: a}, proxy: {image: b, ports: [80], depends_on: [web]}}";
    let mut cluster = of_text(text, &Surroundings::default()).deployed();
    cluster
        .apps
        .values_mut()
        .for_each(|app| app["container"]["docker"]["parameters"] = serde_json::json!([]));
    let unchanged = of_text(text, &cluster);
    assert_eq!(unchanged.app("proxy")["labels"], cluster.apps["/shop/proxy"]["labels"]);
    let updated = of_text(text, &Surroundings { updated: ["/shop/web".into()].into(), ..cluster });
    assert_ne!(updated.app("proxy"), unchanged.app("proxy"));
    assert_eq!(of_text(text, &updated.deployed()).app("proxy"), updated.app("proxy"));
}

#[test]
fn an_orphan_ends_before_another_service_gets_its_name() {
    let cluster = Surroundings { removes_orphans: true, ..deployed(&checkout("", "")) };
    let renamed = of_text("services: {app: {image: a, container_name: web}}", &cluster);
    assert_eq!(renamed.translation.superseded, ["/shop/web".to_owned()].into());
}

#[test]
fn a_forgotten_file_is_a_risk() {
    let [first, second] = [(); 2].map(|()| checkout("", ""));
    first.write("compose.override.yaml", b"services: {web: {user: app}}");
    assert_eq!(risks(&first.translate(&deployed(&first))), [""; 0]);
    assert_eq!(risks(&second.translate(&deployed(&first))), ["missing-file"]);
    second.write(".env", b"COMPOSE_FILE=compose.yaml:prod.yaml");
    assert_eq!(risks(&second.translate(&Surroundings::default())), ["missing-file"]);
}

#[test]
fn a_sent_folder_that_becomes_data_is_a_risk_once() {
    let with = |top| checkout("volumes: [./config:/config]", top);
    let as_data = with("x-mesoform: {paths: {./config: copy}}");
    let changed = as_data.translate(&deployed(&with("")));
    assert_eq!(risks(&changed), ["leave-data"]);
    assert_eq!(risks(&as_data.translate(&changed.deployed())), [""; 0]);
}
