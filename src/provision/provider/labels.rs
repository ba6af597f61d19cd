//! The labels that mesoform sets on machines: the cluster, the host name, and the SSH host keys.

use crate::HostKey;

/// The labels of a machine that belong to mesoform. Providers store them as tags or as names with values.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Labels {
    pub cluster: String,
    /// A random number that tells clusters of the same name apart.
    pub cluster_id: String,
    /// The host's name in the inventory.
    pub host: String,
    pub keys: HostKeys,
    /// Whether the machine was created inside the cluster's [`crate::Perimeter`].
    pub is_inside: bool,
    /// Number of host keys that the machine reported before its last reinstallation.
    pub old_reports: usize,
    /// Number of user-data failures that the machine reported before its last reinstallation.
    pub old_failures: usize,
}

/// The SSH host keys of a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct HostKeys {
    /// The key in the user-data. It is valid until the first login, and again after a reinstallation.
    pub one_time: Option<HostKey>,
    /// The future permanent key, while the first login installs it in place of the one-time key.
    pub next: Option<HostKey>,
    /// The key that was generated on the machine.
    pub permanent: Option<HostKey>,
}

impl HostKeys {
    /// The keys that the machine may have at this time.
    pub fn accepted(&self) -> Vec<HostKey> {
        match self.permanent {
            Some(key) => vec![key],
            None => self.one_time.into_iter().chain(self.next).collect(),
        }
    }

    /// The keys after a reinstallation, which uses the same user-data.
    pub fn reinstalled(self) -> Self {
        Self { one_time: self.one_time, next: None, permanent: None }
    }
}

impl Labels {
    /// The names and values of all labels that are set.
    pub fn pairs(&self) -> Vec<(&'static str, String)> {
        let key = |key: Option<HostKey>| key.map(HostKey::to_label).unwrap_or_default();
        let number = |count: usize| match count {
            0 => String::new(),
            count => count.to_string(),
        };
        let all = [
            ("cluster", self.cluster.clone()),
            ("cluster-id", self.cluster_id.clone()),
            ("host", self.host.clone()),
            ("network", if self.is_inside { "private".to_owned() } else { String::new() }),
            ("one-time-key", key(self.keys.one_time)),
            ("next-key", key(self.keys.next)),
            ("host-key", key(self.keys.permanent)),
            ("old-reports", number(self.old_reports)),
            ("old-failures", number(self.old_failures)),
        ];
        all.into_iter().filter(|(_, value)| !value.is_empty()).collect()
    }

    /// Sets a label. Returns false if mesoform has no label of this name.
    pub fn set(&mut self, name: &str, value: &str) -> bool {
        let key = HostKey::from_label(value);
        match name {
            "cluster" => value.clone_into(&mut self.cluster),
            "cluster-id" => value.clone_into(&mut self.cluster_id),
            "host" => value.clone_into(&mut self.host),
            "network" => self.is_inside = value == "private",
            "one-time-key" => self.keys.one_time = key,
            "next-key" => self.keys.next = key,
            "host-key" => self.keys.permanent = key,
            "old-reports" => self.old_reports = value.parse().unwrap_or_default(),
            "old-failures" => self.old_failures = value.parse().unwrap_or_default(),
            _ => return false,
        }
        true
    }
}
