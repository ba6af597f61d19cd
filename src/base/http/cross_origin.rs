//! Protection against cross-site request forgery: requests that a web page of another origin makes
//! a user's browser send.
//! The browser adds the password or the certificate that it has for this server, so authentication
//! does not stop such requests. They are recognised by two headers that web pages cannot set and
//! that other clients do not send: `Sec-Fetch-Site`, which browsers send to HTTPS and loopback
//! addresses, and `Origin`.

use crate::dns_rebinding::authority;
use crate::response::error_response;
use axum::response::Response;
use http::uri::Authority;
use http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header};

const FETCH_SITE: &str = "sec-fetch-site";
/// The browser's `Host` header, if a reverse proxy has replaced it. This header is trusted from any
/// client: a web page can only set it after a preflight request, which no mesoform server allows.
const FORWARDED_HOST: &str = "x-forwarded-host";

/// Returns the 403 response for a cross-origin request with an unsafe method, and `None` for
/// all other requests. [`crate::HttpServer`] calls this for every request. Other HTTP servers have
/// to call it themselves.
// The quorum calls this for each request. Inlined there, it is optimised even when this crate is not.
#[inline]
pub fn refuse_cross_origin(method: &Method, uri: &Uri, headers: &HeaderMap) -> Option<Response> {
    let is_from_browser = headers.contains_key(header::ORIGIN) || headers.contains_key(FETCH_SITE);
    if method.is_safe() || !is_from_browser {
        return None;
    }
    let message = foreign_origin_message(uri, headers)?;
    Some(error_response(StatusCode::FORBIDDEN, message))
}

/// The error message for a request from another origin; `None` if the request is from this server's
/// own pages, or not from a web page.
fn foreign_origin_message(uri: &Uri, headers: &HeaderMap) -> Option<String> {
    let sites: Vec<&HeaderValue> = headers.get_all(FETCH_SITE).iter().collect();
    if !sites.is_empty() {
        let site = sites.into_iter().find(|site| *site != "same-origin" && *site != "none")?;
        return Some(format!(
            "this request comes from a web page of another origin (Sec-Fetch-Site: {}), which may not change \
             anything here; use a page of this server, or a client other than a browser",
            text(site)
        ));
    }
    let host = authority(uri, headers).unwrap_or_default();
    let forwarded = headers.get(FORWARDED_HOST).and_then(|value| value.to_str().ok());
    // Each proxy may have added a value. The first one is the browser's.
    let forwarded = forwarded.and_then(|hosts| hosts.split(',').next()).map(str::trim);
    let is_own = |origin: &&HeaderValue| {
        is_origin_of(origin, &host) || forwarded.is_some_and(|host| is_origin_of(origin, host))
    };
    let origin = headers.get_all(header::ORIGIN).iter().find(|origin| !is_own(origin))?;
    Some(format!(
        "this request comes from a web page of another origin (Origin: {}, Host: {host}), which may not change \
         anything here; if that is this server's address at a reverse proxy, have the proxy pass on the browser's \
         Host, or send it as X-Forwarded-Host",
        text(origin)
    ))
}

/// Whether `origin` (`https://host:port`) is the origin of `host` (`host:port`). A proxy may
/// terminate TLS, so the scheme only sets the default port.
fn is_origin_of(origin: &HeaderValue, host: &str) -> bool {
    let Ok(origin) = Uri::try_from(origin.as_bytes()) else { return false };
    let (Some(origin_authority), Ok(host)) = (origin.authority(), host.parse::<Authority>()) else {
        return false;
    };
    let default_port = match origin.scheme_str() {
        Some("http") => 80,
        Some("https") => 443,
        _ => return false,
    };
    let port = |authority: &Authority| authority.port_u16().unwrap_or(default_port);
    origin_authority.host().eq_ignore_ascii_case(host.host())
        && port(origin_authority) == port(&host)
}

fn text(value: &HeaderValue) -> &str {
    value.to_str().unwrap_or("unreadable")
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::Request;

    /// Whether a POST to `host` with these headers passes.
    fn passes(host: &str, headers: &[(&str, &str)]) -> bool {
        let request = Request::post("/v2/apps").header("host", host);
        let request =
            headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        let (parts, ()) = request.body(()).unwrap().into_parts();
        refuse_cross_origin(&parts.method, &parts.uri, &parts.headers).is_none()
    }

    #[test]
    fn sec_fetch_site_decides_if_it_is_present() {
        for site in ["same-origin", "none"] {
            assert!(
                passes("h:1", &[("sec-fetch-site", site), ("origin", "https://proxy")]),
                "{site}"
            );
        }
        for site in ["cross-site", "same-site", "Same-Origin", ""] {
            assert!(
                !passes("h:1", &[("sec-fetch-site", site), ("origin", "http://h:1")]),
                "{site}"
            );
        }
        assert!(!passes(
            "h",
            &[("sec-fetch-site", "same-origin"), ("sec-fetch-site", "cross-site")]
        ));
    }

    #[test]
    fn without_sec_fetch_site_the_origin_must_be_the_host() {
        for (host, origin) in [
            ("h:8080", "http://h:8080"),
            ("H.example", "http://h.example"),
            ("h:80", "http://h"),
            ("h", "https://h:443"),
            ("[::1]:8080", "http://[::1]:8080"),
        ] {
            assert!(passes(host, &[("origin", origin)]), "{host} {origin}");
        }
        for (host, origin) in [
            ("h:8080", "http://h:31000"),
            ("h:8080", "http://h"),
            ("h", "https://h:80"),
            ("h", "http://evil.example"),
            ("h", "http://h.evil.example"),
            ("h", "null"),
            ("null", "null"),
            ("h", ""),
            ("h", "h"),
            ("h", "file://"),
            ("h", "moz-extension://h"),
        ] {
            assert!(!passes(host, &[("origin", origin)]), "{host} {origin}");
        }
        assert!(!passes("h", &[("origin", "http://h"), ("origin", "http://evil.example")]));
        assert!(passes("h", &[]), "clients other than browsers send neither header");
    }

    #[test]
    fn a_proxy_may_name_the_browsers_host() {
        let at_proxy = |forwarded| {
            passes("10.0.0.1:8080", &[("origin", "http://ui"), ("x-forwarded-host", forwarded)])
        };
        assert!(at_proxy("ui") && at_proxy("ui:80, inner:8080"));
        assert!(!at_proxy("inner, ui") && !at_proxy(""));
    }

    #[test]
    fn reads_pass_from_any_origin() {
        for method in [Method::GET, Method::HEAD, Method::OPTIONS] {
            let request = Request::builder().method(&method).header("sec-fetch-site", "cross-site");
            let (parts, ()) = request.body(()).unwrap().into_parts();
            assert!(refuse_cross_origin(&method, &parts.uri, &parts.headers).is_none(), "{method}");
        }
    }
}
