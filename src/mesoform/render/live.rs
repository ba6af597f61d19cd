use super::plain;
use super::text::{Style, one_line};
use indicatif::{MultiProgress, ProgressBar, ProgressDrawTarget, ProgressStyle};
use mesoform_cluster::{RunEvent, RunObserver};
use std::collections::BTreeMap;
use std::io::Write;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// Shows one changing line per host, one for the phase, and permanent lines above them.
pub struct Live {
    style: Style,
    bars: MultiProgress,
    lines: Mutex<Lines>,
    /// Changes and phases leave no lines.
    is_brief: bool,
}

#[derive(Default)]
struct Lines {
    phase: Option<ProgressBar>,
    hosts: BTreeMap<String, ProgressBar>,
}

/// Maximum number of lines for hosts. Further hosts are not shown, since more lines would scroll.
const MAX_HOST_LINES: usize = 20;
/// Width of host names in characters.
const NAME_WIDTH: usize = 16;
const TICK: Duration = Duration::from_millis(100);

/// The progress bars that the current run shows on the terminal.
static ACTIVE_BARS: Mutex<Option<MultiProgress>> = Mutex::new(None);

/// Hides the progress bars while the operator answers a question. The run continues meanwhile.
pub fn without_progress<T>(ask: impl FnOnce() -> T) -> T {
    let active = ACTIVE_BARS.lock().unwrap_or_else(PoisonError::into_inner).clone();
    let Some(bars) = active else { return ask() };
    let _ = bars.clear();
    bars.set_draw_target(ProgressDrawTarget::hidden());
    let answer = ask();
    bars.set_draw_target(ProgressDrawTarget::stderr());
    answer
}

/// Lets `write` print lines above the progress bars, which would otherwise erase them.
pub fn above_progress<T>(write: impl FnOnce() -> T) -> T {
    let active = ACTIVE_BARS.lock().unwrap_or_else(PoisonError::into_inner).clone();
    match active {
        Some(bars) => bars.suspend(write),
        None => write(),
    }
}

impl Live {
    pub fn new(style: Style, is_brief: bool) -> Self {
        let bars = MultiProgress::new();
        *ACTIVE_BARS.lock().unwrap_or_else(PoisonError::into_inner) = Some(bars.clone());
        Self { style, bars, is_brief, lines: Mutex::default() }
    }

    fn show_phase(&self, title: &str) {
        let mut lines = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
        let bar = lines.phase.get_or_insert_with(|| self.bar("{spinner} {wide_msg} {elapsed}"));
        bar.reset_elapsed();
        bar.set_message(title.to_owned());
    }

    fn show_host(&self, host: &str, text: String) {
        let mut lines = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
        if !lines.hosts.contains_key(host) && lines.hosts.len() >= MAX_HOST_LINES {
            return;
        }
        let bar = lines.hosts.entry(host.to_owned()).or_insert_with(|| {
            let bar = self.bar("  {prefix} {wide_msg}");
            bar.set_prefix(self.style.strong(&aligned_name(host)));
            bar
        });
        bar.set_message(one_line(&text));
    }

    /// Stops the animation between phases, because a command may ask a question.
    fn clear(&self) {
        let mut lines = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
        let Lines { phase, hosts } = std::mem::take(&mut *lines);
        phase.iter().chain(hosts.values()).for_each(ProgressBar::finish_and_clear);
    }

    fn bar(&self, template: &str) -> ProgressBar {
        let style = ProgressStyle::with_template(template)
            .unwrap_or_else(|_| ProgressStyle::default_spinner());
        let bar = self.bars.add(ProgressBar::new_spinner().with_style(style));
        bar.enable_steady_tick(TICK);
        bar
    }
}

/// Pads or shortens a host name to [`NAME_WIDTH`].
fn aligned_name(host: &str) -> String {
    if host.chars().count() <= NAME_WIDTH {
        return format!("{host:<NAME_WIDTH$}");
    }
    host.chars().take(NAME_WIDTH - 1).chain(['…']).collect()
}

impl RunObserver for Live {
    fn on_event(&self, event: RunEvent) {
        match &event {
            RunEvent::Phase { title, .. } => self.show_phase(title),
            RunEvent::PhaseDone { .. } => self.clear(),
            RunEvent::Host { host, text } => self.show_host(host, text.clone()),
            RunEvent::Bytes { host, sent, total } => {
                let (sent, total) = (sent / 1024, total / 1024);
                self.show_host(host, format!("uploading the binary: {sent} of {total} KiB"));
            }
            _ => {}
        }
        if self.is_brief && matches!(event, RunEvent::Change { .. } | RunEvent::PhaseDone { .. }) {
            return;
        }
        if let Some(line) = plain::line(self.style, &event) {
            // Ignore errors, so that a closed terminal does not stop a run.
            self.bars.suspend(|| drop(writeln!(std::io::stderr().lock(), "{line}")));
        }
    }
}

impl Drop for Live {
    fn drop(&mut self) {
        let _ = self.bars.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_names_are_aligned() {
        let names = ["h1", "sixteen-letters-", "node1.rack2.example.org"].map(aligned_name);
        assert!(names.iter().all(|name| name.chars().count() == NAME_WIDTH), "{names:?}");
        assert_eq!(names[2], "node1.rack2.exa…");
    }
}
