//! Which hosts run DNS, balancer and overlay, and what they and the scheduler are told.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

use mesoform_cluster::{
    BinaryRef, ClusterSpec, LocalCluster, PlanBuilder, Service, SpecErrors, resolve,
};
use mesoform_inventory::{ExtraVars, Inventory};
use mesoform_plan::Step;
use mesoform_settings::{BalancerSettings, SchedulerSettings, Settings, parse};
use mesoform_template::Templates;
use std::path::Path;

fn spec(more: &str) -> Result<ClusterSpec, SpecErrors> {
    let text = format!("[masters]\nm1\n[agents]\na1\n{more}");
    resolve(&Inventory::parse(&text, Path::new("hosts.ini"), &ExtraVars::default()).unwrap())
}

fn hosts_with(service: Service, more: &str) -> String {
    let spec = spec(more).unwrap();
    spec.hosts_with(service).map(|host| host.name.as_str()).collect::<Vec<_>>().join(" ")
}

fn settings<S: Settings>(spec: &ClusterSpec, host: &str, file: &str) -> S {
    let builder = PlanBuilder {
        spec,
        templates: &Templates::embedded().unwrap(),
        ca_pem: "-----CA-----\n",
        ca_fingerprint: "f1f2",
        credentials: None,
        etcd: None,
        secrets_key: None,
    };
    let binary = BinaryRef { sha256: "ab".repeat(32), size: 1 };
    let plan = builder.host(spec.host(host).unwrap(), &binary).unwrap();
    let content = plan.steps.iter().find_map(|step| match step {
        Step::File { path, content, .. } if path.ends_with(file) => Some(content),
        _ => None,
    });
    parse(content.unwrap(), Path::new(file)).unwrap()
}

#[test]
fn only_dns_runs_without_a_variable_or_a_group() {
    assert_eq!(hosts_with(Service::Dns, ""), "m1 a1");
    assert_eq!(hosts_with(Service::Balancer, ""), "");
    assert_eq!(hosts_with(Service::Overlay, ""), "");
    assert_eq!(hosts_with(Service::Dns, "[all:vars]\nmesoform_dns=no"), "");
    assert_eq!(hosts_with(Service::Overlay, "[all:vars]\nmesoform_overlay=yes"), "m1 a1");
}

#[test]
fn balancers_run_on_their_group_or_else_on_the_masters() {
    let domain = "[all:vars]\nmesoform_domain=Example.COM.";
    assert_eq!(hosts_with(Service::Balancer, domain), "m1");
    assert_eq!(hosts_with(Service::Balancer, "[balancers]\na1\nb1"), "a1 b1");

    let spec = spec(&format!("[balancers]\nb1\n{domain}")).unwrap();
    assert_eq!(spec.host("b1").unwrap().services, [Service::Dns, Service::Balancer].into());
    let balancer: BalancerSettings = settings(&spec, "b1", "balancer.yml");
    assert_eq!(balancer.feed.schedulers, ["m1:8080"]);
    assert_eq!(balancer.routes.domain.as_deref(), Some("example.com"));
    let scheduler: SchedulerSettings = settings(&spec, "m1", "scheduler.yml");
    assert_eq!(scheduler.discovery.balancers, ["b1"]);
    assert_eq!(scheduler.discovery.routes, Some(balancer.routes));
}

#[test]
fn all_mistakes_are_reported_at_once() {
    let variables = "[balancers]\nm1\n[all:vars]\nmesoform_domain=*.example.com\nmesoform_dns=maybe\n\
        mesoform_dns_zone=apps.consul\nmesoform_balancer_http_port=8080";
    insta::assert_snapshot!(spec(variables).unwrap_err());
}

#[test]
fn port_of_a_service_on_another_host_is_free_for_the_balancer() {
    assert!(spec("[balancers]\na1\n[all:vars]\nmesoform_balancer_http_port=8080").is_ok());
}

#[test]
fn local_cluster_has_a_balancer_for_localhost_and_no_overlay() {
    let local = |variables: &[String]| {
        LocalCluster::new(Path::new("/data"), &ExtraVars::parse(variables).unwrap())
    };
    let cluster = local(&[]).unwrap();
    let routes = cluster.spec.discovery().routes.unwrap();
    assert_eq!((routes.domain.as_deref(), routes.http_port), (Some("localhost"), 8088));
    let services = cluster.services(Path::new("mesoform")).into_iter().map(|service| service.name);
    assert_eq!(
        services.collect::<Vec<_>>().join(" "),
        "quorum master scheduler agent dns balancer"
    );
    assert!(local(&["mesoform_overlay=yes".to_owned()]).is_err());
}
