//! Checks that the records which the released commits have stored can still be read. Each fixture has
//! the scheduler's keys in the quorum: a key and its value on each line. Never change these files.

use crate::core::{Op, Output, State};
use crate::model::SecretSource;
use crate::records::{
    COMMANDS, FRAMEWORK, IMAGES, LOST_ROUTES, PRIVACY, PROJECTS, QUORUM, RELEASES, SAFEGUARDS,
    SECRETS, SERVICES, app_key, deployment_key, drained_key, encode, failure_key, group_key,
    group_version_key, instance_key, job_run_key, outcomes_key, rollback_key, run_key, scaling_key,
    version_key,
};
use crate::secrets::Secrets;
use mesoform_api::backups::{BACKUP_SECRET, BackupSettings};
use mesoform_settings::StoreSettings;
use std::collections::BTreeMap;
use std::path::Path;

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

/// Images, secrets, and each use of format 4: apps that mount the volume of another, deployments
/// that wait for a promotion and for a command, the old copy of a volume, an instance that has not
/// read its dump, and a job with eleven open runs.
#[test]
fn records_of_release_b3d44e54_are_read_whole() {
    let stored = parse(include_str!("fixtures/b3d44e54.txt"));
    for (kind, count) in [("/apps/", 2), ("/deployments/", 2), ("/instances/", 2), ("/jobs/", 1)] {
        let records = stored.iter().filter(|(key, _)| key.contains(kind));
        let in_format_4 = records.filter(|(_, record)| record.starts_with(r#"{"format":4,"#));
        assert_eq!(in_format_4.count(), count, "{kind}");
    }
    assert_eq!(read_and_write(&stored), stored);
}

/// The key was made only for this test. The schedule of backups is a secret, too.
#[test]
fn secrets_of_release_b3d44e54_are_decrypted() {
    let records = load(&parse(include_str!("fixtures/b3d44e54.txt"))).secrets;
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("core/tests/fixtures/b3d44e54");
    let secrets_key = dir.join("scheduler-secrets.key");
    let store = StoreSettings { dir: dir.clone(), limit_mib: 0, peers: Vec::new(), secrets_key };
    let secrets = Secrets::new(dir.clone()).with_keys(Some(&store));
    // Another fingerprint would make the next deployment replace the instances.
    assert_eq!(secrets.change("site/password", b"sesame", true, &records), Ok(None));
    assert_eq!(secrets.change("in-file", b"swordfish", false, &records), Ok(None));

    // After a change of the CA, only the scheduler's own copy of the key is left.
    let store = StoreSettings { secrets_key: dir.join("missing"), ..store };
    let secrets = secrets.with_keys(Some(&store));
    let read = |name: &str| secrets.read(&SecretSource { source: name.into() }, &records).unwrap();
    assert_eq!(read("site/password"), b"sesame");
    let settings: BackupSettings = serde_json::from_slice(&read(BACKUP_SECRET)).unwrap();
    assert_eq!(
        (&*settings.location.url, settings.schedule.as_deref().unwrap()),
        ("/mnt/backups", "30 2 29 2 *")
    );
    assert_eq!(serde_json::to_vec(&settings).unwrap(), read(BACKUP_SECRET));
}

/// The safeguards, projects, migrations, past releases, lasting addresses, a lost route, and each use of format 5:
/// an import on trial, apps with the labels of that release, and deployments that have jobs, remove an app first, or
/// have a canary beside another app. The release of `/shop` has failed, and still tries.
#[test]
fn records_of_release_456984a7_are_read_whole() {
    let stored = parse(include_str!("fixtures/456984a7.txt"));
    for (kind, count) in
        [("/apps/", 3), ("/deployments/", 4), ("/instances/", 1), ("/runs/", 1), ("/safeguards", 1)]
    {
        let records = stored.iter().filter(|(key, _)| key.contains(kind));
        let in_format_5 = records.filter(|(_, record)| record.starts_with(r#"{"format":5,"#));
        assert_eq!(in_format_5.count(), count, "{kind}");
    }
    assert_eq!(read_and_write(&stored), stored);
}

fn load(stored: &Records) -> State {
    State::load(stored.iter().map(|(key, value)| (key.as_str(), value.as_bytes()))).unwrap()
}

fn parse(fixture: &str) -> Records {
    let pairs = fixture.lines().map(|line| line.split_once(' ').unwrap());
    pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

/// Loads the records, and returns those that this version would write for the loaded state.
fn read_and_write(stored: &Records) -> Records {
    let state = load(stored);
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
        let mut output = Output::default();
        job.write_changes(None, &mut output);
        for op in output.ops {
            let Op::Put { key, value } = op else { panic!("{op:?}") };
            written.insert(key, value);
        }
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
    for outcomes in state.outcomes.values() {
        written.insert(outcomes_key(&outcomes.app), encode(&**outcomes));
    }
    for image in state.images.values() {
        written.insert(format!("{IMAGES}{}", image.name), encode(&**image));
    }
    for secret in state.secrets.values() {
        written.insert(format!("{SECRETS}{}", secret.name), encode(&**secret));
    }
    for failure in state.failures.values() {
        written.insert(failure_key(&failure.app_id), encode(&**failure));
    }
    for rollback in state.rollbacks.values() {
        written.insert(rollback_key(rollback.version), encode(rollback));
    }
    for scaling in state.scaling.values() {
        written.insert(scaling_key(&scaling.app), encode(&**scaling));
    }
    for (version, release) in state.past_releases.iter() {
        written.insert(format!("{RELEASES}{version}"), encode(&(*version, &**release)));
    }
    for command in state.commands.values() {
        written.insert(format!("{COMMANDS}{}", command.key()), encode(&**command));
    }
    for project in state.projects.values() {
        written.insert(format!("{PROJECTS}{}", project.group), encode(&**project));
    }
    for (app, service) in state.services.iter() {
        written.insert(format!("{SERVICES}{app}"), encode(&(app, &**service)));
    }
    for (app, routes) in state.lost_routes.iter() {
        written.insert(format!("{LOST_ROUTES}{app}"), encode(&(app, &**routes)));
    }
    if stored.contains_key(SAFEGUARDS) {
        written.insert(SAFEGUARDS.to_owned(), encode(&state.safeguards));
    }
    if stored.contains_key(QUORUM) {
        written.insert(QUORUM.to_owned(), encode(&state.quorum));
    }
    if state.enforces_privacy {
        written.insert(PRIVACY.to_owned(), encode(&"enforced"));
    }
    written
}
