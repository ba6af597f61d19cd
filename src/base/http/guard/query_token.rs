//! Takes tokens out of the query, before any route or log sees it.

use crate::TOKEN_PREFIX;
use crate::tokens::CONSUL_TOKEN;
use http::request::Parts;
use http::{HeaderValue, Uri};

/// Several clients for Consul send their token as a parameter. On other paths, it opens nothing.
const CONSUL_PATHS: [&str; 2] = ["/v1/kv", "/v1/agent/self"];

pub(super) fn move_to_header(parts: &mut Parts) {
    let is_token = |pair: &&str| {
        pair.split_once('=').is_some_and(|(name, value)| {
            name.eq_ignore_ascii_case("token")
                || name.ends_with("token") && value.starts_with(TOKEN_PREFIX)
        })
    };
    let Some(query) = parts.uri.query().filter(|query| query.split('&').any(|it| is_token(&it)))
    else {
        return;
    };
    let (tokens, others): (Vec<&str>, Vec<&str>) = query.split('&').partition(is_token);
    let path = parts.uri.path();
    let token = tokens.iter().find_map(|pair| pair.strip_prefix("token="));
    let token = token.filter(|_| CONSUL_PATHS.iter().any(|start| path.starts_with(start)));
    // A token has no character that needs an escape, but one from a file may have the end of its line.
    let token = token.and_then(|token| token.split('%').next()).filter(|token| !token.is_empty());
    if let Some(mut value) = token.and_then(|token| HeaderValue::from_str(token).ok()) {
        value.set_sensitive(true);
        // As in Consul, the parameter wins over the header.
        parts.headers.insert(CONSUL_TOKEN, value);
    }
    let separator = if others.is_empty() { "" } else { "?" };
    let target = format!("{path}{separator}{}", others.join("&"));
    let mut uri = parts.uri.clone().into_parts();
    uri.path_and_query = target.try_into().ok();
    parts.uri = Uri::from_parts(uri).unwrap_or_default();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_token_stays_in_the_query() {
        for (target, rest, header) in [
            ("/v1/kv/a?token=mft_1", "/v1/kv/a", Some("mft_1")),
            (
                "https://h/v1/kv/a?raw&token=mft_1%0A&cas=1",
                "https://h/v1/kv/a?raw&cas=1",
                Some("mft_1"),
            ),
            ("/v1/kv/a?token=", "/v1/kv/a", None),
            ("/v2/apps?force=true&Token=x&access_token=mft_1", "/v2/apps?force=true", None),
            ("/v2/apps?id=token", "/v2/apps?id=token", None),
        ] {
            let (mut parts, ()) = http::Request::get(target).body(()).unwrap().into_parts();
            move_to_header(&mut parts);
            let found = parts.headers.get(CONSUL_TOKEN).map(|value| value.to_str().unwrap());
            assert_eq!((parts.uri.to_string().as_str(), found), (rest, header));
        }
    }
}
