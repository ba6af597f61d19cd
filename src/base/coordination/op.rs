use crate::keys::prefix_end;
use mesoform_etcd::pb::compare::{CompareResult, CompareTarget, TargetUnion};
use mesoform_etcd::pb::request_op::Request;
use mesoform_etcd::pb::{Compare, DeleteRangeRequest, PutRequest, RequestOp};
use serde::{Deserialize, Serialize};

/// Largest number of operations in one transaction (etcd's default for `--max-txn-ops`).
pub const MAX_OPS: usize = 128;

/// An operation in a leader's transaction. A transaction may change each key only once.
///
/// Its JSON is a stored format: the scheduler writes large transactions to a journal first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Op {
    Put { key: String, value: String },
    Delete { key: String },
    DeletePrefix { prefix: String },
}

impl Op {
    pub fn put(key: impl Into<String>, value: impl Into<String>) -> Self {
        Self::Put { key: key.into(), value: value.into() }
    }

    pub fn delete(key: impl Into<String>) -> Self {
        Self::Delete { key: key.into() }
    }

    /// The key, or the prefix.
    pub fn key(&self) -> &str {
        match self {
            Self::Put { key, .. } | Self::Delete { key } => key,
            Self::DeletePrefix { prefix } => prefix,
        }
    }

    /// Size in a transaction, in bytes.
    pub fn size(&self) -> usize {
        let value = if let Self::Put { value, .. } = self { value.len() } else { 0 };
        self.key().len() + value
    }

    /// Converts the operation to an etcd request. `add_prefix` adds the prefix that this cluster's
    /// keys have in an external etcd.
    pub(crate) fn request(self, add_prefix: impl Fn(&str) -> String) -> RequestOp {
        let request = match self {
            Op::Put { key, value } => Request::RequestPut(PutRequest {
                key: add_prefix(&key).into(),
                value: value.into(),
                ..Default::default()
            }),
            Op::Delete { key } => Request::RequestDeleteRange(DeleteRangeRequest {
                key: add_prefix(&key).into(),
                ..Default::default()
            }),
            Op::DeletePrefix { prefix } => Request::RequestDeleteRange(DeleteRangeRequest {
                range_end: prefix_end(&add_prefix(&prefix)).into(),
                key: add_prefix(&prefix).into(),
                ..Default::default()
            }),
        };
        RequestOp { request: Some(request) }
    }
}

/// The condition that `key` has this create revision (0: it does not exist).
pub(crate) fn created_at_revision(key: Vec<u8>, revision: i64) -> Compare {
    equals(key, CompareTarget::Create, TargetUnion::CreateRevision(revision))
}

/// The condition that `key` has this mod revision (0: it does not exist).
pub(crate) fn modified_at_revision(key: Vec<u8>, revision: i64) -> Compare {
    equals(key, CompareTarget::Mod, TargetUnion::ModRevision(revision))
}

fn equals(key: Vec<u8>, target: CompareTarget, value: TargetUnion) -> Compare {
    Compare {
        result: CompareResult::Equal.into(),
        target: target.into(),
        key: key.into(),
        target_union: Some(value),
        ..Default::default()
    }
}
