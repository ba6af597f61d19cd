//! A user reads the requests of an app, and promotes its canary.

use mesoform_tests::{Request, Rig, eventually};

use super::browser::{Browser, Programs, TIMEOUT};
use super::{INVENTORY, url};
use crate::canary_is_released::version;

#[test]
fn requests_and_canary_in_a_browser_long() {
    let Some(rig) = Rig::with_binary("web_ui_canary") else { return };
    let Some(programs) = Programs::install() else { return };
    let [host] = &rig.hosts(["h1"]);
    let cluster = &rig.cluster(&format!("{INVENTORY}[all:vars]\nmesoform_domain=example.com\n"));
    cluster.up().expect_success();
    cluster.run(&["app", "deploy", &version(&rig, "old")]).expect_success();
    cluster
        .run(&["app", "deploy", &version(&rig, "new"), "--canary", "50%", "--no-wait"])
        .expect_success();
    let request = |path| {
        Request::get(&format!("http://{}{path}", host.address())).header("Host: www.example.com")
    };
    eventually("the canary answers", TIMEOUT, || rig.http(&request("/")).body.trim() == "new");
    rig.http(&request("/<b>missing")).expect_status(404);
    rig.http(&request("/upload").header("Content-Length: 999999999999")).expect_status(413);

    let browser = &Browser::start(&rig, &programs);
    browser.open(&url(&cluster.credentials(), host, 8080));
    browser.go("/apps/%2Fwww");
    browser.expect("A canary gets 50% of the requests");
    browser.expect("1 of 1 instance ready");
    browser.check_screen();
    browser.click("Requests");
    browser.expect("GET www.example.com/%3Cb%3Emissing");
    browser.check_screen();
    browser.click("Errors");
    browser.expect_no("missing");
    browser.expect("The request's body is larger than");
    browser.click("Promote");
    browser.expect("This replaces all instances of /www");
    browser.click("Promote");
    browser.expect_no("A canary gets");
    eventually("only the new version answers", TIMEOUT, || {
        (0..6).all(|_| rig.http(&request("/")).body.trim() == "new")
    });
    browser.expect_no_errors();
}
