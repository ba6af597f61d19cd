//! Checks that the records which the released commits have stored can still be read. Each fixture has
//! the scheduler's keys in the quorum: a key and its value on each line. Never change these files.

use crate::core::State;
use crate::records::{
    FRAMEWORK, app_key, deployment_key, drained_key, encode, group_key, group_version_key,
    instance_key, job_definition_key, job_run_key, job_state_key, run_key, version_key,
};
use std::collections::BTreeMap;

type Records = BTreeMap<String, String>;

#[test]
fn records_of_release_c2e32be_are_read_whole() {
    let stored = parse(include_str!("fixtures/c2e32be.txt"));
    let mut written = read_and_write(&stored);
    // This release has no dependencies between apps, so its deployments have only the step 0.
    for record in written.values_mut() {
        *record = record.replace(",\"order\":0", "").replace(",\"reached\":0", "");
    }
    assert_eq!(written, stored);
}

/// The apps have containers, health checks, secrets and dependencies, which need format 2. There are
/// also a group, its deployment, and a drained host.
#[test]
fn records_of_release_6e12f08e_are_read_whole() {
    let stored = parse(include_str!("fixtures/6e12f08e.txt"));
    assert!(stored["/mesoform/scheduler/apps/shop/web"].starts_with(r#"{"format":2,"#));
    assert_eq!(read_and_write(&stored), stored);
}

/// Instances with volumes (running, suspended and retained), a pod, and a run of a job.
#[test]
fn records_of_format_3_are_read_whole() {
    let stored = parse(include_str!("fixtures/format-3.txt"));
    assert!(stored["/mesoform/scheduler/apps/db"].starts_with(r#"{"format":3,"#));
    assert_eq!(read_and_write(&stored), stored);
}

/// Apps, a pod, and jobs with an ended and an open run. The volumes are in use, suspended, and of
/// removed apps: `/removed` has the default timer, and `/timed` that of its label.
#[test]
fn records_of_release_90fa4a5d_are_read_whole() {
    let stored = parse(include_str!("fixtures/90fa4a5d.txt"));
    assert_eq!(read_and_write(&stored), stored);
}

fn parse(fixture: &str) -> Records {
    let pairs = fixture.lines().map(|line| line.split_once(' ').unwrap());
    pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

/// Loads the records, and returns those that this version would write for the loaded state.
fn read_and_write(stored: &Records) -> Records {
    let records = stored.iter().map(|(key, value)| (key.as_str(), value.as_bytes()));
    let state = State::load(records).unwrap();
    let framework_id = state.framework_id.as_deref().unwrap();
    let mut written = BTreeMap::from([(FRAMEWORK.to_owned(), encode(&framework_id))]);
    for app in state.apps.values() {
        written.insert(app_key(&app.id), encode(&**app));
    }
    for app in state.versions.values().flat_map(|versions| versions.values()) {
        written.insert(version_key(&app.id, app.version), encode(&**app));
    }
    for instance in state.all_instances().into_iter().chain(state.with_reservation()) {
        written.insert(instance_key(&instance.id), encode(&*instance));
    }
    for run in state.runs.values() {
        written.insert(run_key(&run.id), encode(&**run));
    }
    for job in state.jobs.all() {
        written.insert(job_definition_key(job.name()), encode(&*job.definition));
        written.insert(job_state_key(job.name()), encode(&job.state));
        for (number, run) in job.history.iter() {
            written.insert(job_run_key(job.name(), *number), encode(&**run));
        }
    }
    for deployment in state.deployments().values() {
        written.insert(deployment_key(&deployment.id), encode(&**deployment));
    }
    for group in state.groups.values() {
        written.insert(group_key(&group.id), encode(&**group));
    }
    for version in state.group_versions.values() {
        written.insert(group_version_key(version.version), encode(&**version));
    }
    for drained in state.drained.values() {
        written.insert(drained_key(&drained.host), encode(&**drained));
    }
    written
}
