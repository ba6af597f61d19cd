//! Shows the plan of a release, sends it as one request, and watches the cluster make it.

use super::goal::Goal;
use super::{locked, older_cluster, plan, run, scale, wait};
use crate::cli::{ChangeOptions, DeployArgs, RollbackArgs};
use crate::commands::api::ErrorResponse;
use crate::commands::confirm::confirm_on_terminal;
use crate::commands::ctrl_c::ctrl_c;
use crate::commands::definitions::files::LocalFiles;
use crate::commands::definitions::{self, Definition, export, report};
use crate::commands::job;
use crate::commands::risks::Declined;
use crate::commands::session::{Locked, Session, print_event};
use crate::exit::{CommandError, Exit};
use crate::render::{self, count, one_line};
use anyhow::{bail, ensure};
use mesoform_api::deploy::{Action, DeployPlan};
use mesoform_api::releases::{OnFailure, ReleaseRequest, Turn};
use mesoform_api::risks::{OpenRisks, Risk};
use mesoform_api::{Call, Route, Timestamp, routes};
use mesoform_cluster::RunError;
use serde_json::{Value, json};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

const TURN_INTERVAL: Duration = Duration::from_secs(1);

/// The project has changed since its files were translated. The next attempt keeps this place among the waiting releases.
#[derive(Debug, thiserror::Error)]
#[error("the project keeps changing while its files are translated; nothing was changed")]
pub struct Outdated(pub Option<Timestamp>);

pub struct Mode {
    pub check: bool,
    /// Whether apps may be removed without a question.
    pub is_confirmed: bool,
    pub canary_percent: Option<u8>,
    pub canary_app: Option<String>,
    pub is_rollback: bool,
    pub is_suspended: bool,
    /// `None`: the cluster's safeguards decide.
    pub on_failure: Option<OnFailure>,
    pub change: ChangeOptions,
}

impl Mode {
    pub fn of(args: &DeployArgs) -> Self {
        Self {
            check: args.check,
            is_confirmed: args.yes,
            canary_percent: args.canary,
            canary_app: args.canary_app.clone(),
            is_rollback: false,
            is_suspended: args.suspended,
            on_failure: (args.keep_trying.then_some(OnFailure::KeepTrying))
                .or(Self::of_change(&args.change).on_failure),
            change: args.change.clone(),
        }
    }

    pub fn of_change(change: &ChangeOptions) -> Self {
        Self {
            check: false,
            is_confirmed: false,
            canary_percent: None,
            canary_app: None,
            is_rollback: false,
            is_suspended: false,
            on_failure: change.undoes_failure.then_some(OnFailure::Undo),
            change: change.clone(),
        }
    }

    pub fn of_rollback(args: &RollbackArgs) -> Self {
        Self { is_confirmed: args.yes, is_rollback: true, ..Self::of_change(&args.change) }
    }
}

pub struct Release<'a> {
    session: &'a Session,
    mode: Mode,
    /// First the apps, then the jobs.
    pub definitions: Vec<Definition>,
    job_count: usize,
    pub files: LocalFiles,
    pub request: ReleaseRequest,
    /// Those that only the client can see.
    pub risks: Vec<Risk>,
    /// The proxies that must learn the lasting addresses before their backends are replaced.
    pub restart_first: Vec<String>,
    pub commit: Option<String>,
    /// The revision of the project from which the definitions were translated.
    pub base: Option<String>,
    pub ticket: Option<Timestamp>,
    is_older_cluster: bool,
}

impl<'a> Release<'a> {
    pub fn new(
        session: &'a Session,
        mode: Mode,
        mut definitions: Vec<Definition>,
        job_count: usize,
    ) -> Self {
        let (mut files, request) = (LocalFiles::default(), ReleaseRequest::default());
        files.attach(session, &mut definitions);
        Self {
            session,
            mode,
            definitions,
            job_count,
            files,
            request,
            risks: Vec::new(),
            restart_first: Vec::new(),
            commit: None,
            base: None,
            ticket: None,
            is_older_cluster: false,
        }
    }

    pub fn apps_mut(&mut self) -> &mut [Definition] {
        let count = self.definitions.len() - self.job_count;
        &mut self.definitions[..count]
    }

    /// Fails with all mistakes. `adjust` changes the definitions for this check alone.
    pub async fn validate(
        &mut self,
        adjust: impl FnOnce(&mut [Value]),
    ) -> anyhow::Result<DeployPlan> {
        self.fill_request(adjust);
        self.dry_run(true).await
    }

    pub async fn apply(mut self) -> anyhow::Result<Exit> {
        self.fill_request(|_| {});
        let (session, options, began) = (self.session, self.mode.change.wait, Instant::now());
        if self.mode.check {
            return self.check().await;
        }
        // A slow upload must not cost a release its turn.
        if !self.files.is_empty() {
            self.dry_run(true).await?;
            unless_interrupted(self.files.upload(session, false)).await?;
        }
        let plan = loop {
            let plan = unless_interrupted(self.await_turn(began)).await?;
            ensure!(!plan.is_outdated, Outdated(self.ticket));
            let is_free = plan.locked_by.is_empty() && plan.waits.is_none();
            match self.submit(plan).await {
                Ok(plan) => break plan,
                // Another release has begun since the plan.
                Err(error) if error.is::<Locked>() && is_free => {
                    tokio::time::sleep(TURN_INTERVAL).await
                }
                Err(error) if is_refusal(&error, "isOutdated") => bail!(Outdated(self.ticket)),
                Err(error) if is_refusal(&error, "isRejected") => {
                    bail!(RunError::Failed(error.to_string()))
                }
                Err(error) => return Err(locked::explain(session, error).await),
            }
        };
        let deployment = plan.deployment_id.as_deref().or(plan.attached_to.as_deref());
        let goals = plan::goals(&plan);
        let waiting = wait::finish(session, deployment, &goals, options);
        if options.no_wait && deployment.is_some() && !self.is_older_cluster {
            waiting.await?;
            return match session.is_json() {
                true => self.show_jobs(&plan).await,
                false => Ok(Exit::Success),
            };
        }
        if !self.request.apps.is_empty() || !plan.apps.is_empty() {
            run::with_output(session, &plan, waiting).await?;
        }
        if self.is_older_cluster {
            return older_cluster::finish(session, &self.request, &self.mode.change).await;
        }
        if !plan.removed_last.is_empty() {
            let goals = Vec::from_iter(plan.removed_last.iter().map(|app| Goal::removed(app)));
            wait::finish(session, deployment, &goals, options).await?;
        }
        self.show_jobs(&plan).await
    }

    fn fill_request(&mut self, adjust: impl FnOnce(&mut [Value])) {
        let mut all = definitions::values(&self.definitions);
        adjust(&mut all);
        self.request.jobs = all.split_off(all.len() - self.job_count);
        self.request.apps = all;
    }

    fn call<R: Route>(&self, route: R) -> Call<R> {
        let Mode { canary_percent, canary_app, is_rollback, on_failure, change, .. } = &self.mode;
        let call = route.call().with("force", change.force).with_each("ticket", self.ticket);
        call.with_each("canary", canary_percent)
            .with_each("canaryApp", canary_app)
            .with_each("onFailure", on_failure)
            .with_each("commit", &self.commit)
            .with_each("base", &self.base)
            .with_each("rollback", is_rollback.then_some(true))
    }

    /// The plan, or an error with all mistakes. With `only_validates`, running releases and canaries do not matter.
    async fn dry_run(&mut self, only_validates: bool) -> anyhow::Result<DeployPlan> {
        let (session, mut mistakes) = (self.session, std::mem::take(&mut self.files.mistakes));
        let call = self.call(routes::Release).with_each("validate", only_validates.then_some(true));
        let mut result = session.client.dry_run(call.body(&self.request)).await;
        self.is_older_cluster = result
            .as_ref()
            .is_err_and(|it| it.downcast_ref().is_some_and(ErrorResponse::is_unknown_route));
        if self.is_older_cluster {
            result = older_cluster::dry_run(
                session,
                self.call(routes::Deploy),
                &self.request,
                only_validates,
            )
            .await;
        }
        let error = match result {
            Ok(plan) if mistakes.is_empty() => return Ok(plan),
            Ok(_) => return Err(report(session.output, mistakes)),
            Err(error) => error,
        };
        let invalid = definitions::invalid_paths(&error);
        match definitions::mistakes_in(error, session, &self.definitions) {
            Ok(others) => mistakes.extend(others),
            Err(error) if mistakes.is_empty() => return Err(error),
            Err(_) => {}
        }
        // The scheduler compares only valid definitions with the cluster. So a check asks again without the others.
        let valid =
            export::without(self.request.apps.clone().into(), invalid.iter().map(String::as_str));
        if self.mode.check
            && let Ok(plan) = session.client.dry_run(routes::Deploy.call().body(&valid)).await
        {
            export::obstacles(&plan).for_each(|it| session.warn_once(&it));
        }
        let jobs = routes::DeployJobs.call().body(&self.request.jobs.clone().into());
        if self.mode.check
            && let Ok(plan) = session.client.dry_run(jobs).await
        {
            definitions::warn(
                session,
                &self.definitions[self.request.apps.len()..],
                &plan.warnings,
            );
        }
        Err(report(session.output, mistakes))
    }

    /// The plan, as soon as no other release is in the way. With `--no-wait`, only a migration is awaited.
    async fn await_turn(&mut self, began: Instant) -> anyhow::Result<DeployPlan> {
        let (options, mut shown) = (self.mode.change.wait, String::new());
        loop {
            let is_late = began.elapsed().as_secs() >= options.timeout;
            match self.dry_run(false).await {
                Ok(DeployPlan { waits: Some(Turn { reason, is_migration, ticket }), .. })
                    if is_migration || self.ticket.is_some() || !options.no_wait =>
                {
                    let force = if is_migration { "" } else { "; --force replaces it" };
                    ensure!(
                        !is_late,
                        "not begun after {} s (--timeout), since {reason}; nothing was changed{force}",
                        options.timeout
                    );
                    if reason != shown {
                        self.session.say(
                            &format!("waiting, since {reason}"),
                            "waiting",
                            json!({ "reason": reason }),
                        )?;
                    }
                    (self.ticket, shown) = (Some(ticket), reason);
                }
                Err(error) if error.is::<RunError>() && self.ticket.is_some() && !is_late => {
                    self.session.warn_once("no scheduler answers; trying again")
                }
                result => return result,
            }
            tokio::time::sleep(TURN_INTERVAL).await;
        }
    }

    /// Prints the plan, and returns its risks.
    fn show(&self, plan: &DeployPlan) -> anyhow::Result<OpenRisks> {
        let (session, Mode { check, canary_percent, .. }) = (self.session, &self.mode);
        // The plan shows those about volumes beside their apps.
        let mut warnings = plan.warnings.clone();
        warnings.retain(|warning| plan.unused_volumes().all(|it| it != warning));
        definitions::warn(session, &self.definitions, &warnings);
        // Before version 0.6, a scheduler undoes no release.
        ensure!(
            plan.on_failure.is_some() || !self.mode.change.undoes_failure,
            "the cluster's scheduler is too old to undo a release that fails; nothing was changed; run `mesoform up`"
        );
        if self.is_older_cluster {
            older_cluster::check(plan, &self.request, *canary_percent, &self.mode.change)?;
        }
        match session.is_json() {
            true => plan.apps.iter().for_each(|app| print_event("change", app)),
            false => render::print_result(&plan::text(
                plan,
                session.style,
                *check,
                *canary_percent,
                self.request.roll_back.is_some()
                    || self.definitions.iter().any(|it| it.is_translated),
            ))?,
        }
        Ok(OpenRisks {
            risks: [&self.risks[..], &plan.risks].concat(),
            safeguards: plan.safeguards,
        })
    }

    async fn check(&mut self) -> anyhow::Result<Exit> {
        let (session, plan) = (self.session, self.dry_run(false).await?);
        ensure!(!plan.is_outdated, Outdated(None));
        let is_refused = session.consent.preview(self.show(&plan)?, session.output);
        match &plan.waits {
            Some(turn) => session.warn(&format!("the release would wait, since {}", turn.reason)),
            None if plan.locked_by.is_empty() || self.mode.change.force => {}
            None => {
                session.warn("a deployment of the same apps is still running; --force replaces it")
            }
        }
        self.files.upload(session, true).await?;
        let (changed, fits) = (plan.changes(), plan.fits());
        if !self.request.apps.is_empty() {
            let line = format!("{} would be made; nothing was changed", count(changed, "change"));
            session.say(
                &line,
                "summary",
                json!({ "check": true, "changed": changed, "fits": fits }),
            )?;
        }
        let of_jobs = self.show_jobs(&plan).await?;
        Ok(if fits && plan.without_secrets().is_none() && !is_refused {
            of_jobs
        } else {
            Exit::HostFailed
        })
    }

    async fn show_jobs(&self, plan: &DeployPlan) -> anyhow::Result<Exit> {
        if plan.jobs.is_empty() {
            return Ok(Exit::Success);
        }
        job::deploy::show(self.session, &plan.jobs, self.mode.check, !self.mode.change.force).await
    }

    async fn submit(&mut self, plan: DeployPlan) -> anyhow::Result<DeployPlan> {
        let session = self.session;
        unless_interrupted(self.confirm(&plan)).await?;
        if !self.restart_first.is_empty() {
            self.restart_proxies().await?;
            // That has changed the project.
            self.base = None;
        }
        // Version 0.5 refuses a request with risks.
        if plan.on_failure.is_some() {
            self.request.risks = std::mem::take(&mut self.risks);
        }
        let result = match self.is_older_cluster {
            true => {
                older_cluster::send(
                    session,
                    self.call(routes::Deploy),
                    &self.request,
                    &self.mode.change,
                    self.mode.is_rollback,
                )
                .await
            }
            false => session.change(self.call(routes::Release).body(&self.request)).await,
        };
        session
            .has_sent_release
            .store(!result.as_ref().is_err_and(is_unrecorded_refusal), Ordering::Relaxed);
        let plan = result?;
        for app in plan.retried.iter().filter(|_| !session.is_json()) {
            render::print_result(&format!(
                "{}: its tasks have failed; trying again\n",
                one_line(app)
            ))?;
        }
        Ok(plan)
    }

    async fn restart_proxies(&self) -> anyhow::Result<()> {
        let (session, options) = (self.session, &self.mode.change);
        for id in
            self.restart_first.iter().filter(|_| !options.wait.no_wait && !self.is_older_cluster)
        {
            if scale::announce_restart_of_proxy(session, id).await? {
                scale::restart(session, id, options).await?;
            }
        }
        Ok(())
    }

    async fn confirm(&self, plan: &DeployPlan) -> anyhow::Result<()> {
        let (session, mode, risks) = (self.session, &self.mode, self.show(plan)?);
        // The scheduler refuses it, and keeps a record of that.
        if plan.rejection.is_some() {
            return Ok(());
        }
        if let Some(app) =
            plan.without_secrets().filter(|_| !mode.change.force && !mode.change.wait.no_wait)
        {
            bail!(RunError::Failed(format!(
                "{app} lacks a secret; nothing was changed. Set it first, or deploy with --force"
            )));
        }
        if mode.is_suspended && !mode.is_confirmed {
            export::refuse_to_disable(&plan.jobs)?;
            export::refuse_to_stop(plan)?;
        }
        ensure!(plan.locked_by.is_empty() || mode.change.force, Locked(plan.locked_by.clone()));
        session.consent.decide(risks, session.output).await?;
        let unasked = || {
            plan.apps
                .iter()
                .filter(|app| !mode.is_confirmed && !self.request.remove_first.contains(&app.id))
        };
        let removed = unasked().filter(|app| app.action == Action::Remove);
        let removed =
            Vec::from_iter(removed.map(|app| format!("{}, which its group does not list", app.id)));
        let volumes = Vec::from_iter(unasked().flat_map(|app| app.unused_volumes.clone()));
        if !removed.is_empty() {
            return session.confirm_removal([removed, volumes].concat()).await;
        }
        ensure!(confirm_on_terminal(volumes).await, "not confirmed; nothing was changed");
        Ok(())
    }
}

async fn unless_interrupted<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    tokio::select! {
        result = work => result,
        _ = ctrl_c() => {
            bail!(CommandError::Interrupted("interrupted; no app was changed".to_owned()))
        }
    }
}

fn is_unrecorded_refusal(error: &anyhow::Error) -> bool {
    let is_answer =
        error.downcast_ref().is_some_and(|answer: &ErrorResponse| answer.status.is_client_error());
    error.is::<Declined>() || error.is::<Locked>() || is_answer && !is_refusal(error, "isRejected")
}

/// Whether the scheduler has refused a request, and set this field of its answer.
fn is_refusal(error: &anyhow::Error, field: &str) -> bool {
    error.downcast_ref().is_some_and(|answer: &ErrorResponse| answer.body[field] == true)
}
