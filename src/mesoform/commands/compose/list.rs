//! `mesoform compose ps` and `ls`. Their JSON has the field names of Compose.

use super::project::{Deployed, Service};
use crate::cli::{ListFormat, LsArgs, PsArgs};
use crate::commands::app::lookup;
use crate::commands::app::status::{self, Detail, age, short_name};
use crate::commands::find_cluster::note;
use crate::commands::session::Session;
use crate::exit::Exit;
use crate::render::{self, Table, one_line};
use mesoform_api::apps::{AppState, InstanceState, InstanceStatus};
use serde::Serialize;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Serialize, Default, Clone)]
#[serde(rename_all = "PascalCase")]
struct Row {
    #[serde(rename = "ID")]
    id: String,
    name: String,
    project: String,
    service: String,
    image: String,
    state: &'static str,
    health: &'static str,
    status: String,
    exit_code: i32,
    host: String,
    #[serde(rename = "URL")]
    url: String,
}

pub async fn instances(project: &Deployed, args: &PsArgs) -> anyhow::Result<Exit> {
    let (session, services) = (&project.session, project.named_or_all(&args.services)?);
    let mut addresses = status::addresses(&session.client).await?;
    let (mut rows, mut remarks) = (Vec::new(), String::new());
    for service in services {
        let addresses = addresses.remove(&service.app.id).unwrap_or_default();
        let mut own = rows_of(project, service, addresses.urls.first());
        if let Some((row, last)) = own.first_mut().zip(project.last_run(service).await?) {
            (row.state, row.status) = match (last.ended_at, last.exit_code) {
                (None, _) => ("running", "Up".to_owned()),
                (_, Some(code)) => ("exited", format!("Exited ({code})")),
                (_, None) => ("exited", format!("Exited ({})", last.state)),
            };
            row.exit_code = last.exit_code.unwrap_or_default();
        }
        rows.extend(own);
        for (label, remark) in status::remarks(&service.app, &addresses) {
            let remark = one_line(&format!("{}: {remark}", service.name));
            remarks += &format!("{} {remark}\n", session.style.bad(label));
        }
    }
    let states = Vec::from_iter(args.status.iter().chain(&args.filter).map(String::as_str));
    rows.retain(|row| match states[..] {
        [] => args.all || row.state != "exited",
        _ => states.contains(&row.state),
    });
    if args.quiet {
        print_lines(rows.iter().map(|row| &row.id).filter(|id| !id.is_empty()))?;
    } else if args.only_services {
        print_lines(BTreeSet::from_iter(rows.iter().map(|row| &row.service)))?;
    } else if args.format == ListFormat::Json || session.is_json() {
        rows.iter().for_each(render::json_line);
    } else {
        let mut table = Table::new(&["NAME", "ID", "SERVICE", "STATUS", "HOST", "URL", "IMAGE"]);
        for Row { name, id, service, status, host, url, image, .. } in rows {
            table.row(vec![name, id, service, status, host, url, image]);
        }
        render::print_result(&(table.text(render::width().filter(|_| !args.no_trunc)) + &remarks))?;
        if project.services.is_empty() {
            note(&project.absence());
        }
    }
    Ok(Exit::Success)
}

/// One row for each instance, or one for a service without any.
fn rows_of(project: &Deployed, service: &Service, url: Option<&String>) -> Vec<Row> {
    let image = service.app.image.as_deref().unwrap_or_default();
    let common = Row {
        name: format!("{}-{}", project.name, service.name),
        project: project.name.clone(),
        service: service.name.clone(),
        image: image.split('@').next().unwrap_or_default().to_owned(),
        url: url.cloned().unwrap_or_default(),
        ..Row::default()
    };
    let of_instance = |(number, instance): (usize, &InstanceStatus)| {
        let (state, health, status) = state_of(instance);
        let (name, host) = (format!("{}-{number}", common.name), instance.host.clone());
        Row { id: short_name(&instance.id), name, state, health, status, host, ..common.clone() }
    };
    if !service.app.instances().is_empty() {
        return service.instances().into_iter().map(of_instance).collect();
    }
    if service.app.state == AppState::Failing && service.app.wanted == 0 {
        let message = service.app.last_failure.as_ref().map(|failure| &failure.message);
        let words = message.and_then(|it| it.split_once("exited with status "));
        let exit_code = words.and_then(|(_, it)| it.split(' ').next()?.parse().ok()).unwrap_or(1);
        let status = format!("Exited ({exit_code})");
        return vec![Row { state: "exited", status, exit_code, ..common }];
    }
    let (state, status) = match service.app.state {
        AppState::Finished => ("exited", "Exited (0)"),
        AppState::Suspended => ("exited", "Stopped"),
        AppState::Failing => ("restarting", "Restarting"),
        AppState::Idle => ("created", "Idle"),
        _ => ("created", "Waiting"),
    };
    vec![Row { state, status: status.to_owned(), ..common }]
}

/// The state, the health and the status, in Docker's words.
fn state_of(instance: &InstanceStatus) -> (&'static str, &'static str, String) {
    let up = format!("Up {}", age(instance.seconds as u64));
    match instance.state {
        InstanceState::Running => ("running", "", up),
        InstanceState::Healthy => ("running", "healthy", format!("{up} (healthy)")),
        InstanceState::Unhealthy => ("running", "unhealthy", format!("{up} (unhealthy)")),
        InstanceState::Starting => ("running", "starting", format!("{up} (starting)")),
        InstanceState::Stopping => ("removing", "", "Stopping".to_owned()),
        InstanceState::Unreachable => ("dead", "", "Unreachable".to_owned()),
        _ => ("created", "", "Created".to_owned()),
    }
}

pub async fn projects(session: &Session, args: &LsArgs) -> anyhow::Result<Exit> {
    let mut groups = BTreeMap::<String, usize>::new();
    for app in status::read(&session.client, &[], Detail::Counts).await? {
        if let [_, group, _] = app.id.split('/').collect::<Vec<_>>()[..] {
            *groups.entry(group.to_owned()).or_default() += app.running;
        }
    }
    groups.retain(|name, running| {
        (args.all || *running > 0) && args.filter.as_ref().is_none_or(|part| name.contains(part))
    });
    let mut rows = Vec::new();
    for (name, running) in groups {
        if lookup::project(&session.client, &name).await?.project.is_some() {
            let status = if running > 0 { format!("running({running})") } else { "exited".into() };
            rows.push((name, status));
        }
    }
    if args.quiet {
        print_lines(rows.iter().map(|(name, _)| name))?;
    } else if args.format == ListFormat::Json || session.is_json() {
        let objects = rows.iter().map(|(name, status)| json!({ "Name": name, "Status": status }));
        render::json_line(&Vec::from_iter(objects));
    } else {
        let mut table = Table::new(&["NAME", "STATUS"]);
        rows.into_iter().for_each(|(name, status)| table.row(vec![name, status]));
        render::print_result(&table.text(render::width()))?;
    }
    Ok(Exit::Success)
}

pub fn print_lines(lines: impl IntoIterator<Item = impl AsRef<str>>) -> std::io::Result<()> {
    render::print_result(&String::from_iter(
        lines.into_iter().map(|it| one_line(it.as_ref()) + "\n"),
    ))
}
