//! What machines report through the metadata service of Equinix Metal.

use crate::kit::{Operator, until};
use crate::metal::inventory;
use mesoform_provider::{Action, HostKey, OneTimeKey};
use mesoform_tests::clouds::{ApiFault, Metal};

fn operator(metal: &Metal) -> Operator {
    let metadata = format!("metadata_url={}", metal.url());
    let inventory = inventory(&metal.url()).replace("metadata_url=none", &metadata);
    Operator::with(&inventory, Metal::TOKEN)
}

fn report_key(metal: &Metal, host: &str, key: HostKey) {
    metal.report(host, "succeeded", &format!("mesoform host key: {}", key.to_openssh()));
}

#[tokio::test]
async fn reinstalled_machine_reports_a_new_host_key() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    let mut found = operator.create().await.unwrap();
    let report = |host: &str| {
        let key = OneTimeKey::generate().unwrap().public;
        report_key(&metal, host, key);
        Some(key)
    };
    let mut keys = ["m1", "m2", "m3"].map(report);
    for _ in 0..3 {
        found = operator.log_in(found).await;
        let stored: Vec<_> =
            found.hosts().map(|(_, _, device)| device.labels.keys.permanent).collect();
        assert_eq!(stored, keys);
        operator.fleet().act(&found, "m1", Action::Reinstall).await.unwrap();
        keys[0] = report("m1");
        found = operator.create().await.unwrap();
    }
}

#[tokio::test]
async fn user_state_of_a_new_machine_is_shown() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    let found = operator.create().await.unwrap();
    metal.report("m1", "running", "installing packages");
    let key = OneTimeKey::generate().unwrap().public;
    let report_keys = async {
        until(|| operator.events.contain("waiting for cloud-init: installing packages")).await;
        for host in ["m1", "m2", "m3"] {
            report_key(&metal, host, key);
        }
    };
    let (found, ()) = tokio::join!(operator.log_in(found), report_keys);
    assert!(found.hosts().all(|(_, _, device)| device.labels.keys.permanent == Some(key)));
}

#[tokio::test]
async fn machine_keeps_its_host_key_if_its_reinstallation_is_refused() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    let key = OneTimeKey::generate().unwrap().public;
    metal.report_host_keys(&key.to_openssh());
    let found = operator.create().await.unwrap();
    let found = operator.log_in(found).await;
    metal.inject("POST", ApiFault::Error(422, r#"{"errors":["Not possible"]}"#));
    let fleet = operator.fleet();
    fleet.act(&found, "m1", Action::Reinstall).await.unwrap_err();
    assert_eq!(fleet.find().await.unwrap(), found);
}

/// The logins to the other machines succeed, so the next run only has to replace the failed one.
#[tokio::test]
async fn failure_of_user_data_ends_the_login() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    let fleet = operator.fleet();
    let found = operator.create().await.unwrap();
    let key = OneTimeKey::generate().unwrap().public;
    metal.report("m1", "failed", "cannot install packages");
    ["m2", "m3"].into_iter().for_each(|host| report_key(&metal, host, key));
    let error = operator.try_log_in(found).await.unwrap_err().to_string();
    assert!(error.starts_with("m1: its user-data has failed: cannot install packages;"), "{error}");
    assert!(error.contains("`mesoform up --replace-failed`"), "{error}");

    let found = fleet.find().await.unwrap();
    let keys = found.hosts().map(|(_, _, device)| device.labels.keys.permanent);
    assert_eq!(keys.collect::<Vec<_>>(), [None, Some(key), Some(key)]);
    assert_eq!(fleet.failed(&found).await, ["m1"]);
    let found = fleet.delete_failed(found, &operator.events).await.unwrap();
    assert_eq!(found.missing(), ["m1"]);
}

#[tokio::test]
async fn failures_before_a_reinstallation_are_ignored() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    let found = operator.create().await.unwrap();
    let key = OneTimeKey::generate().unwrap().public;
    ["m1", "m2", "m3"].into_iter().for_each(|host| report_key(&metal, host, key));
    metal.report("m1", "failed", "cannot install packages");
    let fleet = operator.fleet();
    assert_eq!(fleet.failed(&found).await, ["m1"]);
    fleet.act(&found, "m1", Action::Reinstall).await.unwrap();
    let found = operator.create().await.unwrap();
    assert!(fleet.failed(&found).await.is_empty());
    report_key(&metal, "m1", key);
    let found = operator.log_in(found).await;
    assert!(found.hosts().all(|(_, _, device)| device.labels.keys.permanent == Some(key)));
}
