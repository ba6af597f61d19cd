use super::Store;
use super::need::{Need, Outcome};
use super::order::{Failure, Orderer, is_problem};
use super::peers::Peers;
use super::renewal::{self, Renewals};
use crate::BalancerError;
use crate::certificates::issue_order;
use crate::state::{State, lock};
use futures::future::join_all;
use instant_acme::Error;
use jiff::Timestamp;
use mesoform_endpoints::routes::can_get_certificate;
use mesoform_identity::Identity;
use mesoform_settings::{AcmeSettings, BalancerSettings};
use mesoform_tlscert::ServerCertificate;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

/// How long a balancer leaves an order to an earlier one, which may be unable to reach the server.
const PEER_TIME: Duration = Duration::from_secs(600);
/// The smallest limit in the profiles of Let's Encrypt.
const MAX_NAMES: usize = 25;
/// How long a server must keep a connection open. Docker's proxy closes it if the container does not listen.
const PROBE_TIME: Duration = Duration::from_millis(200);
const PROBED_INSTANCES: usize = 3;

/// Keeps a valid certificate for each host name that serves, and has none from the operator.
pub(crate) struct Issuer {
    state: Arc<State>,
    settings: AcmeSettings,
    store: Store,
    peers: Peers,
    needs: BTreeMap<String, Need>,
    renewals: Renewals,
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
        Ok(Some(Self {
            state,
            settings: acme,
            store,
            peers,
            needs: BTreeMap::new(),
            renewals: Renewals::default(),
        }))
    }

    pub async fn run(mut self) {
        loop {
            let hosts = hosts(&self.state);
            self.update_needs(&hosts).await;
            let ready = self.ask_peers().await;
            for hosts in self.orders(ready) {
                self.order(&hosts).await;
            }
            let in_use: Vec<_> =
                hosts.iter().filter_map(|host| self.state.certificates.issued(host)).collect();
            self.renewals.update(&in_use, &self.settings).await;
            sleep(self.state.limits.tick).await;
        }
    }

    async fn update_needs(&mut self, hosts: &[String]) {
        let (state, now) = (&self.state, Instant::now());
        let is_due = |host: &&String| {
            state.certificates.issued(host).is_none_or(|it| self.renewals.is_due(&it))
        };
        let mut old = std::mem::take(&mut self.needs);
        let need = |host: &String| (host.clone(), old.remove(host).unwrap_or(Need::new(now)));
        self.needs = hosts.iter().filter(is_due).map(need).collect();
        old.keys().for_each(|host| state.end_problem(&subject(host)));
        let unproven = self.needs.iter_mut().filter(|(_, need)| need.since.is_none());
        join_all(
            unproven
                .map(async |(host, need)| need.since = serves(state, host).await.then_some(now)),
        )
        .await;
    }

    /// Takes the certificates that other balancers have. Returns the names that this one may order.
    async fn ask_peers(&self) -> Vec<String> {
        let mut ready = Vec::new();
        for (host, since) in self.needs.iter().filter_map(|(host, need)| Some((host, need.since?)))
        {
            let answers = self.peers.ask_for(host).await;
            let own = self.state.certificates.issued(host).map(|own| issue_order(&own));
            match answers.newest.filter(|found| Some(issue_order(found)) > own) {
                Some(newer) => self.install(std::slice::from_ref(host), newer),
                None if answers.has_earlier_peer && since.elapsed() < PEER_TIME => {}
                None => ready.push(host.clone()),
            }
        }
        ready
    }

    /// CAs limit the certificates for a domain, and not their names. So the new names of a domain
    /// share an order, and a certificate is renewed as a whole.
    fn orders(&self, ready: Vec<String>) -> Vec<Vec<String>> {
        let (mut groups, now) = (BTreeMap::<_, Vec<(&Need, String)>>::new(), Instant::now());
        for host in ready {
            let Some(need) = self.needs.get(&host) else { continue };
            let key = match self.state.certificates.issued(&host) {
                _ if need.is_alone => (1, host.clone().into_bytes()),
                Some(certificate) => (2, renewal::der(&certificate).to_vec()),
                None => (0, host.rsplit('.').take(2).collect::<Vec<_>>().join(".").into_bytes()),
            };
            if need.next_order <= now || need.awaits_limit_until(now) {
                groups.entry(key).or_default().push((need, host));
            }
        }
        let due = groups
            .into_values()
            .filter(|group| group.iter().any(|(need, _)| need.next_order <= now));
        let names = due.map(|group| group.into_iter().map(|(_, host)| host).collect::<Vec<_>>());
        names
            .flat_map(|names| names.chunks(MAX_NAMES).map(<[String]>::to_vec).collect::<Vec<_>>())
            .collect()
    }

    async fn order(&mut self, hosts: &[String]) {
        let Self { settings, store, peers, state, .. } = &*self;
        // The server refuses to replace the certificate of another balancer's account.
        let untried = hosts
            .first()
            .filter(|host| self.needs.get(*host).is_some_and(|need| need.last.is_none()));
        let replaces =
            untried.and_then(|host| self.renewals.identifier(&*state.certificates.issued(host)?));
        let (orderer, is_replacement) =
            (Orderer { settings, store, peers, challenges: &state.challenges }, replaces.is_some());
        match orderer.order(hosts, replaces).await {
            Ok(certificate) => {
                self.install(hosts, certificate);
                hosts.iter().for_each(|host| self.record(host, Outcome::Issued, None));
            }
            Err(Failure { outcome: Outcome::Refused, invalid, .. })
                if is_replacement && invalid.is_empty() =>
            {
                hosts.iter().for_each(|host| self.record(host, Outcome::Transient, None));
            }
            Err(Failure { error, outcome, invalid }) => {
                for host in hosts {
                    match (invalid.get(host), self.needs.get_mut(host)) {
                        (Some(error), _) => self.record(host, Outcome::Refused, Some(error)),
                        // The next round orders the other names again.
                        (None, _) if hosts.iter().any(|other| invalid.contains_key(other)) => {}
                        (None, Some(need)) if outcome == Outcome::Refused && hosts.len() > 1 => {
                            need.is_alone = true
                        }
                        (None, _) => self.record(host, outcome, Some(&error)),
                    }
                }
            }
        }
    }

    fn record(&mut self, host: &str, outcome: Outcome, error: Option<&Error>) {
        let Some(need) = self.needs.get_mut(host) else { return };
        let now = Instant::now();
        need.record(outcome, now);
        let Some(error) = error else { return };
        let remedy = match outcome {
            Outcome::RateLimited(_) => {
                let next = Timestamp::now()
                    .saturating_add(need.next_order - now)
                    .unwrap_or(Timestamp::MAX);
                format!(
                    "the CA's rate limit is reached, and the next order is at {next:.0}; a wildcard in \
                     mesoform_balancer_certificates, or a domain of your own, avoids that"
                )
            }
            Outcome::Unreachable => "the balancers must be able to reach the CA".to_owned(),
            _ if is_problem(error, "externalAccountRequired") => {
                "set mesoform_acme_eab_key_id and mesoform_acme_eab_key_file".to_owned()
            }
            _ => "each address of the domain, also for IPv6, must lead to port 80 of the balancers"
                .to_owned(),
        };
        let (directory, cause) =
            (&self.settings.directory, error.to_string().replace(char::is_control, " "));
        let cause = format!("there is no new certificate for {host} from {directory}: {cause}");
        self.state.set_problem(crate::state::problem(&subject(host), cause, remedy));
    }

    fn install(&self, hosts: &[String], certificate: ServerCertificate) {
        tracing::info!(
            "the new certificate for {} is valid until {}",
            hosts.join(", "),
            certificate.not_after
        );
        for host in hosts {
            if let Err(error) = self.store.save(host, &certificate) {
                tracing::warn!(
                    "cannot store the certificate for {host}, which a restart loses: {error}"
                );
            }
        }
        self.state.certificates.add_issued([certificate]);
    }
}

/// The names that depend on the ACME server.
pub(crate) fn hosts(state: &State) -> Vec<String> {
    let router = state.router.load();
    let hosts = router.iter().flat_map(|router| router.host_names());
    let depends =
        |host: &&str| can_get_certificate(host) && state.certificates.of_operator(host).is_none();
    hosts.filter(depends).map(str::to_owned).collect()
}

/// Why the last order for `host` has failed.
pub(crate) fn order_error(state: &State, host: &str) -> Option<String> {
    let problems = lock(&state.problems);
    problems.get(&subject(host)).map(|problem| format!("{}; {}", problem.cause, problem.cure))
}

fn subject(host: &str) -> String {
    format!("certificate {host}")
}

/// Whether the name has had a certificate, or an instance behind it listens, or requests start one.
/// With a domain, workers have names, too.
async fn serves(state: &State, host: &str) -> bool {
    let Some(router) = state.router.load_full() else { return false };
    if state.certificates.issued(host).is_some()
        || router.backends_of(host).any(|it| it.options.hold.is_some())
    {
        return true;
    }
    let instances = router
        .backends_of(host)
        .flat_map(|it| it.pool.addresses().into_iter().take(PROBED_INSTANCES));
    let probes: Vec<_> = instances.map(|address| listens(address, state.limits.connect)).collect();
    join_all(probes).await.contains(&true)
}

async fn listens(address: SocketAddr, limit: Duration) -> bool {
    let Ok(Ok(stream)) = timeout(limit, TcpStream::connect(address)).await else { return false };
    !matches!(timeout(PROBE_TIME, stream.peek(&mut [0])).await, Ok(Ok(0) | Err(_)))
}
