use super::chains;
use super::serve::{PendingRun, Session};
use crate::local::create_signing_requests;
use crate::plan_changes::pending_changes;
use crate::runs::{self, RunFolder};
use crate::undo::Undo;
use crate::{ApplyError, CertifiedKey, PlanSecrets, Result};
use mesoform_identity::Root;
use mesoform_plan::{
    DocumentRequest, Event, HostState, LastRun, Outcome, Plan, Reply, Secret, SignedChain, Step,
    paths, state_query,
};
use std::collections::BTreeMap;
use std::path::Path;

impl Session {
    pub(super) fn apply(
        &mut self,
        run_id: String,
        plan: Plan,
        secrets: BTreeMap<String, Secret>,
    ) -> Result<Reply> {
        self.pending_run = None;
        plan.validate()?;
        // Fails if the run id is invalid.
        RunFolder::of(&self.state, &run_id)?;
        self.require_lock()?;
        self.require_no_active_job()?;
        let observed = self.machine.observe(&state_query(&plan))?;
        check_cluster(&plan, &observed)?;
        let todo = pending_changes(&plan, &observed);
        if todo.is_empty() {
            return Ok(Reply::Applied { run_id, outcome: Outcome::Done { changed: 0 } });
        }
        self.undo = Some(Undo::of(&plan, &todo, &observed, &*self.machine));
        let requests = create_signing_requests(&plan, &todo)?;
        if requests.is_empty() {
            return self.start_run(
                &run_id,
                &plan,
                &PlanSecrets { secrets, ..PlanSecrets::default() },
            );
        }
        let requested = requests.iter().map(|(request, _)| request.clone()).collect();
        self.pending_run = Some(PendingRun { run_id: run_id.clone(), plan, secrets, requests });
        Ok(Reply::Requests { run_id, requests: requested })
    }

    pub(super) fn undo_last_plan(&mut self, run_id: String) -> Result<Reply> {
        let Some(Undo { plan, secrets, skipped }) = self.undo.take() else {
            return Ok(Reply::Applied { run_id, outcome: Outcome::Done { changed: 0 } });
        };
        for path in skipped {
            let text = format!(
                "{} keeps its new content: the old one was not text of at most 16 MiB",
                path.display()
            );
            self.output.send_event(Event::Note { text })?;
        }
        let reply = self.apply(run_id, plan, secrets);
        self.undo = None;
        reply
    }

    /// Fails if the job of an earlier run is active, since a job can outlive the lock of its session.
    fn require_no_active_job(&self) -> Result<()> {
        match runs::resolve_last_run(&self.state)? {
            Some(LastRun { id, outcome: None }) => Err(ApplyError::JobStillRuns { id }),
            _ => Ok(()),
        }
    }

    /// Starts the run that has waited for its certificates.
    pub(super) fn apply_with_certificates(
        &mut self,
        run_id: &str,
        chains: Vec<SignedChain>,
    ) -> Result<Reply> {
        let Some(pending) = self.pending_run.take().filter(|run| run.run_id == run_id) else {
            return Err(ApplyError::Protocol {
                cause: "this session has not requested certificates for this run".to_owned(),
            });
        };
        self.require_lock()?;
        let mut chain_of_step: BTreeMap<usize, String> =
            chains.into_iter().map(|chain| (chain.step, chain.chain_pem)).collect();
        let mut plan_secrets = PlanSecrets { secrets: pending.secrets, ..PlanSecrets::default() };
        for (request, key_pem) in pending.requests {
            let step = request.step;
            let chain_pem = chain_of_step.remove(&step).ok_or(ApplyError::MissingChain { step })?;
            let pair = CertifiedKey { key_pem, chain_pem };
            chains::check(&self.state, &pending.plan, step, &pair)?;
            plan_secrets.keys.insert(step, pair);
        }
        self.start_run(run_id, &pending.plan, &plan_secrets)
    }

    /// Applies a cloud-config.
    pub(super) fn apply_document(
        &mut self,
        run_id: &str,
        request: &DocumentRequest,
    ) -> Result<Reply> {
        // Fails if the run id is invalid.
        RunFolder::of(&self.state, run_id)?;
        if request.check {
            let mut events: Vec<Event> = Vec::new();
            let outcome = self.launcher.check_document(request, &mut |event| events.push(event))?;
            for event in events {
                self.output.send_event(event)?;
            }
            return Ok(Reply::Applied { run_id: run_id.to_owned(), outcome });
        }
        self.require_lock()?;
        self.require_no_active_job()?;
        let run = RunFolder::create_for_document(&self.state, run_id, request)?;
        self.launch_and_follow(&run)
    }

    fn start_run(
        &mut self,
        run_id: &str,
        plan: &Plan,
        plan_secrets: &PlanSecrets,
    ) -> Result<Reply> {
        let run = RunFolder::create(&self.state, run_id, plan, plan_secrets)?;
        self.launch_and_follow(&run)
    }

    fn launch_and_follow(&mut self, run: &RunFolder) -> Result<Reply> {
        // A job may have started although its launch seems to have failed.
        if let Err(error) = self.launcher.launch(run)
            && run.prevent_start(error.failure())?
        {
            return Err(error);
        }
        let skipped_events = 0;
        let reply = self.follow(run, skipped_events);
        if matches!(reply, Ok(Reply::Applied { .. })) {
            self.ended_runs.push(run.clone());
        }
        reply
    }
}

/// Whether the plan replaces the host's CA by another generation of it, as `mesoform rotate` and its rollback do.
fn is_rotation(plan: &Plan, observed: &HostState) -> bool {
    let file = Path::new(paths::CLUSTER_FILE).with_file_name("pki/ca.crt");
    let text = |path: &Path| {
        observed.paths.get(path).and_then(|it| it.text.as_deref()).unwrap_or_default()
    };
    let wanted = Vec::from_iter(plan.steps.iter().flat_map(|step| match step {
        Step::File { path, content, .. } if *path == file => Root::all(content),
        _ => Vec::new(),
    }));
    let is_of_host =
        |root: &&Root| text(Path::new(paths::CLUSTER_FILE)).contains(&root.fingerprint);
    Root::all(text(&file))
        .iter()
        .chain(&wanted)
        .filter(is_of_host)
        .any(|root| wanted.iter().any(|it| it.origin == root.origin))
}

/// Fails if the host belongs to another cluster than the plan. This includes another cluster with
/// the same name, since the cluster file also has the fingerprint of the cluster's CA.
fn check_cluster(plan: &Plan, observed: &HostState) -> Result<()> {
    let Some(found) = &observed.cluster_name else { return Ok(()) };
    let refuse = |found: &str, wanted: &str| {
        Err(ApplyError::OtherCluster { found: found.to_owned(), wanted: wanted.to_owned() })
    };
    if *found != plan.cluster {
        return refuse(found, &plan.cluster);
    }
    if is_rotation(plan, observed) {
        return Ok(());
    }
    let wanted = plan.steps.iter().find_map(|step| match step {
        Step::File { path, content, .. } if path == Path::new(paths::CLUSTER_FILE) => Some(content),
        _ => None,
    });
    let state = observed.paths.get(Path::new(paths::CLUSTER_FILE));
    match (wanted, state.and_then(|state| state.text.as_ref())) {
        (Some(wanted), Some(text)) if wanted.trim() != text.trim() => {
            refuse(text.trim(), wanted.trim())
        }
        _ => Ok(()),
    }
}
