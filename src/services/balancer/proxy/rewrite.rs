//! The changes that an app's labels make to requests and responses.

use http::HeaderName;
use http::header::{CONTENT_LOCATION, LOCATION};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Uri};
use mesoform_endpoints::routes::{HeaderAction, HeaderRule};
use percent_encoding::percent_decode_str;

pub(super) fn apply(rules: &[HeaderRule], headers: &mut HeaderMap) {
    for HeaderRule { name, action } in rules {
        match action {
            HeaderAction::Set(value) => drop(headers.insert(name, value.clone())),
            HeaderAction::Add(value) => drop(headers.append(name, value.clone())),
            HeaderAction::Remove => drop(headers.remove(name)),
        }
    }
}

/// Like [`apply`]. CGI and WSGI read `_` like `-`, so the client's headers with that spelling go, too.
pub(super) fn apply_to_request(rules: &[HeaderRule], headers: &mut HeaderMap) {
    let as_variable = |name: &HeaderName| name.as_str().replace('_', "-");
    for rule in rules.iter().filter(|rule| !matches!(rule.action, HeaderAction::Add(_))) {
        let others = headers.keys().filter(|name| name.as_str().len() == rule.name.as_str().len());
        for name in Vec::from_iter(
            others.filter(|name| as_variable(name) == as_variable(&rule.name)).cloned(),
        ) {
            headers.remove(name);
        }
    }
    apply(rules, headers);
}

/// Removes `prefix` from the path, and names it in `X-Forwarded-Prefix`, as Traefik does.
pub(super) fn remove_prefix(head: &mut Parts, prefix: &str) {
    let Some(rest) = without_prefix(head.uri.path(), prefix) else { return };
    let query = head.uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    let target = format!("/{}{query}", rest.strip_prefix('/').unwrap_or(rest));
    if let (Ok(uri), Ok(prefix)) = (Uri::try_from(target), HeaderValue::try_from(prefix)) {
        head.uri = uri;
        head.headers.insert("x-forwarded-prefix", prefix);
    }
}

/// Compares whole segments, so that `/api../x` does not become `/../x`. Like marathon-lb, it ignores case.
fn without_prefix<'a>(path: &'a str, prefix: &str) -> Option<&'a str> {
    let decode = |text| percent_decode_str(text).map(|byte| byte.to_ascii_lowercase());
    let mut segments = prefix.split('/').filter(|segment| !segment.is_empty());
    segments.try_fold(path, |rest, segment| {
        let rest = rest.trim_start_matches('/');
        let (first, rest) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        decode(first).eq(decode(segment)).then_some(rest)
    })
}

/// Puts `prefix` before the paths in which a response refers to `host`, unless they have it.
pub(super) fn prefix_locations(headers: &mut HeaderMap, prefix: &str, host: &str) {
    for name in [LOCATION, CONTENT_LOCATION] {
        let url = headers.get(&name).and_then(|url| url.to_str().ok());
        let prefixed =
            url.and_then(|url| HeaderValue::try_from(with_prefix(url, prefix, host)?).ok());
        if let Some(url) = prefixed {
            headers.insert(name, url);
        }
    }
}

fn with_prefix(url: &str, prefix: &str, host: &str) -> Option<String> {
    let path = match ["http://", "https://", "//"].iter().find_map(|start| url.strip_prefix(start))
    {
        Some(rest) => {
            let (authority, path) = rest.split_at(rest.find('/')?);
            authority.split(':').next()?.eq_ignore_ascii_case(host).then_some(path)?
        }
        None => url.starts_with('/').then_some(url)?,
    };
    let lacks_prefix = without_prefix(path.split(['?', '#']).next()?, prefix).is_none();
    lacks_prefix.then(|| format!("{}{prefix}{path}", &url[..url.len() - path.len()]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_segments_are_removed() {
        let paths = ["/a/b", "//A/%62/c", "/a/b/", "/a/bc", "/a/b../c", "/c/a/b"];
        assert_eq!(
            paths.map(|it| without_prefix(it, "/a/b")),
            [Some(""), Some("/c"), Some("/"), None, None, None]
        );
    }

    #[test]
    fn only_own_locations_get_the_prefix() {
        let prefixed = |url| with_prefix(url, "/app", "a.org");
        assert_eq!(prefixed("/login?x").unwrap(), "/app/login?x");
        assert_eq!(prefixed("http://A.org:81/").unwrap(), "http://A.org:81/app/");
        assert_eq!(
            ["https://b.org/x", "//b.org/x", "login", "/app/x", "/app?x"].map(prefixed),
            [const { None }; 5]
        );
    }
}
