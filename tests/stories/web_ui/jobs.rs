//! Jobs in the web UI.

use mesoform_tests::{Cluster, Rig};
use serde_json::json;

use super::browser::{Browser, Programs};
use super::{INVENTORY, MARKUP, url};

const JOB: &str = "/jobs/Ledger%20%232";

#[test]
fn jobs_are_managed_in_a_browser_long() {
    let Some(rig) = Rig::with_binary("web_ui_jobs") else { return };
    let Some(programs) = Programs::install() else { return };
    let [host] = &rig.hosts(["h1"]);
    let cluster = &rig.cluster(INVENTORY);
    cluster.up().expect_success();
    let browser = Browser::start(&rig, &programs);
    browser.open(&url(&cluster.credentials(), host, 8080));
    create(&browser, cluster);
    run_and_kill(&browser);
    drop(browser);

    let body = json!({ "name": "alice", "access": "read" }).to_string();
    let created = cluster.call_api("POST", "/mesoform/tokens", Some(&body)).json();
    let browser = Browser::start(&rig, &programs);
    browser.open(&url(&format!("alice:{}", created["token"].as_str().unwrap()), host, 5050));
    browser.go(&format!("{JOB}/definition"));
    browser.expect("(hidden)");
    browser.expect_no("hunter2");
    browser.expect_no("Run now");
}

fn create(browser: &Browser, cluster: &Cluster<'_>) {
    let definition = |schedule| {
        let variables = json!([{ "name": "PASSWORD", "value": "hunter2" }]);
        json!({
            "name": "Ledger #2", "schedule": schedule, "command": format!("echo '{MARKUP}' hunter2;"),
            "description": MARKUP, "environmentVariables": variables, "retries": 0,
        })
    };
    browser.click("Jobs");
    browser.expect("No jobs yet");
    browser.click("Create job");
    browser.fill("Definition", &definition("0 25 * * *").to_string());
    browser.click("Create");
    browser.expect("schedule: '25' is not a valid hour");
    browser.check_screen();
    browser.fill("Definition", &definition("R//P1D").to_string());
    browser.click("Create");
    browser.expect("It runs at once");
    browser.check_screen();
    browser.fill("Definition", &definition("0 0 29 2 *").to_string());
    browser.click("Create");
    browser.expect_heading("Ledger #2");
    browser.expect("-02-29 00:00:00 UTC");
    let child = |name, parents| json!({ "name": name, "parents": parents, "command": "true" });
    let children = [child("sum", vec!["Ledger #2"]), child("mail", vec!["Ledger #2", "sum"])];
    cluster
        .call_api("POST", "/mesoform/jobs", Some(&json!(children).to_string()))
        .expect_status(200);
    browser.expect_true("document.querySelectorAll('.job-graph path').length === 3");
}

fn run_and_kill(browser: &Browser) {
    for (arguments, result) in
        [("true", "1 succeeded"), ("exit 3", "status 3"), ("sleep 600", "Running")]
    {
        browser.click("Run now");
        browser.fill("Arguments, in place of those of the job", arguments);
        browser.click("Run");
        browser.expect(result);
    }
    browser.expect_true("document.querySelectorAll('.job-graph a.good').length === 2");
    browser.expect_true(
        "document.querySelectorAll('.run-chart :is(.good, .bad, .busy)').length === 3",
    );
    browser.check_screen();
    browser.click("Kill");
    browser.expect("It is not retried");
    browser.click("Kill");
    browser.expect("Killed");
    for screen in ["/cluster", "/jobs"] {
        browser.go(screen);
        browser.expect("The job Ledger #2 is failing: run 2 failed on h1");
        browser.check_screen();
    }
    browser.go(JOB);
    browser.click("Run 1");
    browser.expect(&format!("{MARKUP} hunter2"));
    browser.check_screen();
    browser.click("More actions");
    browser.click("Disable");
    browser.expect("No further run starts");
    browser.click("Disable");
    browser.expect_no("Run now");
    browser.go("/jobs/mail");
    browser.expect_heading("mail");
    browser.click("More actions");
    browser.click("Remove");
    browser.expect("deletes its definition");
    browser.click("Remove");
    browser.expect("Ledger #2 Disabled");
    browser.check_screen();
    browser.click("Create job");
    browser.fill("Definition", r#"{"name": "once", "command": "true"}"#);
    browser.click("Create");
    browser.expect("It runs at once");
    browser.click("Create");
    browser.expect("1 succeeded");
}
