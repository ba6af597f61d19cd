use super::demand::DemandSources;
use super::{agent_list, framework, master_views, probes};
use crate::SchedulerError;
use crate::api::{Agents, Candidate, ElectedLeader, LeaderHandle, Role};
use crate::core::{Core, Input, MAX_PROBES, State, View};
use crate::engine::{Engine, Inbox, JournalError, StopCause, journal, write_error_message};
use crate::feed::{EndpointFeed, TermInputs};
use crate::mesos::FrameworkConnection;
use crate::records;
use crate::records_copy::RecordsCopy;
use crate::secrets::Secrets;
use mesoform_coordination::{Coordination, Leader, Leadership, Op, WriteError};
use mesoform_endpoints::routes::PrivacyRules;
use mesoform_http::SharedResponses;
use mesoform_identity::Identity;
use mesoform_mesos::agent_protocol::QuorumId;
use mesoform_settings::SchedulerSettings;
use mesoform_subnets::{LEASES_KEY, Leases};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

/// The election of schedulers.
const ELECTION: &str = "scheduler";
/// The election of masters.
const MASTER_ELECTION: &str = "master";
/// Delay after a lost leadership or a failed request, to avoid a busy loop.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// Capacity of the channels between the engine, the API and the connection to the master.
const CHANNEL_CAPACITY: usize = 1024;

/// Takes part in the election, and leads when elected.
pub struct LeaderLoop {
    pub settings: SchedulerSettings,
    pub identity: Identity,
    pub coordination: Coordination,
    pub own_candidate: Candidate,
    pub role: watch::Sender<Role>,
    /// A copy of the records, which is kept up to date while this scheduler does not lead. The API
    /// serves reads from it while no leader answers.
    pub records: RecordsCopy,
    pub demand: DemandSources,
    pub agents: Agents,
    pub feed: EndpointFeed,
}

impl LeaderLoop {
    /// Runs until `stop`, and then resigns.
    pub async fn run(&self, stop: &CancellationToken) -> Result<(), SchedulerError> {
        let observed = self.coordination.observe(ELECTION);
        let mut has_led = false;
        loop {
            let elected = async {
                if has_led {
                    tokio::time::sleep(RETRY_DELAY).await;
                    // The old candidacy still exists if the quorum (the key-value store) did not
                    // answer when this scheduler resigned.
                    self.revoke_earlier_candidacies().await;
                }
                self.campaign().await
            };
            let leadership = tokio::select! {
                () = stop.cancelled() => return Ok(()),
                never = self.stand_by(observed.clone()) => match never {},
                never = self.records.follow(&self.coordination) => match never {},
                elected = elected => elected?,
            };
            self.records.clear();
            self.lead(leadership, stop).await?;
            has_led = true;
        }
    }

    async fn campaign(&self) -> Result<Leadership, SchedulerError> {
        let candidate = serde_json::to_vec(&self.own_candidate).unwrap_or_default();
        let ttl = Duration::from_millis(self.settings.leadership_ttl_ms);
        let address = |value: &[u8]| Some(serde_json::from_slice::<Candidate>(value).ok()?.http);
        tokio::select! {
            never = self.coordination.revoke_dead_leaders(ELECTION, address) => match never {},
            elected = self.coordination.campaign(ELECTION, candidate, ttl) => Ok(elected?),
        }
    }

    /// Updates the role of this scheduler whenever another leader is elected; never returns.
    async fn stand_by(
        &self,
        mut observed: watch::Receiver<Option<Leader>>,
    ) -> std::convert::Infallible {
        loop {
            let leader = observed.borrow_and_update().clone();
            let leader = leader.and_then(|leader| {
                let candidate = serde_json::from_slice(&leader.value).ok()?;
                Some(ElectedLeader { candidate, term: leader.revision })
            });
            self.role.send_replace(Role::Standby { leader });
            if observed.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }

    /// Revokes the candidacy of an earlier process of this scheduler that was killed. Otherwise
    /// that candidacy could still win the election, and no scheduler could lead until its lease
    /// expires. The earlier process must have ended, since this process has bound the API's port.
    pub async fn revoke_earlier_candidacies(&self) {
        let is_ours = |value: &[u8]| {
            serde_json::from_slice(value)
                .is_ok_and(|found: Candidate| found.http == self.own_candidate.http)
        };
        match self.coordination.revoke_predecessors(ELECTION, is_ours).await {
            Ok(0) => {}
            Ok(_) => tracing::info!("ended the candidacy of an earlier process"),
            Err(error) => {
                tracing::warn!(%error, "the candidacy of an earlier process remains until its lease ends")
            }
        }
    }

    /// Loads the records and leads. While the quorum accepts no writes, the leader still
    /// serves the committed state.
    async fn lead(
        &self,
        mut leadership: Leadership,
        stop: &CancellationToken,
    ) -> Result<(), SchedulerError> {
        let lost = leadership.lost();
        loop {
            let loaded = tokio::select! {
                () = stop.cancelled() => None,
                () = lost.cancelled() => None,
                (loaded, leases) = async { tokio::join!(self.load(&leadership), self.leases()) } => loaded.zip(Some(leases)),
            };
            let (state, leases) = match loaded {
                Some((Ok(state), leases)) => (state, leases),
                Some((Err(error), _)) => {
                    leadership.resign().await;
                    return Err(error);
                }
                None => break,
            };
            tracing::info!(
                apps = state.apps.len(),
                revision = leadership.revision(),
                "this scheduler leads"
            );
            let stop_cause;
            let view;
            (leadership, view, stop_cause) =
                self.run_engine(state, &leases, leadership, stop).await?;
            match stop_cause {
                StopCause::WriteFailed(error) if error.is_temporary() => {
                    if !self.serve_read_only(&leadership, view, &error, stop).await {
                        break;
                    }
                }
                cause => {
                    tracing::info!(?cause, "the leadership has ended");
                    break;
                }
            }
        }
        self.role.send_replace(Role::Standby { leader: None });
        leadership.resign().await;
        Ok(())
    }

    /// Serves the committed state and rejects changes until the quorum accepts writes again.
    /// Returns false if the leadership has ended.
    async fn serve_read_only(
        &self,
        leadership: &Leadership,
        view: watch::Receiver<Arc<View>>,
        error: &WriteError,
        stop: &CancellationToken,
    ) -> bool {
        tracing::warn!(%error, "the quorum accepts no writes; retrying while this scheduler leads");
        let (abdicate, since) = (stop.child_token(), Instant::now());
        // With a `read_only_reason`, the handle rejects all commands and sends none to this channel.
        let (commands, _) = mpsc::channel(1);
        let (responses, read_only_reason) =
            (SharedResponses::default(), Some(write_error_message(error)));
        let handle = LeaderHandle {
            term: Some(leadership.revision()),
            view,
            commands,
            abdicate: abdicate.clone(),
            responses,
            read_only_reason,
        };
        self.role.send_replace(Role::Leading(handle));
        let lost = leadership.lost();
        let confirmed = async {
            let mut attempts = 1;
            loop {
                match leadership.confirm().await {
                    Ok(()) => {
                        let seconds = since.elapsed().as_secs();
                        tracing::info!(seconds, attempts, "the quorum accepts writes again");
                        return true;
                    }
                    Err(error) if error.is_temporary() => tokio::time::sleep(RETRY_DELAY).await,
                    Err(_) => return false,
                }
                attempts += 1;
            }
        };
        tokio::select! {
            () = abdicate.cancelled() => false,
            () = lost.cancelled() => false,
            confirmed = confirmed => confirmed,
        }
    }

    /// The subnets of the hosts. Retries while the quorum does not respond.
    async fn leases(&self) -> Leases {
        while self.settings.discovery.overlay.is_some() {
            match self.coordination.get(LEASES_KEY).await {
                Ok(entry) => {
                    return entry
                        .and_then(|it| serde_json::from_slice(&it.value).ok())
                        .unwrap_or_default();
                }
                Err(_) => tokio::time::sleep(RETRY_DELAY).await,
            }
        }
        Leases::default()
    }

    /// Loads the records, and retries while the quorum does not respond. `None`: the leadership has
    /// ended.
    async fn load(&self, leadership: &Leadership) -> Option<Result<State, SchedulerError>> {
        loop {
            let entries = match self.coordination.list(records::PREFIX).await {
                Ok((entries, _)) => entries,
                Err(error) => {
                    tracing::warn!(%error, "the records cannot be read; trying again");
                    tokio::time::sleep(RETRY_DELAY).await;
                    continue;
                }
            };
            if entries.is_empty() {
                let mark = Op::put(records::PRIVACY, records::encode(&"enforced"));
                match leadership.write(vec![mark]).await {
                    Ok(_) => {}
                    Err(error) if error.is_temporary() => tokio::time::sleep(RETRY_DELAY).await,
                    Err(_) => return None,
                }
                continue;
            }
            let records = entries.iter().map(|entry| (entry.key.as_str(), entry.value.as_slice()));
            let records: Vec<(&str, &[u8])> = records.collect();
            match journal::recover(leadership, &records).await {
                Ok(true) => tracing::info!("finished a change that an earlier leader began"),
                Ok(false) => return Some(State::load(records).map_err(SchedulerError::from)),
                Err(JournalError::Write(error)) if error.is_temporary() => {
                    tracing::warn!(%error, "a change of an earlier leader cannot be finished yet");
                    tokio::time::sleep(RETRY_DELAY).await;
                }
                Err(JournalError::Write(error)) => {
                    tracing::warn!(%error, "a change of an earlier leader cannot be finished");
                    return None;
                }
                Err(error) => return Some(Err(error.into())),
            }
        }
    }

    fn spawn_scaling_tasks(
        &self,
        view: &watch::Receiver<Arc<View>>,
        inputs: &mpsc::Sender<Input>,
        end_of_term: &CancellationToken,
    ) -> Result<(), SchedulerError> {
        let read = master_views::free_resources(&self.identity)?;
        let surveys = super::surveys::run(
            super::surveys::with_engines(read, self.agents.clone(), view.clone()),
            |it| it.survey,
            Input::UnusedResources,
            view.clone(),
            inputs.clone(),
        );
        let demand = self.demand.clone().run(view.clone(), inputs.clone());
        tokio::spawn(end_of_term.clone().run_until_cancelled_owned(surveys));
        tokio::spawn(end_of_term.clone().run_until_cancelled_owned(demand));
        Ok(())
    }

    /// Runs the core and its connection to the master until the leadership ends or a write fails.
    /// Returns the leadership, the last committed state, and why the engine has stopped.
    async fn run_engine(
        &self,
        mut state: State,
        leases: &Leases,
        leadership: Leadership,
        stop: &CancellationToken,
    ) -> Result<(Leadership, watch::Receiver<Arc<View>>, StopCause), SchedulerError> {
        let term = leadership.revision();
        let end_of_term = stop.child_token();
        let (lost, quorum) = (leadership.lost(), QuorumId(leadership.quorum_id()));
        state.quorum_id = quorum.0;
        let privacy = PrivacyRules::new(&self.settings.discovery, state.enforces_privacy);
        let (commands, command_queue) = mpsc::channel(CHANNEL_CAPACITY);
        let (inputs, input_queue) = mpsc::channel(CHANNEL_CAPACITY);
        let (effects, effect_queue) = mpsc::channel(CHANNEL_CAPACITY);
        let (calls, call_queue) = mpsc::channel(CHANNEL_CAPACITY);
        let (view_sender, view) = watch::channel(Arc::new(View::default()));
        let (probe_sender, probe_queue) = mpsc::channel(MAX_PROBES);
        let inbox = Inbox { commands: command_queue, inputs: input_queue };
        let seed = Uuid::new_v4().as_u128();
        let overlay = self.settings.discovery.overlay.and_then(|range| range.try_into().ok());
        let core = |now| {
            Core::new(state, seed, now)
                .with_routes(&self.settings.discovery)
                .with_overlay(overlay, leases)
        };
        let engine = Engine::new(core, leadership, inbox, effects, probe_sender, view_sender);
        let probing = tokio::spawn(probes::run(
            probe_queue,
            self.agents.clone(),
            inputs.clone(),
            end_of_term.clone(),
        ));
        let listing = agent_list::run(
            master_views::free_resources(&self.identity)?,
            view.clone(),
            inputs.clone(),
        );
        tokio::spawn(end_of_term.clone().run_until_cancelled_owned(listing));
        let read = master_views::tasks(&self.identity)?;
        let task_lists = super::surveys::run(
            read,
            |it| it.task_request,
            Input::Tasks,
            view.clone(),
            inputs.clone(),
        );
        tokio::spawn(end_of_term.clone().run_until_cancelled_owned(task_lists));
        self.spawn_scaling_tasks(&view, &inputs, &end_of_term)?;
        let connection = FrameworkConnection {
            client: framework::client(&self.settings, &self.identity, quorum)?,
            describe_framework: framework::description(&self.settings, &self.own_candidate),
            inputs,
            view: view.clone(),
            list_reservations: master_views::reservations(&self.identity)?,
            secrets: Secrets::new(self.settings.secrets.clone())
                .with_keys(self.settings.store.as_ref()),
            privacy: privacy.clone(),
            masters: self.coordination.observe(MASTER_ELECTION),
            stop: end_of_term.clone(),
        };
        let term_inputs = TermInputs {
            view: view.clone(),
            masters: connection.masters.clone(),
            scheduler: (self.own_candidate.host.clone(), self.own_candidate.http.clone()),
            privacy,
            effects: effect_queue,
            calls,
        };
        let feeding = tokio::spawn(self.feed.clone().lead(term_inputs, end_of_term.clone()));
        let connection_task = tokio::spawn(connection.run(call_queue));
        let (responses, read_only_reason) = (SharedResponses::default(), None);
        let handle_view = view.clone();
        let handle = LeaderHandle {
            term: Some(term),
            view: handle_view,
            commands,
            abdicate: end_of_term.clone(),
            responses,
            read_only_reason,
        };
        self.role.send_replace(Role::Leading(handle));
        let end_if_lost = end_of_term.clone();
        let watching = tokio::spawn(async move {
            tokio::select! {
                () = lost.cancelled() => end_if_lost.cancel(),
                () = end_if_lost.cancelled() => {}
            }
        });
        let (leadership, stop_cause) = engine.run(end_of_term.clone()).await;
        end_of_term.cancel();
        let _ = tokio::join!(connection_task, feeding, probing, watching);
        Ok((leadership, view, stop_cause))
    }
}
