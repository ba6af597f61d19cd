//! A user gives an app data, a secret and a route in the form, and later finds a problem and the history.

use mesoform_tests::Rig;

use super::browser::{Browser, Programs};
use super::{INVENTORY, url};

const ID: &str = "/accounting-and-invoices/database-of-all-customers-with-a-long-name";

#[test]
fn data_secrets_and_problems_are_in_the_browser_long() {
    let Some(rig) = Rig::with_binary("web_ui_second_day") else { return };
    let Some(programs) = Programs::install() else { return };
    let [host] = &rig.hosts(["h1"]);
    let cluster = &rig.cluster(&format!("{INVENTORY}[all:vars]\nmesoform_domain=example.com\n"));
    cluster.up().expect_success();
    cluster
        .call_api("PUT", "/mesoform/secrets/password", Some(r#"{"value": "sesame"}"#))
        .expect_status(200);
    let browser = Browser::start(&rig, &programs);
    browser.open(&url(&cluster.credentials(), host, 8080));
    browser.click("Create your own");
    browser.fill("ID", ID);
    browser.click("Command");
    browser.fill("Command", "test $WORD = sesame -a -d data && exec sleep 10000");
    browser.click("Add variable");
    browser.fill("Name", "MODE");
    browser.fill("Value", "not for visitors");
    browser.fill("Domains", "shop.example.com");
    browser.click("Add secret");
    browser.fill("Variable", "WORD");
    browser.press("\tpassword");
    browser.click("Add persistent volume");
    browser.fill("Path of the data", "data");
    browser.check_screen();
    browser.click("Deploy");
    browser.expect("1 of 1 running");
    cluster.app(ID).expect_unlocked();
    assert_eq!(cluster.app(ID).state()["labels"]["HAPROXY_0_VHOST"], "shop.example.com");
    browser.check_screen();
    browser.click("Configuration");
    browser.expect("MODE");
    browser.expect_no("not for visitors");
    browser.check_screen();

    browser.go("/jobs");
    browser.click("Create job");
    browser.fill("Definition", "{name: report, command: date, schedule: 0 0 1 1 *}");
    browser.expect_true("field('Command')?.value === 'date'");
    browser.fill("Name", "yearly");
    browser.check_screen();
    browser.click("Create");
    browser.expect_heading("yearly");

    host.run("systemctl stop 'mesoform-balancer*'").expect_success();
    let problem = "The load balancer on h1 is down";
    for (screen, text) in [
        ("/apps", problem),
        (&format!("/apps/{}", ID.replace('/', "%2F")), "Used memory"),
        ("/cluster", problem),
        ("/deployments/history", "admin"),
        ("/volumes", "Backup"),
        ("/agents/h1", "Memory"),
    ] {
        browser.go(screen);
        browser.expect(text);
        browser.check_screen();
    }
}
