//! Lists the files of a host for comparisons.

use std::collections::{BTreeMap, BTreeSet};

use crate::host::Host;

/// Paths with their attributes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileListing {
    entries: BTreeMap<String, String>,
}

/// Files that a running Debian changes itself: the journal, login records, timer stamps, private
/// folders of services, containerd's state, and backups of the account files from `useradd` and `userdel`.
const CHANGED_BY_DEBIAN: &[&str] = &[
    "/var/log/journal/",
    "/var/log/lastlog",
    "/var/log/wtmp",
    "/var/log/btmp",
    "/var/lib/containerd/",
    "/var/lib/systemd/",
    "/var/tmp/systemd-private-",
    "/tmp/systemd-private-",
    "/etc/.pwd.lock",
    "/etc/passwd-",
    "/etc/group-",
    "/etc/shadow-",
    "/etc/gshadow-",
];

/// Files that a running cluster changes itself: the data of the quorum, the agent's record of the
/// leading master, the state and output of tasks, and the copy of the table of endpoints.
const CHANGED_BY_SERVICES: &[&str] = &[
    "/var/lib/mesoform/quorum/",
    "/var/lib/mesoform/agent/agent.json",
    "/var/lib/mesoform/agent/tasks/",
    "/var/lib/mesoform/dns/",
];

impl Host {
    /// Same as [`Self::list_with_times`], without the files that a running cluster changes itself.
    #[track_caller]
    pub fn list_static_files(&self) -> FileListing {
        self.list_with_times().without(CHANGED_BY_SERVICES)
    }

    /// All files of the host with inodes and times, to check that nothing was changed. Ignores
    /// files that Debian changes itself, and the times of folders, which depend on these files.
    #[track_caller]
    pub fn list_with_times(&self) -> FileListing {
        self.list(
            r"find / -xdev ! -type d -printf '%p\t%y %m %u:%g inode %i %s bytes %T+ %C+ %l\n'
            find / -xdev -type d -printf '%p\t%y %m %u:%g inode %i\n'",
        )
    }

    /// All files of the host with modes, owners and contents, to check that everything that was
    /// added is removed again.
    #[track_caller]
    pub fn list_with_contents(&self) -> FileListing {
        self.list(
            r"find / -xdev -printf '%p\t%y %m %u:%g %l\n'
            find /etc /home /opt /root /srv /usr/local /var -xdev -type f -print0 |
                xargs -0 cksum | sed 's/^\([0-9]* [0-9]*\) \(.*\)$/\2 (content)\t\1/'",
        )
    }

    #[track_caller]
    fn list(&self, script: &str) -> FileListing {
        // The last steps of the boot change files, too.
        self.run("systemctl is-system-running --wait");
        let listing = FileListing::parse(&self.run(script).expect_success().stdout);
        assert!(listing.entries.len() > 1000, "a short list: {listing:?}");
        listing.without(CHANGED_BY_DEBIAN)
    }
}

impl FileListing {
    /// Parses lines with a path, a tab and any text.
    pub fn parse(text: &str) -> Self {
        let entries = text.lines().filter_map(|line| line.split_once('\t'));
        let entries = entries.map(|(path, what)| (path.to_owned(), what.to_owned()));
        Self { entries: entries.collect() }
    }

    /// Removes paths with one of these prefixes.
    pub fn without(mut self, prefixes: &[&str]) -> Self {
        let is_excluded = |path: &str| prefixes.iter().any(|prefix| path.starts_with(prefix));
        self.entries.retain(|path, _| !is_excluded(path));
        self
    }

    /// Lists new, missing and changed paths.
    pub fn difference(&self, later: &Self) -> Vec<String> {
        let paths: BTreeSet<&String> = self.entries.keys().chain(later.entries.keys()).collect();
        let differs = |path: &&String| match (self.entries.get(*path), later.entries.get(*path)) {
            (Some(one), Some(other)) if one == other => None,
            (Some(one), Some(other)) => Some(format!("{path}: {one} -> {other}")),
            (None, Some(other)) => Some(format!("{path}: new: {other}")),
            (one, None) => Some(format!("{path}: removed: {}", one.map_or("", String::as_str))),
        };
        paths.iter().filter_map(differs).collect()
    }

    #[track_caller]
    pub fn expect_same(&self, later: &Self) {
        let difference = self.difference(later);
        assert!(difference.is_empty(), "these differ:\n{}", difference.join("\n"));
    }
}
