//! The records of an app.

use super::consul;
use super::records::{Entry, Rank, Records, Target};
use mesoform_endpoints::names::{MAX_LABEL, NamedApp, Service, app_label, label};
use mesoform_endpoints::{App, AppEntry, Instance, dcos};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

/// An instance with the names that only it has.
struct NamedInstance<'a> {
    instance: &'a Instance,
    /// The address at which other hosts reach the task.
    address: IpAddr,
    /// Resolves to `address`.
    name: Arc<str>,
    /// Resolves to the address of the host.
    host_name: Arc<str>,
}

pub fn entries(entry: &AppEntry, container_zone: &str) -> Vec<Entry> {
    let app = entry.app.named();
    let label = app_label(app.id);
    let all: Vec<NamedInstance> =
        entry.instances.values().map(|instance| NamedInstance::new(&label, instance)).collect();
    // Both are ordered by the ids of the tasks.
    let named = |it: &Instance| {
        all.get(all.binary_search_by_key(&&it.task_id, |named| &named.instance.task_id).ok()?)
    };
    let [servable, listed] = [entry.servable(), entry.listed()]
        .map(|some| Vec::from_iter(some.into_iter().filter_map(named)));
    let addresses = Records::of_addresses(listed.iter().map(|i| i.address));
    let hosts = Records::of_addresses(listed.iter().map(|i| i.instance.address));

    let mut entries: Vec<Entry> = all.iter().flat_map(NamedInstance::entries).collect();
    let mut add = |name: String, records| entries.push(Entry::new(name, Rank::App, records));
    for task in app.task_names() {
        add(format!("{task}.marathon.mesos"), &addresses);
        add(format!("{task}.marathon.slave.mesos"), &hosts);
    }
    // As in DC/OS, this is the host if it forwards ports to the container.
    let has_host_ports =
        listed.iter().flat_map(|i| &i.instance.ports).any(|port| port.host.is_some());
    add(
        format!("{label}.marathon.autoip.dcos.{}", dcos::ZONE),
        if has_host_ports { &hosts } else { &addresses },
    );
    for name in app.container_names(container_zone) {
        add(name, &addresses);
    }
    entries.extend(all.iter().flat_map(|instance| instance.index_entries(&app)));
    entries.extend(port_entries(&app, &servable));
    entries.extend(service_entries(&app, &servable));
    entries.extend(vip_entries(&entry.app, &listed));
    entries.extend(super::group::entries(entry, &addresses));
    entries.shrink_to_fit();
    entries
}

/// The VIPs of DC/OS, with the instances that have one of their ports: in the container, or else on the host.
fn vip_entries(app: &App, listed: &[&NamedInstance]) -> Vec<Entry> {
    let mut by_name = BTreeMap::<String, Vec<(usize, u16)>>::new();
    for (index, (name, port)) in dcos::vips(app).filter_map(|it| Some((it.index, it.target?))) {
        by_name.entry(name).or_default().push((index, port));
    }
    let address = |named: &NamedInstance, vips: &[(usize, u16)]| {
        let Instance { ports, address: host, .. } = named.instance;
        let pairs =
            || vips.iter().filter_map(|(index, port)| Some((ports.get(*index)?, Some(*port))));
        if named.address != *host && pairs().any(|(own, port)| own.container == port) {
            return Some(named.address);
        }
        pairs().any(|(own, port)| own.host == port).then_some(*host)
    };
    let entry = |(name, vips): (String, Vec<_>)| {
        Entry::new(
            name,
            Rank::App,
            &Records::of_addresses(listed.iter().filter_map(|it| address(it, &vips))),
        )
    };
    by_name.into_iter().map(entry).collect()
}

/// The SRV records of Mesos-DNS. The ports of one protocol have the same name, and the index merges them.
fn port_entries(app: &NamedApp<'_>, servable: &[&NamedInstance]) -> Vec<Entry> {
    let mut entries = Vec::new();
    let mut add = |name: String, records: &_| entries.push(Entry::new(name, Rank::App, records));
    let tasks = app.task_names();
    for (index, port) in app.ports.iter().enumerate() {
        let targets = Records::of_targets(servable.iter().filter_map(|i| i.target(index)));
        let at_hosts = Records::of_targets(servable.iter().filter_map(|i| i.host_target(index)));
        for protocol in port.protocol_labels() {
            for task in &tasks {
                add(format!("_{task}.{protocol}.marathon.mesos"), &targets);
                add(format!("_{task}.{protocol}.marathon.slave.mesos"), &at_hosts);
                if let Some(name) = port.name.map(label) {
                    add(format!("_{name}._{task}.{protocol}.marathon.mesos"), &targets);
                }
            }
        }
    }
    entries
}

/// The services of Consul.
fn service_entries(app: &NamedApp<'_>, servable: &[&NamedInstance]) -> Vec<Entry> {
    let own = app.services().into_iter().map(|service| (Rank::App, service));
    let of_image = app.image_services().into_iter().map(|service| (Rank::Image, service));
    let mut by_port = BTreeMap::new();
    let mut entries = Vec::new();
    for (rank, Service { name, tags, port }) in own.chain(of_image) {
        let records = by_port.entry(port).or_insert_with(|| match port {
            Some(index) => {
                consul::records(servable.iter().filter_map(|i| i.instance.endpoint(index)))
            }
            None => Records::of_addresses(servable.iter().map(|i| i.address)),
        });
        entries.push(consul::entry(&name, rank, records));
        entries
            .extend(tags.iter().map(|tag| consul::entry(&format!("{tag}.{name}"), rank, records)));
    }
    entries
}

impl<'a> NamedInstance<'a> {
    fn new(app_label: &str, instance: &'a Instance) -> Self {
        // Only containers on a network of their own choice have ports without a host port. The address of any other
        // container is on the engine's bridge, which other hosts cannot reach.
        let is_routed = instance.is_on_overlay || instance.ports.iter().any(|p| p.host.is_none());
        let address = instance.container_address.filter(|_| is_routed).unwrap_or(instance.address);
        let label = instance_label(app_label, &instance.task_id, &instance.agent_id);
        let name = format!("{label}.marathon.mesos").into();
        Self { instance, address, name, host_name: format!("{label}.marathon.slave.mesos").into() }
    }

    fn entries(&self) -> [Entry; 2] {
        [(&self.name, self.address), (&self.host_name, self.instance.address)].map(
            |(name, address)| {
                Entry::new(name.clone(), Rank::App, &Records::of_addresses([address]))
            },
        )
    }

    /// These names do not depend on the health, since peers use them while they start.
    fn index_entries(&self, app: &NamedApp<'_>) -> Vec<Entry> {
        let Some(index) = self.instance.index else { return Vec::new() };
        let address = Records::of_addresses([self.address]);
        let names =
            app.task_names().into_iter().map(|task| format!("{index}.{task}.marathon.mesos"));
        names.map(|name| Entry::new(name, Rank::App, &address)).collect()
    }

    /// Mesos-DNS may combine a host port with the container's address. Here the name always fits the port.
    fn target(&self, index: usize) -> Option<Target> {
        let endpoint = self.instance.endpoint(index)?;
        let host = if endpoint.ip() == self.address { &self.name } else { &self.host_name };
        Some(Target::new(host.clone(), endpoint))
    }

    fn host_target(&self, index: usize) -> Option<Target> {
        let port = self.instance.ports.get(index)?.host?;
        Some(Target { host: self.host_name.clone(), address: self.instance.address, port })
    }
}

/// `APP-HASH-AGENT` as in Mesos-DNS, but shortened to a valid label. The hash is the start of the task id's SHA-1 in
/// z-base-32.
fn instance_label(app_label: &str, task_id: &str, agent_id: &str) -> String {
    const ALPHABET: &[u8; 32] = b"ybndrfg8ejkmcpqxot1uwisza345h769";
    let hash = digest(&SHA1_FOR_LEGACY_USE_ONLY, task_id.as_bytes());
    let bits = hash.as_ref().iter().take(4).fold(0, |bits, byte| bits << 8 | usize::from(*byte));
    let hash: String =
        [27, 22, 17, 12, 7].map(|at| char::from(ALPHABET[bits >> at & 31])).iter().collect();
    let suffix = label(&format!("{hash}-{}", agent_id.rsplit('-').next().unwrap_or_default()));
    let room = MAX_LABEL.saturating_sub(suffix.len() + 1);
    label(&format!("{}-{suffix}", &app_label[..app_label.len().min(room)]))
}
