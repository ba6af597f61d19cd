use super::*;
use crate::{Authority, KeyRequest, Role, inspect};
use jiff::{SignedDuration, Timestamp};
use proptest::prelude::*;
use std::collections::BTreeMap;

pub(super) fn now() -> Timestamp {
    "2026-11-20T12:00:00Z".parse().unwrap()
}

fn claims() -> JoinClaims {
    JoinClaims {
        id: JoinClaims::new_id().unwrap(),
        cluster: "c".into(),
        server: JoinServer::Operator,
        host: "h1".into(),
        unlisted_hosts: None,
        issued_at: 0,
        roles: vec![Role::Master, Role::Agent, Role::Issuer],
        dns: vec!["h1.example".into()],
        ips: vec!["10.0.0.1".parse().unwrap()],
        expires_at: (now() + SignedDuration::from_hours(1)).as_second(),
    }
}

pub(super) fn verifier(root: &Authority) -> TokenVerifier {
    TokenVerifier::new(JoinServer::Operator, root.certificate_pem()).unwrap()
}

pub(super) fn request(root: &Authority, claims: &JoinClaims, roles: &[Role]) -> JoinRequest {
    let csr = |role: &Role| (*role, KeyRequest::generate().unwrap().csr_pem);
    JoinRequest {
        token: root.sign_join_token(claims).unwrap().expose().to_owned(),
        host: claims.host.clone(),
        address: None,
        requests: roles.iter().map(csr).collect(),
        secrets: Vec::new(),
        wants_plan: false,
    }
}

#[test]
fn host_gets_only_what_its_token_grants() {
    let (root, claims) = (Authority::create("c").unwrap(), claims());
    let join_request = request(&root, &claims, &[Role::Agent, Role::Issuer]);
    let join = verifier(&root).verify(&join_request, now()).unwrap();
    assert_eq!(join.claims, claims);
    assert_eq!(join.approved.keys().copied().collect::<Vec<_>>(), [Role::Agent, Role::Issuer]);
    let chain = root.sign_approved(&join.approved[&Role::Agent]).unwrap();
    let info = inspect(&chain, root.certificate_pem()).unwrap();
    assert_eq!((info.role, info.host.as_str()), (Role::Agent, "h1"));
    assert_eq!((info.dns, info.ips), (claims.dns.clone(), claims.ips.clone()));
    assert!(join.approved[&Role::Issuer].grant.ips.is_empty());
}

#[test]
fn refusals_name_their_cause() {
    let (root, good) = (Authority::create("c").unwrap(), claims());
    let refused = |change: &dyn Fn(&mut JoinClaims), change_request: &dyn Fn(&mut JoinRequest)| {
        let mut claims = good.clone();
        change(&mut claims);
        let mut request = request(&root, &claims, &[Role::Agent]);
        request.host = good.host.clone();
        change_request(&mut request);
        verifier(&root).verify(&request, now()).unwrap_err().to_string()
    };
    let keep = |_: &mut JoinRequest| {};
    for (error_text, reported) in [
        (refused(&|i| i.expires_at = now().as_second(), &keep), "expired on 2026-11-20T12:00:00Z"),
        (refused(&|i| i.cluster = "d".into(), &keep), "for the cluster `d`, not for `c`"),
        (refused(&|i| i.server = JoinServer::Masters, &keep), "accepted by the masters"),
        (refused(&|i| i.host = "h2".into(), &keep), "for the host h2, not for \"h1\""),
        (refused(&|i| i.roles = vec![Role::Master], &keep), "the role agent"),
        (refused(&|_| {}, &|r| r.requests.clear()), "no certificate request"),
        (refused(&|_| {}, &|r| r.token = "x".into()), "not signed by this cluster's CA"),
        (refused(&|_| {}, &|r| r.token.push('A')), "not signed by this cluster's CA"),
        (
            refused(&|_| {}, &|r| {
                r.requests.insert(Role::Agent, "x".into());
            }),
            "request is refused",
        ),
    ] {
        assert!(error_text.contains(reported), "{error_text}");
    }
}

#[test]
fn token_of_another_ca_is_invalid() {
    let [ours, other] = ["c", "c"].map(|name| Authority::create(name).unwrap());
    let join_request = request(&other, &claims(), &[Role::Agent]);
    let refusal = verifier(&ours).verify(&join_request, now()).unwrap_err();
    assert!(matches!(refusal, JoinRefusal::InvalidToken), "{refusal}");
}

#[test]
fn token_works_once_per_key_set() {
    let (root, claims) = (Authority::create("c").unwrap(), claims());
    let server = verifier(&root);
    let first = request(&root, &claims, &[Role::Agent]);
    let mut tokens = UsedTokens::default();
    let join = server.verify(&first, now()).unwrap();
    assert!(tokens.record_use(&join, now()).unwrap(), "the record must be saved");
    let later = now() + SignedDuration::from_mins(5);
    assert!(!tokens.record_use(&server.verify(&first, later).unwrap(), later).unwrap());
    let other_host = request(&root, &claims, &[Role::Agent]);
    let refusal =
        tokens.record_use(&server.verify(&other_host, later).unwrap(), later).unwrap_err();
    assert!(matches!(refusal, JoinRefusal::AlreadyUsed { at } if at == now()), "{refusal}");
    // The same request with one more key.
    let mut more = first.clone();
    more.requests.insert(Role::Master, KeyRequest::generate().unwrap().csr_pem);
    assert!(tokens.record_use(&server.verify(&more, later).unwrap(), later).is_err());
    // After saving and loading.
    let saved_tokens = serde_json::to_string(&tokens).unwrap();
    let mut saved_tokens: UsedTokens = serde_json::from_str(&saved_tokens).unwrap();
    assert!(saved_tokens.record_use(&server.verify(&other_host, later).unwrap(), later).is_err());
}

#[test]
fn token_limits_the_number_of_unlisted_hosts() {
    let root = Authority::create("c").unwrap();
    let claims = JoinClaims {
        host: String::new(),
        unlisted_hosts: Some(2),
        roles: vec![Role::Agent],
        dns: Vec::new(),
        ips: Vec::new(),
        ..claims()
    };
    let (server, mut tokens) = (verifier(&root), UsedTokens::default());
    let unlisted = |host: &str, address: Option<&str>| JoinRequest {
        host: host.into(),
        address: address.map(|text| text.parse().unwrap()),
        ..request(&root, &claims, &[Role::Agent])
    };
    let first = unlisted("a1", Some("10.0.0.9"));
    let join = server.verify(&first, now()).unwrap();
    assert!(tokens.record_use(&join, now()).unwrap());
    assert!(
        !tokens.record_use(&server.verify(&first, now()).unwrap(), now()).unwrap(),
        "the same request again"
    );
    let same_name = server.verify(&unlisted("a1", Some("10.0.0.8")), now()).unwrap();
    assert!(matches!(tokens.record_use(&same_name, now()), Err(JoinRefusal::NameTaken { .. })));
    let second = server.verify(&unlisted("a2", Some("10.0.0.8")), now()).unwrap();
    assert!(tokens.record_use(&second, now()).unwrap());
    let third = server.verify(&unlisted("a3", Some("10.0.0.7")), now()).unwrap();
    assert!(matches!(tokens.record_use(&third, now()), Err(JoinRefusal::TokenExhausted(2))));
    let other = JoinClaims { id: JoinClaims::new_id().unwrap(), ..claims.clone() };
    let mut with_other_token = unlisted("a1", Some("10.0.0.5"));
    with_other_token.token = root.sign_join_token(&other).unwrap().expose().to_owned();
    let join = server.verify(&with_other_token, now()).unwrap();
    assert!(matches!(tokens.record_use(&join, now()), Err(JoinRefusal::NameTaken { .. })));
    for wrong in
        [unlisted("a4", None), unlisted("a b", Some("10.0.0.6")), unlisted("", Some("10.0.0.6"))]
    {
        assert!(server.verify(&wrong, now()).is_err());
    }
}

#[test]
fn expired_tokens_are_forgotten() {
    let root = Authority::create("c").unwrap();
    let (server, mut tokens) = (verifier(&root), UsedTokens::default());
    let one = claims();
    let join_request = request(&root, &one, &[Role::Agent]);
    tokens.record_use(&server.verify(&join_request, now()).unwrap(), now()).unwrap();
    // A use is kept for 7 days (the maximum lifetime of a token) plus 24 h.
    let late = one.expires_at() + SignedDuration::from_hours(24 * 9);
    let other = JoinClaims { expires_at: late.as_second() + 3600, host: "h2".into(), ..claims() };
    let join_request = request(&root, &other, &[Role::Agent]);
    tokens.record_use(&server.verify(&join_request, late).unwrap(), late).unwrap();
    let saved_tokens = serde_json::to_string(&tokens).unwrap();
    assert!(!saved_tokens.contains(&one.id) && saved_tokens.contains(&other.id), "{saved_tokens}");
}

pub(super) fn claims_for_unlisted_hosts(hosts: u32) -> JoinClaims {
    JoinClaims {
        host: String::new(),
        unlisted_hosts: Some(hosts),
        roles: vec![Role::Agent],
        dns: Vec::new(),
        ips: Vec::new(),
        ..claims()
    }
}

pub(super) fn verified_unlisted_host(
    root: &Authority,
    claims: &JoinClaims,
    host: &str,
    address: &str,
) -> VerifiedJoin {
    let address = Some(address.parse().unwrap());
    let join_request =
        JoinRequest { host: host.into(), address, ..request(root, claims, &claims.roles) };
    verifier(root).verify(&join_request, now()).unwrap()
}

/// Any process on an unlisted host (one that is not in the inventory) can read the join token,
/// which is valid for further hosts.
#[test]
fn unlisted_host_cannot_take_a_second_or_used_name() {
    let (root, mut tokens) = (Authority::create("c").unwrap(), UsedTokens::default());
    let [one, other] = [claims_for_unlisted_hosts(9), claims_for_unlisted_hosts(9)];
    tokens.record_use(&verified_unlisted_host(&root, &one, "a1", "10.0.0.9"), now()).unwrap();
    for token in [&one, &other] {
        let refusal = tokens
            .record_use(&verified_unlisted_host(&root, token, "a2", "10.0.0.9"), now())
            .unwrap_err();
        assert!(matches!(refusal, JoinRefusal::SameAddress { .. }), "{refusal}");
        for name in ["a1", "A1"] {
            let refusal = tokens
                .record_use(&verified_unlisted_host(&root, token, name, "10.0.0.8"), now())
                .unwrap_err();
            assert!(matches!(refusal, JoinRefusal::NameTaken { .. }), "{refusal}");
        }
    }
    assert!(
        tokens.record_use(&verified_unlisted_host(&root, &other, "a2", "10.0.0.8"), now()).unwrap()
    );
}

/// Old boot configurations of a host still contain valid tokens.
#[test]
fn joined_host_needs_a_newer_token() {
    let (root, mut tokens) = (Authority::create("c").unwrap(), UsedTokens::default());
    let verify = |claims: &JoinClaims| {
        verifier(&root).verify(&request(&root, claims, &[Role::Agent]), now()).unwrap()
    };
    tokens.record_use(&verify(&claims()), now()).unwrap();
    let refusal = tokens.record_use(&verify(&claims()), now()).unwrap_err();
    assert!(
        matches!(&refusal, JoinRefusal::AlreadyJoined { host, .. } if host == "h1"),
        "{refusal}"
    );
    assert!(refusal.to_string().contains("`mesoform up`"), "{refusal}");
    let newer = JoinClaims { issued_at: now().as_second() + 1, ..claims() };
    assert!(
        tokens.record_use(&verify(&newer), now()).unwrap(),
        "the token was created after the host had joined"
    );
    let other = JoinClaims { host: "h2".into(), ..claims() };
    assert!(tokens.record_use(&verify(&other), now()).unwrap());
}

#[test]
fn largest_token_file_can_be_read() {
    let (root, mut tokens) = (Authority::create("c").unwrap(), UsedTokens::default());
    let mut longest =
        verified_unlisted_host(&root, &claims_for_unlisted_hosts(9), &"a".repeat(253), "10.0.0.9");
    longest.address = "2001:db8:1111:1111:1111:1111:1111:1111".parse().ok();
    tokens.record_use(&longest, "2026-11-20T12:00:00.123456789Z".parse().unwrap()).unwrap();
    let one = serde_json::to_string(&tokens).unwrap().len() as u64;
    assert!(one * used_tokens::MAX_USES as u64 <= UsedTokens::MAX_BYTES, "{one}");
}

#[test]
fn join_request_round_trip() {
    let root = Authority::create("c").unwrap();
    let join_request = request(&root, &claims(), &[Role::Agent]);
    let text = serde_json::to_string(&join_request).unwrap();
    assert!(text.contains("\"agent\":\"-----BEGIN CERTIFICATE REQUEST"), "{text}");
    assert!(text.len() < MAX_JOIN_REQUEST);
    let read: JoinRequest = serde_json::from_str(&text).unwrap();
    assert_eq!(read.requests, BTreeMap::from_iter(join_request.requests));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, ..ProptestConfig::default() })]

    #[test]
    fn changed_token_is_refused(at in any::<prop::sample::Index>(), bit in 0..7_u32) {
        let root = Authority::create("c").unwrap();
        let mut join_request = request(&root, &claims(), &[Role::Agent]);
        let mut bytes = join_request.token.clone().into_bytes();
        let at = at.index(bytes.len());
        bytes[at] ^= 1 << bit;
        let changed = String::from_utf8(bytes).unwrap();
        // White space around a token is ignored.
        prop_assume!(changed.trim().len() == join_request.token.len());
        join_request.token = changed;
        prop_assert!(verifier(&root).verify(&join_request, now()).is_err());
    }

    #[test]
    fn arbitrary_text_is_not_a_token(text in "\\PC{0,200}") {
        let root = Authority::create("c").unwrap();
        for token in [text.clone(), format!("mesoform-join-1.{text}.{text}")] {
            let join_request = JoinRequest { token, ..request(&root, &claims(), &[Role::Agent]) };
            prop_assert!(verifier(&root).verify(&join_request, now()).is_err());
        }
    }

    #[test]
    fn claims_round_trip(host in "[a-z0-9.-]{1,40}", hours in 1..48_i64) {
        let root = Authority::create("c").unwrap();
        let expires_at = (now() + SignedDuration::from_hours(hours)).as_second();
        let signed_claims = JoinClaims { host, expires_at, ..claims() };
        let join_request = request(&root, &signed_claims, &[Role::Agent]);
        prop_assert_eq!(verifier(&root).verify(&join_request, now()).unwrap().claims, signed_claims);
    }
}

/// The token was created at commit c2e32be, by a CA whose key was discarded. Never change the fixtures.
#[test]
fn token_of_the_release_is_accepted() {
    let ca = include_str!("fixtures/c2e32be/ca.crt");
    let request = JoinRequest {
        token: include_str!("fixtures/c2e32be/token").to_owned(),
        host: "a2".into(),
        address: Some("10.77.0.13".parse().unwrap()),
        requests: BTreeMap::from([(Role::Agent, KeyRequest::generate().unwrap().csr_pem)]),
        secrets: Vec::new(),
        wants_plan: false,
    };
    let before_expiry = "2026-12-27T00:00:00Z".parse().unwrap();
    let verifier = TokenVerifier::new(JoinServer::Operator, ca).unwrap();
    let claims = verifier.verify(&request, before_expiry).unwrap().claims;
    assert_eq!((claims.unlisted_hosts, claims.issued_at), (Some(2), 1_798_286_613));
}

#[test]
fn used_tokens_of_the_release_are_read_whole() {
    let stored = include_str!("fixtures/c2e32be/joined.json");
    let used: UsedTokens = serde_json::from_str(stored).unwrap();
    assert_eq!(serde_json::to_string(&used).unwrap(), stored);
}

#[test]
fn service_gets_only_its_own_names() {
    let root = Authority::create("c").unwrap();
    let (of_host, roles) = (vec!["h1.example".to_owned()], [Role::Master, Role::Agent]);
    let names = roles.map(|role| role.names_in_dns("h1"));
    let dns = [of_host.clone(), names.concat()].concat();
    let claims = JoinClaims { roles: roles.into(), dns, ..claims() };
    let join = verifier(&root).verify(&request(&root, &claims, &roles), now()).unwrap();
    for (role, own) in roles.iter().zip(names) {
        assert_eq!(join.approved[role].grant.dns, [of_host.clone(), own].concat());
    }
}
