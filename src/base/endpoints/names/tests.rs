use super::*;
use proptest::prelude::*;

fn port(name: Option<&str>, container_port: u16) -> NamedPort<'_> {
    NamedPort { name, container_port: Some(container_port), tcp: true, udp: false }
}

fn app<'a>(naming: &'a Naming, ports: &[NamedPort<'a>]) -> NamedApp<'a> {
    static NO_LABELS: BTreeMap<String, String> = BTreeMap::new();
    NamedApp { id: "/shop/web", labels: &NO_LABELS, naming, ports: ports.to_vec() }
}

/// `NAME PORT_INDEX TAGS` for each service.
fn listed(services: &[Service]) -> Vec<String> {
    let line = |s: &Service| format!("{} {} {}", s.name, s.port.unwrap(), s.tags.join(","));
    services.iter().map(|service| line(service).trim().to_owned()).collect()
}

#[test]
fn labels_follow_mesos_dns() {
    assert_eq!(app_label("/a/b.v2/c"), "c-b-v2-a");
    assert_eq!(label("--Pod_123$äbc.x-"), "pod-123bc-x");
    assert_eq!(label(&format!("hello{}f", "-".repeat(70))), "hellof");
    assert_eq!(label("$-"), "");
}

#[test]
fn app_has_a_name_in_each_zone() {
    let parameters = [("hostname", "Web.weave.local"), ("net-alias", "www")];
    let naming = Naming::new(Some("nginx"), parameters, []);
    let dns = NamedPort { udp: true, ..port(None, 53) };
    assert_eq!(
        app(&naming, &[port(Some("http"), 80), dns]).names("weave.local"),
        [
            "web-shop.marathon.mesos",
            "_web-shop._tcp.marathon.mesos",
            "_web-shop._udp.marathon.mesos",
            "web-shop.service.consul",
            "web-shop-53.service.consul",
            "web.weave.local",
            "www.weave.local",
        ]
    );
}

#[test]
fn host_names_in_other_domains_are_not_served() {
    let names = |parameters: &[(&str, &str)]| {
        app(&Naming::new(None, parameters.iter().copied(), []), &[]).container_names("weave.local")
    };
    assert_eq!(names(&[("h", "db"), ("domainname", "eu.weave.local.")]), ["db.eu.weave.local"]);
    for name in ["www.example.com", "weave.local", "xweave.local", "a b", "a..weave.local", ""] {
        assert_eq!(names(&[("hostname", name)]), [""; 0], "{name}");
    }
}

#[test]
fn ports_are_named_after_the_app_and_the_image() {
    let naming = Naming::new(Some("registry:5000/owner/zookeeper:3.4@sha256:ab"), [], []);
    let app = app(&naming, &[port(None, 2181), port(Some("peer"), 2888)]);
    let own = ["web-shop 0", "web-shop-2181 0", "web-shop-2888 1", "web-shop-peer 1"];
    assert_eq!(listed(&app.services()), own);
    let image = ["zookeeper 0", "zookeeper-2181 0", "zookeeper-2888 1", "zookeeper-peer 1"];
    assert_eq!(listed(&app.image_services()), image);
}

#[test]
fn settings_of_registrator_rename_tag_and_ignore() {
    let env =
        [("SERVICE_NAME", "Shop"), ("SERVICE_TAGS", "v1.2, a b,"), ("SERVICE_22_IGNORE", "1")];
    let parameters = [("label", "SERVICE_443_NAME=secure"), ("e", "SERVICE_443_TAGS=tls")];
    let naming = Naming::new(Some("nginx"), parameters, env);
    let ports = [port(None, 22), port(None, 80), port(None, 443)];
    let app = app(&naming, &ports);
    assert_eq!(listed(&app.services()), ["shop 1 v1.2", "shop-80 1 v1.2", "secure 2 tls"]);
    assert_eq!(app.image_services(), []);

    let labels = BTreeMap::from([("SERVICE_IGNORE".to_owned(), "true".to_owned())]);
    assert_eq!(NamedApp { labels: &labels, ..app }.services(), []);
}

#[test]
fn other_variables_are_not_kept() {
    let env = [("SERVICE_TOKEN", "a"), ("SERVICE_USER_NAME", "b"), ("PASSWORD", "c")];
    assert_eq!(Naming::new(None, [("env", "SERVICE_80_KEY=d")], env), Naming::default());
}

proptest! {
    #[test]
    fn any_text_becomes_a_valid_label(text in "[-._aZ9 ü$]{0,150}") {
        let label = label(&text);
        prop_assert!(label.is_empty() || domain_name(&label).as_ref() == Some(&label));
        prop_assert!(!label.starts_with('-') && !label.ends_with('-') && !label.contains('.'));
    }
}
