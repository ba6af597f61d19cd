//! Parses cargo's output. Does no IO.

/// Number of last lines to keep for an error message.
const MAX_LINES: usize = 8;
/// Maximum length of a line, in bytes. The rest is discarded.
const MAX_LINE: usize = 16 * 1024;

/// A message to report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum CargoMessage {
    /// Cargo waits for the named resource, which another cargo process has locked.
    WaitsForLock(String),
    /// Cargo compiles or downloads a crate.
    Compiles(String),
    /// The text of the progress bar, such as `45 of 312: openraft`.
    Progress(String),
}

/// Splits the output into lines. The progress bar ends with a carriage return instead of a newline.
#[derive(Debug, Default)]
pub(super) struct CargoOutput {
    /// The bytes since the last line terminator.
    current_line: Vec<u8>,
    lines: Vec<String>,
}

impl CargoOutput {
    pub fn parse(&mut self, bytes: &[u8]) -> Vec<CargoMessage> {
        let mut messages = Vec::new();
        for byte in bytes {
            match byte {
                b'\n' | b'\r' => messages.extend(self.end_line()),
                _ if self.current_line.len() < MAX_LINE => self.current_line.push(*byte),
                _ => {}
            }
        }
        messages
    }

    pub fn last_lines(mut self) -> Vec<String> {
        // The last line may have no newline.
        drop(self.end_line());
        self.lines
    }

    fn end_line(&mut self) -> Option<CargoMessage> {
        let line = String::from_utf8_lossy(&std::mem::take(&mut self.current_line)).into_owned();
        let text = line.trim();
        if text.is_empty() {
            return None;
        }
        if let Some(rest) = text.strip_prefix("Building [") {
            let (_, progress) = rest.split_once(']')?;
            return Some(CargoMessage::Progress(progress.trim().replacen('/', " of ", 1)));
        }
        self.lines.push(text.to_owned());
        if self.lines.len() > MAX_LINES {
            self.lines.remove(0);
        }
        if let Some(resource) = text.strip_prefix("Blocking waiting for file lock on ") {
            return Some(CargoMessage::WaitsForLock(resource.to_owned()));
        }
        let compiles = text.strip_prefix("Compiling ").or(text.strip_prefix("Downloading "));
        compiles.map(|_| CargoMessage::Compiles(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cargo_output_is_parsed_in_any_chunks() {
        let text = "    Blocking waiting for file lock on build directory\n   Compiling libc v0.2.1\n\
                    \x20   Building [=======>      ] 45/312: openraft, rustls\r\
                    error[E0463]: can't find crate for `core`\n\nerror: could not compile `x`";
        let expected = [
            CargoMessage::WaitsForLock("build directory".into()),
            CargoMessage::Compiles("Compiling libc v0.2.1".into()),
            CargoMessage::Progress("45 of 312: openraft, rustls".into()),
        ];
        for size in [1, 7, 1000] {
            let mut output = CargoOutput::default();
            let messages: Vec<CargoMessage> =
                text.as_bytes().chunks(size).flat_map(|piece| output.parse(piece)).collect();
            assert_eq!(messages, expected);
            let lines = output.last_lines();
            assert_eq!(lines.len(), 4, "{lines:?}");
            assert_eq!(lines[3], "error: could not compile `x`");
        }
    }
}
