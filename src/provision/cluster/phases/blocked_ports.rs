//! Names blocked ports while `up` waits for services. The run continues, so that the operator can open them meanwhile.

use crate::network::{Blocked, Need, Prober, Purpose};
use crate::run::{Run, RunError};
use crate::{RunEvent, RunObserver, host_list};
use mesoform_backoff::Backoff;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

/// Most runs end before the first test. The pause then doubles.
const FIRST_PAUSE: Duration = Duration::from_secs(2);
const MAX_PAUSE: Duration = Duration::from_secs(15);
const REMEDY: &str = "`mesoform doctor` prints the commands that open the firewall";

/// Tries the connections between the hosts for as long as `wait` runs. Its error also names those that are blocked.
pub(super) async fn watch(
    run: &mut Run,
    wait: impl AsyncFnOnce(&mut Run) -> Result<(), RunError>,
) -> Result<(), RunError> {
    let (prober, observer) = (run.prober(), Arc::clone(&run.observer));
    let ports = run.spec.options.ports;
    let awaited = [ports.quorum_client, ports.quorum_peer, ports.master_agents, ports.scheduler];
    let mut needs = run.needed_connections();
    needs.retain(|need| {
        need.is_local()
            || need.port.purpose == Purpose::ExternalEtcd
            || (!need.port.is_udp() && awaited.contains(&need.port.last))
    });
    let mut messages = Vec::new();
    let result = tokio::select! {
        result = wait(run) => result,
        never = report_repeatedly(&prober, needs, &*observer, &mut messages) => match never {},
    };
    let suffix: String = messages.iter().map(|message| format!("\n  {message}")).collect();
    result.map_err(|error| error.with_suffix(&suffix))
}

/// Keeps the messages of the last test in `messages`, and reports each new one.
async fn report_repeatedly(
    prober: &Prober,
    mut needs: Vec<Need>,
    observer: &dyn RunObserver,
    messages: &mut Vec<String>,
) -> Infallible {
    let mut backoff = Backoff::new(FIRST_PAUSE, MAX_PAUSE);
    loop {
        tokio::time::sleep(backoff.next_pause()).await;
        let results = prober.try_tcp(needs.clone()).await;
        let open: BTreeSet<Need> = results.open.into_iter().collect();
        needs.retain(|need| !open.contains(need));
        let earlier = std::mem::replace(messages, describe(&results.blocked));
        for message in messages.iter().filter(|message| !earlier.contains(message)) {
            observer.on_event(RunEvent::Notice { message: format!("{message}; {REMEDY}") });
        }
    }
}

/// One message for each port of a host.
fn describe(blocked: &[Blocked]) -> Vec<String> {
    let mut sources = BTreeMap::<_, Vec<&str>>::new();
    for Blocked { need, cause } in blocked {
        sources.entry((&need.target, need.port, cause)).or_default().push(&need.source);
    }
    let message = |((target, port, cause), sources)| {
        format!("{} cannot connect to port {port} of {target}: {cause}", host_list(sources))
    };
    sources.into_iter().map(message).collect()
}
