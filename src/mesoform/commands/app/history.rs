//! The stored versions of an app, and the releases of a group.

use super::status;
use crate::commands::api::{ApiClient, ErrorResponse};
use crate::commands::session::{Session, print_event};
use crate::render::{self, Table};
use mesoform_api::Route as _;
use mesoform_api::apps::{Version, VersionList, VersionOutcome as Outcome};
use mesoform_api::releases::PastRelease;
use mesoform_api::routes::{ListReleases, ListVersions, ShowVersion};
use serde::Serialize;
use serde_json::Value;

const SHOWN_RELEASES: usize = 10;

#[derive(Serialize)]
pub struct History(VersionList);

impl History {
    pub async fn read(client: &ApiClient, app: &str) -> anyhow::Result<Self> {
        client.ask(ListVersions.at(&[app])).await.map(Self)
    }

    /// Begins with the current version.
    pub fn versions(&self) -> &[String] {
        &self.0.versions
    }

    pub fn outcome(&self, version: &str) -> Outcome {
        self.entry(version).map_or(Outcome::Unknown, |entry| entry.outcome)
    }

    /// The earlier versions that have not failed, newest first.
    pub fn usable_versions(&self) -> impl Iterator<Item = &String> {
        self.versions().iter().skip(1).filter(|it| self.outcome(it) != Outcome::NeverReady)
    }

    /// The version with its outcome and its change.
    pub fn describe(&self, version: &str) -> String {
        let Some(entry) = self.entry(version) else { return version.to_owned() };
        let outcome = match entry.outcome {
            _ if entry.is_undone => "undone",
            Outcome::Ready => "was ready",
            Outcome::Untested => "never started",
            Outcome::NeverReady => "never ready",
            Outcome::Unknown => "not recorded",
        };
        let change = match entry.changed.as_deref() {
            None => "oldest version".to_owned(),
            Some([]) => "restart".to_owned(),
            Some(fields) => format!("changed {}", fields.join(", ")),
        };
        let source = self.source(version);
        let separator = if source.is_empty() { "" } else { "; " };
        format!("{version}  {outcome:<13}  {source}{separator}{change}")
    }

    /// The commit and the author of the release of a version.
    pub fn source(&self, version: &str) -> String {
        self.entry(version).map(|entry| status::source(&entry.source)).unwrap_or_default()
    }

    /// The same for the last release that the app still has. Scaling, restarting and undoing make later versions.
    pub fn current_source(&self) -> String {
        let standing = self.0.history.iter().filter(|it| !it.is_undone);
        let mut sources = standing.map(|entry| status::source(&entry.source));
        sources.find(|source| !source.is_empty()).unwrap_or_default()
    }

    fn entry(&self, version: &str) -> Option<&Version> {
        self.0.history.iter().find(|entry| entry.version == version)
    }
}

pub async fn definition(client: &ApiClient, app: &str, version: &str) -> anyhow::Result<Value> {
    client.ask(ShowVersion.at(&[app, version])).await
}

/// The releases of an app or a group, newest first. `None` for a cluster before version 0.6.
pub async fn releases(client: &ApiClient, id: &str) -> anyhow::Result<Option<Vec<PastRelease>>> {
    match client.ask(ListReleases.at(&[id])).await {
        Err(error) if error.downcast_ref().is_some_and(ErrorResponse::is_unknown_route) => Ok(None),
        answer => Ok(Some(answer?.releases)),
    }
}

pub async fn print_releases(session: &Session, group: &str) -> anyhow::Result<()> {
    let releases = releases(&session.client, group).await?.unwrap_or_default();
    if session.is_json() || releases.is_empty() {
        releases.iter().for_each(|release| print_event("release", release));
        return Ok(());
    }
    let mut table = Table::new(&["RELEASE", "STATE", "COMMIT", "BY", "CHANGE"]);
    for release in releases.into_iter().take(SHOWN_RELEASES) {
        let state = match release.failure {
            Some(_) => "failed",
            None if release.is_rollback => "rollback",
            None => "deployed",
        };
        let [commit, author] =
            [release.source.commit, release.source.author].map(|it| it.unwrap_or("-".to_owned()));
        let change = release.failure.unwrap_or(release.changed.join(", "));
        table.row(vec![release.version, state.to_owned(), commit, author, change]);
    }
    Ok(render::print_result(&format!("\n{}", table.text(render::width())))?)
}
