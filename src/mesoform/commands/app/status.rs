//! The state and the addresses of apps, as the scheduler reports them.

use crate::commands::api::{ApiClient, ErrorResponse};
use crate::render::{count, one_line};
use mesoform_api::Route as _;
use mesoform_api::apps::{Addresses, AppStatus, CanaryStatus, InstanceStatus, Rollback};
use mesoform_api::releases::ReleaseSource;
use mesoform_api::routes::{ListAddresses, ListRollbacks, Overview};
use mesoform_api::scaling::Scaling;
use std::collections::BTreeMap;

/// With more apps, the query could exceed its limit, so all apps are read.
const MAX_IDS: usize = 20;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Detail {
    Counts,
    Instances,
}

/// At least the apps with these paths, and those in groups with these paths. No path selects all.
pub async fn read(
    client: &ApiClient,
    paths: &[&str],
    detail: Detail,
) -> anyhow::Result<Vec<AppStatus>> {
    let ids = if paths.len() <= MAX_IDS { paths } else { &[] };
    let call = Overview.call().with("instances", detail == Detail::Instances).with_each("id", ids);
    Ok(client.ask(call).await?.apps)
}

/// The record of a deployment that the scheduler has rolled back.
pub async fn rollback(
    client: &ApiClient,
    deployment: Option<&str>,
) -> anyhow::Result<Option<Rollback>> {
    let Some(deployment) = deployment else { return Ok(None) };
    let rollbacks = match client.ask(ListRollbacks.call()).await {
        Err(error) if error.downcast_ref().is_some_and(ErrorResponse::is_unknown_route) => {
            Vec::new()
        }
        answer => answer?.rollbacks,
    };
    Ok(rollbacks.into_iter().find(|it| it.deployment == deployment))
}

/// For example `a1b2c3d Fix the checkout, by ci`; empty if neither is known.
pub fn source(ReleaseSource { commit, author }: &ReleaseSource) -> String {
    let author = author.as_ref().map(|author| format!("by {author}"));
    Vec::from_iter(commit.clone().into_iter().chain(author)).join(", ")
}

/// By app. Empty if the scheduler's version has no addresses.
pub async fn addresses(client: &ApiClient) -> anyhow::Result<BTreeMap<String, Addresses>> {
    match client.ask(ListAddresses.call()).await {
        Ok(answer) => Ok(answer.apps),
        Err(error) if error.downcast_ref().is_some_and(|it: &ErrorResponse| it.status == 404) => {
            Ok(BTreeMap::new())
        }
        Err(error) => Err(error),
    }
}

/// For example `2 of 3 instances healthy`.
pub fn readiness(app: &AppStatus) -> String {
    let state = if app.healthy.is_some() { "healthy" } else { "running" };
    let canary = app.canary.as_ref().map(|CanaryStatus { percent, wanted, ready, .. }| {
        format!(
            "; a canary gets {percent}% of the requests, with {ready} of {} ready",
            count(*wanted, "instance")
        )
    });
    format!(
        "{} of {} {state}{}",
        app.ready,
        count(app.wanted, "instance"),
        canary.unwrap_or_default()
    )
}

/// The host. With ports, its address, since only the cluster may know its name.
pub fn address(instance: &InstanceStatus) -> String {
    let ports: Vec<String> = instance.ports.iter().map(u16::to_string).collect();
    match instance.address.as_ref().unwrap_or(&instance.host) {
        _ if ports.is_empty() => instance.host.clone(),
        host if host.contains(':') => format!("[{host}]:{}", ports.join(",")),
        host => format!("{host}:{}", ports.join(",")),
    }
}

/// The start of the UUID in the id of a task.
pub fn short_name(task: &str) -> String {
    let uuid = task.rsplit_once(".instance-").map_or(task, |(_, uuid)| uuid);
    one_line(uuid).chars().take(8).collect()
}

/// A time with two or three digits.
pub fn duration(millis: f64) -> String {
    match millis {
        ..10.0 => format!("{millis:.1} ms"),
        ..1000.0 => format!("{millis:.0} ms"),
        _ => format!("{:.1} s", millis / 1e3),
    }
}

/// An indented line with a name and a value; nothing for an empty value.
pub fn field(name: &str, value: &str) -> String {
    match value.is_empty() {
        true => String::new(),
        false => format!("  {name:<13} {}\n", one_line(value)),
    }
}

/// Why the app does not run, and its warnings, each with its label.
pub fn remarks<'a>(
    app: &'a AppStatus,
    addresses: &'a Addresses,
) -> impl Iterator<Item = (&'static str, &'a str)> {
    let label = if app.problem.is_some() { "wrong:" } else { "waiting:" };
    let warnings = addresses.warnings.iter().map(|warning| ("warning:", warning.as_str()));
    let scaling = app.scaling.as_ref().and_then(scaling_remark);
    let command =
        app.pre_deploy.as_deref().or(app.pending_check.as_deref()).map(|state| ("waiting:", state));
    let old = match app.canary {
        Some(_) => {
            "the canary has an earlier value of a secret; repeat its `mesoform app deploy FILE --canary PERCENT`"
        }
        None => {
            "instances have an earlier value of a secret; `mesoform app deploy` or `mesoform app restart` replaces them"
        }
    };
    let old = (!app.old_secrets.is_empty() && app.problem.is_none()).then_some(("warning:", old));
    let remedy =
        app.problem.iter().filter_map(|problem| Some(("remedy:", problem.remedy.as_deref()?)));
    app.trouble()
        .map(|trouble| (label, trouble))
        .into_iter()
        .chain(remedy)
        .chain(command)
        .chain(old)
        .chain(scaling)
        .chain(warnings)
}

pub fn address_fields(addresses: &Addresses) -> String {
    let hint = addresses.url_hint.as_ref().map(|hint| format!("none; {hint}"));
    field("URL", &hint.unwrap_or_else(|| addresses.urls.join("  ")))
        + &field("names", &addresses.names.join("  "))
        + &field("reachable by", &addresses.access)
}

pub fn age(seconds: u64) -> String {
    match seconds {
        0..120 => format!("{seconds} s"),
        120..7200 => format!("{} min", seconds / 60),
        7200..172_800 => format!("{} h", seconds / 3600),
        _ => format!("{} days", seconds / 86_400),
    }
}

/// Why the number of instances does not follow the demand, with a label.
pub fn scaling_remark(scaling: &Scaling) -> Option<(&'static str, &str)> {
    match scaling.paused {
        true => Some(("paused:", "autoscaling waits for `mesoform app autoscale ID --resume`")),
        false => scaling.problem.as_deref().map(|problem| ("metric:", problem)),
    }
}
