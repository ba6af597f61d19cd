//! Filters the fields of server-sent events, whose data is one line of JSON each.

use super::{MAX_BYTES, fields};
use axum::body::Body;
use futures::{TryStreamExt, future};

pub(super) fn filter(body: Body) -> Body {
    let mut lines = LineFilter::default();
    let chunks = body.into_data_stream().and_then(move |chunk| {
        future::ready(lines.push(&chunk).ok_or_else(|| axum::Error::new("an event is invalid")))
    });
    Body::from_stream(chunks.try_filter(|chunk| future::ready(!chunk.is_empty())))
}

#[derive(Debug, Default)]
struct LineFilter {
    incomplete_line: Vec<u8>,
}

impl LineFilter {
    /// The filtered lines that `chunk` completes. `None` if one is too long, or its data is no JSON.
    fn push(&mut self, chunk: &[u8]) -> Option<Vec<u8>> {
        let mut filtered = Vec::new();
        for piece in chunk.split_inclusive(|byte| *byte == b'\n') {
            self.incomplete_line.extend_from_slice(piece);
            if self.incomplete_line.len() > MAX_BYTES {
                return None;
            }
            if !piece.ends_with(b"\n") {
                break;
            }
            let line = std::mem::take(&mut self.incomplete_line);
            match line.strip_prefix(b"data:") {
                Some(json) => {
                    filtered.extend([&b"data: "[..], &fields::filter(json)?, b"\n"].concat())
                }
                None => filtered.extend(line),
            }
        }
        Some(filtered)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn events(secret: &str) -> String {
        format!("\nevent: a\ndata: {{\"env\":{{\"KÉY\":\"{secret}\"}}}}\n\n").repeat(3)
    }

    proptest! {
        #[test]
        fn the_result_does_not_depend_on_the_chunks(size in 1..200usize) {
            let (mut lines, stream) = (LineFilter::default(), events("hunter2"));
            let chunks = stream.as_bytes().chunks(size);
            let filtered: Vec<u8> = chunks.flat_map(|chunk| lines.push(chunk).unwrap()).collect();
            prop_assert_eq!(String::from_utf8(filtered).unwrap(), events("(hidden)"));
        }
    }

    #[test]
    fn data_that_is_no_json_ends_the_stream() {
        assert_eq!(LineFilter::default().push(b"data: KEY=hunter2\n"), None);
    }
}
