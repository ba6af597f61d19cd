use crate::kit::{ACTIONS, KEY, Operator, until};
use mesoform_provider::Action;
use mesoform_tests::clouds::{ApiFault, Hetzner, Prism};
use std::time::Duration;

/// The names of the servers that the inventory needs.
const NAMES: [&str; 3] = ["cloud-m1", "cloud-m2", "cloud-m3"];

fn operator(hetzner: &Hetzner) -> Operator {
    operator_at(&hetzner.url())
}

fn operator_at(url: &str) -> Operator {
    operator_with(url, "")
}

/// `variables` apply to the last host.
fn operator_with(url: &str, variables: &str) -> Operator {
    let inventory = format!(
        "[masters]\nm[1:2]\nm3 {variables}\n[all:vars]\nmesoform_provider=hetzner\nmesoform_hetzner_url={url}\n\
         mesoform_hetzner_type=cx23\nmesoform_hetzner_location=fsn1\nmesoform_hetzner_image=debian-12\n\
         mesoform_hetzner_token_file=token\nmesoform_authorized_keys=key.pub\nmesoform_hetzner_labels=team=a\n"
    );
    Operator::with(&inventory, Hetzner::TOKEN)
}

#[tokio::test]
async fn servers_are_created_once_changed_and_deleted() {
    let hetzner = Hetzner::on_loopback();
    // Prism is a proxy that refuses requests and responses that violate the OpenAPI specification.
    let prism = Prism::on_loopback(&hetzner.url(), "hetzner/hcloud.json");
    let operator = operator_at(&prism.url());
    let fleet = operator.fleet();
    let estimates = fleet.estimates(&["m1"]).await.unwrap();
    assert_eq!(estimates[0].text, "Hetzner Cloud: cx23 with debian-12 in fsn1, 0.0060 USD an hour");

    let found = operator.create().await.unwrap();
    assert_eq!(hetzner.names(), NAMES);
    assert_eq!(hetzner.keys(), [KEY]);
    let order = hetzner.order("cloud-m1");
    let ordered = ["server_type", "location", "image"].map(|field| &order[field]);
    assert_eq!(ordered, ["cx23", "fsn1", "debian-12"]);
    assert!(found.hosts().all(|(_, _, server)| server.tags == ["team=a"]));
    assert_eq!(operator.create().await.unwrap(), found);
    assert_eq!(hetzner.names(), NAMES);
    let (_, machine) = found.devices().next().unwrap();
    assert_eq!(operator.provider().get(&machine.id).await.unwrap(), *machine);

    for action in ACTIONS {
        fleet.act(&found, "m1", action).await.unwrap();
    }
    let events = fleet.events(&found, "m1").await.unwrap();
    let commands: Vec<&str> =
        events.iter().filter_map(|event| event.text.strip_suffix(": success")).collect();
    assert_eq!(
        commands,
        [
            "create_server",
            "start_server",
            "poweron",
            "poweroff",
            "reset",
            "enable_rescue",
            "reset",
            "rebuild"
        ]
    );
    let all: Vec<_> = found.devices().map(|(_, device)| device.clone()).collect();
    fleet.delete_all(&found, &all).await.unwrap();
    assert!(hetzner.names().is_empty());
}

#[tokio::test]
async fn servers_are_created_despite_temporary_errors() {
    let hetzner = Hetzner::on_loopback();
    hetzner.add_key("ann's laptop", KEY);
    let operator = operator(&hetzner);
    hetzner.inject("GET", ApiFault::RateLimit);
    hetzner.inject("GET", ApiFault::BadGateway);
    hetzner.inject("GET", ApiFault::LostResponse);
    for request in ["POST /networks", "POST /firewalls", "POST /servers"] {
        hetzner.inject(request, ApiFault::RateLimit);
        hetzner.inject(request, ApiFault::LostResponse);
    }
    let found = operator.create().await.unwrap();
    let (networks, firewalls) = hetzner.networks_and_firewalls();
    assert_eq!((networks.len(), firewalls.len()), (1, 1));
    assert_eq!(hetzner.names(), NAMES);
    assert!(operator.events.contain("was lost"));

    let conflict = r#"{"error":{"code":"conflict","message":"the resource has changed"}}"#;
    hetzner.inject("PUT", ApiFault::Error(409, conflict));
    operator.fleet().act(&found, "m1", Action::Reinstall).await.unwrap();
}

/// The first run is killed after it has ordered the servers. The provider has accepted the orders,
/// but does not list the servers yet.
#[tokio::test]
async fn servers_in_the_queue_of_the_provider_are_not_ordered_again() {
    let hetzner = Hetzner::on_loopback();
    let prism = Prism::on_loopback(&hetzner.url(), "hetzner/hcloud.json");
    let operator = operator_at(&prism.url());
    hetzner.hold_orders();
    tokio::select! {
        result = operator.create() => panic!("the run has ended: {result:?}"),
        () = until(|| hetzner.names() == NAMES) => {}
    }
    operator.set_interrupted(Duration::from_secs(120));
    let list_servers = async {
        until(|| hetzner.queue_requests() > 1).await;
        hetzner.release_orders();
        std::future::pending::<()>().await;
    };
    let found = tokio::select! {
        result = operator.create() => result.unwrap(),
        () = list_servers => unreachable!("it waits for the run"),
    };
    assert!(found.missing().is_empty());
    assert_eq!(hetzner.names(), NAMES);
}

#[tokio::test]
async fn refused_orders_name_a_remedy() {
    let hetzner = Hetzner::on_loopback();
    let operator = operator(&hetzner);
    for (status, body, remedy) in [
        (
            403,
            r#"{"error":{"code":"resource_limit_exceeded","message":"server limit exceeded"}}"#,
            "ask Hetzner for a higher limit",
        ),
        (
            412,
            r#"{"error":{"code":"resource_unavailable","message":"error during placement"}}"#,
            "mesoform_hetzner_location",
        ),
        (
            409,
            r#"{"error":{"code":"uniqueness_error","message":"server name is already used"}}"#,
            "mesoform_cluster_name",
        ),
        (
            423,
            r#"{"error":{"code":"resource_locked","message":"the project is locked"}}"#,
            "contact the support",
        ),
        (
            403,
            r#"{"error":{"code":"token_readonly","message":"the token is only allowed to perform GET requests"}}"#,
            "HCLOUD_TOKEN",
        ),
    ] {
        hetzner.inject("POST /servers", ApiFault::Error(status, body));
        let error = operator.create().await.unwrap_err().to_string();
        assert!(error.contains(remedy), "{error}");
    }
    assert!(hetzner.names().is_empty());
}

#[tokio::test]
async fn only_named_keys_of_the_project_can_log_in() {
    let hetzner = Hetzner::on_loopback();
    hetzner.add_key("bob's laptop", "ssh-ed25519 AAAA bob");
    hetzner.add_key("ann's laptop", KEY);
    let operator = operator(&hetzner);
    let found = operator.create().await.unwrap();
    assert_eq!(hetzner.keys().len(), 2, "the key is not added again");
    assert_eq!(hetzner.keys_of("cloud-m1"), ["ann's laptop"]);
    // The fake refuses a rescue system without keys.
    operator.fleet().act(&found, "m1", Action::Rescue).await.unwrap();
}

#[tokio::test]
async fn actions_that_fail_later_are_reported() {
    let hetzner = Hetzner::on_loopback();
    let prism = Prism::on_loopback(&hetzner.url(), "hetzner/hcloud.json");
    let operator = operator_at(&prism.url());
    hetzner.fail_next_action("create_server");
    let error = operator.create().await.unwrap_err().to_string();
    for expected in
        ["could not create all machines: m1: Action failed", "`mesoform hosts delete HOST`"]
    {
        assert!(error.contains(expected), "{error}");
    }

    let found = operator.create().await.unwrap();
    let fleet = operator.fleet();
    hetzner.fail_next_action("enable_rescue");
    let error = fleet.act(&found, "m1", Action::Rescue).await.unwrap_err().to_string();
    assert!(error.contains("enable_rescue failed: Action failed (action_failed)"), "{error}");
    let events = fleet.events(&found, "m1").await.unwrap();
    let last = events.last().unwrap().text.as_str();
    assert_eq!(last, "enable_rescue: error: Action failed", "the server is not restarted");
}

#[tokio::test]
async fn failed_first_start_is_reported() {
    let hetzner = Hetzner::on_loopback();
    hetzner.fail_next_action("start_server");
    let error = operator(&hetzner).create().await.unwrap_err().to_string();
    assert!(error.contains("could not create all machines: m1: Action failed"), "{error}");
}

#[tokio::test]
async fn server_that_remains_does_not_count_as_deleted() {
    let hetzner = Hetzner::on_loopback();
    let operator = operator(&hetzner);
    let (found, fleet) = (operator.create().await.unwrap(), operator.fleet());
    hetzner.fail_next_action("delete_server");
    let error = fleet.delete(&found, "m1").await.unwrap_err().to_string();
    assert!(error.contains("failed: Action failed"), "{error}");

    let removed =
        r#"{"error":{"code":"deprecated_api_endpoint","message":"API functionality was removed"}}"#;
    hetzner.inject("DELETE", ApiFault::Error(410, removed));
    let error = fleet.delete(&found, "m1").await.unwrap_err().to_string();
    assert!(error.contains("upgrade mesoform"), "{error}");
    assert_eq!(hetzner.names(), NAMES);
}

#[tokio::test]
async fn withdrawn_types_and_images_are_refused_before_the_first_order() {
    let hetzner = Hetzner::on_loopback();
    for (variables, expected) in [
        (
            "mesoform_hetzner_type=cx22",
            "m3: Hetzner Cloud does not offer the server type cx22 in fsn1; set mesoform_hetzner_type to one of: \
             cax11, cx23",
        ),
        (
            "mesoform_hetzner_type=cpx11",
            "m3: Hetzner Cloud does not offer the server type cpx11 in fsn1; set mesoform_hetzner_type to one of: \
             cax11, cx23",
        ),
        (
            "mesoform_hetzner_location=fsn9",
            "m3: Hetzner Cloud does not offer servers in fsn9; set mesoform_hetzner_location to one of: ash, fsn1",
        ),
        (
            "mesoform_hetzner_type=cax11",
            "m3: Hetzner Cloud does not offer the image debian-12 for cax11; set mesoform_hetzner_image to one of: \
             ubuntu-24.04",
        ),
    ] {
        let operator = operator_with(&hetzner.url(), variables);
        let check = operator.fleet().estimates(&["m1", "m2", "m3"]).await;
        assert_eq!(check.unwrap_err().to_string(), expected);
        assert_eq!(operator.create().await.unwrap_err().to_string(), expected);
    }
    assert!(hetzner.names().is_empty() && hetzner.keys().is_empty());
}

#[tokio::test]
async fn server_is_created_and_reinstalled_from_a_snapshot() {
    let hetzner = Hetzner::on_loopback();
    let operator = operator_with(&hetzner.url(), "mesoform_hetzner_image=4711");
    let found = operator.create().await.unwrap();
    assert_eq!(hetzner.order("cloud-m3")["image"], 4711);
    operator.fleet().act(&found, "m3", Action::Reinstall).await.unwrap();
}

#[tokio::test]
async fn key_that_is_named_twice_is_added_once() {
    let hetzner = Hetzner::on_loopback();
    let operator = operator(&hetzner);
    std::fs::write(operator.key_file(), format!("{KEY}\n{KEY}@desktop\n")).unwrap();
    operator.create().await.unwrap();
    assert_eq!((hetzner.keys().len(), hetzner.keys_of("cloud-m1").len()), (1, 1));
}

#[tokio::test]
async fn invalid_field_is_named() {
    let hetzner = Hetzner::on_loopback();
    let operator = operator_with(&hetzner.url(), "mesoform_hetzner_labels=team=a/b");
    let error = operator.create().await.unwrap_err().to_string();
    for expected in ["labels: a label value is not correctly", "correct mesoform_hetzner_labels"] {
        assert!(error.contains(expected), "{error}");
    }
}

#[tokio::test]
async fn a_new_cluster_has_a_network_and_a_firewall_until_its_last_server_is_deleted() {
    let hetzner = Hetzner::on_loopback();
    let prism = Prism::on_loopback(&hetzner.url(), "hetzner/hcloud.json");
    let operator = operator_at(&prism.url());
    assert!(operator.fleet().protect(&Default::default(), true, &operator.events).await.unwrap());
    assert!(operator.events.contain("create a firewall with the open ports 22, 5050, 8080"));
    assert_eq!(hetzner.networks_and_firewalls(), (vec![], vec![]));

    let found = operator.create().await.unwrap();
    let (networks, firewalls) = hetzner.networks_and_firewalls();
    for name in NAMES {
        let order = hetzner.order(name);
        assert_eq!(order["networks"][0], networks[0]["id"]);
        assert_eq!(order["firewalls"][0]["firewall"], firewalls[0]["id"]);
    }
    assert!(
        found.hosts().all(|(_, _, server)| server.labels.is_inside && server.private.is_some())
    );
    operator.create().await.unwrap();
    assert!(!operator.events.contain("update the firewall"));

    hetzner.add_rule(&serde_json::json!({
        "direction": "in", "protocol": "udp", "port": "51820", "source_ips": ["0.0.0.0/0"], "destination_ips": [],
        "description": null,
    }));
    operator.add_variables(
        "mesoform_domain=a.example\nmesoform_auth=none\nmesoform_trusted_networks=192.0.2.7/24",
    );
    operator.create().await.unwrap();
    let rules = hetzner.networks_and_firewalls().1[0]["rules"].as_array().unwrap().clone();
    let ports: Vec<&str> = rules.iter().filter_map(|rule| rule["port"].as_str()).collect();
    assert_eq!(ports, ["22", "80", "1-65535", "1-65535", "51820"]);

    operator.add_variables("[agents]\nown ansible_host=192.0.2.99");
    let error = operator.create().await.unwrap_err().to_string();
    assert!(error.contains("since own is not a server of the same project"), "{error}");

    let all: Vec<_> = found.devices().map(|(_, device)| device.clone()).collect();
    operator.fleet().delete_all(&found, &all[..2]).await.unwrap();
    assert_eq!(hetzner.networks_and_firewalls().0, networks);
    operator.fleet().delete_all(&found, &all).await.unwrap();
    assert_eq!(hetzner.networks_and_firewalls(), (vec![], vec![]));
}

#[tokio::test]
async fn servers_that_cannot_share_a_network_or_have_none_get_none() {
    let elsewhere = "mesoform_hetzner_location=ash mesoform_hetzner_type=cpx11";
    for (variables, note) in [(elsewhere, true), ("mesoform_network=public", false)] {
        let hetzner = Hetzner::on_loopback();
        let operator = operator_with(&hetzner.url(), variables);
        operator.create().await.unwrap();
        assert_eq!(operator.events.contain("several network zones (eu-central, us-east)"), note);
        // As for a cluster of an earlier version.
        operator.add_variables("[masters]\nm3 mesoform_network=private\n[agents]\na1");
        let found = operator.create().await.unwrap();
        assert!(found.hosts().all(|(_, _, server)| server.private.is_none()));
        assert_eq!(hetzner.networks_and_firewalls(), (vec![], vec![]));
    }
}

#[tokio::test]
async fn a_server_type_that_is_sold_out_is_neither_ordered_nor_suggested() {
    let hetzner = Hetzner::on_loopback();
    let operator = operator_with(&hetzner.url(), "mesoform_hetzner_type=cx33");
    let error = operator.fleet().estimates(&["m3"]).await.err().unwrap().to_string();
    assert!(
        error.contains("cx33 in fsn1 at the moment") && error.ends_with("cax11, cx23"),
        "{error}"
    );
}

#[tokio::test]
async fn masters_share_a_placement_group_until_the_cluster_is_deleted() {
    let hetzner = Hetzner::on_loopback();
    let prism = Prism::on_loopback(&hetzner.url(), "hetzner/hcloud.json");
    let operator = operator_at(&prism.url());
    operator.add_variables("[agents]\na1");
    let found = operator.create().await.unwrap();
    let groups = hetzner.placement_groups();
    assert_eq!((groups.len(), groups[0]["type"].as_str()), (1, Some("spread")));
    for name in NAMES {
        assert_eq!(hetzner.order(name)["placement_group"], groups[0]["id"]);
    }
    assert_eq!(hetzner.order("cloud-a1").get("placement_group"), None);

    let all: Vec<_> = found.devices().map(|(_, device)| device.clone()).collect();
    operator.fleet().delete_all(&found, &all).await.unwrap();
    assert!(hetzner.placement_groups().is_empty());
}
