use super::*;
use crate::Port;
use proptest::prelude::*;
use std::collections::BTreeSet;

type Definition<'a> = (&'a str, &'a [(&'a str, &'a str)]);

fn settings() -> RouteSettings {
    let (domain, groups) = (Some("example.com".into()), vec!["external".into()]);
    RouteSettings {
        domain,
        groups,
        http_port: 80,
        https_port: Some(8443),
        ..RouteSettings::default()
    }
}

/// Each app has two ports. Its service ports begin at 10000, plus 10 for each app before it.
fn routes_of(settings: &RouteSettings, definitions: &[Definition]) -> Vec<AppRoutes> {
    let mut apps = Vec::new();
    for ((id, labels), first) in definitions.iter().zip((10_000..).step_by(10)) {
        let labels =
            labels.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect();
        let ports = [first, first + 1].map(|service_port| Port { service_port, ..Port::default() });
        apps.push(App { id: (*id).into(), labels, ports: ports.into(), ..App::default() });
    }
    assign(&apps.iter().collect::<Vec<_>>(), settings)
}

fn summary(settings: &RouteSettings, definitions: &[Definition]) -> String {
    let mut text = String::new();
    for ((id, _), routes) in definitions.iter().zip(routes_of(settings, definitions)) {
        text += &format!("{id}: [{}]\n", urls(&routes, settings).join(" "));
        text.extend(routes.warnings.iter().map(|warning| format!("  {warning}\n")));
    }
    text
}

#[test]
fn domain_and_labels_give_urls() {
    insta::assert_snapshot!(summary(
        &settings(),
        &[
            ("/www", &[]),
            ("/shop/web", &[("HAPROXY_0_VHOST", ""), ("owner", "shop")]),
            ("/private", &[("MESOFORM_EXPOSE", "False")]),
            (
                "/site",
                &[
                    ("HAPROXY_0_VHOST", "Site.org., *.site.org"),
                    ("HAPROXY_0_REDIRECT_TO_HTTPS", "y")
                ]
            ),
            ("/api", &[("HAPROXY_1_VHOST", "site.org"), ("HAPROXY_1_PATH", "-i /api /v2")]),
            (
                "/db",
                &[
                    ("HAPROXY_GROUP", "dev,external"),
                    ("HAPROXY_0_MODE", "tcp"),
                    ("HAPROXY_1_PORT", "5432")
                ]
            ),
            (
                "/half",
                &[
                    ("HAPROXY_GROUP", "external"),
                    ("HAPROXY_0_ENABLED", "false"),
                    ("HAPROXY_0_AUTH", "a:b:c")
                ]
            ),
        ]
    ));
}

#[test]
fn a_mistake_beside_a_restriction_is_named_and_opens_nothing() {
    let of = |labels: &[(&str, &str)]| routes_of(&settings(), &[("/app", labels)]).remove(0);
    assert!(of(&[("HAPROXY_0_AUTH", "")]).warnings[0].contains("restricts nothing"));
    assert!(of(&[("MESOFORM_AUTH", "a:b:c")]).hidden_because.is_some());
    for (host, path) in
        [("https://a.org/", "/admin/"), ("a.org:80", "/admin/"), ("a.org", "/admin/*")]
    {
        let routes = of(&[
            ("HAPROXY_0_VHOST", host),
            ("HAPROXY_0_PATH", path),
            ("HAPROXY_0_BACKEND_NETWORK_ALLOWED_ACL", "10.0.0.1"),
        ]);
        assert_eq!(
            (&*routes.hidden[0].host, &*routes.hidden[0].path, routes.warnings.len()),
            ("a.org", "/admin/", 1)
        );
    }
}

#[test]
fn without_a_domain_only_labels_expose() {
    let settings = RouteSettings { domain: None, https_port: None, ..settings() };
    insta::assert_snapshot!(summary(
        &settings,
        &[
            ("/www", &[]),
            ("/site", &[("HAPROXY_0_VHOST", "site.org"), ("HAPROXY_0_REDIRECT_TO_HTTPS", "true")]),
            (
                "/db",
                &[
                    ("HAPROXY_0_GROUP", "external"),
                    ("HAPROXY_0_STICKY", "true"),
                    ("HAPROXY_0_PATH", "/x")
                ]
            ),
        ]
    ));
}

#[test]
fn labels_without_effect_are_reported() {
    insta::assert_snapshot!(summary(
        &settings(),
        &[
            (
                "/a",
                &[
                    ("HAPROXY_0_STICKY", "maybe"),
                    ("HAPROXY_0_BALANCE", "uri"),
                    ("HAPROXY_0_PORT", "81")
                ]
            ),
            (
                "/b",
                &[
                    ("HAPROXY_2_VHOST", "b.org"),
                    ("HAPROXY_0_VHOST", "http://b.org"),
                    ("HAPROXY_MODE", "tcp")
                ]
            ),
            (
                "/c",
                &[("HAPROXY_0_BACKEND_HEAD", "timeout server 1h"), ("MESOFORM_MAX_BODY_MB", "0")]
            ),
            (
                "/d",
                &[
                    ("HAPROXY_GROUP", "external"),
                    ("HAPROXY_0_PORT", "80"),
                    ("HAPROXY_1_SSL_CERT", "/d.pem")
                ]
            ),
        ]
    ));
}

#[test]
fn restriction_that_is_not_enforced_hides_the_app() {
    for label in [
        ("HAPROXY_0_AUTH", "realm:user:secret-hash"),
        ("haproxy_0_auth", "realm:user:secret-hash"),
        ("HAPROXY_GROUP", "internal"),
        ("HAPROXY_ENABLED", "false"),
        ("HAPROXY_0_ENABLED", "never"),
        ("HAPROXY_0_BIND_ADDR", "127.0.0.1"),
        ("HAPROXY_0_BIND_OPTIONS", "ca-file /ca.pem verify required"),
        ("HAPROXY_0_BACKEND_NETWORK_ALLOWED_ACL", "10.0.0.0/8 office"),
        ("HAPROXY_5_BACKEND_NETWORK_ALLOWED_ACL", "10.0.0.0/8"),
        ("HAPROXY_0_BACKEND_HTTP_OPTIONS", "  http-request deny if { path_beg /admin }\n"),
        ("HAPROXY_0_PATH", "public"),
        ("MESOFORM_EXPOSE", "flase"),
        ("mesoform.expose", "false"),
    ] {
        let routes = routes_of(&settings(), &[("/app", &[label])]).remove(0);
        assert_eq!(routes.ports, [], "{label:?}");
        let [warning] = &routes.warnings[..] else { panic!("{label:?}: {routes:?}") };
        assert!(warning.contains("not exposed") && !warning.contains("secret"), "{warning}");
    }
}

#[test]
fn conflicts_are_decided_and_reported() {
    insta::assert_snapshot!(summary(
        &settings(),
        &[
            ("/www", &[]),
            ("/z", &[("HAPROXY_0_VHOST", "www.example.com")]),
            (
                "/b",
                &[
                    ("HAPROXY_0_VHOST", "same.org"),
                    ("HAPROXY_0_GROUP", "external"),
                    ("HAPROXY_0_PORT", "81")
                ]
            ),
            (
                "/a",
                &[
                    ("HAPROXY_0_VHOST", "same.org"),
                    ("HAPROXY_0_GROUP", "external"),
                    ("HAPROXY_0_PORT", "81")
                ]
            ),
            ("/old", &[("HAPROXY_0_VHOST", "moved.org")]),
            ("/then", &[("HAPROXY_0_VHOST", "moved.org"), ("HAPROXY_0_BACKEND_WEIGHT", "1")]),
        ]
    ));
}

proptest! {
    #[test]
    fn no_route_leads_to_two_ports(apps in prop::collection::vec(
        prop::collection::vec((
            "HAPROXY_([012]_)?(VHOST|PATH|PORT|GROUP|MODE|BACKEND_WEIGHT)",
            "external|8[01]|[ab]\\.org(,[ab]\\.org)?|(-i )?/[xy]?( /[xy])?|\\PC{0,8}",
        ), 0..6), 1..4)
    ) {
        let labels: Vec<Vec<_>> =
            apps.iter().map(|app| app.iter().map(|(n, v)| (n.as_str(), v.as_str())).collect()).collect();
        let definitions: Vec<Definition> =
            ["/a", "/b", "/c"].into_iter().zip(labels.iter().map(Vec::as_slice)).collect();
        let mut claimed = BTreeSet::new();
        for port in routes_of(&settings(), &definitions).iter().flat_map(|routes| &routes.ports) {
            let http = port.http.iter().map(|route| format!("{}{}", route.host, route.path));
            for claim in http.chain(port.service_port.map(|port| port.number.to_string())) {
                prop_assert!(claimed.insert(claim));
            }
        }
    }
}

#[test]
fn a_group_shares_routes_only_with_equal_restrictions() {
    let member = |name| [("HAPROXY_DEPLOYMENT_GROUP", "shop"), ("HAPROXY_0_VHOST", name)];
    let office =
        [&member("b.org")[..], &[("HAPROXY_0_BACKEND_NETWORK_ALLOWED_ACL", "10.0.0.0/8")]].concat();
    insta::assert_snapshot!(summary(
        &RouteSettings { domain: None, ..settings() },
        &[
            ("/blue", &member("a.org")),
            ("/green", &member("a.org")),
            ("/stranger", &[("HAPROXY_0_VHOST", "a.org")]),
            ("/open", &member("b.org")),
            ("/restricted", &office),
            ("/same", &office),
            ("/wider", &[&office[..2], &[(office[2].0, "10.0.0.0/7")]].concat()),
            ("/plain", &member("c.org")),
            (
                "/secure",
                &[&member("c.org")[..], &[("HAPROXY_0_REDIRECT_TO_HTTPS", "true")]].concat()
            ),
        ]
    ));
}

#[test]
fn mistakes_in_passwords_headers_and_redirects_are_reported() {
    let options = "HAPROXY_0_BACKEND_HTTP_OPTIONS";
    insta::assert_snapshot!(summary(
        &RouteSettings { has_acme: true, https_port: Some(443), ..settings() },
        &[
            ("/good", &[("HAPROXY_0_AUTH", "Staging:alice:$1$salt$qJH7.N4xYta3aEG/dfqo/0")]),
            ("/plain-password", &[("HAPROXY_0_AUTH", "Staging:alice:secret")]),
            ("/options", &[(options, "  option forwardfor\n  http-response del-header Server\n")]),
            ("/expression", &[(options, "http-request set-header X-Client %[src]")]),
            ("/framing", &[("MESOFORM_RESPONSE_HEADERS", "Content-Length: 0")]),
            ("/no-colon", &[("MESOFORM_REQUEST_HEADERS", "X-Tenant=shop")]),
            ("/commas", &[("HAPROXY_0_PATH", "/a,/b")]),
            ("/url", &[("MESOFORM_REDIRECT_TO_HOST", "https://site.org/")]),
            ("/default", &[("MESOFORM_DEFAULT_APP", "true")]),
            ("/second-default", &[("MESOFORM_DEFAULT_APP", "true")]),
        ]
    ));
}
