//! `mesoform report`: queries the services of this host for their state, with their certificates, and
//! prints it as JSON for the operator.

mod connections;
mod crashes;
mod etcd;
mod follower;
mod http;
mod journal;
mod quorum;
mod systemd;

pub use crashes::CrashHistory;
pub use http::service_client;

use crate::cli::{FormatScope, ReportArgs};
use crate::exit::Exit;
use crate::{formats, render, version};
use jiff::Timestamp;
use mesoform_cluster::report::{CertificateView, HostReport, RenewalView, ServiceReport, View};
use mesoform_cluster::{Service, has_quorum_data};
use mesoform_coordination::describe_status;
use mesoform_identity::Role;
use mesoform_plan::inputs_file;
use mesoform_settings::{
    AgentSettings, CertificatesSettings, MasterSettings, QuorumSettings, load,
};
use nix::sys::statvfs::statvfs;
use std::collections::BTreeMap;
use std::error::Error as _;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::time::Duration;
use systemd::UnitState;

/// Timeout for querying a service, and for querying systemd.
const SERVICE_TIMEOUT: Duration = Duration::from_secs(2);
/// An agent's disk with fewer free bytes than this counts as full.
const MIN_FREE_BYTES: u64 = 16 * 1024 * 1024;

/// How much a report checks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Depth {
    /// The state of the services, which `up` and `restart` poll.
    Readiness,
    /// Also the slower checks for `status`.
    Diagnosis,
}

pub async fn run(args: ReportArgs) -> anyhow::Result<Exit> {
    if let Some(binary) = &args.formats_of {
        render::print_result(&mesoform_artifact::SupportedFormats::of_binary(binary)?.to_string())?;
        return Ok(Exit::Success);
    }
    if let Some(scope) = args.formats {
        render::json_line(&formats::report(&args.etc, scope == FormatScope::All).await);
        return Ok(Exit::Success);
    }
    let installed = installed(&args.etc);
    let states = tokio::time::timeout(SERVICE_TIMEOUT, systemd::states(&installed)).await;
    let depth = if args.diagnose { Depth::Diagnosis } else { Depth::Readiness };
    let report = report(&args.etc, states.unwrap_or_default(), depth).await;
    render::json_line(&HostReport { unoptimised: !version::IS_OPTIMISED, ..report }.for_sending());
    Ok(Exit::Success)
}

/// Queries services that systemd does not manage. Reads their settings from the folder `etc`.
pub async fn without_systemd(etc: &Path, depth: Depth) -> HostReport {
    report(etc, BTreeMap::new(), depth).await
}

/// The services of this host, which are those with a settings file.
fn installed(etc: &Path) -> Vec<Service> {
    let has_settings = |service: &Service| etc.join(format!("{service}.yml")).exists();
    Service::ALL.into_iter().filter(has_settings).collect()
}

async fn report(etc: &Path, mut states: BTreeMap<Service, UnitState>, depth: Depth) -> HostReport {
    let installed = installed(etc);
    let views =
        futures::future::join_all(installed.iter().map(|service| view(etc, *service, depth)));
    let crash_loops =
        futures::future::join_all(installed.iter().map(|service| async {
            journal::crash_loop(*service, states.get(service)?, etc).await
        }));
    let failed_connections = async {
        if depth == Depth::Diagnosis { connections::failed(etc).await } else { Vec::new() }
    };
    let (views, etcd, crash_loops, failed_connections) =
        tokio::join!(views, etcd::query(etc), crash_loops, failed_connections);
    let voter = states.get(&Service::Quorum);
    let voter_lost = voter.is_some_and(|voter| voter_lost(&etc.join("quorum.yml"), voter));
    let services = installed.iter().zip(views).zip(crash_loops);
    let services = services.map(|((service, view), crash_loop)| {
        let state = states.remove(service).unwrap_or_default();
        let outdated = is_outdated(&etc.join(format!("{service}.yml")), &state);
        let timed_out = matches!(&view, Err(error) if error.is::<TimedOut>());
        let unreadable = matches!(&view, Err(error) if !is_connection_error(error));
        let full_disk = match service {
            Service::Agent => full_disk(&etc.join("agent.yml")),
            _ => None,
        };
        let (view, error, detail) = match view {
            Ok(view) => (Some(view), None, None),
            Err(error) => {
                (None, Some(describe_error(&error, state.started_at)), Some(all_causes(&error)))
            }
        };
        let UnitState { active, status, .. } = state;
        let service_report = ServiceReport {
            active,
            status,
            view,
            error,
            detail,
            timed_out,
            unreadable,
            full_disk,
            outdated,
            crash_loop,
        };
        (*service, service_report)
    });
    HostReport {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        arch: std::env::consts::ARCH.to_owned(),
        services: services.collect(),
        more_services: BTreeMap::new(),
        certificates: certificates(&etc.join("pki"), &installed),
        etcd,
        renewal: renewal(&etc.join("certificates.yml")),
        old_data_dirs: replaced_data(&etc.join("quorum.yml")),
        voter_lost,
        unoptimised: false,
        missing_address: missing_address(etc),
        failed_connections,
    }
}

/// Why the state of a service is unknown, in plain words. For connection errors, this omits the
/// library messages, and adds when the service was started.
fn describe_error(error: &anyhow::Error, started_at: Option<Timestamp>) -> String {
    let status = error.chain().find_map(|cause| cause.downcast_ref::<tonic::Status>());
    if !is_connection_error(error) {
        return status.map_or_else(|| all_causes(error), describe_status);
    }
    let io = error.chain().find_map(|cause| cause.downcast_ref::<io::Error>());
    let message = match (io.map(io::Error::kind), status) {
        (Some(ErrorKind::ConnectionRefused), _) => "nothing listens on its port".to_owned(),
        (Some(ErrorKind::TimedOut), _) => "its port does not answer".to_owned(),
        (None, Some(status)) if !status.message().is_empty() => status.message().to_owned(),
        _ => error.root_cause().to_string(),
    };
    match started_at {
        Some(started_at) => {
            format!("{message}; it was started at {}", started_at.strftime("%Y-%m-%d %H:%M:%S UTC"))
        }
        None => message,
    }
}

/// Whether the connection has failed, or the request timed out. Other errors mean that the response
/// was unusable, or that the service's settings or certificates could not be loaded.
fn is_connection_error(error: &anyhow::Error) -> bool {
    error.chain().any(|cause| {
        // An HTTP error status means that the service responded. A gRPC status without a source
        // error means the same.
        let http_error = cause.downcast_ref::<reqwest::Error>();
        let status = cause.downcast_ref::<tonic::Status>();
        http_error.is_some_and(|error| !error.is_status())
            || status.is_some_and(|status| status.source().is_some())
            || cause.is::<TimedOut>()
            || cause.is::<follower::NotListening>()
    })
}

/// The error with its causes. Some errors already end with the text of their cause, which is not repeated.
fn all_causes(error: &anyhow::Error) -> String {
    error.chain().fold(String::new(), |text, cause| match cause.to_string() {
        cause if text.is_empty() => cause,
        cause if text.ends_with(&cause) => text,
        cause => format!("{text}: {cause}"),
    })
}

/// A service has not answered in time.
#[derive(Debug, thiserror::Error)]
#[error("no answer within {} s", SERVICE_TIMEOUT.as_secs())]
struct TimedOut;

/// Whether the settings file was changed after the service started.
fn is_outdated(config: &Path, state: &UnitState) -> bool {
    let modified_at = || Timestamp::try_from(std::fs::metadata(config).ok()?.modified().ok()?).ok();
    // The start time has a resolution of one second.
    let is_newer = |started_at: Timestamp| {
        modified_at().is_some_and(|modified_at| modified_at.as_second() > started_at.as_second())
    };
    state.started_at.is_some_and(is_newer)
}

/// Certificates of the services, of a master's own CA, and of the root CA.
fn certificates(pki: &Path, installed: &[Service]) -> Vec<CertificateView> {
    if installed.is_empty() {
        return Vec::new();
    }
    let services = installed.iter().map(|service| CertificateView::of_role(pki, service.role()));
    let issuer = Some(CertificateView::of_role(pki, Role::Issuer));
    let issuer = issuer.filter(|certificate| certificate.path.exists());
    services.chain(issuer).chain([CertificateView::of_ca(pki)]).collect()
}

fn missing_address(etc: &Path) -> Option<IpAddr> {
    let http = load::<MasterSettings>(&etc.join("master.yml")).map(|it| it.http);
    let http =
        http.or_else(|_| load::<AgentSettings>(&etc.join("agent.yml")).map(|it| it.http)).ok()?;
    let address = http.advertise.parse::<SocketAddr>().ok()?.ip();
    UdpSocket::bind((address, 0))
        .is_err_and(|it| it.kind() == ErrorKind::AddrNotAvailable)
        .then_some(address)
}

/// The folder with the agent's data, if its disk is full.
fn full_disk(config: &Path) -> Option<PathBuf> {
    let work_dir = load::<AgentSettings>(config).ok()?.work_dir;
    let disk = statvfs(&work_dir).ok()?;
    let free = (disk.blocks_available() as u64).saturating_mul(disk.fragment_size() as u64);
    // Some file systems do not report their size.
    (disk.blocks() > 0 && free < MIN_FREE_BYTES).then_some(work_dir)
}

/// Name prefix of the folders to which a voter moved its old data when a new quorum (key-value
/// store) was started.
const REPLACED_PREFIX: &str = ".replaced-";

/// The folders with old voter data that was moved aside.
fn replaced_data(config: &Path) -> Vec<PathBuf> {
    let Ok(settings) = load::<QuorumSettings>(config) else { return Vec::new() };
    let Ok(entries) = std::fs::read_dir(&settings.data_dir) else { return Vec::new() };
    let is_replaced = |path: &PathBuf| {
        path.file_name()
            .and_then(|name| name.to_str())
            .is_some_and(|name| name.starts_with(REPLACED_PREFIX))
    };
    let mut folders: Vec<PathBuf> =
        entries.filter_map(|entry| Some(entry.ok()?.path())).filter(is_replaced).collect();
    folders.sort();
    folders
}

/// Whether the voter (this host's server of the key-value store) is stopped and has lost its data.
/// The voter must have had data if `up` ever started its unit, which `up` records in a file.
fn voter_lost(config: &Path, state: &UnitState) -> bool {
    let runs = matches!(state.active.as_str(), "active" | "activating" | "reloading");
    let was_started = || inputs_file(&Service::Quorum.unit()).exists();
    let Ok(settings) = load::<QuorumSettings>(config) else { return false };
    !runs && was_started() && !has_quorum_data(&settings.data_dir)
}

/// The result of the last renewal of certificates, if the host renews them itself.
fn renewal(config: &Path) -> Option<RenewalView> {
    let settings: CertificatesSettings = load(config).ok()?;
    RenewalView::read(&settings.outcome)
}

/// Queries a service for its state.
async fn view(etc: &Path, service: Service, depth: Depth) -> anyhow::Result<View> {
    let config = etc.join(format!("{service}.yml"));
    let query_view = async {
        Ok(match service {
            Service::Quorum => View::Quorum(quorum::query(&config).await?),
            Service::Master => View::Master(http::master(&config).await?),
            Service::Scheduler => View::Scheduler(http::scheduler(&config).await?),
            Service::Agent => View::Agent(http::agent(&config, depth).await?),
            Service::Overlay => View::Overlay,
            Service::Dns => View::Follower(follower::dns(&config).await?),
            Service::Balancer => View::Follower(follower::balancer(&config).await?),
        })
    };
    tokio::time::timeout(SERVICE_TIMEOUT, query_view).await.unwrap_or_else(|_| Err(TimedOut.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn service_with_newer_settings_is_outdated() {
        let dir = tempfile::tempdir().unwrap();
        let config = dir.path().join("master.yml");
        let outdated = |started_at: Option<Timestamp>| {
            is_outdated(&config, &UnitState { started_at, ..UnitState::default() })
        };
        assert!(!outdated(Some(Timestamp::UNIX_EPOCH)), "there is no settings file");
        std::fs::write(&config, "").unwrap();
        assert!(outdated(Some(Timestamp::UNIX_EPOCH)));
        assert!(!outdated(Some(Timestamp::now())), "the times are in the same second");
        assert!(!outdated(None), "the service does not run");
    }

    /// tonic's own message about a refused connection contains names of Rust types.
    #[test]
    fn connection_errors_are_readable() {
        let refused = io::Error::from(ErrorKind::ConnectionRefused);
        let status = tonic::Status::from_error(Box::new(refused));
        let error = anyhow::Error::from(status);
        assert!(is_connection_error(&error));
        assert_eq!(describe_error(&error, None), "nothing listens on its port");
        let started_at = "2026-12-19T12:00:00Z".parse().unwrap();
        let expected = "no answer within 2 s; it was started at 2026-12-19 12:00:00 UTC";
        assert_eq!(describe_error(&TimedOut.into(), Some(started_at)), expected);
        let settings = anyhow::anyhow!("no such file").context("/etc/mesoform/quorum.yml");
        assert_eq!(
            describe_error(&settings, Some(started_at)),
            "/etc/mesoform/quorum.yml: no such file"
        );
    }

    #[tokio::test]
    async fn unusable_responses_are_not_connection_errors() {
        let started_at = "2026-12-19T12:00:00Z".parse().unwrap();
        for (status, body, expected) in [
            (200_u16, "<html>", "the response is invalid: expected value at line 1 column 1"),
            (503, "{}", "HTTP status server error (503 Service Unavailable) for url "),
        ] {
            let response = axum::http::Response::builder().status(status).body(body).unwrap();
            let error = http::parse::<serde_json::Value>(response.into()).await.unwrap_err();
            assert!(!is_connection_error(&error), "{error:#}");
            let cause = describe_error(&error, Some(started_at));
            assert!(cause.starts_with(expected) && !cause.contains("started at"), "{cause}");
        }
        let refusal = tonic::Status::unauthenticated("not a certificate of this cluster");
        let refusal = anyhow::Error::from(refusal);
        assert!(!is_connection_error(&refusal));
        assert_eq!(describe_error(&refusal, Some(started_at)), "not a certificate of this cluster");
    }
}
