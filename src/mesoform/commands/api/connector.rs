//! Connections to the schedulers of a cluster.

use super::Stream;
use super::cluster::{Cluster, Scheduler};
use super::race::race;
use axum::body::Body;
use axum::http::{Request, Response, header};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use mesoform_cluster::RunError;
use mesoform_errors::cause;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// Time limit for a TCP connection, and again for its TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The delay before a direct connection to the next scheduler is tried.
const DIRECT_DELAY: Duration = Duration::from_millis(50);
/// The delay before SSH is tried. A firewall that drops packets costs only this time.
const FIRST_SSH_DELAY: Duration = Duration::from_millis(100);
/// The delay before another login, and before a route that has worked is given up. A login may ask
/// the operator a question.
const FALLBACK_DELAY: Duration = Duration::from_secs(1);
/// Servers close unused connections after 15 s at the earliest.
const MAX_IDLE: Duration = Duration::from_secs(10);
/// sshd allows ten commands for each connection (`MaxSessions`), and a tunnel may need one each.
const MAX_POOLED: usize = 4;

/// A way to a scheduler.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Route {
    /// The index in [`Cluster::schedulers`].
    scheduler: usize,
    uses_ssh: bool,
}

struct Connection {
    sender: SendRequest<Body>,
    route: Route,
}

#[derive(Default)]
struct State {
    /// The route to try first.
    preferred: Option<Route>,
    /// Connections with the time of their last response, whose body may still be read.
    pool: Vec<(Connection, Instant)>,
}

pub struct Connector {
    pub cluster: Cluster,
    state: Mutex<State>,
}

impl Connector {
    pub fn new(cluster: Cluster) -> Self {
        Self { cluster, state: Mutex::default() }
    }

    /// Sends a request once. The outer error means that no scheduler has received it, the inner one
    /// that its response is missing. After a failure, the next request goes to another scheduler.
    pub async fn send(
        &self,
        mut request: Request<Body>,
        limit: Duration,
    ) -> Result<Result<Response<Body>, String>, RunError> {
        request.headers_mut().remove(header::AUTHORIZATION);
        if let Some(authorization) = &self.cluster.access.authorization {
            request.headers_mut().insert(header::AUTHORIZATION, authorization.clone());
        }
        loop {
            let (mut connection, is_reused) = match self.idle_connection() {
                Some(connection) => (connection, true),
                None => (self.connect().await?, false),
            };
            let scheduler = &self.cluster.schedulers[connection.route.scheduler];
            request.headers_mut().insert(header::HOST, scheduler.authority.clone());
            let cause = match timeout(limit, connection.sender.try_send_request(request)).await {
                Ok(Ok(response)) => {
                    match super::is_temporary(response.status()) {
                        true => self.avoid(connection.route),
                        false => self.keep(connection),
                    }
                    return Ok(Ok(response.map(Body::new)));
                }
                Ok(Err(mut error)) => match error.take_message().filter(|_| is_reused) {
                    Some(unsent) => {
                        request = unsent;
                        continue;
                    }
                    None => cause(error.error()),
                },
                Err(_) => format!("timed out after {} s", limit.as_secs()),
            };
            self.avoid(connection.route);
            return Ok(Err(format!("the scheduler on {} did not answer: {cause}", scheduler.name)));
        }
    }

    /// Whether the route that has last worked goes through SSH.
    pub fn uses_ssh(&self) -> bool {
        self.state().preferred.is_some_and(|route| route.uses_ssh)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn idle_connection(&self) -> Option<Connection> {
        let pool = &mut self.state().pool;
        pool.retain(|(open, used)| !open.sender.is_closed() && used.elapsed() < MAX_IDLE);
        let index = pool.iter().rposition(|(open, _)| open.sender.is_ready())?;
        Some(pool.remove(index).0)
    }

    fn keep(&self, connection: Connection) {
        let pool = &mut self.state().pool;
        if pool.len() >= MAX_POOLED {
            pool.remove(0);
        }
        pool.push((connection, Instant::now()));
    }

    fn avoid(&self, failed: Route) {
        let mut state = self.state();
        state.pool.retain(|(open, _)| open.route.scheduler != failed.scheduler);
        let scheduler = (failed.scheduler + 1) % self.cluster.schedulers.len();
        state.preferred = Some(Route { scheduler, ..failed });
    }

    async fn connect(&self) -> Result<Connection, RunError> {
        let routes = self.routes().into_iter();
        let attempts: Vec<_> = routes.map(|(delay, route)| (delay, self.attempt(route))).collect();
        let connection = race(attempts).await.map_err(|causes| self.unreachable(causes))?;
        self.state().preferred = Some(connection.route);
        Ok(connection)
    }

    /// All routes with their delays: the preferred one, the direct ones, and those through SSH.
    fn routes(&self) -> Vec<(Duration, Route)> {
        let preferred = self.state().preferred;
        let schedulers = &self.cluster.schedulers;
        let direct = (0..schedulers.len()).map(|scheduler| Route { scheduler, uses_ssh: false });
        let tunneled = direct.clone().filter(|route| schedulers[route.scheduler].tunnel.is_some());
        let all = direct.chain(tunneled.map(|route| Route { uses_ssh: true, ..route }));
        let mut previous: Option<Route> = None;
        let with_delay = |route: Route| {
            let delay = match previous.replace(route) {
                Some(before) if before.uses_ssh || Some(before) == preferred => FALLBACK_DELAY,
                _ if route.uses_ssh => FIRST_SSH_DELAY,
                _ => DIRECT_DELAY,
            };
            (delay, route)
        };
        let others = all.filter(|route| Some(*route) != preferred);
        preferred.into_iter().chain(others).map(with_delay).collect()
    }

    async fn attempt(&self, route: Route) -> Result<Connection, String> {
        let scheduler = &self.cluster.schedulers[route.scheduler];
        let Scheduler { name, address, port, .. } = scheduler;
        let way = if route.uses_ssh { " through SSH" } else { "" };
        let failed = |cause: String| format!("{name}: port {port}{way}: {cause}");
        let stream = match scheduler.tunnel.as_ref().filter(|_| route.uses_ssh) {
            Some(tunnel) => {
                tunnel.connect(*port).await.map_err(|error| format!("{error} (SSH)"))?
            }
            None => connect_directly(address, *port).await.map_err(failed)?,
        };
        let stream = timeout(CONNECT_TIMEOUT, self.cluster.access.secure(stream, address)).await;
        let stream = stream.unwrap_or_else(|_| Err(no_answer())).map_err(failed)?;
        let handshake = http1::handshake(TokioIo::new(stream)).await;
        let (sender, connection) = handshake.map_err(|error| failed(cause(&error)))?;
        tokio::spawn(connection.with_upgrades());
        Ok(Connection { sender, route })
    }

    fn unreachable(&self, mut causes: Vec<String>) -> RunError {
        causes.sort();
        causes.dedup();
        let Cluster { name, remedy, .. } = &self.cluster;
        let causes = causes.join("\n  ");
        RunError::Unreachable(format!("no scheduler of {name} answers:\n  {causes}\n{remedy}"))
    }
}

async fn connect_directly(address: &str, port: u16) -> Result<Stream, String> {
    let connected = timeout(CONNECT_TIMEOUT, TcpStream::connect((address, port))).await;
    let stream = connected.map_err(|_| no_answer())?.map_err(|error| cause(&error))?;
    stream.set_nodelay(true).map_err(|error| cause(&error))?;
    Ok(Box::new(stream))
}

fn no_answer() -> String {
    format!("no answer within {} s", CONNECT_TIMEOUT.as_secs())
}
