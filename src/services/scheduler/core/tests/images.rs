use super::simulation::{Simulation, id};
use crate::core::Command;
use mesoform_api::images::StoredImage;
use mesoform_oci::Digest;
use serde_json::{Value, json};
use std::collections::BTreeSet;

fn digest(build: u8) -> String {
    Digest::of(&[build]).to_string()
}

fn push(simulation: &mut Simulation, build: u8) -> &mut Simulation {
    let image = StoredImage {
        name: "shop/web:latest".into(),
        digest: digest(build),
        ..StoredImage::default()
    };
    simulation.command(Command::TagImage(image.into())).unwrap();
    simulation
}

fn web(image: &str) -> [Value; 1] {
    [json!({ "id": "/web", "instances": 0, "container": { "docker": { "image": image } } })]
}

fn image(simulation: &Simulation) -> String {
    simulation.state().apps.get(&id("/web")).unwrap().images().next().unwrap().clone()
}

#[test]
fn only_a_deployment_follows_a_moved_tag() {
    let mut simulation = Simulation::with_agents(1);
    push(&mut simulation, 1).deploy(&web("shop/web")).unwrap();
    let first = simulation.state().apps.get(&id("/web")).unwrap().version;
    assert_eq!(simulation.deploy(&web("shop/web")).unwrap().deployment, None);
    assert!(
        image(push(&mut simulation, 2).scale("/web", 1).scale("/web", 0)).ends_with(&digest(1))
    );
    simulation.failover().deploy(&web("shop/web")).unwrap();
    assert!(image(&simulation).ends_with(&digest(2)));
    simulation.put("/web", json!({ "version": first })).unwrap();
    assert!(image(&simulation).ends_with(&digest(1)));
}

#[test]
fn images_of_registries_keep_their_names() {
    let mut simulation = Simulation::with_agents(1);
    for name in ["nginx:1", "shop/web:2", "registry.example.com/shop/web"] {
        push(&mut simulation, 1).deploy(&web(name)).unwrap();
        assert_eq!(image(&simulation), name);
    }
    simulation.deploy(&web("mesoform.internal/shop/web:2")).unwrap_err();
}

#[test]
fn the_last_five_versions_keep_their_images_however_often_the_app_is_scaled() {
    let mut simulation = Simulation::with_agents(1);
    for build in 1..=7 {
        push(&mut simulation, build).deploy(&web("shop/web")).unwrap();
        simulation.scale("/web", 1).scale("/web", 0);
    }
    push(&mut simulation, 8);
    assert_eq!(
        simulation.failover().state().used_content().images,
        BTreeSet::from_iter((3..=8).map(digest))
    );
    let users = simulation
        .state()
        .used_content()
        .users
        .into_iter()
        .map(|(digest, users)| (digest, String::from_iter(users)));
    assert_eq!(
        BTreeSet::from_iter(users),
        [(digest(7), "app /web".to_owned()), (digest(8), "image shop/web:latest".to_owned())]
            .into()
    );
    simulation
        .delete("/web")
        .command(Command::RemoveImage { name: "shop/web:latest".into() })
        .unwrap();
    assert_eq!(simulation.state().used_content().images, BTreeSet::new());
}

#[test]
fn a_compose_service_with_only_a_tag_keeps_its_digest_after_a_push() {
    let (mut simulation, mut app) = (Simulation::with_agents(1), web("shop/web"));
    simulation.agents[0].attributes.insert("containerizers".into(), "docker".into());
    (app[0]["instances"], app[0]["labels"]) = (json!(1), json!({ "MESOFORM_PLAIN": "true" }));
    simulation.deploy(&app).unwrap();
    let task_id =
        simulation.launch().wait(10.0).state().instances_of(&id("/web")).next().unwrap().task_id();
    let facts = mesoform_endpoints::ContainerFacts {
        task_id,
        host_name: "0123456789ab".into(),
        digest: Some(digest(1)),
    };
    simulation.command(Command::AdoptContainers(vec![facts])).unwrap();
    assert_eq!(push(&mut simulation, 2).deploy(&app).unwrap().deployment, None);
    assert_eq!(image(&simulation), "shop/web");
}
