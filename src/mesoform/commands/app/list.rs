//! `mesoform app list`.

use super::lookup::{absolute, not_found};
use super::status::{self, Detail};
use crate::commands::session::{Session, print_event};
use crate::exit::Exit;
use crate::render::{self, Table, one_line};
use mesoform_api::apps::{Addresses, AppStatus};
use serde::Serialize;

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
        render::print_result(&(table(&rows).text(render::width()) + &remarks(session, &rows)))?;
    }
    Ok(Exit::Success)
}

fn table(rows: &[Row]) -> Table {
    let mut table = Table::new(&["APP", "STATE", "READY", "CPUS", "MEMORY", "URL", "NAME"]);
    let first = |all: &[String]| all.first().cloned().unwrap_or_else(|| "-".to_owned());
    for Row { app, addresses } in rows {
        table.row(vec![
            app.id.clone(),
            app.state.to_string(),
            format!("{}/{}", app.ready, app.wanted),
            app.cpus.to_string(),
            format!("{} MiB", app.mem),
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
