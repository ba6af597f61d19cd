//! What `status` and `up` say about stored content and secrets.

use super::{Reports, View};
use mesoform_api::images::ContentUsage;

/// From this share of the limit, `status` proposes to prune.
const WARNING_PERCENT: u64 = 75;
const MAX_NAMED: usize = 5;

pub fn store_notes(reports: &Reports) -> Vec<String> {
    let mut notes = Vec::new();
    for service in reports.values().flatten().flat_map(|report| report.services.values()) {
        let Some(View::Scheduler(view)) = &service.view else { continue };
        let (host, stale) = (&view.host, &view.apps_with_old_secrets);
        let ContentUsage { bytes, limit_bytes, unused_bytes, .. } =
            view.content.clone().unwrap_or_default();
        if bytes > limit_bytes / 100 * WARNING_PERCENT {
            let [used, limit, unused] = [bytes, limit_bytes, unused_bytes].map(|bytes| bytes >> 20);
            notes.push(format!(
                "note: images and files take {used} of {limit} MiB on {host}, of which {unused} MiB are unused; \
                 `mesoform image prune` deletes them, and with `--unused-tags 7d` old tags, too"
            ));
        }
        if stale.count > 0 {
            let more = if stale.count > MAX_NAMED { " and others" } else { "" };
            let apps = stale.ids[..stale.ids.len().min(MAX_NAMED)].join(", ");
            notes.push(format!(
                "note: instances of {apps}{more} have earlier values of secrets; `mesoform app deploy` or `mesoform app restart` replaces them"
            ));
        }
    }
    notes.into_iter().map(|note| note.replace(char::is_control, " ")).collect()
}
