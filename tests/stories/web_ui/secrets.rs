//! A user sets, changes and removes a secret.

use mesoform_tests::Rig;
use serde_json::json;

use super::browser::{Browser, Programs};
use super::{INVENTORY, url};

#[test]
fn secrets_are_set_in_a_browser_long() {
    let Some(rig) = Rig::with_binary("web_ui_secrets") else { return };
    let Some(programs) = Programs::install() else { return };
    let [host] = &rig.hosts(["h1"]);
    let cluster = &rig.cluster(INVENTORY);
    cluster.up().expect_success();
    let browser = Browser::start(&rig, &programs);
    browser.open(&url(&cluster.credentials(), host, 8080));
    browser.go("/secrets");
    browser.click("New secret");
    browser.fill("Name", "shop/password");
    browser.fill("Value", "first value");
    browser.click("Save");
    browser.expect("shop/password is set");

    let cmd = "test \"$PASSWORD\" = 'first value' && exec sleep 10000";
    let (secrets, env) =
        (json!({ "db": { "source": "shop/password" } }), json!({ "PASSWORD": { "secret": "db" } }));
    let app = cluster.create_app("/shop", &json!({ "cmd": cmd, "secrets": secrets, "env": env }));
    app.expect_running(1);
    app.expect_unlocked();
    browser.click("Set shop/password");
    browser.fill("Value", "second value");
    browser.click("Save");
    browser.expect("/shop earlier value");
    browser.check_screen();
    browser.go("/apps/%2Fshop");
    browser.expect("Instances have an earlier value of shop/password");
    browser.check_screen();

    app.remove();
    browser.go("/secrets");
    browser.click("Remove shop/password");
    browser.click("Remove");
    browser.expect("No secrets");
    browser.expect_no_errors();
}
