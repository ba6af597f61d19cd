//! Reports private apps that strangers can reach.

use super::{Health, Views};
use mesoform_api::status::AppSample;
use mesoform_problems::rules;

/// Maximum number of apps that a message names.
const MAX_APPS: usize = 10;

impl Health {
    pub(super) fn check_privacy(&mut self, views: &Views) {
        let Some(view) = views.leading_scheduler() else { return };
        self.lacks_safeguards = !view.safeguards;
        self.public_apps = names(&view.public_apps);
        if let Some(apps) = names(&view.unprotected_apps) {
            self.add(rules::of_unprotected_apps(&apps));
        }
    }
}

fn names(apps: &AppSample) -> Option<String> {
    let named = &apps.ids[..apps.ids.len().min(MAX_APPS)];
    let more = apps.count.saturating_sub(named.len());
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    (apps.count > 0).then(|| named.join(" ") + &more)
}
