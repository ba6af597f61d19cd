//! The start check stands in for the checks that an app lacks: a new task must run for some time,
//! and listen where its predecessors do. `readiness` runs it as the last check of a task.
//!
//! Only a replacement must pass it to be ready. For other tasks, the result tells the command line
//! when it can report success.
//!
//! A check that runs inside a task also passes if the server listens only on loopback, or on another port than its
//! definition names. So in a release that can be undone, such an app must listen where its predecessors do, too.

use super::health::address_of;
use super::state::Lock;
use super::{AgentTask, Core, ListenerCheck, Now, State};
use crate::model::{Action, AppDefinition, AppId, GroupId, Instance, Protocol};
use mesoform_api::projects::Project;
use std::time::Duration;

/// More than one, since a predecessor may be broken.
const MAX_PREDECESSORS: usize = 3;
/// After this time, a container that does not listen is taken for a worker. Servers may need
/// several seconds to fail: nginx tries for 2.5 s to bind its port.
const MAX_LISTEN_WAIT: Duration = Duration::from_secs(10);

/// A host and a port.
pub type Endpoint = (String, u16);

/// A port that must accept connections.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PortCheck {
    /// In the app's definition.
    pub index: usize,
    pub endpoint: Endpoint,
    /// If set, the port is only required if one of these accepts connections.
    pub predecessors: Option<Vec<Endpoint>>,
}

impl State {
    fn needs_check_from_outside(&self, app: &AppDefinition) -> bool {
        app.has_only_inner_checks()
            && (app.ports().next().is_some() || self.project_of(app).is_some())
            && self.is_in_checked_update(app)
    }

    fn project_of(&self, app: &AppDefinition) -> Option<&Project> {
        self.projects.get(GroupId::parent_of_app(&app.id).as_str()).map(|project| &**project)
    }

    fn is_in_checked_update(&self, app: &AppDefinition) -> bool {
        app.labelled_min_run() != Some(Duration::ZERO)
            && self.locks(&app.id).any(|it| it.deployment.is_undoable() && it.original.is_some())
    }
}

impl Core {
    /// Records whether instances of the app are being replaced, and some of them.
    pub(super) fn find_predecessors(&mut self, id: &AppId) {
        self.readiness.predecessors.remove(id);
        let app = self.state.definition_to_launch(id, self.state.canary(id).is_some());
        let Some(app) = app.filter(|_| !id.is_job_run()) else { return };
        if app.min_run().is_zero() && !self.state.needs_check_from_outside(&app) {
            return;
        }
        let has_no_other = !self.state.instances_of(id).any(|it| self.is_ready(it));
        let old = self.state.instances_of(id).filter(|it| {
            (self.is_outdated(&app, it) || it.unreachable_since.is_some() && has_no_other)
                && it.may_be_running()
                && !self.state.awaits_readiness(it)
        });
        let old: Vec<_> = old.take(MAX_PREDECESSORS).cloned().collect();
        // An update without overlap has stopped the predecessor already. A new app must not crash after its release has ended.
        let needs_check = |lock: Lock<'_>| match lock.target.action {
            Action::Start => lock.deployment.is_undoable(),
            action => action == Action::Restart,
        };
        if !old.is_empty() || self.state.locks(id).any(needs_check) {
            self.readiness.predecessors.insert(id.clone(), old);
        }
    }

    /// Whether `instance`, which is about to be recorded as running, must pass the start check.
    pub(super) fn starts_as_replacement(&self, instance: &Instance) -> bool {
        instance.started_at.is_none() && self.readiness.predecessors.contains_key(&instance.app)
    }

    pub(super) fn listener_check(
        &self,
        instance: &Instance,
        app: &AppDefinition,
    ) -> Option<ListenerCheck> {
        let old = self.readiness.predecessors.get(&instance.app).filter(|old| !old.is_empty())?;
        let project =
            self.state.project_of(app).filter(|_| self.state.is_in_checked_update(app))?;
        let task = |instance: &Instance| AgentTask {
            agent_id: instance.agent_id.clone(),
            task_id: instance.task_id(),
        };
        Some(ListenerCheck {
            task: task(instance),
            predecessors: old.iter().map(|old| task(old)).collect(),
            listed_port: project.ports.get(app.id.as_str()).copied(),
        })
    }

    /// The ports that `instance` must listen on, after it has been checked for the time `waited`.
    pub(super) fn port_checks(
        &self,
        instance: &Instance,
        app: &AppDefinition,
        waited: Duration,
    ) -> Vec<PortCheck> {
        let old = self.readiness.predecessors.get(&instance.app).into_iter().flatten();
        let old: Vec<_> = old.filter_map(|it| Some((it, self.state.launched_from(it)?))).collect();
        let tcp = app.ports().enumerate().filter(|(_, port)| port.protocol != Protocol::Udp);
        let is_checked =
            !app.has_checks() || !old.is_empty() && self.state.needs_check_from_outside(app);
        let checks = tcp.filter(|_| is_checked).filter_map(|(index, _)| {
            Some(PortCheck { index, endpoint: endpoint(app, instance, index)?, predecessors: None })
        });
        if old.is_empty() {
            return checks
                .take(usize::from(app.needs_image() && waited < MAX_LISTEN_WAIT))
                .collect();
        }
        let matches: Vec<_> = old.iter().map(|(_, version)| app.matching_ports(version)).collect();
        let with_predecessors = |check: PortCheck| {
            let same = old.iter().zip(&matches).filter_map(|((old, version), matches)| {
                endpoint(version, old, (*matches.get(check.index)?)?)
            });
            PortCheck { predecessors: Some(same.collect()), ..check }
        };
        checks.map(with_predecessors).collect()
    }
}

/// How long the task must run before its ports are checked; `None` if it gets no start check.
pub(super) fn delay(instance: &Instance, app: &AppDefinition, now: Now) -> Option<Duration> {
    if instance.needs_start_check {
        return Some(app.min_run());
    }
    if app.has_checks() || app.min_run().is_zero() || instance.app.is_job_run() {
        return None;
    }
    let may_listen = app.needs_image() && app.ports().next().is_some();
    let delay = app.labelled_min_run().or(may_listen.then_some(Duration::ZERO))?;
    let age = instance.started_at?.seconds_until(now.wall);
    (age < delay.max(MAX_LISTEN_WAIT).as_secs_f64()).then_some(delay)
}

fn endpoint(app: &AppDefinition, instance: &Instance, index: usize) -> Option<Endpoint> {
    let (host, port) = address_of(app, instance, Some(index));
    Some((host, port?))
}
