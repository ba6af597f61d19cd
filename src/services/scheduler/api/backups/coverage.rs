//! The warnings for data that no backup has.

use crate::core::State;
use crate::model::{AppDefinition, AppId, BackupMethod};
use mesoform_api::backups::VolumeSelection;
use mesoform_api::labels::{BACKUP, BACKUP_VOLUMES};
use mesoform_api::monitoring::{Kind, Problem};
use std::collections::BTreeSet;

/// The apps with volumes that say nothing about backups, and that `selection` leaves out. `None`: there is no schedule.
pub fn omitted_apps(state: &State, selection: Option<VolumeSelection>) -> BTreeSet<AppId> {
    if selection == Some(VolumeSelection::All) {
        return BTreeSet::new();
    }
    let owners = super::unit::owners(state);
    let omitted = owners.iter().filter(|owner| owner.has_volume_with(BackupMethod::Default));
    omitted.map(|owner| owner.instance.app.clone()).collect()
}

pub fn warnings(state: &State, selection: Option<VolumeSelection>) -> Vec<Problem> {
    let omitted = omitted_apps(state, selection);
    let warning = |subject: &str, apps: &str, action: &str| {
        let cause = format!("the volumes of {apps} are in no backup");
        let cure =
            format!("{action}, or set the label {BACKUP} to none where the data may be lost");
        Problem::new(Kind::UnsavedVolume, subject, cause, cure).into_warning()
    };
    if selection.is_none() {
        let apps = Vec::from_iter(omitted.iter().map(AppId::as_str)).join(", ");
        return Vec::from_iter(
            (!apps.is_empty()).then(|| warning("", &apps, "run `mesoform backup schedule`")),
        );
    }
    let of_app = |app: &AppId| {
        warning(
            app.as_str(),
            app.as_str(),
            "repeat `mesoform backup schedule` with `--volumes all`",
        )
    };
    let serving = state.all_versions().filter_map(|versions| versions.serving());
    let further = serving.flat_map(|app| [uncovered_by_dump(&app), outside_of_volumes(&app)]);
    omitted.iter().map(of_app).chain(further.flatten()).collect()
}

fn uncovered_by_dump(app: &AppDefinition) -> Option<Problem> {
    app.backup_methods().values().any(|method| *method == BackupMethod::Unstated).then(|| {
        let cause = format!("{} has several volumes, and its dump may not cover all", app.id);
        let cure = format!("set the label {BACKUP_VOLUMES}");
        Problem::new(Kind::UnsavedByDump, app.id.as_str(), cause, cure).into_warning()
    })
}

fn outside_of_volumes(app: &AppDefinition) -> Option<Problem> {
    let paths = app.unsaved_mounts();
    let first = paths.first()?;
    let cause = format!(
        "no backup has {} of {}, since backups have no paths of hosts and no external volumes",
        paths.join(", "),
        app.id
    );
    let cure = format!(
        "keep the data in a persistent volume, or add `{first}=none` to the label {BACKUP_VOLUMES}"
    );
    Some(Problem::new(Kind::UnsavedPath, app.id.as_str(), cause, cure).into_warning())
}
