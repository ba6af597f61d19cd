use http::{HeaderMap, header};

/// The content types that a client accepts (RFC 9110, 12.5.1). Without an `Accept` header, all of
/// them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AcceptHeader(Vec<Range>);

/// One content type, or several with a wildcard, such as `text/*;q=0.5`.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Range {
    kind: String,
    /// The `q` parameter, in thousandths.
    quality: u16,
}

impl AcceptHeader {
    /// Combines all `Accept` headers of a request.
    pub fn of(headers: &HeaderMap) -> Self {
        let values = headers.get_all(header::ACCEPT).iter().filter_map(|v| v.to_str().ok());
        let ranges: Vec<Range> =
            values.flat_map(|v| v.split(',')).filter_map(Range::parse).collect();
        if ranges.is_empty() {
            return Self(vec![Range { kind: "*/*".to_owned(), quality: 1000 }]);
        }
        Self(ranges)
    }

    /// Whether `kind` (`type/subtype`, in lower case) is accepted.
    pub fn allows(&self, kind: &str) -> bool {
        let (quality, _) = self.rank(kind);
        quality > 0
    }

    /// Whether `kind` is accepted, and preferred to `other`. With equal quality, a type that is named
    /// explicitly is preferred to one that only matches a wildcard.
    pub fn prefers(&self, kind: &str, other: &str) -> bool {
        self.allows(kind) && self.rank(kind) > self.rank(other)
    }

    /// The quality of `kind` and the specificity of the range that sets it. The most specific range
    /// applies.
    fn rank(&self, kind: &str) -> (u16, u8) {
        let ranks =
            self.0.iter().filter_map(|range| Some((range.specificity(kind)?, range.quality)));
        ranks.max().map_or((0, 0), |(specificity, quality)| (quality, specificity))
    }
}

impl Range {
    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split(';').map(str::trim);
        let kind = parts.next().filter(|kind| !kind.is_empty())?.to_ascii_lowercase();
        let weight = parts.find_map(|p| p.strip_prefix("q=").or_else(|| p.strip_prefix("Q=")));
        let weight = weight.and_then(|weight| weight.parse::<f32>().ok()).unwrap_or(1.0);
        let quality = (weight.clamp(0.0, 1.0) * 1000.0) as u16;
        Some(Self { kind, quality })
    }

    /// How specifically this range matches `kind`; `None` if it does not match.
    fn specificity(&self, kind: &str) -> Option<u8> {
        // Java's `HttpURLConnection` sends `*` with the meaning of `*/*`.
        if self.kind == "*/*" || self.kind == "*" {
            return Some(1);
        }
        if self.kind == kind {
            return Some(3);
        }
        let prefix = self.kind.strip_suffix('*')?;
        (prefix.ends_with('/') && kind.starts_with(prefix)).then_some(2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::HeaderValue;

    const JSON: &str = "application/json";
    const TEXT: &str = "text/plain";

    fn accept(values: &[&'static str]) -> AcceptHeader {
        let mut headers = HeaderMap::new();
        for value in values {
            headers.append(header::ACCEPT, HeaderValue::from_static(value));
        }
        AcceptHeader::of(&headers)
    }

    #[test]
    fn media_types_in_the_header_are_accepted() {
        for accepted in [
            "application/json",
            "Application/JSON; charset=utf-8",
            "application/*",
            "*/*",
            "text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2",
            "text/plain, application/json;q=0.1",
            "",
        ] {
            assert!(accept(&[accepted]).allows(JSON), "{accepted}");
        }
        assert!(accept(&[]).allows(JSON));
        assert!(accept(&["text/plain", "application/json"]).allows(JSON));
        for refused in [
            "text/plain",
            "application/jsonx",
            "*/*, application/json;q=0",
            "application/x-protobuf",
        ] {
            assert!(!accept(&[refused]).allows(JSON), "{refused}");
        }
    }

    #[test]
    fn the_highest_quality_is_preferred() {
        for text in
            ["text/plain", "text/plain, */*", "text/plain, application/json;q=0.5", "text/*"]
        {
            assert!(accept(&[text]).prefers(TEXT, JSON), "{text}");
        }
        for json in ["", "*/*", "application/json", "application/json, text/plain", "text/html"] {
            assert!(!accept(&[json]).prefers(TEXT, JSON), "{json}");
        }
    }
}
