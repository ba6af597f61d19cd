//! `mesoform status`: queries all hosts, and shows services, leaders and problems.

mod by_api;
mod last_run;
mod leaders;
mod local;
mod notes;

use super::drain::by_framework;
use super::find_cluster;
use super::run::{OperatorDirUse, RunSettings, until_interrupted};
use super::warnings;
use crate::cli::{OutputFormat, StatusArgs};
use crate::exit::Exit;
use crate::render::{self, Style, Table, count, printable};
use jiff::Timestamp;
use mesoform_cluster::report::{
    DrainedHost, EtcdMember, FeedStatus, HostReport, QuorumView, ServiceReport, View, WaitingApp,
    drained_hosts, foreign_tasks, quorum_views, waiting_apps,
};
use mesoform_cluster::{
    AppliedSettings, ClusterSpec, Health, HealthProblem, HostSpec, Reports, RunError, Service,
    etcd_members, status,
};
use serde_json::{Map, Value, json};

/// For database files of at least this size in bytes, the table also shows how much of them is in use.
const MIN_SIZE_TO_SHOW_USAGE: i64 = 16 << 20;
/// Maximum number of listed apps that lack instances.
const MAX_WAITING_APPS: usize = 10;

/// Shows the cluster of an inventory, or the cluster on this machine.
pub async fn run(mut args: StatusArgs) -> anyhow::Result<Exit> {
    if let Some(options) = by_api::options(&args).await {
        return by_api::run(&options, args.services).await;
    }
    if find_cluster::is_local(&mut args.hosts, args.data_dir.as_deref())? {
        return local::run(args).await;
    }
    let observer = render::observer(args.output);
    let scope = crate::commands::joined_agents::scope(&args.hosts, &*observer).await?;
    let spec = scope.spec.clone();
    let settings = RunSettings::new(OperatorDirUse::MayBeMissing);
    let mut run = scope.run(&args.hosts, observer.clone(), settings)?;
    let (health, reports) = until_interrupted(&mut run, async |run| status(run).await).await?;
    let mut health = if args.services { health } else { health.with_apps(&reports) };
    let applied = run.applied.take();
    // Ends the live progress.
    drop(run);
    drop(observer);
    if (health.is_healthy() || health.leading_scheduler.is_some()) && !args.services {
        health
            .problems
            .extend(super::rotate::open_problem(&spec, &args.hosts.api(args.output)).await);
    }
    health.problems.extend(super::lost_apps::check(&spec.state_dir, &health));
    health.name_cluster(&args.hosts.inventory);
    match args.output.output {
        OutputFormat::Json => render::json_line(&json!({
            "event": "status", "cluster": spec.name, "health": health, "hosts": reports_json(&reports),
            "warnings": warnings::of(&spec), "notes": notes::of(&reports),
            "settings": applied.map(|it| json!({ "revision": it.revision, "by": it.author.by, "at": it.author.at })),
        })),
        OutputFormat::Text => {
            let style = Style::of_stdout(args.output.color);
            render::print_result(&table(&spec, &reports).text(render::width()))?;
            if let Some(AppliedSettings { revision, author, cluster, .. }) = applied {
                render::print_result(&format!(
                    "\n{}",
                    render::one_line(&format!(
                        "the cluster {cluster:?} has settings {revision}, applied {author}"
                    ))
                ))?;
            }
            render::print_result(&summary(&spec, &health, &reports, args.services, style))?;
            if args.verbose {
                render::print_result(&details(&reports))?;
            }
        }
    }
    Ok(exit_code(&health, &reports))
}

fn exit_code(health: &Health, reports: &Reports) -> Exit {
    let unreachable = |report| matches!(report, &Err(RunError::Unreachable(_)));
    match (reports.values().any(unreachable), health.is_healthy()) {
        (true, _) => Exit::Unreachable,
        (false, true) => Exit::Success,
        (false, false) => Exit::HostFailed,
    }
}

/// The reports or errors, by their hosts.
fn reports_json(reports: &Reports) -> Map<String, Value> {
    let entry = |report: &Result<HostReport, RunError>| match report {
        Ok(report) => json!(report),
        Err(error) => json!({ "error": error.to_string() }),
    };
    reports.iter().map(|(host, report)| (host.clone(), entry(report))).collect()
}

/// For `-v`: the full causes of the errors of services that did not answer.
fn details(reports: &Reports) -> String {
    let answers = reports.iter().filter_map(|(host, report)| Some((host, report.as_ref().ok()?)));
    let services = answers.flat_map(|(host, report)| {
        report.services.iter().map(move |(service, service_report)| (host, service, service_report))
    });
    let line = |(host, service, service_report): (&String, &Service, &ServiceReport)| {
        let detail = render::one_line(service_report.detail.as_ref()?);
        Some(format!("detail: {host}: {service}: {detail}\n"))
    };
    services.filter_map(line).collect()
}

/// The text below the table: the leaders, warnings and problems.
fn summary(
    spec: &ClusterSpec,
    health: &Health,
    reports: &Reports,
    only_services: bool,
    style: Style,
) -> String {
    let mut lines = vec![String::new()];
    if reports.values().any(Result::is_ok) {
        lines.push(leaders::line(spec, health, reports));
    }
    lines.extend(first_expiry(reports));
    lines.extend(warnings::of(spec).into_iter().map(|warning| style.bad(warning)));
    lines.extend(notes::of(reports));
    if health.is_healthy() {
        lines.push(style.good(all_is_well(only_services)));
    }
    let warning = |problem: &HealthProblem| {
        let label = if problem.is_past { "earlier" } else { "warning" };
        style.bad(&format!("{label}: {}", printable(&problem.to_string())))
    };
    lines.extend(health.warnings.iter().map(warning));
    let line = |problem: String| format!("{} {}", style.bad("wrong:"), printable(&problem));
    lines.extend(health.messages().into_iter().map(line));
    // Services keep their old addresses if `up` fails before it restarts them.
    let has_old_address =
        |report: &HostReport| report.services.values().any(ServiceReport::is_on_old_address);
    if reports.values().flatten().any(has_old_address) {
        lines.extend(last_run::failures(&spec.state_dir.join("runs")).iter().map(|l| printable(l)));
    }
    lines.extend(old_voter_data(health, reports));
    lines.extend(drained_hosts(reports).map(|drained| drained_line(spec, reports, drained)));
    lines.extend(waiting_app_lines(reports));
    lines.join("\n") + "\n"
}

fn all_is_well(only_services: bool) -> &'static str {
    if only_services { "all is well with the cluster's services" } else { "all is well" }
}

/// Lists old data that voters moved aside when a new quorum (key-value store) was started. Only the
/// operator can decide to delete this data.
fn old_voter_data(health: &Health, reports: &Reports) -> Option<String> {
    let line = |(host, report): (&String, &Result<HostReport, RunError>)| {
        let dirs = &report.as_ref().ok()?.old_data_dirs;
        let paths: Vec<String> = dirs.iter().map(|path| path.display().to_string()).collect();
        (!dirs.is_empty()).then(|| format!("{host}: {}", paths.join(" ")))
    };
    let all: Vec<String> = reports.iter().filter_map(line).collect();
    if all.is_empty() {
        return None;
    }
    let advice = match health.is_healthy() {
        true => "the cluster is healthy and does not use it, so you can delete it",
        false => "keep it until the cluster is healthy",
    };
    let all = printable(&all.join("; "));
    Some(format!("found data of a previous key-value store; {advice} ({all})"))
}

/// Describes what still runs on a drained host.
fn drained_line(spec: &ClusterSpec, reports: &Reports, drained: &DrainedHost) -> String {
    let host = spec.hosts.iter().find(|host| host.hostname == drained.host);
    let name = host.map_or(&drained.host, |host| &host.name);
    let since = drained
        .since
        .map(|at| format!(" since {}", jiff::Timestamp::from(at).strftime("%Y-%m-%d %H:%M UTC")));
    let foreign = foreign_tasks(reports, &drained.host);
    let others = match &foreign[..] {
        [] => String::new(),
        foreign => format!(", and tasks of other frameworks ({})", by_framework(foreign)),
    };
    printable(&format!(
        "drained: {name}{}, with {} left{others}; `mesoform undrain {name}` lets instances run there again",
        since.unwrap_or_default(),
        count(drained.instances, "instance")
    ))
}

/// Apps without enough instances, and the reasons.
fn waiting_app_lines(reports: &Reports) -> Vec<String> {
    let all: Vec<&WaitingApp> = waiting_apps(reports).collect();
    let line = |waiting: &&WaitingApp| {
        let WaitingApp { app, instances, reason, .. } = waiting;
        printable(&format!("waiting: {app} lacks {}: {reason}", count(*instances, "instance")))
    };
    let mut lines: Vec<String> = all.iter().take(MAX_WAITING_APPS).map(line).collect();
    if all.len() > MAX_WAITING_APPS {
        lines.push(format!("waiting: {} more apps; see /v2/queue", all.len() - MAX_WAITING_APPS));
    }
    lines
}

/// The first certificate to expire; `--output json` lists all.
fn first_expiry(reports: &Reports) -> Option<String> {
    let answers = reports.iter().filter_map(|(host, report)| Some((host, report.as_ref().ok()?)));
    let all = answers.flat_map(|(host, report)| report.certificates.iter().map(move |c| (host, c)));
    let services = all.filter(|(_, view)| Service::ALL.iter().any(|s| s.name() == view.role));
    let expiries = services.filter_map(|(host, view)| Some((view.not_after?, host, &view.role)));
    // Expired certificates are reported as problems instead.
    let (expiry, host, role) = expiries.min().filter(|(expiry, ..)| *expiry > Timestamp::now())?;
    let day = expiry.strftime("%Y-%m-%d");
    Some(format!("certificates: all are valid until {day} or longer ({role} of {host})"))
}

fn table(spec: &ClusterSpec, reports: &Reports) -> Table {
    let mut table = Table::new(&["HOST", "ARCH", "SERVICE", "STATE", "STATUS"]);
    let last_log_index = leader_log_index(reports);
    for member in etcd_members(spec, reports) {
        table.row(etcd_row(member));
    }
    for host in &spec.hosts {
        if let Some(report) = reports.get(&host.name) {
            add_rows(&mut table, spec, host, report, last_log_index);
        }
    }
    table
}

/// The last log index of the leading voter.
fn leader_log_index(reports: &Reports) -> Option<u64> {
    let leads = |view: &&QuorumView| view.leader_id != 0 && view.leader_id == view.member_id;
    let views = quorum_views(reports).map(|(_, view)| view);
    views.filter(leads).map(|view| view.raft_index).max()
}

/// Adds a row for each service of a host.
fn add_rows(
    table: &mut Table,
    spec: &ClusterSpec,
    host: &HostSpec,
    report: &Result<HostReport, RunError>,
    leader_log_index: Option<u64>,
) {
    match report {
        Err(_) => table.row(vec![host.name.clone(), "?".into(), "-".into(), "unknown".into()]),
        Ok(report) => {
            for service in &host.services {
                let arch = report.arch.clone();
                let service_report = report.services.get(service);
                table.row(vec![
                    host.name.clone(),
                    arch,
                    service.to_string(),
                    service_state(service_report),
                    replace_addresses(spec, &service_status(service_report, leader_log_index)),
                ]);
            }
        }
    }
}

/// A member of an external etcd, which is usually not on a host of the cluster.
fn etcd_row(member: &EtcdMember) -> Vec<String> {
    let state = if member.error.is_none() { "reachable" } else { "unreachable" };
    let status = match (&member.error, member.leader_id) {
        (Some(error), _) => error.clone(),
        (None, _) if member.leads() => format!("leader, {}", etcd_status(member)),
        (None, 0) => format!("no leader, {}", etcd_status(member)),
        (None, _) if member.learner => format!("learner, {}", etcd_status(member)),
        (None, _) => format!("follower, {}", etcd_status(member)),
    };
    vec![member.endpoint.clone(), "-".into(), "etcd".into(), state.into(), status]
}

fn etcd_status(member: &EtcdMember) -> String {
    format!(
        "term {}, revision {}, etcd {}, {} KiB",
        member.term,
        member.revision,
        printable(&member.version),
        member.db_size / 1024
    )
}

fn service_state(report: Option<&ServiceReport>) -> String {
    report.map_or_else(|| "missing".into(), |r| r.active.clone())
}

fn service_status(report: Option<&ServiceReport>, leader_log_index: Option<u64>) -> String {
    let Some(report) = report else { return String::new() };
    match (&report.error, &report.view) {
        // The status text of a stopped service is outdated.
        _ if report.active == "inactive" => String::new(),
        _ if report.crash_loop.is_some() => "crashes in a loop".to_owned(),
        _ if !report.is_up() => report.status.clone(),
        (Some(error), _) => error.clone(),
        (None, Some(View::Quorum(view))) => voter_status(view, leader_log_index),
        (None, Some(View::Follower(status))) => follower_status(status),
        _ => report.status.clone(),
    }
}

/// The size of a service's table of endpoints, and whether the table is current.
fn follower_status(status: &FeedStatus) -> String {
    let size = format!("{}, {}", count(status.apps, "app"), count(status.instances, "instance"));
    match (&status.scheduler, status.has_table) {
        (Some(_), _) => size,
        (None, true) => format!("no scheduler answers; serves the last table: {size}"),
        (None, false) => "waits for a scheduler".to_owned(),
    }
}

/// The role of the voter, its revision, and how many log entries it is behind the leader.
fn voter_status(view: &QuorumView, leader_log_index: Option<u64>) -> String {
    let role = match view.leader_id {
        0 => "no leader",
        id if id == view.member_id => "leader",
        _ if view.learner => "learner",
        _ => "follower",
    };
    let behind = leader_log_index.map_or(0, |end| end.saturating_sub(view.applied));
    let lag = if behind == 0 { String::new() } else { format!(", {behind} behind") };
    format!(
        "{role}, term {}, revision {}{lag}, {}, {}{}",
        view.term,
        view.revision,
        count(view.members.len(), "member"),
        size(view),
        format_level(view)
    )
}

/// Size on disk. For large files, also the part in use, since a defragmentation frees the rest.
fn size(view: &QuorumView) -> String {
    let kib = |bytes: i64| format!("{} KiB", bytes / 1024);
    match (view.db_size_in_use, view.db_size) {
        (in_use, size) if in_use > 0 && size >= MIN_SIZE_TO_SHOW_USAGE => {
            format!("{} ({} in use)", kib(size), kib(in_use))
        }
        (_, size) => kib(size),
    }
}

/// Shows the format level (version of the data format) of the quorum if this voter supports a newer
/// level. The quorum upgrades once all voters support the newer level.
fn format_level(view: &QuorumView) -> String {
    match view.format_level {
        0 => String::new(),
        level if level == view.newest_format_level => String::new(),
        level => format!(", format level {level} (supports up to {})", view.newest_format_level),
    }
}

/// Replaces addresses in the status texts by host names.
fn replace_addresses(spec: &ClusterSpec, text: &str) -> String {
    let replace = |word: &str| {
        let bare_word = word.trim_matches([',', ';', '(', ')']);
        let host = spec.hosts.iter().find(|host| has_address(host, bare_word));
        host.map_or_else(|| word.to_owned(), |host| word.replace(bare_word, &host.name))
    };
    text.split(' ').map(replace).collect::<Vec<_>>().join(" ")
}

/// Whether `endpoint` is the host's address, with or without a port.
fn has_address(host: &HostSpec, endpoint: &str) -> bool {
    let is_port = |port: &str| !port.is_empty() && port.bytes().all(|b| b.is_ascii_digit());
    let matches_with_port = |(address, number): (&str, &str)| {
        is_port(number) && address.trim_matches(['[', ']']) == host.address
    };
    endpoint == host.address || endpoint.rsplit_once(':').is_some_and(matches_with_port)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::ColorChoice;
    use jiff::SignedDuration;
    use mesoform_cluster::report::{
        AgentEntry, CertificateView, FrameworkEntry, MasterStatus, SchedulerStatus,
    };
    use mesoform_cluster::resolve;
    use mesoform_inventory::{ExtraVars, Inventory};
    use std::path::Path;

    #[test]
    fn old_data_is_reported() {
        let path = "/var/lib/mesoform/quorum/.replaced-1".into();
        let report = HostReport { old_data_dirs: vec![path], ..HostReport::default() };
        let reports = Reports::from([
            ("h1".to_owned(), Ok(report)),
            ("h2".to_owned(), Ok(HostReport::default())),
        ]);
        insta::assert_snapshot!(old_voter_data(&Health::default(), &reports).unwrap(), @"found data of a previous key-value store; the cluster is healthy and does not use it, so you can delete it (h1: /var/lib/mesoform/quorum/.replaced-1)");
        assert_eq!(old_voter_data(&Health::default(), &Reports::new()), None);
    }

    #[test]
    fn verbose_output_has_the_full_causes() {
        let detail = Some("transport error: connection refused".to_owned());
        let services = [(Service::Master, ServiceReport { detail, ..ServiceReport::default() })];
        let report = HostReport { services: services.into(), ..HostReport::default() };
        let reports = Reports::from([("h1".to_owned(), Ok(report))]);
        assert_eq!(details(&reports), "detail: h1: master: transport error: connection refused\n");
    }

    #[test]
    fn expired_certificates_are_not_reported_as_valid() {
        let first_expiry = |hours| {
            let certificate = CertificateView {
                path: "/etc/mesoform/pki/master.crt".into(),
                role: "master".into(),
                not_after: Some(Timestamp::now() + SignedDuration::from_hours(hours)),
                error: None,
            };
            let report = HostReport { certificates: vec![certificate], ..HostReport::default() };
            first_expiry(&Reports::from([("h1".to_owned(), Ok(report))]))
        };
        assert!(first_expiry(1).unwrap().ends_with("or longer (master of h1)"));
        assert_eq!(first_expiry(-1), None);
    }

    #[test]
    fn drained_hosts_are_listed() {
        let drained = DrainedHost {
            host: "n1".into(),
            since: Some("2026-12-20T04:00:00Z".parse().unwrap()),
            instances: 1,
        };
        let scheduler = SchedulerStatus {
            leading: true,
            framework_id: Some("F-0".into()),
            drained: vec![drained],
            ..SchedulerStatus::default()
        };
        let framework =
            FrameworkEntry { id: "F-1".into(), name: "jenkins".into(), ..Default::default() };
        let frameworks = [("F-0".to_owned(), 1), ("F-1".to_owned(), 3)].into();
        let agent = AgentEntry { hostname: "n1".into(), frameworks, ..AgentEntry::default() };
        let master = MasterStatus {
            leading: true,
            agents: vec![agent],
            frameworks: vec![framework],
            ..MasterStatus::default()
        };
        let service = |view| ServiceReport { view: Some(view), ..ServiceReport::default() };
        let services = [
            (Service::Scheduler, service(View::Scheduler(scheduler))),
            (Service::Master, service(View::Master(master))),
        ];
        let report = HostReport { services: services.into(), ..HostReport::default() };
        let reports = Reports::from([("n1".to_owned(), Ok(report))]);
        let inventory =
            Inventory::parse("[masters]\nn1\n", Path::new("h.ini"), &ExtraVars::default()).unwrap();
        let spec = resolve(&inventory).unwrap();
        let drained = drained_hosts(&reports).next().unwrap();
        let line = drained_line(&spec, &reports, drained);
        insta::assert_snapshot!(line, @"drained: n1 since 2026-12-20 04:00 UTC, with 1 instance left, and tasks of other frameworks (jenkins: 3); `mesoform undrain n1` lets instances run there again");
        let style = Style::of(ColorChoice::Never);
        let text = summary(&spec, &Health::default(), &reports, false, style);
        assert!(text.lines().any(|printed| printed == line), "{text}");
    }

    #[test]
    fn format_level_is_shown_during_upgrades() {
        let status_line = |format_level, newest_format_level| {
            voter_status(
                &QuorumView { format_level, newest_format_level, ..QuorumView::default() },
                None,
            )
        };
        let expected =
            "no leader, term 0, revision 0, 0 members, 0 KiB, format level 1 (supports up to 2)";
        assert_eq!(status_line(1, 2), expected);
        // Nothing is shown if the quorum uses the newest level, or if the voter is too old to
        // report levels.
        assert_eq!(
            [status_line(2, 2), status_line(0, 0)].map(|line| line.ends_with("KiB")),
            [true, true]
        );
    }

    #[test]
    fn used_part_is_shown_for_large_files() {
        let shown_size = |db_size, db_size_in_use| {
            size(&QuorumView { db_size, db_size_in_use, ..QuorumView::default() })
        };
        assert_eq!(shown_size(40 << 20, 2048), "40960 KiB (2 KiB in use)");
        assert_eq!(shown_size(40 << 20, 0), "40960 KiB");
        assert_eq!(shown_size(80 << 10, 2048), "80 KiB");
    }

    #[test]
    fn hosts_are_shown_by_name() {
        let text =
            "[masters]\nm1 ansible_host=10.0.0.1\n[agents]\na1 ansible_host=fd00::1\n10.0.0.11\n";
        let inventory = Inventory::parse(text, Path::new("h.ini"), &ExtraVars::default()).unwrap();
        let spec = resolve(&inventory).unwrap();
        for (status, expected) in [
            ("registered with 10.0.0.1:5055", "registered with m1"),
            ("standing by; 10.0.0.1:8080 leads", "standing by; m1 leads"),
            ("waits for (10.0.0.1, [fd00::1]:5055)", "waits for (m1, a1)"),
            ("10.0.0.11:5055 and 10.0.0.12", "10.0.0.11 and 10.0.0.12"),
            ("nothing: at all", "nothing: at all"),
        ] {
            assert_eq!(replace_addresses(&spec, status), expected);
        }
    }
}
