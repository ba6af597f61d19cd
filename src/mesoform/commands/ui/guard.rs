//! Refuses the requests of other web pages. Unlike the cluster's own ports, the proxy also refuses their reads.

use axum::http::uri::Authority;
use axum::http::{HeaderMap, header};

/// Unlike other host names, these cannot be rebound.
const OWN_HOSTS: [&str; 3] = ["127.0.0.1", "localhost", "[::1]"];

/// Returns the `Host` of a request from the proxy's own pages, or from no page. Its port may differ from
/// the proxy's, behind `ssh -L`.
pub fn check(headers: &HeaderMap) -> Result<Authority, &'static str> {
    let host = headers.get(header::HOST).and_then(|host| Authority::try_from(host.as_bytes()).ok());
    let host = host.filter(|host| OWN_HOSTS.contains(&host.host()));
    let host =
        host.ok_or("this address is not valid; use the one that `mesoform ui` has printed")?;
    let own_origin = format!("http://{host}");
    let has_other_origin =
        headers.get_all(header::ORIGIN).iter().any(|origin| *origin != own_origin);
    let mut sites = headers.get_all("sec-fetch-site").iter();
    if has_other_origin || sites.any(|site| site != "same-origin" && site != "none") {
        return Err(
            "this request comes from a web page of another origin; paste the address into the address bar",
        );
    }
    Ok(host)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_own_pages_and_the_address_bar_pass() {
        let passes = |host: &str, name: &str, value: &str| {
            let request = axum::http::Request::get("/").header("host", host).header(name, value);
            check(request.headers_ref().unwrap()).is_ok()
        };
        assert!(passes("127.0.0.1:7", "origin", "http://127.0.0.1:7"));
        assert!(passes("localhost:7", "sec-fetch-site", "none"));
        for origin in ["http://127.0.0.1:8", "http://a.localhost:7", "https://127.0.0.1:7", "null"]
        {
            assert!(!passes("127.0.0.1:7", "origin", origin), "{origin}");
        }
        for site in ["same-site", "cross-site"] {
            assert!(!passes("127.0.0.1:7", "sec-fetch-site", site), "{site}");
        }
        for host in ["rebound.example:7", "a.localhost:7", "127.0.0.1.example", ""] {
            assert!(!passes(host, "sec-fetch-site", "same-origin"), "{host}");
        }
    }
}
