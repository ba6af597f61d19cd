//! The load balancer of a host.

use super::accounts::Accounts;
use super::{HostContext, PlanBuilder};
use crate::{HostPaths, HostPlanError, Service};
use mesoform_identity::APP_SECRET;
use mesoform_plan::{Ownership, Step, sha256_hex};
use mesoform_settings::{AcmeSettings, BalancerSettings, FORMAT};
use std::path::PathBuf;

/// The name of the operator's certificates among the secrets. Like those of apps, only `up` sends
/// them; no secret of an app has a hidden name.
pub(crate) fn certificates_secret() -> String {
    format!("{APP_SECRET}.balancer-certificates")
}

/// The operator's certificates with their keys, and the CA of the ACME server.
fn tls_files(paths: &HostPaths) -> [PathBuf; 2] {
    ["balancer-public.pem", "balancer-acme-ca.crt"].map(|name| paths.pki.join(name))
}

pub(super) fn settings(host_context: &HostContext) -> BalancerSettings {
    let (spec, options) = (host_context.spec, &host_context.spec.options.balancer);
    let [certificates, ca] = tls_files(host_context.host_paths);
    let tls = options.tls.as_ref();
    let acme = tls.and_then(|tls| tls.acme.as_ref()).map(|acme| AcmeSettings {
        directory: acme.directory.clone(),
        email: acme.email.clone(),
        ca: acme.ca.as_ref().map(|_| ca),
    });
    let neighbours = spec.options.core_ports();
    let neighbours = neighbours.filter(|(_, service, _)| host_context.host.runs(*service));
    BalancerSettings {
        format: FORMAT,
        feed: host_context.feed(Service::Balancer),
        bind: host_context.bind,
        routes: options.routes(),
        api: host_context.http(Service::Balancer, options.api_port),
        peers: spec.hosts_with(Service::Balancer).map(|host| host.at(options.api_port)).collect(),
        reserved_ports: neighbours.map(|(port, ..)| port).chain([options.api_port]).collect(),
        trusted_proxies: options.trusted_proxies.clone(),
        certificates: tls.and_then(|tls| tls.bundle.as_ref()).map(|_| certificates),
        acme,
    }
}

/// The files for TLS. The balancer reloads them, so they are no inputs of its unit.
pub(super) fn steps(
    _builder: &PlanBuilder,
    host_context: &HostContext,
    accounts: Accounts,
) -> Result<Vec<Step>, HostPlanError> {
    let [certificates, ca] = tls_files(host_context.host_paths);
    let tls = host_context.spec.options.balancer.tls.as_ref();
    let user = accounts.user_of(Service::Balancer);
    let certificates = match tls.and_then(|tls| tls.bundle.as_ref()) {
        Some(bundle) => Step::Credential {
            path: certificates,
            ownership: Ownership::new(user, user, 0o600),
            name: certificates_secret(),
            sha256: sha256_hex(bundle.expose()),
        },
        None => absent(certificates),
    };
    let ca = match tls.and_then(|tls| tls.acme.as_ref()?.ca.clone()) {
        Some(content) => {
            Step::File { path: ca, ownership: accounts.root_ownership(0o644), content }
        }
        None => absent(ca),
    };
    Ok(vec![certificates, ca])
}

/// Removes what [`steps`] has added. The service has stopped.
pub(super) fn removal(paths: &HostPaths) -> Vec<Step> {
    tls_files(paths).map(absent).into()
}

fn absent(path: PathBuf) -> Step {
    Step::Absent { path, recursive: false }
}
