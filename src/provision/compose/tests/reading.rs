use super::{Folder, translate_text};
use crate::Surroundings;
use proptest::prelude::*;

const FILE: &str = "services:\n  web:\n    image: web:$TAG\n    env_file: web.env\n    command: |\n      run\n      now\n";

#[test]
fn files_from_other_editors_give_the_same_apps() {
    let encodings: [fn(&str) -> Vec<u8>; 4] = [
        |text| text.into(),
        |text| format!("\u{feff}\r\n{}", text.replace('\n', "\r\n")).into(),
        |text| text.replace('\n', "\r").into(),
        |text| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
    ];
    for encode in encodings {
        let folder = Folder::with(&[]);
        [("compose.yaml", FILE), (".env", "TAG=1\n"), ("web.env", "A='x\ny'\nB=2\n")]
            .iter()
            .for_each(|(name, text)| folder.write(name, &encode(text)));
        let app = folder.translate(&Surroundings::default()).app("web").clone();
        assert_eq!(
            format!("{} {} {}", app["container"]["docker"]["image"], app["args"], app["env"]),
            r#""web:1" ["run","now"] {"A":"x\ny","B":"2"}"#
        );
    }
}

#[test]
fn each_mistake_and_each_key_without_effect_is_named_with_its_line() {
    let outcome = translate_text(
        "services:
  web:
    imgae: web
    environment: ['A=${NEEDED:?see the wiki}', B=$UNSET, 'C=${oops']
    depends_on: [db, dbb]
    ports: [http]
    volumes: [data:/data, old:/old, /var/run/docker.sock:/s, ./absent.conf:/a:ro]
    mem_limit: lots
    develop: {watch: []}
    healthcheck: {intervall: 1s}
    env_file: absent.env
    x-mesofrom: {host: a}
    x-own: 1
  db: {image: db, extends: db, volumes_from: [web]}
  Web: {image: web, restart: 'no', command: a && b}
volumes:
  old: {external: true}
",
    );
    let all = [outcome.errors.join("\n"), outcome.warnings.join("\n")].join("\n---\n");
    insta::assert_snapshot!(regex::Regex::new(r"/\S*/shop/").unwrap().replace_all(&all, ""));
}

#[test]
fn growth_and_cycles_are_refused() {
    let doubling = String::from_iter((1..60).map(|n| format!("V{n}=$V{0}$V{0}\n", n - 1)));
    for files in [
        [("compose.yaml", "services: {a: {image: a}}"), (".env", &format!("V0=x\n{doubling}"))],
        [("compose.yaml", "include: [compose.yaml, compose.yaml, compose.yaml]"), (".env", "")],
        [
            (
                "compose.yaml",
                &format!(
                    "services: {{a: {{image: '{}{}'}}}}",
                    "${A:-".repeat(5000),
                    "}".repeat(5000)
                ),
            ),
            (".env", ""),
        ],
    ] {
        assert_ne!(Folder::with(&files).translate(&Surroundings::default()).errors, [""; 0]);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, rng_seed: proptest::test_runner::RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_text_in_a_value_or_a_file_of_variables_causes_a_panic(text in r#"[${}:\-+?A\\'"= #\n./~éµ0-9sm\[\]*!]{0,24}"#) {
        let value = serde_json::json!(text);
        let keys = "image command volumes ports mem_limit stop_grace_period extra_hosts devices links tmpfs secrets platform networks".split(' ');
        let file = format!("services: {{a: {{{}}}}}", String::from_iter(keys.map(|key| format!("{key}: {value}, "))));
        let folder = Folder::with(&[("compose.yaml", file.as_str()), (".env", &text), (".dockerignore", &text), ("Dockerfile", "")]);
        prop_assert!(folder.translate(&Surroundings::default()).translation.apps.len() <= 2);
        let _ = super::context::packed(&folder);
    }

    #[test]
    fn a_variable_keeps_any_value_whose_dollar_signs_are_doubled(text in r#"[${}:A\\'" é\n]{0,12}"#) {
        let outcome = translate_text(&serde_json::json!({ "services": { "a": { "image": "a", "environment": { "V": text.replace('$', "$$") } } } }).to_string());
        prop_assert_eq!(&outcome.app("a")["env"]["V"], &text);
    }
}
