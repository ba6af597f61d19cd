//! Decides whether a service crashes in a loop, and finds its last error.

use mesoform_cluster::report::CrashLoop;
use std::time::Duration;

/// What systemd, or the supervisor of a local cluster, knows about the crashes of a service.
#[derive(Debug, Default)]
pub struct CrashHistory {
    pub restarts: u32,
    /// The time since each of the last crashes, oldest first.
    pub ages: Vec<Duration>,
    /// How the last process ended.
    pub exit: Option<String>,
    /// The last lines of its output.
    pub output: Vec<String>,
}

impl CrashHistory {
    /// The service may run at the moment.
    pub fn is_loop(&self) -> bool {
        mesoform_problems::rules::is_crash_loop(&self.ages)
    }

    pub fn into_loop(self) -> CrashLoop {
        CrashLoop { restarts: self.restarts, error: last_error(&self.output), exit: self.exit }
    }
}

/// The error with which `main` ended, or the message of a panic.
fn last_error(output: &[String]) -> Option<String> {
    const PREFIX: &str = "mesoform: ";
    let start = output
        .iter()
        .rposition(|line| line.starts_with(PREFIX) || line.contains(" panicked at "))?;
    let (first, rest) = output.get(start..)?.split_first()?;
    Some(match first.strip_prefix(PREFIX) {
        Some(error) => error.to_owned(),
        None => format!("{first} {}", rest.first().map_or("", String::as_str)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loop_needs_three_recent_crashes_and_ends_when_the_next_is_overdue() {
        for (ages, expected) in [
            (&[][..], false),
            (&[2, 1], false),
            (&[3, 2, 1], true),
            (&[900, 16, 15, 14], true),
            (&[18, 17, 16], false),
            (&[170, 110, 50], true),
            (&[250, 190, 130], false),
            (&[9000, 4000, 1], false),
        ] {
            let ages: Vec<Duration> = ages.iter().copied().map(Duration::from_secs).collect();
            let history = CrashHistory { ages, ..CrashHistory::default() };
            assert_eq!(history.is_loop(), expected, "{history:?}");
        }
    }

    #[test]
    fn errors_and_panics_are_found_in_the_output() {
        let error = |text: &str| last_error(&text.lines().map(str::to_owned).collect::<Vec<_>>());
        assert_eq!(error("mesoform: old\nINFO a\nmesoform: new\nINFO b").unwrap(), "new");
        let panic = "thread 'main' panicked at a.rs:1:2:\noverflow\nnote: run with";
        assert_eq!(error(panic).unwrap(), "thread 'main' panicked at a.rs:1:2: overflow");
        assert_eq!(error("INFO serving"), None);
    }
}
