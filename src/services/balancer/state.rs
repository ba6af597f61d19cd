use crate::Limits;
use crate::access_log::AccessLog;
use crate::certificates::Certificates;
use crate::health::Health;
use crate::metrics::Totals;
use crate::routing::Router;
use arc_swap::ArcSwapOption;
use http::StatusCode;
use ipnet::IpNet;
use mesoform_api::monitoring::{Kind, Problem};
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::Notify;

/// How long an ACME challenge is answered.
const CHALLENGE_LIFETIME: Duration = Duration::from_secs(600);

/// What all threads of a balancer share.
#[derive(Debug, Default)]
pub(crate) struct State {
    pub limits: Limits,
    pub https_port: Option<u16>,
    pub trusted_proxies: Vec<IpNet>,
    pub proxy_protocol: bool,
    /// `None` until the first table arrives.
    pub router: ArcSwapOption<Router>,
    pub certificates: Arc<Certificates>,
    pub challenges: Challenges,
    pub totals: Totals,
    pub access_log: AccessLog,
    pub health: Health,
    /// The problems of tasks that run beside the proxy, by their subject.
    pub problems: Mutex<BTreeMap<String, Problem>>,
    pub stopping: AtomicBool,
    /// The scheduler must hear of such a request at once.
    pub request_is_held: Notify,
}

impl State {
    pub fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Relaxed)
    }

    pub fn set_problem(&self, problem: Problem) {
        lock(&self.problems).insert(problem.subject.clone(), problem);
    }

    pub fn end_problem(&self, subject: &str) {
        lock(&self.problems).remove(subject);
    }

    /// The answer of the health route.
    pub async fn check_health(&self) -> (StatusCode, String) {
        match self.health.check(self.router.load_full().as_deref()).await {
            Ok(()) => (StatusCode::OK, "ok\n".to_owned()),
            Err(cause) => (StatusCode::SERVICE_UNAVAILABLE, format!("{cause}\n")),
        }
    }

    pub fn trusts(&self, address: IpAddr) -> bool {
        self.trusted_proxies.iter().any(|network| network.contains(&address))
    }
}

/// The answers to the open HTTP challenges of the ACME server, by token.
#[derive(Debug, Default)]
pub(crate) struct Challenges(Mutex<HashMap<String, (String, Instant)>>);

impl Challenges {
    pub fn insert(&self, token: String, answer: String) {
        let mut challenges = lock(&self.0);
        challenges.retain(|_, (_, added)| added.elapsed() < CHALLENGE_LIFETIME);
        challenges.insert(token, (answer, Instant::now()));
    }

    pub fn answer(&self, token: &str) -> Option<String> {
        lock(&self.0).get(token).map(|(answer, _)| answer.clone())
    }
}

/// A problem of this balancer.
pub(crate) fn problem(subject: &str, cause: impl AsRef<str>, cure: impl AsRef<str>) -> Problem {
    Problem::new(Kind::BalancerReport, subject, cause, cure)
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
