//! The steps with which the data of an instance is moved or replaced. The API copies the data between them.
//!
//! A transfer fills the volumes of a new instance, and one transaction puts that in the place of the old one. After a
//! failover before that, the old instance runs again, and the incomplete copy is deleted. `trials.rs` has what follows.

use crate::core::{Core, Now, Output, Refusal, State};
use crate::model::{AppId, Awaited, Claim, Goal, Instance, InstanceId, Reservation};
use mesoform_api::risks::{Risk, RiskKind};
use mesoform_mesos::TaskState;
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TransferStep {
    Begin,
    /// Creates empty volumes for the copy.
    Reserve(Destination),
    /// Takes an old copy instead.
    Choose(InstanceId),
    /// Frees the instance, and continues the transfer under the id of its scratch copy.
    Detach,
    /// Runs the app on the copy, cut off from everything else, so that it can read a dump or recover its files.
    StartScratch,
    StopScratch,
    /// Stops the instance and the tasks that mount its volumes, until the transfer ends.
    Pause,
    /// Ends the transfer, and lets the copy take over. For a dump, it continues under the id of the copy.
    Switch(Switch),
    /// Ends the transfer, if there is one, and keeps the old instance.
    End,
    /// Ends the transfer of a copy that has read its dump.
    Loaded,
    /// Records the objects of a dump that the copy lacks, or that the user no longer misses any. It needs no transfer.
    NoteMissing(Vec<String>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Switch {
    pub awaits: Awaited,
    /// Where the data of a new copy is from.
    pub origin: Option<String>,
    /// Whether the old host's agent has said that no task uses the old copy.
    pub is_stop_confirmed: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Destination {
    Host(String),
    AnyExcept(Vec<String>),
    /// Any host, for a copy that never takes over.
    Scratch {
        runs_app: bool,
    },
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Transfer {
    pub copy: Option<InstanceId>,
    /// Set while the copy waits for an offer.
    pub(super) wanted_host: Option<Destination>,
    /// Why hosts cannot take it.
    pub obstacles: BTreeMap<String, String>,
    is_paused: bool,
}

impl State {
    pub fn instance_with_volumes(&self, id: &InstanceId) -> Option<&Arc<Instance>> {
        let (_, app) = InstanceId::parse(id.as_str())?;
        self.any_instance(&app, id)
            .filter(|it| it.claim().is_some_and(|claim| claim != Claim::Deleting))
    }

    pub fn copy_of(&self, id: &InstanceId) -> Option<&Arc<Instance>> {
        self.instance_with_volumes(self.transfers.get(id)?.copy.as_ref()?)
    }

    pub fn is_paused(&self, id: &InstanceId) -> bool {
        self.transfers.get(id).is_some_and(|transfer| transfer.is_paused)
    }

    pub(in crate::core) fn has_unplaced_copies(&self) -> bool {
        self.transfers.values().any(|transfer| transfer.wanted_host.is_some())
    }

    /// Whether the app is stopped on purpose, for a transfer of volumes that it mounts.
    pub(in crate::core) fn waits_for_transfer(&self, app: &crate::model::AppDefinition) -> bool {
        let is_taken = |owner: &AppId| {
            self.with_reservation_of(owner)
                .any(|it| self.is_paused(&it.id) || *owner != app.id && it.trial().is_some())
        };
        app.volumes_of().iter().chain([&app.id]).any(is_taken)
    }

    /// The risk of replacing the volumes of `instance` while its agent, or that of a later copy, does not answer.
    pub fn risk_of_running_twice(&self, instance: &Instance, is_silent: bool) -> Option<Risk> {
        let Instance { app, host, .. } = instance;
        if self.with_absent_successor.contains_key(&instance.id) {
            return Some(Risk::new(
                RiskKind::RunTwice,
                format!(
                    "after the restored backup, {app} has left {host} for a host whose agent does not answer; it may still run there, with newer data"
                ),
                format!(
                    "Start all agents again. If that host is really off, repeat the command with `--allow {}`",
                    RiskKind::RunTwice
                ),
            ));
        }
        // An instance that a backup lists as stopped may have started again after it.
        let has_ended = instance.is_stopped()
            && !matches!(instance.state, TaskState::Unreachable | TaskState::Unknown)
            && self.quorum.restored_at.is_none_or(|at| instance.stopped_at > Some(at));
        (is_silent && (!has_ended || !self.guests_of(app).is_empty())).then(|| {
            Risk::new(
                RiskKind::RunTwice,
                format!("the agent on {host} does not answer, so {app} may still run there; it would run twice, and its clients would write to the old copy"),
                format!(
                    "Start that agent again. If {host} is really off, repeat the command with `--allow {}`",
                    RiskKind::RunTwice
                ),
            )
        })
    }

    /// The instances of other apps that mount the volumes of `owner`.
    pub fn guests_of(&self, owner: &AppId) -> Vec<Arc<Instance>> {
        let mounts = |it: &Arc<Instance>| {
            self.launched_from(it)
                .or_else(|| self.definition(&it.app).cloned())
                .is_some_and(|app| app.volumes_of().contains(owner))
        };
        self.all_instances().into_iter().filter(mounts).collect()
    }
}

impl Core {
    /// Takes the step for all instances, or for none.
    pub(in crate::core) fn transfer(
        &mut self,
        ids: &[InstanceId],
        step: &TransferStep,
        now: Now,
        output: &mut Output,
    ) -> Result<(), Refusal> {
        self.subscription.request_revive();
        self.reservation_polling.request_now();
        if *step == TransferStep::End {
            ids.iter().for_each(|id| self.end_transfer(id));
            return Ok(());
        }
        let check = |id: &InstanceId| {
            let instance = self
                .state
                .instance_with_volumes(id)
                .ok_or_else(|| Refusal::NoSuchVolumes(id.to_string()))?;
            let refuse = |cause| {
                Refusal::Conflict(format!(
                    "the instance {} of {} {cause}",
                    id.short_name(),
                    instance.app
                ))
            };
            self.obstacle(instance, step)
                .map_or_else(|| Ok(instance.clone()), |cause| Err(refuse(cause)))
        };
        let instances = ids.iter().map(check).collect::<Result<Vec<_>, _>>()?;
        if let TransferStep::Switch(switch) = step {
            self.take_risks(
                &Vec::from_iter(instances.iter().filter_map(|it| {
                    self.state.risk_of_running_twice(it, !switch.is_stop_confirmed)
                })),
                now,
            )?;
        }
        for instance in instances {
            let mut transfer = self.state.transfers.get(&instance.id).cloned().unwrap_or_default();
            match step {
                TransferStep::Begin | TransferStep::End => {}
                TransferStep::Reserve(host) => transfer.wanted_host = Some(host.clone()),
                TransferStep::Pause => {
                    transfer.is_paused = true;
                    let guests = if instance.is_set_aside() {
                        Vec::new()
                    } else {
                        self.state.guests_of(&instance.app)
                    };
                    guests
                        .iter()
                        .chain([&instance])
                        .for_each(|it| self.stop_instance(it, Goal::Replaced, output));
                }
                TransferStep::Choose(copy) => transfer.copy = Some(copy.clone()),
                TransferStep::StartScratch => self.start_scratch_run(&instance.id, now, output),
                TransferStep::StopScratch => {
                    if let Some(run) = self.state.scratch_run_for(&instance.id) {
                        self.stop_run(&run, now, output);
                    }
                }
                TransferStep::Detach => {
                    let Some(copy) = self.state.copy_of(&instance.id).cloned() else { continue };
                    self.end_transfer(&instance.id);
                    self.state.transfers.insert(copy.id.clone(), transfer);

                    continue;
                }
                TransferStep::Switch(switch) => {
                    self.switch(&instance, switch, ids.len() == 1, now, output);
                    continue;
                }
                TransferStep::NoteMissing(objects) => {
                    let note = |it: &mut Reservation| {
                        it.history.get_or_insert_default().missing.clone_from(objects)
                    };
                    self.change_reservation(&instance, note, output);
                    continue;
                }
                TransferStep::Loaded => {
                    self.pass_trial(&instance, output);
                    self.end_transfer(&instance.id);
                    continue;
                }
            }
            self.state.transfers.insert(instance.id.clone(), transfer);
        }
        output.atomic_ops = output.ops.len();
        Ok(())
    }

    fn obstacle(&self, instance: &Instance, step: &TransferStep) -> Option<&'static str> {
        let (state, has_begun) = (&self.state, self.state.transfers.contains_key(&instance.id));
        let is_copied = || {
            let copy = state.copy_of(&instance.id).and_then(|copy| copy.reservation.as_ref());
            copy.is_some_and(|copy| {
                copy.is_created
                    && (copy.claim == Claim::Replaced
                        || instance
                            .all_volumes()
                            .all(|it| copy.volume_at(&it.container_path).is_some()))
            })
        };
        Some(match step {
            TransferStep::Begin if has_begun => "is being copied already; try again after that",
            TransferStep::Begin if self.takeover.is_restoring => {
                "waits for its agent after a restore; try again in a minute"
            }
            TransferStep::Begin if matches!(instance.claim(), Some(Claim::Incomplete { .. })) => {
                "is an incomplete copy"
            }
            TransferStep::Begin
                if instance.trial().is_some()
                    && !self.is_silent(instance)
                    && instance.state != TaskState::Unreachable =>
            {
                "has not finished a move or an import; try again after that"
            }
            TransferStep::Begin | TransferStep::NoteMissing(_) => return None,
            _ if !has_begun => "is not being copied any more",
            TransferStep::Reserve(_) if instance.is_set_aside() => {
                "is an old copy; `mesoform volume use COPY` returns to it"
            }
            TransferStep::Choose(id)
                if !state.instance_with_volumes(id).is_some_and(|copy| {
                    self.can_return(copy) && id.lineage() == instance.id.lineage()
                }) =>
            {
                "cannot take that copy, which is in use or no old copy of it"
            }
            TransferStep::Loaded if instance.trial().is_none_or(|it| it.has_failed) => {
                "has stopped meanwhile"
            }
            TransferStep::Pause
                if state.guests_of(&instance.app).iter().any(|it| it.app.is_job_run()) =>
            {
                "has volumes that a migration uses; try again after that"
            }
            TransferStep::Switch(_)
                if !instance.is_stopped()
                    || !state.is_paused(&instance.id)
                    || state.scratch_run_for(&instance.id).is_some() =>
            {
                "has not stopped"
            }
            TransferStep::Switch(_) if instance.is_set_aside() || !is_copied() => {
                "or its copy has changed meanwhile; try again"
            }
            _ => return None,
        })
    }

    pub(super) fn end_transfer(&mut self, id: &InstanceId) {
        let was_paused = self.state.is_paused(id);
        self.dirty.extend(self.state.scratch_run_for(id));
        self.state.transfers.remove(id);
        let Some((_, app)) = InstanceId::parse(id.as_str()) else { return };
        if was_paused {
            self.restart_waiting(&app);
        }
        self.dirty.insert(app);
    }

    /// The time of a planned stop does not count as a wait for a launch.
    pub(super) fn restart_waiting(&mut self, owner: &AppId) {
        for app in
            self.state.apps.values().filter(|it| it.id == *owner || it.volumes_of().contains(owner))
        {
            self.launch_queue.remove(&app.id);
            self.dirty.insert(app.id.clone());
        }
        self.subscription.request_revive();
    }
}
