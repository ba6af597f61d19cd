//! Tests of leases and their keys. In the expected values, `a=2 c1 m3 v2 l7` is a key with its
//! value, create revision, mod revision, version and lease.

use super::*;
use crate::mvcc::{keys_of_lease, leases};

fn put_with_lease(store: &mut Store, key: &str, lease: i64) -> Result<(), Refusal> {
    store.apply(Kind::Put(PutRequest { lease, ..put(key, "") })).map(|_| ())
}

#[test]
fn revoked_lease_deletes_its_keys_in_one_revision() {
    let mut store = Store::new();
    store.grant(7, 60).unwrap();
    for key in ["b", "a", "c"] {
        put_with_lease(&mut store, key, 7).unwrap();
    }
    store.put("d", "");
    // A put without the lease detaches the key.
    store.put("c", "");
    assert_eq!(keys_of_lease(&store.read(), 7).unwrap(), [b("a"), b("b")]);
    store.changes.clear();
    store.revoke(7).unwrap();
    assert_eq!(store.all(0).unwrap(), ["c= c4 m6 v2", "d= c5 m5 v1"]);
    assert_eq!(store.revision(), 7);
    // One change for the revoked lease, and one for the revision with both deletions.
    assert_eq!(store.changes.len(), 2);
    assert_eq!(leases(&store.read()).unwrap(), []);
}

#[test]
fn duplicate_grant_and_use_of_missing_lease_are_refused() {
    let mut store = Store::new();
    assert_eq!(put_with_lease(&mut store, "a", 7), Err(Refusal::LeaseNotFound));
    assert_eq!(store.revoke(7), Err(Refusal::LeaseNotFound));
    store.grant(7, 60).unwrap();
    assert_eq!(store.grant(7, 60), Err(Refusal::LeaseExists));
    assert_eq!(leases(&store.read()).unwrap(), [(7, 60)]);
    store.revoke(7).unwrap();
    assert_eq!(store.revision(), 1);
}

#[test]
fn key_belongs_to_one_lease() {
    let mut store = Store::new();
    store.grant(1, 60).unwrap();
    store.grant(2, 60).unwrap();
    put_with_lease(&mut store, "a", 1).unwrap();
    put_with_lease(&mut store, "a", 2).unwrap();
    store.revoke(1).unwrap();
    assert_eq!(store.all(0).unwrap(), ["a= c2 m3 v2 l2"]);
    store.delete("a", "");
    assert_eq!(keys_of_lease(&store.read(), 2).unwrap(), Vec::<Bytes>::new());
}
