//! The setting `log_path`: a file to which runs append their output, with Ansible's prefix.

use super::text_output::TextOutput;
use crate::cli::ColorChoice;
use crate::render::Style;
use mesoform_playbook::run::{Event, Outcome, RunOptions};
use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;

pub struct LogFile {
    path: PathBuf,
    /// `None` after an error.
    file: Option<File>,
    output: TextOutput,
}

impl LogFile {
    /// `None` without the setting. Only its owner can read a new file, since results may have secrets.
    pub fn open(options: &RunOptions) -> Option<Self> {
        let path = options.load.settings.log_path.clone()?;
        let mut log = Self {
            path,
            file: None,
            output: TextOutput::new(Style::of_stdout(ColorChoice::Never), options),
        };
        let file = File::options().create(true).append(true).mode(0o600).open(&log.path);
        log.file = file.map_err(|error| log.stop(&error)).ok();
        Some(log)
    }

    pub fn record(&mut self, event: &Event<'_>) {
        let text = self.output.lines(event);
        self.append(&text);
    }

    pub fn finish(&mut self, outcome: &Outcome) {
        self.append(&outcome.error.clone().unwrap_or_else(|| self.output.recap(&outcome.recap)));
    }

    fn append(&mut self, text: &str) {
        let Some(file) = self.file.as_mut().filter(|_| !text.is_empty()) else { return };
        let time = jiff::ZonedDateTime::now().strftime("%F %T,%3f").to_string();
        let (process, user) = (std::process::id(), std::env::var("USER").unwrap_or_default());
        // A single write, since other runs may append at the same time.
        let entry = format!("{time} p={process} u={user} n=mesoform INFO| {}\n", text.trim());
        if let Err(error) = file.write_all(entry.as_bytes()) {
            self.stop(&error);
        }
    }

    /// As in Ansible, the run continues without its log.
    fn stop(&mut self, error: &io::Error) {
        self.file = None;
        drop(writeln!(
            io::stderr(),
            "[WARNING]: cannot write {}: {error}; check log_path",
            self.path.display()
        ));
    }
}
