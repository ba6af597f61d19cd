//! What a user expects of a project after each step. It knows only the files and the steps, and
//! never asks the cluster.

use crate::files::Files;
use crate::history::services;
use crate::words::{Defect, Service};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Model {
    /// The files of the release that is in charge.
    pub files: Files,
    /// The project before each release, oldest first.
    earlier: Vec<Earlier>,
    pub web_instances: usize,
    /// The files omit this number, so the cluster remembers it.
    pub worker_instances: usize,
    /// Differs from that of `files` if the database has kept the version of a failed release.
    pub db_version: usize,
    /// The database has kept a version whose check fails.
    pub is_db_unhealthy: bool,
    healthy_db_version: usize,
    last_release: LastRelease,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Earlier {
    files: Files,
    web_instances: usize,
    /// The last version of the database that was healthy.
    db_version: usize,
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
            healthy_db_version: files.db_version,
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

    /// Like a first deployment of the files, except for the number that they omit. As under Compose, it starts a stopped
    /// service.
    pub fn released(&self, files: &Files) -> Self {
        let before = Earlier {
            files: self.files.clone(),
            web_instances: self.web_instances,
            db_version: self.healthy_db_version,
        };
        Self {
            earlier: [&self.earlier[..], &[before]].concat(),
            worker_instances: self.worker_instances.max(1),
            ..Self::first(files.clone())
        }
    }

    /// Only a database that has run with its new version, and has not crashed, keeps that version.
    pub fn failed(&self, files: &Files, has_new_db_run: bool) -> Self {
        let mut next = Self { last_release: LastRelease::JustFailed, ..self.clone() };
        let defect = files.defect_of(Service::Db);
        if has_new_db_run && !matches!(defect, Some(Defect::Crash | Defect::EarlyEnd)) {
            next.db_version = files.db_version;
            next.is_db_unhealthy = defect == Some(Defect::FailingCheck);
            if !next.is_db_unhealthy {
                next.healthy_db_version = files.db_version;
            }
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
        self.earlier.last().map(|earlier| &earlier.files)
    }

    /// Pipelines run `app deploy || app rollback`, so a rollback after a failure must succeed, too.
    pub fn must_accept_rollback(&self) -> bool {
        match self.last_release {
            LastRelease::Succeeded => !self.earlier.is_empty(),
            LastRelease::JustFailed => true,
            LastRelease::FailedEarlier | LastRelease::RolledBack => false,
        }
    }

    pub fn has_just_failed(&self) -> bool {
        self.last_release == LastRelease::JustFailed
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
            ..Self::first(previous.files.clone())
        };
        // Users may expect what the earlier files say, or what ran with them. They may also expect a number from
        // `app scale` to stay.
        let mut numbers = vec![previous.files.replicas, previous.web_instances];
        numbers.extend((self.web_instances != self.files.replicas).then_some(self.web_instances));
        let mut results = Vec::new();
        for web_instances in numbers {
            results.extend([previous.files.db_version, previous.db_version].map(|db_version| {
                Self {
                    web_instances,
                    db_version,
                    healthy_db_version: db_version,
                    ..returned.clone()
                }
            }));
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
