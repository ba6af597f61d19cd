use super::context::Simulation;
use super::power_switch::PowerSwitch;
use crate::peer::NotConnected;
use bytes::Bytes;
use http_body_util::{BodyExt, Collected, Full};
use mesoform_checks::{GrpcChannel, grpc_channel};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::sleep;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::{Service, StdError, http};
use tonic::service::Routes;
use tower::service_fn;

type Request = http::Request<Body>;
type Response = http::Response<Body>;

/// Time after which a lost message fails its call.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(4);

/// The simulated network.
#[derive(Default)]
pub struct Network {
    ports: Mutex<BTreeMap<String, Port>>,
    message_faults: Mutex<MessageFaults>,
    /// Pairs of voters between which no messages arrive: (from, to).
    blocked: Mutex<BTreeSet<(usize, usize)>>,
}

/// A voter's server at an address.
#[derive(Clone)]
pub struct Port {
    pub voter: usize,
    pub power: PowerSwitch,
    pub routes: Routes,
}

/// The probability of each fault per message, in percent.
#[derive(Debug, Clone, Copy, Default)]
pub struct MessageFaults {
    pub lost: u64,
    pub twice: u64,
    pub late: u64,
}

impl Network {
    pub fn listen(&self, address: String, port: Port) {
        self.ports.lock().unwrap().insert(address, port);
    }

    /// Closes all ports of a voter.
    pub fn close_ports(&self, voter: usize) {
        self.ports.lock().unwrap().retain(|_, port| port.voter != voter);
    }

    /// The server at an address, if its voter has power.
    pub fn port(&self, address: &str) -> Option<Port> {
        self.ports.lock().unwrap().get(address).filter(|port| !port.power.is_off()).cloned()
    }

    pub fn set_message_faults(&self, message_faults: MessageFaults) {
        *self.message_faults.lock().unwrap() = message_faults;
    }

    /// Loses all messages from one voter to another, but not in the other direction.
    pub fn block(&self, from: usize, to: usize) {
        self.blocked.lock().unwrap().insert((from, to));
    }

    pub fn unblock_all(&self) {
        self.blocked.lock().unwrap().clear();
    }

    /// The delay of a message, and whether it is delivered twice. Returns `None` if the message is
    /// lost.
    fn delivery(
        &self,
        simulation: &Simulation,
        from: usize,
        to: usize,
    ) -> Option<(Duration, bool)> {
        let message_faults = *self.message_faults.lock().unwrap();
        let is_blocked = self.blocked.lock().unwrap().contains(&(from, to));
        let lost = simulation.percent(message_faults.lost);
        let delay = match simulation.percent(message_faults.late) {
            true => simulation.millis(20, 600),
            false => simulation.millis(1, 6),
        };
        let twice = simulation.percent(message_faults.twice);
        (!is_blocked && !lost).then_some((delay, twice))
    }
}

/// Opens a voter's connections to the other voters. Its calls hang once the voter's power is off.
#[derive(Clone)]
pub struct Dialler {
    simulation: Arc<Simulation>,
    from: usize,
    power: PowerSwitch,
}

impl Dialler {
    pub fn new(simulation: Arc<Simulation>, from: usize, power: PowerSwitch) -> Self {
        Self { simulation, from, power }
    }

    pub fn to(&self, address: &str) -> GrpcChannel {
        let (dialler, address) = (self.clone(), address.to_owned());
        grpc_channel(service_fn(move |request| {
            let (dialler, address) = (dialler.clone(), address.clone());
            async move { dialler.send(&address, request).await }
        }))
    }

    async fn send(&self, address: &str, request: Request) -> Result<Response, StdError> {
        let Some(port) = self.simulation.network.port(address) else {
            sleep(Duration::from_millis(1)).await;
            return Err(connection_refused().into());
        };
        let (parts, body) = request.into_parts();
        let body = body.collect().await?.to_bytes();
        let twice = self.transmit(self.from, port.voter).await?;
        // Raft tolerates messages that arrive twice. Forwarded commands are not duplicated: they
        // would be applied twice, and a real TCP connection never delivers a message twice.
        if twice && !parts.uri.path().ends_with("/Forward") {
            let (dialler, again) = (self.clone(), message(&parts, &body));
            let port = port.clone();
            tokio::spawn(async move {
                sleep(dialler.simulation.millis(1, 400)).await;
                deliver(port, again).await
            });
        }
        // Deliver in a separate task, so that the receiver handles the message even if the sender
        // cancels the call.
        let answer = tokio::spawn(deliver(port.clone(), message(&parts, &body))).await??;
        self.transmit(port.voter, self.from).await?;
        Ok(answer.map(Body::new))
    }

    /// Waits until a message has arrived. Returns whether it arrives twice.
    async fn transmit(&self, from: usize, to: usize) -> Result<bool, io::Error> {
        let delivery = self.simulation.network.delivery(&self.simulation, from, to);
        sleep(delivery.map_or(CONNECTION_TIMEOUT, |(delay, _)| delay)).await;
        if self.power.is_off() {
            // The calling voter has lost its power, so its call never returns.
            std::future::pending::<()>().await;
        }
        delivery.map(|(_, twice)| twice).ok_or_else(connection_lost)
    }
}

/// The error that a real channel returns if the connection is refused.
fn connection_refused() -> Status {
    let mut status = Status::unavailable("connection refused");
    status.set_source(Arc::new(NotConnected::new("connection refused")));
    status
}

fn connection_lost() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionReset, "the connection is lost")
}

fn message(parts: &http::request::Parts, body: &Bytes) -> Request {
    let mut request = http::Request::new(Body::new(Full::new(body.clone())));
    *request.method_mut() = parts.method.clone();
    *request.uri_mut() = parts.uri.clone();
    *request.headers_mut() = parts.headers.clone();
    request
}

async fn deliver(
    mut port: Port,
    request: Request,
) -> Result<http::Response<Collected<Bytes>>, StdError> {
    let work = async {
        let (parts, body) = port.routes.call(request).await?.into_parts();
        Ok::<_, StdError>(http::Response::from_parts(parts, body.collect().await?))
    };
    tokio::select! {
        biased;
        () = port.power.wait_until_off() => Err(connection_lost().into()),
        answer = work => answer,
    }
}
