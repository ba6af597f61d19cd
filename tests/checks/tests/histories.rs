//! The checkers accept every history of a correct service, and detect stale reads.

use super::model::Store;
use crate::{
    Call, Change, ClientRequest, ClientResponse, Keys, Outcome, check_keys, check_revisions,
};
use proptest::prelude::*;

#[derive(Debug, Clone)]
struct Step {
    /// Selects the request in [`request`].
    kind: u8,
    key: u8,
    /// Selects the revision that a transaction compares, among the revisions of the key in earlier
    /// responses. 0 is the latest one.
    guard_age: usize,
    /// Ticks between sending the request and its execution.
    before: u64,
    /// Ticks between the execution and the response.
    after: u64,
    /// 0: unknown result, not executed. 1: unknown result, executed. 2: failed. Otherwise: executed, with a response.
    result: u8,
}

fn step() -> impl Strategy<Value = Step> {
    (0_u8..7, 0_u8..3, 0_usize..3, 0_u64..40, 0_u64..40, 0_u8..12).prop_map(
        |(kind, key, guard_age, before, after, result)| Step {
            kind,
            key,
            guard_age,
            before,
            after,
            result,
        },
    )
}

/// Executes one request every ten ticks. Each was sent up to 40 ticks before, and gets its response up to 40 ticks later.
fn apply_steps(steps: &[Step]) -> Store {
    let mut store = Store::default();
    // The keys in responses with their last revisions, for guards.
    let mut seen_revisions: Vec<(String, i64)> = Vec::new();
    for (number, step) in steps.iter().enumerate() {
        let now = 100 + 10 * number as u64;
        let request = request(step, number, &seen_revisions);
        let outcome = match step.result {
            0 => Outcome::Unknown,
            1 => {
                store.apply(&request);
                Outcome::Unknown
            }
            2 => Outcome::Failed,
            _ => Outcome::Done { at: now + step.after, response: store.apply(&request) },
        };
        if let Outcome::Done { response, .. } = &outcome {
            seen_revisions
                .extend(response.found().iter().map(|found| (found.key.clone(), found.modified)));
        }
        store.calls.push(Call { client: 0, sent_at: now - step.before, request, outcome });
    }
    store
}

fn request(step: &Step, number: usize, seen_revisions: &[(String, i64)]) -> ClientRequest {
    let key = format!("k{}", step.key);
    let put =
        |key: &str| Change::Put { key: key.to_owned(), value: format!("v{number}"), lease: 0 };
    let guard =
        seen_revisions.iter().rev().filter(|(guarded, _)| *guarded == key).nth(step.guard_age);
    let guard = Some(guard.cloned().unwrap_or((key.clone(), 0)));
    match step.kind {
        0 => ClientRequest::Read { keys: Keys::One(key), serializable: false, revision: 0 },
        1 => ClientRequest::Read {
            keys: Keys::Prefix("k".to_owned()),
            serializable: false,
            revision: 0,
        },
        2 => ClientRequest::Write { guard: None, changes: vec![Change::Delete { key }] },
        3 => ClientRequest::Write { guard, changes: vec![put(&key)] },
        4 => {
            let changes = vec![put(&key), Change::Delete { key: "k9".to_owned() }];
            ClientRequest::Write { guard: None, changes }
        }
        5 => ClientRequest::Write { guard, changes: vec![Change::Delete { key }] },
        _ => ClientRequest::Write { guard: None, changes: vec![put(&key)] },
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..Default::default() })]

    #[test]
    fn correct_history_is_accepted(steps in proptest::collection::vec(step(), 0..60)) {
        let store = apply_steps(&steps);
        prop_assert_eq!(check_keys(&store.calls), Ok(()));
        prop_assert_eq!(check_revisions(&store.calls, &store.timeline()), Ok(()));
    }

    /// A read returns an older state than was acknowledged before it was sent.
    #[test]
    fn stale_read_is_detected(steps in proptest::collection::vec(step(), 0..40), gap in 0_u64..5) {
        let mut store = apply_steps(&steps);
        let sent_at = 100 + 10 * steps.len() as u64 + 100;
        let old = ClientRequest::Read { keys: Keys::One("k0".into()), serializable: false, revision: 0 };
        let stale = store.apply(&old);
        let write = super::model::put("k0", "newer");
        let response = store.apply(&write);
        let outcome = Outcome::Done { at: sent_at + 1, response };
        store.calls.push(Call { client: 1, sent_at, request: write, outcome });
        let sent_at = sent_at + 2 + gap;
        let ClientResponse::Read { found, .. } = &stale else { unreachable!() };
        // The same state, but with the latest revision in the header.
        let wrong = ClientResponse::Read { revision: store.revision, found: found.clone() };
        for response in [stale, wrong] {
            let outcome = Outcome::Done { at: sent_at + 1, response };
            store.calls.push(Call { client: 2, sent_at, request: old.clone(), outcome });
            prop_assert!(check_keys(&store.calls).is_err());
            prop_assert!(check_revisions(&store.calls, &store.timeline()).is_err());
            store.calls.pop();
        }
    }
}
