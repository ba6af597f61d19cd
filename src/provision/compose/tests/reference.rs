//! `docker-compose config` prints a file without variables, anchors or short forms. It must give the same apps.

use super::{Folder, Outcome};
use crate::{Project, Remarks, Sources, Surroundings};
use std::path::Path;
use std::process::Command;

const VARIABLES: &str = r#"
# A comment
export A=one
EMPTY=
COLON: with colon
TRAILING=a#b # comment
SINGLE='$A \t it\'s'
DOUBLE="$A\t\"q\" \$A ${EMPTY:-d}"
LINES="first
second"
  SPACED = x y
"#;
const FILE: &str = r#"
name: shop
include: [other/compose.yaml]
x-base: &base
  image: app:${TAG:-1.10}
  env_file: [{path: absent.env, required: false}, app.env]
services:
  scalars:
    <<: *base
    environment: {a: yes, b: no, c: 22:22, d: 0755, e: 1.10, f: 0x1F, g: 1_000, h: True, i: 1e3, j: 0o17, k: -007, l: 1.2.3, on: off, A: , FROM_FILE: , m: 08}
    command: echo "a b" '' \"c $$HOME it\'s 2>&1 && true
    entrypoint: [sh, -c]
  variables:
    <<: *base
    environment:
      - all=$A|${EMPTY:-d}|${EMPTY-d}|${UNSET:-${A}}|${A:+x}|${EMPTY:+x}|${EMPTY+x}|${UNSET-{a\}}|$$A|$ 1|$1|${UNSET}|$A$A
      - files=$COLON|$TRAILING|$SINGLE|$DOUBLE|$LINES|$SPACED|$COMPOSE_PROJECT_NAME
      - A
      - UNSET
    labels: [a=b=c, empty]
    extra_hosts: ["one:192.0.2.1", "two=::1"]
    ulimits: {nofile: {soft: 10, hard: 20}, nproc: 30}
    mem_limit: 1.5g
    stop_grace_period: 1m30s
    healthcheck: {test: exit 0, interval: 1500ms}
  merged:
    extends: {file: other/base.yaml, service: base}
    command: [first]
    cap_add: [CHOWN]
    dns: 192.0.2.1
    environment: {KEPT: 1, REPLACED: 1}
    stop_signal: SIGINT
    volumes: [data:/data, ./conf:/conf:ro]
    tmpfs: /tmp
    depends_on: [scalars]
  optional: {image: x, profiles: [debug]}
volumes: {data: , other: }
"#;
const OVERRIDE: &str = r#"
services:
  merged:
    command: [second]
    cap_add: [KILL, CHOWN]
    dns: [192.0.2.2]
    environment: {REPLACED: 2}
    stop_signal: !reset null
    volumes: [other:/data]
    tmpfs: !override [/run]
    depends_on: {variables: {condition: service_started}}
"#;

fn command_for(program: &Path, folder: &Path) -> Command {
    let mut command = Command::new(program);
    command.env_clear().env("HOME", "/nowhere").current_dir(folder);
    command
}

/// Returns the errors. Compose must also accept the file that `mesoform compose config` prints.
fn compare(program: &Path, folder: &Path, profiles: &[&str]) -> Vec<String> {
    let mut command = command_for(program, folder);
    command.args(profiles.iter().map(|it| format!("--profile={it}")));
    let output = command.args(["config", "--format", "json"]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    std::fs::write(folder.join("reference.json"), output.stdout).unwrap();
    let sources = Sources {
        files: vec![folder.join("compose.yaml")],
        profiles: profiles.iter().map(ToString::to_string).collect(),
        ..Sources::default()
    };
    let files = [sources.files.clone(), Vec::from_iter(sources.find_override())].concat();
    let merged = Project::read(&Sources { files, ..sources }, &Remarks::default()).merged_file();
    std::fs::write(folder.join("merged.json"), merged.to_string()).unwrap();
    let accepted =
        command_for(program, folder).args(["-f", "merged.json", "config", "-q"]).output();
    assert!(accepted.as_ref().unwrap().status.success(), "{folder:?}: {accepted:?}");
    let [ours, theirs] = ["compose.yaml", "reference.json"]
        .map(|file| Outcome::of(&folder.join(file), profiles, &Surroundings::default()));
    let [our_apps, their_apps] = [&ours, &theirs].map(|it| &it.translation.apps);
    assert_eq!(
        (our_apps.len(), ours.errors.is_empty()),
        (their_apps.len(), theirs.errors.is_empty()),
        "{folder:?}: {:?}, {:?}",
        ours.errors,
        theirs.errors
    );
    for (own, other) in our_apps.iter().zip(their_apps) {
        assert_eq!(own.definition, other.definition, "{folder:?}");
    }
    ours.errors
}

#[test]
#[ignore = "needs compose"]
fn variables_scalars_and_merges_are_those_of_compose() {
    let Some(program) = mesoform_skip::installed_by("compose.sh") else { return };
    let folder = Folder::with(&[
        ("compose.yaml", FILE),
        ("compose.override.yaml", OVERRIDE),
        (".env", VARIABLES),
        ("app.env", "FROM_FILE=$A\nOWN=1\nBOTH=${OWN}$A\nA\n"),
        ("conf/a", ""),
        (
            "other/base.yaml",
            "services: {base: {image: base, environment: [INHERITED=$A], volumes: ['./files:/files:ro']}}",
        ),
        ("other/files/a", ""),
        ("other/compose.yaml", "services: {included: {image: 'x:$TAG', environment: [A=$A]}}"),
        ("other/.env", "TAG=own\nA=own"),
    ]);
    assert_eq!(compare(&program, &folder.path(), &[]), [""; 0]);
}

#[test]
#[ignore = "needs compose"]
fn public_files_are_read_as_by_compose_and_most_are_accepted() {
    let Some(all) = mesoform_skip::shared("compose") else { return };
    let Some(program) = mesoform_skip::installed_by("compose.sh") else { return };
    let (copy, mut refused) = (tempfile::tempdir().unwrap(), Vec::new());
    assert!(
        Command::new("cp")
            .arg("-r")
            .arg(all.join("."))
            .arg(copy.path())
            .status()
            .unwrap()
            .success()
    );
    for folder in
        copy.path().read_dir().unwrap().map(|it| it.unwrap().path()).filter(|it| it.is_dir())
    {
        let errors = compare(&program, &folder, &[]);
        compare(&program, &folder, &["cpu", "database", "web", "worker"]);
        let causes = ["Docker's socket", "fixed addresses"];
        assert!(
            errors.is_empty()
                || errors.iter().any(|it| causes.iter().any(|cause| it.contains(cause))),
            "{folder:?}: {errors:?}"
        );
        refused.extend(errors.first().map(|_| folder.file_name().unwrap().to_owned()));
    }
    refused.sort();
    assert_eq!(refused, ["fastapi-template", "pihole", "swarmprom"]);
}
