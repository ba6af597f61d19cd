//! `/mesoform/addresses`: the URLs and DNS names of apps, and the warnings about their labels. They
//! are not part of `/v2/apps`, since some Marathon clients refuse unknown fields.

use super::access::Access;
use super::dcos::Vips;
use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::{ApiRequest, app_id};
use super::role::LeaderHandle;
use crate::core::State;
use crate::feed::DrainLimits;
use crate::model::{AppId, Metric, ScalingPolicy};
use axum::response::IntoResponse;
use mesoform_api::apps::{AddressList, Addresses};
use mesoform_api::routes::{ListAddresses, ShowAddresses};
use mesoform_endpoints::routes::{self, Exposure};
use mesoform_endpoints::{App, Privacy};
use mesoform_settings::{DiscoverySettings, Expose};
use std::collections::BTreeMap;
use std::sync::Arc;

pub async fn serve(
    handle: &LeaderHandle,
    settings: &Arc<DiscoverySettings>,
    request: &ApiRequest,
    path: &[&str],
) -> HandlerResult {
    let id = (!path.is_empty()).then(|| app_id(path)).transpose()?;
    let (reader, settings) = (handle.clone(), settings.clone());
    // The routes of an app depend on all other apps, which may claim the same ones.
    let build = move |()| {
        let mut all = of_all(&reader.view().state, &settings);
        let is_labelled = settings.expose == Some(Expose::Labelled);
        let Some(id) = id else {
            return reply::answer(
                ListAddresses,
                AddressList {
                    apps: all,
                    is_labelled,
                    guards_host_ports: settings.guards_host_ports,
                },
            );
        };
        match all.remove(id.as_str()) {
            Some(addresses) => reply::answer(ShowAddresses, addresses),
            None => ErrorResponse::no_such_app(&id).into_response(),
        }
    };
    Ok(handle.responses.get(request.uri.path().to_owned(), (), async {}, build).await)
}

pub fn of_all(state: &State, settings: &DiscoverySettings) -> BTreeMap<String, Addresses> {
    after_change(state, state, settings)
}

/// The addresses in `state`, which a change makes of `before`.
pub fn after_change(
    before: &State,
    state: &State,
    settings: &DiscoverySettings,
) -> BTreeMap<String, Addresses> {
    let (access, earlier) = (Access::new(state, settings), Access::new(before, settings));
    let apps: Vec<App> = state
        .apps
        .values()
        .map(|definition| earlier.with_lost_routes(access.app(definition), definition))
        .collect();
    let exposures = routes::describe_all(&Vec::from_iter(&apps), settings.routes.as_ref());
    let vips = Vips::of(state, settings);
    let all = state.apps.values().zip(&apps).zip(exposures);
    let addresses = all.map(|((definition, app), exposure)| {
        let (access_text, url_hint) = (access.describe(app, &exposure), access.url_hint(app, &exposure));
        let Exposure { urls, mut warnings, .. } = exposure;
        warnings.extend(access.lack_of_protection(app));
        let policy = ScalingPolicy::of(definition);
        if urls.is_empty() && matches!(policy.metric(), Some(Metric::Requests | Metric::Concurrency)) {
            let warning = "the app scales by requests, but has no route at a load balancer; set \
                           mesoform_domain or HAPROXY_0_VHOST, or choose another MESOFORM_SCALE_METRIC";
            warnings.push(warning.to_owned());
        }
        warnings.extend(DrainLimits::of(&app.labels).warnings);
        let names = settings.names.as_ref().map(|names| app.named().names(&names.zone));
        let private = app.privacy == Privacy::Private && !settings.is_local;
        let mut names = names.unwrap_or_default();
        names.extend(vips.names(definition, app));
        warnings.extend(vips.warnings(definition, app));
        Addresses { urls, names, warnings, private, access: access_text, url_hint }
    });
    state.apps.keys().map(AppId::to_string).zip(addresses).collect()
}
