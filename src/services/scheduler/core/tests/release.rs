//! Checks that the records which the released version of mesoform has stored can still be read.

use crate::core::State;
use crate::records::{FRAMEWORK, app_key, deployment_key, encode, instance_key, version_key};
use std::collections::BTreeMap;

/// The scheduler's keys in the quorum, written by commit c2e32be: a key and its value on each line.
/// The file must never be changed.
const RECORDS: &str = include_str!("fixtures/c2e32be.txt");

#[test]
fn records_of_the_release_are_read_whole() {
    let stored: BTreeMap<&str, &str> =
        RECORDS.lines().map(|line| line.split_once(' ').unwrap()).collect();
    let state = State::load(stored.iter().map(|(key, value)| (*key, value.as_bytes()))).unwrap();

    let framework_id = state.framework_id.as_deref().unwrap();
    let mut written = BTreeMap::from([(FRAMEWORK.to_owned(), encode(&framework_id))]);
    for app in state.apps.values() {
        written.insert(app_key(&app.id), encode(&**app));
    }
    for app in state.versions.values().flat_map(|versions| versions.values()) {
        written.insert(version_key(&app.id, app.version), encode(&**app));
    }
    for instance in state.all_instances() {
        written.insert(instance_key(&instance.id), encode(&*instance));
    }
    for deployment in state.deployments().values() {
        // The release has no dependencies between apps, so its deployments have only the step 0.
        let record = encode(&**deployment).replace(",\"order\":0", "");
        written.insert(deployment_key(&deployment.id), record.replace(",\"reached\":0", ""));
    }
    let written: BTreeMap<&str, &str> =
        written.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
    assert_eq!(written, stored);
}
