//! Combines the outputs of the core (the scheduler's state machine) into few transactions, within
//! the limits of the quorum (the key-value store).

use crate::core::{Effect, Op, Output};
use indexmap::IndexMap;
use std::collections::BTreeSet;

/// Maximum number of operations in a transaction. The limit of etcd is 128.
const MAX_OPS: usize = 120;
/// Size up to which outputs are combined in a transaction, in bytes. A single output may have twice this size. The
/// limit of etcd is 1.5 MiB.
const MAX_BYTES: usize = 512 * 1024;

/// A transaction, and the effects to carry out after it.
#[derive(Debug, Default)]
pub struct Batch {
    ops: IndexMap<String, Op>,
    bytes: usize,
    pub effects: Vec<Effect>,
    /// Operations that do not fit in one transaction, but must take effect together. They are written
    /// as described in `journal.rs`. A batch with such operations has no `ops`.
    pub journaled: Vec<Op>,
    /// The commands that these operations belong to, by id. A command may span several batches.
    pub commands: BTreeSet<u64>,
}

impl Batch {
    /// The operations, at most one per key.
    pub fn take_ops(&mut self) -> Vec<Op> {
        std::mem::take(&mut self.ops).into_values().collect()
    }

    fn is_empty(&self) -> bool {
        self.ops.is_empty() && self.effects.is_empty() && self.journaled.is_empty()
    }

    /// Adds `op`, which replaces an earlier operation on the same key.
    fn add(&mut self, op: Op) {
        if let Op::DeletePrefix { prefix } = &op {
            self.ops.retain(|key, _| !key.starts_with(prefix));
        }
        self.bytes += op.size();
        self.ops.insert(op.key().to_owned(), op);
    }

    fn add_for_command(&mut self, command: Option<u64>, op: Op) {
        self.commands.extend(command);
        self.add(op);
    }

    fn has_room(&self, ops: &[Op]) -> bool {
        let bytes: usize = ops.iter().map(Op::size).sum();
        let new_keys = ops.iter().filter(|op| !self.ops.contains_key(op.key())).count();
        self.ops.len() + new_keys <= MAX_OPS
            && self.bytes + bytes <= MAX_BYTES
            && !ops.iter().any(|op| self.collides(op))
    }

    /// Whether `op` cannot be in the same transaction as the existing operations.
    fn collides(&self, op: &Op) -> bool {
        self.ops
            .values()
            .any(|existing| deletes_key_of(existing, op) || deletes_key_of(op, existing))
    }
}

/// Whether `prefix` is a [`Op::DeletePrefix`] that also deletes the key of `op`. The quorum refuses to do both in one
/// transaction. Deleting the same prefix twice is no conflict, since [`Batch::add`] keeps only one
/// deletion.
fn deletes_key_of(prefix: &Op, op: &Op) -> bool {
    matches!(prefix, Op::DeletePrefix { .. })
        && prefix.key() != op.key()
        && op.key().starts_with(prefix.key())
}

/// Combines `outputs` in order. An output is only split if it does not fit in one transaction. Such
/// outputs contain hundreds of launches or kills with independent records. Operations that must be
/// atomic come first in an output, and are [`Batch::journaled`] if they do not fit.
pub fn pack(outputs: Vec<Output>) -> Vec<Batch> {
    let mut batches = vec![Batch::default()];
    for output in outputs {
        let command = output.effects.iter().find_map(|effect| match effect {
            Effect::Reply { id, .. } => Some(*id),
            _ => None,
        });
        let (mut atomic, mut rest) = (output.ops, Vec::new());
        if !fits(&atomic) {
            rest = atomic.split_off(output.atomic_ops.min(atomic.len()));
        }
        if !fits(&atomic) {
            let (journaled, commands) = (std::mem::take(&mut atomic), BTreeSet::from_iter(command));
            batches.push(Batch { journaled, commands, ..Batch::default() });
            batches.push(Batch::default());
        }
        let current = last(&mut batches);
        if !current.is_empty() && !current.has_room(&atomic) {
            batches.push(Batch::default());
        }
        for op in atomic {
            last(&mut batches).add_for_command(command, op);
        }
        for op in rest {
            if !last(&mut batches).has_room(std::slice::from_ref(&op)) {
                batches.push(Batch::default());
            }
            last(&mut batches).add_for_command(command, op);
        }
        last(&mut batches).effects.extend(output.effects);
    }
    batches
}

/// Splits operations that need not be atomic into transactions, which must be committed in order.
pub fn split(ops: Vec<Op>) -> Vec<Vec<Op>> {
    let mut batches = vec![Batch::default()];
    for op in ops {
        let current = last(&mut batches);
        if !current.ops.is_empty() && !current.has_room(std::slice::from_ref(&op)) {
            batches.push(Batch::default());
        }
        last(&mut batches).add(op);
    }
    batches.iter_mut().map(Batch::take_ops).collect()
}

/// Whether `ops` fit in one transaction.
fn fits(ops: &[Op]) -> bool {
    // A single record cannot be split.
    ops.len() <= 1
        || ops.len() <= MAX_OPS
            && ops.iter().map(Op::size).sum::<usize>() <= 2 * MAX_BYTES
            && !writes_below_deleted_prefix(ops)
}

/// Whether `ops` delete a prefix, and then change a key below it. The opposite order is fine, since
/// [`Batch::add`] then drops the earlier change of the key.
fn writes_below_deleted_prefix(ops: &[Op]) -> bool {
    let mut remaining = ops;
    while let [op, rest @ ..] = remaining {
        if rest.iter().any(|other| deletes_key_of(op, other)) {
            return true;
        }
        remaining = rest;
    }
    false
}

/// The last batch, which is created if there is none.
fn last(batches: &mut Vec<Batch>) -> &mut Batch {
    if batches.is_empty() {
        batches.push(Batch::default());
    }
    let index = batches.len() - 1;
    &mut batches[index]
}
