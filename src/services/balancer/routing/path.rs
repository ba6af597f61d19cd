//! The form of a path that routes are compared with. Servers differ in how they read a path, and a
//! route must not depend on that: `/public/../admin` must not reach `/admin` by way of `/public`.

use percent_encoding::percent_decode_str;
use std::borrow::Cow;

/// Decodes `%XX`, and merges slashes and backslashes. Returns `None` for a path with the segment
/// `.` or `..`, also with parameters (`..;x`), which Java's servers ignore.
pub(super) fn canonical(path: &str) -> Option<Cow<'_, [u8]>> {
    let mut path: Cow<[u8]> = percent_decode_str(path).into();
    if path.contains(&b'\\') || path.windows(2).any(|pair| pair == b"//") {
        let bytes = path.to_mut();
        bytes.iter_mut().filter(|byte| **byte == b'\\').for_each(|byte| *byte = b'/');
        bytes.dedup_by(|next, previous| (*previous, *next) == (b'/', b'/'));
    }
    let is_dots = |segment: &[u8]| {
        matches!(segment.split(|byte| matches!(byte, b';' | 0)).next(), Some(b"." | b".."))
    };
    let has_dots = path.split(|byte| *byte == b'/').any(is_dots);
    (!has_dots).then_some(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn spelling_does_not_matter(
            segments in prop::collection::vec(("/|//|\\\\|%2[fF]|%5c", "a|%61"), 1..5),
        ) {
            let path: String = segments.iter().flat_map(|(slash, name)| [&**slash, &**name]).collect();
            prop_assert_eq!(canonical(&path).unwrap().into_owned(), b"/a".repeat(segments.len()));
        }

        #[test]
        fn dot_segments_are_refused(path in "/[a-z/]{0,5}(/|\\\\|%2f)(\\.|%2[eE]){1,2}(;x)?(/\\PC*)?") {
            prop_assert_eq!(canonical(&path), None);
        }
    }
}
