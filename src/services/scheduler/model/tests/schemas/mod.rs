//! The JSON Schemas in `docs/reference`, and their agreement with the parser. After a change of
//! the parser, edit `fields.txt`, and run these tests with `UPDATE_EXPECT=1`.

mod generate;
mod probes;

use crate::model::job::{Dialect, JobRequest};
use crate::model::{
    AppDefinition, AppUpdate, Extent, GroupChange, GroupId, GroupUpdate, Pod, Problems, StoredApps,
    Timestamp,
};
use generate::{app_schema, job_schema};
use jsonschema::Validator;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..").join(path)
}

/// The paths and texts of the files in `folder` that have one of these extensions.
fn files(folder: &Path, extensions: &[&str]) -> Vec<(String, String)> {
    let paths = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    paths
        .filter(|path| {
            extensions.iter().any(|it| path.extension().is_some_and(|found| found == *it))
        })
        .map(|path| (path.display().to_string(), std::fs::read_to_string(path).unwrap()))
        .collect()
}

/// Also checks the schema against that of draft 7.
fn validator(schema: &Value) -> Validator {
    jsonschema::draft7::new(schema).unwrap()
}

/// The kind of a definition in an app file, as `mesoform app deploy` decides it.
fn kind_of(definition: &Value) -> &'static str {
    match ["apps", "pods", "groups"].iter().any(|name| definition.get(name).is_some()) {
        true => "group",
        false if Pod::is_pod(definition) => "pod",
        false => "app",
    }
}

/// What `to_json` gives for each app, pod or job in the definition, and the warnings.
fn parse(kind: &str, definition: &Value) -> Result<(Vec<Value>, Vec<String>), Problems> {
    let (app, warnings) = match kind {
        "job" => {
            let (now, mut problems) = (Timestamp::default(), Problems::default());
            let job = JobRequest::read(definition.clone(), Dialect::V3, now, &mut problems);
            return match job.filter(|_| problems.is_empty()) {
                Some(job) => Ok((vec![job.definition.to_json()], problems.take_warnings())),
                None => Err(problems),
            };
        }
        "group" => {
            return match GroupChange::read(definition, &GroupId::root())? {
                GroupChange::Update(group) => Ok((apps_in(&group), group.warnings)),
                _ => Err(Problems::single("/", "is not a definition")),
            };
        }
        "pod" => Pod::read(definition, "/")?,
        _ => {
            let (id, update) = AppUpdate::read_with_id(definition, "/", Extent::Complete)?;
            update.apply_with(AppDefinition::with_defaults(id), &StoredApps::default())?
        }
    };
    Ok((vec![app.to_json()], warnings))
}

fn apps_in(group: &GroupUpdate) -> Vec<Value> {
    let own = group.apps.iter().chain(&group.pods).flatten().map(AppDefinition::to_json);
    own.chain(group.groups.iter().flatten().flat_map(apps_in)).collect()
}

fn expect_valid(validator: &Validator, name: &str, file: &Value) {
    let errors = validator.iter_errors(file).map(|it| format!("{}: {it}", it.instance_path()));
    assert_eq!(Vec::from_iter(errors), [""; 0], "{name}");
}

/// If the parser accepts the definition, its `to_json` must be valid. Without warnings, the
/// definition must be valid, too; then this returns true.
fn check(validator: &Validator, name: &str, kind: &str, definition: &Value) -> bool {
    let Ok((shown, warnings)) = parse(kind, definition) else { return false };
    expect_valid(validator, &format!("to_json of {name}"), &shown.into());
    if warnings.is_empty() {
        expect_valid(validator, name, definition);
    }
    warnings.is_empty()
}

#[test]
fn the_reference_is_current() {
    for (name, schema) in [("app", app_schema()), ("job", job_schema())] {
        let path = in_repository(&format!("docs/reference/{name}.schema.json"));
        expect_test::expect_file![path].assert_eq(&format!("{schema:#}\n"));
    }
}

#[test]
fn examples_are_valid() {
    let validator = validator(&app_schema());
    for folder in ["examples", "examples/microscaling"] {
        for (name, text) in files(&in_repository(folder), &["json", "yml"]) {
            let definition: Value = serde_saphyr::from_str(&text).unwrap();
            assert!(check(&validator, &name, kind_of(&definition), &definition), "{name}");
        }
    }
}

#[test]
fn shared_definitions_without_warnings_are_valid() {
    let (apps, jobs) = (validator(&app_schema()), validator(&job_schema()));
    for folder in ["apps/guides", "apps/public", "apps/more", "jobs"] {
        let Some(path) = mesoform_skip::shared(folder) else { return };
        let mut checked = 0;
        for (name, text) in files(&path, &["json"]) {
            let Ok(file) = serde_json::from_str::<Value>(&text) else { continue };
            for item in file.as_array().map_or(std::slice::from_ref(&file), Vec::as_slice) {
                checked += usize::from(match folder {
                    "jobs" => check(&jobs, &name, "job", item),
                    _ => check(&apps, &name, kind_of(item), item),
                });
            }
        }
        assert!(checked > 0, "{folder}");
    }
}

#[test]
fn comments_and_the_name_of_the_schema_are_ignored() {
    let (apps, jobs) = (validator(&app_schema()), validator(&job_schema()));
    let container = json!({ "name": "a", "resources": {}, "image": { "id": "a", "_why": 1 } });
    for (validator, kind, mut definition) in [
        (&apps, "app", json!({ "id": "a", "cmd": "x", "unset": null })),
        (&apps, "pod", json!({ "id": "a", "containers": [container] })),
        (&apps, "group", json!({ "id": "a", "apps": [] })),
        (&jobs, "job", json!({ "name": "a", "command": "x", "overlap": "Skip" })),
    ] {
        definition["$schema"] = "schema.json".into();
        definition["_comment"] = json!(["any", "value"]);
        assert!(check(validator, kind, kind, &definition), "{:?}", parse(kind, &definition));
    }
}

#[test]
fn lists_and_saved_responses_are_valid() {
    let (app, job) = (json!({ "id": "a", "cmd": "x" }), json!({ "name": "a", "command": "x" }));
    let (apps, jobs) = (validator(&app_schema()), validator(&job_schema()));
    for file in [json!([app]), json!({ "app": app }), json!({ "apps": [app] })] {
        expect_valid(&apps, "apps", &file);
    }
    for file in [json!([job]), json!({ "job": job })] {
        expect_valid(&jobs, "jobs", &file);
    }
}

#[test]
fn mistakes_are_invalid() {
    let (apps, jobs) = (validator(&app_schema()), validator(&job_schema()));
    for (validator, file, path) in [
        (&apps, "{cmd: x}", ""),
        (&apps, "{id: a, instance: 2}", "/instance"),
        (&apps, "{id: a, instances: 1.5}", "/instances"),
        (&apps, "[{id: a, mem: 1G}]", "/0/mem"),
        (&apps, "{app: {id: a, args: x}}", "/app/args"),
        (&apps, "{apps: [{id: a, ports: [70000]}]}", "/apps/0/ports/0"),
        (&apps, "{id: a, labels: {MESOFORM_PRIORTY: 1}}", "/labels"),
        (&apps, "{id: a, constraints: [[hostname, NEAR]]}", "/constraints/0/1"),
        (&apps, "{id: a, networks: [{mode: bridge}]}", "/networks/0/mode"),
        (&apps, "{id: g, groups: [{id: h, apps: [{id: a, cpu: 1}]}]}", "/groups/0/apps/0/cpu"),
        (&apps, "{id: p, containers: [{name: a, resources: {}, cmd: x}]}", "/containers/0/cmd"),
        (&jobs, "{name: a, shedule: '@daily'}", "/shedule"),
        (&jobs, "{name: a, disabled: maybe}", "/disabled"),
        (&jobs, "[{name: a, parents: b}]", "/0/parents"),
    ] {
        let value: Value = serde_saphyr::from_str(file).unwrap();
        let paths = validator.iter_errors(&value).map(|it| it.instance_path().to_string());
        assert_eq!(Vec::from_iter(paths), [path], "{file}");
    }
}
