//! Orders whose result is unknown: their machines must not be ordered twice.

use crate::kit::{Operator, until};
use crate::metal::{address_count, inventory, operator, operator_at};
use mesoform_artifact::ExplicitBinaries;
use mesoform_provider::FleetError;
use mesoform_tests::clouds::{ApiFault, Metal, Prism};
use std::time::Duration;

/// Longer than the time in which the provider must list the machines of an interrupted run.
const LONG_AGO: Duration = Duration::from_secs(120);

/// The first run is killed after it has sent its order. The provider has accepted the order, but
/// lists no machine yet.
#[tokio::test]
async fn machines_in_the_queue_of_the_provider_are_not_ordered_again() {
    let metal = Metal::on_loopback();
    let prism = Prism::on_loopback(&metal.url(), "metal/openapi3.yaml");
    let operator = operator_at(&prism.url());
    metal.hold_orders();
    tokio::select! {
        result = operator.create() => panic!("the run has ended: {result:?}"),
        () = until(|| metal.held_machines() == 3) => {}
    }
    operator.set_interrupted(LONG_AGO);
    let create_machines = async {
        until(|| metal.queue_requests() > 1).await;
        metal.release_orders();
        std::future::pending::<()>().await;
    };
    let found = tokio::select! {
        result = operator.create() => result.unwrap(),
        () = create_machines => unreachable!("it waits for the run"),
    };
    assert_eq!(address_count(&found), 3);
    assert_eq!(metal.hostnames(), ["m1", "m2", "m3"]);
}

/// The API describes the order of another cluster only by its id and its time. The time matches
/// this cluster's order, so only the id tells the two apart.
#[tokio::test]
async fn orders_of_other_clusters_are_not_waited_for() {
    let metal = Metal::on_loopback();
    let mut operator = operator(&metal);
    // With this limit, a run fails at once if it would wait for a queued order.
    operator.timing.queue_limit = Duration::ZERO;
    metal.hold_orders();
    tokio::select! {
        result = operator.create() => panic!("the run has ended: {result:?}"),
        () = until(|| metal.order_was_polled()) => {}
    }
    operator.set_interrupted(LONG_AGO);
    let queued = operator.fleet().check_queue().await;
    assert!(matches!(queued, Err(FleetError::StillQueued { .. })), "{queued:?}");

    metal.cancel_orders();
    metal.add_order("m1");
    operator.fleet().check_queue().await.unwrap();
    assert_eq!(address_count(&operator.create().await.unwrap()), 3);
    assert_eq!(metal.held_machines(), 1);
}

/// Without the response, the ids of the order are unknown.
#[tokio::test]
async fn queued_order_whose_response_was_lost_is_not_repeated() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    metal.hold_orders();
    metal.inject("POST", ApiFault::LostResponse);
    let create_machines = async {
        // The run lists the queue once before it sends the order.
        until(|| metal.queue_requests() > 2).await;
        metal.release_orders();
    };
    let (found, ()) = tokio::join!(operator.create(), create_machines);
    assert_eq!(address_count(&found.unwrap()), 3);
    assert_eq!(metal.hostnames(), ["m1", "m2", "m3"]);
}

/// API-compatible providers may neither create nor list batches. mesoform lists batches only as a
/// precaution against ordering machines twice.
#[tokio::test]
async fn machines_are_created_if_the_service_has_no_batches() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    let missing = ApiFault::Error(404, r#"{"errors":["Not found"]}"#);
    metal.inject("POST", missing);
    // `find` and `create` each list the machines first. The third GET request lists the batches.
    for _ in 0..2 {
        metal.inject("GET", ApiFault::Error(200, r#"{"devices":[]}"#));
    }
    metal.inject("GET", missing);
    assert_eq!(address_count(&operator.create().await.unwrap()), 3);
    assert_eq!(metal.hostnames(), ["m1", "m2", "m3"]);
    assert_eq!(metal.queue_requests(), 0, "the only request for the queue got the injected error");
}

#[tokio::test]
async fn machines_that_are_sold_out_are_named() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    metal.fail_batch_for("m2");
    let error = operator.create().await.unwrap_err().to_string();
    assert!(error.starts_with("m2: ") && error.contains("mesoform_metal_plan"), "{error}");
    assert_eq!(metal.hostnames(), ["m1", "m3"]);
    assert_eq!(address_count(&operator.create().await.unwrap()), 3);
    assert_eq!(metal.hostnames(), ["m1", "m2", "m3"]);
}

#[tokio::test]
async fn an_order_without_effect_is_repeated() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    metal.inject("POST", ApiFault::BadGateway);
    assert_eq!(address_count(&operator.create().await.unwrap()), 3);
    assert_eq!(metal.hostnames().len(), 3);
    operator.set_interrupted(Duration::ZERO);
    assert_eq!(address_count(&operator.create().await.unwrap()), 3);
    assert_eq!(metal.hostnames().len(), 3);
}

#[tokio::test]
async fn error_of_the_last_order_is_reported() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    // An order is sent three times at most.
    for _ in 0..3 {
        metal.inject("POST", ApiFault::BadGateway);
    }
    let error = operator.create().await.unwrap_err().to_string();
    assert!(error.contains("bad gateway (HTTP 502)"), "{error}");
    assert!(metal.hostnames().is_empty());
}

/// From the error ("does not answer") alone, the caller would conclude that nothing was changed.
#[tokio::test]
async fn order_counts_as_a_change_if_the_provider_then_does_not_answer() {
    let metal = Metal::on_loopback();
    let inventory = inventory(&metal.url()).replace("m[1:3]", "m1");
    let operator = Operator::with(&inventory, Metal::TOKEN);
    // Return empty lists to `find`, and to the three requests that `create` sends before its order:
    // for machines, for batches, and for machines again.
    for _ in 0..4 {
        metal.inject("GET", ApiFault::Error(200, r#"{"devices":[]}"#));
    }
    for _ in 0..operator.timing.retries.attempts {
        metal.inject("GET", ApiFault::LostResponse);
    }
    let fleet = operator.fleet();
    let found = fleet.find().await.unwrap();
    assert!(!fleet.has_changed_machines());
    let error =
        fleet.create(&found, &ExplicitBinaries::default(), &operator.events).await.unwrap_err();
    assert_eq!(metal.hostnames(), ["m1"]);
    assert!(fleet.has_changed_machines());
    assert!(error.to_string().contains("does not answer"), "{error}");
}

#[tokio::test]
async fn an_order_with_an_unreadable_response_is_not_repeated() {
    let metal = Metal::on_loopback();
    let operator = operator(&metal);
    metal.inject("POST", ApiFault::InvalidJson);
    assert_eq!(address_count(&operator.create().await.unwrap()), 3);
    assert_eq!(metal.hostnames(), ["m1", "m2", "m3"]);
}

/// The interrupted run has ordered the machine `a1`, which the second account does not list yet.
#[tokio::test]
async fn machines_of_an_interrupted_run_may_belong_to_another_account() {
    let (masters, agents) = (Metal::on_loopback(), Metal::on_loopback());
    let agent = format!("a1 mesoform_metal_url={}\n", agents.url());
    let inventory = inventory(&masters.url()).replace("[agents]\n", &format!("[agents]\n{agent}"));
    let mut operator = Operator::with(&inventory, Metal::TOKEN);
    operator.create().await.unwrap();
    assert_eq!(agents.hostnames(), ["a1"]);
    operator.timing.lost_limit = Duration::from_secs(60);
    operator.set_interrupted(Duration::ZERO);
    // Return empty lists to `find`, and to the first request of `create`. Later responses contain
    // the agent's machine.
    for _ in 0..2 {
        agents.inject("GET", ApiFault::Error(200, r#"{"devices":[]}"#));
    }
    operator.create().await.unwrap();
    assert_eq!(agents.hostnames(), ["a1"]);
}

/// The interrupted run has ordered the machine `a1` from the second account, where the order is
/// still queued.
#[tokio::test]
async fn refusal_in_one_account_does_not_repeat_the_queued_order_of_another() {
    let (masters, agents) = (Metal::on_loopback(), Metal::on_loopback());
    let agent = format!("a1 mesoform_metal_url={}\n[all:vars]\n", agents.url());
    let inventory = inventory(&masters.url()).replace("[all:vars]\n", &agent);
    let mut operator = Operator::with(&inventory, Metal::TOKEN);
    // With this limit, a run fails at once if it would wait for a queued order.
    operator.timing.queue_limit = Duration::ZERO;
    let refusal = ApiFault::Error(422, r#"{"errors":["Something else is wrong"]}"#);
    // The first run only creates the state file.
    masters.inject("POST", refusal);
    operator.create().await.unwrap_err();
    agents.add_order("a1");
    operator.set_interrupted(LONG_AGO);

    masters.inject("POST", refusal);
    let error = operator.create().await.unwrap_err().to_string();
    assert!(error.contains("HTTP 422"), "{error}");
    let result = operator.create().await;
    assert!(matches!(result, Err(FleetError::NotListed { .. })), "{result:?}");
    assert_eq!(masters.hostnames(), ["m1", "m2", "m3"]);
    assert!(agents.hostnames().is_empty());
}
