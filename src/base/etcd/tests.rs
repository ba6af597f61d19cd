//! Compares encoded messages with the bytes that etcd's Go code writes, to test the field numbers.

use crate::pb::{
    Compare, Event, EventType, KeyValue, LeaseTimeToLiveResponse, Member, RangeRequest,
    WatchResponse, compare,
};
use bytes::Bytes;
use prost::Message;

#[test]
fn a_compare_carries_its_range_end_in_field_64() {
    let compare = Compare {
        result: compare::CompareResult::Greater as i32,
        target: compare::CompareTarget::Lease as i32,
        key: Bytes::from_static(b"a"),
        target_union: Some(compare::TargetUnion::Lease(7)),
        range_end: Bytes::from_static(b"b"),
    };
    // 64 << 3 | 2 = 514 = varint 82 04
    let encoded = [0x08, 1, 0x10, 4, 0x1a, 1, b'a', 0x40, 7, 0x82, 0x04, 1, b'b'];
    assert_eq!(compare.encode_to_vec(), encoded);
    assert_eq!(Compare::decode(&encoded[..]).unwrap(), compare);
}

#[test]
fn a_watch_response_carries_its_events_in_field_11() {
    let event = Event { r#type: EventType::Delete as i32, kv: None, prev_kv: None };
    let response = WatchResponse { watch_id: 3, events: vec![event], ..Default::default() };
    assert_eq!(response.encode_to_vec(), [0x10, 3, 0x5a, 2, 0x08, 1]);
}

#[test]
fn a_range_request_numbers_its_filters_10_to_13() {
    let request = RangeRequest {
        min_mod_revision: 1,
        max_mod_revision: 2,
        min_create_revision: 3,
        max_create_revision: 4,
        ..Default::default()
    };
    assert_eq!(request.encode_to_vec(), [0x50, 1, 0x58, 2, 0x60, 3, 0x68, 4]);
}

#[test]
fn a_key_value_has_the_field_numbers_of_mvccpb() {
    let kv = KeyValue {
        key: Bytes::from_static(b"k"),
        create_revision: 2,
        mod_revision: 3,
        version: 4,
        value: Bytes::from_static(b"v"),
        lease: 5,
    };
    let encoded = [0x0a, 1, b'k', 0x10, 2, 0x18, 3, 0x20, 4, 0x2a, 1, b'v', 0x30, 5];
    assert_eq!(kv.encode_to_vec(), encoded);
}

#[test]
fn negative_ttl_is_a_ten_byte_varint() {
    let removed = LeaseTimeToLiveResponse { ttl: -1, ..Default::default() };
    let encoded = removed.encode_to_vec();
    assert_eq!(encoded.len(), 11);
    assert_eq!(LeaseTimeToLiveResponse::decode(&encoded[..]).unwrap().ttl, -1);
}

#[test]
fn a_member_has_its_name_in_field_2_and_its_peer_urls_in_field_3() {
    let member =
        Member { id: 1, name: "h".into(), peer_urls: vec!["p".into()], ..Default::default() };
    assert_eq!(member.encode_to_vec(), [0x08, 1, 0x12, 1, b'h', 0x1a, 1, b'p']);
}
