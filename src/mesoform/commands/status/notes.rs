//! Remarks that are neither problems nor warnings, and do not change the exit code.

use crate::render::{count, one_line};
use mesoform_cluster::Reports;
use mesoform_cluster::report::{
    SchedulerStatus, UnusedVolume, View, invalid_app_notes, store_notes,
};

/// With more hosts than this, a note has their number instead of their names.
const MAX_NAMES: usize = 5;

pub fn of(reports: &Reports) -> Vec<String> {
    let services = reports.values().flatten().flat_map(|report| report.services.values());
    let volumes = services.flat_map(|service| match &service.view {
        Some(View::Scheduler(view)) => unused_volumes(view),
        _ => Vec::new(),
    });
    unoptimised(reports)
        .into_iter()
        .chain(volumes)
        .chain(invalid_app_notes(reports))
        .chain(store_notes(reports))
        .collect()
}

fn unused_volumes(view: &SchedulerStatus) -> Vec<String> {
    let describe = |UnusedVolume { app, path, host, delete_at }: &UnusedVolume| {
        let fate =
            delete_at.as_ref().map_or("kept".to_owned(), |time| format!("deleted at {time}"));
        format!("the volume {path} of {app} on {host}, which is {fate}")
    };
    let more = view.unused_volume_count.saturating_sub(view.unused_volumes.len());
    let more = (more > 0).then(|| count(more, "further volume"));
    let note = |what| one_line(&format!("note: no app uses {what}; see `mesoform app volumes`"));
    view.unused_volumes.iter().map(describe).chain(more).map(note).collect()
}

fn unoptimised(reports: &Reports) -> Vec<String> {
    let unoptimised =
        reports.iter().filter(|(_, report)| report.as_ref().is_ok_and(|r| r.unoptimised));
    let names: Vec<&str> = unoptimised.map(|(host, _)| host.as_str()).collect();
    let hosts = match names.len() {
        0 => return Vec::new(),
        1..=MAX_NAMES => names.join(", "),
        count => format!("{count} hosts"),
    };
    vec![format!(
        "note: the services on {hosts} are an unoptimised build, which is slow under load; for \
         production, run `up` with a binary of `cargo build --release`"
    )]
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_cluster::report::HostReport;

    #[test]
    fn only_unoptimised_hosts_are_noted() {
        let host = |unoptimised| Ok(HostReport { unoptimised, ..HostReport::default() });
        let mut reports = Reports::from([("h1".to_owned(), host(false))]);
        assert_eq!(of(&reports), [""; 0]);
        reports.insert("h2".to_owned(), host(true));
        assert!(of(&reports)[0].starts_with("note: the services on h2 are an unoptimised build"));
    }
}
