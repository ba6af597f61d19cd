use crate::support::{Dns, query, receive, web, with_edns};
use hickory_proto::op::Message;
use hickory_proto::rr::RecordType::{A, ANY, SRV};
use proptest::prelude::*;
use proptest::sample::{Index, select};

/// The id of a valid query that marks the end of a case. Generated packets have other ids.
const LAST_ID: [u8; 2] = [0xff, 0xff];

/// Valid queries with some changed bytes and a changed length.
fn damaged_query() -> impl Strategy<Value = Vec<u8>> {
    let queries = [
        query("web.marathon.mesos", A),
        with_edns(query("_web._tcp.service.dc1.consul", SRV), 600),
        with_edns(query("0a000001.addr.consul", ANY), 512),
    ];
    let queries: Vec<Vec<u8>> = queries.iter().map(|query| query.to_vec().unwrap()).collect();
    let byte = prop_oneof![any::<u8>(), select(vec![0, 1, 12, 41, 63, 64, 0xc0])];
    let changes = prop::collection::vec((any::<Index>(), byte), 0..4);
    (select(queries), changes, prop::option::of(0..80_usize)).prop_map(
        |(mut packet, changes, size)| {
            for (index, byte) in changes {
                *index.get_mut(&mut packet) = byte;
            }
            packet.resize(size.unwrap_or(packet.len()), 0);
            packet
        },
    )
}

#[test]
fn any_packet_gets_a_valid_response_or_none() {
    let dns = Dns::with_apps([web(40)]);
    let mut last = query("web.marathon.mesos", A).to_vec().unwrap();
    last[..2].copy_from_slice(&LAST_ID);
    let socket = dns.socket();
    let packets =
        prop_oneof![4 => damaged_query(), 1 => prop::collection::vec(any::<u8>(), 0..2000)];
    proptest!(|(packets in prop::collection::vec(packets, 8))| {
        for mut packet in packets {
            packet.iter_mut().take(1).for_each(|id| *id = 0);
            socket.send(&packet).unwrap();
        }
        socket.send(&last).unwrap();
        loop {
            let packet = receive(&socket);
            let response = Message::from_vec(&packet).unwrap();
            prop_assert!(packet.len() <= 512 || response.edns.is_some());
            if packet[..2] == LAST_ID {
                break;
            }
        }
    });
}

#[test]
fn responses_are_ignored_and_compressed_questions_are_errors() {
    let dns = Dns::with_apps([web(1)]);
    let socket = dns.socket();
    socket.send(&query("web.marathon.mesos", A).into_response().to_vec().unwrap()).unwrap();
    // The name points to a zero in the header.
    socket.send(&[0, 7, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0xc0, 4, 0, 1, 0, 1]).unwrap();
    assert_eq!(receive(&socket), [0, 7, 0x80, 1, 0, 0, 0, 0, 0, 0, 0, 0]);
}
