//! Recognises a firewall's limit on new connections, such as `ufw limit`: it refuses the sixth one in 30 s, and each
//! attempt prolongs that.
//!
//! Such a refusal looks like a stopped sshd. So a file for each address has the times of its last connections, also of
//! earlier commands.

use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::{Duration, SystemTime};

/// The period of `ufw limit`, and a second to spare.
pub(super) const PERIOD: Duration = Duration::from_secs(31);
/// Fewer than the limit, since the connections of other programs count, too.
const SUSPICIOUS_COUNT: usize = 3;

static INSTALLED: OnceLock<ConnectionLog> = OnceLock::new();

pub struct ConnectionLog {
    pub folder: PathBuf,
    /// Tells the user why a command waits.
    pub report: fn(&str),
}

impl ConnectionLog {
    /// Without this, a refusal is always an error. Only the first call has an effect.
    pub fn install(self) {
        let _ = INSTALLED.set(self);
    }

    pub(super) fn installed() -> Option<&'static Self> {
        INSTALLED.get()
    }

    pub(super) fn may_be_limited(&self, address: &str, now: SystemTime) -> bool {
        self.recent(address, now).len() >= SUSPICIOUS_COUNT
    }

    pub(super) fn record(&self, address: &str, now: SystemTime) {
        let times =
            [seconds(now)].into_iter().chain(self.recent(address, now)).take(SUSPICIOUS_COUNT);
        let text = String::from_iter(times.map(|time| format!("{time}\n")));
        // The folder may be read-only.
        let _ = std::fs::create_dir_all(&self.folder)
            .and_then(|()| std::fs::write(self.file(address), text));
    }

    /// Newest first.
    fn recent(&self, address: &str, now: SystemTime) -> Vec<u64> {
        let text = std::fs::read_to_string(self.file(address)).unwrap_or_default();
        let period = seconds(now).saturating_sub(PERIOD.as_secs())..=seconds(now);
        text.lines().flat_map(str::parse).filter(|time| period.contains(time)).collect()
    }

    fn file(&self, address: &str) -> PathBuf {
        self.folder.join(address.replace('/', "_"))
    }
}

fn seconds(time: SystemTime) -> u64 {
    time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_several_recent_connections_to_one_address_suggest_a_limit() {
        let folder = tempfile::tempdir().unwrap();
        let log = ConnectionLog { folder: folder.path().join("new"), report: |_| () };
        let at = |second| SystemTime::UNIX_EPOCH + Duration::from_secs(second);
        for second in [100, 110, 120] {
            assert!(!log.may_be_limited("h1:22", at(second)));
            log.record("h1:22", at(second));
        }
        assert!(log.may_be_limited("h1:22", at(130)));
        assert!(!log.may_be_limited("h2:22", at(130)) && !log.may_be_limited("h1:22", at(132)));
    }
}
