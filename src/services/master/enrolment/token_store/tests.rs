use super::*;
use mesoform_identity::{
    Authority, JoinClaims, JoinRequest, JoinServer, KeyRequest, Role, TokenVerifier,
};
use std::sync::Mutex;

/// A store whose `get` never finds a record, as if two masters had both read before either wrote.
#[derive(Default)]
struct InMemoryStore {
    entry: Mutex<Option<Entry>>,
    lookups: Mutex<usize>,
}

impl ClaimStore for InMemoryStore {
    async fn get(&self, _: &str) -> Result<Option<Entry>> {
        *self.lookups.lock().unwrap() += 1;
        Ok(None)
    }

    async fn compare_and_swap(
        &self,
        key: &str,
        value: String,
        expected: Option<&Entry>,
        _: Vec<String>,
    ) -> Result<CasResult> {
        let mut entry = self.entry.lock().unwrap();
        if entry.as_ref() != expected {
            return Ok(CasResult::Conflict(entry.clone()));
        }
        let revision = entry.as_ref().map_or(0, |entry| entry.mod_revision) + 1;
        let (create_revision, mod_revision) = (1, revision);
        *entry =
            Some(Entry { key: key.to_owned(), value: value.into(), create_revision, mod_revision });
        Ok(CasResult::Done)
    }
}

fn verified_join(root: &Authority, host: &str, issued_at: i64) -> VerifiedJoin {
    let now = Timestamp::now();
    let claims = JoinClaims {
        id: JoinClaims::new_id().unwrap(),
        cluster: "c".into(),
        server: JoinServer::Masters,
        host: host.into(),
        unlisted_hosts: None,
        roles: vec![Role::Agent],
        dns: Vec::new(),
        ips: Vec::new(),
        issued_at,
        expires_at: now.as_second() + 3600,
    };
    let request = JoinRequest {
        token: root.sign_join_token(&claims).unwrap().expose().to_owned(),
        host: host.into(),
        address: None,
        requests: [(Role::Agent, KeyRequest::generate().unwrap().csr_pem)].into(),
        secrets: Vec::new(),
        wants_plan: false,
    };
    let verifier = TokenVerifier::new(JoinServer::Masters, root.certificate_pem()).unwrap();
    verifier.verify(&request, now).unwrap()
}

/// Two machines have valid tokens for the same host name, and join at different masters.
#[tokio::test]
async fn only_one_of_two_simultaneous_joins_under_the_same_name_succeeds() {
    let (root, store, now) =
        (Authority::create("c").unwrap(), InMemoryStore::default(), Timestamp::now());
    let [first, second] = ["h1", "h1"].map(|host| verified_join(&root, host, 0));
    mark_used(&store, &first, now, &[]).await.unwrap();
    let refused = mark_used(&store, &second, now, &[]).await.unwrap_err();
    let ClaimError::Refused(JoinRefusal::AlreadyJoined { host, .. }) = refused else {
        panic!("{refused}")
    };
    assert_eq!((host.as_str(), *store.lookups.lock().unwrap()), ("h1", 2));
    mark_used(&store, &first, now, &[]).await.unwrap();

    let newer = verified_join(&root, "h1", now.as_second() + 1);
    mark_used(&store, &newer, now, &[]).await.unwrap();
    assert!(
        mark_used(&store, &first, now, &[]).await.is_err(),
        "a newer token has replaced the first one"
    );
}
