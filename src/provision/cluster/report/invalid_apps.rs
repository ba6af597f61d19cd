use super::{Reports, View};
use mesoform_api::status::InvalidApp;

/// A line for each such app, for `status` and `up`.
pub fn invalid_app_notes(reports: &Reports) -> Vec<String> {
    let services = reports.values().flatten().flat_map(|report| report.services.values());
    let apps = services.filter_map(|service| match service.view.as_ref()? {
        View::Scheduler(view) => Some(&view.invalid_apps),
        _ => None,
    });
    let note = |InvalidApp { app, cause }: &InvalidApp| {
        let note = format!(
            "note: the stored app {app} breaks a rule of this version ({cause}); it keeps running \
             and can be changed, but must be corrected before it can be created again"
        );
        note.replace(char::is_control, " ")
    };
    apps.flatten().map(note).collect()
}
