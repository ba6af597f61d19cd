//! Reads the errors of the last run from its log.

use serde::Deserialize;
use std::path::Path;

/// In characters. The rest of a longer error is omitted.
const MAX_MESSAGE_LENGTH: usize = 500;

#[derive(Deserialize)]
struct Line {
    event: String,
    #[serde(default)]
    host: String,
    #[serde(default)]
    message: String,
}

/// One line per failed host; empty if the run succeeded or there is no log.
pub fn failures(dir: &Path) -> Vec<String> {
    let Ok(entries) = std::fs::read_dir(dir) else { return Vec::new() };
    let logs = entries.filter_map(|entry| Some(entry.ok()?.path()));
    let logs = logs.filter(|path| path.extension().is_some_and(|ext| ext == "jsonl"));
    // File names start with the time.
    let Some(last) = logs.max() else { return Vec::new() };
    let text = std::fs::read_to_string(&last).unwrap_or_default();
    let lines = text.lines().filter_map(|line| serde_json::from_str::<Line>(line).ok());
    let failed = lines.filter(|line| line.event == "failure").map(|line| {
        let message: String = line.message.chars().take(MAX_MESSAGE_LENGTH).collect();
        format!("the last run from this machine failed at {}: {message}", line.host)
    });
    failed.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The fixtures are logs that mesoform wrote at these commits. Never change them.
    #[test]
    fn logs_of_the_releases_are_read() {
        let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("commands/status/fixtures");
        for (commit, expected) in [
            ("c2e32be", "failed at a1: does not answer at 10.77.0.12:22"),
            ("6e12f08e", "failed at h2: no connection to 10.77.0.12:22"),
        ] {
            let [failure] = &failures(&fixtures.join(commit))[..] else { panic!("{commit}") };
            assert!(failure.contains(expected), "{failure}");
        }
    }

    #[test]
    fn last_run_shows_failures() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(failures(&dir.path().join("none")), [""; 0]);
        let write = |name: &str, text: &str| std::fs::write(dir.path().join(name), text).unwrap();
        let failure =
            r#"{"time":"t","event":"failure","host":"h2","message":"disk full; free some space"}"#;
        write("20261120T1.jsonl", failure);
        assert_eq!(
            failures(dir.path()),
            ["the last run from this machine failed at h2: disk full; \
            free some space"]
        );
        write("20261120T2.jsonl", r#"{"time":"t","event":"notice","message":"fine"}"#);
        write("20261120T3.txt", failure);
        assert_eq!(failures(dir.path()), [""; 0]);
    }
}
