//! The URLs of an app.

use crate::App;
use crate::names::app_label;
use mesoform_settings::RouteSettings;

/// Where users reach an app, and what is wrong with its labels.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Exposure {
    pub urls: Vec<String>,
    pub warnings: Vec<String>,
}

/// `settings` is `None` if the cluster has no balancer.
pub fn describe(app: &App, settings: Option<&RouteSettings>) -> Exposure {
    let domain = settings.and_then(|settings| settings.domain.as_ref());
    let url = domain.map(|domain| format!("http://{}.{domain}", app_label(&app.id)));
    Exposure { urls: url.into_iter().collect(), warnings: Vec::new() }
}

pub fn describe_all(apps: &[&App], settings: Option<&RouteSettings>) -> Vec<Exposure> {
    apps.iter().map(|app| describe(app, settings)).collect()
}
