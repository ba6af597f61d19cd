//! `mesoform up` without an inventory: runs a cluster on this machine in the foreground.

mod control;
mod restart;
mod service_output;
mod supervisor_report;
mod welcome;

pub use control::supervisor_report;
pub use restart::restart;

use super::report;
use crate::cli::{OutputFormat, OutputOptions, UpArgs};
use crate::commands::ctrl_c::ctrl_c;
use crate::exit::{CommandError, Exit};
use crate::formats;
use crate::render::{self, Style};
use anyhow::{Context as _, anyhow, bail};
use mesoform_apply::apply_local;
use mesoform_cluster::{
    Health, LocalCluster, LocalService, OperatorDir, Reports, Secrets, sign_request,
};
use mesoform_inventory::ExtraVars;
use mesoform_supervise::{Handle, SuperviseError, Supervisor, SupervisorLock, Unit};
use std::io::Write as _;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;

/// Interval at which the health of the services is checked.
const HEALTH_CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// Interval at which the expiry of certificates is checked.
const CERTIFICATE_CHECK_INTERVAL: Duration = Duration::from_secs(6 * 3600);

/// Timeout for stopping the services after Ctrl-C.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

pub async fn run(args: UpArgs) -> anyhow::Result<Exit> {
    let needs_inventory = args.check || args.diff || args.hosts.limit.is_some();
    if needs_inventory || !args.binary.binaries.is_empty() {
        let message = "--check, --diff, --limit and --binary need an inventory; name one with -i";
        bail!(CommandError::Usage(message.to_owned()));
    }
    if args.staging.to_staging().is_requested() {
        bail!(CommandError::Usage(
            "--serial and --max-fail need an inventory; name one with -i".into()
        ));
    }
    if !mesoform_platform::IS_LINUX {
        bail!(
            "a cluster on this machine needs Linux; `mesoform vagrant` starts one on virtual \
             machines, and `mesoform up -i hosts.ini` on hosts"
        );
    }
    let started_at = Instant::now();
    let data_dir = data_dir(args.data_dir.as_deref())?;
    let extra = ExtraVars::parse(&args.hosts.extra_vars)?;
    let cluster = LocalCluster::new(&data_dir, &extra)?;
    create_private_dir(&data_dir)?;
    let lock = SupervisorLock::take(&data_dir)?;
    check_ports(&cluster)?;
    formats::check_local_cluster(&cluster.paths.etc)?;
    apply_plan(&cluster)?;
    let executable = std::env::current_exe().context("the path of this program is unknown")?;
    let units = cluster.services(&executable).into_iter().map(unit).collect();
    supervise(&cluster, lock, units, &args, started_at).await
}

/// The data folder of this machine's cluster: `--data-dir` or the default.
///
/// # Errors
/// There is no home folder.
pub fn data_dir(option: Option<&Path>) -> anyhow::Result<PathBuf> {
    match option {
        Some(dir) => Ok(std::path::absolute(dir)?),
        None => default_data_dir(),
    }
}

/// Whether `mesoform up` is running, even if no service answers yet.
pub fn is_running(data_dir: &Path) -> bool {
    let Ok(lock) = data_dir.join("supervisor.pid").canonicalize() else { return false };
    let pid = std::fs::read_to_string(&lock).unwrap_or_default();
    // Trying the lock could make a starting `up` fail.
    let open_files = std::fs::read_dir(format!("/proc/{}/fd", pid.trim()));
    open_files
        .into_iter()
        .flatten()
        .flatten()
        .any(|file| file.path().read_link().is_ok_and(|it| it == lock))
}

fn default_data_dir() -> anyhow::Result<PathBuf> {
    let state = std::env::var_os("XDG_STATE_HOME").filter(|dir| !dir.is_empty()).map(PathBuf::from);
    let state = state.or_else(|| std::env::home_dir().map(|home| home.join(".local/state")));
    let state = state.context("there is no home folder for the cluster's data; use --data-dir")?;
    Ok(state.join("mesoform/local"))
}

/// Writes the cluster's settings and certificates (its plan) to the data folder. This also renews
/// certificates that expire soon.
fn apply_plan(cluster: &LocalCluster) -> anyhow::Result<()> {
    let operator_dir = OperatorDir::open_or_create(&cluster.spec.state_dir, &cluster.spec.name)?;
    let plan = cluster.plan(&operator_dir)?;
    let steps = plan.steps.clone();
    let secrets = Secrets::of_cluster(&cluster.spec, &operator_dir, None).of_steps(&steps)?;
    apply_local(&plan, &secrets, |request| sign_request(&operator_dir.authority, &steps, request))?;
    Ok(())
}

/// Renews certificates while the cluster runs, since its CA is on this machine.
async fn renew_certificates(cluster: &LocalCluster) -> std::convert::Infallible {
    loop {
        tokio::time::sleep(CERTIFICATE_CHECK_INTERVAL).await;
        let cluster = cluster.clone();
        match tokio::task::spawn_blocking(move || apply_plan(&cluster)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => report_renewal_error(&error),
            Err(error) => report_renewal_error(&error.into()),
        }
    }
}

/// Prints the error. Ignores write errors, so that a closed terminal does not stop the cluster.
fn report_renewal_error(error: &anyhow::Error) {
    let _ = writeln!(std::io::stderr().lock(), "certificates cannot be renewed: {error:#}");
}

/// Creates a folder that only the current user can access, since it will contain private keys.
fn create_private_dir(dir: &Path) -> anyhow::Result<()> {
    use std::os::unix::fs::DirBuilderExt;
    std::fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(dir)
        .with_context(|| format!("cannot create {}", dir.display()))
}

/// Reports all ports that are in use, before any service starts.
fn check_ports(cluster: &LocalCluster) -> anyhow::Result<()> {
    let errors: Vec<String> = cluster
        .ports()
        .filter(|(port, _, _)| TcpListener::bind(("127.0.0.1", *port)).is_err())
        .map(|(port, service, variable)| {
            format!(
                "port {port} of the {service} is in use; stop the other process, or use \
                another port: -e mesoform_{variable}=PORT"
            )
        })
        .collect();
    if errors.is_empty() { Ok(()) } else { bail!("{}", errors.join("\n")) }
}

fn unit(unit: LocalService) -> Unit {
    Unit { needs: unit.needs, ..Unit::new(unit.name, unit.command, unit.log) }
}

/// Prints the addresses of the cluster and an example of a request.
async fn print_addresses(
    cluster: &LocalCluster,
    output: OutputOptions,
    startup_time: Duration,
) -> std::io::Result<()> {
    let millis = u64::try_from(startup_time.as_millis()).unwrap_or(u64::MAX);
    let warnings = welcome::warnings(&health(cluster).await, nix::unistd::geteuid().is_root());
    match output.output {
        OutputFormat::Json => render::json_line(&welcome::object(cluster, millis, &warnings)),
        OutputFormat::Text => {
            let style = Style::of_stdout(output.color);
            render::print_result(&welcome::text(cluster, millis, &warnings, style))?;
        }
    }
    Ok(())
}

/// Waits until all services are ready and the scheduler accepts apps.
async fn wait_until_ready(cluster: &LocalCluster, handle: &Handle) -> Result<(), SuperviseError> {
    handle.wait_until_ready().await?;
    wait_until_healthy(cluster).await;
    Ok(())
}

async fn wait_until_healthy(cluster: &LocalCluster) {
    // No service reports when the scheduler accepts apps, so poll.
    while !health(cluster).await.is_healthy() {
        tokio::time::sleep(HEALTH_CHECK_INTERVAL).await;
    }
}

async fn health(cluster: &LocalCluster) -> Health {
    let host = cluster.spec.hosts.first().map(|host| host.name.clone()).unwrap_or_default();
    let report = report::without_systemd(&cluster.paths.etc, report::Depth::Readiness).await;
    Health::of(&cluster.spec, &Reports::from([(host, Ok(report))]))
}

fn interrupted(cause: &str) -> anyhow::Error {
    let message = format!("{cause} before the cluster was ready; the next `mesoform up` continues");
    CommandError::Interrupted(message).into()
}

/// Runs the services until Ctrl-C or SIGTERM.
async fn supervise(
    cluster: &LocalCluster,
    lock: SupervisorLock,
    units: Vec<Unit>,
    args: &UpArgs,
    started_at: Instant,
) -> anyhow::Result<Exit> {
    let requests = control::listen(lock.directory())?;
    let (sender, events) = mpsc::channel(256);
    let handle = Supervisor::start(lock, units, sender)?;
    let printer = tokio::spawn(service_output::print(events, args.output));
    let mut terminate = signal(SignalKind::terminate())?;
    // One wait for both phases, since the services must stop in order after any Ctrl-C.
    let mut interrupt = std::pin::pin!(ctrl_c());
    let limit = Duration::from_secs(args.timeout);
    let failure = tokio::select! {
        ready = tokio::time::timeout(limit, wait_until_ready(cluster, &handle)) => match ready {
            Ok(Ok(())) => None,
            Ok(Err(error)) => Some(anyhow::Error::from(error)),
            Err(_) => Some(anyhow!("the services were not ready within {} s; see their logs in {}", args.timeout, cluster.paths.var.join("log").display())),
        },
        _ = &mut interrupt => Some(interrupted("interrupted")),
        _ = terminate.recv() => Some(interrupted("stopped")),
    };
    if failure.is_none() {
        print_addresses(cluster, args.output, started_at.elapsed()).await?;
        tokio::select! {
            _ = &mut interrupt => {}
            _ = terminate.recv() => {}
            () = control::serve(&requests, &handle) => {}
            never = renew_certificates(cluster) => match never {},
        }
    }
    drop(requests);
    handle.stop(STOP_TIMEOUT).await?;
    drop(handle);
    let _ = printer.await;
    failure.map_or(Ok(Exit::Success), Err)
}
