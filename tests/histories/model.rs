//! What a user expects of a project after each step. It knows only the files and the steps, and
//! never asks the cluster.

use crate::files::Files;
use crate::history::services;
use crate::words::{Defect, Service};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Model {
    /// The files of the release that is in charge.
    pub files: Files,
    /// The releases before it, oldest first.
    earlier: Vec<Files>,
    pub web_instances: usize,
    /// The files omit this number, so the cluster remembers it.
    pub worker_instances: usize,
    /// Differs from that of `files` if the database has kept the version of a failed release.
    pub db_version: usize,
    /// The database has kept a version whose check fails.
    pub is_db_unhealthy: bool,
    last_release: LastRelease,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LastRelease {
    Succeeded,
    /// It has failed, and was the last step.
    JustFailed,
    FailedEarlier,
    RolledBack,
}

impl Model {
    pub fn first(files: Files) -> Self {
        Self {
            earlier: Vec::new(),
            web_instances: files.replicas,
            worker_instances: 1,
            db_version: files.db_version,
            is_db_unhealthy: false,
            last_release: LastRelease::Succeeded,
            files,
        }
    }

    /// The version and the number of instances of each service.
    pub fn instances(&self) -> Vec<(Service, usize, usize)> {
        let instances = |service| match service {
            Service::Web => (service, self.files.build, self.web_instances),
            Service::Worker => (service, self.files.build, self.worker_instances),
            Service::Db => (service, self.db_version, 1),
        };
        services(&self.files.features).into_iter().map(instances).collect()
    }

    /// Like a first deployment of the files, except for the number that they omit.
    pub fn released(&self, files: &Files) -> Self {
        Self {
            earlier: [&self.earlier[..], std::slice::from_ref(&self.files)].concat(),
            worker_instances: self.worker_instances,
            ..Self::first(files.clone())
        }
    }

    /// Only a database that has run with its new version, and has not crashed, keeps that version.
    pub fn failed(&self, files: &Files, has_new_db_run: bool) -> Self {
        let mut next = Self { last_release: LastRelease::JustFailed, ..self.clone() };
        let defect = files.defect_of(Service::Db);
        if has_new_db_run && defect != Some(Defect::Crash) {
            next.db_version = files.db_version;
            next.is_db_unhealthy = defect == Some(Defect::FailingCheck);
        }
        next
    }

    pub fn scaled(&self, service: Service, count: usize) -> Self {
        let mut next = self.unchanged();
        match service {
            Service::Web => next.web_instances = count,
            Service::Worker => next.worker_instances = count,
            Service::Db => panic!("histories do not scale a database"),
        }
        next
    }

    /// After a step that changes nothing, such as a restart.
    pub fn unchanged(&self) -> Self {
        let mut next = self.clone();
        if self.last_release == LastRelease::JustFailed {
            next.last_release = LastRelease::FailedEarlier;
        }
        next
    }

    /// The release to which a rollback may lead.
    pub fn previous_release(&self) -> Option<&Files> {
        self.earlier.last()
    }

    /// Pipelines run `app deploy || app rollback`, so a rollback after a failure must succeed, too.
    pub fn must_accept_rollback(&self) -> bool {
        match self.last_release {
            LastRelease::Succeeded => !self.earlier.is_empty(),
            LastRelease::JustFailed => true,
            LastRelease::FailedEarlier | LastRelease::RolledBack => false,
        }
    }

    /// The right results of a rollback that has succeeded.
    pub fn rolled_back(&self) -> Vec<Self> {
        let Some((previous, earlier)) = self.earlier.split_last() else {
            return vec![self.unchanged()];
        };
        let returned = Self {
            earlier: earlier.to_vec(),
            worker_instances: self.worker_instances,
            last_release: LastRelease::RolledBack,
            ..Self::first(previous.clone())
        };
        let mut results = vec![returned.clone()];
        // Users may expect a number from `app scale` to stay, or the number of the earlier file.
        if self.web_instances != self.files.replicas {
            results.push(Self { web_instances: self.web_instances, ..returned });
        }
        match self.last_release {
            LastRelease::JustFailed => return vec![self.unchanged()],
            // Users may mean the failed release, which is undone already.
            LastRelease::FailedEarlier => results.push(self.clone()),
            LastRelease::Succeeded | LastRelease::RolledBack => {}
        }
        results
    }
}
