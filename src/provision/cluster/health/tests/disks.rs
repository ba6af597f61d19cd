use super::*;

#[test]
fn voter_with_full_disk_is_paused_if_other_voters_accept_writes() {
    let view = |member_id, leader_id, full: &[u64]| QuorumView {
        member_id,
        leader_id,
        full_disk_voters: full.to_vec(),
        ..QuorumView::default()
    };
    let messages = |other: QuorumView| {
        let full = QuorumView { data_dir: Some("/data".into()), ..view(2, 0, &[2]) };
        let views = Views { quorum: vec![("m1", &other), ("m2", &full)], ..Views::default() };
        let mut health = Health::default();
        health.check_full_voter_disks(&views);
        health.messages()
    };
    let paused = "m2: the disk with its voter's data is nearly full, so this voter accepts no \
        writes; the other voters continue; free some space in /data; the voter then catches up \
        automatically";
    assert_eq!(messages(view(1, 1, &[])), [paused]);
    for other in [view(1, 1, &[2]), view(1, 0, &[])] {
        assert!(messages(other)[0].contains("all voters refuse writes"));
    }
}

#[test]
fn full_disk_is_reported_with_host_and_remedy() {
    let messages = |view: &str| {
        let health =
            Health::of(&spec(), &reports_with("leader_id: 11", &format!("leader_id: 11, {view}")));
        assert!(
            health
                .problems
                .iter()
                .all(|problem| problem.permanent && problem.service == Some(Service::Quorum))
        );
        health.messages()
    };
    let refused = "is nearly full, so all voters refuse writes (etcd's NOSPACE): masters, \
        schedulers and clients cannot change anything in the quorum";
    let remedy = "or delete keys and compact (`etcdctl del`, `etcdctl compact`; if deletions are \
        refused, too, compact first); writes then work again automatically";
    assert_eq!(
        messages("full: [11], data_dir: /var/lib/mesoform/quorum"),
        [format!(
            "m1: the disk with its voter's data {refused}; free some space in /var/lib/mesoform/quorum, {remedy}"
        )]
    );
    // Voter 12 was not queried, and voter 171 (0xab) is not in the member list.
    assert_eq!(
        messages("full: [12, 171], roster: [{id: 11, name: m1}, {id: 12, name: m2}]"),
        [
            format!(
                "m2: the disk with its voter's data {refused}; free some space there, {remedy}"
            ),
            format!(
                "the disk with the data of the voter ab {refused}; free some space there, {remedy}"
            ),
        ]
    );
    assert_eq!(messages("full: []"), [""; 0]);
}
