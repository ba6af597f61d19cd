use crate::support::{Dns, eventually, framed, query, read_framed, receive, summary, web};
use hickory_proto::op::{Message, ResponseCode};
use hickory_proto::rr::RecordType::A;
use hickory_proto::rr::{RData, Record, rdata};
use mesoform_endpoints::Table;
use std::io::Write as _;
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::thread;

const BOTH: &str = "nameserver 127.0.0.2\nnameserver 127.0.0.3\n";

/// The sockets of two resolvers with the same port, and a server that uses `resolv_conf`.
fn set_up(resolv_conf: &str) -> (Dns, [UdpSocket; 2]) {
    let bind = |_| {
        let first = UdpSocket::bind("127.0.0.2:0").ok()?;
        let second = UdpSocket::bind(("127.0.0.3", first.local_addr().ok()?.port())).ok()?;
        Some([first, second])
    };
    let resolvers = (0..10).find_map(bind).unwrap();
    let port = resolvers[0].local_addr().unwrap().port();
    (Dns::start(Some(Table::from_iter([web(1)])), resolv_conf, Some(port)), resolvers)
}

fn next_query(resolver: &UdpSocket) -> (Message, SocketAddr) {
    let mut packet = [0; 512];
    let (size, sender) = resolver.recv_from(&mut packet).unwrap();
    (Message::from_vec(&packet[..size]).unwrap(), sender)
}

/// Answers the query with the address 192.0.2.LAST.
fn answer(query: Message, last: u8) -> Message {
    let data = RData::A(rdata::A::new(192, 0, 2, last));
    let record = Record::from_rdata(query.queries[0].name.clone(), 300, data);
    let mut response = query.into_response();
    response.add_answer(record);
    response
}

/// Lets the resolver send the results of `respond` for each query, until the test ends.
fn serve(resolver: UdpSocket, respond: impl Fn(Message) -> Vec<Message> + Send + 'static) {
    thread::spawn(move || {
        loop {
            let (query, sender) = next_query(&resolver);
            for response in respond(query) {
                resolver.send_to(&response.to_vec().unwrap(), sender).unwrap();
            }
        }
    });
}

#[test]
fn only_other_names_are_forwarded() {
    let (dns, [first, _second]) = set_up(BOTH);
    serve(first, |query| vec![answer(query, 1)]);
    let request = query("Www.Example", A);
    let response = dns.udp(&request);
    assert_eq!(summary(&response), "192.0.2.1");
    assert_eq!(response.metadata.id, request.metadata.id);
    assert_eq!(response.queries[0].name.to_ascii(), "Www.Example.");
    for name in ["short", "notmesos", "printer.local"] {
        assert_eq!(dns.ask(name, A), "192.0.2.1", "{name}");
    }
    assert_eq!(dns.ask("missing.mesos", A), "NXDomain");
}

#[test]
fn query_over_tcp_is_forwarded_over_tcp() {
    let listener = TcpListener::bind("127.0.0.2:0").unwrap();
    let dns = Dns::start(None, "nameserver 127.0.0.2", Some(listener.local_addr().unwrap().port()));
    thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        let response = answer(read_framed(&mut stream), 1);
        stream.write_all(&framed(&response)).unwrap();
    });
    assert_eq!(summary(&dns.tcp(&query("www.example", A))), "192.0.2.1");
}

#[test]
fn next_resolver_replaces_one_that_refuses() {
    let (dns, [first, second]) = set_up(BOTH);
    serve(first, |q| {
        vec![Message::error_msg(q.metadata.id, q.metadata.op_code, ResponseCode::Refused)]
    });
    serve(second, |query| vec![answer(query, 2)]);
    assert_eq!(dns.ask("www.example", A), "192.0.2.2");
}

#[test]
fn silent_resolver_delays_only_one_query() {
    let (dns, [first, second]) = set_up(BOTH);
    serve(second, |query| vec![answer(query, 2)]);
    assert_eq!(dns.ask("a.example", A), "192.0.2.2");
    assert_eq!(dns.ask("b.example", A), "192.0.2.2");
    next_query(&first);
    first.set_nonblocking(true).unwrap();
    assert!(first.recv(&mut [0; 512]).is_err());
}

#[test]
fn responses_to_other_queries_are_not_passed_on() {
    let (dns, [first, _second]) = set_up("nameserver 127.0.0.2");
    serve(first, |request| {
        let (mut other_id, mut response) = (answer(request.clone(), 66), answer(request, 1));
        other_id.metadata.id ^= 1;
        if response.queries[0].name.to_ascii() == "b.example." {
            response.queries = query("c.example", A).queries;
        }
        vec![other_id, response]
    });
    assert_eq!(dns.ask("a.example", A), "192.0.2.1");
    assert_eq!(dns.ask("b.example", A), "ServFail");
}

#[test]
fn changed_resolv_conf_takes_effect() {
    let (dns, [_first, second]) = set_up("");
    serve(second, |query| vec![answer(query, 2)]);
    assert_eq!(dns.ask("www.example", A), "ServFail");
    std::fs::write(&dns.resolv_conf, "nameserver 127.0.0.3").unwrap();
    eventually(|| dns.ask("www.example", A) == "192.0.2.2");
}

#[test]
fn server_does_not_ask_itself() {
    let dns = Dns::start(None, "nameserver 127.0.0.1", None);
    assert_eq!(dns.ask("www.example", A), "ServFail");
}

#[test]
fn loop_through_a_resolver_ends_after_one_round() {
    let (dns, [resolver, _second]) = set_up("nameserver 127.0.0.2");
    let (client, returned) = (dns.socket(), dns.socket());
    client.send(&query("www.example", A).to_vec().unwrap()).unwrap();
    returned.send(&next_query(&resolver).0.to_vec().unwrap()).unwrap();
    assert_eq!(dns.ask("web.marathon.mesos", A), "10.0.0.1");
    for socket in [client, returned] {
        assert_eq!(summary(&Message::from_vec(&receive(&socket)).unwrap()), "ServFail");
    }
    resolver.set_nonblocking(true).unwrap();
    assert!(resolver.recv(&mut [0; 512]).is_err());
}
