//! Files for an external etcd: its CA, and the client certificate. Each service that uses etcd has
//! its own copy of the key.

use super::accounts::Accounts;
use super::{HostContext, PlanBuilder};
use crate::spec::EtcdFiles;
use crate::{HostPaths, Service};
use mesoform_identity::ETCD_KEY;
use mesoform_plan::{Ownership, Step};
use mesoform_settings::{EtcdClient, EtcdSettings, EtcdTls, QuorumClientSettings};
use std::path::PathBuf;

/// The services that use the key-value store.
const CLIENT_SERVICES: [Service; 2] = [Service::Master, Service::Scheduler];

/// File that shows that the host's cluster uses an external etcd. It contains the cluster's key
/// prefix. `up` refuses to change the prefix, or to switch between the bundled store and an
/// external etcd, since `up` does not migrate the data.
pub(crate) fn marker_file(paths: &HostPaths) -> PathBuf {
    paths.etc.join("etcd")
}

/// Content of the marker file.
pub(crate) fn marker_text(key_prefix: &str) -> String {
    format!("{key_prefix}\n")
}

/// Path of the copy of the client key for `service`.
pub(super) fn key_file(paths: &HostPaths, service: Service) -> PathBuf {
    paths.pki.join(format!("{service}-etcd.key"))
}

impl HostContext<'_> {
    /// Settings of `service` for an external etcd, if there is one.
    pub(super) fn etcd_client(&self, service: Service) -> Option<QuorumClientSettings> {
        let etcd = self.spec.etcd.as_ref()?;
        let [ca, cert, key] = self.tls_paths(service);
        let tls = etcd.tls.as_ref().map(|tls| EtcdTls {
            ca,
            client: tls.client.as_ref().map(|_| EtcdClient { cert, key }),
        });
        let settings = EtcdSettings { prefix: etcd.prefix.clone(), tls };
        Some(QuorumClientSettings { endpoints: etcd.endpoints.clone(), etcd: Some(settings) })
    }

    /// Paths of etcd's CA, the client certificate, and the service's copy of the key.
    fn tls_paths(&self, service: Service) -> [PathBuf; 3] {
        let pki = &self.host_paths.pki;
        [pki.join("etcd-ca.crt"), pki.join("etcd.crt"), key_file(self.host_paths, service)]
    }

    /// Files whose changes restart `service`.
    pub(super) fn etcd_inputs(&self, service: Service) -> Vec<PathBuf> {
        if !CLIENT_SERVICES.contains(&service) {
            return Vec::new();
        }
        let Some(tls) = self.spec.etcd.as_ref().and_then(|etcd| etcd.tls.as_ref()) else {
            return Vec::new();
        };
        let [ca, cert, key] = self.tls_paths(service);
        let client = tls.client.iter().flat_map(|_| [cert.clone(), key.clone()]);
        [ca].into_iter().chain(client).collect()
    }
}

/// Steps for an external etcd. They also remove the files that the configuration does not need, for
/// example the keys if there is no client certificate.
pub(super) fn steps(
    builder: &PlanBuilder,
    host_context: &HostContext,
    accounts: Accounts,
) -> Vec<Step> {
    let clients: Vec<Service> =
        CLIENT_SERVICES.into_iter().filter(|service| host_context.host.runs(*service)).collect();
    let (Some(etcd), Some(first)) = (&host_context.spec.etcd, clients.first()) else {
        return Vec::new();
    };
    let file =
        |path, content| Step::File { path, ownership: accounts.root_ownership(0o644), content };
    let mut steps =
        vec![file(marker_file(host_context.host_paths), marker_text(&etcd.key_prefix()))];
    // All services use the same CA file and certificate.
    let [ca, cert, _] = host_context.tls_paths(*first);
    let files = builder.etcd;
    steps.push(match files {
        Some(files) => file(ca, files.ca.clone()),
        None => absent(ca),
    });
    match files.and_then(|files| files.client.as_ref()) {
        Some((text, secret)) => {
            steps.push(file(cert, text.clone()));
            let sha256 = EtcdFiles::key_sha256(secret);
            steps.extend(clients.iter().map(|service| Step::Credential {
                path: key_file(host_context.host_paths, *service),
                ownership: Ownership::new(
                    accounts.user_of(*service),
                    accounts.user_of(*service),
                    0o600,
                ),
                name: ETCD_KEY.into(),
                sha256: sha256.clone(),
            }));
        }
        None => {
            steps.push(absent(cert));
            steps.extend(
                clients.iter().map(|service| absent(key_file(host_context.host_paths, *service))),
            );
        }
    }
    steps
}

fn absent(path: PathBuf) -> Step {
    Step::Absent { path, recursive: false }
}
