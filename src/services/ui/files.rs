//! The embedded files. Add each new file of `pages` to `FILES`; a test compares the two.

use crate::StartPage;
use axum::body::Bytes;

macro_rules! embed {
    ($($name:literal,)*) => {
        &[$(($name, include_str!(concat!("pages/", $name)))),*]
    };
}

/// The name below `/ui/` and the content of each file.
pub const FILES: &[(&str, &str)] = embed![
    "apps/actions.js",
    "apps/app.js",
    "apps/canary.js",
    "apps/configuration.js",
    "apps/data.js",
    "apps/deployments.js",
    "apps/diagnosis.js",
    "apps/first-app.js",
    "apps/history.js",
    "apps/instances.js",
    "apps/list.js",
    "apps/phases.js",
    "apps/releases.js",
    "apps/requests.js",
    "apps/scaling.js",
    "apps/status.js",
    "apps/versions.js",
    "apps/secrets.js",
    "apps/volumes.js",
    "cluster/agents.js",
    "cluster/backups.js",
    "cluster/certificates.js",
    "cluster/frameworks.js",
    "cluster/overview.js",
    "cluster/sandbox.js",
    "cluster/task.js",
    "cluster/tasks.js",
    "core/address.js",
    "core/api.js",
    "core/changes.js",
    "core/definition.js",
    "core/format.js",
    "core/resources.js",
    "core/session.js",
    "core/state.js",
    "core/stream.js",
    "editor/draft.js",
    "editor/editor.js",
    "editor/fields.js",
    "editor/form.js",
    "editor/review.js",
    "editor/secrets.js",
    "icon.svg",
    "jobs/actions.js",
    "jobs/job.js",
    "jobs/list.js",
    "jobs/pictures.js",
    "jobs/status.js",
    "main.js",
    "parts/dialog.js",
    "parts/differences.js",
    "parts/graphics.js",
    "parts/icons.js",
    "parts/layout.js",
    "parts/load.js",
    "parts/log-buffer.js",
    "parts/log-lines.js",
    "parts/logs.js",
    "parts/menu.js",
    "parts/messages.js",
    "parts/problems.js",
    "parts/table.js",
    "parts/task-parts.js",
    "parts/usage.js",
    "shell/bookmarks.js",
    "shell/finder.js",
    "shell/frame.js",
    "shell/routes.js",
    "shell/settings.js",
    "shell/shortcuts.js",
    "style.css",
    "vendor/lit-html.LICENSE.txt",
    "vendor/lit-html.js",
];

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
