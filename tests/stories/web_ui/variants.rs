//! The less frequent actions in the web UI.

use mesoform_tests::{App, Cluster, Host, Rig, eventually};
use serde_json::json;
use thirtyfour::Key;

use super::browser::{Browser, Programs, TIMEOUT};
use super::{INVENTORY, MARKUP, url};

#[test]
fn groups_versions_and_tokens_in_a_browser_long() {
    let Some(rig) = Rig::with_binary("web_ui_variants") else { return };
    let Some(programs) = Programs::install() else { return };
    let [host] = &rig.hosts(["h1"]);
    let cluster = &rig.cluster(INVENTORY);
    cluster.up().expect_success();
    let browser = Browser::start(&rig, &programs);
    browser.open(&url(&cluster.credentials(), host, 8080));

    start_example(&browser, cluster, host);
    rig.log("the example runs");
    wait_and_return_to_old_version(&browser);
    rig.log("the old version runs");
    manage_group(&browser, cluster);
    rig.log("the group is resumed");
    change_settings(&browser);
    open_instance_through_proxy(&rig, &browser, cluster);
    browser.expect_no_errors();
    drop(browser);

    let body = json!({ "name": "alice", "access": "read" }).to_string();
    let created = cluster.call_api("POST", "/mesoform/tokens", Some(&body)).json();
    let browser = Browser::start(&rig, &programs);
    browser.open(&url(&format!("alice:{}", created["token"].as_str().unwrap()), host, 8080));
    look_without_access(&browser);
}

fn start_example(browser: &Browser, cluster: &Cluster<'_>, host: &Host) {
    browser.expect("Run your first app");
    browser.check_screen();
    browser.click("Start the example");
    browser.expect("2 of 2 running 2 healthy");
    browser.expect_no("A deployment is running");
    let task = cluster.app("/hello").state()["tasks"][0].take();
    let link = format!("control('{}')?.href", task["ports"][0]);
    browser.expect_true(&format!("{link} === 'http://{}:{}/'", host.address(), task["ports"][0]));

    let id = task["id"].as_str().unwrap().trim_start_matches("hello.instance-");
    browser.click(&format!("Kill {}", &id[..8]));
    browser.expect("Do not replace it");
    browser.evaluate("field('Do not replace it: scale down by one').click()");
    browser.click("Kill");
    browser.expect("1 of 1 running");
    browser.expect_no("A deployment is running");
}

fn wait_and_return_to_old_version(browser: &Browser) {
    browser.click("Edit");
    browser.fill("Memory (MiB)", "9000000");
    // A look at another screen keeps the draft.
    browser.click("Agents");
    browser.expect_heading("Agents");
    browser.evaluate("history.back()");
    browser.expect("would wait");
    browser.click("Deploy");
    browser.expect("Instances wait to start");
    browser.click("Show details");
    browser.expect("Has enough memory 0 of 1 agent");
    browser.check_screen();

    browser.click("Versions");
    browser.click("Edit from this");
    browser.expect_true("field('Memory (MiB)')?.value === '64'");
    browser.click("Cancel");
    browser.click("Versions");
    browser.expect("mem before: 64 after: 9000000");
    browser.expect("The oldest stored version");
    browser.click("Roll back to this");
    browser.expect("mem before: 9000000 after: 64");
    browser.click("Roll back");
    browser.click("Roll back anyway");
    browser.expect("hello Healthy");
}

fn manage_group(browser: &Browser, cluster: &Cluster<'_>) {
    let mut web = App::web("web", 2);
    web["env"] = json!({ "PASSWORD": "correct horse" });
    web["labels"] = json!({ "note": MARKUP });
    let group = json!({ "id": "/shop", "apps": [web, App::web("api", 1)] });
    browser.go("/apps?modal=new-app");
    browser.click("JSON");
    browser.fill("Definition as JSON", "{");
    browser.expect("This is not valid JSON");
    browser.fill("Definition as JSON", "services: {web: {image: nginx}}");
    browser.expect("mesoform compose up");
    browser.evaluate(&format!("paste('Definition as JSON', {})", json!(group.to_string())));
    browser.expect("Creates /shop/api");
    browser.check_screen();
    browser.click("Deploy");
    browser.click("shop");
    expect_settled(browser, "2 apps with 3 running instances");

    let before = cluster.app("/shop/api").expect_running(1);
    for (action, instances) in [("Restart", 3), ("Suspend", 0), ("Resume", 3), ("Scale", 6)] {
        browser.click("More actions");
        browser.click(action);
        browser.expect(&format!("{action} /shop"));
        browser.click(action);
        browser.expect_true("!document.querySelector('dialog')");
        if action == "Restart" {
            let api = cluster.app("/shop/api");
            api.expect("a new instance", |api| (!api.tasks().contains(&before[0])).then_some(()));
        }
        expect_settled(browser, &format!("2 apps with {instances} running instances"));
    }
    browser.go("/apps/%2Fshop%2Fweb/configuration");
    browser.click("Show the value");
    browser.expect("correct horse");
    browser.check_screen();
    browser.click(MARKUP);
    browser.expect("All 1 Running 1");
}

fn expect_settled(browser: &Browser, text: &str) {
    browser.expect(text);
    browser.expect("Deployments Jobs");
}

fn change_settings(browser: &Browser) {
    browser.press("?");
    browser.expect("Keyboard shortcuts");
    browser.check_screen();
    browser.click("Dark");
    browser.click("Off");
    browser.press(Key::Escape);
    browser.expect_no("Keyboard shortcuts");
    browser.evaluate("location.reload()");
    browser.expect_true("!('axe' in window) && document.querySelector('h1') !== null");
    browser.expect_true("getComputedStyle(document.body).colorScheme === 'dark'");
    browser.press("gd");
    assert!(browser.evaluate("location.hash").as_str().unwrap().starts_with("#/apps"));
}

/// The operator's machine cannot resolve the name of the host.
fn open_instance_through_proxy(rig: &Rig, browser: &Browser, cluster: &Cluster<'_>) {
    let inventory = cluster.inventory().to_str().unwrap();
    let proxy = rig.start_mesoform(&["ui", "-i", inventory, "--no-open"]);
    let address = || {
        proxy.stdout().split_whitespace().find(|word| word.starts_with("http:")).map(str::to_owned)
    };
    eventually("the proxy prints its address", TIMEOUT, || address().is_some());
    browser.open(&address().unwrap());
    browser.click("hello");
    let link =
        format!("control('{}')?.href", cluster.app("/hello").state()["tasks"][0]["ports"][0]);
    browser.expect_true(&format!("{link}?.startsWith(location.origin)"));
    browser.check_screen();
    browser.open(browser.evaluate(&link).as_str().unwrap());
    browser.expect("Hello from");
}

fn look_without_access(browser: &Browser) {
    browser.expect("Read-only alice");
    browser.expect("3 apps with 7 running instances");
    browser.expect_no("New app");
    browser.click("web");
    browser.expect("4 of 4 running");
    browser.expect_no("Kill");
    browser.check_screen();
    browser.click("Configuration");
    browser.expect("PASSWORD (hidden)");
    browser.click("Logs");
    browser.expect("Logs need full access");
    for (link, text) in [
        ("Versions", "instances before: 2 after: 4"),
        ("Diagnosis", "Ended instances"),
        ("Cluster", "h1 7 tasks"),
        ("Tasks", "/shop/api"),
        ("Frameworks", "marathon Connected"),
    ] {
        browser.click(link);
        browser.expect(text);
        browser.expect_no("no access");
        browser.check_screen();
    }
}
