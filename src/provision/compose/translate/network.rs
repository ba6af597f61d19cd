//! The names of a service within its project, and its ports at the load balancer.

use super::Context;
use super::command::add_dependency;
use super::draft::Draft;
use crate::node::{Fields, Node, Value};
use crate::remarks::Remarks;
use mesoform_api::labels::{EXPOSE, NAMES};
use serde_json::json;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// The name of a port that the user has published by a command. It stays in later deployments.
pub const PUBLISHED: &str = "published";
/// The name of a port that the file publishes.
const HTTP: &str = "http";
/// SSH, mail, DNS, TLS, databases, brokers and debuggers. They are the last choice among the ports of a service.
const NOT_HTTP: &[u16] = &[
    21, 22, 25, 53, 110, 143, 389, 443, 465, 514, 587, 636, 993, 995, 1025, 1883, 2222, 3306, 4190,
    5005, 5044, 5140, 5432, 5672, 6379, 8443, 9092, 9229, 9443, 11211, 12201, 27017,
];

/// An entry of `ports`.
pub struct Port {
    pub targets: RangeInclusive<u16>,
    /// The first one of a range.
    pub on_host: Option<u16>,
    pub is_tcp: bool,
    pub is_loopback: bool,
}

/// Returns the ports that the service could publish, if that is undecided.
pub fn read<'a>(
    draft: &mut Draft<'a>,
    fields: &mut Fields<'a>,
    ours: &mut Fields<'a>,
) -> Option<Vec<u16>> {
    let remarks = draft.context.remarks;
    let (hostname, container_name) = (fields.text("hostname"), fields.text("container_name"));
    hostname.into_iter().for_each(|name| draft.parameter("hostname", name));
    let mut names =
        Vec::from_iter([Some(draft.name), hostname, container_name].into_iter().flatten());
    for (name, node) in fields.entries("networks") {
        (name != "default")
            .then(|| draft.context.project.declared("networks", name, &node.at, remarks));
        let mut network = Fields::of(Some(node), remarks);
        names.extend(network.texts("aliases"));
        for node in ["ipv4_address", "ipv6_address"].into_iter().filter_map(|key| network.take(key))
        {
            remarks.error(&node.at, "fixed addresses are not possible, since each host has a subnet of its own; remove it, and use the service's name");
        }
        network.ignore(
            "driver_opts gw_priority interface_name link_local_ips mac_address priority",
            "has no effect",
        );
    }
    for node in fields.items("links") {
        let Some(text) = node.text(remarks) else { continue };
        let (service, alias) = text.split_once(':').unwrap_or((text, text));
        add_dependency(draft, service, &node.with(Value::Null));
        draft.restarts_with.push(service.to_owned());
        draft.restarts_with.dedup();
        draft.links.push((service, alias));
    }
    let mut mode = "container/bridge";
    match fields.take("network_mode").and_then(|node| Some((node.text(remarks)?, node))) {
        Some(("host", node)) => {
mode = "host";
if draft.context.project.services.values().any(|it| it.get("ports").is_some() && it.get("network_mode").is_none()) {
remarks.warn(&node.at, "it does not reach the `ports` of other services at localhost; if it needs them, remove this key and use their names");
}}
        Some(("none", _)) => draft.parameter("network", "none"),
        Some(("bridge" | "default" | "", _)) | None => {
            draft.names = Some(names.into_iter().map(str::to_lowercase).collect())
        }
        Some((_, node)) => remarks
            .error(&node.at, "must be host, bridge or none; remove it and use the other service's name in place of localhost, or write both containers as a pod"),
    }
    draft.set("networks", json!([{ "mode": mode }]));
    draft.set(if mode == "host" { "portDefinitions" } else { "container/portMappings" }, json!([]));
    // All ports are open to the other services.
    let exposed = fields.take("expose").into_iter().flat_map(Node::items);
    let exposed = exposed.filter_map(|node| node.as_text()?.trim_end_matches("/tcp").parse().ok());
    let ports = Vec::from_iter(fields.items("ports").iter().filter_map(|node| {
        remarks
            .check(&node.at, Port::read(node, remarks).ok_or("is not a port, such as \"8080:80\""))
    }));
    let main_port = likely_for_http(&ports).into_iter().chain(exposed).next();
    draft.main_port = main_port.filter(|_| draft.names.is_some());
    publish(draft, ours, &ports)
}

fn publish<'a>(draft: &mut Draft<'a>, ours: &mut Fields<'a>, ports: &[Port]) -> Option<Vec<u16>> {
    let (remarks, hosts, setting) =
        (draft.context.remarks, ours.texts("host"), ours.take("publish"));
    let tcp = || ports.iter().filter(|port| port.is_tcp);
    let likely = likely_for_http(ports);
    let (first, is_open) = (likely.first().copied(), super::host_ports::open(draft, ours, ports));
    let is_listed = |target: &u16| tcp().any(|port| port.targets.contains(target));
    let target_of = |asked: u16| {
        let mapped =
            tcp().find(|port| port.on_host == Some(asked)).map(|port| *port.targets.start());
        let found = Some(asked).filter(is_listed).or(mapped);
        remarks.check(
            &draft.node.at,
            found.ok_or(format!("has no port {asked} to publish; add it to `ports`")),
        )
    };
    let in_file = setting.and_then(Node::as_text).and_then(|text| text.parse::<u16>().ok());
    let decision = setting
        .and_then(|node| in_file.map(|_| true).or_else(|| node.flag(remarks)))
        .or((!hosts.is_empty()).then_some(true));
    let asked =
        draft.context.surroundings.published.get(draft.name).map(|port| port.and_then(target_of));
    let before = &draft.deployed()["container"]["portMappings"][0];
    let kept = before["containerPort"]
        .as_u64()
        .filter(|_| before["name"] == PUBLISHED || before["name"] == HTTP && decision.is_some())
        .and_then(|it| u16::try_from(it).ok())
        .or_else(|| draft.record_if_removed()?.published.get(draft.name).copied());
    if let Some(port) = kept.filter(|it| !is_listed(it) && decision.is_none() && asked.is_none()) {
        remarks.warn(
            &draft.node.at,
            format!("becomes private, since its published port {port} has left `ports`"),
        );
    }
    let kept = kept.filter(is_listed).map(Some);
    let http = match (decision, asked.or(kept)) {
        (Some(false), _) if asked.is_some() => {
            Err("cannot be published, since its `x-mesoform` has `publish: false`")
        }
        _ if in_file.zip(asked.flatten()).is_some_and(|(one, other)| one != other) => {
            Err("has another port in `publish` of its `x-mesoform`; change it there")
        }
        (Some(false), _) | (None, None) => Ok(None),
        _ if draft.names.is_none() || draft.runs_once => {
            Err("cannot be published, since it runs once or has a `network_mode`")
        }
        (decision, chosen) => {
            let port = in_file.or(chosen.flatten()).or(kept.flatten()).or(first);
            port.map(|port| Some((port, if decision.is_some() { HTTP } else { PUBLISHED })))
                .ok_or("has no TCP port to publish; add it to `ports`")
        }
    };
    let http = remarks.check(&draft.node.at, http).flatten();
    if let Some((port, name)) = http {
        draft.add(
            "container/portMappings",
            json!({ "name": name, "containerPort": port, "hostPort": 0 }),
        );
        if NOT_HTTP.contains(&port) && kept.is_none() {
            remarks.warn(
                &draft.node.at,
                format!(
                    "the load balancer sends plain HTTP to its port {port}, which usually speaks something else; `--open {}` opens the ports as written",
                    draft.name
                ),
            );
        }
        (!hosts.is_empty()).then(|| draft.label("HAPROXY_0_VHOST", hosts.join(",")));
    }
    let forwarded = ours.items("tcp");
    if let Some(node) = forwarded.first().filter(|_| decision == Some(false)) {
        remarks.error(&node.at, "would be public, although `publish` is false; remove one of them");
    }
    for (index, node) in forwarded
        .iter()
        .enumerate()
        .map(|(index, node)| (index + usize::from(http.is_some()), node))
    {
        let pair =
            node.as_text().map(|text| text.split_once(':').unwrap_or((text, text))).and_then(
                |(outer, inner)| Some((outer.parse::<u16>().ok()?, inner.parse::<u16>().ok()?)),
            );
        let Some((outer, inner)) =
            remarks.check(&node.at, pair.ok_or("must be a port, or BALANCER_PORT:CONTAINER_PORT"))
        else {
            continue;
        };
        draft.add("container/portMappings", json!({ "containerPort": inner, "hostPort": 0 }));
        for (label, value) in [
            ("GROUP", "external".to_owned()),
            ("MODE", "tcp".to_owned()),
            ("PORT", outer.to_string()),
        ] {
            draft.label(&format!("HAPROXY_{index}_{label}"), value);
        }
    }
    draft.label(EXPOSE.name, (http.is_some() || !forwarded.is_empty() || is_open).to_string());
    if is_open {
        return None;
    }
    if let Some(node) = draft.node.get("ports").filter(|_| ports.iter().any(|port| !port.is_tcp)) {
        let condition = if ports.iter().any(|it| !it.is_tcp && it.is_loopback) {
            " once you remove 127.0.0.1 from them"
        } else {
            ""
        };
        remarks.warn(
            &node.at,
            format!("only the other services reach its UDP ports; `--open {}` opens its ports on its host{condition}", draft.name),
        );
    }
    if let Some((node, (port, _))) = draft.node.get("ports").zip(http).filter(|(_, (port, _))| {
        forwarded.is_empty() && tcp().any(|it| it.targets != (*port..=*port))
    }) {
        remarks.warn(
            &node.at,
            format!("only {port} is published; `publish`, `tcp` and `open` in `x-mesoform` choose others"),
        );
    }
    Some(likely).filter(|all| {
        !all.is_empty()
            && http.is_none()
            && forwarded.is_empty()
            && decision.is_none()
            && draft.names.is_some()
            && !draft.runs_once
    })
}

/// An orphan whose name a service takes must end first, or a proxy would keep the addresses of both.
pub fn supersede_by_names(surroundings: &super::Surroundings, result: &mut super::Translation) {
    fn names(app: &serde_json::Value) -> impl Iterator<Item = &str> {
        app["labels"][mesoform_api::labels::NAMES.name]
            .as_str()
            .unwrap_or_default()
            .split_whitespace()
    }
    let taken = BTreeSet::from_iter(result.apps.iter().flat_map(|it| names(&it.definition)));
    let has_taken_name = |id: &&String| {
        surroundings.apps.get(*id).into_iter().flat_map(names).any(|it| taken.contains(it))
    };
    result.superseded.extend(result.orphans.iter().filter(has_taken_name).cloned());
}

/// The best first. Of the ports that usually speak something else, only the first, and only if there are no others.
fn likely_for_http(ports: &[Port]) -> Vec<u16> {
    let mut all = Vec::from_iter(
        ports.iter().filter(|it| it.is_tcp).map(|it| (*it.targets.start(), it.is_loopback)),
    );
    all.sort_by_key(|(port, is_loopback)| (NOT_HTTP.contains(port), *is_loopback, *port != 80));
    all.truncate(all.partition_point(|(port, _)| !NOT_HTTP.contains(port)).max(1));
    all.into_iter().map(|(port, _)| port).collect()
}

impl Port {
    /// From a mapping, or `[[ADDRESS:]HOST_PORT:]PORT[/PROTOCOL]`.
    fn read(node: &Node, remarks: &Remarks) -> Option<Self> {
        let (on_host, address, target, protocol) = match node.as_text() {
            Some(text) => {
                let (text, protocol) = text.split_once('/').unwrap_or((text, "tcp"));
                let mut parts = text.rsplitn(3, ':');
                let target = parts.next()?;
                (parts.next(), parts.next(), target, protocol)
            }
            None => {
                let mut fields = Fields::of(Some(node), remarks);
                fields.skip("mode name app_protocol");
                (
                    fields.take("published").and_then(Node::as_text),
                    fields.text("host_ip"),
                    fields.text("target")?,
                    fields.text("protocol").unwrap_or("tcp"),
                )
            }
        };
        let (first, last) = target.split_once('-').unwrap_or((target, target));
        let address =
            address.and_then(|it| it.trim_matches(['[', ']']).parse::<std::net::IpAddr>().ok());
        Some(Self {
            targets: first.parse().ok()?..=last.parse().ok()?,
            on_host: on_host.and_then(|it| it.split('-').next()?.parse().ok()),
            is_tcp: protocol.eq_ignore_ascii_case("tcp"),
            is_loopback: address.is_some_and(|it| it.is_loopback()),
        })
    }
}

/// Completes the names of all services.
pub fn add_links(drafts: &mut [Draft]) {
    let links = Vec::from_iter(drafts.iter().flat_map(|draft| draft.links.clone()));
    for draft in drafts {
        let Some(mut names) = draft.names.take() else { continue };
        names.extend(
            links
                .iter()
                .filter(|(service, _)| *service == draft.name)
                .map(|(_, alias)| alias.to_lowercase()),
        );
        draft.label(NAMES.name, Vec::from_iter(names).join(" "));
    }
}

pub fn warn_merged(Context { project, remarks, .. }: Context) {
    let Some(all) = project.top.get("networks") else { return };
    let of_service = |service: &Node| -> BTreeSet<String> {
        service.get("networks").map_or(["default".to_owned()].into(), |it| {
            it.entries(remarks).into_iter().map(|(name, _)| name.to_owned()).collect()
        })
    };
    let sets = BTreeSet::from_iter(project.services.values().map(of_service));
    if sets.iter().any(|one| sets.iter().any(|other| one.is_disjoint(other))) {
        remarks.warn(
            &all.at,
            "are merged: each service reaches all others, as does each container of the cluster",
        );
    }
    for (_, network) in all.entries(remarks) {
        for (key, message) in [
            ("internal", "has no effect: the services reach other networks, too"),
            (
                "external",
                "has no effect; a service of another project has the name SERVICE.PROJECT.marathon.mesos",
            ),
        ] {
            network
                .get(key)
                .filter(|it| it.as_text() != Some("false"))
                .into_iter()
                .for_each(|node| remarks.warn(&node.at, message));
        }
        let mut fields = Fields::of(Some(network), remarks);
        fields.skip("internal external name driver attachable");
        fields.ignore(
            "driver_opts enable_ipv4 enable_ipv6 ipam labels",
            "has no effect: the services are in the cluster's network",
        );
    }
}
