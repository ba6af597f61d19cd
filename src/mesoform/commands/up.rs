use super::api::ApiClient;
use super::confirm::{Confirmation, confirm};
use super::risks::Consent;
use super::run::{OperatorDirUse, RunSettings, finish, until_interrupted};
use super::spec::{CreatedScope, CreationOptions, SpecBuilder, with_existing_machines};
use super::{exposure, first_steps, warnings};
use crate::cli::{OutputFormat, OutputOptions, UpArgs};
use crate::exit::Exit;
use crate::render::{self, Style, count, seconds};
use mesoform_api::Route as _;
use mesoform_api::risks::{OpenRisks, Risk, RiskKind};
use mesoform_api::routes::Release;
use mesoform_artifact::ExplicitBinaries;
use mesoform_cluster::{
    ClusterSpec, HostSpec, OperatorDir, RunObserver, RunSummary, Service, resolve, up,
};
use mesoform_settings::Expose;
use serde::Serialize;
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

/// `mesoform up -i INV`: creates or updates a cluster on the hosts of an inventory.
pub async fn run(args: UpArgs) -> anyhow::Result<Exit> {
    let binaries = args.binary.load().await?;
    run_with(args, binaries).await
}

/// Same as [`run`], with these binaries instead of those that `args` names.
pub async fn run_with(args: UpArgs, binaries: ExplicitBinaries) -> anyhow::Result<Exit> {
    let mut observer = render::observer(args.output);
    let builder = SpecBuilder::load(&args.hosts.inventory, &args.hosts.extra_vars, &*observer)?;
    let builder = super::joined_agents::add(builder.find_machines().await?, &args.hosts).await?;
    if let Some(open) = risk_of_disabling_safeguards(&args, &builder).await {
        // Ends the live progress before the question.
        drop(observer);
        let consent = Consent::new(&args.risks, args.yes);
        match args.check {
            true => _ = consent.preview(open, args.output),
            false => consent.decide(open, args.output).await?,
        }
        observer = render::observer(args.output);
    }
    if let Some(spec) = resolve(&builder.inventory).ok().filter(|_| !args.check) {
        // Machines are created before the run begins, which would name the cluster.
        if builder.machines.is_some() {
            super::find_cluster::announce_change_of(&spec);
        }
        if !args.diff && !OperatorDir::exists(&spec.state_dir) {
            drop(observer);
            observer = render::brief_observer(args.output);
        }
    }
    let fleet = builder.machines.as_ref().map(|machines| Arc::clone(&machines.fleet));
    match (set_up(args, binaries, builder, observer).await, fleet) {
        (Err(error), Some(fleet)) => Err(with_existing_machines(error, &fleet).await),
        (result, _) => result,
    }
}

/// Whether the inventory says `no`, and the cluster `yes`. `up` also repairs clusters that do not answer.
async fn risk_of_disabling_safeguards(args: &UpArgs, builder: &SpecBuilder) -> Option<OpenRisks> {
    let spec = resolve(&builder.inventory).ok()?;
    if spec.options.safeguards != Some(false) || !OperatorDir::exists(&spec.state_dir) {
        return None;
    }
    let ask = async {
        let client = ApiClient::new(&args.hosts.api(args.output)).await?;
        client.dry_run(Release.call().body(&Default::default())).await
    };
    let safeguards =
        tokio::time::timeout(Duration::from_secs(10), ask).await.ok()?.ok()?.safeguards;
    let risk = Risk::new(
        RiskKind::DisableSafeguards,
        "mesoform_safeguards=no would let all users and pipelines take risks with only a warning",
        "Remove the variable and give single commands --allow",
    );
    safeguards.then(|| OpenRisks { risks: vec![risk], safeguards })
}

/// Creates the missing machines, sets the hosts up, and prints the summary.
async fn set_up(
    args: UpArgs,
    binaries: ExplicitBinaries,
    builder: SpecBuilder,
    observer: Arc<dyn RunObserver>,
) -> anyhow::Result<Exit> {
    if let Some(machines) =
        builder.machines.as_ref().filter(|_| args.replace_failed && !args.delete_volumes)
    {
        let failed = machines.fleet.failed(&machines.found).await;
        if !failed.is_empty() {
            super::volume_guard::check(&builder, &args.hosts, args.output, &failed).await?;
        }
    }
    let creation = CreationOptions { check: args.check, replace_failed: args.replace_failed };
    let CreatedScope { cluster, scope, to_create } =
        builder.create_machines(&args.hosts, creation, &binaries, &*observer).await?;
    let Some(scope) = scope else {
        // Ends the live progress.
        drop(observer);
        return print_machines_to_create(args.output, &cluster, to_create);
    };
    let spec = scope.spec.clone();
    let dir_use = if args.check { OperatorDirUse::MayBeMissing } else { OperatorDirUse::Create };
    let settings = RunSettings {
        check: args.check,
        diff: args.diff,
        ..RunSettings::new(dir_use).with_timeout(args.timeout)
    };
    let run = scope.run(&args.hosts, observer.clone(), settings)?;
    let run = run
        .with_prune(args.prune)
        .with_staging(args.staging.to_staging())
        .with_volume_deletion(args.delete_volumes)
        .with_role_moves(args.yes);
    // With `--check`, the voters of machines that `up` would create cannot be counted.
    let lacks_machines = args.check && to_create > 0;
    let run = run.with_majority_loss(args.majority.allow_majority_loss || lacks_machines);
    let mut run = run.with_binaries(binaries.clone());
    run.ssh_wait = Duration::from_secs(args.wait_for_ssh.unwrap_or(0));
    let list_apps = Box::pin(exposure::report(&args, &spec, &*observer));
    let list_udp = Box::pin(exposure::report_encryption(&args, &*observer));
    let consent = Consent::new(&args.risks, args.yes);
    let risks = async |open: &OpenRisks| consent.accepts(open, args.check, args.output).await;
    let summary =
        until_interrupted(&mut run, async |run| up(run, list_apps, list_udp, &risks).await).await;
    let mut summary = match summary {
        Err(error) if !args.yes && !args.check && !run.role_moves.is_empty() => {
            let moves = std::mem::take(&mut run.role_moves);
            // Ends the live progress before the question.
            drop(run);
            drop(observer);
            return retry_with_moves(args, binaries, moves, error).await;
        }
        summary => summary?,
    };
    // Ends the live progress.
    drop(run);
    drop(observer);
    // Version 0.4 has written this key without hiding it. A pipeline may have a folder that it can only read.
    let backup_key = std::path::Path::new("backup.key");
    if !args.check && backup_key.is_file() {
        let _ = mesoform_files::hide_if_in_checkout(backup_key);
    }
    if let Some(warning) = warnings::of_secrets_in_git(&spec) {
        super::session::print_warning(args.output, &warning);
    }
    if let Some(health) = &mut summary.health {
        health.warnings.extend(super::lost_apps::check(&spec.state_dir, health));
    }
    let object = Summary::of(&spec, &summary, args.check, to_create);
    let style = Style::of_stdout(args.output.color);
    let mut text = if args.check {
        check_text(&summary, to_create)
    } else {
        success_text(&spec, &summary, style)
    };
    for warning in warnings::of(&spec) {
        text.push_str(&format!("{}\n", style.bad(warning)));
    }
    text.push_str(&warnings::of_health(&summary, style));
    if spec.options.safeguards.is_none()
        && summary.health.as_ref().is_some_and(|it| it.lacks_safeguards)
    {
        text.push_str(
            "mesoform_safeguards=yes refuses likely accidents, such as killing a migration\n",
        );
    }
    if !args.check {
        text.push_str(&format!("\n{}", first_steps::text(&args.hosts.for_messages())));
    }
    finish(args.output, &summary, &object, &text)
}

/// Runs `up` again if the operator accepts the `moves` of services to other hosts. Otherwise returns `error`.
async fn retry_with_moves(
    args: UpArgs,
    binaries: ExplicitBinaries,
    moves: Vec<String>,
    error: anyhow::Error,
) -> anyhow::Result<Exit> {
    let question = "Enter yes to move them".to_owned();
    if !confirm(Confirmation { lines: moves, question, answer: "yes".to_owned() }).await {
        return Err(error);
    }
    Box::pin(run_with(UpArgs { yes: true, ..args }, binaries)).await
}

/// Prints the result of `--check` if the machines of all selected hosts are missing or new, so that
/// no changes can be computed for them.
fn print_machines_to_create(
    output: OutputOptions,
    cluster: &str,
    machines: usize,
) -> anyhow::Result<Exit> {
    match output.output {
        OutputFormat::Json => render::json_line(&json!({
            "event": "summary", "cluster": cluster, "check": true, "changed": machines,
        })),
        OutputFormat::Text => render::print_result(&format!(
            "{}the cluster would be set up; nothing was changed\n",
            machines_text(machines)
        ))?,
    }
    Ok(Exit::Success)
}

/// The last object of `--output json`.
#[derive(Serialize)]
struct Summary<'a> {
    event: &'static str,
    cluster: &'a str,
    check: bool,
    changed: usize,
    hosts: usize,
    unreachable: &'a [String],
    millis: u64,
    endpoints: Endpoints,
    state_dir: String,
    health: &'a Option<mesoform_cluster::Health>,
    warnings: Vec<&'static str>,
}

#[derive(Serialize)]
struct Endpoints {
    quorum: Vec<String>,
    masters: Vec<String>,
    schedulers: Vec<String>,
    balancers: Vec<String>,
}

impl<'a> Summary<'a> {
    fn of(spec: &'a ClusterSpec, summary: &'a RunSummary, check: bool, to_create: usize) -> Self {
        Self {
            event: "summary",
            cluster: &spec.name,
            check,
            changed: summary.changed + to_create,
            hosts: summary.hosts,
            unreachable: &summary.unreachable,
            millis: summary.millis(),
            endpoints: Endpoints::of(spec, HostSpec::at),
            state_dir: spec.state_dir.display().to_string(),
            health: &summary.health,
            warnings: warnings::of(spec),
        }
    }
}

impl Endpoints {
    fn of(spec: &ClusterSpec, endpoint: fn(&HostSpec, u16) -> String) -> Self {
        let scheme = spec.options.scheme.as_str();
        let ports = spec.options.ports;
        let urls = |service, scheme: &str, port| {
            spec.hosts_with(service).map(|h| format!("{scheme}://{}", endpoint(h, port))).collect()
        };
        Self {
            quorum: match &spec.etcd {
                Some(etcd) => etcd.urls(),
                None => urls(Service::Quorum, "https", ports.quorum_client),
            },
            masters: urls(Service::Master, scheme, ports.master),
            schedulers: urls(Service::Scheduler, scheme, ports.scheduler),
            balancers: urls(Service::Balancer, "http", spec.options.balancer.http_port),
        }
    }
}

/// The start of a sentence about the machines to create, or an empty string if no machine is
/// missing.
fn machines_text(machines: usize) -> String {
    match machines {
        0 => String::new(),
        machines => format!("{} would be created, and ", count(machines, "machine")),
    }
}

fn check_text(summary: &RunSummary, to_create: usize) -> String {
    format!(
        "{}{} would be made on {}; nothing was changed\n",
        machines_text(to_create),
        count(summary.changed, "change"),
        count(summary.hosts, "host")
    )
}

fn success_text(spec: &ClusterSpec, summary: &RunSummary, style: Style) -> String {
    let endpoints = Endpoints::of(spec, HostSpec::outer_endpoint);
    format!(
        "{}: {} on {} in {}\n  apps (Marathon)   {}\n  masters (Mesos)   {}\n  quorum (etcd v3)  \
         {}\n{}  CA and password   {}\n{}",
        style.good(&format!("the cluster {:?} is running", spec.name)),
        count(summary.changed, "change"),
        count(summary.hosts, "host"),
        seconds(summary.millis()),
        endpoints.schedulers.join("  "),
        endpoints.masters.join("  "),
        endpoints.quorum.join("  "),
        balancer_line(spec, &endpoints),
        spec.state_dir.display(),
        public_apps_line(spec, summary)
    )
}

fn balancer_line(spec: &ClusterSpec, endpoints: &Endpoints) -> String {
    if endpoints.balancers.is_empty() {
        return String::new();
    }
    let domain = spec.options.balancer.domain.as_ref();
    let names = domain.map(|domain| format!("  (for *.{domain})")).unwrap_or_default();
    format!("  load balancers    {}{names}\n", endpoints.balancers.join("  "))
}

fn public_apps_line(spec: &ClusterSpec, summary: &RunSummary) -> String {
    let apps = summary.health.as_ref().and_then(|health| health.public_apps.as_deref());
    let text = match (apps.map(render::one_line), spec.options.privacy.expose) {
        (Some(apps), Some(Expose::Labelled)) => apps,
        (None, Some(Expose::Labelled)) => "only apps whose labels ask for it".to_owned(),
        (apps, _) => format!(
            "{}the URL{} of each new app; mesoform_expose=labelled makes apps private",
            apps.map(|apps| apps + ", and ").unwrap_or_default(),
            if spec.options.privacy.guards_host_ports { "" } else { " and the host ports" }
        ),
    };
    format!("  open to everyone  {text}\n")
}
