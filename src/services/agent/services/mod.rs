//! Translates the lasting addresses of services to their instances. `docs/design/projects.md` has the reasons.
//!
//! The kernel does the work, and keeps the rules while the agent or the schedulers are away.

mod containers;
mod rules;

pub use containers::report_unnamed;
pub use rules::TABLE;

use mesoform_api::monitoring::{Kind, Problem};
use mesoform_endpoints::{Acknowledgement, Feed};
use mesoform_nftables::{Connection, Table};
use mesoform_subnets::HostNetwork;
use rules::Targets;
use std::io;
use std::net::IpAddr::V4;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

/// Interval of the search for rules that a firewall has removed.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Limits the cost of frequent changes.
const MIN_PAUSE: Duration = Duration::from_millis(20);
const BRIDGE_FILTER: &str = "/proc/sys/net/bridge/bridge-nf-call-iptables";

#[derive(Default)]
struct Translator {
    network_file: PathBuf,
    /// Stays open, since it protects the table.
    kernel: Option<Connection>,
    /// What this process has written last.
    written: Option<(Targets, Table)>,
}

/// Follows the table of endpoints. `network_file` describes the host's part of the overlay network.
pub async fn keep_translating(
    feed: &Feed,
    network_file: &Path,
    problem: &watch::Sender<Option<Problem>>,
) {
    let mut tables = feed.tables.clone();
    let mut translator =
        Translator { network_file: network_file.to_owned(), ..Translator::default() };
    loop {
        let current = tables.borrow_and_update().clone();
        if let Some(table) = current {
            let targets = rules::targets(&table);
            let has_services = !targets.is_empty();
            let Ok((result, returned)) =
                spawn_blocking(move || (translator.apply(targets), translator)).await
            else {
                return;
            };
            translator = returned;
            if matches!(result, Ok(true)) {
                feed.record_repair("the rules for the addresses of services");
            }
            // The scheduler stops an instance only after this.
            let done = (has_services && result.is_ok()).then(|| Acknowledgement {
                position: table.position,
                ..Acknowledgement::default()
            });
            feed.acknowledgement
                .send_if_modified(|last| std::mem::replace(last, done.clone()) != done);
            problem.send_replace(result.err().filter(|_| has_services).map(explain));
        }
        sleep(MIN_PAUSE).await;
        if matches!(timeout(CHECK_INTERVAL, tables.changed()).await, Ok(Err(_))) {
            return;
        }
    }
}

fn explain(error: io::Error) -> Problem {
    let cause = format!(
        "containers cannot reach services by name, since the kernel refuses the rules for their addresses ({error})"
    );
    Problem::new(
        Kind::ServiceAddresses,
        "",
        cause,
        "install the modules nft_nat, nft_numgen and nft_reject_inet, or reboot after an update of the kernel",
    )
}

impl Translator {
    /// Returns whether another program had changed the rules.
    fn apply(&mut self, targets: Targets) -> io::Result<bool> {
        let kernel = match &self.kernel {
            Some(kernel) => kernel,
            None => self.kernel.insert(Connection::open()?),
        };
        let sees_replies = std::fs::read(BRIDGE_FILTER).is_ok_and(|it| it.starts_with(b"1"));
        let network: Option<HostNetwork> =
            serde_json::from_slice(&std::fs::read(&self.network_file).unwrap_or_default()).ok();
        let table =
            rules::table(&targets, network.filter(|_| !sees_replies).map(|it| it.subnet.gateway()));
        let is_unchanged = self.written.as_ref().is_some_and(|(_, old)| *old == table);
        if is_unchanged && (targets.is_empty() || kernel.is_complete(&table)) {
            return Ok(false);
        }
        match targets.is_empty() {
            true => kernel.remove(TABLE)?,
            false => kernel.write_protected(&table)?,
        }
        // A flow of UDP would stay with its old target for as long as the client sends.
        let is_stale =
            |service, target| targets.get(&service).is_some_and(|all| !all.contains(&target));
        let has_lost_target = |(old, _): &(Targets, _)| {
            old.iter().any(|(service, all)| all.iter().any(|it| is_stale(*service, *it)))
        };
        if !targets.is_empty()
            && self.written.as_ref().is_none_or(has_lost_target)
            && let Err(error) = kernel.forget_udp_flows(|it| matches!((it.destination, it.target), (V4(service), V4(target)) if is_stale(service, target)))
        {
            tracing::warn!(%error, "clients of UDP may keep sending to instances that have ended");
        }
        self.written = Some((targets, table));
        Ok(is_unchanged)
    }
}
