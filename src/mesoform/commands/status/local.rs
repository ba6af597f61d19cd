//! `mesoform status` for the cluster on this machine.

use super::{all_is_well, exit_code, leaders, notes, reports_json, table, waiting_app_lines};
use crate::cli::{OutputFormat, StatusArgs};
use crate::commands::{local, report};
use crate::exit::{CommandError, Exit};
use crate::render::{self, Style, count, printable};
use anyhow::bail;
use mesoform_api::monitoring::Kind;
use mesoform_cluster::report::{ServiceReport, View};
use mesoform_cluster::{Health, HealthProblem, LocalCluster, Reports, Service};
use mesoform_inventory::ExtraVars;
use mesoform_settings::{AgentSettings, MasterSettings, SchedulerSettings, load};
use serde_json::json;
use std::path::{Path, PathBuf};

/// `mesoform status` without an inventory.
pub async fn run(args: StatusArgs) -> anyhow::Result<Exit> {
    if args.hosts.limit.is_some() {
        let message = "--limit needs an inventory; name one with -i";
        bail!(CommandError::Usage(message.to_owned()));
    }
    let data_dir = local::data_dir(args.data_dir.as_deref())?;
    let cluster =
        LocalCluster::new(&data_dir, &ExtraVars::parse(&args.hosts.extra_vars)?)?.as_started();
    if !cluster.paths.etc.is_dir() {
        bail!(CommandError::Usage(format!(
            "there is no cluster on this machine (no data in {}); `mesoform up` creates one; use \
             -i for the inventory of other hosts",
            data_dir.display()
        )));
    }
    let mut host_report =
        report::without_systemd(&cluster.paths.etc, report::Depth::Diagnosis).await;
    if host_report.services.values().all(|service| service.view.is_none())
        && !local::is_running(&data_dir)
    {
        bail!(
            "the cluster of this machine is not running; `mesoform up` starts it again with the \
             data in {}",
            data_dir.display()
        );
    }
    if let Some(supervisor) = local::supervisor_report(&data_dir).await {
        supervisor.add_to(&mut host_report);
    }
    let host = cluster.spec.hosts.first().map(|host| host.name.clone()).unwrap_or_default();
    // Compute the health before `add_systemd_fields`, so that only the answers of the services
    // count.
    let health = health(&cluster, &Reports::from([(host.clone(), Ok(host_report.clone()))]));
    host_report.services.values_mut().for_each(add_systemd_fields);
    let reports = Reports::from([(host, Ok(host_report))]);
    let health = if args.services { health } else { health.with_apps(&reports) };
    match args.output.output {
        OutputFormat::Json => render::json_line(&json!({
            "event": "status", "cluster": cluster.spec.name, "health": health, "hosts": reports_json(&reports),
            "warnings": [], "notes": notes::of(&reports), "data_dir": data_dir,
        })),
        OutputFormat::Text => {
            render::print_result(&table(&cluster.spec, &reports).text(render::width()))?;
            let style = Style::of_stdout(args.output.color);
            render::print_result(&summary(
                &cluster,
                &data_dir,
                &health,
                &reports,
                args.services,
                style,
            ))?;
        }
    }
    Ok(exit_code(&health, &reports))
}

/// The remedies for services name systemd and its journal, so the log files replace them.
fn health(cluster: &LocalCluster, reports: &Reports) -> Health {
    let mut health = Health::of(&cluster.spec, reports).with_diagnosis(&cluster.spec, reports);
    // The user's own programs may have the ports of DNS and balancer. Apps run without them.
    let is_optional = |problem: &mut HealthProblem| {
        [Kind::DnsReport, Kind::BalancerReport].contains(&problem.kind)
    };
    health.warnings.extend(health.problems.extract_if(.., is_optional));
    let logs = cluster.paths.var.join("log");
    for problem in health.problems.iter_mut().filter(|problem| !problem.permanent) {
        problem.remedy = format!("see the logs in {}", log_path(&logs, problem.service).display());
    }
    health
}

/// Sets the fields that come from systemd on other hosts. The services of this cluster run without systemd.
fn add_systemd_fields(service: &mut ServiceReport) {
    service.active = if service.view.is_some() { "active" } else { "silent" }.to_owned();
    service.status = match (&service.view, &service.error) {
        (Some(view), _) => status_of(view),
        (None, error) => error.clone().unwrap_or_default(),
    };
}

fn status_of(view: &View) -> String {
    match view {
        // The status table computes the text for these services itself.
        View::Quorum(_) | View::Follower(_) | View::Overlay => String::new(),
        View::Master(view) if view.leading => {
            let agents = view.agents.iter().filter(|agent| agent.registered).count();
            format!("leads, {}", count(agents, "agent"))
        }
        View::Scheduler(view) if view.leading => {
            format!("leads, {}", count(view.apps.unwrap_or_default(), "app"))
        }
        View::Master(_) | View::Scheduler(_) => "does not lead".to_owned(),
        View::Agent(view) if view.status.registered => {
            let tasks = view.status.tasks.iter().map(|(state, tasks)| format!(", {tasks} {state}"));
            format!("registered{}", tasks.collect::<String>())
        }
        View::Agent(view) => view
            .status
            .registration_error
            .clone()
            .unwrap_or_else(|| "waiting for a master".to_owned()),
    }
}

fn summary(
    cluster: &LocalCluster,
    data_dir: &Path,
    health: &Health,
    reports: &Reports,
    only_services: bool,
    style: Style,
) -> String {
    let mut lines = vec![String::new(), leaders::line(&cluster.spec, health, reports)];
    lines.extend(addresses(&cluster.paths.etc));
    lines.push(format!("data and logs: {}", data_dir.display()));
    lines.extend(notes::of(reports));
    if health.is_healthy() {
        lines.push(style.good(all_is_well(only_services)));
    }
    let warning = |warning: &HealthProblem| {
        style.bad(&printable(&format!("warning: {}; {}", warning.message, warning.remedy)))
    };
    lines.extend(health.warnings.iter().map(warning));
    let line = |problem: &HealthProblem| {
        let text = printable(&format!("{}; {}", problem.message, problem.remedy));
        format!("{} {text}", style.bad("wrong:"))
    };
    lines.extend(health.problems.iter().map(line));
    lines.extend(waiting_app_lines(reports));
    lines.join("\n") + "\n"
}

/// The log of a service, or the folder with all logs.
fn log_path(logs: &Path, service: Option<Service>) -> PathBuf {
    service.map_or_else(|| logs.to_owned(), |service| logs.join(format!("{service}.log")))
}

/// The addresses in the settings files, since `-e` may have changed the ports.
fn addresses(etc: &Path) -> Vec<String> {
    let path = |service: Service| etc.join(format!("{service}.yml"));
    let scheduler =
        load::<SchedulerSettings>(&path(Service::Scheduler)).map(|settings| settings.http);
    let master = load::<MasterSettings>(&path(Service::Master)).map(|settings| settings.http);
    let agent = load::<AgentSettings>(&path(Service::Agent)).map(|settings| settings.http);
    [("apps (Marathon)", scheduler), ("master (Mesos)", master), ("agent", agent)]
        .into_iter()
        .filter_map(|(name, http)| Some(format!("{name}: http://{}", http.ok()?.advertise)))
        .collect()
}
