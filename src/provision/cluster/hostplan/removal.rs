use crate::{ClusterSpec, HostPaths, HostSpec, Service};
use mesoform_plan::paths::CLUSTER_FILE;
use mesoform_plan::{Plan, Step, wants_link};

/// What lasting user data leaves on a host. Its bytes never change.
const LASTING_JOIN_UNIT: &str = "mesoform-lasting-join.service";
const LASTING_BINARY: &str = "/opt/mesoform-join";
const LASTING_CA_FOLDER: &str = "/etc/mesoform-join";

/// The plan that removes the cluster from a host. With `keep_data`, data, settings and users stay.
pub fn removal_plan(spec: &ClusterSpec, host: &HostSpec, keep_data: bool) -> Plan {
    let paths = HostPaths::system();
    let absent = |path: std::path::PathBuf| Step::Absent { path, recursive: true };
    // The first-boot units are removed first: the services wait for them, and the fetch unit would
    // download the binary again.
    let mut steps = super::layout::remove_first_boot_units();
    steps.push(Step::UnitAbsent { name: LASTING_JOIN_UNIT.into() });
    steps.extend([wants_link(LASTING_JOIN_UNIT), LASTING_BINARY.into()].map(absent));
    for service in Service::ALL.into_iter().rev().filter(|it| *it != Service::Overlay) {
        steps.push(Step::UnitAbsent { name: service.unit() });
        if service == Service::Agent {
            // Tasks outlive their agent. If the removal of the overlay stopped them, they would seem to have ended by themselves.
            steps.push(Step::UnitAbsent { name: "mesoform-tasks.slice".into() });
            steps.push(Step::UnitAbsent { name: Service::Overlay.unit() });
        }
    }
    for service in Service::ALL {
        steps.extend(super::services::further_removal(&paths, service));
    }
    steps.extend(super::renewal::remove_units(&paths));
    steps.extend(super::extras::remove(host, &paths));
    steps.extend(super::engine::remove_mesoform_files());
    steps.push(Step::UnitAbsent { name: "mesoform.slice".into() });
    for service in Service::ALL {
        steps.push(absent(paths.units.join(service.unit())));
    }
    steps.push(absent(paths.run));
    if !keep_data {
        steps.push(absent(paths.etc));
        // With its data, the agent may return, and this folder then keeps its tasks from the metadata service.
        steps.push(absent(LASTING_CA_FOLDER.into()));
        steps.push(absent(paths.var));
        steps.extend(super::accounts::remove_users());
    }
    steps.push(absent(paths.opt));
    Plan::new(&spec.name, &host.name, steps)
}

/// Removes the certificates and the CA's fingerprint, so that the host accepts another CA.
pub(crate) fn certificate_removal() -> [Step; 2] {
    [HostPaths::system().pki, CLUSTER_FILE.into()]
        .map(|path| Step::Absent { path, recursive: true })
}
