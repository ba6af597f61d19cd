//! `mesoform ui`: a proxy on loopback that adds the operator's credentials to the browser's requests.
//!
//! Whoever can use the proxy controls the cluster, so a request must pass three checks:
//!
//! | check | file | keeps out |
//! |---|---|---|
//! | the connection's socket belongs to this user | `peer.rs` | other users |
//! | `Host`, `Origin` and `Sec-Fetch-Site` name the proxy | `guard.rs` | other web pages, also with DNS rebinding |
//! | the path begins with a secret | `proxy.rs` | this user's servers and sandboxed programs |
//!
//! The secret is no cookie, since browsers send cookies to all ports of a host. `links.rs` gives the
//! ports of instances origins of their own.

mod browser;
mod guard;
mod links;
mod peer;
mod proxy;
mod server;

use super::api::ApiClient;
use crate::cli::{OutputFormat, UiArgs};
use crate::commands::ctrl_c::ctrl_c;
use crate::exit::Exit;
use crate::render::{self, one_line};
use mesoform_api::Route as _;
use mesoform_api::routes::ShowSession;
use proxy::Proxy;
use serde_json::json;
use server::Server;
use std::io::Write as _;

pub async fn run(args: UiArgs) -> anyhow::Result<Exit> {
    let client = ApiClient::new(&args.api).await?;
    // Report wrong credentials, and ask for the passwords of SSH, before the browser starts.
    client.ask(ShowSession.call()).await?;
    let server = Server::bind(args.port).await?;
    let (port, proxy) = (server.port(), Proxy::new(client.clone()));
    let origin = format!("http://127.0.0.1:{port}");
    let url = format!("{origin}{}", proxy.start_path());
    match args.api.output.output {
        OutputFormat::Json => render::json_line(&json!({ "event": "ready", "url": url })),
        OutputFormat::Text => render::print_result(&format!(
            "The web UI of {} is at\n\n    {url}\n\nThe address works only for you, until you press Ctrl-C.\n",
            one_line(client.cluster())
        ))?,
    }
    if !args.no_open {
        let ticket_url = format!("{origin}{}", proxy.ticket_path());
        tokio::spawn(async move {
            if !browser::open(&ticket_url).await {
                let _ = writeln!(
                    std::io::stderr().lock(),
                    "No browser could be started. To open the address on another machine, first run there: \
                     ssh -L {port}:127.0.0.1:{port} THIS-MACHINE"
                );
            }
        });
    }
    tokio::select! {
        never = server.serve(proxy) => match never {},
        _ = ctrl_c() => Ok(Exit::Success),
    }
}

/// 128 random bits that fit into a path, and into a label of a host name.
fn random_secret() -> String {
    format!("{:032x}", rand::random::<u128>())
}
