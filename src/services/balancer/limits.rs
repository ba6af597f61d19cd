use mesoform_http::ConnectionBudget;
use std::time::Duration;

/// Limit for the connections of clients, which need about 20 KiB each.
const MAX_CONNECTIONS: usize = 50_000;
const MAX_THREADS: usize = 16;

/// The limits and time-outs of a balancer. `docs/reference/balancer-requests.md` lists the defaults.
#[derive(Debug, Clone)]
pub struct Limits {
    pub threads: usize,
    pub connections: usize,
    /// The further streams of an HTTP/2 connection count, too.
    pub connections_per_client: usize,
    /// Bytes in the request line and the headers.
    pub head_size: u32,
    /// Bytes in a request's body, unless a label of the app sets another limit.
    pub body_size: u64,
    /// For the TLS handshake and the head of a connection's first request.
    pub first_request: Duration,
    /// From the end of a response to the complete head of the next request.
    pub keep_alive: Duration,
    /// Replaces `keep_alive` while the balancer stops.
    pub last_keep_alive: Duration,
    /// The longest pause in a request's body.
    pub body_pause: Duration,
    /// The longest pause in a request whose client has closed its side of the connection. Such a
    /// client has usually left, but a few, like `nc`, still read.
    pub half_closed: Duration,
    /// For one attempt to connect to an instance.
    pub connect: Duration,
    /// How long an instance has to accept or refuse a body that waits for `100 Continue`.
    pub continuation: Duration,
    /// For the head of a response and each pause in its body, unless a label sets another limit.
    pub response: Duration,
    /// The longest pause in a WebSocket, a gRPC call or a TCP connection.
    pub stream_pause: Duration,
    /// How long a request waits for a new instance that does not listen yet, or for a silent one
    /// whose listen queue may be full.
    pub instance_start: Duration,
    /// The number of requests that may wait for one app that starts from zero instances.
    pub held_requests: u64,
    /// How long a port that was in use must be free. Its owner may only be restarting.
    pub port_free: Duration,
    /// The interval at which the time-outs of a connection, busy ports and files are checked.
    pub tick: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        let [descriptors] = ConnectionBudget::of_this_process().divide([2 * MAX_CONNECTIONS]);
        // Each client needs a second descriptor for the connection to an instance.
        let connections = descriptors / 2;
        Self {
            threads: std::thread::available_parallelism().map_or(1, usize::from).min(MAX_THREADS),
            connections,
            connections_per_client: connections / 4,
            head_size: 32 << 10,
            body_size: 100 << 20,
            first_request: Duration::from_secs(10),
            keep_alive: Duration::from_secs(60),
            last_keep_alive: Duration::from_secs(2),
            body_pause: Duration::from_secs(30),
            half_closed: Duration::from_secs(3),
            connect: Duration::from_secs(2),
            continuation: Duration::from_millis(500),
            response: Duration::from_secs(60),
            stream_pause: Duration::from_secs(3600),
            instance_start: Duration::from_secs(10),
            held_requests: 1000,
            port_free: Duration::from_secs(5),
            tick: Duration::from_secs(1),
        }
    }
}
