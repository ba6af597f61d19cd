//! Keeps public services public across removals and renames, and their host names away from copies of the project.

use super::{Surroundings, Translation, host_ports, network};
use mesoform_api::labels::EXPOSE;
use mesoform_api::risks::{Risk, RiskKind};
use serde_json::Value;

/// Remembers what options have made public.
pub fn record(Translation { apps, record, .. }: &mut Translation) {
    let stays = |name: &String| {
        record.services.contains_key(name) && apps.iter().all(|it| it.service != *name)
    };
    record.published.retain(|name, _| stays(name));
    record.opened.retain(stays);
    for app in apps {
        let mapping = &app.definition["container"]["portMappings"][0];
        let port =
            mapping["containerPort"].as_u64().filter(|_| mapping["name"] == network::PUBLISHED);
        record
            .published
            .extend(port.and_then(|it| Some((app.service.clone(), it.try_into().ok()?))));
        record.opened.extend(
            (app.definition["labels"][host_ports::LABEL] == "true").then(|| app.service.clone()),
        );
    }
}

pub fn risk_of_rename(surroundings: &Surroundings, result: &Translation) -> Option<Risk> {
    let is_public = |app: &Value| app["labels"][EXPOSE.name] == "true";
    let old = result.orphans.iter().find(|id| {
        surroundings.removes_orphans && surroundings.apps.get(*id).is_some_and(is_public)
    })?;
    let new =
        Vec::from_iter(result.apps.iter().filter(|it| !surroundings.apps.contains_key(&it.id)));
    let service =
        new.iter().map(|it| &it.service).find(|it| result.unpublished.contains_key(*it))?;
    new.iter().all(|it| !is_public(&it.definition)).then(|| {
        Risk::new(
            RiskKind::ClosePorts,
            format!(
                "the public app {old} would be removed, and the new service {service} is private"
            ),
            format!("Add --publish {service} or --open {service}"),
        )
    })
}

fn names(app: &Value) -> Vec<String> {
    let label = app["labels"]["HAPROXY_0_VHOST"].as_str();
    label.into_iter().flat_map(|it| it.split(',')).map(str::to_lowercase).collect()
}

/// A host name leads to its new app at once, also if that has not started. A renamed service has no other way.
pub fn risk_of_handover(surroundings: &Surroundings, result: &Translation) -> Option<Risk> {
    let new = || result.apps.iter().filter(|it| !surroundings.apps.contains_key(&it.id));
    result.apps.iter().find_map(|old| {
        let before = names(surroundings.apps.get(&old.id)?);
        let mut given_up = before.iter().filter(|it| !names(&old.definition).contains(it));
        let (name, new) = given_up.find_map(|name| {
            Some((name, new().find(|it| names(&it.definition).contains(name))?))
        })?;
        Some(Risk::new(
            RiskKind::TakeName,
            format!("{name} would not answer until the new service {} is ready", new.service),
            format!(
                "First deploy with this domain in both services, and then remove it from {}",
                old.service
            ),
        ))
    })
}

/// A service newly claims a name of the same service in another project.
pub fn risk_of_copy(surroundings: &Surroundings, result: &Translation) -> Option<Risk> {
    let mut pairs = result
        .apps
        .iter()
        .flat_map(|app| surroundings.with_host_names.iter().map(move |other| (app, other)));
    pairs.find_map(|(app, other)| {
        let id = other["id"]
            .as_str()
            .filter(|id| *id != app.id && id.rsplit('/').next() == app.id.rsplit('/').next())?;
        let before = surroundings.apps.get(&app.id).map(names).unwrap_or_default();
        let name = names(&app.definition)
            .into_iter()
            .find(|it| names(other).contains(it) && !before.contains(it))?;
        let labels = &app.definition["labels"];
        let competes = labels["HAPROXY_0_PATH"] == other["labels"]["HAPROXY_0_PATH"]
            && labels["HAPROXY_DEPLOYMENT_GROUP"].is_null();
        competes.then(|| {
            Risk::new(
                RiskKind::TakeName,
                format!("{} would get {name} for good if {id} is ever removed", app.id),
                "Give this copy another `host`, for example from a variable",
            )
        })
    })
}
