//! Follows a deployment to its end, and reports the result. It polls the state, since the stream of
//! events ends with each leader.

use super::goal::Goal;
use super::history::History;
use super::progress::Progress;
use super::status::{self, Detail, address, address_fields, field, readiness, short_name};
use super::{canary, undone};
use crate::cli::WaitOptions;
use crate::commands::api::ApiClient;
use crate::commands::ctrl_c::ctrl_c;
use crate::commands::session::{Session, print_event};
use crate::exit::{CommandError, Exit};
use crate::render::{self, one_line, seconds};
use anyhow::bail;
use mesoform_api::Route as _;
use mesoform_api::apps::Verdict;
use mesoform_api::apps::{
    Addresses, AppProblem, AppState, AppStatus, InstanceState, ProblemKind, Rollback,
    VersionOutcome,
};
use mesoform_api::logs::LogEvent;
use mesoform_api::routes::ReadLogs;
use mesoform_cluster::RunError;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// An app may be unhealthy while another one is updated, such as its database, and for this long afterwards.
const RECOVERY_TIME: Duration = Duration::from_secs(20);
const LOG_LINES: usize = 15;
const LOG_TIMEOUT: Duration = Duration::from_secs(5);
/// The number of instances whose addresses the summary has, for an app without a URL.
const MAX_ADDRESSES: usize = 3;

struct Wait<'a> {
    session: &'a Session,
    goals: &'a [Goal],
    /// The last known state, by id.
    apps: BTreeMap<String, AppStatus>,
    /// Why the last poll has failed.
    unreachable: Option<String>,
    /// The apps that have reached their goal, and have a later version by now.
    overtaken: BTreeSet<String>,
    /// When one of several apps was last seen in a deployment.
    deploying_at: Option<Instant>,
    deployment: Option<&'a str>,
    /// Set if the scheduler has rolled the deployment back.
    rollback: Option<Rollback>,
}

/// Waits until the apps have reached their `goals`. `deployment` is `None` if nothing was changed.
pub async fn finish(
    session: &Session,
    deployment: Option<&str>,
    goals: &[Goal],
    options: WaitOptions,
) -> anyhow::Result<Exit> {
    let mut started = Instant::now();
    let show = match goals {
        [Goal { app, version: Some(_), .. }] => session.command(&format!("show {app}")),
        _ => session.command("list"),
    };
    if options.no_wait {
        super::volumes::report_unused(session, goals).await?;
        if session.is_json() {
            print_event("summary", json!({ "deployment": deployment, "finished": false }));
        } else if deployment.is_some() {
            render::print_result(&format!("the deployment has begun; {show} shows its state\n"))?;
        }
        return Ok(Exit::Success);
    }
    let mut wait = Wait {
        session,
        goals,
        apps: BTreeMap::new(),
        unreachable: None,
        overtaken: BTreeSet::new(),
        deploying_at: None,
        deployment,
        rollback: None,
    };
    let is_late = loop {
        let is_late = tokio::select! {
            result = wait.poll_until_decided() => result.map(|()| false)?,
            () = sleep_until(started + Duration::from_secs(options.timeout)) => true,
            _ = ctrl_c() => bail!(CommandError::Interrupted(format!(
                "interrupted; the deployment continues in the cluster; {show} shows its state"
            ))),
        };
        let Some(goal) = wait.ready_canary().filter(|_| wait.failure(None).is_none()) else {
            break is_late;
        };
        let was_promoted = canary::await_decision(session, goal).await?;
        if !was_promoted && status::rollback(&session.client, deployment).await?.is_none() {
            bail!(RunError::Failed(format!(
                "{}: the canary was rolled back, or replaced by another change",
                goal.app
            )));
        }
        started = Instant::now();
    };
    if is_late && let Some(cause) = &wait.unreachable {
        bail!(RunError::Unreachable(format!("the result of the deployment is unknown: {cause}")));
    }
    super::volumes::report_unused(session, goals).await?;
    if let Some(rollback @ Rollback { undo: Some(undo), .. }) = &wait.rollback {
        let deadline = started + Duration::from_secs(options.timeout);
        bail!(RunError::Failed(undone::explain(session, rollback, undo, deadline).await?));
    }
    if let Some((goal, mut cause)) = wait.failure(is_late.then_some(options.timeout)) {
        if let Some(Rollback { reason, .. }) = &wait.rollback {
            cause = format!("the deployment is rolled back, since {reason}");
        }
        bail!(RunError::Failed(wait.explain(goal, &cause).await));
    }
    wait.print_summary(deployment, started.elapsed()).await?;
    Ok(Exit::Success)
}

impl Wait<'_> {
    async fn poll_until_decided(&mut self) -> anyhow::Result<()> {
        let (session, goals) = (self.session, self.goals);
        let ids: Vec<&str> = goals.iter().map(|goal| goal.app.as_str()).collect();
        let mut progress = Progress::start(session);
        self.unreachable = Some("no scheduler has answered".to_owned());
        let mut is_connected = true;
        loop {
            let asked = Instant::now();
            match status::read(&session.client, &ids, Detail::Instances).await {
                Ok(apps) => {
                    self.apps = apps.into_iter().map(|app| (app.id.clone(), app)).collect();
                    (self.unreachable, is_connected) = (None, true);
                }
                Err(error) if error.is::<RunError>() => {
                    if std::mem::take(&mut is_connected) {
                        progress.notice("no scheduler answers; trying again");
                    }
                    self.unreachable = Some(error.to_string());
                    sleep(5 * POLL_INTERVAL).await;
                    continue;
                }
                Err(error) => return Err(error),
            }
            if goals.len() > 1 && self.apps.values().any(|app| app.deployment.is_some()) {
                self.deploying_at = Some(Instant::now());
            }
            self.note_overtaken().await;
            let is_reached = goals.iter().all(|goal| self.verdict(goal) == Some(Verdict::Ready));
            let is_replaced = goals.iter().any(|goal| self.verdict(goal).is_none());
            if !is_replaced && (!is_reached || progress.has_begun()) {
                ids.iter().for_each(|id| progress.update(id, self.apps.get(*id)));
            }
            let has_ended =
                self.apps.values().all(|app| app.deployment.as_deref() != self.deployment);
            if has_ended {
                match status::rollback(&session.client, self.deployment).await {
                    Ok(rollback) => self.rollback = rollback,
                    Err(error) if error.is::<RunError>() => {
                        sleep(POLL_INTERVAL).await;
                        continue;
                    }
                    Err(error) => return Err(error),
                }
            }
            if is_reached
                || self.rollback.is_some()
                || self.failure(None).is_some()
                || self.ready_canary().is_some()
            {
                return Ok(());
            }
            // Large answers are requested less often.
            sleep((2 * asked.elapsed()).clamp(POLL_INTERVAL, 10 * POLL_INTERVAL)).await;
        }
    }

    /// `None`: another change has replaced this one.
    fn verdict(&self, goal: &Goal) -> Option<Verdict> {
        let app = self.apps.get(&goal.app);
        let may_recover = |app: &AppStatus| {
            app.deployment.is_none()
                && app.problem.as_ref().is_some_and(|it| it.kind == ProblemKind::Unhealthy)
                && self.deploying_at.is_some_and(|it| it.elapsed() < RECOVERY_TIME)
        };
        match goal.verdict(app) {
            _ if self.overtaken.contains(&goal.app) => Some(Verdict::Ready),
            _ if goal.is_replaced(app) => None,
            // The scheduler may still undo the release, and an app that it leaves alone may recover.
            Verdict::Failed if self.apps.values().any(|app| app.undoes_failure) => {
                Some(Verdict::Pending)
            }
            Verdict::Failed if app.is_some_and(may_recover) => Some(Verdict::Pending),
            verdict => Some(verdict),
        }
    }

    /// A waiting release begins as soon as this one has succeeded, which may be between two polls.
    async fn note_overtaken(&mut self) {
        let is_replaced = |goal: &&Goal| self.verdict(goal).is_none();
        for goal in Vec::from_iter(self.goals.iter().filter(is_replaced)) {
            let Ok(history) = History::read(&self.session.client, &goal.app).await else { return };
            let outcome = history.outcome(goal.version.as_deref().unwrap_or_default());
            if !matches!(outcome, VersionOutcome::Ready | VersionOutcome::Untested) {
                return;
            }
            self.overtaken.insert(goal.app.clone());
        }
    }

    fn ready_canary(&self) -> Option<&Goal> {
        self.goals.iter().find(|goal| self.verdict(goal) == Some(Verdict::CanaryReady))
    }

    /// The first app that has failed, and the cause. After a time `limit`, pending apps count, too.
    fn failure(&self, limit: Option<u64>) -> Option<(&Goal, String)> {
        self.goals.iter().find_map(|goal| {
            let cause = match self.verdict(goal) {
                Some(Verdict::Ready | Verdict::CanaryReady) => return None,
                Some(Verdict::Failed) => self.apps.get(&goal.app)?.trouble()?.to_owned(),
                None => "another change has replaced this one".to_owned(),
                Some(Verdict::Pending | Verdict::Unknown) => {
                    let (limit, app) = (limit?, self.apps.get(&goal.app)?);
                    let trouble = app
                        .trouble()
                        .or(app.pre_deploy.as_deref())
                        .or(app.pending_check.as_deref())
                        .map(|it| format!("; {it}"))
                        .unwrap_or_default();
                    format!("not finished after {limit} s (--timeout): {}{trouble}", readiness(app))
                }
            };
            Some((goal, cause))
        })
    }

    /// The message for a failure: its cause, the last lines of a failed instance, and what to do.
    async fn explain(&self, goal: &Goal, cause: &str) -> String {
        let (session, id) = (self.session, &goal.app);
        let mut text = format!("{id}: {}", one_line(cause));
        let app =
            self.apps.get(id).filter(|app| app.version.is_some() && app.version == goal.version);
        let task = app.and_then(suspect);
        let lines = match task {
            Some(task) => last_lines(&session.client, task).await,
            None => Vec::new(),
        };
        if session.is_json() {
            print_event(
                "failure",
                json!({ "app": id, "cause": cause, "task": task, "log": lines }),
            );
        }
        if let Some(task) = task.filter(|_| !lines.is_empty()) {
            text += &format!("\nlast lines of the instance {}:", short_name(task));
            text.extend(
                lines.iter().map(|line| format!("\n  | {}", super::logs::plain_text(line))),
            );
        }
        let problem = self.apps.get(id).and_then(|app| app.problem.as_ref());
        text.extend(
            problem
                .and_then(secret_warning)
                .or_else(|| problem?.remedy.clone())
                .or_else(|| self.changed_secret())
                .map(|it| format!("\n{}", one_line(&it))),
        );
        let Some(app) = app else { return text };
        if !goal.is_new
            && app.wanted > 0
            && app.canary.is_none()
            && app.pre_deploy.is_none()
            && app.ready == 0
            && app.instances().iter().all(|it| !it.outdated)
        {
            text += &format!("\n{id} is down: no instance of its earlier version is left");
        }
        if app.undoes_failure {
            return format!(
                "{text}\nthe cluster goes on with the release, and undoes it if it fails; the same command follows it again"
            );
        }
        if app.pre_deploy.is_some() && app.problem.is_none() && app.deadline.is_none() {
            return format!(
                "{text}\nthe cluster goes on with the release; the same command follows it again"
            );
        }
        if let Some(deadline) = &app.deadline {
            return format!(
                "{text}\nthe cluster keeps trying until {deadline}, and then rolls back"
            );
        }
        // Only a failed release gives way to its correction, and not in version 0.4.
        let gives_way = app.deployment.is_none() || app.problem.is_some() && app.phase.is_some();
        let force = if gives_way { "" } else { " (with --force)" };
        if app.canary.is_some() {
            let undo = session.command(&format!("rollback {id}"));
            return format!(
                "{text}\nthe stable version keeps serving; deploy a correction with --canary{force}, or run {undo}"
            );
        }

        let undo = if goal.is_new { "remove" } else { "rollback" };
        let undo = session.command(&format!("{undo} {id}"));
        format!("{text}\nthe cluster keeps trying; deploy a correction{force}, or run {undo}")
    }

    /// Names a secret whose new value the old instances lack. The scheduler may not count the release as failed yet.
    fn changed_secret(&self) -> Option<String> {
        let mut instances = self.apps.values().flat_map(|app| app.instances());
        let name = instances.find_map(|it| it.old_secrets.first())?;
        Some(format!(
            "the secret {name} has a new value, which each further start gets; if it is wrong, run `mesoform secret rollback {name}`"
        ))
    }

    async fn print_summary(&self, deployment: Option<&str>, time: Duration) -> anyhow::Result<()> {
        let session = self.session;
        let mut addresses = status::addresses(&session.client).await.unwrap_or_default();
        let millis = u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let (mut text, mut objects) = (String::new(), Vec::new());
        for Goal { app: id, version, .. } in self.goals {
            let (app, addresses) = (self.apps.get(id), addresses.remove(id).unwrap_or_default());
            addresses.warnings.iter().for_each(|it| session.warn_once(&format!("{id}: {it}")));
            app.and_then(|app| secret_warning(app.problem.as_ref()?))
                .iter()
                .for_each(|it| session.warn(&format!("{id}: {it}")));
            text += &match self.overtaken.contains(id) {
                true => one_line(id) + " became ready, and a later release has begun\n",
                false => result_lines(session, id, app, &addresses),
            };
            objects.push(json!({
                "id": id, "version": version, "ready": app.map_or(0, |app| app.ready),
                "urls": addresses.urls, "names": addresses.names, "private": addresses.private,
            }));
        }
        if session.is_json() {
            let fields = json!({ "deployment": deployment, "finished": true, "millis": millis, "apps": objects });
            print_event("summary", fields);
            return Ok(());
        }
        if deployment.is_some() {
            text += &session.style.faint(&format!("finished in {}", seconds(millis)));
            text += "\n";
        }
        Ok(render::print_result(&text)?)
    }
}

fn secret_warning(problem: &AppProblem) -> Option<String> {
    let remedy = problem.remedy.as_ref().filter(|_| problem.kind == ProblemKind::Secret)?;
    Some(format!("{}; {remedy}", problem.cause))
}

fn result_lines(session: &Session, id: &str, app: Option<&AppStatus>, known: &Addresses) -> String {
    let title = |state: &str| session.style.good(&one_line(&format!("{id} is {state}")));
    let Some(app) = app else { return title("removed") + "\n" };
    if app.wanted == 0 {
        return match app.state {
            AppState::Idle => title("idle") + "\n" + &address_fields(known),
            AppState::Waiting => {
                format!("{}: {}\n", title("waiting"), one_line(app.trouble().unwrap_or_default()))
            }
            AppState::Finished => title("finished") + "\n",
            _ => title("suspended") + "\n",
        };
    }
    let mut addresses: Vec<String> =
        app.instances().iter().take(MAX_ADDRESSES).map(address).collect();
    addresses.extend((app.instances().len() > MAX_ADDRESSES).then(|| "…".to_owned()));
    let instances = field("instances", &addresses.join("  "));
    format!(
        "{}: {}\n{}{instances}",
        title(app.state.as_str()),
        readiness(app),
        address_fields(known)
    )
}

/// The task whose log most likely explains why the app is not ready.
fn suspect(app: &AppStatus) -> Option<&str> {
    let current =
        || app.instances().iter().filter(|it| !it.outdated && it.canary == app.canary.is_some());
    let in_state = |state| current().find(|it| it.state == state).map(|it| it.id.as_str());
    let is_crashing =
        app.problem.as_ref().is_some_and(|problem| problem.kind == ProblemKind::Crashing);
    let failure = app.last_failure.as_ref();
    let failure = failure.filter(|it| is_crashing || Some(&it.version) == app.version.as_ref());
    let unchecked = || in_state(InstanceState::Running).filter(|_| app.healthy.is_some());
    in_state(InstanceState::Unhealthy).or(failure.map(|it| it.task_id.as_str())).or_else(unchecked)
}

/// Empty if the log cannot be read.
async fn last_lines(client: &ApiClient, task: &str) -> Vec<String> {
    let mut lines = Vec::new();
    let read = async {
        let call = ReadLogs.call().with("task", task).with("tail", LOG_LINES);
        let mut events = client.events(&call.target).await?;
        while let Some(event) = events.next().await? {
            if let Ok(LogEvent::Lines { lines: next, .. }) = serde_json::from_str(&event.data) {
                lines.extend(next);
            }
        }
        anyhow::Ok(())
    };
    let _ = tokio::time::timeout(LOG_TIMEOUT, read).await;
    lines
}
