//! Tries whether the containers of other hosts can be reached. A refused connection proves the whole path: the tunnel,
//! and the forwarding and the firewall of the other host. No app notices it.

use futures::future::join_all;
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_endpoints::{Feed, Instance, Table};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

const INTERVAL: Duration = Duration::from_secs(5);
const TIMEOUT: Duration = Duration::from_millis(1500);
/// That of the discard protocol, on which hardly any container listens.
const CLOSED_PORT: u16 = 9;
/// Each host probes only the next hosts in alphabetical order, so its cost does not grow with the cluster.
const MAX_HOSTS: usize = 8;
const MAX_CONTAINERS: usize = 3;
/// A host is reported after this many failed rounds in a row. By then, the table lacks the containers of a dead host.
const MAX_FAILURES: u32 = 3;

/// Never returns.
pub async fn keep_probing(feed: &Feed, problem: &watch::Sender<Option<Problem>>) {
    let mut failures = BTreeMap::<String, u32>::new();
    loop {
        sleep(INTERVAL).await;
        // Without a scheduler, the containers in the table may have ended.
        let table = feed
            .tables
            .borrow()
            .clone()
            .filter(|_| feed.status.borrow().scheduler.is_some())
            .unwrap_or_default();
        let mut probes = Vec::new();
        for (host, containers) in targets(&table, &feed.host) {
            probes.push(async move { is_cut_off(&containers).await.then_some(host) });
        }
        let failed = join_all(probes).await.into_iter().flatten();
        failures = failed
            .map(|host| (host.to_owned(), failures.get(host).map_or(1, |it| it.saturating_add(1))))
            .collect();
        let hosts = Vec::from_iter(
            failures
                .iter()
                .filter(|(_, count)| **count >= MAX_FAILURES)
                .map(|(host, _)| host.as_str()),
        );
        problem.send_replace((!hosts.is_empty()).then(|| {
            let cause = format!(
                "the containers on {} cannot be reached through the overlay network",
                hosts.join(", ")
            );
            Problem::new(
                Kind::Overlay,
                "",
                cause,
                "`mesoform doctor` finds the firewall or the setting that drops the packets",
            )
            .with_peers(&hosts)
        }));
    }
}

fn targets<'a>(table: &'a Table, own_host: &str) -> Vec<(&'a str, Vec<&'a Instance>)> {
    let mut by_host = BTreeMap::<_, Vec<&Instance>>::new();
    for instance in table.apps.values().flat_map(|app| app.instances.values()) {
        let host = instance.host.as_str();
        if instance.is_on_overlay && host != own_host {
            by_host.entry((host < own_host, host)).or_default().push(instance);
        }
    }
    by_host.into_iter().take(MAX_HOSTS).map(|((_, host), all)| (host, all)).collect()
}

async fn is_cut_off(containers: &[&Instance]) -> bool {
    let mut probes = [Vec::new(), Vec::new()];
    for container in containers.iter().take(MAX_CONTAINERS) {
        let Some(address) = container.container_address else { continue };
        probes[0].push(answers(address, CLOSED_PORT));
        // A container may have its own firewall.
        probes[1].extend(
            container.ports.iter().find_map(|it| it.container).map(|port| answers(address, port)),
        );
    }
    let has_tried = !probes[0].is_empty();
    for round in probes {
        if join_all(round).await.contains(&true) {
            return false;
        }
    }
    has_tried
}

async fn answers(address: IpAddr, port: u16) -> bool {
    let result = timeout(TIMEOUT, TcpStream::connect((address, port))).await;
    result.is_ok_and(|it| it.err().is_none_or(|error| error.kind() == ErrorKind::ConnectionRefused))
}
