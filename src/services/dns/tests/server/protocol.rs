use crate::support::{Dns, framed, query, read_framed, summary, web, with_edns};
use hickory_proto::op::{Message, OpCode, ResponseCode};
use hickory_proto::rr::RecordType::{A, AAAA, AXFR, NS, SOA, SRV};
use hickory_proto::rr::{DNSClass, Name};
use mesoform_dns::Server;
use std::collections::BTreeSet;
use std::io::Write as _;
use std::net::{TcpListener, UdpSocket};

#[test]
fn each_instance_is_first_in_some_answer() {
    let dns = Dns::with_apps([web(4)]);
    for (name, kind) in [("web.marathon.mesos", A), ("_web._tcp.marathon.mesos", SRV)] {
        let first = |_| dns.udp(&query(name, kind)).answers[0].data.to_string();
        assert_eq!((0..200).map(first).collect::<BTreeSet<_>>().len(), 4);
    }
}

#[test]
fn response_keeps_the_case_of_the_question() {
    let response = Dns::with_apps([web(1)]).udp(&query("WeB.MaraThon.MESOS", A));
    assert!(response.metadata.authoritative);
    assert_eq!(response.queries[0].name.to_ascii(), "WeB.MaraThon.MESOS.");
    assert_eq!(response.answers[0].name.to_ascii(), "WeB.MaraThon.MESOS.");
}

#[test]
fn dot_inside_a_label_is_no_separator() {
    let mut request = query("mesos", A);
    request.queries[0].name = Name::from_labels([&b"web.marathon"[..], b"mesos"]).unwrap();
    assert_eq!(summary(&Dns::with_apps([web(1)]).udp(&request)), "NXDomain");
}

#[test]
fn negative_answers_have_the_soa_of_their_zone() {
    let dns = Dns::with_apps([web(1)]);
    for (name, kind, code, zone) in [
        ("no.weave.local", A, ResponseCode::NXDomain, "weave.local."),
        ("_no._tcp.marathon.mesos", SRV, ResponseCode::NXDomain, "mesos."),
        ("web.service.consul", AAAA, ResponseCode::NoError, "consul."),
        ("_tcp.marathon.mesos", A, ResponseCode::NoError, "mesos."),
        ("weave.local", A, ResponseCode::NoError, "weave.local."),
    ] {
        let response = dns.udp(&query(name, kind));
        assert_eq!((response.metadata.response_code, response.answers.len()), (code, 0), "{name}");
        let soa = &response.authorities[0];
        assert_eq!((soa.record_type(), soa.name.to_ascii().as_str()), (SOA, zone), "{name}");
    }
    assert_eq!(dns.ask("consul", NS), "ns1.mesos.");
}

#[test]
fn large_answers_are_truncated_only_over_udp() {
    let dns = Dns::with_apps([web(300)]);
    let request = query("web.marathon.mesos", A);
    for (request, limit) in [(request.clone(), 512), (with_edns(request.clone(), 1232), 1232)] {
        let packet = dns.exchange(&request.to_vec().unwrap());
        assert!((limit - 15..=limit).contains(&packet.len()), "{}", packet.len());
        let response = Message::from_vec(&packet).unwrap();
        assert!(response.metadata.truncation);
        assert_eq!(response.edns.is_some(), request.edns.is_some());
    }
    for response in [dns.udp(&with_edns(request.clone(), 8192)), dns.tcp(&request)] {
        assert_eq!((response.metadata.truncation, response.answers.len()), (false, 300));
    }
}

#[test]
fn addresses_of_targets_are_added_as_far_as_they_fit() {
    let request = query("_web._tcp.marathon.mesos", SRV);
    let response = Dns::with_apps([web(9)]).udp(&request);
    assert_eq!((response.metadata.truncation, response.answers.len()), (false, 9));
    assert!(response.additionals.len() < 9);

    // Pointers cannot reach the names at the end of this response.
    let response = Dns::with_apps([web(500)]).tcp(&request);
    let targets = response.answers.iter().map(|answer| answer.data.to_string());
    let targets = targets.map(|text| text.rsplit(' ').next().unwrap().to_owned());
    let hosts: BTreeSet<String> = response.additionals.iter().map(|a| a.name.to_ascii()).collect();
    assert_eq!((hosts.len(), targets.collect::<BTreeSet<_>>()), (500, hosts));
}

#[test]
fn unsupported_requests_get_their_error_codes() {
    let dns = Dns::with_apps([web(1)]);
    let code = |change: fn(&mut Message)| {
        let mut request = with_edns(query("mesos", SOA), 1232);
        change(&mut request);
        u16::from(dns.udp(&request).metadata.response_code)
    };
    assert_eq!(code(|m| m.metadata.op_code = OpCode::Update), u16::from(ResponseCode::NotImp));
    assert_eq!(code(|m| m.queries.clear()), u16::from(ResponseCode::FormErr));
    assert_eq!(code(|m| m.queries[0].query_type = AXFR), u16::from(ResponseCode::Refused));
    assert_eq!(code(|m| m.queries[0].query_class = DNSClass::CH), u16::from(ResponseCode::Refused));
    assert_eq!(
        code(|m| _ = m.edns.as_mut().unwrap().set_version(1)),
        u16::from(ResponseCode::BADVERS)
    );
}

#[test]
fn connection_serves_several_queries_beside_many_idle_ones() {
    let dns = Dns::with_apps([web(1)]);
    let _idle: Vec<_> = (0..300).map(|_| dns.connect()).collect();
    let mut stream = dns.connect();
    let queries = [query("web.marathon.mesos", A), query("no.mesos", A)];
    stream.write_all(&queries.iter().flat_map(framed).collect::<Vec<u8>>()).unwrap();
    assert_eq!(summary(&read_framed(&mut stream)), "10.0.0.1");
    assert_eq!(summary(&read_framed(&mut stream)), "NXDomain");
}

#[tokio::test]
async fn port_of_another_program_is_not_taken() {
    let udp = UdpSocket::bind("127.0.0.1:0").unwrap();
    let tcp = TcpListener::bind("127.0.0.1:0").unwrap();
    for address in [udp.local_addr().unwrap(), tcp.local_addr().unwrap()] {
        let message = Server::bind(address).err().unwrap().to_string();
        assert!(message.contains("in use") && message.contains("mesoform_dns_port"), "{message}");
    }
}
