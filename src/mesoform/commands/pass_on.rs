//! `mesoform pass-on`: serves this binary to other hosts while `up` keeps the connection open.
//! Those hosts know the hash of the binary.

use super::run_async;
use crate::cli::PassOnArgs;
use crate::exit::Exit;
use crate::render;
use anyhow::Context as _;
use axum::Router;
use axum::body::Bytes;
use axum::routing::get;
use mesoform_http::{HttpServer, Limits};
use mesoform_settings::{HttpSettings, Scheme};
use mesoform_transport::serving_message;
use nix::unistd::geteuid;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

/// The operator's `mesoform up` sends a heartbeat every five seconds.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(30);
/// The server stops after this time, even if `mesoform up` still sends heartbeats.
const MAX_DURATION: Duration = Duration::from_secs(3600);
/// `mesoform up` lets four hosts download from this server at the same time. The limit is higher,
/// since other clients may connect as well.
const MAX_CONNECTIONS: usize = 64;
/// User and group id of `nobody` on common systems.
const NOBODY_ID: u32 = 65534;

pub fn run(args: PassOnArgs) -> anyhow::Result<Exit> {
    let binary = std::env::current_exe().context("the path of this binary is unknown")?;
    let binary = std::fs::read(&binary).with_context(|| binary.display().to_string())?;
    let binary = Bytes::from(binary);
    // Drop privileges before other hosts can connect.
    drop_privileges().context("cannot drop root privileges")?;
    run_async(async move {
        let server = bind(&args.listen).await?;
        let path = format!("/{}", args.path);
        let router = Router::new().route(&path, get(async move || binary));
        render::print_result(&format!("{}\n", serving_message(server.local_addr().port())))?;
        tokio::select! {
            () = server.serve(router, CancellationToken::new()) => {}
            _ = timeout(MAX_DURATION, operator_disconnected()) => {}
        }
        Ok(Exit::Success)
    })
}

/// The server needs no privileges, since all users can read the binary.
fn drop_privileges() -> nix::Result<()> {
    if !geteuid().is_root() {
        return Ok(());
    }
    mesoform_platform::switch_user(NOBODY_ID, NOBODY_ID, &[])
}

/// Listens on the host's own address. If `listen` is a name, or the host does not have the address (because of NAT),
/// listens on all addresses.
async fn bind(listen: &str) -> anyhow::Result<HttpServer> {
    let all_addresses = IpAddr::from(Ipv4Addr::UNSPECIFIED);
    let address = listen.parse().unwrap_or(all_addresses);
    let limits =
        Limits { max_connections: MAX_CONNECTIONS, max_body_bytes: 0, ..Limits::default() };
    let no_identity = None;
    let server = match HttpServer::bind(&settings(address), no_identity).await {
        Err(_) if address != all_addresses => {
            HttpServer::bind(&settings(all_addresses), no_identity).await
        }
        result => result,
    };
    Ok(server?.with_limits(limits))
}

/// Plain HTTP, since the binary is not secret and the other hosts know its hash.
fn settings(address: IpAddr) -> HttpSettings {
    let listen = SocketAddr::new(address, 0);
    HttpSettings { listen, advertise: listen.to_string(), scheme: Scheme::Http, credentials: None }
}

/// Waits until `mesoform up` disconnects or stops sending heartbeats on standard input. Without the
/// timeout, a half-open connection would go unnoticed.
async fn operator_disconnected() {
    let (mut stdin, mut buffer) = (tokio::io::stdin(), [0; 64]);
    while matches!(timeout(HEARTBEAT_TIMEOUT, stdin.read(&mut buffer)).await, Ok(Ok(read)) if read > 0)
    {
    }
}
