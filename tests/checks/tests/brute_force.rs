//! Compares the search for a linear order with one that tries all orders.

use crate::{Model, Operation, Verdict, linearize};
use proptest::prelude::*;

#[derive(Debug, Clone, Copy)]
enum Action {
    Read(u8),
    Write(u8),
    /// Compare and swap: the expected and the new value, and whether it succeeded.
    Swap(u8, u8, bool),
}

struct Register;

impl Model for Register {
    type State = u8;
    type Action = Action;

    fn start(&self) -> u8 {
        0
    }

    fn step(&self, state: &u8, action: &Action) -> Option<u8> {
        match *action {
            Action::Read(value) => (value == *state).then_some(*state),
            Action::Write(value) => Some(value),
            Action::Swap(from, to, true) => (from == *state).then_some(to),
            Action::Swap(from, _, false) => (from != *state).then_some(*state),
        }
    }
}

/// Whether the other operations can follow those in `done`, which have led to `state`.
fn brute_force(operations: &[Operation<Action>], done: &mut Vec<usize>, state: u8) -> bool {
    let remaining: Vec<usize> = (0..operations.len()).filter(|at| !done.contains(at)).collect();
    if remaining.iter().all(|at| operations[*at].returned.is_none()) {
        return true;
    }
    let earliest =
        remaining.iter().filter_map(|at| operations[*at].returned).min().unwrap_or(u64::MAX);
    remaining.iter().any(|at| {
        if operations[*at].called > earliest {
            return false;
        }
        let Some(after) = Register.step(&state, &operations[*at].action) else { return false };
        done.push(*at);
        let found = brute_force(operations, done, after);
        done.pop();
        found
    })
}

fn action() -> impl Strategy<Value = Action> {
    prop_oneof![
        (0_u8..3).prop_map(Action::Read),
        (0_u8..3).prop_map(Action::Write),
        (0_u8..3, 0_u8..3, any::<bool>()).prop_map(|(from, to, done)| Action::Swap(from, to, done)),
    ]
}

fn operations() -> impl Strategy<Value = Vec<Operation<Action>>> {
    let one = (0_u64..12, proptest::option::weighted(0.8, 0_u64..6), action());
    proptest::collection::vec(one, 0..8).prop_map(|all| {
        all.into_iter()
            .map(|(called, duration, action)| Operation {
                called,
                returned: duration.map(|duration| called + duration),
                action,
            })
            .collect()
    })
}

/// Whether this order is possible and explains all results.
fn is_valid_order(operations: &[Operation<Action>], order: &[usize]) -> bool {
    let mut state = Register.start();
    for (position, at) in order.iter().enumerate() {
        let Some(after) = Register.step(&state, &operations[*at].action) else { return false };
        state = after;
        let late = |later: &usize| {
            operations[*later].returned.is_some_and(|end| end < operations[*at].called)
        };
        if order[position + 1..].iter().any(late) {
            return false;
        }
    }
    (0..operations.len()).all(|at| operations[at].returned.is_none() || order.contains(&at))
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, cases: 2000, ..Default::default() })]

    #[test]
    fn search_agrees_with_brute_force(operations in operations()) {
        let possible = brute_force(&operations, &mut Vec::new(), Register.start());
        match linearize(&Register, &operations, 1_000_000) {
            Verdict::Linearizable(order) => {
                prop_assert!(possible);
                prop_assert!(is_valid_order(&operations, &order), "{order:?}");
            }
            Verdict::Impossible { .. } => prop_assert!(!possible),
            Verdict::Undecided => prop_assert!(false, "the limit is too low"),
        }
    }
}
