//! What a user sees of a project, as sorted lines such as `3 containers of web 2`.

use crate::files::{domains, job_name};
use crate::model::Model;
use crate::request::{self, Answer, Caller};
use crate::site::Site;
use crate::words::{Feature, Service};
use std::collections::{BTreeMap, BTreeSet};

/// Enough for each balancer to use each instance.
const REQUESTS_PER_BALANCER: usize = 4;
const NOT_FOUND: u16 = 404;
const UNAUTHORIZED: u16 = 401;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Look(BTreeSet<String>);

impl Look {
    /// The containers on the hosts, and the answers of the balancers.
    pub fn from_outside(site: &Site<'_>, project: &str) -> Self {
        let mut look = Self::default();
        let mut counts = BTreeMap::new();
        for container in site.containers_of(project) {
            *counts.entry((container.service, container.version)).or_default() += 1;
        }
        for ((service, version), count) in counts {
            look.add_containers(service, version, count);
        }
        for (domain, caller) in routes(project) {
            for balancer in site.hosts.iter().flat_map(|host| [host; REQUESTS_PER_BALANCER]) {
                look.add_answer(
                    &domain,
                    caller,
                    &request::send(site.rig, balancer, caller, &domain, "/"),
                );
            }
        }
        look
    }

    /// What [`Self::from_outside`] must give. A removed project has no model.
    pub fn expected_from_outside(model: Option<&Model>, project: &str) -> Self {
        let mut look = Self::default();
        for (service, version, count) in model.iter().flat_map(|model| model.instances()) {
            look.add_containers(service, version, count);
        }
        let public = model.map(|model| &model.files).filter(|files| files.is_public);
        for (domain, caller) in routes(project) {
            let answer = match public.filter(|files| domains(project)[files.domain] == domain) {
                None => Answer::error(NOT_FOUND),
                Some(files) if files.has_password && caller == Caller::Stranger => {
                    Answer::error(UNAUTHORIZED)
                }
                Some(files) => Answer::success(format!("{} secret-{}", files.build, files.secret)),
            };
            look.add_answer(&domain, caller, &answer);
        }
        look
    }

    /// What `app list` says, and the output of a run of the job. These commands take much longer than a request.
    pub fn from_commands(site: &Site<'_>, project: &str, model: &Model) -> Self {
        let mut look = Self::default();
        for app in site.mesoform(&["app", "list", project, "--output", "json"]).events() {
            if let Some((_, service)) = app["id"].as_str().and_then(|id| id.rsplit_once('/')) {
                look.0.insert(format!(
                    "app list: {service} has {} of {} ready",
                    app["ready"], app["wanted"]
                ));
            }
        }
        if model.files.has(Feature::Job) {
            let run = site.mesoform(&["job", "run", &job_name(project), "--wait"]);
            look.0.insert(format!("the job has the build {}", run.text()));
        }
        look
    }

    pub fn expected_from_commands(model: &Model) -> Self {
        let mut look = Self::default();
        for (service, _, count) in model.instances() {
            let ready = if service == Service::Db && model.is_db_unhealthy { 0 } else { count };
            look.0.insert(format!("app list: {service} has {ready} of {count} ready"));
        }
        if model.files.has(Feature::Job) {
            look.0.insert(format!("the job has the build {}", model.files.build));
        }
        look
    }

    /// The lines that only one of the two has; empty if they are equal.
    pub fn differences(&self, expected: &Self) -> String {
        let missing = expected.0.difference(&self.0).map(|line| format!("expected: {line}\n"));
        let surplus = self.0.difference(&expected.0).map(|line| format!("found:    {line}\n"));
        missing.chain(surplus).collect()
    }

    fn add_containers(&mut self, service: Service, version: usize, count: usize) {
        if count > 0 {
            self.0.insert(format!("{count} containers of {service} {version}"));
        }
    }

    fn add_answer(&mut self, domain: &str, caller: Caller, answer: &Answer) {
        self.0
            .insert(format!("{domain} answers {caller:?} with {} {}", answer.status, answer.body));
    }
}

fn routes(project: &str) -> impl Iterator<Item = (String, Caller)> {
    let callers = |domain: String| [(domain.clone(), Caller::Stranger), (domain, Caller::Staff)];
    domains(project).into_iter().flat_map(callers)
}
