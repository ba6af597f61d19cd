use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;

/// The first field of a line: the host names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Names {
    /// Comma-separated patterns with `*`, `?` and `!`.
    Patterns(Vec<Pattern>),
    /// `|1|salt|HMAC-SHA1(salt, name)`, both in base64.
    Hashed { salt: Vec<u8>, hash: Vec<u8> },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Pattern {
    negated: bool,
    text: String,
}

impl Names {
    /// Returns `None` for hashes that cannot be parsed, which OpenSSH ignores.
    pub fn parse(field: &str) -> Option<Self> {
        if let Some(rest) = field.strip_prefix("|1|") {
            let (salt, hash) = rest.split_once('|')?;
            let (salt, hash) = (STANDARD.decode(salt).ok()?, STANDARD.decode(hash).ok()?);
            return (hash.len() == 20 && salt.len() == 20).then_some(Self::Hashed { salt, hash });
        }
        if field.starts_with('|') {
            return None;
        }
        Some(Self::Patterns(field.split(',').filter_map(Pattern::parse).collect()))
    }

    /// Whether the line applies to this name (lower case, `[host]:port` for ports other than 22). A
    /// matching negated pattern excludes the line.
    pub fn match_name(&self, name: &str) -> bool {
        match self {
            Self::Hashed { salt, hash } => {
                let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, salt);
                hmac::verify(&key, name.as_bytes(), hash).is_ok()
            }
            Self::Patterns(patterns) => {
                let mut is_match = false;
                for pattern in patterns.iter().filter(|pattern| pattern.matches_name(name)) {
                    if pattern.negated {
                        return false;
                    }
                    is_match = true;
                }
                is_match
            }
        }
    }
}

/// Hashes a name as OpenSSH does with `HashKnownHosts`.
pub(super) fn hashed(name: &str, salt: &[u8]) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, salt);
    let hash = hmac::sign(&key, name.as_bytes());
    format!("|1|{}|{}", STANDARD.encode(salt), STANDARD.encode(hash.as_ref()))
}

impl Pattern {
    fn parse(text: &str) -> Option<Self> {
        let (negated, text) = match text.strip_prefix('!') {
            Some(rest) => (true, rest),
            None => (false, text),
        };
        (!text.is_empty()).then(|| Self { negated, text: text.to_lowercase() })
    }

    fn matches_name(&self, name: &str) -> bool {
        matches_wildcards(self.text.as_bytes(), name.as_bytes())
    }
}

/// `*` matches any bytes, `?` matches one. The running time is at most proportional to the product
/// of the two lengths, even for malicious patterns.
pub(crate) fn matches_wildcards(pattern: &[u8], name: &[u8]) -> bool {
    let (mut pattern_at, mut name_at) = (0, 0);
    // The position of the last `*` in the pattern, and the position in the name up to which it matches.
    let mut last_star: Option<(usize, usize)> = None;
    while name_at < name.len() {
        match pattern.get(pattern_at) {
            Some(b'*') => {
                last_star = Some((pattern_at, name_at));
                pattern_at += 1;
            }
            Some(&byte) if byte == b'?' || byte == name[name_at] => {
                pattern_at += 1;
                name_at += 1;
            }
            // Try again with one more byte for the last `*`.
            _ => match last_star {
                Some((star_at, matched)) => {
                    last_star = Some((star_at, matched + 1));
                    pattern_at = star_at + 1;
                    name_at = matched + 1;
                }
                None => return false,
            },
        }
    }
    pattern[pattern_at..].iter().all(|&byte| byte == b'*')
}
