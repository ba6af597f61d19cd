//! The web UI: its files, and the routes that serve them.
//!
//! The folder `pages` has plain ES modules and one style sheet, which are embedded as they are. `pages/main.js`
//! explains their structure. Masters and schedulers serve the same files; only the start page differs.

mod files;
#[cfg(test)]
mod tests;

use axum::Router;
use axum::extract::Path;
use axum::http::{HeaderMap, HeaderName, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use files::File;

/// The page may load only our own files and call only its own origin. Trusted types make the browser refuse text
/// where it would parse HTML, except for the templates of lit-html.
const CONTENT_SECURITY_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; \
    img-src 'self'; connect-src 'self'; form-action 'self'; frame-ancestors 'none'; base-uri 'none'; \
    require-trusted-types-for 'script'; trusted-types lit-html";

const HEADERS: [(HeaderName, &str); 4] = [
    (header::CONTENT_SECURITY_POLICY, CONTENT_SECURITY_POLICY),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    // With `no-referrer`, the page's own requests could have `Origin: null`, and would be refused.
    (header::REFERRER_POLICY, "same-origin"),
    // The browser asks again each time, so that it never mixes the files of two versions.
    (header::CACHE_CONTROL, "no-cache"),
];

/// The screen that the UI shows if the address names none.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StartPage {
    Apps,
    Cluster,
}

/// Serves `/ui/` and the files below it, and redirects `/` and `/ui` there.
pub fn router(start: StartPage) -> Router {
    let index = File::index(start);
    // The location is relative, so that it also works behind a proxy that adds a prefix to the path.
    let redirect = get(|| async { (StatusCode::FOUND, [(header::LOCATION, "ui/")]) });
    Router::new()
        .route("/", redirect.clone())
        .route("/ui", redirect)
        .route("/ui/", get(move |headers: HeaderMap| async move { respond(index, &headers) }))
        .route("/ui/{*name}", get(serve_file))
}

/// Whether `path` is one of the routes of [`router`].
pub fn serves(path: &str) -> bool {
    matches!(path, "/" | "/ui") || path.starts_with("/ui/")
}

async fn serve_file(Path(name): Path<String>, headers: HeaderMap) -> Response {
    match File::find(&name) {
        Some(file) => respond(file, &headers),
        None if name == "index.html" => {
            (StatusCode::FOUND, [(header::LOCATION, "./")]).into_response()
        }
        None => (StatusCode::NOT_FOUND, HEADERS, "The web UI has no such file.\n").into_response(),
    }
}

fn respond(file: File, request: &HeaderMap) -> Response {
    let tag = format!("\"{:x}-{:08x}\"", file.content.len(), crc32fast::hash(&file.content));
    let known = request.get_all(header::IF_NONE_MATCH).iter();
    let mut known = known.filter_map(|tags| tags.to_str().ok()).flat_map(|tags| tags.split(','));
    // Proxies that compress a response mark its tag as weak.
    let is_unchanged = known.any(|known| known.trim().trim_start_matches("W/") == tag);
    let tag = [(header::ETAG, tag)];
    if is_unchanged {
        return (StatusCode::NOT_MODIFIED, HEADERS, tag).into_response();
    }
    (HEADERS, tag, [(header::CONTENT_TYPE, file.content_type)], file.content).into_response()
}
