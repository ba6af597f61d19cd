//! Validation of inventories: roles, voter numbers and errors.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

use mesoform_cluster::{
    ClusterSpec, Service, SpecErrors, check_keys, ignored_settings, resolve, resolve_hosts,
};
use mesoform_inventory::{ExtraVars, Inventory};
use std::path::Path;

fn load(text: &str) -> Result<ClusterSpec, SpecErrors> {
    let inventory = Inventory::parse(text, Path::new("demo.ini"), &ExtraVars::default()).unwrap();
    resolve(&inventory)
}

fn services_by_host(spec: &ClusterSpec) -> Vec<String> {
    spec.hosts
        .iter()
        .map(|host| {
            let services: Vec<_> =
                host.services.iter().filter(|s| s.is_core()).map(ToString::to_string).collect();
            format!("{} {:?} {}", host.name, host.slot, services.join(","))
        })
        .collect()
}

#[test]
fn mesos_playbook_inventory_is_supported() {
    let spec = load(
        "[mesos_masters]\nm1 zoo_id=1\nm2 zoo_id=2\nm3 zoo_id=3\n[mesos_slaves]\nm3\ns[1:2].example.org\n[web]\nw1\n",
    )
    .unwrap();
    insta::assert_debug_snapshot!(services_by_host(&spec), @r#"
    [
        "m1 Some(1) quorum,master,scheduler",
        "m2 Some(2) quorum,master,scheduler",
        "m3 Some(3) quorum,master,scheduler,agent",
        "s1.example.org None agent",
        "s2.example.org None agent",
    ]
    "#);
    assert_eq!(spec.name, "demo");
    assert_eq!(spec.host("s1.example.org").unwrap().hostname, "s1.example.org");
    assert!(spec.state_dir.ends_with(".mesoform/demo"));
}

/// `mesoform status` looks for the logs of `mesoform push` in the cluster's folder.
#[test]
fn resolve_hosts_uses_the_same_state_dir_as_resolve() {
    let folder = |names: &str| {
        let text = format!("[masters]\na\n[agents]\nb\n[web]\nw\n{names}");
        let extra = ExtraVars::default();
        let inventory = Inventory::parse(&text, Path::new("demo.ini"), &extra).unwrap();
        (resolve_hosts(&inventory).unwrap().state_dir, resolve(&inventory).map(|s| s.state_dir))
    };
    for names in ["", "[all:vars]\nmesoform_cluster_name=prod\n"] {
        let (of_hosts, of_cluster) = folder(names);
        assert_eq!(of_hosts, of_cluster.unwrap());
    }
    let two = "[masters:vars]\nmesoform_cluster_name=x\n[agents:vars]\nmesoform_cluster_name=y\n";
    assert!(folder(two).0.ends_with(".mesoform/demo"));
}

#[test]
fn separate_groups_for_quorum_and_schedulers() {
    let spec = load("[masters]\na\nb\n[quorum]\na\n[schedulers]\nb\n[agents]\nc\n").unwrap();
    let with = |service| spec.hosts_with(service).map(|h| h.name.as_str()).collect::<Vec<_>>();
    assert_eq!(with(Service::Quorum), ["a"]);
    assert_eq!(with(Service::Master), ["a", "b"]);
    assert_eq!(with(Service::Scheduler), ["b"]);
    assert_eq!(with(Service::Agent), ["c"]);
}

#[test]
fn all_errors_are_reported_with_positions() {
    let mistakes = load(
        "[masters]\na zoo_id=1\nb zoo_id=1\nc zoo_id=x\nd mesoform_adress=1.2.3.4\n\
         [all:vars]\nmesoform_http=yes\nmesoform_master_port=99999\n",
    )
    .unwrap_err();
    insta::assert_snapshot!(mistakes);
}

#[test]
fn missing_master_is_an_error() {
    let mistakes = load("[agents]\na\n").unwrap_err();
    insta::assert_snapshot!(mistakes, @r"
        demo.ini: there is no master
            add one, three or five hosts to the group [masters] (or [mesos_masters])
        ");
}

#[test]
fn duplicate_address_is_an_error() {
    for (first, second) in
        [("10.0.0.1", "10.0.0.1"), ("fd00::1", "FD00:0::1"), ("m1.example", "M1.example.")]
    {
        let text =
            format!("[masters]\na ansible_host={first}\n[agents]\nb ansible_host={second}\n");
        let text = load(&text).unwrap_err().to_string();
        assert!(text.contains(&format!("b and a have the same address {second}")), "{text}");
    }
}

#[test]
fn address_with_a_port_is_an_error() {
    for address in ["10.0.0.1:2222", "[2001:db8::1]:22", "m1.example:22"] {
        let text = format!("[masters]\na ansible_host={address}\n");
        let error = load(&text).unwrap_err().to_string();
        assert!(error.contains(address) && error.contains("the port with ansible_port"), "{error}");
    }
    load("[masters]\na ansible_host=2001:db8::1 ansible_port=2222\n").unwrap();
}

/// The operator's machine can connect to a link-local address with a zone (`%eth0`), but the other
/// hosts cannot.
#[test]
fn address_with_a_zone_is_for_connections_only() {
    let text = "[masters]\na ansible_host=fe80::1%eth0\n";
    let error = load(text).unwrap_err().to_string();
    assert!(error.contains("fe80::1%eth0 of a is valid on this machine only"), "{error}");
    let spec = load(&text.replace("%eth0", "%eth0 mesoform_address=10.0.0.1")).unwrap();
    let host = spec.host("a").unwrap();
    assert_eq!(host.connection.address.as_deref(), Some("fe80::1%eth0"));
    assert_eq!(host.address, "10.0.0.1");
    for wrong in ["fe80::1%", "m1%eth0", "fe80::1%eth0:22"] {
        let error = load(&format!("[masters]\na ansible_host={wrong}\n")).unwrap_err();
        assert!(error.to_string().contains("set it to an IP address or a DNS name"), "{error}");
    }
}

#[test]
fn cluster_variables_must_be_equal_on_all_hosts() {
    let text = load("[masters]\na mesoform_http=plain\n[agents]\nb\n").unwrap_err().to_string();
    assert!(text.contains("mesoform_http differs between a and b"), "{text}");
}

#[test]
fn shared_errors_are_reported_once() {
    let mistakes = load("[masters]\na\n[agents]\nb\nc\n[all:vars]\nansible_port=x\n").unwrap_err();
    assert_eq!(mistakes.errors.len(), 1, "{mistakes}");
}

#[test]
fn too_large_numbers_are_errors() {
    let max = u64::MAX;
    let text = format!(
        "[masters]\na mesoform_heartbeat_ms={max} mesoform_failover_timeout_ms={max} \
         mesoform_agent_ping_misses={max} zoo_id={max}\n"
    );
    assert_eq!(load(&text).unwrap_err().errors.len(), 4);
}

#[test]
fn too_many_voters_are_an_error() {
    let text = load("[masters]\nm[1:301]\n").unwrap_err().to_string();
    assert!(text.contains("301 voters"), "{text}");
}

#[test]
fn hosts_are_distinguished_by_domain() {
    let spec = load("[masters]\nweb.a.org\n[agents]\nweb.b.org\n").unwrap();
    let names: Vec<&str> = spec.hosts.iter().map(|host| host.hostname.as_str()).collect();
    assert_eq!(names, ["web.a.org", "web.b.org"]);
}

#[test]
fn loopback_address_is_an_error_with_several_hosts() {
    for loopback in ["localhost", "127.0.0.1", "::1"] {
        let text = format!("[masters]\nhere ansible_host={loopback}\n[agents]\nother\n");
        let error = load(&text).unwrap_err().to_string();
        assert!(error.contains("means the local machine"), "{error}");
        // In a cluster with one host, the address is valid.
        let text = text.replace("[agents]", "[all:vars]\nansible_connection=local\n[web]");
        load(&text).unwrap();
        // Other hosts use `mesoform_address`.
        let text = text.replace("here ", "here mesoform_address=10.0.0.1 ");
        load(&text.replace("[web]", "[agents]")).unwrap();
    }
}

#[test]
fn group_variable_error_is_reported_once() {
    let error = load(
        "[masters]\na\n[agents]\nb\nc\nd\n[agents:vars]\nmesoform_cpus=many\nmesoform_ports=1\n\
         mesoform_attributes=rack\nansible_timeout=soon\n",
    );
    insta::assert_snapshot!(error.unwrap_err(), @r#"
        demo.ini:8:1: mesoform_cpus is "many"
            set it to a number of at least 0 (disk and mem in MiB)
        demo.ini:9:1: mesoform_ports is 1
            set it to port ranges, for example 31000-32000
        demo.ini:10:1: mesoform_attributes is not valid
            use the format of Mesos: 'rack:a;zone:b'
        demo.ini:11:1: the variable 'ansible_timeout' must be a number of seconds from 1 to 86400, not 'soon'
        "#);
}

#[test]
fn unusable_keys_are_reported_with_position() {
    let text = "[masters]\na\n[agents]\nb\nc ansible_ssh_private_key_file=/none/c\n\
                [all:vars]\nansible_ssh_private_key_file=/none/such\n";
    let inventory = Inventory::parse(text, Path::new("demo.ini"), &ExtraVars::default()).unwrap();
    let spec = resolve(&inventory).unwrap();
    insta::assert_snapshot!(check_keys(&inventory, &spec, |_| true), @r"
        demo.ini:5:3: the private key /none/c cannot be used: there is no such file
            correct ansible_ssh_private_key_file, or the owner and mode (0600) of the file
        demo.ini:7:1: the private key /none/such cannot be used: there is no such file
            correct ansible_ssh_private_key_file, or the owner and mode (0600) of the file
        ");
    let only = check_keys(&inventory, &spec, |host| host == "c");
    assert_eq!(only.errors.len(), 1, "{only}");
    let text = format!("{text}ansible_connection=local\n");
    let inventory = Inventory::parse(&text, Path::new("demo.ini"), &ExtraVars::default()).unwrap();
    let spec = resolve(&inventory).unwrap();
    assert_eq!(check_keys(&inventory, &spec, |_| true).errors, [], "no key is needed here");
}

#[test]
fn port_conflicts_are_reported_with_position() {
    let text = load("[masters]\na\n[all:vars]\nmesoform_quorum_client_port=8080\n");
    insta::assert_snapshot!(text.unwrap_err(), @r"
        demo.ini:4:1: mesoform_scheduler_port and mesoform_quorum_client_port are both 8080
            use different ports
        ");
}

#[test]
fn task_user_must_be_a_user_name() {
    let with = |value: &str| load(&format!("[masters]\na mesoform_task_user={value}\n"));
    assert_eq!(with("www-data").unwrap().options.task_user, "www-data");
    assert_eq!(load("[masters]\na\n").unwrap().options.task_user, "mesoform-task");
    for wrong in ["\"\"", "a:b", "1000", "../x"] {
        let text = with(wrong).unwrap_err().to_string();
        assert!(text.contains("the name of a user on the agents' hosts"), "{text}");
    }
}

#[test]
fn low_ports_are_allowed_for_the_agent_only() {
    let low =
        "mesoform_quorum_client_port=79\nmesoform_scheduler_port=80\nmesoform_agent_port=81\n";
    let text = load(&format!("[masters]\na\n[all:vars]\n{low}"));
    insta::assert_snapshot!(text.unwrap_err(), @r"
        demo.ini:4:1: mesoform_quorum_client_port is 79, but the quorum does not run as root and cannot use ports below 1024
            set it to 1024 or higher; if clients need 79, use a proxy or a port redirection
        demo.ini:5:1: mesoform_scheduler_port is 80, but the scheduler does not run as root and cannot use ports below 1024
            set it to 1024 or higher; if clients need 80, use a proxy or a port redirection
        ");
    load("[masters]\na\n[all:vars]\nmesoform_scheduler_port=1024\n").unwrap();
}

#[test]
fn groups_of_public_playbooks_have_roles() {
    let spec = load(
        "[mesos_primaries]\nm1\nm2\n[mesos_workers]\nw1\n[zookeeper]\nz1\n[zookeepers]\nz2\nz3\n\
         [marathon]\ns1\n",
    );
    insta::assert_debug_snapshot!(services_by_host(&spec.unwrap()), @r#"
    [
        "m1 None master",
        "m2 None master",
        "w1 None agent",
        "z1 Some(1) quorum",
        "z2 Some(2) quorum",
        "z3 Some(3) quorum",
        "s1 None scheduler",
    ]
    "#);
}

#[test]
fn settings_without_effect_are_reported() {
    let text = "[masters]\nm1 zoo_id=1\n[mesos_salves]\ns1\n[workers]\nw1 zoo_id=7\nw2\n\
        [marathon_servers]\nm1\n[redis_masters]\nr1 mesoform_atributes=a:b\n[zk:children]\nmasters\n\
        [web]\nx1\n[agents_east]\ne1\n[agents:children]\nagents_east\n";
    let inventory = Inventory::parse(text, Path::new("demo.ini"), &ExtraVars::default()).unwrap();
    let notes = ignored_settings(&inventory, &resolve(&inventory).unwrap());
    insta::assert_snapshot!(notes.join("\n"), @r"
    demo.ini:3: the group [mesos_salves] gives its hosts no role (s1); rename it to [agents], or list it in [agents:children]
    demo.ini:5: the group [workers] gives its hosts no role (w1 and 1 more); rename it to [agents], or list it in [agents:children]
    demo.ini:6:4: zoo_id is ignored, since w1 is no voter; the group [quorum] selects the voters
    demo.ini:11:4: the variable mesoform_atributes does not exist; did you mean mesoform_attributes?
    ");
}

/// An ignored setting may be the cause of an error.
#[test]
fn settings_without_effect_are_reported_with_errors() {
    let error = load("[mastres]\na\n[agnets]\nb mesoform_cpu=2\n").unwrap_err();
    insta::assert_snapshot!(error, @r"
    demo.ini: there is no master
        add one, three or five hosts to the group [masters] (or [mesos_masters])
    note: demo.ini:1: the group [mastres] gives its hosts no role (a); rename it to [masters], or list it in [masters:children]
    note: demo.ini:3: the group [agnets] gives its hosts no role (b); rename it to [agents], or list it in [agents:children]
    note: demo.ini:4:3: the variable mesoform_cpu does not exist; did you mean mesoform_cpus?
    ");
}

/// Mesoform's first release ignored `[zookeeper]` and `[marathon]`. The groups `[quorum]` and
/// `[schedulers]` let an operator keep the services on the hosts that the first release chose.
#[test]
fn group_names_of_mesoform_have_priority() {
    let text =
        "[masters]\nm1\n[quorum]\nm1\n[zookeeper]\nz1\nz2\n[schedulers]\nm1\n[marathon]\nm1\n";
    let inventory = Inventory::parse(text, Path::new("demo.ini"), &ExtraVars::default()).unwrap();
    let spec = resolve(&inventory).unwrap();
    assert_eq!((spec.hosts.len(), &spec.former_roles), (1, &None));
    assert_eq!(
        ignored_settings(&inventory, &spec),
        [
            "demo.ini:5: the group [zookeeper] has no effect on z1 and 1 more, since there is [quorum]"
        ]
    );
    let moved = load("[masters]\nm1\nm2\nm3\n[zookeeper]\nm1\nz1\nz2\n").unwrap();
    let former = moved.former_roles.unwrap();
    assert_eq!(former.voters, ["m1", "m2", "m3"].map(str::to_owned).into());
    assert_eq!(former.schedulers, former.voters);
}

/// The first release ignored `[zookeeper]`, so that group may have any number of hosts.
#[test]
fn zookeeper_group_of_even_size_gives_an_odd_number_of_voters() {
    let voters = |text: &str| {
        let spec = load(text).unwrap();
        let voters = spec.voters();
        let names = voters.iter().map(|host| format!("{}={}", host.name, host.slot.unwrap()));
        names.collect::<Vec<_>>().join(" ")
    };
    let even = "[masters]\nm1\nm2\nm3\n[zookeeper]\nz[1:4]\n";
    assert_eq!(voters(even), "z1=1 z2=2 z3=3");
    assert_eq!(voters(&format!("[db]\nz4\nz3\n{even}")), "z3=1 z1=2 z2=3", "the same hosts vote");
    assert_eq!(voters(&format!("{even}z5\n")), "z1=1 z2=2 z3=3 z4=4 z5=5");
    assert_eq!(voters("[masters]\nm1\n[zookeeper]\nz1\nz2\n"), "z1=1");
    assert_eq!(voters("[masters]\nm1\n[zookeepers]\nz[01:12]\n").split(' ').count(), 9);
    let numbered = "[masters]\nm1 zoo_id=7\nm2 zoo_id=2\n[zookeeper]\nz1\nz2\nm1\nm2\n";
    assert_eq!(voters(numbered), "z1=1 m2=2 m1=7");

    let inventory = Inventory::parse(even, Path::new("demo.ini"), &ExtraVars::default()).unwrap();
    let notes = ignored_settings(&inventory, &resolve(&inventory).unwrap());
    insta::assert_snapshot!(notes.join("\n"), @"demo.ini:5: the group [zookeeper] gives z4 no vote, since the number of voters must be odd, and at most 9; add or remove a host, or list the voters in a group [quorum]");
    let error = load("[masters]\nm1\n[quorum]\nq1\nq2\n").unwrap_err().to_string();
    assert!(error.contains("2 voters: q1, q2"), "{error}");
}

/// Inventory scripts may list their hosts in another order each time.
#[test]
fn voters_from_a_script_do_not_depend_on_its_order() {
    let voters = |hosts: &str| {
        let folder = tempfile::tempdir().unwrap();
        // A file with `_meta` is read like the output of a script.
        let file = folder.path().join("hosts.json");
        let text = format!(
            r#"{{"masters": ["m1"], "zookeeper": [{hosts}], "_meta": {{"hostvars": {{}}}}}}"#
        );
        std::fs::write(&file, text).unwrap();
        let inventory = Inventory::load(file.to_str().unwrap(), &ExtraVars::default()).unwrap();
        let spec = resolve(&inventory).unwrap();
        spec.voters().iter().map(|host| host.name.clone()).collect::<Vec<_>>()
    };
    assert_eq!(voters(r#""z4", "z2", "z1", "z3""#), ["z1", "z2", "z3"]);
    assert_eq!(voters(r#""z1", "z3", "z2", "z4""#), ["z1", "z2", "z3"]);
}

#[test]
fn range_of_the_overlay_network_must_fit_the_hosts() {
    let errors = |range: &str| {
        let inventory = format!(
            "[masters]\nm1 ansible_host=10.40.0.5\n[agents]\na[1:4]\n\
             [all:vars]\nmesoform_overlay=yes\n{range}\n"
        );
        load(&inventory).err().map(|errors| errors.to_string()).unwrap_or_default()
    };
    assert!(
        errors("")
            .contains("10.32.0.0/12 of the overlay network contains the address 10.40.0.5 of m1")
    );
    let too_small = errors("mesoform_overlay_range=172.24.0.0/22");
    assert!(
        too_small.contains("too small for 5 hosts") && too_small.contains("a /21"),
        "{too_small}"
    );
    assert!(errors("mesoform_overlay_range=172.24.1.0/16").contains("write 172.24.0.0/16"));
    assert_eq!(errors("mesoform_overlay_range=172.24.0.0/21"), "");
}
