//! Finds the app that the user means.

use super::status::{self, Detail};
use crate::commands::api::{ApiClient, ErrorResponse};
use anyhow::anyhow;
use mesoform_api::Route as _;
use mesoform_api::apps::AppStatus;
use mesoform_api::projects::ProjectStatus;
use mesoform_api::routes::ShowProject;
use mesoform_inventory::closest_name;

const MAX_SUGGESTIONS: usize = 5;

/// `web` and `/web/` are `/web`.
pub fn absolute(id: &str) -> String {
    let parts: Vec<&str> = id.split('/').filter(|part| !part.is_empty()).collect();
    format!("/{}", parts.join("/"))
}

/// Whether `app` has the absolute `path`, or is in the group with that path.
pub fn is_at(app: &str, path: &str) -> bool {
    let rest = app.strip_prefix(path.trim_end_matches('/'));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// The app with its instances.
///
/// # Errors
/// The app does not exist. The message names similar ones.
pub async fn find_app(client: &ApiClient, id: &str) -> anyhow::Result<AppStatus> {
    let id = absolute(&resolve(client, id).await);
    let apps = status::read(client, &[&id], Detail::Instances).await?;
    match apps.into_iter().find(|app| app.id == id && app.version.is_some()) {
        Some(app) => Ok(app),
        None => Err(not_found(client, &id).await),
    }
}

/// A cluster of version 0.4 knows no project.
pub async fn project(client: &ApiClient, group: &str) -> anyhow::Result<ProjectStatus> {
    match client.ask(ShowProject.at(&[group.trim_start_matches('/')])).await {
        Err(error) if error.downcast_ref().is_some_and(ErrorResponse::is_unknown_route) => {
            Ok(ProjectStatus::default())
        }
        result => result,
    }
}

/// Turns `PROJECT` and `PROJECT/SERVICE`, as a Compose file spells them, into an id. Any other text stays.
pub async fn resolve(client: &ApiClient, text: &str) -> String {
    let path = text.trim_matches('/');
    let (name, service) = path.split_once('/').unwrap_or((path, ""));
    if service.is_empty() && !name.contains('_') || name.contains('.') {
        return text.to_owned();
    }
    let found = project(client, &name.replace('_', "-")).await.ok().and_then(|it| it.project);
    found
        .and_then(
            |mut it| if service.is_empty() { Some(it.group) } else { it.services.remove(service) },
        )
        .unwrap_or_else(|| text.to_owned())
}

/// The error for an absolute `id` that no app has.
pub async fn not_found(client: &ApiClient, id: &str) -> anyhow::Error {
    let apps = match status::read(client, &[], Detail::Counts).await {
        Ok(apps) => apps,
        Err(error) => return error,
    };
    let ids = apps.iter().filter(|app| app.version.is_some()).map(|app| app.id.as_str());
    let advice = advice(id, &ids.collect::<Vec<_>>());
    let list = || format!("`mesoform app list{}` shows all apps", client.options());
    let advice = advice.unwrap_or_else(list);
    anyhow!("the cluster {} has no app {id}; {advice}", client.cluster())
}

/// Replaces the scheduler's answer that the app `id` does not exist by [`not_found`].
pub async fn with_advice(client: &ApiClient, id: &str, error: anyhow::Error) -> anyhow::Error {
    let id = absolute(id);
    match error.downcast_ref::<ErrorResponse>() {
        Some(response) if response.message == format!("App '{id}' does not exist") => {
            not_found(client, &id).await
        }
        _ => error,
    }
}

fn advice(id: &str, apps: &[&str]) -> Option<String> {
    let matching = |matches: &dyn Fn(&str) -> bool| {
        let found = apps.iter().copied().filter(|app| matches(app)).take(MAX_SUGGESTIONS);
        Some(found.collect::<Vec<_>>()).filter(|found| !found.is_empty())
    };
    if let Some(members) = matching(&|app| is_at(app, id)) {
        return Some(format!("it is a group, with {}", members.join(", ")));
    }
    let name = id.trim_start_matches('/').to_lowercase();
    let similar = matching(&|app| app.contains(&name)).map(|found| found.join(" or "));
    let similar = similar.or_else(|| closest_name(id, apps.iter().copied()))?;
    Some(format!("did you mean {similar}?"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn similar_apps_are_suggested() {
        let advice = |id| advice(&absolute(id), &["/hello", "/shop/api", "/shop/web", "/shopping"]);
        assert_eq!(advice("helol").unwrap(), "did you mean /hello?");
        assert_eq!(advice("Web").unwrap(), "did you mean /shop/web?");
        assert_eq!(advice("shop/").unwrap(), "it is a group, with /shop/api, /shop/web");
        assert_eq!(advice("database"), None);
    }
}
