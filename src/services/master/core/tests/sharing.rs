//! Roles, weights, quota, time-outs of offers, and offers in a large cluster.

use super::{FENCE, Simulation, cpus};
use crate::core::{PolicyChange, Quota, Refusal, StreamId};
use mesoform_mesos::agent_protocol::Pong;
use mesoform_mesos::scheduler::{CallBody, Decline, Event, Revive, Suppress};
use mesoform_mesos::{FrameworkInfo, Offer, Resources, capability};
use std::collections::BTreeSet;
use std::time::Duration;

impl Simulation {
    fn with_agents(count: usize, cores: f64) -> Self {
        let mut simulation = Self::new();
        (0..count).for_each(|number| drop(simulation.add_agent(&format!("h{number}"), cores)));
        simulation
    }

    fn add_roles(&mut self, roles: &[&str]) -> StreamId {
        let roles = roles.iter().map(|role| (*role).to_owned()).collect();
        self.subscribe_framework(
            FrameworkInfo { roles, ..FrameworkInfo::new("f", "") }
                .with_capability(capability::MULTI_ROLE),
        )
    }

    fn offered_cpus(&mut self, stream: StreamId) -> f64 {
        self.take_offers(stream)
            .iter()
            .map(|it| Resources::read(&it.resources).unwrap().scalar("cpus"))
            .sum()
    }

    fn decline(&mut self, stream: StreamId, offer: &Offer) {
        let decline = Decline { offer_ids: vec![offer.id.clone()], filters: None };
        self.call(stream, &offer.framework_id, CallBody::Decline(decline));
    }
}

fn quota(role: &str, guarantee: u64, limit: u64) -> PolicyChange {
    let [guarantees, limits] = [guarantee, limit]
        .map(|it| [("cpus".into(), it * 1000), ("mem".into(), it * 1_024_000)].into());
    PolicyChange::UpdateQuotas {
        quotas: vec![(role.into(), Quota { guarantees, limits })],
        force: false,
    }
}

#[test]
fn roles_share_by_weight_on_each_level() {
    let mut simulation = Simulation::with_agents(16, 1.0);
    simulation.change(PolicyChange::Weights(vec![("a".into(), 3.0), ("a/x".into(), 2.0)])).unwrap();
    let streams = ["a/x", "a/y", "b", "b"].map(|role| simulation.add_roles(&[role]));
    simulation.await_offers();
    assert_eq!(streams.map(|it| simulation.offered_cpus(it)), [8.0, 4.0, 2.0, 2.0]);
    simulation.check_invariants();
}

#[test]
fn what_one_role_declines_goes_to_the_next_role_of_the_framework() {
    let mut simulation = Simulation::with_agents(1, 1.0);
    let stream = simulation.add_roles(&["a", "b"]);
    for role in ["a", "b"] {
        simulation.await_offers();
        let offer = simulation.take_offers(stream).remove(0);
        simulation.decline(stream, &offer);
        assert_eq!(offer.allocation_info.unwrap().role.unwrap(), role);
    }
}

#[test]
fn a_limit_covers_descendants_and_does_not_hide_other_agents() {
    let mut simulation = Simulation::with_agents(2, 4.0);
    simulation.change(quota("a", 0, 3)).unwrap();
    let stream = simulation.add_roles(&["a/x"]);
    simulation.await_offers();
    let [first] = simulation.take_offers(stream).try_into().unwrap();
    simulation.accept(stream, &first, &[("t", 2.0)]);
    simulation.advance_by(Duration::from_secs(1));
    assert_eq!(simulation.offered_cpus(stream), 1.0);
    assert!(
        simulation.change(quota("a", 0, 1)).unwrap_err().to_string().contains("already consumes")
    );
    assert_eq!(simulation.core.roles_json()["roles"][0]["quota"]["consumed"]["cpus"], 2.0);
    simulation.check_invariants();
}

#[test]
fn a_guarantee_is_kept_free_for_its_role() {
    let mut simulation = Simulation::with_agents(2, 4.0);
    assert!(matches!(simulation.change(quota("a", 9, 9)), Err(Refusal::Conflict(_))));
    simulation.change(quota("a", 3, 8)).unwrap();
    for (role, cores) in [("b", 5.0), ("a", 3.0)] {
        let stream = simulation.add_roles(&[role]);
        simulation.await_offers();
        assert_eq!(simulation.offered_cpus(stream), cores);
    }
}

#[test]
fn a_framework_that_keeps_offers_delays_others_only_once() {
    let mut simulation = Simulation::with_agents(1, 4.0);
    simulation.core.limits.offer_timeout = Some(Duration::from_secs(30));
    let ((keeper, _), (web, id)) =
        (simulation.add_framework("keeper"), simulation.add_framework("web"));
    simulation.advance_by(Duration::from_secs(29));
    assert_eq!((simulation.offered_cpus(keeper), simulation.offered_cpus(web)), (4.0, 0.0));
    assert!(simulation.core.framework_summaries()[0].keeps_offers);
    simulation.advance_by(Duration::from_secs(2));
    assert!(simulation.take_events(keeper).iter().any(|it| matches!(it, Event::Rescind(_))));
    let offer = simulation.take_offers(web).remove(0);
    simulation.decline(web, &offer);
    simulation.call(web, &id, CallBody::Suppress(Suppress::default()));
    simulation.advance_by(Duration::from_secs(10));
    assert_eq!(simulation.offered_cpus(keeper), 4.0);
    simulation.call(web, &id, CallBody::Revive(Revive::default()));
    simulation.await_offers();
    assert_eq!(simulation.offered_cpus(web), 4.0);
}

#[test]
fn all_agents_of_a_large_cluster_are_offered_in_bounded_batches() {
    let mut simulation = Simulation::with_agents(2200, 1.0);
    let stream = simulation.subscribe_framework(
        FrameworkInfo::new("f", "").with_capability(capability::OBSTACLE_AWARE),
    );
    let mut seen = BTreeSet::new();
    for _ in 0..5 {
        simulation.advance_by(Duration::from_millis(50));
        let offers = simulation.take_offers(stream);
        assert!(offers.len() < 2000);
        for offer in offers {
            simulation.decline(stream, &offer);
            assert!(seen.insert(offer.agent_id));
        }
    }
    assert_eq!(seen.len(), 2200);
    simulation.core.limits.max_agents = 2200;
    assert_eq!(
        simulation.subscribe_agent(None, "more", cpus(1.0), vec![]),
        Err(Refusal::TooManyAgents(2200))
    );
}

#[test]
fn a_pong_changes_no_view() {
    let mut simulation = Simulation::new();
    let (_, agent) = simulation.add_agent("h1", 1.0);
    assert!(simulation.core.take_change());
    let snapshot = simulation.core.clone();
    simulation.core.pong("h1", &Pong::new(agent, FENCE.revision), simulation.now).unwrap();
    assert!(!simulation.core.take_change() && snapshot.agents.is_same(&simulation.core.agents));
}
