//! The argument `gather_subset`: which facts are gathered.

use crate::ModuleError;
use crate::error::Result;
use std::collections::BTreeSet;

/// A subset, and the starts of the names of its facts. These names select the subset, too.
type Subset = (&'static str, &'static [&'static str]);

/// The subsets of `min`.
const MINIMAL: &[Subset] = &[
    ("apparmor", &[]),
    ("caps", &["system_capabilities"]),
    ("cmdline", &["proc_cmdline"]),
    ("date_time", &[]),
    ("distribution", &["os_family"]),
    ("dns", &[]),
    ("env", &[]),
    ("fips", &[]),
    ("local", &[]),
    ("lsb", &[]),
    ("pkg_mgr", &[]),
    (
        "platform",
        &[
            "architecture",
            "domain",
            "fqdn",
            "hostname",
            "kernel",
            "machine",
            "nodename",
            "python_version",
            "system",
            "userspace",
        ],
    ),
    ("python", &[]),
    ("selinux", &[]),
    ("service_mgr", &[]),
    ("ssh_pub_keys", &["ssh_host_"]),
    ("user", &["effective_", "real_"]),
];

const OTHERS: &[Subset] = &[
    ("chroot", &["is_chroot"]),
    ("facter", &[]),
    ("fibre_channel_wwn", &[]),
    ("hardware", &["devices", "mounts", "processor", "system_vendor"]),
    ("iscsi", &[]),
    ("loadavg", &[]),
    ("network", &["all_ipv", "default_ipv", "interfaces", "locally_reachable_ips"]),
    ("nvme", &["hostnqn"]),
    ("ohai", &[]),
    ("systemd", &[]),
    ("virtual", &[]),
];

/// The selected subsets.
pub struct Subsets(BTreeSet<&'static str>);

impl Subsets {
    /// Reads words such as `all`, `network` and `!hardware`. As in Ansible, `min` is included unless a word excludes
    /// it, and a word that names a subset has priority over all exclusions.
    ///
    /// # Errors
    /// A word names no subset.
    pub fn parse(words: &[String]) -> Result<Self> {
        let names = |subsets: &'static [Subset]| subsets.iter().map(|(name, _)| *name);
        let mut wanted: BTreeSet<&str> = names(MINIMAL).collect();
        let (mut named, mut excluded) = (Vec::new(), Vec::new());
        for word in words.iter().map(|word| word.trim()) {
            match (word, word.strip_prefix('!')) {
                ("min", _) => {}
                ("all", _) => wanted.extend(names(OTHERS)),
                (_, Some("all")) => excluded.extend(names(OTHERS)),
                (_, Some("min")) => excluded.extend(names(MINIMAL)),
                (_, Some(name)) => excluded.extend(subset_of(name)),
                (name, None) => named.push(subset_of(name).ok_or_else(|| {
                    let known: Vec<&str> = names(MINIMAL).chain(names(OTHERS)).collect();
                    let known = known.join(", ");
                    ModuleError::new(format!(
                        "gather_subset: '{name}' is none of all, min, {known}"
                    ))
                })?),
            }
        }
        wanted.retain(|name| !excluded.contains(name));
        wanted.extend(named);
        // In Ansible, these subsets need the facts of others.
        for (name, needed) in [
            ("hardware", &["platform"][..]),
            ("network", &["distribution", "platform"]),
            ("pkg_mgr", &["distribution"]),
            ("service_mgr", &["distribution", "platform"]),
        ] {
            if wanted.contains(name) {
                wanted.extend(needed);
            }
        }
        Ok(Self(wanted))
    }

    pub fn has(&self, subset: &str) -> bool {
        self.0.contains(subset)
    }
}

/// The subset of a fact: the one with the longest name or start that matches.
pub fn subset_of(fact: &str) -> Option<&'static str> {
    let starts = MINIMAL
        .iter()
        .chain(OTHERS)
        .flat_map(|(name, starts)| starts.iter().chain([name]).map(move |start| (*start, *name)));
    let matching = starts.filter(|(start, _)| fact.starts_with(start));
    matching.max_by_key(|(start, _)| start.len()).map(|(_, name)| name)
}
