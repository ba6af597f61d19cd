//! Settings file and unit of a service.

use super::accounts::Accounts;
use super::layout::service_link;
use super::{HostContext, PlanBuilder, balancer, dns, frameworks, needrestart, overlay};
use crate::{HostPaths, HostPlanError, Service};
use mesoform_identity::Root;
use mesoform_plan::Step;
use mesoform_settings::{Settings, complete};
use serde::Serialize;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

pub(super) fn settings(
    builder: &PlanBuilder,
    host_context: &HostContext,
    service: Service,
    accounts: Accounts,
) -> Result<Vec<Step>, HostPlanError> {
    let (name, path) = (service.name(), settings_path(host_context, service));
    let content = match service {
        Service::Quorum => render_settings(builder, name, &host_context.quorum(), &path)?,
        Service::Master => render_settings(builder, name, &host_context.master(), &path)?,
        Service::Scheduler => render_settings(builder, name, &host_context.scheduler(), &path)?,
        Service::Agent => render_settings(builder, name, &host_context.agent(), &path)?,
        Service::Overlay => {
            render_settings(builder, name, &overlay::settings(host_context, builder.ca_pem), &path)?
        }
        Service::Dns => render_settings(builder, name, &dns::settings(host_context), &path)?,
        Service::Balancer => {
            render_settings(builder, name, &balancer::settings(host_context), &path)?
                + overlay::note_for_balancer(host_context)
        }
    };
    let content = content + &trusted_roots(builder.ca_pem);
    Ok(vec![Step::File { path, ownership: accounts.root_ownership(0o644), content }])
}

/// A service reads `ca.crt` only at its start. This comment restarts it when `mesoform rotate` adds or removes a root.
fn trusted_roots(ca_pem: &str) -> String {
    let generations = BTreeSet::from_iter(Root::all(ca_pem).iter().map(|root| root.generation));
    match generations.last() {
        Some(1..) => format!("\n# Trusted generations of the cluster's CA: {generations:?}\n"),
        _ => String::new(),
    }
}

/// What `service` needs on a host besides its user, certificate, settings and unit.
pub(super) fn further_steps(
    builder: &PlanBuilder,
    host_context: &HostContext,
    service: Service,
    accounts: Accounts,
) -> Result<Vec<Step>, HostPlanError> {
    match service {
        Service::Overlay => Ok(Vec::new()),
        Service::Dns => dns::steps(builder, host_context, accounts),
        Service::Balancer => balancer::steps(builder, host_context, accounts),
        Service::Master => Ok(frameworks::steps(host_context, accounts)),
        Service::Quorum | Service::Scheduler => Ok(Vec::new()),
        Service::Agent => Ok(needrestart::steps()),
    }
}

/// Removes what [`further_steps`] has added.
pub(super) fn further_removal(paths: &HostPaths, service: Service) -> Vec<Step> {
    match service {
        Service::Overlay => overlay::removal(paths),
        Service::Dns => dns::removal(paths),
        Service::Balancer => balancer::removal(paths),
        Service::Quorum | Service::Master | Service::Scheduler => Vec::new(),
        Service::Agent => needrestart::removal(),
    }
}

fn settings_path(host_context: &HostContext, service: Service) -> PathBuf {
    host_context.host_paths.etc.join(format!("{service}.yml"))
}

#[derive(Serialize)]
struct SettingsContext<'a, S> {
    cluster: &'a str,
    settings: &'a S,
}

/// Renders the template `etc/NAME.yml` and parses the result, so that wrong settings are detected
/// before they reach a host. A custom template gets the keys that it lacks.
pub(super) fn render_settings<S: Settings>(
    builder: &PlanBuilder,
    name: &str,
    settings: &S,
    path: &Path,
) -> Result<String, HostPlanError> {
    let template = format!("etc/{name}.yml");
    let context = SettingsContext { cluster: &builder.spec.name, settings };
    let text = builder.templates.render(&template, context)?;
    Ok(complete(text, settings, path)?)
}

#[derive(Serialize)]
struct UnitContext<'a> {
    cluster: &'a str,
    /// Templates refer to this field as `places`.
    #[serde(rename = "places")]
    host_paths: &'a HostPaths,
    user: &'a str,
}

/// The file of the unit `name`, whose processes run as `user`.
pub(super) fn unit_file(
    builder: &PlanBuilder,
    host_context: &HostContext,
    name: &str,
    user: &str,
    accounts: Accounts,
) -> Result<Step, HostPlanError> {
    let host_paths = host_context.host_paths;
    let context = UnitContext { cluster: &builder.spec.name, host_paths, user };
    let content = builder.templates.render(&format!("units/{name}"), context)?;
    let path = host_paths.units.join(name);
    Ok(Step::File { path, ownership: accounts.root_ownership(0o644), content })
}

pub(super) fn unit(
    builder: &PlanBuilder,
    host_context: &HostContext,
    service: Service,
    accounts: Accounts,
) -> Result<Vec<Step>, HostPlanError> {
    let name = service.unit();
    let file = unit_file(builder, host_context, &name, accounts.user_of(service), accounts)?;
    // The unit restarts if one of these files changes. The cluster's certificates are not among
    // them, since services reload them.
    let mut inputs = vec![
        host_context.host_paths.units.join(&name),
        settings_path(host_context, service),
        service_link(host_context.host_paths, service),
    ];
    inputs.extend(host_context.etcd_inputs(service));
    Ok(vec![file, Step::Unit { name, enabled: true, inputs }])
}
