use super::{Simulation, cpus};
use mesoform_mesos::scheduler::{CallBody, Decline, Event, Revive, Suppress};
use mesoform_mesos::{
    AgentInfo, Attribute, Filters, FrameworkInfo, Resources, capability, obstacle,
};
use std::time::Duration;

#[test]
fn offers_come_within_milliseconds() {
    let mut simulation = Simulation::new();
    let (web, id) = simulation.add_framework("web");
    let (_, agent) = simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let offers = simulation.take_offers(web);
    let [offer] = offers.as_slice() else { panic!("{offers:?}") };
    assert_eq!((&offer.framework_id, &offer.agent_id), (&id, &agent));
    assert_eq!(Resources::read(&offer.resources).unwrap().to_string(), "cpus:4; mem:4096");
    assert_eq!(offer.resources[0].allocation_info.as_ref().unwrap().role.as_deref(), Some("*"));
    simulation.check_invariants();
}

#[test]
fn the_rest_of_an_accepted_offer_is_offered_again_after_the_refusal_time() {
    let mut simulation = Simulation::new();
    let (web, _) = simulation.add_framework("web");
    simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let offer = simulation.take_offers(web).remove(0);
    // This refuses the remaining resources for 5 s.
    simulation.accept(web, &offer, &[("t1", 1.0)]);
    simulation.advance_by(Duration::from_millis(4900));
    assert!(simulation.take_offers(web).is_empty());
    simulation.advance_by(Duration::from_millis(200));
    let rest = simulation.take_offers(web).remove(0);
    assert_eq!(Resources::read(&rest.resources).unwrap().to_string(), "cpus:3; mem:3072");
    simulation.check_invariants();
}

#[test]
fn the_framework_with_the_smaller_share_gets_the_next_offer() {
    let mut simulation = Simulation::new();
    let (large, _) = simulation.add_framework("large");
    simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let offer = simulation.take_offers(large).remove(0);
    simulation.accept(large, &offer, &[("t", 4.0)]);
    let (small, _) = simulation.add_framework("small");
    simulation.await_offers();
    simulation.add_agent("h2", 2.0);
    simulation.add_agent("h3", 1.0);
    simulation.await_offers();
    let offers = simulation.take_offers(small);
    assert_eq!(offers.len(), 2, "2 and 1 of 7 cores are still less than 4: {offers:?}");
    assert!(simulation.take_offers(large).is_empty());
    simulation.check_invariants();
}

#[test]
fn declined_offers_go_to_other_frameworks_at_once() {
    let mut simulation = Simulation::new();
    let (first, id) = simulation.add_framework("first");
    let (second, _) = simulation.add_framework("second");
    simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let offer = simulation.take_offers(first).remove(0);
    let filters = Some(Filters { refuse_seconds: Some(0.0) });
    simulation.call(first, &id, CallBody::Decline(Decline { offer_ids: vec![offer.id], filters }));
    simulation.await_offers();
    assert_eq!(simulation.take_offers(second).len(), 1);
    assert!(simulation.take_offers(first).is_empty());
}

#[test]
fn declining_for_zero_seconds_does_not_cause_a_loop_of_offers() {
    let mut simulation = Simulation::new();
    let (web, id) = simulation.add_framework("web");
    simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let mut rounds = 0;
    for _ in 0..200 {
        for offer in simulation.take_offers(web) {
            rounds += 1;
            // Negative numbers count as zero.
            let filters = Some(Filters { refuse_seconds: Some(-1.0) });
            let decline = Decline { offer_ids: vec![offer.id], filters };
            simulation.call(web, &id, CallBody::Decline(decline));
        }
        simulation.advance_by(Duration::from_millis(10));
    }
    assert!((2..=3).contains(&rounds), "{rounds} offers in 2 s");
}

#[test]
fn suppressed_frameworks_get_no_offers_until_they_revive() {
    let mut simulation = Simulation::new();
    let (web, id) = simulation.add_framework("web");
    simulation.call(web, &id, CallBody::Suppress(Suppress::default()));
    simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    assert!(simulation.take_offers(web).is_empty());
    simulation.call(web, &id, CallBody::Revive(Revive::default()));
    simulation.await_offers();
    let offer = simulation.take_offers(web).remove(0);
    let filters = Some(Filters { refuse_seconds: Some(1e6) });
    simulation.call(web, &id, CallBody::Decline(Decline { offer_ids: vec![offer.id], filters }));
    simulation.advance_by(Duration::from_secs(60));
    assert!(simulation.take_offers(web).is_empty());
    simulation.call(web, &id, CallBody::Revive(Revive::default()));
    simulation.await_offers();
    assert_eq!(simulation.take_offers(web).len(), 1);
}

#[test]
fn a_revived_framework_gets_offers_at_once_but_not_in_a_loop() {
    let mut simulation = Simulation::new();
    let (web, id) = simulation.add_framework("web");
    simulation.add_agent("h1", 4.0);
    simulation.advance_by(Duration::from_secs(1));
    let decline_and_revive = |simulation: &mut Simulation| {
        let offer = simulation.take_offers(web).remove(0);
        let decline = Decline { offer_ids: vec![offer.id], filters: None };
        simulation.call(web, &id, CallBody::Decline(decline));
        simulation.call(web, &id, CallBody::Revive(Revive::default()));
    };
    decline_and_revive(&mut simulation);
    simulation.advance_by(Duration::ZERO);
    decline_and_revive(&mut simulation);
    // The next offers follow after `Limits::offer_delay`, which is 3 ms.
    simulation.advance_by(Duration::from_millis(2));
    assert!(simulation.take_offers(web).is_empty());
    simulation.advance_by(Duration::from_millis(1));
    assert_eq!(simulation.take_offers(web).len(), 1);
}

#[test]
fn offers_of_a_disconnected_agent_are_rescinded() {
    let mut simulation = Simulation::new();
    let (web, _) = simulation.add_framework("web");
    let (agent, _) = simulation.add_agent("h1", 4.0);
    simulation.await_offers();
    let offer = simulation.take_offers(web).remove(0);
    simulation.close_stream(agent);
    let events = simulation.take_events(web);
    let [Event::Rescind(rescind)] = events.as_slice() else { panic!("{events:?}") };
    assert_eq!(rescind.offer_id, offer.id);
    simulation.accept(web, &offer, &[("t", 1.0)]);
    let statuses = simulation.take_statuses(web);
    assert_eq!(statuses[0].state.as_str(), "TASK_DROPPED");
    simulation.check_invariants();
}

#[test]
fn very_small_resources_are_not_offered() {
    let mut simulation = Simulation::new();
    let (web, _) = simulation.add_framework("web");
    simulation.subscribe_agent(None, "h1", cpus(0.001), Vec::new()).unwrap();
    simulation.await_offers();
    assert!(simulation.take_offers(web).is_empty());
}

#[test]
fn an_agent_that_cannot_start_tasks_is_offered_only_to_frameworks_that_know_this() {
    let mut simulation = Simulation::new();
    let (_, agent) = simulation.add_agent("h1", 4.0);
    let register = |simulation: &mut Simulation, attributes| {
        let (hostname, resources) = ("h1".into(), cpus(4.0));
        let info = AgentInfo { hostname, resources, attributes, ..AgentInfo::default() };
        simulation.subscribe_agent_with(Some(&agent), info, Vec::new()).unwrap();
        simulation.await_offers();
    };
    register(&mut simulation, vec![Attribute::text(obstacle::ALL_TASKS, "the disk is full")]);
    let (other, _) = simulation.add_framework("other");
    let aware = FrameworkInfo::new("aware", "root").with_capability(capability::OBSTACLE_AWARE);
    let aware = simulation.subscribe_framework(aware);
    simulation.await_offers();
    assert_eq!((simulation.take_offers(other).len(), simulation.take_offers(aware).len()), (0, 1));
    simulation.close_stream(aware);
    register(&mut simulation, Vec::new());
    assert_eq!(simulation.take_offers(other).len(), 1);
    simulation.check_invariants();
}
