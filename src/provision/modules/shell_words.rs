//! Splits command lines as Python's `shlex.split` does. Unlike in a shell, `#` does not start a comment.

use crate::ModuleError;

/// Splits a line into words.
///
/// # Errors
/// The line ends within quotes, or after a backslash.
pub fn split_words(line: &str) -> Result<Vec<String>, ModuleError> {
    split(line).ok_or_else(|| ModuleError::new(format!("No closing quotation in: {line}")))
}

/// Converts command-line arguments to owned strings.
pub fn words(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

/// Quotes the text as a single shell word.
pub fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// `None` if the line ends within quotes, or after a backslash.
fn split(line: &str) -> Option<Vec<String>> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote: Option<char> = None;
    let mut chars = line.chars();
    while let Some(c) = chars.next() {
        match (quote, c) {
            (None, ' ' | '\t' | '\r' | '\n') => words.extend(word.take()),
            (None, '\'' | '"') => {
                quote = Some(c);
                // `''` is an empty word.
                word = Some(word.unwrap_or_default());
            }
            (None, '\\') => word.get_or_insert_default().push(chars.next()?),
            (Some(open), _) if c == open => quote = None,
            (Some('"'), '\\') => {
                let next = chars.next()?;
                let word = word.get_or_insert_default();
                if !matches!(next, '"' | '\\') {
                    word.push('\\');
                }
                word.push(next);
            }
            _ => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    quote.is_none().then_some(words)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Results of Python's `shlex.split`.
    #[test]
    fn lines_are_split_as_in_python() {
        for (line, expected) in [
            ("grep -v #x  file\n", vec!["grep", "-v", "#x", "file"]),
            (r#"a 'b c'd "" e\ f"#, vec!["a", "b cd", "", "e f"]),
            (r#""\n \" \\" '\n'"#, vec![r#"\n " \"#, r"\n"]),
        ] {
            assert_eq!(split_words(line).unwrap(), expected, "{line}");
        }
        assert!(split_words("it's").is_err() && split_words("a\\").is_err());
    }
}
