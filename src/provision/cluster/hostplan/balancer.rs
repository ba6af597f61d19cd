//! The load balancer of a host.

use super::accounts::Accounts;
use super::{HostContext, PlanBuilder};
use crate::{HostPaths, HostPlanError, Service};
use mesoform_plan::Step;
use mesoform_settings::{BalancerSettings, FORMAT};

pub(super) fn settings(host_context: &HostContext) -> BalancerSettings {
    let (spec, options) = (host_context.spec, &host_context.spec.options.balancer);
    BalancerSettings {
        format: FORMAT,
        feed: host_context.feed(Service::Balancer),
        bind: host_context.bind,
        routes: options.routes(),
        api: host_context.http(Service::Balancer, options.api_port),
        peers: spec.hosts_with(Service::Balancer).map(|host| host.at(options.api_port)).collect(),
    }
}

/// Further files and units of a host that runs the service.
pub(super) fn steps(
    _builder: &PlanBuilder,
    _host_context: &HostContext,
    _accounts: Accounts,
) -> Result<Vec<Step>, HostPlanError> {
    Ok(Vec::new())
}

/// Removes what [`steps`] has added. The service has stopped.
pub(super) fn removal(_paths: &HostPaths) -> Vec<Step> {
    Vec::new()
}
