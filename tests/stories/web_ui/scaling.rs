//! A user looks at the autoscaling of an app, and pauses it.

use mesoform_tests::Rig;
use serde_json::json;

use super::browser::{Browser, Programs};
use super::{INVENTORY, url};

#[test]
fn autoscaling_is_charted_and_paused_long() {
    let Some(rig) = Rig::with_binary("web_ui_scaling") else { return };
    let Some(programs) = Programs::install() else { return };
    let [host] = &rig.hosts(["h1"]);
    let cluster = &rig.cluster(INVENTORY);
    cluster.up().expect_success();
    let labels = json!({
        "MESOFORM_SCALE_METRIC": "pushed", "MESOFORM_SCALE_MAX": "5", "MESOFORM_SCALE_TARGET": "10",
    });
    let web = cluster.create_app("/web", &json!({ "cmd": "exec sleep 9999", "labels": labels }));
    let push = |demand: u32| {
        cluster
            .call_api("PUT", "/mesoform/demand/web", Some(&demand.to_string()))
            .expect_status(200);
    };
    let browser = &Browser::start(&rig, &programs);
    browser.open(&url(&cluster.credentials(), host, 8080));
    browser.go("/apps/%2Fweb/scaling");
    browser.expect("No value has been pushed yet");
    push(25);
    browser.expect("1 → 3 The demand rose to 25");
    browser.expect_true("document.querySelectorAll('.time-chart polyline').length === 4");
    browser.check_screen();

    browser.click("Pause autoscaling");
    browser.click("Pause");
    browser.expect("Autoscaling is paused");
    push(50);
    web.expect_running(3);
    browser.click("Resume autoscaling");
    browser.click("Resume");
    browser.expect("3 → 5");
    browser.expect_no_errors();
}
