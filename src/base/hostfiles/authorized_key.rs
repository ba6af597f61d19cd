use std::fmt;

const TYPE_PREFIXES: [&str; 4] = ["ssh-", "ecdsa-", "sk-", "rsa-sha2-"];
/// Short names of key types, which cloud-init accepts.
const SHORT_TYPES: [&str; 4] = ["rsa", "dsa", "ecdsa", "ed25519"];

/// A line of `authorized_keys`: `options type base64 comment`. Options and comment may be empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuthorizedKey {
    pub options: String,
    pub kind: String,
    pub base64: String,
    pub comment: String,
}

impl AuthorizedKey {
    /// `None` for comments, and for other lines without a key.
    pub fn parse(line: &str) -> Option<Self> {
        let line = Some(line.trim()).filter(|line| !line.starts_with('#'))?;
        // Take the first word that is a type, since the comment may look like one: `ssh-key-2024-01-01`.
        let mut word_starts = std::iter::once(0).chain(unquoted_blanks(line).map(|at| at + 1));
        word_starts.find_map(|start| {
            let (options, rest) = line.split_at(start);
            let (kind, rest) = rest.split_once(char::is_whitespace)?;
            let is_type = SHORT_TYPES.contains(&kind)
                || TYPE_PREFIXES.iter().any(|prefix| kind.starts_with(prefix));
            let rest = rest.trim_start();
            let (base64, comment) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
            is_type.then(|| {
                let [options, kind, base64, comment] =
                    [options, kind, base64, comment].map(|part| part.trim().to_owned());
                Self { options, kind, base64, comment }
            })
        })
    }

    /// Whether the options have no blanks outside of quotes. Otherwise sshd ignores the key.
    pub fn has_valid_options(&self) -> bool {
        unquoted_blanks(&self.options).next().is_none()
    }
}

/// The line, without a line break.
impl fmt::Display for AuthorizedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { options, kind, base64, comment } = self;
        f.write_str(format!("{options} {kind} {base64} {comment}").trim())
    }
}

/// The positions of spaces and tabs outside of quotes.
fn unquoted_blanks(text: &str) -> impl Iterator<Item = usize> {
    let (mut is_quoted, mut is_escaped) = (false, false);
    text.char_indices().filter_map(move |(at, c)| {
        is_quoted ^= c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        (matches!(c, ' ' | '\t') && !is_quoted).then_some(at)
    })
}

#[cfg(test)]
mod tests {
    use super::AuthorizedKey;

    #[test]
    fn the_key_is_found_between_options_and_comment() {
        for line in [
            "ssh-rsa AAAA",
            " ssh-rsa \t AAAA  ssh-key-2024-01-01 b\r",
            r#"command="echo \"a ssh-b c\"",no-pty  ssh-ed25519 AAAA"#,
        ] {
            let key = AuthorizedKey::parse(line).unwrap();
            assert_eq!((key.base64.as_str(), key.has_valid_options()), ("AAAA", true), "{line}");
            assert_eq!(AuthorizedKey::parse(&key.to_string()), Some(key));
        }
        assert!(!AuthorizedKey::parse("my key: ssh-rsa AAAA").unwrap().has_valid_options());
        for line in ["", "no key", "ssh-rsa ", "# ssh-rsa AAAA"] {
            assert_eq!(AuthorizedKey::parse(line), None, "{line}");
        }
    }
}
