use super::confirm::{confirm_on_terminal, has_terminal};
use super::find_cluster::{announce_change_of, find_inventory};
use super::majority::NoProgress;
use super::report::service_client;
use super::run::{OperatorDirUse, RunSettings, finish, until_interrupted};
use super::session::Session;
use super::spec::Scope;
use super::volume::evacuate;
use crate::cli::{DrainArgs, DrainedAction, DrainedArgs, OutputFormat, UndrainArgs};
use crate::exit::Exit;
use crate::render::{self, count, printable, seconds};
use anyhow::{Context as _, bail, ensure};
use mesoform_api::Route as _;
use mesoform_api::drain::DrainEffect;
use mesoform_api::routes::{Drain, ListReservations, ShowDrain, Undrain};
use mesoform_cluster::report::ForeignTasks;
use mesoform_cluster::{DrainedApp, RunError, RunSummary, drain, preview_drain, undrain};
use mesoform_identity::Role;
use mesoform_mesos::{ReservationList, Resources};
use mesoform_settings::{SchedulerSettings, load};
use reqwest::{Client, Method, RequestBuilder};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

/// Timeout for the request to the local scheduler. It is longer than the 45 s that the scheduler
/// waits for a leader, and shorter than the minute after which the operator's command times out.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(50);
/// Together with [`REQUEST_TIMEOUT`], less than that minute.
const RESERVATIONS_TIMEOUT: Duration = Duration::from_secs(5);

/// `mesoform drain HOST -i INV`.
pub async fn run(mut args: DrainArgs) -> anyhow::Result<Exit> {
    find_inventory(&mut args.hosts.inventory)?;
    let observer = render::observer(args.output);
    let scope = crate::commands::joined_agents::scope(&args.hosts, &*observer).await?;
    if args.check {
        drop(observer);
        return print_preview(&args, &preview(&args, scope).await?);
    }
    announce_change_of(&scope.spec);
    if !args.yes && has_terminal() {
        confirm_outages(&args, scope.without_limit()).await?;
    } else if !args.yes && !args.move_volumes && has_safeguards(&args, &scope).await? {
        refuse_lasting_outages(&preview(&args, scope.without_limit()).await?)?;
    }
    if args.move_volumes {
        let names = args
            .names
            .iter()
            .map(|name| scope.spec.host(name).map_or(name, |host| &host.hostname).clone());
        evacuate(&Session::new(&args.hosts.api(args.output)).await?, &Vec::from_iter(names))
            .await?;
    }

    let settings = RunSettings::new(OperatorDirUse::MayBeMissing).with_timeout(args.timeout);
    let mut run = scope.run(&args.hosts, observer.clone(), settings)?;
    let drained = until_interrupted(&mut run, async |run| drain(run, &args.names).await).await?;
    // Ends the live progress.
    drop(run);
    drop(observer);
    let (summary, remaining) = drained;
    let (names, duration) = (args.names.join(", "), seconds(summary.millis()));
    let mut text = format!(
        "no instances run on {names} now ({duration}); `mesoform undrain {}` allows them again\n",
        args.names.join(" ")
    );
    for (host, tasks) in &remaining {
        let number = tasks.iter().map(|tasks| tasks.tasks).sum();
        text += &format!(
            "{host}: {} of other frameworks still run there ({}); stop them with their frameworks\n",
            count(number, "task"),
            by_framework(tasks)
        );
    }
    let mut object = summary_event("drained", &args.names, &summary);
    object["remaining"] = json!(remaining);
    finish(args.output, &summary, &object, &text)
}

async fn preview(args: &DrainArgs, scope: Scope) -> anyhow::Result<Vec<DrainedApp>> {
    let settings = RunSettings::new(OperatorDirUse::MayBeMissing);
    let mut run = scope.run(&args.hosts, Arc::new(NoProgress), settings)?;
    let mut apps =
        until_interrupted(&mut run, async |run| preview_drain(run, &args.names).await).await?;
    let moved = apps.iter_mut().filter(|app| args.move_volumes && app.effect == DrainEffect::Waits);
    moved.for_each(|app| app.effect = DrainEffect::Restarts);
    Ok(apps)
}

/// An inventory without the variable leaves the stored setting as it is.
async fn has_safeguards(args: &DrainArgs, scope: &Scope) -> anyhow::Result<bool> {
    match scope.spec.options.safeguards {
        Some(is_on) => Ok(is_on),
        None => Session::new(&args.hosts.api(args.output)).await?.has_safeguards().await,
    }
}

fn print_preview(args: &DrainArgs, apps: &[DrainedApp]) -> anyhow::Result<Exit> {
    if args.output.output == OutputFormat::Json {
        render::json_line(&json!({ "event": "summary", "check": true, "apps": apps }));
    } else {
        let lines: String = apps.iter().map(|app| describe(app) + "\n").collect();
        let instances = count(apps.iter().map(|app| app.instances).sum(), "instance");
        render::print_result(&format!(
            "{lines}{instances} would be drained; nothing was changed\n"
        ))?;
    }
    Ok(Exit::Success)
}

/// Asks before an app loses its last instance.
async fn confirm_outages(args: &DrainArgs, scope: Scope) -> anyhow::Result<()> {
    let lines = match preview(args, scope).await {
        Ok(apps) => apps.iter().filter(|app| app.goes_down).map(describe).collect(),
        Err(error) if matches!(error.downcast_ref(), Some(RunError::Failed(_))) => {
            vec![format!("cannot tell whether an app would lose its last instance: {error}")]
        }
        Err(error) => return Err(error),
    };
    if !confirm_on_terminal(lines).await {
        bail!("not confirmed; nothing was changed");
    }
    Ok(())
}

/// Fails if an app would be down until `undrain`.
fn refuse_lasting_outages(apps: &[DrainedApp]) -> anyhow::Result<()> {
    let stopped = apps.iter().filter(|app| app.goes_down && app.effect == DrainEffect::Waits);
    let lines: String = stopped.map(|app| describe(app) + "\n").collect();
    ensure!(
        lines.is_empty(),
        "{lines}nothing was changed; add --move-volumes, or accept the outage with --yes"
    );
    Ok(())
}

fn describe(DrainedApp { host, app, instances, effect, goes_down, .. }: &DrainedApp) -> String {
    let effect = match effect {
        DrainEffect::Moves => "move to other hosts, if they have room",
        DrainEffect::Restarts => "stop, and then start on other hosts",
        DrainEffect::Waits => {
            "stop until `mesoform undrain`, since persistent volumes move only with --move-volumes"
        }
        _ => "stop",
    };
    let outage = if *goes_down { "; the app runs nowhere else" } else { "" };
    printable(&format!("{host}: {} of {app} would {effect}{outage}", count(*instances, "instance")))
}

/// Formats the task counts by framework: "jenkins: 2, chronos: 1".
pub fn by_framework(tasks: &[ForeignTasks]) -> String {
    let text = |tasks: &ForeignTasks| format!("{}: {}", printable(&tasks.name), tasks.tasks);
    tasks.iter().map(text).collect::<Vec<_>>().join(", ")
}

/// `mesoform undrain HOST -i INV`.
pub async fn run_undrain(mut args: UndrainArgs) -> anyhow::Result<Exit> {
    find_inventory(&mut args.hosts.inventory)?;
    let observer = render::observer(args.output);
    let scope = crate::commands::joined_agents::scope(&args.hosts, &*observer).await?;
    announce_change_of(&scope.spec);
    let settings = RunSettings::new(OperatorDirUse::MayBeMissing);
    let mut run = scope.run(&args.hosts, observer.clone(), settings)?;
    let summary = until_interrupted(&mut run, async |run| undrain(run, &args.names).await).await?;
    // Ends the live progress.
    drop(run);
    drop(observer);
    let text = format!("instances can run on {} again\n", args.names.join(", "));
    finish(args.output, &summary, &summary_event("undrained", &args.names, &summary), &text)
}

/// The JSON summary of a run. `key` is the name of the field that lists the hosts.
fn summary_event(key: &str, names: &[String], summary: &RunSummary) -> Value {
    json!({ "event": "summary", key: names, "millis": summary.millis() })
}

/// `mesoform drained`: sends the request to the scheduler of this host, which forwards it to the leader.
pub async fn run_drained(args: DrainedArgs) -> anyhow::Result<Exit> {
    let settings: SchedulerSettings = load(&args.config)?;
    let client = service_client(&settings.pki, Role::Scheduler)?;
    let host = [args.host.as_str()];
    let (method, target) = match args.action {
        DrainedAction::Drain => (Method::PUT, Drain.at(&host).target),
        DrainedAction::Undrain => (Method::DELETE, Undrain.at(&host).target),
        DrainedAction::Show => (Method::GET, ShowDrain.at(&host).target),
        DrainedAction::Check => (Method::GET, ShowDrain.at(&host).with("dryRun", true).target),
    };
    let base = format!("https://{}", settings.http.advertise);
    let is_drain = method == Method::PUT;
    let mut body = send(client.request(method, format!("{base}{target}")), REQUEST_TIMEOUT).await?;
    if let Some(fields) = body.as_object_mut().filter(|_| is_drain)
        && let Some(reserved) = reservations(&client, &base, &args.host).await
    {
        fields.insert("reserved".to_owned(), json!(reserved));
    }
    render::json_line(&body);
    Ok(Exit::Success)
}

/// What the leading master knows of the reservations on `host`, which may be down.
async fn reservations(client: &Client, base: &str, host: &str) -> Option<Resources> {
    let request = client.get(format!("{base}{}", ListReservations::PATH));
    let body = send(request, RESERVATIONS_TIMEOUT).await.ok()?;
    let list: ReservationList = serde_json::from_value(body).ok()?;
    list.agents.into_iter().find(|agent| agent.hostname == host).map(|agent| agent.reserved)
}

/// Sends the request and returns the scheduler's JSON response.
async fn send(request: RequestBuilder, timeout: Duration) -> anyhow::Result<Value> {
    let response = request.timeout(timeout).send().await;
    let response = response.context("the scheduler of this host does not answer")?;
    let succeeded = response.status().is_success();
    let body = response.bytes().await.context("the answer of the scheduler is incomplete")?;
    let body: Value = serde_json::from_slice(&body).unwrap_or_else(|_| json!({}));
    if !succeeded {
        bail!("{}", body["message"].as_str().unwrap_or("the scheduler refused the request"));
    }
    Ok(body)
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_identity::{Authority, CertificateSpec};

    #[tokio::test]
    async fn request_to_hanging_scheduler_times_out() {
        let dir = tempfile::tempdir().unwrap();
        let authority = Authority::create("demo").unwrap();
        let pki =
            authority.issue(dir.path(), &CertificateSpec::new(Role::Scheduler, "h1")).unwrap();
        // This listener accepts connections, but never responds.
        let scheduler = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let client = service_client(&pki, Role::Scheduler).unwrap();
        let url = format!("https://{}/mesoform/drained/h1", scheduler.local_addr().unwrap());
        let error = send(client.get(url), Duration::from_millis(50)).await.unwrap_err();
        assert!(error.to_string().contains("does not answer"), "{error:#}");
    }
}
