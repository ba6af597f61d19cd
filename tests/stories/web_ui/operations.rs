//! A user follows a migration that fails, and looks at backups, certificates and a silent agent.

use mesoform_tests::{App, Cluster, Host, Rig};
use serde_json::json;
use thirtyfour::Key;

use super::browser::{Browser, Programs};
use super::{INVENTORY, MARKUP, expect_phase, url};

#[test]
fn migrations_backups_and_certificates_in_a_browser_long() {
    let Some(rig) = Rig::with_binary("web_ui_operations") else { return };
    let Some(programs) = Programs::install() else { return };
    let [host] = &rig.hosts(["h1"]);
    let dir = rig.dir().display();
    let script = format!(
        "cd {dir} && mkdir tls && openssl req -x509 -newkey rsa:2048 -nodes -days 5 -subj /CN=old \
        -addext subjectAltName=DNS:old.example.org -keyout tls/old.key -out tls/old.crt"
    );
    rig.run("sh", &["-c", &script]).expect_success();
    // No CA listens on the test host, so each order fails.
    let cluster = &rig.cluster(&format!(
        "{INVENTORY}[all:vars]\nmesoform_domain=example.com\nmesoform_balancer_certificates={dir}/tls\n\
        mesoform_acme=https://{}:14000/dir\n",
        host.address()
    ));
    cluster.up().expect_success();
    cluster.create_app("/www", &App::web("/www", 1)).expect_running(1);
    let browser = Browser::start(&rig, &programs);
    browser.open(&url(&cluster.credentials(), host, 8080));

    follow_migration(&browser, cluster, host);
    read_log_in_order(&browser, cluster);
    look_at_backups(&rig, &browser, cluster, host);
    browser.click("Certificates");
    browser.expect("Expires soon in 5 days");
    browser.expect("must be able to reach the CA Order failed");
    browser.check_screen();
    drop(browser);

    let body = json!({ "name": "alice", "access": "read" }).to_string();
    let created = cluster.call_api("POST", "/mesoform/tokens", Some(&body)).json();
    let browser = &Browser::start(&rig, &programs);
    browser.open(&url(&format!("alice:{}", created["token"].as_str().unwrap()), host, 5050));
    look_without_access(browser);
    lose_services(browser, host);
}

fn follow_migration(browser: &Browser, cluster: &Cluster<'_>, host: &Host) {
    cluster.app("/www").expect_unlocked();
    let command = format!("echo '{MARKUP}'; until test -e /etc/go-on; do sleep 0.2; done; exit 3");
    let change = json!({ "labels": { "MESOFORM_PRE_DEPLOY": command } }).to_string();
    cluster.call_api("PUT", "/v2/apps/www", Some(&change)).expect_status(200);
    browser.go("/deployments");
    expect_phase(browser, "Migration");
    browser.check_screen();
    browser.click("The migration of /www runs on h1");
    browser.expect("Update /www Migration Running");
    browser.check_screen();
    browser.click("Show its log");
    browser.expect(MARKUP);

    host.run("touch /etc/go-on").expect_success();
    browser.go("/apps/%2Fwww");
    browser.click("Show releases");
    browser.expect("Update /www Given up Failed");
    browser.expect("Exited with status 3");
    browser.expect(MARKUP);
    browser.check_screen();
    browser.evaluate("document.querySelector('.migration summary').focus()");
    browser.press(Key::Enter);
    browser.expect_no(MARKUP);
}

fn read_log_in_order(browser: &Browser, cluster: &Cluster<'_>) {
    let volume = json!({ "containerPath": "data", "mode": "RW", "persistent": { "size": 16 } });
    let definition = json!({
        "cmd": "echo first; sleep 1; echo second >&2; sleep 1; echo third; exec sleep 10000",
        "container": { "type": "MESOS", "volumes": [volume] },
        "labels": { "MESOFORM_BACKUP": "live" },
    });
    cluster.create_app("/db", &definition).expect_running(1);
    browser.go("/apps/%2Fdb/logs");
    browser.expect("third");
    // Earlier lines arrive stream by stream.
    browser.click("Instances");
    browser.expect_no("third");
    browser.click("Logs");
    browser.expect_true("/first.*second.*third/.test(pageText())");
}

fn look_at_backups(rig: &Rig, browser: &Browser, cluster: &Cluster<'_>, host: &Host) {
    browser.click("Backups");
    browser.expect("/db asks for backups, but none are scheduled");
    browser.check_screen();
    host.run("install -d -o mesoform-scheduler /mnt/backups").expect_success();
    let key = format!("{}/backup.key", rig.dir().display());
    cluster.run(&["backup", "schedule", "/mnt/backups", "--backup-key", &key]).expect_success();
    browser.expect("Saved");
    browser.expect("/db never");
    host.run("chmod -R a-w /mnt/backups").expect_success();
    cluster.call_api("POST", "/mesoform/backups", None).expect_status(202);
    browser.expect("The backup has failed");
    browser.check_screen();
}

fn look_without_access(browser: &Browser) {
    for (screen, text) in [
        ("/apps/%2Fwww/releases", "Update /www Given up admin"),
        ("/apps/%2Fwww/releases", "Migrations need full access"),
        ("/backups", "/db never"),
        ("/certificates", "Expires soon"),
    ] {
        browser.go(screen);
        browser.expect(text);
        browser.expect_no(MARKUP);
    }
}

fn lose_services(browser: &Browser, host: &Host) {
    host.run("systemctl stop 'mesoform-balancer*'").expect_success();
    browser.expect("The certificates at the load balancer on h1 are missing");
    host.service("agent").stop();
    browser.click("Agents");
    browser.expect("no figures");
    browser.check_screen();
    browser.click("h1");
    browser.expect("No figures of real use");
    browser.check_screen();
}
