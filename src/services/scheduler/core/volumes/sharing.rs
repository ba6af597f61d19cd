//! Apps that mount the volumes of another app, by the label `MESOFORM_VOLUMES_OF`.

use crate::core::constraints::PlacementRules;
use crate::core::{Launch, Refusal, State};
use crate::model::{AppDefinition, AppId, Instance, Volume};
use mesoform_api::labels::VOLUMES_OF;
use mesoform_api::risks::{Risk, RiskKind};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

/// The names of the volumes that all instances of a Compose service have in common begin like this.
const SHARED_IN_COMPOSE: [&str; 4] = ["volume.", "folder.", "file.", "host."];

impl State {
    /// Changes a Compose service that is scaled up, so that all instances mount the volumes of the first. Returns whether it did.
    pub(in crate::core) fn share_own_volumes(&self, app: &mut AppDefinition) -> bool {
        let is_shared = |name: &&str| SHARED_IN_COMPOSE.iter().any(|kind| name.starts_with(kind));
        let is_needed = app.instances > 1
            && app.is_plain()
            && app.volume_sizes().keys().any(is_shared)
            && self.with_reservation_of(&app.id).filter(|it| it.has_usable_volumes()).count() == 1;
        let Some(container) = app.container.as_mut().filter(|_| is_needed) else { return false };
        container.volumes.retain(|it| !matches!(it, Volume::Persistent { .. }));
        let owners =
            BTreeSet::from_iter(app.volumes_of().iter().chain([&app.id]).map(AppId::to_string));
        app.labels.insert(VOLUMES_OF.name.to_owned(), Vec::from_iter(owners).join(" "));
        true
    }

    /// The version of a service before [`Self::share_own_volumes`] has changed it to `app`.
    pub(in crate::core) fn before_sharing(&self, app: &AppDefinition) -> Option<&AppDefinition> {
        let history = self.versions.get(&app.id).filter(|_| app.shares_own_volumes())?;
        let mut newest_first = history.values().rev().filter(|it| !self.is_undone(it));
        let earlier = newest_first.find(|it| !it.same_configuration(app))?;
        let mut shared = AppDefinition { instances: 2, ..AppDefinition::clone(earlier) };
        (self.share_own_volumes(&mut shared)
            && shared.container == app.container
            && shared.labels == app.labels
            && (&shared.env, &shared.args, &shared.cmd) == (&app.env, &app.args, &app.cmd))
            .then_some(earlier)
    }

    /// The risk if several instances of a Compose service would write to a volume that one has had to itself.
    pub(in crate::core) fn risk_of_second_writer(&self, app: &AppDefinition) -> Option<Risk> {
        let writes_to_shared =
            app.is_plain() && !app.volumes_of().is_empty() && app.keeps_data_outside_sandbox();
        let history =
            self.versions.get(&app.id).filter(|_| writes_to_shared && app.instances > 1)?;
        let last = history.values().rfind(|it| it.instances > 0 && !self.is_undone(it))?;
        (last.instances == 1 && last.keeps_data_outside_sandbox()).then(|| {
            Risk::new(
                RiskKind::RunTwice,
                format!(
                    "{} instances of {} would write to the same volume; a database loses its data that way",
                    app.instances, app.id
                ),
                format!(
                    "If the program can share its files, repeat the command with `--allow {}`",
                    RiskKind::RunTwice
                ),
            )
        })
    }

    /// The risk if a command of `app` would write to a volume beside an instance of its group.
    pub(in crate::core) fn risk_of_command_beside_writer(
        &self,
        app: &AppDefinition,
    ) -> Option<Risk> {
        let written = BTreeSet::from_iter(app.written_data());
        let owners = |app: &AppDefinition| [app.volumes_of(), vec![app.id.clone()]].concat();
        let is_same_data = |other: &AppDefinition, name: &str| {
            // The names of anonymous volumes are unique only within an app.
            let is_common = SHARED_IN_COMPOSE.iter().any(|kind| name.starts_with(kind));
            written.contains(name) && (other.id == app.id || is_common || name.starts_with('/'))
        };
        let writer = self.apps.values().find(|other| {
            owners(other).iter().any(|owner| owners(app).contains(owner))
                && other.written_data().any(|name| is_same_data(other, name))
                && (other.instances > 0 || self.instances_of(&other.id).any(|it| it.is_active()))
        })?;
        Some(Risk::new(
            RiskKind::RunTwice,
            format!(
                "the command would write to a volume beside {}; a database loses its data that way",
                writer.id
            ),
            format!(
                "`mesoform compose exec` runs it in the instance itself. If the programs can share their files, add `--allow {}` before the service",
                RiskKind::RunTwice
            ),
        ))
    }

    /// The instance of `owner` whose volumes `app` mounts. There is none while the choice is ambiguous, or a volume is missing.
    fn volume_owner(&self, app: &AppDefinition, owner: &AppId) -> Option<&Arc<Instance>> {
        let mut all = self.with_reservation_of(owner).filter(|it| it.has_usable_volumes());
        let only = all
            .next()
            .filter(|it| all.next().is_none() && !self.is_paused(&it.id) && it.trial().is_none())?;
        let reservation = only.reservation.as_ref().filter(|it| it.is_created)?;
        let wanted = self.apps.get(owner).map(|it| it.volume_sizes()).unwrap_or_default();
        wanted
            .keys()
            .filter(|path| app.mounts_from_other(path))
            .all(|path| reservation.volume_at(path).is_some())
            .then_some(only)
    }

    pub(in crate::core) fn rules_of<'a>(&self, app: &'a AppDefinition) -> PlacementRules<'a> {
        if let Some(copy) = app.scratch_copy() {
            return PlacementRules::of(app)
                .only_on(self.instance_with_volumes(&copy).map(|it| it.host.clone()));
        }
        let hosts = Vec::from_iter(
            app.volumes_of().iter().map(|owner| Some(&self.volume_owner(app, owner)?.host)),
        );
        match hosts.first() {
            Some(first) => PlacementRules::of(app)
                .only_on(first.filter(|_| hosts.iter().all(|it| it == first)).cloned()),
            None => match self.host_of_users(app) {
                None => PlacementRules::of(app),
                host => PlacementRules::of(app).only_on(host),
            },
        }
    }

    /// The first volumes of `owner` go to the other volumes that their users need.
    fn host_of_users(&self, owner: &AppDefinition) -> Option<String> {
        let host_of = |app: &AppId| {
            self.with_reservation_of(app)
                .find(|it| it.has_usable_volumes())
                .map(|it| it.host.clone())
        };
        (owner.is_resident() && host_of(&owner.id).is_none()).then_some(())?;
        let users = self.apps.values().filter(|app| app.volumes_of().contains(&owner.id));
        users
            .flat_map(|app| [vec![app.id.clone()], app.volumes_of()].concat())
            .find_map(|app| host_of(&app))
    }

    /// The definition that runs with the volumes of `owner`. After the rename of a Compose service, that is the only app that
    /// mounts them.
    pub fn definition_with_volumes(&self, owner: &AppId) -> Option<Arc<AppDefinition>> {
        self.versions_of(owner).serving().or_else(|| {
            let mut users = self.apps.values().filter(|app| app.volumes_of().contains(owner));
            let user = users.next().filter(|_| users.next().is_none())?;
            let instance = self.with_reservation_of(owner).find(|it| it.has_usable_volumes())?;
            Some(Arc::new(user.in_place_of(instance)))
        })
    }

    /// Whether other apps depend on the volumes of this instance of a removed app. If they are lost, an import needs its record.
    pub(super) fn is_inherited(&self, instance: &Instance) -> bool {
        let usable = self.with_reservation_of(&instance.app).filter(|it| it.has_usable_volumes());
        !self.apps.contains_key(&instance.app)
            && usable.map(|it| &it.id).eq([&instance.id])
            && self.apps.values().any(|app| app.volumes_of().contains(&instance.app))
    }

    /// The apps that should run, and mount the volumes of `owner` by their label.
    pub fn users_of_volumes(&self, owner: &AppId) -> impl Iterator<Item = &Arc<AppDefinition>> {
        self.apps.values().filter(move |app| app.instances > 0 && app.volumes_of().contains(owner))
    }

    /// The folder of `MESOFORM_FILL` in a volume of `owner`, if no app mounts another part of the volume.
    pub fn mounted_folder(&self, owner: &AppId, volume: &str) -> Option<String> {
        let users = || {
            self.apps.values().filter(|app| app.id == *owner || app.volumes_of().contains(owner))
        };
        let folder =
            users().flat_map(|app| app.additions().fills).find(|it| it.volume == volume)?.folder;
        let is_elsewhere = |mount: &Volume| {
            let Volume::Host { host_path, .. } = mount else { return false };
            Path::new(host_path.trim_start_matches("./"))
                .strip_prefix(volume)
                .is_ok_and(|rest| !rest.starts_with(&folder))
        };
        (!users().flat_map(|app| &app.container).flat_map(|it| &it.volumes).any(is_elsewhere))
            .then_some(folder)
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
        let scratch =
            app.scratch_copy().and_then(|id| self.instance_with_volumes(&id)?.reservation.as_ref());
        let mounted = reservations
            .chain(scratch)
            .flat_map(|it| it.all_volumes())
            .filter(|it| app.mounts_from_other(&it.container_path));
        Launch {
            instance,
            app: app.clone(),
            secrets: self.secrets_for(app),
            service: self.service(&app.command_of().unwrap_or_else(|| app.id.clone())),
            shared_volumes: mounted.cloned().collect(),
        }
    }

    /// `first`, and the instances whose volumes must be on the same host, since an app mounts them together.
    pub fn companions(&self, first: &Arc<Instance>) -> Vec<Arc<Instance>> {
        let mut links = Vec::from_iter(
            self.apps
                .values()
                .map(|app| [app.volumes_of(), vec![app.id.clone()]].concat())
                .filter(|apps| apps.len() > 1),
        );
        let mut apps = BTreeSet::new();
        while let Some(index) = links
            .iter()
            .position(|link| link.iter().any(|app| *app == first.app || apps.contains(app)))
        {
            apps.extend(links.swap_remove(index));
        }
        let others = apps.iter().flat_map(|app| self.with_reservation_of(app));
        [first]
            .into_iter()
            .chain(others.filter(|it| it.id != first.id && it.has_usable_volumes()))
            .cloned()
            .collect()
    }

    /// Refuses the deletion of volumes that another app mounts.
    pub(super) fn check_unshared(&self, owner: &AppId) -> Result<(), Refusal> {
        let all = self.all_versions().flat_map(|it| it.serving().into_iter().chain(it.candidate()));
        let users = all.filter(|app| app.volumes_of().contains(owner));
        let mut users =
            Vec::from_iter(users.map(|app| app.command_of().unwrap_or(app.id.clone()).to_string()));
        users.dedup();
        if users.contains(&owner.to_string())
            && !self.apps.get(owner).is_some_and(|it| it.shares_own_volumes())
        {
            return Err(Refusal::Conflict(format!(
                "a command of {owner} uses its volumes; nothing was deleted. `mesoform app show {owner}` lists it"
            )));
        }
        // A further instance keeps the users from starting.
        if users.is_empty()
            || self.with_reservation_of(owner).filter(|it| it.has_usable_volumes()).count() > 1
        {
            return Ok(());
        }
        let users = users.join(" ");
        Err(Refusal::Conflict(format!(
            "other apps mount the volumes of {owner}; nothing was deleted. First run `mesoform app remove {users}`"
        )))
    }
}
