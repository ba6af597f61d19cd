//! Checks that the hosts use the key-value store that the inventory selects: the bundled one (the
//! quorum), or an external etcd.

use crate::hostplan::etcd::{marker_file, marker_text};
use crate::preflight::PreflightProblem;
use crate::run::{HostRun, RunError};
use crate::{ClusterSpec, EtcdFiles, EtcdSpec, HostPaths, HostSpec, Service};
use mesoform_plan::{PathDetail, StateQuery, sha256_hex};
use std::net::IpAddr;

/// Additional state to query on every host: whether it has a voter's data folder, or the
/// [`marker_file`] of a cluster with an external etcd.
#[derive(Debug, Clone)]
pub(super) struct EtcdQuery {
    /// Prefix of the cluster's keys, if it uses an external etcd.
    key_prefix: Option<String>,
    /// Host names of the etcd members, which masters and schedulers must be able to resolve.
    names: Vec<String>,
}

impl EtcdQuery {
    pub fn of(spec: &ClusterSpec) -> Self {
        let endpoints = spec.etcd.iter().flat_map(|etcd| &etcd.endpoints);
        let hosts =
            endpoints.filter_map(|endpoint| endpoint.rsplit_once(':')).map(|(host, _)| host);
        let is_name = |host: &&str| !host.starts_with('[') && host.parse::<IpAddr>().is_err();
        Self {
            key_prefix: spec.etcd.as_ref().map(EtcdSpec::key_prefix),
            names: hosts.filter(is_name).map(str::to_owned).collect(),
        }
    }

    pub fn extend_query(&self, host: &HostSpec, query: &mut StateQuery) {
        let paths = HostPaths::system();
        let detail = match &self.key_prefix {
            Some(prefix) => PathDetail::Text { wanted: sha256_hex(marker_text(prefix)) },
            None => PathDetail::Stat,
        };
        query.add_path(&marker_file(&paths), detail);
        query.add_path(&voter_data_dir(&paths), PathDetail::Stat);
        if [Service::Master, Service::Scheduler].iter().any(|service| host.runs(*service)) {
            query.names.extend(self.names.iter().cloned());
        }
    }
}

/// Reads the certificate files before any host is contacted.
pub(super) fn read_files(spec: &ClusterSpec) -> Result<Option<EtcdFiles>, RunError> {
    let files = spec.etcd.as_ref().map(EtcdSpec::read_files).transpose();
    files.map(Option::flatten).map_err(|errors| RunError::Refused(errors.to_string()))
}

/// The data folder of a voter.
fn voter_data_dir(paths: &HostPaths) -> std::path::PathBuf {
    paths.var.join(Service::Quorum.name())
}

/// Refuses to change the store or the key prefix of a running cluster, since the existing data
/// would not be migrated.
pub(super) fn check_quorum_kind(spec: &ClusterSpec, host: &HostRun) -> Option<PreflightProblem> {
    let paths = HostPaths::system();
    let marker = host.observed.paths.get(&marker_file(&paths));
    let Some(etcd) = &spec.etcd else {
        return marker.map(|_| PreflightProblem::QuorumWasEtcd);
    };
    if host.observed.paths.contains_key(&voter_data_dir(&paths)) {
        return Some(PreflightProblem::StoreWasBundled { etcd: etcd.urls().join(",") });
    }
    // The probe script sends the content of the marker file only if its hash differs from the hash
    // in the query.
    let found = marker?.text.as_ref()?.trim().to_owned();
    let wanted = etcd.key_prefix();
    (found != wanted).then_some(PreflightProblem::OtherKeyPrefix { found, wanted })
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_inventory::{ExtraVars, Inventory};
    use mesoform_plan::{FileKind, PathState};
    use std::path::{Path, PathBuf};

    fn spec(vars: &str) -> ClusterSpec {
        let text = format!("[masters]\nh1\n[all:vars]\n{vars}");
        let inventory =
            Inventory::parse(&text, Path::new("demo.ini"), &ExtraVars::default()).unwrap();
        crate::resolve(&inventory).unwrap()
    }

    const ETCD: &str = "mesoform_quorum_endpoints=http://e1:2379,http://10.0.0.2:2379\n\
                        mesoform_quorum_insecure=yes\n";

    fn host(spec: &ClusterSpec, files: &[(PathBuf, Option<&str>)]) -> HostRun {
        let mut host = HostRun::new(spec.hosts[0].clone());
        for (path, text) in files {
            let state = PathState {
                kind: FileKind::File,
                user: "root".into(),
                group: "root".into(),
                mode: 0o644,
                sha256: None,
                target: None,
                text: text.map(str::to_owned),
            };
            host.observed.paths.insert(path.clone(), state);
        }
        host
    }

    #[test]
    fn change_of_quorum_kind_is_refused() {
        let (own, etcd) = (spec(""), spec(ETCD));
        let paths = HostPaths::system();
        let (marker, data) = (marker_file(&paths), voter_data_dir(&paths));
        let refusal = |spec: &ClusterSpec, file: &PathBuf, text: Option<&str>| {
            let problem = check_quorum_kind(spec, &host(spec, &[(file.clone(), text)]));
            problem.unwrap().to_string()
        };
        assert_eq!(check_quorum_kind(&own, &host(&own, &[])), None);
        assert_eq!(check_quorum_kind(&etcd, &host(&etcd, &[])), None);
        assert_eq!(check_quorum_kind(&own, &host(&own, &[(data.clone(), None)])), None);
        assert_eq!(
            check_quorum_kind(&etcd, &host(&etcd, &[(marker.clone(), None)])),
            None,
            "the inventory selects this etcd"
        );
        for (message, expected) in [
            (refusal(&own, &marker, None), ["mesoform_quorum_endpoints", "mesoform down"]),
            (refusal(&etcd, &data, None), ["http://e1:2379", "mesoform down"]),
            (
                refusal(&etcd, &marker, Some("/old/mesoform/\n")),
                ["/old/mesoform/", "/demo/mesoform/"],
            ),
        ] {
            assert!(expected.iter().all(|text| message.contains(text)), "{message}");
        }
    }

    #[test]
    fn etcd_host_names_must_resolve() {
        let spec = spec(ETCD);
        let mut query = StateQuery::default();
        EtcdQuery::of(&spec).extend_query(&spec.hosts[0], &mut query);
        assert_eq!(query.names.iter().collect::<Vec<_>>(), ["e1"]);
    }
}
