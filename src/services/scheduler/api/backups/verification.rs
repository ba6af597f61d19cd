//! The problems that show when saved data is loaded.

use crate::core::State;
use crate::model::AppId;
use mesoform_api::backups::{CLUSTER_PART, PartResult, PartState};
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_backups::Catalog;
use std::collections::BTreeMap;

/// For each part, only the newest backup that was verified counts.
pub fn of_backups(catalog: &Catalog, state: &State) -> Vec<Problem> {
    let mut newest = BTreeMap::new();
    for backup in &catalog.0 {
        let parts = backup.verification.iter().flat_map(|verification| &verification.parts);
        newest.extend(parts.map(|(part, result)| (part, (backup.time, result))));
    }
    let exists = |part: &str| {
        part == CLUSTER_PART
            || AppId::parse(part).is_ok_and(|app| {
                state.apps.contains_key(&app) || state.users_of_volumes(&app).next().is_some()
            })
    };
    newest.retain(|part, _| exists(part));
    let problem = |(part, (time, result)): (&String, (_, &PartResult))| {
        let (name, subject) =
            if part == CLUSTER_PART { ("the cluster", "") } else { (&**part, &**part) };
        let cause = |what| format!("the backup of {name} from {time} {what}: {}", result.cause);
        match result.state {
            PartState::Failed => Some(Problem::new(
                Kind::Verification,
                subject,
                cause("has failed when it was loaded"),
                "remove the cause, and run `mesoform backup now` and `mesoform backup verify`",
            )),
            PartState::OnlyRead => {
                let cure = format!(
                    "remove the cause, and run `mesoform backup verify`; or run `mesoform backup accept {part}`"
                );
                Some(
                    Problem::new(Kind::Verification, subject, cause("is not verified"), cure)
                        .into_warning(),
                )
            }
            PartState::Loaded | PartState::Unknown => None,
        }
    };
    newest.into_iter().filter_map(problem).collect()
}

/// A warning for each copy in use that lacks objects of its dump.
pub fn of_imports(state: &State) -> Vec<Problem> {
    let mut warnings = Vec::new();
    for copy in state.with_reservation().iter().filter(|copy| copy.has_usable_volumes()) {
        let (app, missing) = (&copy.app, copy.missing_objects());
        if !missing.is_empty() {
            let cause =
                format!("{app} has the rows of its dump, but lacks: {}", missing.join("; "));
            let cure = format!("create what you need, and run `mesoform backup accept {app}`");
            warnings
                .push(Problem::new(Kind::MissingObjects, app.as_str(), cause, cure).into_warning());
        }
    }
    warnings
}
