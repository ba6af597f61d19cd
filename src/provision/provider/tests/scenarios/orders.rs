//! Reads orders from inventories, without a provider.

use crate::kit::Operator;
use mesoform_cluster::resolve;
use mesoform_inventory::{ExtraVars, Inventory};
use mesoform_provider::{counted_hosts, orders};
use std::path::Path;

#[test]
fn all_mistakes_are_reported_with_their_lines() {
    let inventory = "[masters]\nm[1:3]\n[agents]\na1\n[masters:vars]\nmesoform_provider=metal\n\
                     mesoform_metal_project=../x\nmesoform_metal_url=http://example.org\n\
                     mesoform_metal_termination_time=yesterday\n[agents:vars]\nmesoform_provider=hetzer\n";
    let operator = Operator::with(inventory, "token");
    let inventory = operator.inventory();
    let errors = orders(&inventory, &resolve(&inventory).unwrap()).unwrap_err().errors;
    let found: Vec<_> = errors.iter().map(|e| (e.origin.line.unwrap(), e.cause.as_str())).collect();
    assert_eq!(
        found,
        [
            (6, "mesoform_metal_os is not set"),
            (6, "mesoform_metal_plan is not set"),
            (6, "there is no public key for the new machines"),
            (7, "mesoform_metal_project is \"../x\""),
            (8, "mesoform_metal_url is \"http://example.org\""),
            (9, "mesoform_metal_termination_time is \"yesterday\""),
            (11, "mesoform_provider is \"hetzer\""),
        ]
    );
}

#[test]
fn hosts_cannot_share_reserved_hardware() {
    let read = |reservation: &str| {
        let text = format!(
            "[masters]\nm[1:3]\n[all:vars]\nmesoform_provider=metal\nmesoform_metal_project=p\n\
             mesoform_metal_plan=c3.small.x86\nmesoform_metal_os=debian_12\nmesoform_authorized_keys=key.pub\n\
             mesoform_metal_reservation={reservation}\n"
        );
        let operator = Operator::with(&text, "token");
        let inventory = operator.inventory();
        orders(&inventory, &resolve(&inventory).unwrap())
    };
    assert_eq!(read("next-available").unwrap().len(), 3);
    let errors = read("123a45b6").unwrap_err().errors;
    let causes: Vec<&str> = errors.iter().map(|error| error.cause.as_str()).collect();
    assert_eq!(causes, ["several hosts have the reservation 123a45b6"]);
}

#[test]
fn hosts_need_a_url_to_set_themselves_up() {
    let read = |more: &str| {
        let text = format!(
            "[masters]\nm1\n[all:vars]\nmesoform_provider=metal\nmesoform_metal_project=p\n\
             mesoform_metal_plan=c3.small.x86\nmesoform_metal_os=debian_12\nmesoform_authorized_keys=key.pub\n\
             mesoform_bootstrap=user-data\n{more}"
        );
        let operator = Operator::with(&text, "token");
        let inventory = operator.inventory();
        orders(&inventory, &resolve(&inventory).unwrap())
    };
    assert!(read("mesoform_artifact_url=http://192.0.2.1/\n").unwrap()[0].sets_itself_up);
    let errors = read("").unwrap_err().errors;
    let expected = "mesoform_bootstrap is user-data, but mesoform_artifact_url is not set";
    assert_eq!((errors.len(), errors[0].cause.as_str()), (1, expected));
}

/// Without a metadata service, machines get a one-time host key.
#[test]
fn compatible_services_need_no_metadata_service() {
    let read = |more: &str| {
        let text = format!(
            "[masters]\nm1\n[all:vars]\nmesoform_provider=metal\nmesoform_metal_project=p\n\
             mesoform_metal_plan=c3.small.x86\nmesoform_metal_os=debian_12\nmesoform_authorized_keys=key.pub\n{more}"
        );
        let operator = Operator::with(&text, "token");
        let inventory = operator.inventory();
        orders(&inventory, &resolve(&inventory).unwrap()).unwrap().remove(0).metadata
    };
    assert!(read("").is_some());
    let service = "mesoform_metal_url=https://metal.example.org/v1\n";
    assert_eq!(read(service), None);
    let metadata = "https://metadata.example.org";
    let with_metadata = format!("{service}mesoform_metal_metadata_url={metadata}\n");
    assert_eq!(read(&with_metadata).as_deref(), Some(metadata));
}

#[test]
fn names_must_be_valid_at_hetzner() {
    let read = |cluster: &str, host: &str| {
        let text = format!(
            "[masters]\n{host}\n[all:vars]\nmesoform_provider=hetzner\nmesoform_hetzner_type=cx22\n\
             mesoform_hetzner_location=fsn1\nmesoform_hetzner_image=debian-12\nmesoform_authorized_keys=key.pub\n\
             mesoform_cluster_name={cluster}\n"
        );
        let operator = Operator::with(&text, "token");
        let inventory = operator.inventory();
        orders(&inventory, &resolve(&inventory).unwrap())
    };
    let orders = read("my_cluster", "m1.example.org").unwrap();
    assert_eq!(orders[0].device.hostname, "my-cluster-m1.example.org");
    let long = "c".repeat(62);
    for (cluster, host, refused) in [
        ("c-", "m1", "c-".to_owned()),
        ("c", "m_", "m_".to_owned()),
        (long.as_str(), "m1", format!("{long}-m1")),
    ] {
        let errors = read(cluster, host).unwrap_err().errors;
        assert!(errors[0].cause.ends_with(&format!("the name {refused:?}")), "{errors:?}");
    }
}

#[test]
fn example_inventories_are_valid() {
    let operator = Operator::with("", "token");
    let key = format!("mesoform_authorized_keys={}", operator.key_file().display());
    let extra = ExtraVars::parse(&[key]).unwrap();
    for name in ["metal", "hetzner"] {
        let file = format!("{}/../../../inventories/{name}.ini", env!("CARGO_MANIFEST_DIR"));
        let inventory = Inventory::load(&file, &extra).unwrap();
        let orders = orders(&inventory, &resolve(&inventory).unwrap()).unwrap();
        let hosts: Vec<&str> = orders.iter().map(|order| order.host.as_str()).collect();
        assert_eq!(hosts, ["m1", "m2", "m3"], "{name}");
        assert!(orders.iter().all(|order| order.account.kind.name() == name));
    }
}

#[test]
fn mesoform_count_creates_hosts() {
    let text = "[masters]\nm1\n[agents]\n[agents:vars]\nmesoform_count=2\n";
    let read = |extra: &[&str]| {
        let extra = ExtraVars::parse(extra).unwrap();
        counted_hosts(&Inventory::parse(text, Path::new("hosts.ini"), &extra).unwrap())
    };
    assert_eq!(read(&[]).unwrap(), "\n[agents]\nagents-1\nagents-2\n");
    assert_eq!(read(&["mesoform_count=1"]).unwrap(), "\n[agents]\nagents-1\n");
    assert_eq!(
        read(&["mesoform_count=many"]).unwrap_err().errors[0].cause,
        "mesoform_count is \"many\""
    );
}
