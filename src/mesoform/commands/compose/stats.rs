//! `mesoform compose stats`.

use super::project::Deployed;
use crate::cli::{ListFormat, StatsArgs};
use crate::commands::app::status::{self, Detail, short_name};
use crate::commands::ctrl_c::ctrl_c;
use crate::exit::Exit;
use crate::render::{self, Table};
use anyhow::ensure;
use mesoform_api::cluster::TaskUsage;
use mesoform_api::routes::ListUsage;
use mesoform_api::{MAX_LIMIT, Route as _};
use serde_json::json;
use std::collections::BTreeMap;
use std::io::IsTerminal as _;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(2);
const CLEAR_SCREEN: &str = "\x1b[2J\x1b[H";
const MIB: f64 = 1_048_576.0;

/// By the name of the instance, and the id of its task.
type Measurement = BTreeMap<(String, String), TaskUsage>;

pub async fn run(project: &Deployed, args: &StatsArgs) -> anyhow::Result<Exit> {
    ensure!(!project.services.is_empty(), project.absence());
    tokio::select! {
        result = keep_printing(project, args) => result.map(|()| Exit::Success),
        _ = ctrl_c() => Ok(Exit::Interrupted),
    }
}

async fn keep_printing(project: &Deployed, args: &StatsArgs) -> anyhow::Result<()> {
    let mut earlier = measure(project, args).await?;
    loop {
        tokio::time::sleep(INTERVAL).await;
        let later = measure(project, args).await?;
        let is_json = args.format == ListFormat::Json || project.session.is_json();
        let mut table = Table::new(&["ID", "NAME", "HOST", "CPU %", "MEM USAGE / LIMIT"]);
        for (key @ (name, _), usage) in &later {
            let percent = earlier.get(key).and_then(|earlier| cpu_percent(earlier, usage));
            let cpu = percent.map_or("-".to_owned(), |percent| format!("{percent:.2}%"));
            let size = |bytes: Option<u64>| {
                bytes.map_or("-".to_owned(), |bytes| format!("{:.1}MiB", bytes as f64 / MIB))
            };
            let memory = format!("{} / {}", size(usage.mem_bytes), size(usage.mem_limit_bytes));
            let (id, host) = (short_name(&usage.id), usage.host.clone().unwrap_or_default());
            if is_json {
                let row = json!({ "ID": id, "Name": name, "Host": host, "CPUPerc": cpu, "MemUsage": memory });
                render::print_result(&(render::json_text(&row).unwrap_or_default() + "\n"))?;
            }
            table.row(vec![id, name.clone(), host, cpu, memory]);
        }
        if !is_json {
            let is_live = !args.no_stream && std::io::stdout().is_terminal();
            let text = table.text(render::width().filter(|_| !args.no_trunc));
            render::print_result(&format!("{}{text}", if is_live { CLEAR_SCREEN } else { "" }))?;
        }
        if args.no_stream {
            return Ok(());
        }
        earlier = later;
    }
}

async fn measure(project: &Deployed, args: &StatsArgs) -> anyhow::Result<Measurement> {
    let (session, mut all) = (&project.session, Measurement::new());
    let apps = status::read(&session.client, &[&project.group], Detail::Instances).await?;
    for service in project.named_or_all(&args.services)? {
        let Some(app) = apps.iter().find(|app| app.id == service.app.id) else { continue };
        let call = ListUsage.call().with("app", &app.id).with("limit", MAX_LIMIT);
        let list = session.client.ask(call).await?;
        if !list.errors.is_empty() {
            session.warn_once(&format!("a host of {} does not answer", service.name));
        }
        for usage in list.page.items {
            let instance = app.instances().iter().find(|instance| instance.id == usage.id);
            let number = instance.and_then(|it| it.number).map(|number| format!("-{number}"));
            let name = format!("{}-{}{}", project.name, service.name, number.unwrap_or_default());
            all.insert((name, usage.id.clone()), usage);
        }
    }
    Ok(all)
}

/// 100 is one core.
fn cpu_percent(earlier: &TaskUsage, later: &TaskUsage) -> Option<f64> {
    let seconds = Some(later.timestamp? - earlier.timestamp?).filter(|seconds| *seconds > 0.0)?;
    Some((later.cpu_seconds? - earlier.cpu_seconds?).max(0.0) / seconds * 100.0)
}
