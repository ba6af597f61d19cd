use crate::api::{API_VERSION, Api};
use crate::leadership::Leader;
use crate::metrics::{BUCKETS, Histogram};
use crate::mvcc::{Tables, count_leases};
use crate::raft::Member;
use crate::state_machine::Size;
use axum::extract::State;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use mesoform_exposition::{CONTENT_TYPE, Exposition};
use openraft::RaftMetrics;

/// Serves the metrics for Prometheus. Metrics with the same meaning as in etcd have etcd's names;
/// the others start with `mesoform_`.
pub async fn metrics(State(api): State<Api>) -> Response {
    let mut out = Exposition::default();
    add_server_metrics(&api, &mut out);
    add_storage_metrics(&api, &mut out);
    ([(header::CONTENT_TYPE, CONTENT_TYPE)], out.into_text()).into_response()
}

fn add_server_metrics(api: &Api, out: &mut Exposition) {
    let metrics = api.leadership.metrics();
    let request_counts = api.proposer.request_counts();
    let applied = api.state.current().applied.map_or(0, |id| id.index);
    out.gauge(
        "etcd_server_has_leader",
        "Whether this voter knows a leader and receives its entries.",
        u8::from(api.has_leader()),
    )
    .gauge(
        "etcd_server_is_leader",
        "Whether this voter leads.",
        u8::from(api.leadership.current() == Leader::ThisVoter),
    )
    .gauge(
        "etcd_server_is_learner",
        "Whether this member is a learner.",
        u8::from(metrics.state.is_learner()),
    )
    .counter(
        "etcd_server_leader_changes_seen_total",
        "The number of leader changes seen.",
        api.leadership.changes_seen(),
    )
    .gauge(
        "etcd_server_proposals_committed_total",
        "The index up to which this voter knows the log to be committed.",
        // openraft does not report the commit index, but all applied entries are committed.
        applied,
    )
    .gauge(
        "etcd_server_proposals_applied_total",
        "The index up to which the log is applied.",
        applied,
    )
    .gauge(
        "etcd_server_proposals_pending",
        "The number of proposals in progress.",
        request_counts.pending(),
    )
    .counter(
        "etcd_server_proposals_failed_total",
        "The number of proposals that failed.",
        request_counts.failed(),
    )
    .metric("etcd_server_version", "gauge", "The version of the API.")
    .sample(&[("server_version", API_VERSION)], 1)
    .gauge("mesoform_quorum_term", "Raft's term.", metrics.current_term)
    .gauge(
        "mesoform_quorum_level",
        "The cluster's level: the newest format that all members support.",
        api.headers.directory.cluster_level().level(),
    )
    .gauge(
        "mesoform_quorum_newest_level",
        "The newest level that this voter's version knows.",
        api.headers.directory.cluster_level().own_levels().newest(),
    );
    out.metric("etcd_debugging_server_alarms", "gauge",
        "The voters whose disks are nearly full, so that writes are refused: by all voters, or by this one.",
    );
    for id in api.alarms.active().into_keys() {
        out.sample(&[("alarm_type", "NOSPACE"), ("server_id", &format!("{id:x}"))], 1);
    }
    out.gauge(
        "mesoform_quorum_paused",
        "Whether this voter pauses until its disk has space, while the others continue.",
        u8::from(api.alarms.is_paused()),
    );
    out.metric(
        "mesoform_quorum_lag_entries",
        "gauge",
        "The number of log entries that each voter lacks; only the leader reports it.",
    );
    for (voter, lag) in lags(&metrics) {
        out.sample(&[("voter", &voter)], lag);
    }
}

fn lags(metrics: &RaftMetrics<u64, Member>) -> Vec<(String, u64)> {
    let last = metrics.last_log_index.unwrap_or(0);
    let membership = metrics.membership_config.membership();
    let lag = |(id, matched): (&u64, &Option<crate::raft::LogId>)| {
        let name = membership.get_node(id).map(|member| member.name.clone())?;
        Some((name, last.saturating_sub(matched.map_or(0, |id| id.index))))
    };
    metrics.replication.iter().flatten().filter_map(lag).collect()
}

fn add_storage_metrics(api: &Api, out: &mut Exposition) {
    let Size { on_disk, in_use } = api.size();
    let tables = api.state.read().ok();
    let compacted = tables.as_ref().map_or(0, |tables| tables.compacted().max(0));
    let leases = tables.and_then(|tables| count_leases(&tables).ok()).unwrap_or(0);
    out.gauge("etcd_mvcc_db_total_size_in_bytes", "The size of the state on disk.", on_disk)
        .gauge(
            "etcd_mvcc_db_total_size_in_use_in_bytes",
            "The part of the size on disk that is in use; the rest will be reused.",
            in_use,
        )
        .gauge(
            "etcd_debugging_mvcc_current_revision",
            "The newest revision.",
            api.state.current().revision,
        )
        .gauge(
            "etcd_debugging_mvcc_compact_revision",
            "The revision of the last compaction.",
            compacted,
        )
        .gauge("mesoform_quorum_leases", "The number of leases.", leases);
    add_histogram(
        out,
        "etcd_disk_wal_fsync_duration_seconds",
        "The duration of writes to the log, including the flush to the disk.",
        api.log.fsync_durations(),
    );
    add_histogram(
        out,
        "etcd_disk_backend_commit_duration_seconds",
        "The duration of commits of the state.",
        api.state.commit_durations(),
    );
}

fn add_histogram(out: &mut Exposition, name: &str, help: &str, durations: &Histogram) {
    let bounds = (0..BUCKETS).map(|bucket| Histogram::upper_bound(bucket).as_secs_f64());
    let (totals, sum) = (durations.cumulative_counts(), durations.sum().as_secs_f64());
    out.metric(name, "histogram", help).buckets(&[], bounds, &totals, sum);
}
