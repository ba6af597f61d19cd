//! `/mesoform/projects`: what the command line must know before it deploys a Compose project.

use super::reply;
use crate::core::View;
use axum::response::Response;
use mesoform_api::projects::{Project, ProjectStatus};
use mesoform_api::routes::ShowProject;

pub fn show(view: &View, name: &str) -> Response {
    let (state, group) = (&view.state, format!("/{name}"));
    let mut status = ProjectStatus {
        project: state.project(&group).map(|it| Project::clone(it)),
        has_addresses: view.has_service_addresses,
        keeps_numbers: state.safeguards,
        revision: Some(state.project_revision(&group)),
        ..ProjectStatus::default()
    };
    for app in state.apps.values().filter(|app| app.id.is_within(&group)) {
        let record = state.service(&app.id);
        status.running_images.extend(
            app.images()
                .find_map(|name| Some((app.id.to_string(), record.image_for(name)?.clone()))),
        );
        status.addresses.extend(
            state.service_address(app).map(|it| (app.id.to_string(), it.address.to_string())),
        );
    }
    reply::answer(ShowProject, status)
}
