//! The clients of a project, which send requests and write rows during all its steps. They check
//! the rules that must hold at each moment.

use crate::files::{Files, domains};
use crate::request::{self, Answer, Caller};
use crate::rule::{Rule, Violation};
use crate::site::Site;
use crate::words::{Feature, Service};
use mesoform_tests::Host;
use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const PAUSE: Duration = Duration::from_millis(300);

pub struct Clients<'a> {
    site: &'a Site<'a>,
    project: &'a str,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// One of these domains must answer. Empty while requests may fail.
    required_domains: Vec<usize>,
    /// The builds whose files have a password, or a private web service.
    closed_builds: BTreeSet<usize>,
    has_db: bool,
    confirmed_rows: BTreeSet<usize>,
    violations: Vec<Violation>,
}

impl<'a> Clients<'a> {
    pub fn new(site: &'a Site<'a>, project: &'a str) -> Self {
        Self { site, project, state: Mutex::default() }
    }

    /// Call this before the files are deployed.
    pub fn announce(&self, files: &Files) {
        let mut state = self.state.lock().unwrap();
        state.has_db = files.has(Feature::Db);
        if !files.is_open_to_strangers() {
            state.closed_builds.insert(files.build);
        }
    }

    /// From now on, the domain of one of these versions must answer, in this order. A private version allows failures.
    pub fn require_answers_of(&self, versions: &[&Files]) {
        let domain = |files: &&Files| files.is_public.then_some(files.domain);
        let mut domains: Vec<usize> =
            versions.iter().map(domain).collect::<Option<_>>().unwrap_or_default();
        // The balancer may return to the first domain between two requests.
        domains.dedup();
        if let [first, _, ..] = domains[..] {
            domains.push(first);
        }
        self.state.lock().unwrap().required_domains = domains;
    }

    pub fn confirmed_rows(&self) -> BTreeSet<usize> {
        self.state.lock().unwrap().confirmed_rows.clone()
    }

    /// The first violation of each rule so far.
    pub fn violations(&self) -> Vec<Violation> {
        self.state.lock().unwrap().violations.clone()
    }

    pub fn run(&self, stopped: &AtomicBool) {
        for round in (0..).take_while(|_| !stopped.load(Ordering::Relaxed)) {
            self.look_at_containers();
            self.request_as_staff(round);
            self.request_as_stranger(round);
            self.write_row(round);
            std::thread::sleep(PAUSE);
        }
    }

    fn look_at_containers(&self) {
        let containers = self.site.containers_of(self.project);
        let writers: Vec<_> =
            containers.iter().filter(|container| container.service == Service::Db).collect();
        if writers.len() > 1 {
            self.report(
                Rule::ConfirmedDataStays.broken(format!("the volume has two writers: {writers:?}")),
            );
        }
    }

    fn request_as_staff(&self, round: usize) {
        let required = || self.state.lock().unwrap().required_domains.clone();
        let (domains, sent) = (required(), Instant::now());
        let mut statuses = Vec::new();
        for domain in &domains {
            let answer = self.send(round, Caller::Staff, *domain, "/");
            if answer.is_success() {
                return;
            }
            statuses.push(answer.status);
        }
        // The next step may have begun meanwhile.
        let was_required = !domains.is_empty() && required() == domains;
        if was_required && !self.site.had_fault_between(sent, Instant::now()) {
            let (host, took) = (self.balancer(round).name(), sent.elapsed());
            let evidence =
                format!("a request to {host} got the statuses {statuses:?} in {took:.1?}");
            self.report(Rule::ServedKeepsServing.broken(evidence));
        }
    }

    fn request_as_stranger(&self, round: usize) {
        for domain in 0..2 {
            let body = self.send(round, Caller::Stranger, domain, "/").body;
            let build = body.split(' ').next().and_then(|word| word.parse().ok());
            if build.is_some_and(|build| self.state.lock().unwrap().closed_builds.contains(&build))
            {
                let evidence = format!(
                    "a build that is private or has a password answered a stranger: {body:?}"
                );
                self.report(Rule::ClosedStaysClosed.broken(evidence));
            }
        }
    }

    fn write_row(&self, row: usize) {
        if !self.state.lock().unwrap().has_db {
            return;
        }
        let path = format!("/cgi-bin/add?{row}");
        let mut answers = (0..2).map(|domain| self.send(row, Caller::Staff, domain, &path).body);
        let Some(answer) = answers.find(|body| body.starts_with("stored in ")) else { return };
        self.state.lock().unwrap().confirmed_rows.insert(row);
        if answer != format!("stored in {}", self.project) {
            let evidence = format!("row {row} went to the database of another project: {answer}");
            self.report(Rule::ConfirmedDataStays.broken(evidence));
        }
    }

    /// Each round uses the next balancer.
    fn balancer(&self, round: usize) -> &Host {
        &self.site.hosts[round % self.site.hosts.len()]
    }

    fn send(&self, round: usize, caller: Caller, domain: usize, path: &str) -> Answer {
        let balancer = self.balancer(round);
        request::send(self.site.rig, balancer, caller, &domains(self.project)[domain], path)
    }

    fn report(&self, violation: Violation) {
        let violations = &mut self.state.lock().unwrap().violations;
        if violations.iter().all(|earlier| earlier.rule != violation.rule) {
            violations.push(violation);
        }
    }
}
