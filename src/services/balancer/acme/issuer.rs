use super::Store;
use super::order::{Orderer, is_problem};
use super::peers::Peers;
use crate::BalancerError;
use crate::state::State;
use instant_acme::Error;
use jiff::Timestamp;
use mesoform_identity::Identity;
use mesoform_settings::{AcmeSettings, BalancerSettings};
use mesoform_tlscert::ServerCertificate;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// How long a balancer leaves an order to an earlier one, which may be unable to reach the server.
const PEER_TIME: Duration = Duration::from_secs(600);
/// The first pause after the server has refused an order. It doubles with each failure, which stays
/// within Let's Encrypt's five failed validations an hour.
const REFUSAL_PAUSE: Duration = Duration::from_secs(150);
/// The first pause after the server could not be reached.
const NETWORK_PAUSE: Duration = Duration::from_secs(2);
const MAX_PAUSE: Duration = Duration::from_secs(6 * 3600);

/// Keeps a valid certificate for each host name that has none from the operator.
pub(crate) struct Issuer {
    state: Arc<State>,
    settings: AcmeSettings,
    store: Store,
    peers: Peers,
    needs: BTreeMap<String, Need>,
}

/// The state of a host name whose certificate is missing or due.
struct Need {
    since: Instant,
    next_order: Instant,
    pause: Duration,
}

impl Issuer {
    /// `None` if ACME is off.
    pub fn new(
        state: Arc<State>,
        settings: &BalancerSettings,
        identity: &Identity,
    ) -> Result<Option<Self>, BalancerError> {
        let Some((acme, store)) = settings.acme.clone().zip(Store::of(settings)) else {
            return Ok(None);
        };
        let peers = Peers::new(settings, &store, identity)?;
        Ok(Some(Self { state, settings: acme, store, peers, needs: BTreeMap::new() }))
    }

    pub async fn run(mut self) {
        loop {
            let due = self.due_hosts();
            self.needs.retain(|host, _| {
                if !due.contains(host) {
                    self.state.set_warning(&subject(host), None);
                }
                due.contains(host)
            });
            for host in due {
                self.obtain(&host).await;
            }
            sleep(self.state.limits.tick).await;
        }
    }

    fn due_hosts(&self) -> BTreeSet<String> {
        let router = self.state.router.load();
        let hosts = router.iter().flat_map(|router| router.host_names());
        hosts
            .filter(|host| can_be_validated(host) && self.is_due(host))
            .map(str::to_owned)
            .collect()
    }

    /// A certificate is renewed after two thirds of its lifetime.
    fn is_due(&self, host: &str) -> bool {
        let certificates = &self.state.certificates;
        let is_fresh = |certificate: Arc<ServerCertificate>| {
            let lifetime = certificate.not_after.duration_since(certificate.not_before);
            certificate.not_after.duration_since(Timestamp::now()) > lifetime / 3
        };
        certificates.of_operator(host).is_none() && !certificates.issued(host).is_some_and(is_fresh)
    }

    async fn obtain(&mut self, host: &str) {
        let answers = self.peers.ask_for(host).await;
        let own_expiry = self.state.certificates.issued(host).map(|own| own.not_after);
        if let Some(newer) = answers.newest.filter(|found| Some(found.not_after) > own_expiry) {
            return self.install(host, newer);
        }
        let now = Instant::now();
        let new = Need { since: now, next_order: now, pause: Duration::ZERO };
        let need = self.needs.entry(host.to_owned()).or_insert(new);
        if now < need.next_order || (answers.has_earlier_peer && now < need.since + PEER_TIME) {
            return;
        }
        let Self { settings, store, peers, state, .. } = &*self;
        let orderer = Orderer { settings, store, peers, challenges: &state.challenges };
        let failure = orderer.order(host).await.map(|issued| self.install(host, issued)).err();
        if let Some(error) = &failure {
            let warning = format!(
                "there is no new certificate for {host} from {}: {}; the name must lead to port 80 of the balancers",
                settings.directory,
                error.to_string().replace(char::is_control, " "),
            );
            state.set_warning(&subject(host), Some(warning));
        }
        // Also after a success: with a wrong clock, even a new certificate is due.
        if let Some(need) = self.needs.get_mut(host) {
            need.pause = next_pause(need.pause, failure.as_ref());
            need.next_order = Instant::now() + need.pause;
        }
    }

    fn install(&self, host: &str, certificate: ServerCertificate) {
        tracing::info!("the new certificate for {host} is valid until {}", certificate.not_after);
        if let Err(error) = self.store.save(host, &certificate) {
            tracing::warn!(
                "cannot store the certificate for {host}, which a restart loses: {error}"
            );
        }
        self.state.certificates.add_issued([certificate]);
    }
}

fn subject(host: &str) -> String {
    format!("certificate {host}")
}

/// The HTTP challenge works only for names with a domain, and not for wildcards.
fn can_be_validated(host: &str) -> bool {
    host.contains('.') && !host.starts_with('*') && host.parse::<IpAddr>().is_err()
}

fn next_pause(last: Duration, failure: Option<&Error>) -> Duration {
    let (shortest, longest) = match failure {
        Some(Error::Other(_)) => (NETWORK_PAUSE, 4 * REFUSAL_PAUSE),
        Some(error)
            if is_problem(error, "badNonce") || is_problem(error, "accountDoesNotExist") =>
        {
            (NETWORK_PAUSE, MAX_PAUSE)
        }
        _ => (REFUSAL_PAUSE, MAX_PAUSE),
    };
    (2 * last).clamp(shortest, longest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refused_orders_stay_below_five_an_hour() {
        let refusal = Error::Str("the order is invalid");
        let pauses = std::iter::successors(Some(Duration::ZERO), |last| {
            Some(next_pause(*last, Some(&refusal)))
        });
        let pauses: Vec<_> = pauses.take(100).collect();
        assert!(pauses[..6].iter().sum::<Duration>() > Duration::from_secs(3600));
        assert_eq!(pauses[99], MAX_PAUSE);
    }
}
