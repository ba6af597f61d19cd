use crate::{ClusterSpec, HostPaths, HostPlanError, HostSpec, Service};
use mesoform_plan::{Ownership, Plan, Step};
use mesoform_settings::{AcceptedQuorum, to_yaml};

/// A plan that writes a file which lets the agent of `host` accept the masters of another quorum
/// (key-value store) at its next start. `quorum` is the Raft cluster id of that store. The file is
/// not part of the host's desired state: the agent deletes it.
///
/// # Errors
/// The content of the file cannot be serialised.
pub fn trusted_quorum_plan(
    spec: &ClusterSpec,
    host: &HostSpec,
    quorum: &str,
) -> Result<Plan, HostPlanError> {
    let folder = HostPaths::system().var.join(Service::Agent.name());
    let acceptance =
        AcceptedQuorum { format: mesoform_settings::FORMAT, quorum: quorum.to_owned() };
    let step = Step::File {
        path: folder.join(AcceptedQuorum::FILE),
        ownership: Ownership::root(0o600),
        content: to_yaml(&acceptance)?,
    };
    Ok(Plan::new(&spec.name, &host.name, vec![step]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_inventory::{ExtraVars, Inventory};
    use std::path::Path;

    #[test]
    fn acceptance_file_has_the_path_and_format_that_the_agent_reads() {
        let inventory = Inventory::load("h1,", &ExtraVars::default()).unwrap();
        let spec = crate::resolve(&inventory).unwrap();
        for quorum in ["cdf818194e3a8c32", "12e4", "7"] {
            let plan = trusted_quorum_plan(&spec, &spec.hosts[0], quorum).unwrap();
            plan.validate().unwrap();
            let [Step::File { path, content, .. }] = plan.steps.as_slice() else { panic!() };
            assert_eq!(path, Path::new("/var/lib/mesoform/agent/accept-quorum.yml"));
            let read: AcceptedQuorum = mesoform_settings::parse(content, path).unwrap();
            assert_eq!(read.quorum, quorum, "{content}");
        }
    }
}
