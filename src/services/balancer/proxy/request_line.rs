//! Escapes the characters in a request's target that clients send unescaped, and that hyper refuses.

use percent_encoding::percent_encode_byte;

/// Where in a target the last bytes have ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum RequestLine {
    #[default]
    Elsewhere,
    Path,
    Query,
}

impl RequestLine {
    /// The replacement for `bytes`, if they need one. They must begin within the head of a request.
    /// Only their first line changes, so the body keeps its bytes and its length.
    pub fn escape(&mut self, bytes: &[u8]) -> Option<Vec<u8>> {
        let mut start = 0;
        if *self == Self::Elsewhere {
            start = 1 + bytes
                .iter()
                .position(|byte| !byte.is_ascii_uppercase())
                .filter(|it| *it > 0)?;
            *self = bytes[start - 1..].starts_with(b" /").then_some(Self::Path)?;
        }
        let length = bytes[start..].iter().position(|byte| *byte <= b' ');
        let (target, rest) = bytes[start..].split_at(length.unwrap_or(bytes.len() - start));
        let (is_utf8, mut escaped) = (str::from_utf8(target).is_ok(), None);
        for (index, byte) in target.iter().copied().enumerate() {
            let is_refused = match byte {
                b'?' => {
                    *self = Self::Query;
                    false
                }
                b'`' => *self == Self::Path,
                b'"' => *self == Self::Query,
                b'<' | b'>' => true,
                _ => !byte.is_ascii() && !is_utf8,
            };
            if is_refused {
                let text = escaped.get_or_insert_with(|| bytes[..start + index].to_vec());
                text.extend(percent_encode_byte(byte).bytes());
            } else if let Some(text) = &mut escaped {
                text.push(byte);
            }
        }
        if !rest.is_empty() {
            *self = Self::Elsewhere;
        }
        escaped.map(|text| [&text, rest].concat())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use percent_encoding::percent_decode;
    use proptest::prelude::*;

    fn escape(parts: &[&[u8]]) -> Vec<u8> {
        let mut line = RequestLine::default();
        parts.iter().flat_map(|part| line.escape(part).unwrap_or_else(|| part.to_vec())).collect()
    }

    proptest! {
        #[test]
        fn every_target_becomes_valid_and_keeps_its_meaning(
            target in prop::collection::vec((b'!'..=255).prop_filter("", |it| !b"#%\x7f".contains(it)), 1..40),
            cut: prop::sample::Index,
        ) {
            let (first, second) = target.split_at(cut.index(target.len()));
            let end = b" HTTP/1.1\r\nA: <\r\n\r\nGET /<";
            let text = escape(&[&[b"GET /", first].concat(), &[second, end].concat()]);
            let escaped = text.strip_prefix(b"GET ").and_then(|it| it.strip_suffix(end)).unwrap();
            prop_assert!(http::Uri::try_from(escaped).is_ok());
            prop_assert_eq!(percent_decode(&escaped[1..]).collect::<Vec<_>>(), target);
        }

        #[test]
        fn nothing_changes_after_the_first_line(first in "(GET /)?\\PC{0,9}", rest: Vec<u8>) {
            let rest = [b"\n", &rest[..]].concat();
            prop_assert!(escape(&[&[first.as_bytes(), &rest].concat()]).ends_with(&rest));
        }
    }
}
