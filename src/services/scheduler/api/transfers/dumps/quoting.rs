//! Finds the ends of PostgreSQL's statements, so that no text in a string or a function is taken for a part of the dump.

/// `pg_dump` doubles quotes also in strings with backslashes, and writes no block comments outside of quotes.
#[derive(Default)]
pub struct Quoting {
    /// What closes the open string, name or body, such as `'` or `$body$`; empty outside.
    closing: Vec<u8>,
    is_in_statement: bool,
}

impl Quoting {
    pub fn is_in_statement(&self) -> bool {
        self.is_in_statement
    }

    pub fn scan(&mut self, line: &[u8]) {
        let mut position = 0;
        while let [first, ..] = line[position..] {
            let rest = &line[position..];
            let mut length = 1;
            if !self.closing.is_empty() {
                if first == self.closing[0] && rest.starts_with(&self.closing) {
                    length = self.closing.len();
                    self.closing.clear();
                }
            } else if rest.starts_with(b"--") {
                return;
            } else if !first.is_ascii_whitespace() {
                self.is_in_statement = first != b';';
                let follows_name = position > 0 && is_in_name(line[position - 1]);
                let opening = match first {
                    b'\'' | b'"' => Some(1),
                    b'$' if !follows_name => dollar_quote_length(rest),
                    _ => None,
                };
                if let Some(opening) = opening {
                    (length, self.closing) = (opening, rest[..opening].to_vec());
                }
            }
            position += length;
        }
    }
}

fn is_in_name(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || !byte.is_ascii()
}

/// `$1` is a parameter.
fn dollar_quote_length(text: &[u8]) -> Option<usize> {
    let tag = text[1..].iter().take_while(|byte| is_in_name(**byte)).count();
    (text.get(tag + 1) == Some(&b'$') && !text[1].is_ascii_digit()).then_some(tag + 2)
}
