//! Apps that mount the volumes of another app, by the label `MESOFORM_VOLUMES_OF`.

use crate::core::constraints::PlacementRules;
use crate::core::{Launch, Refusal, State};
use crate::model::{AppDefinition, AppId, Claim, Instance};
use std::sync::Arc;

impl State {
    /// The instance of `owner` whose volumes `app` mounts. There is none while the choice is ambiguous, or a volume is missing.
    fn volume_owner(&self, app: &AppDefinition, owner: &AppId) -> Option<&Arc<Instance>> {
        let mut all =
            self.with_reservation_of(owner).filter(|it| it.claim() != Some(Claim::Deleting));
        let only = all.next().filter(|_| all.next().is_none())?;
        let reservation = only.reservation.as_ref().filter(|it| it.is_created)?;
        let wanted = self.apps.get(owner).map(|it| it.volume_sizes()).unwrap_or_default();
        wanted
            .keys()
            .filter(|path| app.mounts_from_other(path))
            .all(|path| reservation.volume_at(path).is_some())
            .then_some(only)
    }

    pub(in crate::core) fn rules_of<'a>(&self, app: &'a AppDefinition) -> PlacementRules<'a> {
        let hosts = Vec::from_iter(
            app.volumes_of().iter().map(|owner| Some(&self.volume_owner(app, owner)?.host)),
        );
        match hosts.first() {
            Some(first) => PlacementRules::of(app)
                .only_on(first.filter(|_| hosts.iter().all(|it| it == first)).cloned()),
            None => PlacementRules::of(app),
        }
    }

    pub(in crate::core) fn launch(
        &self,
        instance: Arc<Instance>,
        app: &Arc<AppDefinition>,
    ) -> Launch {
        let reservations = app
            .volumes_of()
            .into_iter()
            .filter_map(|owner| self.volume_owner(app, &owner)?.reservation.as_ref());
        let mounted = reservations
            .flat_map(|it| it.all_volumes())
            .filter(|it| app.mounts_from_other(&it.container_path));
        Launch {
            instance,
            app: app.clone(),
            secrets: self.secrets.clone(),
            shared_volumes: mounted.cloned().collect(),
        }
    }

    /// Refuses the deletion of volumes that another app mounts.
    pub(super) fn check_unshared(&self, owner: &AppId) -> Result<(), Refusal> {
        let users = Vec::from_iter(
            self.apps
                .values()
                .filter(|app| app.volumes_of().contains(owner))
                .map(|app| app.id.as_str()),
        );
        // A further instance keeps the users from starting.
        if users.is_empty()
            || self
                .with_reservation_of(owner)
                .filter(|it| it.claim() != Some(Claim::Deleting))
                .count()
                > 1
        {
            return Ok(());
        }
        let users = users.join(" ");
        Err(Refusal::Conflict(format!(
            "other apps mount the volumes of {owner}; nothing was deleted. First run `mesoform app remove {users}`"
        )))
    }
}
