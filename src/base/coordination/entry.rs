use mesoform_etcd::pb::KeyValue;

/// A key with its value and revisions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    pub key: String,
    pub value: Vec<u8>,
    /// The revision at which the key was created, after its last deletion.
    pub create_revision: i64,
    /// The revision of the last change.
    pub mod_revision: i64,
}

impl Entry {
    /// Removes `prefix`, which this cluster's keys have in an external etcd, from the key.
    pub(crate) fn without_prefix(mut self, prefix: &str) -> Self {
        self.key = strip_key_prefix(self.key, prefix);
        self
    }
}

/// Removes `prefix` from the start of `key`.
pub(crate) fn strip_key_prefix(key: String, prefix: &str) -> String {
    key.strip_prefix(prefix).map(str::to_owned).unwrap_or(key)
}

impl From<KeyValue> for Entry {
    fn from(kv: KeyValue) -> Self {
        Self {
            key: String::from_utf8_lossy(&kv.key).into_owned(),
            value: kv.value.to_vec(),
            create_revision: kv.create_revision,
            mod_revision: kv.mod_revision,
        }
    }
}

/// The leader of an election.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leader {
    /// The fencing token, which increases with each change of the leader.
    pub revision: i64,
    /// The leader's `candidate` from [`crate::Coordination::campaign`].
    pub value: Vec<u8>,
}
