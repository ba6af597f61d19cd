//! Persistent volumes in the web UI.

use mesoform_tests::Rig;
use serde_json::json;

use super::browser::{Browser, Programs};
use super::{INVENTORY, url};

#[test]
fn volumes_are_shown_and_wiped_in_a_browser_long() {
    let Some(rig) = Rig::with_binary("web_ui_volumes") else { return };
    let Some(programs) = Programs::install() else { return };
    let [host] = &rig.hosts(["h1"]);
    let cluster = &rig.cluster(INVENTORY);
    cluster.up().expect_success();
    let volume = json!({ "containerPath": "data", "mode": "RW", "persistent": { "size": 16 } });
    let cmd = "head -c 2097152 /dev/urandom >data/rows; exec sleep 10000";
    let definition = json!({ "cmd": cmd, "container": { "type": "MESOS", "volumes": [volume] } });
    let app = cluster.create_app("/db", &definition);
    app.expect_running(1);
    let browser = Browser::start(&rig, &programs);
    browser.open(&url(&cluster.credentials(), host, 8080));
    browser.go("/apps/%2Fdb/volumes");
    browser.expect("In use");
    browser.expect("2 MiB of 16 MiB");
    browser.check_screen();

    let state = app.state();
    let instance = &state["tasks"][0]["id"].as_str().unwrap()["db.instance-".len()..][..8];
    app.remove();
    browser.go("/volumes");
    browser.expect("Retained");
    browser.check_screen();
    browser.click(&format!("Recover {instance}"));
    browser.expect_heading("Recover /db");
    browser.expect_true("field('Size (MiB)')?.value === '16'");
    browser.go("/volumes");
    browser.click(&format!("Wipe {instance}"));
    browser.expect("This deletes the data in data on h1");
    browser.click("Wipe");
    browser.expect("No persistent volumes");
    browser.expect_no_errors();
}
