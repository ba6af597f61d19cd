use jiff::Timestamp;
use serde::{Deserialize, Serialize};

/// An external etcd, as one host sees it.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct EtcdView {
    pub members: Vec<EtcdMember>,
    /// Set if a linearizable read, which needs a majority of the members, failed.
    pub error: Option<String>,
    /// Expiry date of the host's client certificate, if it has one.
    pub not_after: Option<Timestamp>,
}

/// The state that an etcd member reports.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct EtcdMember {
    /// URL in the inventory.
    pub endpoint: String,
    pub version: String,
    pub member_id: u64,
    /// 0 if no leader is known.
    pub leader_id: u64,
    pub term: u64,
    pub revision: i64,
    pub db_size: i64,
    pub learner: bool,
    pub cluster_id: u64,
    /// Alarms of the member.
    pub errors: Vec<String>,
    /// Set if the member did not answer.
    pub error: Option<String>,
}

impl EtcdMember {
    pub fn leads(&self) -> bool {
        self.error.is_none() && self.leader_id != 0 && self.leader_id == self.member_id
    }
}
