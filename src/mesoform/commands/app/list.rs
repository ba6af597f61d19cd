//! `mesoform app list`.

use super::lookup::{absolute, not_found};
use super::status::{self, Detail};
use crate::commands::session::{Session, print_event};
use crate::exit::Exit;
use crate::render::{self, Table, one_line};
use mesoform_api::Route as _;
use mesoform_api::apps::{Addresses, AppStatus};
use mesoform_api::monitoring::Load;
use mesoform_api::routes::ShowLoad;
use serde::Serialize;
use std::collections::BTreeMap;
use std::time::Duration;

/// The scheduler asks all agents for their load, and the list does not wait for one that hangs.
const LOAD_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Serialize)]
struct Row {
    #[serde(flatten)]
    app: AppStatus,
    #[serde(flatten)]
    addresses: Addresses,
}

pub async fn run(session: &Session, group: Option<String>) -> anyhow::Result<Exit> {
    let (client, path) = (&session.client, absolute(&group.unwrap_or_default()));
    let apps = status::read(client, &[&path], Detail::Counts).await?;
    if apps.is_empty() && path != "/" {
        return Err(not_found(client, &path).await);
    }
    let mut addresses = status::addresses(client).await?;
    let row =
        |app: AppStatus| Row { addresses: addresses.remove(&app.id).unwrap_or_default(), app };
    let rows: Vec<Row> = apps.into_iter().map(row).collect();
    if session.is_json() {
        rows.iter().for_each(|row| print_event("app", row));
    } else if rows.is_empty() {
        let command = session.command("deploy --example hello");
        render::print_result(&format!("there are no apps; {command} starts a first one\n"))?;
    } else {
        let table = table(&rows, &loads(session, &rows).await);
        render::print_result(&(table.text(render::width()) + &remarks(session, &rows)))?;
    }
    Ok(Exit::Success)
}

/// By the id of the app. Empty if no row needs it, or the cluster does not tell.
async fn loads(session: &Session, rows: &[Row]) -> BTreeMap<String, Load> {
    if !rows.iter().any(|row| row.app.unlimited_mem) {
        return BTreeMap::new();
    }
    let report = tokio::time::timeout(LOAD_TIMEOUT, session.client.ask(ShowLoad.call())).await;
    report.ok().and_then(Result::ok).map(|report| report.apps).unwrap_or_default()
}

/// For one instance. Without a limit, `mem` says nothing about the use.
fn memory(app: &AppStatus, load: Option<&Load>) -> String {
    if !app.unlimited_mem {
        return format!("{} MiB", app.mem);
    }
    match load.and_then(|load| load.memory_bytes.checked_div(app.running as u64)) {
        Some(bytes @ 1..) => format!("{} MiB used", bytes.div_ceil(1 << 20)),
        _ => "no limit".to_owned(),
    }
}

fn table(rows: &[Row], loads: &BTreeMap<String, Load>) -> Table {
    let mut table = Table::new(&["APP", "STATE", "READY", "CPUS", "MEMORY", "URL", "NAME"]);
    let first = |all: &[String]| all.first().cloned().unwrap_or_else(|| "-".to_owned());
    for Row { app, addresses } in rows {
        table.row(vec![
            app.id.clone(),
            app.state.to_string(),
            format!("{}/{}", app.ready, app.wanted),
            app.cpus.to_string(),
            memory(app, loads.get(&app.id)),
            first(&addresses.urls),
            first(&addresses.names),
        ]);
    }
    table
}

/// The lines below the table: why apps do not run, and their warnings.
fn remarks(session: &Session, rows: &[Row]) -> String {
    let mut text = String::new();
    for Row { app, addresses } in rows {
        for (label, remark) in status::remarks(app, addresses) {
            let remark = one_line(&format!("{}: {remark}", app.id));
            text += &format!("{} {remark}\n", session.style.bad(label));
        }
    }
    if text.is_empty() { text } else { format!("\n{text}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_app_without_a_limit_shows_the_use_of_one_instance() {
        let limited = AppStatus { mem: 32.0, running: 2, ..AppStatus::default() };
        let unlimited = AppStatus { unlimited_mem: true, ..limited.clone() };
        let load = Load { memory_bytes: 300 << 20, ..Load::default() };
        assert_eq!(memory(&limited, Some(&load)), "32 MiB");
        assert_eq!(memory(&unlimited, Some(&load)), "150 MiB used");
        assert_eq!(memory(&unlimited, None), "no limit");
        assert_eq!(memory(&AppStatus { running: 0, ..unlimited }, Some(&load)), "no limit");
    }
}
