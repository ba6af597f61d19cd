use crate::joining::tests::{
    claims_for_unlisted_hosts, now, request, verified_unlisted_host, verifier,
};
use crate::joining::{JoinClaims, JoinRefusal, JoinRequest, UsedTokens, VerifiedJoin};
use crate::{Authority, Role};
use jiff::SignedDuration;

/// A token for three hosts, and the record of its uses.
struct Fixture {
    root: Authority,
    token: JoinClaims,
    tokens: UsedTokens,
}

impl Fixture {
    fn new(roles: &[Role]) -> Self {
        let token = JoinClaims { roles: roles.to_vec(), ..claims_for_unlisted_hosts(3) };
        Self { root: Authority::create("c").unwrap(), token, tokens: UsedTokens::default() }
    }

    fn verified(&self, host: &str, address: &str) -> VerifiedJoin {
        verified_unlisted_host(&self.root, &self.token, host, address)
    }

    /// Records `join` at `minutes` minutes after `now()`. Returns false if nothing has changed.
    fn join(&mut self, join: &VerifiedJoin, minutes: i64) -> Result<bool, JoinRefusal> {
        self.tokens.record_use(join, now() + SignedDuration::from_mins(minutes))
    }

    fn joined_hosts(&self) -> String {
        let joined_hosts = self.tokens.joined_hosts();
        let all: Vec<String> =
            joined_hosts.iter().map(|one| format!("{}@{}", one.host, one.address)).collect();
        all.join(" ")
    }
}

#[test]
fn masters_wait_until_all_have_joined() {
    let mut fixture = Fixture::new(&[Role::Master, Role::Agent]);
    let [n3, n1, n2] = [("n3", "10.0.0.3"), ("n1", "10.0.0.1"), ("n2", "10.0.0.2")]
        .map(|(n, a)| fixture.verified(n, a));
    for (minute, one) in [(1, &n3), (2, &n1)] {
        assert!(fixture.join(one, minute).unwrap());
        let master_group = fixture.tokens.master_group(one).unwrap();
        assert!(!master_group.is_complete() && master_group.size == 3);
        assert_eq!(fixture.joined_hosts(), "");
    }
    // Neither a repeated request nor a restart of the server changes the group.
    assert!(!fixture.join(&n3, 3).unwrap());
    let json = serde_json::to_string(&fixture.tokens).unwrap();
    fixture.tokens = serde_json::from_str(&json).unwrap();
    fixture.join(&n2, 4).unwrap();
    assert_eq!(fixture.tokens.master_group(&n1).unwrap().hosts, ["n3", "n1", "n2"]);
    assert!(fixture.tokens.master_group(&n1).unwrap().is_complete());
    assert_eq!(fixture.joined_hosts(), "n3@10.0.0.3 n1@10.0.0.1 n2@10.0.0.2");
    assert!(fixture.tokens.joined_hosts().iter().all(|one| one.is_master && one.is_agent));
    let fourth = fixture.verified("n4", "10.0.0.4");
    assert!(matches!(fixture.join(&fourth, 5), Err(JoinRefusal::TokenExhausted(3))));
    let joined_hosts = fixture.tokens.joined_hosts();
    fixture.tokens.mark_listed(&joined_hosts);
    assert_eq!(fixture.joined_hosts(), "", "listed hosts are not returned again");
    assert!(!fixture.join(&n1, 6).unwrap(), "the same request again");
}

#[test]
fn agents_join_without_waiting() {
    let mut fixture = Fixture::new(&[Role::Agent]);
    let one = fixture.verified("a1", "10.0.0.1");
    fixture.join(&one, 1).unwrap();
    assert_eq!(fixture.tokens.master_group(&one), None);
    assert_eq!(fixture.joined_hosts(), "a1@10.0.0.1");
}

#[test]
fn host_changes_address_or_is_replaced() {
    let mut fixture = Fixture::new(&[Role::Master]);
    let first = fixture.verified("n1", "10.0.0.1");
    fixture.join(&first, 1).unwrap();
    let other = fixture.verified("n2", "10.0.0.2");
    fixture.join(&other, 2).unwrap();
    // The same keys from another address.
    let moved = VerifiedJoin { address: "10.0.0.7".parse().ok(), ..first };
    assert!(fixture.join(&moved, 3).unwrap());
    assert!(!fixture.join(&moved, 4).unwrap());
    let taken = VerifiedJoin { address: "10.0.0.2".parse().ok(), ..moved };
    assert!(matches!(fixture.join(&taken, 5), Err(JoinRefusal::SameAddress { .. })));

    let same_name = fixture.verified("N1", "10.0.0.8");
    let refusal = fixture.join(&same_name, 6).unwrap_err();
    assert!(refusal.to_string().contains("from 10.0.0.7, with another key"), "{refusal}");
    assert!(fixture.tokens.forget("n1") && !fixture.tokens.forget("n1"));
    fixture.join(&same_name, 7).unwrap();
    let last = fixture.verified("n3", "10.0.0.3");
    fixture.join(&last, 8).unwrap();
    assert_eq!(fixture.joined_hosts(), "n2@10.0.0.2 N1@10.0.0.8 n3@10.0.0.3");
}

/// The operator creates a second token, for example because the first one expired before all
/// masters had joined.
#[test]
fn newer_token_replaces_older_one() {
    let mut fixture = Fixture::new(&[Role::Master]);
    let old = fixture.verified("n1", "10.0.0.1");
    fixture.join(&old, 1).unwrap();
    let id = JoinClaims::new_id().unwrap();
    fixture.token = JoinClaims { id, issued_at: now().as_second() + 60, ..fixture.token };
    let new = fixture.verified("n1", "10.0.0.1");
    assert!(fixture.join(&new, 2).unwrap());
    assert_eq!(fixture.tokens.master_group(&new).unwrap().hosts, ["n1"]);
    assert!(matches!(fixture.join(&old, 3), Err(JoinRefusal::Superseded)));
}

#[test]
fn token_grants_no_dns_names_or_addresses_to_an_unlisted_host() {
    let fixture = Fixture::new(&[Role::Agent]);
    let join_request = JoinRequest {
        host: "a1".into(),
        address: "10.0.0.1".parse().ok(),
        ..request(&fixture.root, &fixture.token, &[Role::Agent])
    };
    let join = verifier(&fixture.root).verify(&join_request, now()).unwrap();
    let grant = &join.approved[&Role::Agent].grant;
    assert!(grant.host == "a1" && grant.dns.is_empty() && grant.ips.is_empty());
}
