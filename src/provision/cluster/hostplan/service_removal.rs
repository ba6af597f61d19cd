//! Plans that stop and remove a service on a host that stays in the cluster.

use super::layout::service_link;
use crate::{HostPaths, Service};
use mesoform_plan::{Plan, Step};
use std::path::PathBuf;

/// Name prefix of a voter's old data that was moved aside when a new quorum (key-value store)
/// started. It may be the last copy of that data.
const LAST_COPY_PREFIX: &str = ".replaced-";

/// Files that show that a service is or was installed: its unit file, which is removed when the
/// service is stopped, and its settings, which are removed last. After an interruption, one of them
/// still exists.
pub(crate) fn installation_files(service: Service) -> [PathBuf; 2] {
    let paths = HostPaths::system();
    [paths.units.join(service.unit()), paths.etc.join(format!("{service}.yml"))]
}

/// Stops a service, so that its data folder does not change while the caller lists it. Stopping an
/// agent also ends its tasks.
pub(crate) fn stop_plan(cluster: &str, host: &str, service: Service) -> Plan {
    let mut units = vec![service.unit()];
    if service == Service::Agent {
        units.extend(["mesoform-tasks.slice", "mesoform.slice"].map(str::to_owned));
    }
    let mut steps: Vec<Step> = units.into_iter().map(|name| Step::UnitAbsent { name }).collect();
    steps.extend(super::services::further_removal(&HostPaths::system(), service));
    Plan::new(cluster, host, steps)
}

/// Removes a stopped service from a host that stays in the cluster. `data` lists the entries of its
/// data folder. The settings are removed last, so that the next run completes an interrupted removal.
pub(crate) fn service_removal_plan(
    cluster: &str,
    host: &str,
    service: Service,
    data: &[String],
) -> Plan {
    let paths = HostPaths::system();
    let mut removed = vec![
        paths.pki.join(format!("{}.crt", service.role())),
        paths.pki.join(format!("{}.key", service.role())),
        paths.credentials(service),
        super::engine::registry_config(&paths, service),
        super::etcd::key_file(&paths, service),
    ];
    if service == Service::Master {
        removed.extend(super::renewal::issuer_files(&paths));
        removed.push(super::frameworks::credentials_file(&paths));
    }
    let folder = paths.var.join(service.name());
    match data.iter().any(|name| is_last_copy(name)) {
        true => {
            removed.extend(data.iter().filter(|name| !is_last_copy(name)).map(|n| folder.join(n)));
        }
        false => removed.push(folder),
    }
    removed.push(service_link(&paths, service));
    removed.extend(installation_files(service));
    let absent = |path| Step::Absent { path, recursive: true };
    Plan::new(cluster, host, removed.into_iter().map(absent).collect())
}

/// Old data of a quorum that [`service_removal_plan`] keeps, since it may be the last copy.
pub(crate) fn retained_quorum_data(service: Service, data: &[String]) -> Vec<PathBuf> {
    let folder = HostPaths::system().var.join(service.name());
    data.iter().filter(|name| is_last_copy(name)).map(|name| folder.join(name)).collect()
}

fn is_last_copy(name: &str) -> bool {
    name.starts_with(LAST_COPY_PREFIX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn removed(service: Service, data: &[&str]) -> Vec<String> {
        let data: Vec<String> = data.iter().map(|name| (*name).to_owned()).collect();
        let plan = service_removal_plan("c", "h1", service, &data);
        plan.validate().unwrap();
        let paths = plan.steps.iter().map(|step| match step {
            Step::Absent { path, .. } => path.display().to_string(),
            other => panic!("{other:?}"),
        });
        paths.collect()
    }

    #[test]
    fn last_copies_of_quorum_data_are_kept() {
        let data = ["log.redb", ".replaced-20261120-1", "state.redb"];
        let removed = removed(Service::Quorum, &data);
        let below: Vec<&str> = removed
            .iter()
            .filter_map(|path| path.strip_prefix("/var/lib/mesoform/quorum"))
            .collect();
        assert_eq!(below, ["/log.redb", "/state.redb"]);
        let kept = retained_quorum_data(Service::Quorum, &data.map(str::to_owned));
        assert_eq!(kept, [PathBuf::from("/var/lib/mesoform/quorum/.replaced-20261120-1")]);
    }

    #[test]
    fn secrets_of_removed_service_are_deleted() {
        let removed = removed(Service::Master, &[]);
        for name in ["master.key", "master-libmesos", "master-etcd.key", "master-registries.json"] {
            let path = format!("/etc/mesoform/pki/{name}");
            assert!(removed.contains(&path), "{path}: {removed:?}");
        }
    }

    #[test]
    fn settings_are_removed_last() {
        for service in Service::ALL {
            let removed = removed(service, &["something"]);
            for path in ["/var/lib/mesoform/", "/etc/mesoform/pki/"] {
                assert!(removed.iter().any(|removed| removed.starts_with(path)), "{removed:?}");
            }
            let last = format!("/etc/mesoform/{service}.yml");
            assert_eq!(removed.last(), Some(&last));
            // Stopping a service removes its unit file, so the unit file alone cannot show that
            // data is left.
            assert!(installation_files(service).contains(&PathBuf::from(last)));
        }
    }

    #[test]
    fn tasks_end_with_a_removed_agent() {
        assert_eq!(
            stop_plan("c", "h1", Service::Agent).steps.len(),
            4,
            "the unit of the agent, two slices with its tasks, and the rule for needrestart"
        );
        assert_eq!(stop_plan("c", "h1", Service::Master).steps.len(), 1);
    }
}
