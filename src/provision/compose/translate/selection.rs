//! Deploys only some services. All are translated first, since the definition of one depends on the others.

use super::draft::Draft;
use super::{Context, Translation};
use std::collections::BTreeSet;

/// The ids of the selected apps, of their dependencies, and of the apps that have their volumes.
pub fn with_needed(context: Context, drafts: &[Draft]) -> BTreeSet<String> {
    let named = &context.surroundings.selected;
    let mut pending = Vec::from_iter(
        drafts.iter().filter(|it| named.is_empty() || named.contains(it.name)).map(|it| &it.id),
    );
    let mut selected = BTreeSet::new();
    while let Some(id) = pending.pop() {
        if selected.insert(id.clone())
            && let Some(draft) = drafts.iter().find(|it| it.id == *id)
        {
            if !context.surroundings.skips_dependencies {
                pending.extend(&draft.dependencies);
            }
            pending.extend(&draft.volume_owners);
            // A sent folder may become data, which its running readers must then mount.
            let new = Vec::from_iter(
                draft
                    .data
                    .iter()
                    .filter(|it| it.is_shared && !context.has_volume(&it.volume))
                    .map(|it| &it.volume),
            );
            let readers = drafts.iter().filter(|it| {
                !it.deployed().is_null() && it.data.iter().any(|it| new.contains(&&it.volume))
            });
            pending.extend(readers.map(|it| &it.id));
        }
    }
    selected
}

pub fn restrict(result: &mut Translation, selected: &BTreeSet<String>) {
    result.apps.retain(|app| selected.contains(&app.id));
    let services = BTreeSet::from_iter(result.apps.iter().map(|app| &app.service));
    let secrets = result
        .apps
        .iter()
        .filter_map(|app| app.definition["secrets"].as_object())
        .flat_map(|all| all.values());
    let secrets = BTreeSet::from_iter(secrets.filter_map(|it| it["source"].as_str()));
    result.secrets.retain(|name, _| secrets.contains(name.as_str()));
    result.images.retain(|_, image| image.apps.iter().any(|id| selected.contains(id)));
    result.paths.retain(|path| services.contains(&path.service));
    result.unpublished.retain(|service, _| services.contains(service));
    result.bindings.retain(|service, _| services.contains(service));
}
