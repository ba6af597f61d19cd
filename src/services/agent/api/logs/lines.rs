//! Splits the bytes of a log into lines of limited length.

/// Longer lines are split, as in Docker's logs.
pub const MAX_LINE_BYTES: usize = 16 << 10;
/// Limits the memory for a log with empty lines.
const MAX_LINES: usize = 4096;
/// The maximum number of bytes in a character after its first.
const MAX_CONTINUATION_BYTES: usize = 3;

/// The first lines in `bytes`, and the number of bytes that they took. A last line without a line end
/// is only returned if `is_complete`.
pub fn split(bytes: &[u8], is_complete: bool) -> (Vec<String>, usize) {
    let (mut lines, mut rest) = (Vec::new(), bytes);
    while lines.len() < MAX_LINES
        && let Some((line, after)) = first_line(rest, is_complete)
    {
        lines.push(String::from_utf8_lossy(line).into_owned());
        rest = after;
    }
    (lines, bytes.len() - rest.len())
}

/// The offsets of the lines that [`split`] returns, and of further ones.
pub fn starts(bytes: &[u8]) -> impl Iterator<Item = usize> {
    let rests = std::iter::successors(Some(bytes), |rest| Some(first_line(rest, true)?.1));
    rests.map(|rest| bytes.len() - rest.len())
}

fn first_line(bytes: &[u8], is_complete: bool) -> Option<(&[u8], &[u8])> {
    if let Some(end) = bytes.iter().take(MAX_LINE_BYTES + 1).position(|byte| *byte == b'\n') {
        let line = &bytes[..end];
        return Some((line.strip_suffix(b"\r").unwrap_or(line), &bytes[end + 1..]));
    }
    if bytes.len() > MAX_LINE_BYTES {
        let starts_character = |at: &usize| bytes[*at] & 0b1100_0000 != 0b1000_0000;
        let ends = MAX_LINE_BYTES - MAX_CONTINUATION_BYTES..=MAX_LINE_BYTES;
        return Some(bytes.split_at(ends.rev().find(starts_character).unwrap_or(MAX_LINE_BYTES)));
    }
    (is_complete && !bytes.is_empty()).then(|| bytes.split_at(bytes.len()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    #[test]
    fn an_incomplete_line_waits_for_its_end() {
        assert_eq!(split(b"a\r\n\nb\xff", false), (vec!["a".into(), String::new()], 4));
        assert_eq!(split(b"b\xff", true), (vec!["b\u{fffd}".into()], 2));
    }

    #[test]
    fn long_lines_are_split_between_characters() {
        let line = "€".repeat(MAX_LINE_BYTES);
        let (lines, _) = split(line.as_bytes(), true);
        assert!(lines.iter().all(|line| line.len() <= MAX_LINE_BYTES));
        assert_eq!(lines.concat(), line);
    }

    proptest! {
        #[test]
        fn the_lines_do_not_depend_on_when_the_log_is_read(
            bytes in vec(prop_oneof![Just(b'\n'), Just(b'\r'), any::<u8>()], 0..200),
            written in 0..200usize,
        ) {
            let (mut lines, taken) = split(&bytes[..written.min(bytes.len())], false);
            lines.extend(split(&bytes[taken..], true).0);
            prop_assert_eq!((lines, bytes.len()), split(&bytes, true));
        }
    }
}
