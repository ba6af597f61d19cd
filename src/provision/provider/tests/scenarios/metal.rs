use crate::kit::{ACTIONS, KEY, Operator};
use jiff::{SignedDuration, Timestamp};
use mesoform_provider::{Action, FleetMachines};
use mesoform_tests::clouds::{ApiFault, Metal, Prism};
use std::time::Duration;

pub fn operator(metal: &Metal) -> Operator {
    operator_at(&metal.url())
}

pub fn operator_at(url: &str) -> Operator {
    Operator::with(&inventory(url), Metal::TOKEN)
}

pub fn inventory(url: &str) -> String {
    let project = Metal::PROJECT;
    format!(
        "[masters]\nm[1:3]\n[agents]\nm[1:3]\nold ansible_host=192.0.2.9\n[all:vars]\nmesoform_provider=metal\n\
         mesoform_metal_url={url}\nmesoform_metal_project={project}\nmesoform_metal_plan=c3.small.x86\n\
         mesoform_metal_os=debian_12\nmesoform_metal_token_file=token\nmesoform_authorized_keys=key.pub\n\
         mesoform_metal_tags=team:a\nmesoform_metal_termination_time=8h\nmesoform_metal_metadata_url=none\n"
    )
}

pub fn address_count(found: &FleetMachines) -> usize {
    found.hosts().filter(|(_, _, device)| device.public.is_some()).count()
}

#[tokio::test]
async fn missing_machines_are_created_once() {
    let metal = Metal::on_loopback();
    // Prism is a proxy that refuses requests and responses that violate the OpenAPI specification.
    let prism = Prism::on_loopback(&metal.url(), "metal/openapi3.yaml");
    let operator = operator_at(&prism.url());
    let begin = Timestamp::now();
    let found = operator.create().await.unwrap();
    assert_eq!((address_count(&found), found.missing().len()), (3, 0));
    assert!(operator.events.contain("provisioning 40 %"));
    assert_eq!(metal.hostnames(), ["m1", "m2", "m3"], "`old` has an address");
    let order = metal.order("m1");
    assert_eq!(order["no_ssh_keys"], true);
    assert!(order["userdata"].as_str().unwrap().contains(KEY));
    assert!(order["tags"].as_array().unwrap().iter().any(|tag| tag == "team:a"));
    assert_eq!([&order["plan"], &order["operating_system"]], ["c3.small.x86", "debian_12"]);
    let end: Timestamp = order["termination_time"].as_str().unwrap().parse().unwrap();
    let ordered = end - SignedDuration::from_hours(8);
    assert!((begin..=Timestamp::now()).contains(&ordered), "{end} is not 8 h after {begin}");

    assert_eq!(operator.create().await.unwrap(), found, "a second run changes nothing");
    assert_eq!(metal.hostnames().len(), 3);
    let (_, machine) = found.devices().next().unwrap();
    assert_eq!(operator.provider().get(&machine.id).await.unwrap(), *machine);
}

#[tokio::test]
async fn each_host_may_have_its_own_system_and_termination_time() {
    let metal = Metal::on_loopback();
    let m2 = "m2 mesoform_metal_os=ubuntu_24_04 mesoform_metal_termination_time=2099-01-31T18:00:00+01:00";
    let inventory = inventory(&metal.url())
        .replace("mesoform_metal_termination_time=8h\n", "")
        .replace("[agents]\n", &format!("[agents]\n{m2}\n"));
    Operator::with(&inventory, Metal::TOKEN).create().await.unwrap();
    let [m1, m2] = ["m1", "m2"].map(|host| metal.order(host));
    assert_eq!([&m1["operating_system"], &m2["operating_system"]], ["debian_12", "ubuntu_24_04"]);
    assert_eq!(m1.get("termination_time"), None);
    assert_eq!(m2["termination_time"], "2099-01-31T17:00:00Z");
}

#[tokio::test]
async fn machines_are_changed_deleted_and_replaced() {
    let metal = Metal::on_loopback();
    let prism = Prism::on_loopback(&metal.url(), "metal/openapi3.yaml");
    let operator = operator_at(&prism.url());
    let found = operator.create().await.unwrap();
    let fleet = operator.fleet();
    for action in ACTIONS {
        fleet.act(&found, "m1", action).await.unwrap();
    }
    let events = fleet.events(&found, "m1").await.unwrap();
    let actions: Vec<&str> =
        events.iter().filter_map(|event| event.text.strip_suffix(" requested")).collect();
    assert_eq!(actions, ["power_on", "power_off", "reboot", "rescue", "reinstall"]);
    fleet.delete(&found, "m1").await.unwrap();
    assert_eq!(metal.hostnames(), ["m2", "m3"]);
    assert_eq!(address_count(&operator.create().await.unwrap()), 3);
}

#[tokio::test]
async fn machines_are_ordered_as_estimated() {
    let metal = Metal::on_loopback();
    let prism = Prism::on_loopback(&metal.url(), "metal/openapi3.yaml");
    let inventory = inventory(&prism.url())
        .replace(
            "[agents]\nm[1:3]\n",
            "[agents]\nm1 mesoform_metal_metro=sv\nm2 mesoform_metal_spot_price=0.5\n",
        )
        .replace("m[1:3]\n", "m[1:3]\nm3 mesoform_metal_reservation=next-available\n");
    let operator = Operator::with(&inventory, Metal::TOKEN);
    let estimates = operator.fleet().estimates(&["m1", "m2", "m3"]).await.unwrap();
    let texts: Vec<&str> = estimates.iter().map(|estimate| estimate.text.as_str()).collect();
    let plan = "Equinix Metal: c3.small.x86 with debian_12 in";
    assert_eq!(
        texts,
        [
            format!("{plan} sv, 0.90 USD an hour"),
            format!("{plan} any, at most 0.5 USD an hour on the spot market"),
            format!("{plan} any, on reserved hardware"),
        ]
    );
    operator.create().await.unwrap();
    assert_eq!(metal.order("m1")["metro"], "sv");
    assert_eq!(metal.order("m2")["spot_instance"], true);
    assert_eq!(metal.order("m2")["spot_price_max"], 0.5);
    assert_eq!(metal.order("m3")["hardware_reservation_id"], "next-available");
}

#[tokio::test]
async fn machines_are_created_despite_temporary_errors() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    metal.return_nulls();
    metal.inject("GET", ApiFault::RateLimit);
    metal.inject("GET", ApiFault::BadGateway);
    metal.inject("GET", ApiFault::LostResponse);
    metal.inject("POST", ApiFault::RateLimit);
    metal.inject("POST", ApiFault::LostResponse);
    let found = operator.create().await.unwrap();
    assert_eq!(address_count(&found), 3);
    assert_eq!(metal.hostnames(), ["m1", "m2", "m3"]);
    assert!(operator.events.contain("was lost"));
}

/// Only read requests get the error "does not answer". For a request that changes something, the
/// error says that the provider may have carried it out.
#[tokio::test]
async fn unanswered_list_request_is_reported_as_unreachable() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    for _ in 0..operator.timing.retries.attempts {
        metal.inject("GET", ApiFault::LostResponse);
    }
    let error = operator.fleet().find().await.unwrap_err().to_string();
    assert!(error.contains(&format!("does not answer at {}", metal.url())), "{error}");
}

#[tokio::test]
async fn requests_without_a_response_time_out() {
    let metal = Metal::on_loopback();
    let mut operator = operator(&metal);
    operator.timing.retries.timeout = Duration::from_secs(1);
    metal.inject("GET", ApiFault::NoResponse);
    metal.inject("POST", ApiFault::NoResponse);
    assert_eq!(address_count(&operator.create().await.unwrap()), 3);
    assert_eq!(metal.hostnames(), ["m1", "m2", "m3"]);
    assert!(operator.events.contain("was lost"));
}

/// Except for the quota error, these are real messages that users of Equinix Metal have published.
#[tokio::test]
async fn refused_orders_name_a_remedy() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    for (status, body, remedy) in [
        (
            422,
            r#"{"errors":["The metro sv has no provisionable c3.small.x86 servers matching your criteria"]}"#,
            "mesoform_metal_plan",
        ),
        (
            503,
            r#"{"error":"There are no available hardware reservations for selected plan and facility"}"#,
            "mesoform_metal_reservation",
        ),
        (422, r#"{"errors":["ams is not a valid metro"]}"#, "mesoform_metal_metro"),
        (422, r#"{"errors":["centos_8 is not a valid operating system"]}"#, "mesoform_metal_os"),
        (403, r#"{"error":"You are not authorized to view this project"}"#, "METAL_AUTH_TOKEN"),
        (403, r#"{"errors":["Device quota exceeded"]}"#, "a higher limit"),
    ] {
        metal.inject("POST", ApiFault::Error(status, body));
        let error = operator.create().await.unwrap_err().to_string();
        assert!(error.contains(remedy), "{error}");
    }
    // Other messages are shown as they are.
    metal.inject("POST", ApiFault::Error(422, r#"{"errors":["Something else is wrong"]}"#));
    let error = operator.create().await.unwrap_err().to_string();
    assert!(error.ends_with(": Something else is wrong (HTTP 422)"), "{error}");
    assert!(metal.hostnames().is_empty());
    assert!(!operator.events.contain("was lost"), "a refused order is not lost");
}

#[tokio::test]
async fn failed_machine_is_reported_and_replaced() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    metal.fail_next();
    let error = operator.create().await.unwrap_err().to_string();
    assert!(error.ends_with("no running machine (see above): m1"), "{error}");
    assert!(operator.events.contain("`mesoform up --replace-failed` replaces it"));
    assert!(
        operator.events.contain(r#"host: "m1", text: "failed""#),
        "the failure is shown while other machines are being installed"
    );
    assert!(operator.events.contain("Provision failed: no disk"));

    let fleet = operator.fleet();
    let found = fleet.find().await.unwrap();
    assert_eq!(fleet.failed(&found).await, ["m1"]);
    let found = fleet.delete_failed(found, &operator.events).await.unwrap();
    assert_eq!(found.missing().len(), 1);
    assert_eq!(address_count(&operator.create().await.unwrap()), 3);
}

#[tokio::test]
async fn a_machine_that_cannot_be_deleted_does_not_stop_the_others() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    let found = operator.create().await.unwrap();
    let fleet = operator.fleet();
    let devices: Vec<_> = found.devices().map(|(_, device)| device.clone()).collect();
    let busy = r#"{"errors":["Cannot delete a device while it is provisioning"]}"#;
    metal.inject("DELETE", ApiFault::Error(422, busy));
    let error = fleet.delete_all(&found, &devices).await.unwrap_err().to_string();
    let (host, cause) = error.split_once(": ").unwrap();
    assert!(cause.contains("after its installation"), "{error}");
    assert_eq!(metal.hostnames(), [host]);
}

/// Some services take back a machine whose installation failed, and then forbid access to it.
#[tokio::test]
async fn a_machine_that_the_provider_took_back_counts_as_deleted() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    let found = operator.create().await.unwrap();
    let fleet = operator.fleet();
    let forbidden =
        ApiFault::Error(403, r#"{"errors":["You are not authorized to view this device"]}"#);
    metal.inject("DELETE", forbidden);
    metal.inject("GET", forbidden);
    fleet.delete(&found, "m1").await.unwrap();
    metal.inject("DELETE", forbidden);
    let error = fleet.delete(&found, "m2").await.unwrap_err().to_string();
    assert!(error.contains("METAL_AUTH_TOKEN"), "the token may not delete: {error}");
}

#[tokio::test]
async fn deleting_a_machine_between_two_pages_hides_no_other_machine() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    operator.create().await.unwrap();
    metal.delete_after_next_page("m1");
    let found = operator.fleet().find().await.unwrap();
    assert_eq!(found.missing(), ["m1"]);
}

/// The mock server `prism mock` repeats pages: it answers each request with the same example.
#[tokio::test]
async fn pagination_ends_if_the_service_repeats_a_page() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    let page = r#"{"devices":[{"id":"string","tags":["string"]}],"meta":{"next":{"href":"string"},"total":0}}"#;
    for _ in 0..2 {
        metal.inject("GET", ApiFault::Error(200, page));
    }
    metal.inject("GET", ApiFault::Error(422, r#"{"errors":["There is no third page"]}"#));
    assert_eq!(operator.fleet().find().await.unwrap().missing(), ["m1", "m2", "m3"]);
}

#[tokio::test]
async fn machines_of_another_operator_cannot_be_changed_before_adopt() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    operator.create().await.unwrap();
    operator.delete_state();
    let fleet = operator.fleet();
    let found = fleet.find().await.unwrap();
    assert_eq!(address_count(&found), 3);
    for refused in [
        operator.create().await.map(drop),
        fleet.delete(&found, "m1").await,
        fleet.act(&found, "m1", Action::PowerOff).await,
    ] {
        assert!(refused.unwrap_err().to_string().contains("mesoform adopt"));
    }
    fleet.adopt(&found, "m1").unwrap();
    fleet.delete(&found, "m1").await.unwrap();
    assert_eq!(metal.hostnames(), ["m2", "m3"]);
    fleet.act(&found, "m2", Action::PowerOff).await.unwrap();
    let events = fleet.events(&found, "m2").await.unwrap();
    assert_eq!(events.last().unwrap().text, "power_off requested");
}

#[tokio::test]
async fn the_cluster_of_the_master_is_adopted() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    let created = operator.create().await.unwrap();
    // Another cluster with the same name also has a host m1. `find` prefers that machine, since it
    // is running and ours is off.
    operator.fleet().act(&created, "m1", Action::PowerOff).await.unwrap();
    metal.add("cloud", "another cluster", "m1");
    operator.delete_state();
    let fleet = operator.fleet();
    let both = fleet.find().await.unwrap();
    assert_eq!(both.surplus().count(), 1);
    fleet.adopt(&both, "m2").unwrap();
    let adopted = fleet.find().await.unwrap();
    let ids =
        |found: &FleetMachines| found.devices().map(|(_, one)| one.id.clone()).collect::<Vec<_>>();
    assert_eq!(ids(&adopted), ids(&created));
}

#[tokio::test]
async fn error_for_wrong_token_does_not_contain_it() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    operator.write_token("wrong-secret");
    let error = operator.fleet().find().await.unwrap_err();
    let message = format!("{error} {error:?}");
    assert!(message.contains("METAL_AUTH_TOKEN") && !message.contains("wrong-secret"), "{message}");
    // A service or a proxy may repeat the token.
    metal.inject("GET", ApiFault::Error(401, r#"{"error":"wrong-secret has expired"}"#));
    let error = operator.fleet().find().await.unwrap_err();
    let message = format!("{error} {error:?}");
    assert!(message.contains("has expired") && !message.contains("wrong-secret"), "{message}");
}
