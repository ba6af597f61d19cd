use super::*;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

fn claim(range: &str, subnet: Option<Subnet>) -> Claim {
    let (range, address) = (range.parse().unwrap(), Some([192, 0, 2, 1].into()));
    Claim { range, address, subnet, tunnel: None, digest: None, missing: Leases::default() }
}

fn join(leases: &mut Leases, host: &str, claim: &Claim) -> Result<Subnet, RangeFull> {
    leases.claim(host, claim).map(|()| leases.get(host).unwrap().subnet)
}

#[test]
fn invalid_ranges_are_explained() {
    for (text, message) in [
        ("10.32.0.0", "write it like 10.32.0.0/12"),
        ("fd00::/48", "not a range of IPv4 addresses"),
        ("10.33.0.0/12", "write 10.32.0.0/12"),
        ("10.0.0.0/25", "each host needs a /24"),
        ("0.0.0.0/0", "unsupported size"),
        ("169.0.0.0/8", "reserved addresses 169.254.0.0/16"),
    ] {
        let error = text.parse::<OverlayRange>().unwrap_err().to_string();
        assert!(error.contains(message), "{text}: {error}");
    }
    assert_eq!("10.32.0.0/12".parse::<OverlayRange>().unwrap().capacity(), 4096);
}

#[test]
fn subnet_of_a_removed_host_is_used_last() {
    let (mut leases, new) = (Leases::default(), claim("10.32.0.0/23", None));
    let first = join(&mut leases, "a", &new).unwrap();
    leases.claim("a", &Claim { address: None, ..new.clone() }).unwrap();
    assert!(leases.peers_of("b", new.range).is_empty());
    assert_ne!(join(&mut leases, "b", &new), Ok(first));
    assert_eq!(join(&mut leases.clone(), "a", &new), Ok(first));
    assert_eq!(join(&mut leases, "c", &new), Ok(first));
    let error = join(&mut leases, "a", &claim("10.32.0.0/23", Some(first))).unwrap_err();
    assert!(error.to_string().starts_with("all 2 subnets of 10.32.0.0/23 are in use"));
}

#[test]
fn hosts_report_the_leases_that_a_restore_has_lost() {
    let (mut leases, new) = (Leases::default(), claim("10.32.0.0/23", None));
    join(&mut leases, "a", &new).unwrap();
    let mut restored = leases.clone();
    join(&mut leases, "powered-off", &new).unwrap();
    assert_ne!(restored.digest(), leases.digest());

    let missing = leases.missing_in(&restored);
    restored.claim("a", &Claim { missing, ..new.clone() }).unwrap();
    assert_eq!(restored, leases);
    assert!(join(&mut restored, "new", &new).is_err());
}

#[test]
fn stored_leases_are_read() {
    let text = r#"{"hosts":{"h1":{"subnet":"10.32.7.0/24","address":"192.0.2.1"}}}"#;
    let leases: Leases = serde_json::from_str(text).unwrap();
    assert_eq!(leases.get("h1").unwrap().subnet.gateway().to_string(), "10.32.7.1");
    assert_eq!(serde_json::to_string(&leases).unwrap(), text);
    assert!(serde_json::from_str::<Leases>(&text.replace("/24", "/16")).is_err());
}

#[test]
fn tunnels_outlast_a_restore_and_belong_to_one_address() {
    let (mut leases, plain) = (Leases::default(), claim("10.32.0.0/16", None));
    let with_key = |byte| {
        let (key, app_ports) = (PublicKey([byte; 32]), AppPorts::default());
        let tunnel =
            Tunnel { key, port: 1, app_ports, other_addresses: BTreeSet::new(), is_required: true };
        Claim { tunnel: Some(tunnel), ..plain.clone() }
    };
    let [mut restored, first, second] = [plain.clone(), with_key(1), with_key(2)].map(|claim| {
        leases.claim("a", &claim).unwrap();
        serde_json::from_value::<Leases>(serde_json::to_value(&leases).unwrap()).unwrap()
    });
    assert_eq!(BTreeSet::from([&restored, &first, &second].map(Leases::digest)).len(), 3);
    restored.keep_tunnels_of(&second);
    restored.keep_tunnels_of(&first);
    assert_eq!(restored, leases);
    leases.claim("successor", &with_key(3)).unwrap();
    assert_eq!(leases.others("successor").count(), 0);
}

proptest! {
    #[test]
    fn only_the_spared_port_leaves_a_range(first in 0..6u16, last in 5..9u16, spared in 0..10u16) {
        let ports = AppPorts { tcp: vec![(first, last)], udp: Vec::new() }.without(spared);
        let left = ports.tcp.into_iter().flat_map(|(first, last)| first..=last);
        prop_assert!(left.eq((first..=last).filter(|port| *port != spared)));
    }

    #[test]
    fn valid_ranges_consist_of_their_subnets(start: u32, prefix in 14..=32u8, first: u32) {
        let text = Ipv4Net::new(start.into(), prefix).unwrap().trunc().to_string();
        if let Ok(range) = text.parse::<OverlayRange>() {
            let subnets: BTreeSet<Subnet> = range.subnets_from(first).collect();
            prop_assert_eq!(subnets.len(), range.capacity() as usize);
            prop_assert!(subnets.iter().all(|subnet| range.contains(*subnet)));
        }
    }

    /// Hosts join and leave, while backups are made and restored.
    #[test]
    fn no_subnet_is_given_twice(steps in prop::collection::vec((0..6u8, 0..6u8), 0..60)) {
        let (mut leases, mut backup) = (Leases::default(), Leases::default());
        let mut known: BTreeMap<String, Leases> = BTreeMap::new();
        for (action, host) in steps {
            let host = host.to_string();
            match action {
                0 => backup = leases.clone(),
                1 => leases = backup.clone(),
                2 => leases.release(|name| name == host),
                _ => {
                    let known = known.entry(host.clone()).or_default();
                    let own = known.get(&host).map(|lease| lease.subnet);
                    let was_current = own.is_some() && own == leases.get(&host).map(|l| l.subnet);
                    let missing = known.missing_in(&leases);
                    let claim = Claim { missing, ..claim("10.32.0.0/22", own) };
                    let subnet = join(&mut leases, &host, &claim).ok();
                    prop_assert!(!was_current || subnet == own);
                    *known = leases.clone();
                }
            }
            let subnets: Vec<_> = (0..6).filter_map(|host| leases.get(&host.to_string())).collect();
            let distinct: BTreeSet<Subnet> = subnets.iter().map(|lease| lease.subnet).collect();
            prop_assert_eq!(distinct.len(), subnets.len());
        }
    }
}

proptest::proptest! {
    #[test]
    fn ranges_of_ports_behave_like_sets(
        left in proptest::collection::btree_set(65_520..=u16::MAX, 0..14),
        right in proptest::collection::btree_set(65_520..=u16::MAX, 0..4),
    ) {
        let [first, second] = [&left, &right].map(|it| crate::AppPorts::of(it, &left));
        let union = first.union(&second).tcp;
        assert!(union.iter().flat_map(|&(first, last)| first..=last).eq(&left | &right));
        assert!(union.windows(2).all(|pair| pair[1].0 - pair[0].1 > 1));
        assert_eq!(first.contains(&second), left.is_superset(&right));
    }
}
