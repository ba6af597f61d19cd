//! The embedded files. Add each new file of `pages` to `FILES`; a test compares the two.

use crate::StartPage;
use axum::body::Bytes;

macro_rules! embed {
    ($($name:literal,)*) => {
        &[$(($name, include_str!(concat!("pages/", $name)))),*]
    };
}

/// The name below `/ui/` and the content of each file.
pub const FILES: &[(&str, &str)] = embed!["vendor/lit-html.LICENSE.txt", "vendor/lit-html.js",];

pub const INDEX: &str = include_str!("pages/index.html");

#[derive(Debug, Clone)]
pub struct File {
    pub content_type: &'static str,
    pub content: Bytes,
}

impl File {
    pub fn find(name: &str) -> Option<Self> {
        let (_, content) = FILES.iter().copied().find(|(known, _)| *known == name)?;
        let content_type = match name.rsplit('.').next() {
            Some("js") => "text/javascript; charset=utf-8",
            Some("css") => "text/css; charset=utf-8",
            Some("svg") => "image/svg+xml",
            _ => "text/plain; charset=utf-8",
        };
        Some(Self { content_type, content: Bytes::from_static(content.as_bytes()) })
    }

    /// The page itself. It lists all modules, since the browser would otherwise need a round trip for each level of
    /// imports.
    pub fn index(start: StartPage) -> Self {
        let start = match start {
            StartPage::Apps => "apps",
            StartPage::Cluster => "cluster",
        };
        let modules = FILES.iter().filter(|(name, _)| name.ends_with(".js"));
        let links: Vec<String> = modules
            .map(|(name, _)| format!(r#"<link rel="modulepreload" href="{name}">"#))
            .collect();
        let page = INDEX.replace("START_PAGE", start).replace("<!-- MODULES -->", &links.concat());
        Self { content_type: "text/html; charset=utf-8", content: page.into() }
    }
}
