//! Users of services and owners of files, on hosts and for a cluster on this machine.

use crate::spec::TASK_USER;
use crate::{HostPaths, HostSpec, Service};
use mesoform_plan::{Ownership, Step};
use std::path::PathBuf;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Accounts {
    /// One user per service, so that no service can read the keys or data of another.
    PerService,
    /// The current user owns everything. In plans, an empty user name stands for this user.
    CurrentUser,
}

impl Accounts {
    /// The user who runs `service` and owns its key and data.
    pub fn user_of(self, service: Service) -> &'static str {
        match self {
            Self::CurrentUser => "",
            Self::PerService => account(service),
        }
    }

    /// The owner of files that services only read.
    pub fn root(self) -> &'static str {
        match self {
            Self::CurrentUser => "",
            Self::PerService => "root",
        }
    }

    /// Permissions for files that belong to root, or to the current user in a local cluster.
    pub fn root_ownership(self, mode: u32) -> Ownership {
        Ownership::new(self.root(), self.root(), mode)
    }
}

fn account(service: Service) -> &'static str {
    match service {
        Service::Quorum => "mesoform-quorum",
        Service::Master => "mesoform-master",
        Service::Scheduler => "mesoform-scheduler",
        // The agent starts tasks as other users.
        Service::Agent => "root",
        // The overlay service changes the host's network.
        Service::Overlay => "root",
        Service::Dns => "mesoform-dns",
        Service::Balancer => "mesoform-balancer",
    }
}

/// Creates the users that a host needs. If the operator chose another user for tasks, that user is
/// not created and must already exist.
pub(super) fn users(host: &HostSpec, paths: &HostPaths, task_user: &str) -> Vec<Step> {
    let mut users: Vec<Step> = host
        .services
        .iter()
        .filter(|service| account(**service) != "root")
        .map(|service| Step::User {
            name: account(*service).into(),
            home: paths.var.join(service.name()),
        })
        .collect();
    if host.runs(Service::Agent) && task_user == TASK_USER {
        // Tasks use their sandboxes as home folders.
        users.push(Step::User { name: TASK_USER.into(), home: PathBuf::from("/nonexistent") });
    }
    users
}

/// Removes all users that mesoform creates.
pub(super) fn remove_users() -> impl Iterator<Item = Step> {
    let services = Service::ALL.into_iter().filter(|service| account(*service) != "root");
    let names = services.map(account).chain([TASK_USER]);
    names.map(|name| Step::UserAbsent { name: name.into() })
}
