use super::hosts::{Hosts, LIFETIME};
use super::listeners::Listeners;
use super::tasks::Tasks;
use crate::core::TaskKey;
use crate::live_task::{LiveTask, MainProcess};
use mesoform_endpoints::{App, AppEntry, Health, Host, Instance, Privacy, Table};
use mesoform_nftables::ssh::ports_in;
use std::collections::BTreeSet;
use std::net::{IpAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

fn task(port: u16, is_private: bool) -> LiveTask {
    let task = format!("shop_db.instance-{port}.sidecar.2");
    let key = TaskKey { framework: "marathon".into(), task, run: 0 };
    LiveTask {
        key,
        is_private,
        ports: [port].into(),
        addresses: Vec::new(),
        process: None,
        unchecked: None,
    }
}

/// A table with the instances that have these ports.
fn table(privacy: Privacy, ports: &[u16]) -> Table {
    let instance = |port| Instance {
        task_id: format!("shop_db.instance-{port}.main.2").into(),
        agent_id: "S1".into(),
        host: "h1".into(),
        address: [10, 0, 0, 1].into(),
        container_address: None,
        is_on_overlay: false,
        ports: Vec::new(),
        health: Health::Healthy,
        index: None,
        is_draining: false,
        is_canary: false,
        names: Vec::new(),
    };
    let app = App { id: "/shop/db".into(), privacy, ..App::default() };
    Table::from_iter([AppEntry::new(app, ports.iter().map(instance))])
}

fn closed(tasks: &Tasks) -> Vec<u16> {
    Vec::from_iter(tasks.private_endpoints().0)
}

#[test]
fn only_a_table_that_is_newer_than_the_launch_opens_a_port() {
    let mut tasks = Tasks::default();
    tasks.replace(&BTreeSet::new(), vec![task(1, true), task(11, true), task(3, false)]);
    tasks.follow(&table(Privacy::Public, &[1, 11, 3]), false);
    assert_eq!(closed(&tasks), [1, 11]);
    tasks.follow(&table(Privacy::Public, &[11]), true);
    assert_eq!(closed(&tasks), [1]);
    tasks.follow(&table(Privacy::Private, &[]), false);
    tasks.follow(&Table::default(), true);
    assert_eq!(closed(&tasks), [1, 3, 11]);

    let mut restarted = Tasks::new(tasks.changed());
    restarted.replace(&BTreeSet::new(), vec![task(1, true), task(3, false), task(4, false)]);
    assert_eq!(closed(&restarted), [1, 3]);
}

#[test]
fn a_list_from_before_a_launch_does_not_open_its_port() {
    let mut tasks = Tasks::default();
    tasks.add(task(1, true));
    let known = tasks.keys();
    tasks.add(task(2, true));
    tasks.replace(&known, Vec::new());
    assert_eq!(closed(&tasks), [2]);
}

#[test]
fn a_host_stays_until_it_leaves_or_is_missed_for_a_long_time() {
    let address = |number| IpAddr::from([10, 0, 0, number]);
    let table = |hosts: &[(&str, u8, bool)]| {
        let host = |&(name, number, is_leaving): &(&str, u8, bool)| {
            (name.into(), Arc::new(Host { is_leaving, ..Host::new(address(number), [].into()) }))
        };
        Table { hosts: hosts.iter().map(host).collect(), ..Table::default() }
    };
    let (mut hosts, second) = (Hosts::default(), Duration::from_secs(1));
    hosts.follow(&table(&[("a", 1, false), ("b", 2, true), ("c", 3, true)]), second);
    // Another service of `c` still runs, and `a` has a new address.
    hosts.follow(&table(&[("a", 9, false), ("b", 2, true), ("c", 3, false)]), second);
    assert_eq!(Vec::from_iter(Hosts::new(hosts.by_name()).addresses()), [address(9), address(3)]);
    hosts.follow(&table(&[]), LIFETIME - second);
    assert_eq!(Vec::from_iter(hosts.addresses()), [address(9), address(3)]);
    hosts.follow(&table(&[("c", 3, false)]), second);
    assert_eq!(Vec::from_iter(hosts.addresses()), [address(3)]);
    hosts.follow(&table(&[("successor", 3, true)]), second);
    hosts.follow(&table(&[]), second);
    assert_eq!(hosts.addresses().count(), 0);
}

#[test]
fn listeners_of_a_task_are_found_unless_they_use_loopback() {
    let listen = |address| TcpListener::bind((address, 0)).unwrap();
    let (open, local) = (listen("0.0.0.0"), listen("127.0.0.1"));
    let pid = std::process::id().cast_signed();
    let tasks = [(task(1, true).key, MainProcess { pid, is_in_container: true })];
    let found = Listeners::default().of(tasks.into());
    let is_found =
        |it: &TcpListener| found.iter().any(|(_, port)| *port == it.local_addr().unwrap().port());
    assert_eq!([is_found(&open), is_found(&local)], [true, false]);
}

#[test]
fn ports_of_sshd_are_read() {
    let config = "#Port 1\n port=31022\nListenAddress [::1]:2222\nListenAddress ::1\nListenAddress 10.0.0.1:23\n";
    assert_eq!(ports_in(config), [31022, 2222, 23]);
}
