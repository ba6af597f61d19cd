//! The routes that a port without routes would have.

use super::HttpRoute;
use super::labels::{MAX_ITEMS, items, parse_host};
use mesoform_api::labels::Labels;

/// A mistake in these labels may be the reason why the port is hidden, so this takes what it can.
pub(super) fn routes(labels: &Labels, index: usize, default_host: Option<&str>) -> Vec<HttpRoute> {
    let words = |suffix| {
        let text = labels.get(&format!("HAPROXY_{index}_{suffix}")).map_or("", String::as_str);
        items(text).take(MAX_ITEMS)
    };
    let paths = words("PATH").filter(|word| !word.starts_with('-'));
    let mut paths: Vec<_> = paths
        .map(|path| format!("/{}", path.trim_start_matches('/').trim_end_matches('*')))
        .collect();
    paths.extend(paths.is_empty().then(|| "/".to_owned()));
    let ignore_case = words("PATH").any(|word| word == "-i");
    let host_in = |url: &str| parse_host(url.rsplit("://").next()?.split([':', '/']).next()?);
    let hosts = words("VHOST").filter_map(host_in).map(|host| (host, false));
    let mut routes = Vec::new();
    for (host, is_default) in hosts.chain(default_host.map(|host| (host.to_owned(), true))) {
        let route = |path| HttpRoute { host: host.clone(), path, ignore_case, is_default };
        routes.extend(paths.iter().cloned().map(route));
    }
    routes
}
