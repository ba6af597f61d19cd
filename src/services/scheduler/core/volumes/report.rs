//! What plans, results and `mesoform status` say about volumes.

use crate::core::{AppChange, ProblemKind, State, View};
use crate::model::{AppDefinition, AppId, BackupMethod, Claim, Instance, LocalVolume};
use mesoform_api::backups::BACKUP_SECRET;
use mesoform_api::labels::VOLUME_RETENTION_SECONDS;
use mesoform_api::risks::{Risk, RiskKind};
use std::collections::BTreeSet;

impl State {
    /// The volumes with this `id` that `app` neither uses, nor keeps for a suspended instance.
    fn volumes_unused_by(
        &self,
        id: &AppId,
        app: Option<&AppDefinition>,
    ) -> Vec<(&Instance, &LocalVolume)> {
        let resumed = app.map(|app| self.instances_to_resume(app, app.instances as usize));
        let resumed: BTreeSet<_> = resumed.iter().flatten().map(|it| &it.id).collect();
        let sizes = app.map(AppDefinition::volume_sizes).unwrap_or_default();
        let mut unused = Vec::new();
        for instance in self.with_reservation_of(id) {
            let kept = instance.reservation.as_ref().filter(|_| instance.has_usable_volumes());
            let Some(reservation) = kept else { continue };
            let has_app = reservation.claim == Claim::Held
                || resumed.contains(&instance.id)
                || app.is_some_and(|app| reservation.is_recovered_by(app));
            let volumes = reservation.all_volumes();
            let volumes =
                volumes.filter(|it| !has_app || !sizes.contains_key(it.container_path.as_str()));
            unused.extend(volumes.map(|volume| (&**instance, volume)));
        }
        unused
    }

    /// PostgreSQL cannot read the files of another major version. Going back to a version that has run is no risk.
    pub(in crate::core) fn risk_of_other_postgres(&self, app: &AppDefinition) -> Option<Risk> {
        let (old, new) = (self.apps.get(&app.id)?.postgres_version()?, app.postgres_version()?);
        let mut earlier = self.versions.get(&app.id).into_iter().flat_map(|all| all.values());
        let has_run = earlier.any(|it| !self.is_undone(it) && it.postgres_version() == Some(new));
        (old != new && !has_run).then(|| {
            Risk::new(
                RiskKind::LeaveData,
                format!(
                    "PostgreSQL {new} cannot read the files that version {old} has written for {}",
                    app.id
                ),
                "Follow \"A new major version of PostgreSQL\" in docs/operate/dumps.md",
            )
        })
    }

    /// All volumes that are kept, although no app uses them.
    pub fn unused_volumes(&self) -> Vec<(&Instance, &LocalVolume)> {
        let ids: BTreeSet<&AppId> = self.instances.keys().chain(self.stopped.keys()).collect();
        let of_app = |id: &AppId| self.volumes_unused_by(id, self.apps.get(id).map(|app| &**app));
        let shared = BTreeSet::from_iter(self.apps.values().flat_map(|app| app.volumes_of()));
        ids.into_iter().filter(|id| !shared.contains(*id)).flat_map(of_app).collect()
    }

    /// A sentence for each volume that `change` leaves without an app. The change may have been made
    /// already.
    pub fn volumes_left_by(&self, change: &AppChange) -> Vec<String> {
        let (before, after) = (change.before.as_deref(), change.after.as_deref());
        if before.zip(after).is_some_and(|(before, after)| before.has_same_volumes(after))
            || after.is_some_and(AppDefinition::shares_own_volumes)
        {
            return Vec::new();
        }
        let describe = |(instance, volume): (&Instance, &LocalVolume)| {
            let seconds = before.and_then(AppDefinition::retention_seconds);
            let has_time = instance.claim() == Some(Claim::Held) || instance.delete_at().is_some();
            let fate = match (after, seconds.filter(|_| has_time)) {
                (Some(_), _) => "is kept, but the app starts without this data".to_owned(),
                (None, None) => "loses its app, and is kept until it is wiped".to_owned(),
                (None, Some(seconds)) => {
                    format!(
                        "loses its app, and is deleted {seconds} s later ({VOLUME_RETENTION_SECONDS})"
                    )
                }
            };
            let (path, name) = (&volume.container_path, instance.id.short_name());
            let Instance { app, host, .. } = instance;
            format!("the volume {path} of {app} (instance {name} on {host}) {fate}")
        };
        let mut left = self.volumes_unused_by(&change.app, after);
        // A new app may find more instances than it starts.
        if let Some(app) = after.filter(|app| before.is_none() && app.instances > 0) {
            let resumed = self.instances_to_resume(app, app.instances as usize);
            let stays = |it: &Instance| {
                !it.is_active()
                    && !matches!(it.claim(), Some(Claim::Deleting | Claim::Replaced))
                    && resumed.iter().all(|other| other.id != it.id)
            };
            left.retain(|(instance, _)| !stays(instance));
            for instance in self.with_reservation_of(&app.id).filter(|it| stays(it)) {
                left.extend(instance.all_volumes().map(|volume| (&**instance, volume)));
            }
        }
        left.into_iter().map(describe).collect()
    }
}

impl View {
    /// What helps an instance of `app` that waits for the host of its volumes. Neither other agents
    /// nor another `unreachableStrategy` do.
    pub(in crate::core) fn volume_remedy(
        &self,
        app: &AppDefinition,
        kind: ProblemKind,
    ) -> Option<String> {
        let instance = self.state.with_reservation_of(&app.id).find(|it| match kind {
            ProblemKind::Waiting => it.is_active() && it.is_stopped(),
            ProblemKind::Unreachable | ProblemKind::Stalled => it.unreachable_since.is_some(),
            _ => false,
        })?;
        if self.state.is_paused(&instance.id) {
            return None;
        }
        let (id, host, name) = (&app.id, &instance.host, instance.id.short_name());
        let paths: Vec<&str> =
            instance.all_volumes().map(|it| it.container_path.as_str()).collect();
        let noun = if paths.len() == 1 { "volume" } else { "volumes" };
        let volumes = format!("the {noun} {}", paths.join(", "));
        let may_be_saved = app.wants_backups()
            || self.state.secrets.contains_key(BACKUP_SECRET)
                && app.default_backup_method() != BackupMethod::None;
        let import = may_be_saved
            .then(|| format!("if {host} is off for good, `mesoform volume import {id} --backup-key FILE --allow run-twice` brings the last backup, whose age `mesoform volume list` shows; "));
        let import = import.unwrap_or_default();
        let wipe = format!(
            "{import}if the data is lost for good, `mesoform app wipe {id} {name}` starts an empty instance"
        );
        let rejection = self
            .queue_item(id)
            .and_then(|item| item.offers.agents.explain_agent(app, &instance.agent_id));
        Some(if instance.is_stopped() && self.state.drained.contains_key(host.as_str()) {
            format!(
                "{host} has {volumes}; `mesoform volume move {id} {name}` or `mesoform undrain {host}` lets the instance start"
            )
        } else if self.lacks_volumes(instance) {
            format!("restore {volumes} on {host}; {wipe}")
        } else if instance.is_stopped() && rejection.is_some() {
            format!(
                "{host} has {volumes}; remove the cause on {host}, run `mesoform volume move {id} {name}`, or change what the app needs"
            )
        } else {
            format!("repair {host}, which has {volumes}; {wipe}")
        })
    }
}
