//! All tests of the network for `doctor`: routes, TCP, UDP, and the size of packets.

use super::listeners::Listeners;
use super::probe::{SILENT, call_at};
use super::{Blocked, BlockedPath, Need, Outside, Port, Prober, Purpose, Route};
use futures::StreamExt as _;
use mesoform_transport::shell_word;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

#[derive(Debug, Default)]
pub(crate) struct Survey {
    /// The number of connections that were tried.
    pub tried: usize,
    /// By source and target.
    pub routes: BTreeMap<(String, String), Route>,
    pub blocked: Vec<Blocked>,
    /// Connections on which only small packets arrive; one for each pair of hosts.
    pub lose_large_packets: Vec<Need>,
    /// The same through the overlay network.
    pub lossy_tunnels: Vec<Need>,
    /// The hosts that could not try their connections.
    pub untried: BTreeSet<String>,
    /// The number of connections that containers have tried, and the failed ones.
    pub from_containers: (usize, Vec<BlockedPath>),
    pub outside: Outside,
}

/// `may_listen` tells whether the port of a need may be occupied for a moment. `overlay_addresses` has the hosts whose
/// overlay network runs.
pub(crate) async fn survey(
    prober: &Prober,
    mut needs: Vec<Need>,
    may_listen: impl Fn(&Need) -> bool,
    overlay_addresses: &BTreeMap<String, IpAddr>,
) -> Survey {
    let routes = find_routes(prober, &needs).await;
    needs.retain(|need| {
        routes.get(&(need.source.clone(), need.target.clone())) != Some(&Route::Unresolved)
    });
    let listeners = start_listeners(prober, needs.iter().filter(|need| may_listen(need))).await;
    let (udp, tcp): (Vec<_>, Vec<_>) = needs.into_iter().partition(|need| need.port.is_udp());
    let (udp, mut tunnels): (Vec<_>, Vec<_>) =
        udp.into_iter().partition(|need| listeners.get(&need.target).is_some_and(|it| it.has_udp));
    tunnels.retain(|need| {
        [&need.source, &need.target].iter().all(|host| overlay_addresses.contains_key(*host))
    });
    let tried = tcp.len() + udp.len() + tunnels.len();

    let results = prober.try_tcp(tcp).await;
    let lose_large_packets = try_large_packets(prober, &results.open).await;
    let through_tunnel = |need: &Need| {
        let address = overlay_addresses
            .get(&need.source)
            .and(overlay_addresses.get(&need.target))?
            .to_string();
        Some(Need { address, ..need.clone() })
    };
    let lossy_tunnels =
        try_large_packets(prober, &Vec::from_iter(results.open.iter().filter_map(through_tunnel)))
            .await;
    let mut blocked = results.blocked;
    blocked.extend(try_datagrams(prober, udp, listeners).await);
    blocked.extend(try_tunnels(prober, tunnels, overlay_addresses).await);
    Survey {
        tried,
        routes,
        blocked,
        lose_large_packets,
        lossy_tunnels,
        untried: results.untried,
        ..Survey::default()
    }
}

/// Tries those UDP ports on which nothing listens yet.
pub(crate) async fn try_unused_udp(prober: &Prober, mut needs: Vec<Need>) -> Vec<Blocked> {
    let listeners = start_listeners(prober, needs.iter()).await;
    needs.retain(|need| listeners.get(&need.target).is_some_and(|it| it.has_udp));
    try_datagrams(prober, needs, listeners).await
}

/// The first connection between each two different hosts.
fn one_per_pair<'n>(needs: impl IntoIterator<Item = &'n Need>) -> Vec<&'n Need> {
    let mut pairs = BTreeSet::new();
    needs
        .into_iter()
        .filter(|need| !need.is_local() && pairs.insert((&need.source, &need.target)))
        .collect()
}

async fn find_routes(prober: &Prober, needs: &[Need]) -> BTreeMap<(String, String), Route> {
    let answers = prober.call(one_per_pair(needs), |need| call_at("route", need)).await;
    let entry = |(need, answer): (&Need, String)| {
        Some(((need.source.clone(), need.target.clone()), Route::parse(&answer)?))
    };
    answers.into_iter().filter_map(entry).collect()
}

async fn start_listeners(
    prober: &Prober,
    needs: impl Iterator<Item = &Need>,
) -> BTreeMap<String, Listeners> {
    let mut ports = BTreeMap::<&str, BTreeSet<Port>>::new();
    for need in needs {
        ports.entry(&need.target).or_default().insert(need.port);
    }
    let starts = ports.into_iter().map(|(host, ports)| async move {
        Some((host.to_owned(), Listeners::start(prober.connections.get(host)?, &ports).await?))
    });
    futures::stream::iter(starts)
        .buffer_unordered(prober.forks)
        .filter_map(std::future::ready)
        .collect()
        .await
}

/// Sends no data to tasks or to an external etcd.
async fn try_large_packets(prober: &Prober, open: &[Need]) -> Vec<Need> {
    let needs =
        one_per_pair(open.iter().filter(|need| matches!(need.port.purpose, Purpose::Service(_))));
    let answers = prober.call(needs, |need| call_at("loses_large_packets", need)).await;
    answers
        .into_iter()
        .filter(|(_, answer)| answer == "yes")
        .map(|(need, _)| need.clone())
        .collect()
}

/// Sends the index of each need to its target, and then ends all listeners.
async fn try_datagrams(
    prober: &Prober,
    needs: Vec<Need>,
    listeners: BTreeMap<String, Listeners>,
) -> Vec<Blocked> {
    let send = |(index, need): &(usize, &Need)| {
        let (host, call) = call_at("send", need);
        (host, format!("{call} {index}"))
    };
    let mut sent = BTreeMap::<&str, BTreeSet<usize>>::new();
    for ((index, need), answer) in prober.call(needs.iter().enumerate().collect(), send).await {
        sent.entry(&need.target).or_default().extend((!answer.is_empty()).then_some(index));
    }
    let stops = listeners
        .into_iter()
        .map(|(host, listeners)| listeners.stop(sent.remove(host.as_str()).unwrap_or_default()));
    let lost = futures::future::join_all(stops)
        .await
        .into_iter()
        .flatten()
        .filter_map(|index| needs.get(index));
    lost.map(|need| Blocked { need: need.clone(), cause: "datagrams do not arrive".to_owned() })
        .collect()
}

/// The kernel has the port of a running overlay network, so packets are sent through that network instead.
async fn try_tunnels(
    prober: &Prober,
    needs: Vec<Need>,
    addresses: &BTreeMap<String, IpAddr>,
) -> Vec<Blocked> {
    let call = |need: &Need| {
        let address = addresses.get(&need.target).map(IpAddr::to_string).unwrap_or_default();
        let ssh_port = prober.connections.get(&need.target).map_or(22, |it| it.target().port);
        (need.source.clone(), format!("any_answer {} {ssh_port}", shell_word(address)))
    };
    let silent = prober.call(needs, call).await.into_iter().filter(|(_, answer)| answer == SILENT);
    let cause = "no packet returns through the overlay network, so one direction is blocked";
    silent.map(|(need, _)| Blocked { need, cause: cause.to_owned() }).collect()
}
