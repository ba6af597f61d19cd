use super::text::{Style, one_line, printable, seconds};
use mesoform_cluster::{RunEvent, RunObserver};
use std::collections::BTreeMap;
use std::io::Write;
use std::sync::{Mutex, PoisonError};

/// The phases that can take many minutes: those that wait for new machines of a cloud provider, for a host to be
/// drained, or for the instances of apps.
const LONG_PHASES: [&str; 4] = ["create", "log-in", "drain", "deploy"];

/// Prints plain lines for logs and pipes. They contain the current activity of hosts only in [`LONG_PHASES`].
pub struct Plain {
    style: Style,
    /// The last activity of each host; `None` in phases that do not show activities.
    activities: Mutex<Option<BTreeMap<String, String>>>,
}

impl Plain {
    pub fn new(style: Style) -> Self {
        Self { style, activities: Mutex::default() }
    }

    /// The line for the activity of a host, if it is new and the phase shows it.
    fn activity(&self, event: &RunEvent) -> Option<String> {
        let mut activities = self.activities.lock().unwrap_or_else(PoisonError::into_inner);
        match event {
            RunEvent::Phase { phase, .. } => {
                *activities = LONG_PHASES.contains(phase).then(BTreeMap::new);
                None
            }
            RunEvent::Host { host, text } => {
                let last = activities.as_mut()?.insert(host.clone(), text.clone());
                let is_new = last.as_ref() != Some(text);
                let name = self.style.strong(&format!("{host}:"));
                is_new.then(|| format!("{name} {}", one_line(text)))
            }
            _ => None,
        }
    }
}

impl RunObserver for Plain {
    fn on_event(&self, event: RunEvent) {
        if let Some(line) = self.activity(&event).or_else(|| line(self.style, &event)) {
            let _ = writeln!(std::io::stderr().lock(), "{line}");
        }
    }
}

/// The line for an event, or `None` if it is not shown. Host activities are transient, and are not shown.
pub(super) fn line(style: Style, event: &RunEvent) -> Option<String> {
    Some(match event {
        RunEvent::Phase { .. } | RunEvent::Host { .. } | RunEvent::Bytes { .. } => return None,
        RunEvent::PhaseDone { title, millis, .. } => {
            style.faint(&format!("{title:<28} {:>8}", seconds(*millis)))
        }
        RunEvent::Change { host, change, diff } => {
            let line = format!(
                "{} {}",
                style.strong(&format!("{host}:")),
                style.changed(&printable(change))
            );
            match diff {
                Some(diff) => format!("{line}\n{}", style.diff(&printable(diff)).trim_end()),
                None => line,
            }
        }
        RunEvent::Failure { host, message } => {
            format!("{} {}", style.bad(&format!("{host}: failed:")), printable(message))
        }
        RunEvent::Notice { message } => format!("{} {}", style.strong("note:"), printable(message)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::ColorChoice;

    #[test]
    fn long_phases_show_each_activity_once() {
        let plain = Plain::new(Style::of(ColorChoice::Never));
        let shown = |phase, texts: [&str; 3]| {
            plain.activity(&RunEvent::Phase { phase, title: "" });
            texts.map(|text| {
                plain.activity(&RunEvent::Host { host: "h1".to_owned(), text: text.to_owned() })
            })
        };
        let texts = ["2 instances left", "2 instances left", "1 instance left"];
        assert_eq!(shown("connect", texts), [None, None, None]);
        let line = |text: &str| Some(format!("h1: {text}"));
        assert_eq!(shown("drain", texts), [line(texts[0]), None, line(texts[2])]);
    }

    #[test]
    fn control_characters_are_removed() {
        let shown = |event| line(Style::of(ColorChoice::Never), &event);
        let (host, text) = ("h1".to_owned(), "looking".to_owned());
        assert_eq!(shown(RunEvent::Host { host: host.clone(), text }), None);
        let message = "\x1b[2Jdisk\n    full".to_owned();
        let failure = shown(RunEvent::Failure { host: host.clone(), message });
        assert_eq!(failure.as_deref(), Some("h1: failed: [2Jdisk\n    full"));
        let (change, diff) = ("update file /x".to_owned(), Some("-a\n+b\n".to_owned()));
        let change = shown(RunEvent::Change { host, change, diff });
        assert_eq!(change.as_deref(), Some("h1: update file /x\n    -a\n    +b"));
    }
}
