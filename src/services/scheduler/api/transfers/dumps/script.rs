//! Turns a dump into the script that a new server reads, and judges the errors of that script. No IO.
//!
//! To support another database, implement [`Dialect`], and add a shell script beside this file.

use mesoform_api::monitoring::excerpt;
use std::io::{self, BufRead as _};

/// A longer line passes in parts, so that large values need no memory.
const MAX_LINE_BYTES: usize = 1 << 20;
/// The end of a dump that has its last comment.
const TAIL_BYTES: usize = 1024;
const MAX_ERROR_BYTES: usize = 1000;
const MAX_ERRORS: usize = 10_000;

pub trait Dialect: Send {
    /// The clients of both databases accept a dump that ends early, so its end is checked.
    fn last_comment(&self) -> &'static str;
    /// Gets a line with its end, or the first part of a long one.
    fn begin_line(&mut self, line: &[u8], output: &mut Output);
    fn continue_line(&mut self, part: &[u8], output: &mut Output) {
        output.write(part);
    }
    fn finish(&mut self, _output: &mut Output) {}
    /// For a line of the client's standard error: the number of the script's line, and the message.
    fn parse_error<'a>(&self, line: &'a str) -> Option<(u64, &'a str)>;
}

#[derive(Default)]
pub struct Output {
    bytes: Vec<u8>,
    complete_lines: u64,
    /// The first line of each section, with the name of its object if an error there loses no row.
    sections: Vec<(u64, Option<String>)>,
    /// What the dump itself says it lacks.
    pub missing: Vec<String>,
}

pub struct Script {
    dialect: Box<dyn Dialect>,
    output: Output,
    line: Vec<u8>,
    is_in_long_line: bool,
    tail: Vec<u8>,
}

/// Collects the lines of a client's standard error that may report an error.
#[derive(Default)]
pub struct Errors {
    lines: Vec<String>,
    line: Vec<u8>,
}

impl Output {
    /// Takes at most one line.
    pub fn write(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
        self.complete_lines += u64::from(bytes.ends_with(b"\n"));
    }

    /// `optional_object` is `None` if an error in this section may lose rows.
    pub fn begin_section(&mut self, optional_object: Option<String>) {
        if optional_object.is_some() || self.sections.last().is_some_and(|(_, name)| name.is_some())
        {
            self.sections.push((self.complete_lines + 1, optional_object));
        }
    }
}

impl Script {
    pub fn new(dialect: Box<dyn Dialect>) -> Self {
        let output = Output::default();
        Self { dialect, output, line: Vec::new(), is_in_long_line: false, tail: Vec::new() }
    }

    /// Takes the next part of the dump, and returns the next part of the script.
    pub fn convert(&mut self, mut part: &[u8]) -> io::Result<Vec<u8>> {
        self.tail.extend_from_slice(&part[part.len().saturating_sub(TAIL_BYTES)..]);
        self.tail.drain(..self.tail.len().saturating_sub(TAIL_BYTES));
        while part.read_until(b'\n', &mut self.line)? > 0 {
            if self.line.ends_with(b"\n") || self.line.len() >= MAX_LINE_BYTES {
                self.pass_line();
            }
        }
        Ok(std::mem::take(&mut self.output.bytes))
    }

    /// Returns the end of the script.
    pub fn finish(&mut self) -> io::Result<Vec<u8>> {
        let last_comment = self.dialect.last_comment();
        if !String::from_utf8_lossy(&self.tail).contains(last_comment) {
            return Err(io::Error::other(format!(
                "the dump is incomplete, since it does not end with {last_comment:?}"
            )));
        }
        if !self.line.is_empty() || self.is_in_long_line {
            self.line.push(b'\n');
            self.pass_line();
        }
        self.output.begin_section(None);
        self.dialect.finish(&mut self.output);
        Ok(std::mem::take(&mut self.output.bytes))
    }

    /// Returns the objects that could not be created, with the causes. Fails for the first error that may have lost rows.
    pub fn judge(self, errors: &Errors) -> io::Result<Vec<String>> {
        let (mut missing, sections) = (self.output.missing, self.output.sections);
        let mut last_section = None;
        for (line, message) in errors.lines.iter().filter_map(|line| self.dialect.parse_error(line))
        {
            let index = sections.partition_point(|(first, _)| *first <= line).checked_sub(1);
            let Some(object) = index.and_then(|index| sections[index].1.as_ref()) else {
                return Err(io::Error::other(format!("the dump cannot be loaded: {message}")));
            };
            // Further errors follow from the first, as for the owner of a missing view.
            if std::mem::replace(&mut last_section, index) != index {
                missing.push(excerpt(&format!("{object} ({message})")));
            }
        }
        if errors.lines.len() >= MAX_ERRORS {
            return Err(io::Error::other(format!("the dump has more than {MAX_ERRORS} errors")));
        }
        Ok(missing)
    }

    fn pass_line(&mut self) {
        if self.is_in_long_line {
            self.dialect.continue_line(&self.line, &mut self.output);
        } else {
            self.dialect.begin_line(&self.line, &mut self.output);
        }
        self.is_in_long_line = !self.line.ends_with(b"\n");
        self.line.clear();
    }
}

impl Errors {
    pub fn add(&mut self, bytes: &[u8]) {
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.line.extend(part.iter().take(MAX_ERROR_BYTES.saturating_sub(self.line.len())));
            if !part.ends_with(b"\n") {
                continue;
            }
            let line = String::from_utf8_lossy(&self.line);
            if line.contains("ERROR") && self.lines.len() < MAX_ERRORS {
                self.lines.push(line.trim().to_owned());
            }
            self.line.clear();
        }
    }
}
