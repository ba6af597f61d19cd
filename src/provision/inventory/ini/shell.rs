//! Splits a line like Python's `shlex.split(line, comments=True)`.

use crate::InventoryErrorKind;
use std::borrow::Cow;

/// A word without its quotes, and its 1-based column.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Word<'a> {
    pub text: Cow<'a, str>,
    pub column: usize,
    /// Whether a `#` directly follows the word, without whitespace. That `#` starts a comment.
    pub is_cut_by_comment: bool,
}

impl<'a> Word<'a> {
    fn new(text: &'a str, column: usize) -> Self {
        Self { text: Cow::Borrowed(text), column, is_cut_by_comment: false }
    }
}

/// Splits a line into words. A `#` outside of quotes starts a comment, even within a word.
pub(super) fn split(line: &str) -> Result<Vec<Word<'_>>, InventoryErrorKind> {
    let mut words = Vec::new();
    let mut word: Option<Word> = None;
    let (mut rest, mut column) = (line, 1);
    loop {
        let end = rest.bytes().position(is_special).unwrap_or(rest.len());
        let (plain, after) = rest.split_at(end);
        if let Some(word) = &mut word {
            word.text.to_mut().push_str(plain);
        } else if !plain.is_empty() {
            word = Some(Word::new(plain, column));
        }
        column += plain.chars().count();
        let Some(special) = after.bytes().next() else { break };
        rest = &after[1..];
        match special {
            b'\'' | b'"' | b'\\' => {
                let text = word.get_or_insert_with(|| Word::new("", column)).text.to_mut();
                let length = match special {
                    b'\'' => single_quoted(rest, text)?,
                    b'"' => double_quoted(rest, text)?,
                    _ => escaped(rest, text)?,
                };
                let (quoted, after) = rest.split_at(length);
                column += quoted.chars().count();
                rest = after;
            }
            b'#' => {
                if let Some(word) = &mut word {
                    word.is_cut_by_comment = true;
                }
                break;
            }
            _ => words.extend(word.take()),
        }
        column += 1;
    }
    words.extend(word);
    Ok(words)
}

fn is_special(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\r' | b'\n' | b'#' | b'\'' | b'"' | b'\\')
}

/// Appends the text up to the closing quote. Returns the bytes consumed, including the quote.
fn single_quoted(rest: &str, text: &mut String) -> Result<usize, InventoryErrorKind> {
    let end = rest.find('\'').ok_or(InventoryErrorKind::OpenQuote)?;
    text.push_str(&rest[..end]);
    Ok(end + 1)
}

/// Same as [`single_quoted`]. Between double quotes, a backslash escapes only a backslash or a double quote.
fn double_quoted(rest: &str, text: &mut String) -> Result<usize, InventoryErrorKind> {
    let mut at = 0;
    loop {
        let plain = rest[at..].find(['"', '\\']).ok_or(InventoryErrorKind::OpenQuote)?;
        text.push_str(&rest[at..at + plain]);
        at += plain + 1;
        if rest[..at].ends_with('"') {
            return Ok(at);
        }
        let escaped = rest[at..].chars().next().ok_or(InventoryErrorKind::OpenQuote)?;
        if !matches!(escaped, '"' | '\\') {
            text.push('\\');
        }
        text.push(escaped);
        at += escaped.len_utf8();
    }
}

/// Appends the character after a backslash, and returns its length.
fn escaped(rest: &str, text: &mut String) -> Result<usize, InventoryErrorKind> {
    let escaped = rest.chars().next().ok_or(InventoryErrorKind::OpenEscape)?;
    text.push(escaped);
    Ok(escaped.len_utf8())
}

#[cfg(test)]
mod tests {
    use super::split;

    fn words(line: &str) -> Vec<String> {
        split(line).unwrap().into_iter().map(|word| word.text.into_owned()).collect()
    }

    #[test]
    fn splits_as_shlex() {
        assert_eq!(words(r#"h a="b c" d='"5"' e=f\ g"#), ["h", "a=b c", r#"d="5""#, "e=f g"]);
        assert_eq!(words("h d=x#y z=1"), ["h", "d=x"]);
        assert_eq!(words("h '#' \"#\" \\#"), ["h", "#", "#", "#"]);
        assert_eq!(words(r#"h a="\d\"\\""#), ["h", r#"a=\d"\"#]);
        assert_eq!(words("h ''"), ["h", ""]);
        assert_eq!(words("# only"), Vec::<String>::new());
        assert!(split("h a='").is_err());
        assert!(split("h \\").is_err());
    }

    #[test]
    fn columns_count_characters() {
        let words = split("ä  b='x ä'  c \\d").unwrap();
        let columns: Vec<_> = words.iter().map(|word| word.column).collect();
        assert_eq!(columns, [1, 4, 13, 15]);
    }
}
