//! PyPI's `marathon`, unmodified. Its models reject fields and events that they do not know.

use super::cluster::Cluster;
use super::test_scheduler::scheduler;
use mesoform_identity::Role;
use std::process::Command;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Python"]
async fn the_python_client_manages_apps_and_groups() {
    let Some(python) = mesoform_skip::python_with_clients() else { return };
    let (cluster, scheduler) = (Cluster::new(), scheduler());
    let address = cluster.serve(Role::Scheduler, scheduler.router.clone()).await;
    let mut command = Command::new(python);
    command.args(["-c", include_str!("python_client.py"), &format!("http://{address}")]);
    command.env("NO_PROXY", "*").env("no_proxy", "*");
    let output = tokio::task::spawn_blocking(move || command.output()).await.unwrap().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
