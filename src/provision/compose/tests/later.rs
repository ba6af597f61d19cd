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
