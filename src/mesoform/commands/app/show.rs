//! `mesoform app show`.

use super::canary;
use super::history::{self, History};
use super::lookup::find_app;
use super::status::{self, address, address_fields, age, field, readiness, short_name};
use super::volumes::{self, MeasuredVolume};
use crate::commands::session::{Session, print_event};
use crate::exit::Exit;
use crate::render::{self, Table, one_line};
use mesoform_api::Route as _;
use mesoform_api::apps::{Addresses, AppStatus, ContainerStatus, InstanceStatus};
use mesoform_api::deploy::HIDDEN;
use mesoform_api::labels::may_be_secret;
use mesoform_api::monitoring::Load;
use mesoform_api::releases::CommandRun;
use mesoform_api::requests::CanaryFigures;
use mesoform_api::routes::{ListCommands, ShowLoad};
use mesoform_mesos::TaskState;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// The number of earlier versions in the text.
const MAX_VERSIONS: usize = 5;
const MAX_COMMANDS: usize = 3;

#[derive(Serialize)]
struct Details {
    #[serde(flatten)]
    status: AppStatus,
    #[serde(flatten)]
    addresses: Addresses,
    #[serde(flatten)]
    history: History,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    volumes: Vec<MeasuredVolume>,
    #[serde(rename = "canaryFigures", skip_serializing_if = "Option::is_none")]
    figures: Option<CanaryFigures>,
    #[serde(skip_serializing_if = "Option::is_none")]
    load: Option<Load>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    commands: Vec<CommandRun>,
    /// The definition, under the same name as in Marathon's API, so that `deploy` accepts this object.
    app: Value,
}

/// The parts of a definition that the text shows.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Definition {
    cmd: String,
    args: Vec<String>,
    #[serde(alias = "environment")]
    env: BTreeMap<String, Value>,
    labels: BTreeMap<String, String>,
    constraints: Vec<Vec<String>>,
    dependencies: Vec<String>,
    containers: Vec<Value>,
}

pub async fn run(session: &Session, id: &str) -> anyhow::Result<Exit> {
    let client = &session.client;
    let status = find_app(client, id).await?;
    let version = status.version.as_deref().unwrap_or_default();
    // Older schedulers lack the route, and a read-only token cannot use it.
    let commands =
        client.ask(ListCommands.at(&[&status.id])).await.into_iter().flat_map(|it| it.commands);
    let details = Details {
        commands: commands.map(|it| CommandRun { output: None, ..it }).collect(),
        app: history::definition(client, &status.id, version).await?,
        history: History::read(client, &status.id).await?,
        volumes: volumes::with_usage(client, volumes::read_if_supported(client, &status.id).await?)
            .await,
        addresses: status::addresses(client).await?.remove(&status.id).unwrap_or_default(),
        figures: match status.canary {
            Some(_) => canary::figures(client, &status.id).await,
            None => None,
        },
        // Older schedulers lack the route.
        load: client.ask(ShowLoad.call().with("app", &status.id)).await.ok().and_then(|it| it.now),
        status,
    };
    match session.is_json() {
        true => print_event("app", &details),
        false => render::print_result(&text(session, &details))?,
    }
    Ok(Exit::Success)
}

fn text(session: &Session, details: &Details) -> String {
    let Details { status: app, addresses, history, .. } = details;
    let definition = Definition::deserialize(&details.app).unwrap_or_default();
    let style = session.style;
    let title = one_line(&format!("{} is {}", app.id, app.state));
    let title = if app.trouble().is_some() { style.bad(&title) } else { style.good(&title) };
    let join = |words: Vec<String>| words.join("  ");
    let labels = definition.labels.iter();
    let labels = labels.map(|(name, value)| {
        format!("{name}={}", if may_be_secret(name) { HIDDEN } else { value })
    });
    let failure = app.last_failure.as_ref().map(|failure| {
        let name = short_name(&failure.task_id);
        format!("{} {name} on {}: {}", failure.timestamp, failure.host, failure.message)
    });
    let fields = [
        ("image", app.image.clone().unwrap_or_default()),
        ("command", definition.cmd.clone() + &definition.args.join(" ")),
        ("each instance", format!("{} CPUs, {} MiB of memory", app.cpus, app.mem)),
        ("all now use", details.load.map(describe_load).unwrap_or_default()),
        // The values may be secrets.
        ("variables", join(definition.env.keys().cloned().collect())),
        ("labels", join(labels.collect())),
        ("constraints", join(definition.constraints.iter().map(|rule| rule.join(":")).collect())),
        ("dependencies", definition.dependencies.join("  ")),
        ("version", app.version.clone().unwrap_or_default()),
    ];
    let mut text = format!("{title}: {}\n{}", readiness(app), address_fields(addresses));
    for (index, container) in definition.containers.iter().enumerate() {
        text += &field(if index == 0 { "containers" } else { "" }, &describe_container(container));
    }
    text.extend(fields.iter().map(|(name, value)| field(name, value)));
    text.extend(app.scaling.iter().map(super::autoscale::fields));
    text += &field("release", &history.current_source());
    for (index, version) in history.versions().iter().skip(1).take(MAX_VERSIONS).enumerate() {
        text += &field(if index == 0 { "earlier" } else { "" }, &history.describe(version));
    }
    text += &field("deployment", app.deployment.as_deref().unwrap_or_default());
    text += &field("phase", app.phase.map_or("", |phase| phase.as_str()));
    for (name, is_migration) in [("migration", true), ("ran", false)] {
        let all = details.commands.iter().filter(|it| it.is_migration == is_migration).enumerate();
        let shown = all.filter(|(index, it)| *index < MAX_COMMANDS || it.ended_at.is_none());
        text.extend(shown.map(|(_, it)| field(name, &super::run::describe(it))));
    }
    text += &field("blocked by", &app.blocked_by.join("  "));
    text += &field("deadline", &app.deadline.map(|it| it.to_string()).unwrap_or_default());
    text.extend(
        app.rollback
            .iter()
            .map(|it| field("rolled back", &format!("{} {}", it.timestamp, it.reason))),
    );
    text += &field("last failure", &failure.unwrap_or_default());
    if !app.instances().is_empty() {
        text += &format!("\n{}", instances(app).text(render::width()));
    }
    text.extend(details.figures.iter().map(|figures| format!("\n{}", canary::text(figures))));
    if app.canary.is_some() {
        text += &format!("{}\n", canary::choice(session, &one_line(&app.id)));
    }
    if !details.volumes.is_empty() {
        let table = volumes::table(&details.volumes).text(render::width());
        text += &format!("\n{table}{}", volumes::remarks(session, &details.volumes));
    }
    let remarks = status::remarks(app, addresses);
    let remarks = remarks.map(|(label, it)| format!("{} {}\n", style.bad(label), one_line(it)));
    match remarks.collect::<String>() {
        remarks if remarks.is_empty() => text,
        remarks => format!("{text}\n{remarks}"),
    }
}

/// Tasks without a control group have no figure for their memory.
fn describe_load(load: Load) -> String {
    let sizes = [(load.memory_bytes, "of memory"), (load.disk_bytes, "in volumes")];
    let known = sizes.iter().filter(|(bytes, _)| *bytes > 0);
    let sizes = known.map(|(bytes, what)| format!(", {} MiB {what}", bytes.div_ceil(1 << 20)));
    format!("{:.2} CPUs{}", load.cpus, String::from_iter(sizes))
}

/// The name of a pod's container, with its image and its command.
fn describe_container(container: &Value) -> String {
    let command = &container["exec"]["command"];
    let arguments = command["argv"].as_array().into_iter().flatten();
    let words = [&container["image"]["id"], &command["shell"]].into_iter().chain(arguments);
    let words: Vec<&str> = words.filter_map(Value::as_str).collect();
    format!("{}: {}", container["name"].as_str().unwrap_or_default(), words.join(" "))
}

fn instances(app: &AppStatus) -> Table {
    let mut table = Table::new(&["INSTANCE", "HOST", "ADDRESS", "STATE", "AGE", "VERSION"]);
    for instance in app.instances() {
        let remark = match instance {
            InstanceStatus { outdated: true, .. } => " (outdated)",
            InstanceStatus { canary: true, .. } => " (canary)",
            InstanceStatus { old_secrets, .. } if !old_secrets.is_empty() => " (old secret)",
            _ => "",
        };
        table.row(vec![
            short_name(&instance.id)
                + &instance.index.map(|it| format!(" (#{it})")).unwrap_or_default(),
            instance.host.clone(),
            if instance.ports.is_empty() { String::new() } else { address(instance) },
            instance.state.to_string(),
            age(instance.seconds as u64),
            format!("{}{remark}", instance.version),
        ]);
        for container in &instance.containers {
            let name = format!("  {}", container.name);
            table.row(vec![
                name,
                String::new(),
                String::new(),
                condition(container),
                String::new(),
                String::new(),
            ]);
        }
    }
    table
}

/// The state in the words for instances.
fn condition(container: &ContainerStatus) -> String {
    match (container.state, container.healthy) {
        (TaskState::Running, Some(true)) => "healthy".to_owned(),
        (TaskState::Running, Some(false)) => "unhealthy".to_owned(),
        (state, _) => state.as_str().trim_start_matches("TASK_").to_lowercase(),
    }
}
