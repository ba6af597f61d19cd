//! The master pings agents every second. They are unreachable after 3 s, or after 10 s during an overload.

use super::{FENCE, Simulation, cpus};
use mesoform_mesos::AgentId;
use mesoform_mesos::agent_protocol::Pong;
use std::collections::BTreeSet;
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);

/// The agents answer no pings by themselves.
fn cluster(size: usize) -> (Simulation, Vec<(String, AgentId)>) {
    let mut simulation = Simulation::new();
    simulation.answers_pings = false;
    let hosts = (0..size).map(|number| format!("{number:04}"));
    let agents = hosts.map(|host| (host.clone(), simulation.add_agent(&host, 1.0).1)).collect();
    (simulation, agents)
}

/// The seconds until a silent agent is unreachable, while `others` respond 0.4 s after each ping.
fn seconds_until_loss(others: usize, respond: fn(&mut Simulation, &str, &AgentId)) -> Option<u32> {
    let (mut simulation, agents) = cluster(others + 1);
    simulation.advance_by(Duration::from_millis(400));
    (1..20).find(|_| {
        simulation.advance_by(SECOND);
        agents[1..].iter().for_each(|(host, id)| respond(&mut simulation, host, id));
        !simulation.core.unreachable.is_empty()
    })
}

#[test]
fn an_agent_gets_more_time_while_many_others_are_late_or_reconnect() {
    let pong: fn(&mut Simulation, &str, &AgentId) = |simulation, host, id| {
        let pong = Pong::new(id.clone(), FENCE.revision);
        simulation.core.pong(host, &pong, simulation.now).unwrap();
    };
    let reconnect: fn(&mut Simulation, &str, &AgentId) = |simulation, host, id| {
        simulation.subscribe_agent(Some(id), host, cpus(1.0), Vec::new()).unwrap();
    };
    for respond in [pong, reconnect] {
        assert_eq!(seconds_until_loss(40, respond), Some(3));
        assert_eq!(seconds_until_loss(60, respond), Some(10));
    }
}

#[test]
fn a_master_that_was_stalled_pings_before_it_removes_agents() {
    let (mut simulation, _) = cluster(3);
    simulation.now.since_start += 5 * SECOND;
    simulation.advance_by(SECOND / 2);
    assert_eq!(simulation.core.unreachable.len(), 0);
    simulation.advance_by(SECOND);
    assert_eq!(simulation.core.unreachable.len(), 3);
}

#[test]
fn the_first_round_of_offers_has_agents_of_all_zones() {
    let (mut simulation, _) = cluster(2000);
    simulation.advance_by(SECOND / 10);
    let (stream, _) = simulation.add_framework("web");
    simulation.await_offers();
    let offers = simulation.take_offers(stream);
    let zones: BTreeSet<_> = offers.iter().map(|offer| &offer.hostname[..2]).collect();
    assert_eq!((offers.len(), zones.len()), (500, 20));
    simulation.advance_by(SECOND / 10);
    assert_eq!(simulation.take_offers(stream).len(), 1500);
}
