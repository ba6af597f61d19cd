//! A user manages apps and looks at the cluster in a browser.

mod browser;
mod canary;
mod jobs;
mod operations;
mod risks;
mod scaling;
mod second_day;
mod secrets;
mod variants;
mod volumes;

use mesoform_tests::{Cluster, Host, Rig};
use serde_json::json;
use thirtyfour::Key;

use browser::{Browser, Programs};

const INVENTORY: &str = "[mesos_masters]\nh1\n\n[mesos_slaves]\nh1\n";
/// Would be visible as an element, and violate the content security policy, if the page took it for HTML.
const MARKUP: &str = "<img src=//other.invalid/x onerror=alert(1)>";
const APP: &str = "/apps/%2Fshop%2Fweb";

#[test]
fn apps_are_managed_in_a_browser() {
    let Some(rig) = Rig::with_binary("web_ui") else { return };
    let Some(programs) = Programs::install() else { return };
    let _registry = rig.start_registry();
    let [host] = &rig.docker_hosts(["h1"]);
    let cluster = &rig.cluster(INVENTORY);
    cluster.up().expect_success();
    let browser = &Browser::start(&rig, &programs);
    browser.open(&url(&cluster.credentials(), host, 8080));
    browser.expect("Run your first app");
    rig.log("the page is open");

    create_by_form(browser);
    rig.log("the app is healthy");
    read_log(browser);
    scale_by_keyboard(browser);
    rig.log("the app is scaled");
    break_and_roll_back(browser, cluster);
    rig.log("the app is rolled back");
    lose_connection(browser, host);
    rig.log("the connection is back");
    browser.open(&url(&cluster.credentials(), host, 5050));
    look_at_cluster(browser);
    follow_old_bookmarks(browser, cluster);
    rig.log("the master's screens work");
    destroy(browser, cluster);
    manage_pod(browser);
    browser.expect_no_errors();
}

fn url(credentials: &str, host: &Host, port: u16) -> String {
    format!("https://{credentials}@{}:{port}/", host.address())
}

fn create_by_form(browser: &Browser) {
    browser.click("Create your own");
    browser.fill("ID", "/shop/Web");
    browser.fill("Image", "example/webapp:v1");
    browser.click("Deploy");
    browser.expect_true("mistakeAt('ID').includes('lower case')");
    browser.expect_true("document.activeElement === field('ID')");
    browser.check_screen();

    browser.fill("ID", "/shop/web");
    browser.fill("Memory (MiB)", "9000000");
    browser.expect("1 instance would wait");
    browser.fill("Memory (MiB)", "32");
    browser.fill("CPUs", "0.05");
    let command =
        format!(r"printf '\033[31mred\033[0m {MARKUP}\nplain\n'; echo up | exec serve 80");
    browser.fill("Command", &command);
    browser.click("Add health check");
    browser.fill("Interval (s)", "2");
    browser.fill("Time-out (s)", "1");
    browser.click("Add label");
    browser.fill("Name", "note");
    browser.fill("Value", MARKUP);
    browser.expect("The agents have room for 1 instance");
    browser.click("Deploy");

    browser.expect_heading("web");
    browser.expect("1 of 1 running 1 healthy");
    browser.expect("web-shop.marathon.mesos");
    browser.expect("B used, 32 MiB reserved");
    browser.expect_true("document.querySelector('td .chart.cpu polyline') !== null");
    browser.check_screen();
    browser.click("Configuration");
    browser.expect(&format!("note {MARKUP}"));
    browser.expect("CPUs 0.05");
}

fn read_log(browser: &Browser) {
    browser.click("Logs");
    browser.expect(&format!("red {MARKUP}"));
    browser.expect("plain");
    browser.expect_true(r"/\d\d:\d\d:\d\d \S+ plain/.test(pageText())");
    browser.fill("Search the log", "<IMG");
    browser.expect_no("plain");
    browser.expect_true("document.querySelector('mark')?.innerText === '<img'");
    browser.check_screen();
}

/// The log stays open, and follows the new instance.
fn scale_by_keyboard(browser: &Browser) {
    browser.evaluate("control('Scale').focus()");
    browser.press(Key::Enter);
    browser.expect_true("document.activeElement === field('Instances')");
    browser.check_screen();
    browser.press("2" + Key::Enter);
    browser.expect_true("document.activeElement === control('Scale') && !field('Instances')");
    browser.expect_true("document.querySelectorAll('mark').length === 2");

    browser.press("ga");
    browser.expect_heading("Apps");
    browser.expect_true("document.activeElement.matches('h1')");
    browser.expect("Healthy 2 of 2");
    browser.check_screen();
    browser.press("sweb");
    browser.expect("app /shop/web");
    browser.press(Key::Enter);
    browser.expect_heading("web");
}

fn break_and_roll_back(browser: &Browser, cluster: &Cluster<'_>) {
    browser.click("Edit");
    browser.click("JSON");
    browser.expect_true("field('Definition as JSON')?.value.includes('YOUNGEST_FIRST')");
    // The form has no control for this field, and must keep it.
    let text = browser.evaluate("field('Definition as JSON').value");
    let text = text.as_str().unwrap().replace("YOUNGEST_FIRST", "OLDEST_FIRST");
    browser.evaluate(&format!("paste('Definition as JSON', {})", json!(text)));
    browser.click("Form");
    browser.fill("Command", "echo no database >&2; exit 3");
    browser.expect("after: echo no database");
    browser.click("Deploy");
    browser.expect("Instances fail");
    assert_eq!(cluster.app("/shop/web").state()["killSelection"], "OLDEST_FIRST");

    browser.click("Show details");
    browser.expect("Ended instances");
    browser.check_screen();
    browser.click("Show its log");
    browser.expect("no database");
    browser.press("gd");
    browser.expect("0 of 2 ready");
    expect_phase(browser, "Rolling");
    browser.check_screen();
    browser.click("Roll back");
    browser.expect("Roll back the deployment?");
    browser.click("Roll back");
    browser.expect("No deployment is running");

    browser.go(&format!("{APP}/versions"));
    browser.expect("before: echo no database");
    browser.expect("instances before: 1 after: 2");
    browser.check_screen();
    browser.click("Releases");
    browser.expect("Rollback: update /shop/web Finished");
    browser.expect("Update /shop/web Given up admin");
    browser.expect("No migration has run");
    browser.check_screen();
    browser.click("Instances");
    browser.expect("2 of 2 running 2 healthy");
}

#[track_caller]
fn expect_phase(browser: &Browser, phase: &str) {
    browser.expect_true(&format!(
        "document.querySelector('[aria-current=step]')?.innerText === '{phase}'"
    ));
}

fn lose_connection(browser: &Browser, host: &Host) {
    let scheduler = host.service("scheduler");
    scheduler.stop();
    browser.expect("The connection is lost");
    browser.expect("2 of 2 running");
    scheduler.systemctl("start").expect_success();
    browser.expect_no("Trying again");
    browser.expect_no_errors();
}

fn look_at_cluster(browser: &Browser) {
    browser.expect_heading("Cluster");
    browser.expect("h1 2 tasks");
    for service in ["Quorum", "Masters", "Schedulers"] {
        browser.expect(&format!("{service} 1 of 1 reachable"));
    }
    browser.check_screen();
    browser.press("gb");
    browser.expect("mesoform backup schedule");
    browser.press("ge");
    browser.expect("No certificates");
    browser.click("Agents");
    browser.expect_true("document.querySelector('[data-title=\"Used memory\"] .meter') !== null");
    browser.check_screen();
    browser.expect("1 of 1 agent active");
    browser.click("h1");
    browser.expect("Reserved CPUs 0.1 of");
    browser.check_screen();
    browser.click("Frameworks");
    browser.click("marathon");
    browser.expect("0.1 CPUs, 64 MiB of memory");
}

fn follow_old_bookmarks(browser: &Browser, cluster: &Cluster<'_>) {
    let task = &cluster.app("/shop/web").state()["tasks"][0];
    let info = cluster.call_api("GET", "/v2/info", None).json();
    let [task, agent, framework] =
        [&task["id"], &task["slaveId"], &info["frameworkId"]].map(|id| id.as_str().unwrap());
    browser.go(&format!("/slaves/{agent}/frameworks/{framework}/executors/{task}/browse"));
    browser.expect("Download stderr");
    browser.check_screen();
    browser.click("stdout");
    browser.expect(&format!("red {MARKUP}"));

    browser.go(&format!("{APP}/{task}"));
    browser.expect(&format!("ID {task}"));
    browser.go("/apps?filterText=other");
    browser.expect("No app matches");
    browser.go("/apps?modal=edit-app--%2Fshop%2Fweb");
    browser.expect_heading("Edit /shop/web");
    browser.go("/group/%2Fshop");
    browser.expect("1 app with 2 running instances");
}

/// The master relays the change to the scheduler.
fn destroy(browser: &Browser, cluster: &Cluster<'_>) {
    for answer in ["Cancel", "Remove"] {
        cluster.call_api("GET", "/v2/apps/shop/web", None).expect_status(200);
        browser.click("Actions for /shop/web");
        browser.click("Remove");
        browser.expect("This stops 2 instances");
        browser.click(answer);
        browser.expect_no("This stops 2 instances");
    }
    cluster.call_api("GET", "/v2/apps/shop/web", None).expect_status(404);
    browser.click("Tasks");
    browser.expect("No active tasks");
}

fn manage_pod(browser: &Browser) {
    let container = |name: &str| {
        let command = json!({ "shell": format!("echo I am {name}; exec sleep 600") });
        json!({ "name": name, "exec": { "command": command }, "resources": { "cpus": 0.05, "mem": 16 } })
    };
    let pod = json!({ "id": "/pair", "containers": [container("left"), container("right")] });
    browser.go("/new");
    browser.click("JSON");
    browser.expect_true("field('Definition as JSON')?.value.includes('cpus')");
    browser.evaluate(&format!("paste('Definition as JSON', {})", json!(pod.to_string())));
    browser.expect("The agents have room for 1 instance");
    browser.click("Deploy");
    browser.expect("left Running right Running");
    browser.check_screen();
    browser.click("Logs");
    browser.expect("I am right");
    browser.click("Configuration");
    browser.expect("Container right");
    browser.check_screen();
    browser.click("Edit");
    browser.expect("Does not change /pair");
}
