use super::{Folder, Outcome, translate_text};
use crate::{ImageFacts, Surroundings};
use mesoform_api::projects::ProjectStatus;
use serde_json::json;

#[test]
fn the_example_becomes_these_apps() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../examples/compose/compose.yaml");
    let outcome = Outcome::of(file.as_ref(), &[], &Surroundings::default());
    assert_eq!(outcome.warnings, [""; 0]);
    insta::assert_snapshot!(
        outcome.paths()
            + &String::from_iter(outcome.definitions().iter().map(|app| format!("{app}\n")))
    );
}

#[test]
fn a_port_is_public_only_on_request_and_then_stays_so() {
    let file = |more: &str| {
        Folder::with(&[(
            "compose.yaml",
            &format!(
                "services:\n  db: {{image: db, ports: [5432:5432]}}\n  web: {{image: web, ports: ['127.0.0.1:9:9', 80:8000], {more}}}"
            ),
        )])
    };
    let exposure = |outcome: &Outcome, name| {
        (
            outcome.app(name)["labels"]["MESOFORM_EXPOSE"] == "true",
            outcome.app(name)["container"]["portMappings"][0]["containerPort"].as_u64(),
        )
    };
    let first = file("").translate(&Surroundings::default());
    assert_eq!(
        (exposure(&first, "web"), &first.translation.unpublished),
        ((false, None), &[("db".into(), vec![5432]), ("web".into(), vec![8000, 9])].into())
    );
    let asked = file("")
        .translate(&Surroundings { published: [("web".into(), None)].into(), ..first.deployed() });
    assert_eq!(
        (exposure(&asked, "web"), exposure(&asked, "db")),
        ((true, Some(8000)), (false, None))
    );
    assert_eq!(file("").translate(&asked.deployed()).definitions(), asked.definitions());
    assert_eq!(
        exposure(&file("x-mesoform: {publish: false}").translate(&asked.deployed()), "web"),
        (false, None)
    );

    let without = Folder::with(&[("compose.yaml", "services: {web: {image: web, ports: [9:9]}}")])
        .translate(&asked.deployed());
    assert_eq!((exposure(&without, "web"), without.warnings.len()), ((false, None), 1));
    assert_eq!(
        file("x-mesoform: {publish: false, tcp: [9]}").translate(&first.deployed()).errors.len(),
        1
    );

    let named =
        file("x-mesoform: {host: example.com, tcp: [9009:9], labels: {MESOFORM_MAX_BODY_MB: 5}}")
            .translate(&first.deployed());
    let labels = ["HAPROXY_0_VHOST", "HAPROXY_1_PORT", "HAPROXY_1_MODE", "MESOFORM_MAX_BODY_MB"]
        .map(|name| &named.app("web")["labels"][name]);
    assert_eq!(labels, ["example.com", "9009", "tcp", "5"]);
    assert_eq!(exposure(&file("").translate(&named.deployed()), "web"), (false, None));
}

#[test]
fn an_image_adds_its_volumes_and_its_health_check() {
    let config = json!({ "Volumes": { "/data/": {}, "/cache": {}, "/tmp": {} }, "Healthcheck": { "Test": ["CMD", "ping"], "Interval": 5_000_000_000_u64 } });
    let surroundings = Surroundings {
        images: [("db".into(), ImageFacts { config, ..ImageFacts::default() })].into(),
        ..Surroundings::default()
    };
    let outcome = Folder::with(&[(
        "compose.yaml",
        "{services: {db: {image: db, tmpfs: /tmp, volumes: [own:/data]}}, volumes: {own: }}",
    )])
    .translate(&surroundings);
    assert_eq!(
        outcome.app("db")["labels"]["MESOFORM_FILL"],
        "path.cache/data=/cache\nvolume.own/data=/data"
    );
    let check = &outcome.app("db")["healthChecks"][0];
    assert_eq!(
        (&check["command"]["value"], &check["intervalSeconds"]),
        (&json!(r#"["ping"]"#), &json!(5))
    );
}

#[test]
fn nginx_is_replaced_with_its_dependency_only_without_lasting_addresses() {
    for has_addresses in [true, false] {
        let status = Some(ProjectStatus { has_addresses, ..ProjectStatus::default() });
        let cluster = Surroundings { status, ..Surroundings::default() };
        let [first, second] = [1, 2].map(|tag| {
            let text = format!("services: {{web: {{image: 'web:{tag}'}}, proxy: {{image: nginx, depends_on: [web]}}, worker: {{image: w, depends_on: [web]}}}}");
            Folder::with(&[("compose.yaml", &text)]).translate(&cluster)
        });
        assert_eq!(first.app("proxy") == second.app("proxy"), has_addresses);
        assert_eq!(first.app("worker"), second.app("worker"));
    }
}

#[test]
fn services_of_other_profiles_are_no_orphans() {
    let before = translate_text("services: {web: {image: a}, debug: {image: a}, old: {image: a}}")
        .deployed();
    let after = Folder::with(&[(
        "compose.yaml",
        "services: {web: {image: a}, debug: {image: a, profiles: [x]}}",
    )])
    .translate(&before);
    assert_eq!(after.translation.orphans, ["/shop/old"]);
}

#[test]
fn the_public_port_changes_only_on_request() {
    let with = |ports: &str, asked: Option<u16>, before: Surroundings| {
        let text = format!(
            "services: {{web: {{image: a, ports: [{ports}], x-mesoform: {{host: example.com}}}}}}"
        );
        let published = asked.map(|port| ("web".to_owned(), Some(port))).into_iter().collect();
        Folder::with(&[("compose.yaml", &text)]).translate(&Surroundings { published, ..before })
    };
    let port = |outcome: &Outcome| {
        outcome.app("web")["container"]["portMappings"][0]["containerPort"].clone()
    };
    let first = with("'222:22', 443:443, 8000:8000", None, Surroundings::default());
    assert_eq!(port(&first), 8000);
    let later = |asked| with("9001:9000, '127.0.0.1:8000:8000'", asked, first.deployed());
    assert_eq!([None, Some(9000), Some(9001)].map(|asked| port(&later(asked))), [8000, 9000, 9000]);
    assert!(later(Some(7)).errors[0].contains("has no port 7"));
}

#[test]
fn a_changed_config_leaves_that_of_the_earlier_version_alone() {
    let [first, second] = [1, 2].map(|content| {
        translate_text(&format!("{{services: {{a: {{image: a, configs: [c]}}}}, configs: {{c: {{content: '{content}'}}}}}}"))
    });
    assert_ne!(first.app("a")["secrets"], second.app("a")["secrets"]);
}

#[test]
fn a_check_may_take_longer_than_its_interval() {
    let outcome = translate_text(
        "services: {a: {image: a, healthcheck: {test: x, interval: 2s, timeout: 10s}}}",
    );
    assert_eq!(outcome.app("a")["healthChecks"][0]["timeoutSeconds"], 10);
}
