//! The load balancer of a host.

use super::accounts::Accounts;
use super::{HostContext, PlanBuilder};
use crate::{ClusterSpec, HostPaths, HostPlanError, Service};
use mesoform_identity::{APP_SECRET, Secret};
use mesoform_plan::{Ownership, Step, sha256_hex};
use mesoform_settings::{AcmeSettings, BalancerSettings, ExternalAccount, FORMAT};
use std::path::PathBuf;

/// The operator's certificates and the key of the external account, if they are set, with their
/// names. Like the secrets of apps, only `up` sends them; no secret of an app has a hidden name.
pub(crate) fn secrets(spec: &ClusterSpec) -> [Option<(String, &Secret)>; 2] {
    let tls = spec.options.balancer.tls.as_ref();
    let account = tls.and_then(|tls| tls.acme.as_ref()?.external_account.as_ref());
    let bundle = tls.and_then(|tls| tls.bundle.as_ref());
    [("certificates", bundle), ("acme-key", account.map(|(_, key)| key))]
        .map(|(name, secret)| Some((format!("{APP_SECRET}.balancer-{name}"), secret?)))
}

/// The files of the two [`secrets`], and the CA of the ACME server.
fn tls_files(paths: &HostPaths) -> [PathBuf; 3] {
    ["balancer-public.pem", "balancer-acme-eab.key", "balancer-acme-ca.crt"]
        .map(|name| paths.pki.join(name))
}

pub(super) fn settings(host_context: &HostContext) -> BalancerSettings {
    let (spec, options) = (host_context.spec, &host_context.spec.options.balancer);
    let [certificates, key_file, ca] = tls_files(host_context.host_paths);
    let tls = options.tls.as_ref();
    let acme = tls.and_then(|tls| tls.acme.as_ref()).map(|acme| AcmeSettings {
        directory: acme.directory.clone(),
        email: acme.email.clone(),
        ca: acme.ca.as_ref().map(|_| ca),
        external_account: (acme.external_account.as_ref())
            .map(|(key_id, _)| ExternalAccount { key_id: key_id.clone(), key_file }),
    });
    let neighbours = spec.options.core_ports();
    let neighbours = neighbours.filter(|(_, service, _)| host_context.host.runs(*service));
    BalancerSettings {
        format: FORMAT,
        feed: host_context.feed(Service::Balancer),
        bind: host_context.bind,
        ipv6: options.ipv6,
        routes: options.routes(),
        api: host_context.http(Service::Balancer, options.api_port),
        peers: spec.hosts_with(Service::Balancer).map(|host| host.at(options.api_port)).collect(),
        reserved_ports: neighbours.map(|(port, ..)| port).chain([options.api_port]).collect(),
        trusted_proxies: options.trusted_proxies.clone(),
        proxy_protocol: options.proxy_protocol,
        certificates: tls.and_then(|tls| tls.bundle.as_ref()).map(|_| certificates),
        acme,
    }
}

/// The files for TLS. The balancer reloads them, so they are no inputs of its unit. The keys stay when HTTPS
/// goes off, since the operator may have no other copy.
pub(super) fn steps(
    _builder: &PlanBuilder,
    host_context: &HostContext,
    accounts: Accounts,
) -> Result<Vec<Step>, HostPlanError> {
    let [certificates, key_file, ca] = tls_files(host_context.host_paths);
    let tls = host_context.spec.options.balancer.tls.as_ref();
    let user = accounts.user_of(Service::Balancer);
    let secret = |(path, secret): (PathBuf, Option<(String, &Secret)>)| {
        secret.map(|(name, secret)| Step::Credential {
            path,
            ownership: Ownership::new(user, user, 0o600),
            name,
            sha256: sha256_hex(secret.expose()),
        })
    };
    let secrets =
        [certificates, key_file].into_iter().zip(secrets(host_context.spec)).filter_map(secret);
    let ca = match tls.and_then(|tls| tls.acme.as_ref()?.ca.clone()) {
        Some(content) => {
            Step::File { path: ca, ownership: accounts.root_ownership(0o644), content }
        }
        None => absent(ca),
    };
    Ok(secrets.chain([ca]).collect())
}

/// Removes what [`steps`] has added. The service has stopped.
pub(super) fn removal(paths: &HostPaths) -> Vec<Step> {
    tls_files(paths).map(absent).into()
}

fn absent(path: PathBuf) -> Step {
    Step::Absent { path, recursive: false }
}
