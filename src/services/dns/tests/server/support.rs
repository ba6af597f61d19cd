use hickory_proto::op::{Edns, Message, Query};
use hickory_proto::rr::{Name, RecordType};
use mesoform_dns::{Resolvers, Server};
use mesoform_endpoints::{App, AppEntry, Health, Instance, InstancePort, Port, Table};
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream, UdpSocket};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tempfile::NamedTempFile;
use tokio::runtime::Runtime;
use tokio::sync::watch;

pub const TIMEOUT: Duration = Duration::from_secs(30);

/// A running server.
pub struct Dns {
    pub address: SocketAddr,
    pub resolv_conf: NamedTempFile,
    tables: watch::Sender<Option<Arc<Table>>>,
    _runtime: Runtime,
}

impl Dns {
    /// A server without resolvers.
    pub fn with_apps(apps: impl IntoIterator<Item = AppEntry>) -> Self {
        Self::start(Some(apps.into_iter().collect()), "", None)
    }

    /// The resolvers in `resolv_conf` have the port `resolver_port`, or else that of the server itself.
    pub fn start(table: Option<Table>, resolv_conf: &str, resolver_port: Option<u16>) -> Self {
        let runtime = Runtime::new().unwrap();
        // The port that is free for UDP may be in use for TCP.
        let bind = |_| runtime.block_on(async { Server::bind(([127, 0, 0, 1], 0).into()) }).ok();
        let server = (0..10).find_map(bind).unwrap();
        let address = server.address();
        let file = NamedTempFile::new().unwrap();
        std::fs::write(&file, resolv_conf).unwrap();
        let resolvers = Resolvers::in_file(file.path().into());
        let resolvers = resolvers.with_port(resolver_port.unwrap_or(address.port()));
        let (tables, receiver) = watch::channel(table.map(Arc::new));
        runtime.spawn(server.serve("weave.local", resolvers, receiver));
        Self { address, resolv_conf: file, tables, _runtime: runtime }
    }

    /// Returns when the server answers from the new table.
    pub fn replace_apps(&self, apps: impl IntoIterator<Item = AppEntry>) {
        let before = self.ask("mesos", RecordType::SOA);
        self.tables.send_replace(Some(Arc::new(apps.into_iter().collect())));
        eventually(|| self.ask("mesos", RecordType::SOA) != before);
    }

    /// The sorted answers over UDP, or the error code.
    pub fn ask(&self, name: &str, kind: RecordType) -> String {
        summary(&self.udp(&with_edns(query(name, kind), 4096)))
    }

    pub fn udp(&self, query: &Message) -> Message {
        Message::from_vec(&self.exchange(&query.to_vec().unwrap())).unwrap()
    }

    pub fn exchange(&self, packet: &[u8]) -> Vec<u8> {
        let socket = self.socket();
        socket.send(packet).unwrap();
        receive(&socket)
    }

    pub fn socket(&self) -> UdpSocket {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        socket.connect(self.address).unwrap();
        socket
    }

    pub fn tcp(&self, query: &Message) -> Message {
        let mut stream = self.connect();
        stream.write_all(&framed(query)).unwrap();
        read_framed(&mut stream)
    }

    pub fn connect(&self) -> TcpStream {
        let stream = TcpStream::connect(self.address).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        stream
    }
}

pub fn receive(socket: &UdpSocket) -> Vec<u8> {
    let mut packet = vec![0; 65536];
    let size = socket.recv(&mut packet).unwrap();
    packet.truncate(size);
    packet
}

pub fn framed(message: &Message) -> Vec<u8> {
    let bytes = message.to_vec().unwrap();
    [&u16::try_from(bytes.len()).unwrap().to_be_bytes()[..], &bytes].concat()
}

pub fn read_framed(stream: &mut TcpStream) -> Message {
    let mut size = [0; 2];
    stream.read_exact(&mut size).unwrap();
    let mut bytes = vec![0; u16::from_be_bytes(size).into()];
    stream.read_exact(&mut bytes).unwrap();
    Message::from_vec(&bytes).unwrap()
}

pub fn query(name: &str, kind: RecordType) -> Message {
    let mut message = Message::query();
    message.metadata.recursion_desired = true;
    message.add_query(Query::query(Name::from_ascii(format!("{name}.")).unwrap(), kind));
    message
}

pub fn with_edns(mut query: Message, size: u16) -> Message {
    let mut edns = Edns::new();
    edns.set_max_payload(size);
    query.set_edns(edns);
    query
}

/// The sorted answers; without any, the response code.
pub fn summary(response: &Message) -> String {
    let mut answers: Vec<String> = response.answers.iter().map(|a| a.data.to_string()).collect();
    answers.sort();
    match answers.is_empty() {
        true => format!("{:?}", response.metadata.response_code),
        false => answers.join(", "),
    }
}

#[track_caller]
pub fn eventually(mut condition: impl FnMut() -> bool) {
    let start = Instant::now();
    while !condition() {
        assert!(start.elapsed() < TIMEOUT, "timed out");
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// An app with the port `http`.
pub fn app(id: &str) -> App {
    let port = Port { name: Some("http".into()), container_port: Some(80), ..Port::default() };
    App { id: id.into(), ports: vec![port], ..App::default() }
}

/// A healthy container on the engine's bridge, at 10.0.0.NUMBER:31000+NUMBER.
pub fn instance(number: u16) -> Instance {
    let [high, low] = number.to_be_bytes();
    Instance {
        task_id: format!("task.{number}").into(),
        agent_id: format!("cluster-S{number}"),
        host: format!("h{number}"),
        address: [10, 0, high, low].into(),
        container_address: Some([172, 17, 0, 2].into()),
        is_on_overlay: false,
        ports: vec![InstancePort { host: Some(31000 + number), container: Some(80) }],
        health: Health::Healthy,
        index: None,
        is_draining: false,
        is_canary: false,
        names: Vec::new(),
    }
}

pub fn web(instances: u16) -> AppEntry {
    AppEntry::new(app("/web"), (1..=instances).map(instance))
}
