//! A user is asked before a change kills a migration.

use mesoform_tests::{Rig, eventually};

use super::browser::{Browser, Programs, TIMEOUT};
use super::{INVENTORY, url};

#[test]
fn a_risk_is_a_question_in_a_browser_long() {
    let Some(rig) = Rig::with_binary("web_ui_risks") else { return };
    let Some(programs) = Programs::install() else { return };
    let [host] = &rig.hosts(["h1"]);
    let cluster = &rig.cluster(INVENTORY);
    cluster.up().expect_success();
    for (migration, option) in [("echo", "--yes"), ("sleep 1000", "--no-wait")] {
        let app = format!(
            "{{id: shop, cmd: sleep 1000, cpus: 0.1, labels: {{MESOFORM_PRE_DEPLOY: {migration}}}}}"
        );
        std::fs::write(rig.dir().join("shop.yml"), app).unwrap();
        cluster.run(&["app", "deploy", "shop.yml", option]).expect_success();
    }
    let is_migrating =
        || cluster.run(&["app", "logs", "shop", "--command"]).has_output(": running");
    eventually("the migration runs", TIMEOUT, is_migrating);

    let browser = &Browser::start(&rig, &programs);
    browser.open(&url(&cluster.credentials(), host, 8080));
    browser.go("/deployments");
    browser.click("Roll back");
    browser.expect("Roll back the deployment?");
    browser.click("Roll back");
    browser.expect("This would kill the migration of /shop");
    browser.check_screen();
    assert!(is_migrating());
    browser.click("Roll back anyway");
    eventually("the migration is killed", TIMEOUT, || !is_migrating());
}
