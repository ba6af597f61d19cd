//! The redirects that the balancer answers itself: to HTTPS, to another name, and from the root.

use super::headers::{self, Sender};
use super::refusal::{Refusal, text_response};
use super::response_body::ResponseBody;
use super::{Client, PortKind};
use http::header::{HOST, LOCATION};
use http::request::Parts;
use http::{HeaderValue, Method, Response, StatusCode};
use mesoform_endpoints::routes::RouteOptions;

pub(super) fn of(
    client: &Client,
    options: &RouteOptions,
    sender: Sender,
    head: &Parts,
) -> Result<Option<Response<ResponseBody>>, Refusal> {
    let origin = match client.kind {
        PortKind::Service => None,
        PortKind::Http | PortKind::Https => other_origin(client, options, sender, head)?,
    };
    let path = options.redirect_root.as_deref().filter(|_| head.uri.path() == "/");
    if origin.is_none() && path.is_none() {
        return Ok(None);
    }
    let own = head.uri.path_and_query().map(|it| it.as_str()).filter(|it| it.starts_with('/'));
    let url = origin.unwrap_or_default() + path.or(own).unwrap_or("/");
    // After 301, clients repeat a POST as a GET.
    let status = match head.method {
        Method::GET | Method::HEAD => StatusCode::MOVED_PERMANENTLY,
        _ => StatusCode::PERMANENT_REDIRECT,
    };
    let location = HeaderValue::try_from(&url).map_err(|_| Refusal::BadPath)?;
    let mut response = text_response(status, format!("{url}\n"));
    response.headers_mut().insert(LOCATION, location);
    Ok(Some(response))
}

/// Scheme, host and port, if the request must use others.
fn other_origin(
    client: &Client,
    options: &RouteOptions,
    sender: Sender,
    head: &Parts,
) -> Result<Option<String>, Refusal> {
    let needs_tls = options.redirect_to_https && !sender.uses_tls;
    if !needs_tls && options.redirect_to_host.is_none() {
        return Ok(None);
    }
    let own = headers::host_name(&head.headers);
    let host = options.redirect_to_host.as_deref().or(own.as_deref()).ok_or(Refusal::BadHost)?;
    let port = match needs_tls {
        // The proxy has the usual ports, and this balancer has others.
        true if client.port_header == "80" && client.port != 80 => None,
        true => client.state.https_port.filter(|port| *port != 443),
        false if own.as_deref() == Some(host) => return Ok(None),
        false => head.headers.get(HOST).and_then(headers::port_in),
    };
    let scheme = if needs_tls || sender.uses_tls { "https" } else { "http" };
    Ok(Some(format!(
        "{scheme}://{host}{}",
        port.map(|port| format!(":{port}")).unwrap_or_default()
    )))
}
