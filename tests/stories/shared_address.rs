//! Three balancers share an address through keepalived. The host that has it loses power under
//! requests, while a canary waits.

use crate::canary_is_released::Release;
use mesoform_tests::{Answer, Host, Request, Rig, eventually, with_background};
use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(90);
/// The address moves within 2 s. This leaves room for a busy machine.
const MAX_OUTAGE: Duration = Duration::from_secs(10);
const INVENTORY: &str =
    "[masters]\nm[1:3]\n[agents]\na1\n[all:vars]\nmesoform_domain=example.com\n";
const PLAYBOOK: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../playbooks/keepalived.yml");

#[test]
fn shared_address_and_canary_outlast_a_host_long() {
    let Some(rig) = Rig::with_binary("shared_address") else { return };
    let [masters @ .., _agent] = rig.hosts(["m1", "m2", "m3", "a1"]);
    masters.iter().for_each(Host::install_keepalived);
    let cluster = rig.cluster(INVENTORY);
    cluster.up().expect_success();
    let [a, b, c, _] = masters[0].address().octets();
    let address = Ipv4Addr::new(a, b, c, 250);
    let variable = format!("shared_address={address}");
    let play =
        || rig.mesoform(&["play", PLAYBOOK, "-i", "cluster.ini", "-e", &variable]).expect_success();
    play();
    assert_eq!(play().text().matches("changed=0").count(), 3);
    for typo in ["shared_interface=eth7", &format!("{variable}0")] {
        rig.mesoform(&["play", PLAYBOOK, "-i", "cluster.ini", "-e", &variable, "-e", typo])
            .expect_problem();
        masters
            .iter()
            .for_each(|host| drop(host.run("systemctl is-active keepalived").expect_success()));
    }
    let owner_among = |hosts: &[&Host]| {
        let has_address =
            |host: &&&Host| host.run("ip -o address").has_output(&format!(" {address}/"));
        let mut owners = Vec::new();
        eventually("one host has the address", PATIENCE, || {
            owners =
                Vec::from_iter(hosts.iter().filter(has_address).map(|host| host.name().to_owned()));
            owners.len() == 1
        });
        rig.find(&owners[0]).unwrap()
    };
    let mut running = Vec::from_iter(&masters);
    let owner = owner_among(&running);
    let request =
        Request::get(&format!("http://{address}/?token=secret")).header("Host: www.example.com");
    let request = request.within(Duration::from_secs(2));
    let get = || rig.http(&request);
    let release = Release::start_canary(&rig, &cluster, &get);

    eventually("the host with the address leads", PATIENCE, || {
        let leader = cluster.call_api("GET", "/v2/leader", None);
        let leads = leader.body.contains(&format!("{}:", owner.address()));
        if leader.ok() && !leads {
            cluster.call_api("DELETE", "/v2/leader", None);
        }
        leads
    });
    running.retain(|host| host.name() != owner.name());
    let (next, outage) = with_background(
        |stop| longest_outage(&get, stop),
        || {
            owner.kill();
            let next = owner_among(&running);
            eventually("the address answers again", PATIENCE, || get().ok());
            next
        },
    );
    rig.log(&format!("after the loss of power, the address was silent for {outage:.1?}"));
    assert!(outage < MAX_OUTAGE, "{outage:?}");
    release.promote();

    next.run("systemctl stop mesoform-balancer").expect_success();
    eventually("the address has left the failed balancer", PATIENCE, || {
        owner_among(&running).name() != next.name() && get().ok()
    });
}

/// The longest time between two answers.
fn longest_outage(get: &(dyn Fn() -> Answer + Sync), stop: &AtomicBool) -> Duration {
    let (mut last, mut longest) = (Instant::now(), Duration::ZERO);
    while !stop.load(Ordering::Relaxed) {
        if get().ok() {
            longest = longest.max(std::mem::replace(&mut last, Instant::now()).elapsed());
        }
    }
    longest.max(last.elapsed())
}
