use super::simulation::Simulation;
use crate::core::Input;
use crate::model::AppId;
use serde_json::{Value, json};

/// Launches an app with one constraint, and returns the hosts of its instances. h1 and h3 are in rack r1, h2 and h4 in
/// rack r2.
fn launch_with_constraint(instances: u32, constraint: Value) -> Vec<String> {
    let mut simulation = Simulation::with_agents(4);
    simulation
        .create(json!({
            "id": "/web", "cmd": "x", "instances": instances, "constraints": [constraint],
        }))
        .send_offers();
    simulation.hosts("/web")
}

#[test]
fn the_constraint_unique_uses_each_host_once() {
    assert_eq!(launch_with_constraint(6, json!(["hostname", "UNIQUE"])), ["h1", "h2", "h3", "h4"]);
}

#[test]
fn the_constraint_cluster_places_all_instances_on_the_same_host() {
    assert_eq!(launch_with_constraint(3, json!(["hostname", "CLUSTER", "h3"])), ["h3", "h3", "h3"]);
    let hosts = launch_with_constraint(3, json!(["hostname", "CLUSTER"]));
    assert!(hosts.len() == 3 && hosts.iter().all(|h| *h == hosts[0]), "{hosts:?}");
}

#[test]
fn the_constraints_like_and_unlike_match_whole_values() {
    assert_eq!(launch_with_constraint(2, json!(["rack", "LIKE", "r1"])), ["h1", "h3"]);
    assert_eq!(launch_with_constraint(2, json!(["rack", "UNLIKE", "r1|x"])), ["h2", "h4"]);
    assert!(launch_with_constraint(1, json!(["rack", "LIKE", "r"])).is_empty());
    assert_eq!(launch_with_constraint(1, json!(["missing", "UNLIKE", "x"])).len(), 1);
}

#[test]
fn the_constraint_is_selects_hosts_with_the_value() {
    assert_eq!(launch_with_constraint(2, json!(["rack", "IS", "r2"])), ["h2", "h4"]);
}

#[test]
fn the_constraint_max_per_limits_the_instances_for_each_value() {
    assert_eq!(launch_with_constraint(9, json!(["rack", "MAX_PER", "2"])).len(), 4);
}

#[test]
fn the_constraint_group_by_distributes_instances_evenly() {
    for value in [json!(["rack", "GROUP_BY"]), json!(["rack", "GROUP_BY", "2"])] {
        let hosts = launch_with_constraint(4, value);
        let in_rack_1 = hosts.iter().filter(|h| *h == "h1" || *h == "h3").count();
        assert_eq!((hosts.len(), in_rack_1), (4, 2), "{hosts:?}");
    }
}

#[test]
fn an_app_waits_for_its_required_ports() {
    let mut simulation = Simulation::with_agents(2);
    simulation
        .create(json!({
            "id": "/web", "cmd": "x", "instances": 3, "ports": [31005], "requirePorts": true,
        }))
        .send_offers()
        .expect_launches(2);
    assert!(simulation.state().all_instances().iter().all(|i| i.ports == [31005]));
}

#[test]
fn a_port_outside_the_offer_is_never_assigned() {
    let mut simulation = Simulation::with_agents(1);
    simulation
        .create(json!({ "id": "/web", "cmd": "x", "ports": [80], "requirePorts": true }))
        .send_offers()
        .expect_launches(0);
    let now = simulation.now();
    let reason = simulation.core.view(now).waiting(now.wall).next().unwrap().reason;
    assert!(reason.contains("1 agent lacks ports: port 80 asked, h1 has 31000"), "{reason}");
}

#[test]
fn apps_with_accepted_roles_run_only_on_agents_with_such_a_role() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create(
        json!({ "id": "/web", "cmd": "x", "instances": 2, "acceptedResourceRoles": ["public"] }),
    );
    let mut offers = simulation.make_offers();
    offers[1].attributes.insert("role".to_owned(), "public".to_owned());
    simulation.input(Input::Offers(offers));
    let hosts = simulation.hosts("/web");
    assert!(!hosts.is_empty() && hosts.iter().all(|host| host == "h2"), "{hosts:?}");
}

#[test]
fn a_fixed_host_port_is_used_once_on_each_host() {
    let mut simulation = Simulation::with_agents(2);
    let mappings = json!([{ "containerPort": 80, "hostPort": 31005 }]);
    let container =
        json!({ "docker": { "image": "nginx", "network": "BRIDGE", "portMappings": mappings } });
    simulation.create(json!({ "id": "/web", "instances": 3, "container": container }));
    let mut offers = simulation.make_offers();
    for offer in &mut offers {
        offer.attributes.insert("containerizers".to_owned(), "docker".to_owned());
    }
    simulation.input(Input::Offers(offers));
    assert_eq!(simulation.hosts("/web"), ["h1", "h2"]);
    let id = AppId::parse("/web").unwrap();
    assert!(simulation.state().instances_of(&id).all(|instance| instance.ports == [31005]));
}

#[test]
fn the_reason_says_no_agent_runs_images_only_if_none_has_a_container_engine() {
    let reason = |has_engine: bool| {
        let mut simulation = Simulation::with_agents(2);
        let container = json!({ "type": "DOCKER", "docker": { "image": "nginx" } });
        let only_h1 = json!([["hostname", "LIKE", "h1"]]);
        simulation.create(json!({ "id": "/web", "container": container, "constraints": only_h1 }));
        let mut offers = simulation.make_offers();
        if has_engine {
            offers[1].attributes.insert("containerizers".to_owned(), "docker".to_owned());
        } else {
            offers.truncate(1);
        }
        simulation.input(Input::Offers(offers));
        let now = simulation.now();
        let view = simulation.core.view(now);
        view.waiting(now.wall).next().unwrap().reason
    };
    assert!(reason(false).starts_with("no agent can run container images"));
    assert_eq!(
        reason(true),
        "1 agent has no Docker or Podman; 1 agent does not meet the constraint hostname:LIKE:h1"
    );
}

#[test]
fn replicas_spread_although_one_offer_was_already_on_its_way() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create(json!({ "id": "/large", "cmd": "run", "cpus": 100 })).send_offers();
    let early = simulation.make_offers().split_off(1);
    simulation.create_app("/web", 2).input(crate::core::Input::Offers(early)).send_offers();
    assert_eq!(simulation.run_all_tasks().hosts("/web"), ["h1", "h2"]);
}
