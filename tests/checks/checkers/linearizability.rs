//! Searches for a linear order of concurrent operations that explains all their results. The algorithm is Wing and
//! Gong's with Lowe's cache of visited states, as in porcupine. `stateright`'s tester has no such cache, and needs hours
//! for a few operations with unknown results.

use std::collections::HashSet;
use std::hash::Hash;

/// The sequential behaviour of an object.
pub trait Model {
    type State: Clone + Eq + Hash;
    type Action;

    fn start(&self) -> Self::State;

    /// The state after the operation, or `None` if the operation cannot have this result in this state.
    fn step(&self, state: &Self::State, action: &Self::Action) -> Option<Self::State>;
}

/// An operation with the times of its call and return.
#[derive(Debug, Clone)]
pub struct Operation<A> {
    pub called: u64,
    /// `None` if the operation did not return. Then it can take effect at any time after its call,
    /// or never.
    pub returned: Option<u64>,
    pub action: A,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// An order that explains all results, as indices of the operations.
    Linearizable(Vec<usize>),
    /// No order explains all results. `best` is the longest valid order of some of the operations,
    /// and `stuck` is the operation that cannot follow `best`.
    Impossible { best: Vec<usize>, stuck: usize },
    /// The search reached its limit.
    Undecided,
}

/// Searches for a linear order, with at most `budget` steps.
pub fn linearize<M: Model>(model: &M, operations: &[Operation<M::Action>], budget: u64) -> Verdict {
    Search::new(model, operations).run(budget)
}

/// The end of the linked list of boundaries.
const END: usize = usize::MAX;

/// The call or the return of the operation with this index.
#[derive(Debug, Clone, Copy)]
enum Boundary {
    Call(usize),
    Return(usize),
}

struct Search<'a, M: Model> {
    model: &'a M,
    operations: &'a [Operation<M::Action>],
    boundaries: Vec<Boundary>,
    /// The index in `boundaries` of each operation's return.
    returns: Vec<usize>,
    /// The boundaries of operations that are not in `order` yet, as a doubly linked list. Its head is at
    /// `boundaries.len()`.
    next: Vec<usize>,
    previous: Vec<usize>,
    /// The order so far: for each operation the index of its call in `boundaries`, and the state before it.
    order: Vec<(usize, M::State)>,
    /// The operations in `order`, as a bit set.
    done: Box<[u64]>,
    /// The cache of visited states: each set of operations that was tried as a prefix of the order,
    /// with the state after it.
    tried: HashSet<(Box<[u64]>, M::State)>,
    /// The longest order so far, and the operation that could not follow it.
    best: Vec<usize>,
    stuck: usize,
}

impl<'a, M: Model> Search<'a, M> {
    fn new(model: &'a M, operations: &'a [Operation<M::Action>]) -> Self {
        let calls = operations.iter().enumerate().map(|(at, op)| (op.called, Boundary::Call(at)));
        let returned =
            |(at, op): (usize, &Operation<M::Action>)| Some((op.returned?, Boundary::Return(at)));
        let mut all: Vec<(u64, Boundary)> =
            calls.chain(operations.iter().enumerate().filter_map(returned)).collect();
        // A call and a return with the same timestamp are concurrent, so calls come before returns.
        all.sort_by_key(|(time, boundary)| (*time, matches!(boundary, Boundary::Return(_))));
        let boundaries: Vec<Boundary> = all.into_iter().map(|(_, boundary)| boundary).collect();
        let mut returns = vec![END; operations.len()];
        for (index, boundary) in boundaries.iter().enumerate() {
            if let Boundary::Return(at) = boundary {
                returns[*at] = index;
            }
        }
        let head = boundaries.len();
        let mut next: Vec<usize> = (1..=head).collect();
        if let Some(last) = next.last_mut() {
            *last = END;
        }
        next.push(if head == 0 { END } else { 0 });
        let mut previous: Vec<usize> =
            (0..head).map(|at| at.checked_sub(1).unwrap_or(head)).collect();
        previous.push(END);
        Self {
            model,
            operations,
            boundaries,
            returns,
            next,
            previous,
            order: Vec::new(),
            done: vec![0; operations.len().div_ceil(64)].into(),
            tried: HashSet::new(),
            best: Vec::new(),
            stuck: 0,
        }
    }

    fn run(mut self, budget: u64) -> Verdict {
        let head = self.boundaries.len();
        let mut state = self.model.start();
        let mut at = self.next[head];
        for _ in 0..budget {
            if at == END {
                // All operations that have returned are in the order.
                return Verdict::Linearizable(self.ordered());
            }
            match self.boundaries[at] {
                Boundary::Call(operation) => match self.try_next(&state, operation) {
                    Some(after) => {
                        self.order.push((at, std::mem::replace(&mut state, after)));
                        self.add_to_order(at, operation);
                        at = self.next[head];
                    }
                    None => at = self.next[at],
                },
                Boundary::Return(operation) => {
                    self.record_best(operation);
                    let Some((call, before)) = self.order.pop() else {
                        return Verdict::Impossible { best: self.best, stuck: self.stuck };
                    };
                    state = before;
                    self.remove_from_order(call);
                    at = self.next[call];
                }
            }
        }
        Verdict::Undecided
    }

    /// The state after this operation, or `None` if it is impossible here or was tried before.
    fn try_next(&mut self, state: &M::State, operation: usize) -> Option<M::State> {
        let after = self.model.step(state, &self.operations[operation].action)?;
        let mut done = self.done.clone();
        done[operation / 64] |= 1 << (operation % 64);
        self.tried.insert((done, after.clone())).then_some(after)
    }

    fn add_to_order(&mut self, call: usize, operation: usize) {
        self.done[operation / 64] |= 1 << (operation % 64);
        self.unlink(call);
        if self.returns[operation] != END {
            self.unlink(self.returns[operation]);
        }
    }

    fn remove_from_order(&mut self, call: usize) {
        let Boundary::Call(operation) = self.boundaries[call] else { return };
        self.done[operation / 64] &= !(1 << (operation % 64));
        if self.returns[operation] != END {
            self.relink(self.returns[operation]);
        }
        self.relink(call);
    }

    fn unlink(&mut self, at: usize) {
        let (previous, next) = (self.previous[at], self.next[at]);
        self.next[previous] = next;
        if next != END {
            self.previous[next] = previous;
        }
    }

    /// Must be called in the reverse order of [`Self::unlink`].
    fn relink(&mut self, at: usize) {
        let (previous, next) = (self.previous[at], self.next[at]);
        self.next[previous] = at;
        if next != END {
            self.previous[next] = at;
        }
    }

    fn record_best(&mut self, stuck: usize) {
        if self.order.len() >= self.best.len() {
            self.best = self.ordered();
            self.stuck = stuck;
        }
    }

    fn ordered(&self) -> Vec<usize> {
        let operation = |(call, _): &(usize, M::State)| match self.boundaries[*call] {
            Boundary::Call(operation) | Boundary::Return(operation) => operation,
        };
        self.order.iter().map(operation).collect()
    }
}
