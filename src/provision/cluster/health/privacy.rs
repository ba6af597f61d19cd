//! Reports private apps that strangers can reach.

use super::discovery::from_text;
use super::{Health, HealthProblem, Views};
use crate::{ClusterSpec, Service};
use mesoform_api::status::AppSample;

/// Maximum number of apps that a message names.
const MAX_APPS: usize = 10;

impl Health {
    pub(super) fn check_privacy(&mut self, spec: &ClusterSpec, views: &Views) {
        for (name, view) in &views.agents {
            let host = spec.hosts.iter().find(|host| host.name == *name);
            if let Some((host, text)) = host.zip(view.status.privacy_problem.as_ref()) {
                self.problems.push(from_text(host, Service::Agent, text).made_permanent());
            }
        }
        let Some((_, view)) = views.schedulers.iter().find(|(_, view)| view.leading) else {
            return;
        };
        self.lacks_safeguards = !view.safeguards;
        self.public_apps = names(&view.public_apps);
        if let Some(apps) = names(&view.unprotected_apps) {
            let message = format!(
                "the labels of these apps restrict access, but their host ports answer everyone: {apps}"
            );
            let remedy = "set mesoform_expose to all or labelled, and run `mesoform up`; clients outside \
                the cluster then need mesoform_trusted_networks";
            self.warnings.push(HealthProblem::new(message, remedy));
        }
    }
}

fn names(apps: &AppSample) -> Option<String> {
    let named = &apps.ids[..apps.ids.len().min(MAX_APPS)];
    let more = apps.count.saturating_sub(named.len());
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    (apps.count > 0).then(|| named.join(" ") + &more)
}
