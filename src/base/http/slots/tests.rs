use super::limits::SlotLimits;
use super::table::{
    Admission, ClientKind, EVICTION_AGE, EVICTION_AGE_ONE_PER_NETWORK, SlotId, SlotTable, SlotsFull,
};
use mesoform_identity::ClientNetwork;
use proptest::prelude::*;
use std::net::{IpAddr, Ipv4Addr};
use tokio::time::Instant;

const LIMITS: SlotLimits = SlotLimits {
    handshaking: 4,
    assigned: 10,
    without_certificate: 6,
    per_network: 3,
    per_agent: 2,
};

fn network(host: u8) -> ClientNetwork {
    IpAddr::from(Ipv4Addr::new(10, 0, 0, host)).into()
}

fn member() -> ClientKind {
    ClientKind::ClusterMember { agent_host: None }
}

fn agent(host: &str) -> ClientKind {
    ClientKind::ClusterMember { agent_host: Some(host.to_owned()) }
}

fn acquire(table: &mut SlotTable, host: u8, now: Instant) -> SlotId {
    match table.acquire(network(host), now) {
        Admission::Admitted { id, .. } => id,
        Admission::Wait { .. } => panic!("no free slot"),
    }
}

fn assign(
    table: &mut SlotTable,
    host: u8,
    client_kind: ClientKind,
    now: Instant,
) -> Result<SlotId, SlotsFull> {
    let id = acquire(table, host, now);
    let assigned = table.assign(id, client_kind).map(|()| id);
    if assigned.is_err() {
        table.release(id);
    }
    assigned
}

#[test]
fn authenticated_connections_do_not_count_towards_the_address_limit() {
    let (mut table, now) = (SlotTable::new(LIMITS), Instant::now());
    let anonymous = |table: &mut SlotTable| assign(table, 1, ClientKind::Anonymous, now);
    let first: Vec<SlotId> = (0..3).map(|_| anonymous(&mut table).unwrap()).collect();
    assert_eq!(anonymous(&mut table), Err(SlotsFull::PerClient));
    assign(&mut table, 2, ClientKind::Anonymous, now).unwrap();
    table.set_authenticated(first[0]);
    // A second request with the password must not free a second slot.
    table.set_authenticated(first[0]);
    anonymous(&mut table).unwrap();
    assert_eq!(anonymous(&mut table), Err(SlotsFull::PerClient));
    first.into_iter().for_each(|id| table.release(id));
    anonymous(&mut table).unwrap();
}

#[test]
fn slots_are_reserved_for_the_cluster() {
    let (mut table, now) = (SlotTable::new(LIMITS), Instant::now());
    for host in 0..6 {
        assign(&mut table, host, ClientKind::Anonymous, now).unwrap();
    }
    assert_eq!(assign(&mut table, 9, ClientKind::Anonymous, now), Err(SlotsFull::Uncertified));
    for _ in 0..4 {
        assign(&mut table, 1, member(), now).unwrap();
    }
    assert_eq!(assign(&mut table, 1, member(), now), Err(SlotsFull::Total));
}

#[test]
fn one_agents_key_cannot_use_all_slots() {
    let (mut table, now) = (SlotTable::new(LIMITS), Instant::now());
    for _ in 0..2 {
        assign(&mut table, 1, agent("h1"), now).unwrap();
    }
    assert_eq!(assign(&mut table, 1, agent("h1"), now), Err(SlotsFull::PerClient));
    assign(&mut table, 1, agent("h2"), now).unwrap();
}

#[test]
fn idle_connections_of_one_address_are_evicted() {
    let (mut table, now) = (SlotTable::new(LIMITS), Instant::now());
    let others = [2, 3].map(|host| acquire(&mut table, host, now));
    let silent = [1, 1].map(|host| acquire(&mut table, host, now));
    assert_eq!(table.acquire(network(1), now), Admission::Wait { until: now + EVICTION_AGE });
    let admission = table.acquire(network(1), now + EVICTION_AGE);
    assert!(
        matches!(admission, Admission::Admitted { evicted: Some(removed), .. } if removed == silent[0])
    );
    assert_eq!(
        table.assign(silent[0], member()),
        Err(SlotsFull::Total),
        "the evicted connection has no slot"
    );
    table.assign(others[0], member()).unwrap();
    acquire(&mut table, 1, now + EVICTION_AGE);
    let admission = table.acquire(network(4), now + EVICTION_AGE);
    assert!(
        matches!(admission, Admission::Admitted { evicted: Some(removed), .. } if removed == silent[1]),
        "the oldest connection of the network that has the most is evicted"
    );
}

#[test]
fn refused_clients_are_evicted_first() {
    let (mut table, now) = (SlotTable::new(LIMITS), Instant::now());
    for _ in 0..3 {
        assign(&mut table, 1, ClientKind::Anonymous, now).unwrap();
    }
    let ids = [2, 1, 3, 4].map(|host| acquire(&mut table, host, now));
    assert_eq!(table.assign(ids[1], ClientKind::Anonymous), Err(SlotsFull::PerClient));
    let admission = table.acquire(network(5), now);
    assert!(
        matches!(admission, Admission::Admitted { evicted: Some(removed), .. } if removed == ids[1])
    );
    assert_eq!(
        table.acquire(network(6), now),
        Admission::Wait { until: now + EVICTION_AGE_ONE_PER_NETWORK }
    );
}

#[test]
fn eviction_waits_longer_if_each_network_has_one_connection() {
    let (mut table, now) = (SlotTable::new(LIMITS), Instant::now());
    let ids: Vec<SlotId> = (0..4).map(|host| acquire(&mut table, host, now)).collect();
    let later = now + EVICTION_AGE;
    assert_eq!(
        table.acquire(network(9), later),
        Admission::Wait { until: now + EVICTION_AGE_ONE_PER_NETWORK }
    );
    table.release(ids[2]);
    acquire(&mut table, 9, later);
    let admission = table.acquire(network(8), now + EVICTION_AGE_ONE_PER_NETWORK);
    assert!(
        matches!(admission, Admission::Admitted { evicted: Some(removed), .. } if removed == ids[0])
    );
}

proptest! {
    #[test]
    fn the_table_never_overflows_and_ends_empty(
        steps in prop::collection::vec((0_u8..6, 0_u8..5, any::<prop::sample::Index>()), 0..200),
    ) {
        let (mut table, mut now) = (SlotTable::new(LIMITS), Instant::now());
        let mut ids: Vec<SlotId> = Vec::new();
        for (operation, host, index) in steps {
            let selected = (!ids.is_empty()).then(|| ids[index.index(ids.len())]);
            match (operation, selected) {
                (0 | 1, _) => match table.acquire(network(host), now) {
                    Admission::Admitted { id, evicted } => {
                        ids.retain(|other| Some(*other) != evicted);
                        ids.push(id);
                    }
                    Admission::Wait { until } => {
                        prop_assert!(until > now);
                        now = until;
                    }
                },
                (2, Some(id)) => drop(table.assign(id, ClientKind::Anonymous)),
                (3, Some(id)) => drop(table.assign(id, agent(&host.to_string()))),
                (4, Some(id)) => table.set_authenticated(id),
                (5, Some(id)) => {
                    table.release(id);
                    ids.retain(|other| *other != id);
                }
                _ => {}
            }
            let (connections, _) = table.sizes();
            prop_assert_eq!(connections, ids.len());
            prop_assert!(connections <= LIMITS.handshaking + LIMITS.assigned);
        }
        ids.into_iter().for_each(|id| table.release(id));
        prop_assert_eq!(table.sizes(), (0, 0));
    }
}

#[tokio::test]
async fn a_server_gets_the_connections_that_another_one_does_not_use() {
    let [mut lender, mut other] =
        [80, 160].map(|max_connections| crate::Limits { max_connections, ..Default::default() });
    lender.lend_connections(&mut other, 10);
    let address = std::net::SocketAddr::from(([127, 0, 0, 1], 1));
    let [lender, other] = [lender, other].map(|it| {
        super::ConnectionSlots::new(it.max_connections, address).sharing(it.shared_connections)
    });
    let fill = async |slots: &super::ConnectionSlots| {
        let mut taken = Vec::new();
        loop {
            let slot = slots.acquire(address.ip()).await;
            match slot.assign(ClientKind::ClusterMember { agent_host: None }) {
                Ok(()) => taken.push(slot),
                Err(_) => return taken,
            }
        }
    };
    assert_eq!([fill(&other).await, fill(&lender).await].map(|it| it.len()), [193, 10]);
    assert_eq!([fill(&lender).await, fill(&other).await].map(|it| it.len()), [70, 133]);
}
