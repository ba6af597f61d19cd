use crate::server::{Resolvers, Server};
use crate::{DnsError, port};
use async_recursion::async_recursion as boxed;
use mesoform_endpoints::{Feed, Role};
use mesoform_notify::Notifier;
use mesoform_settings::DnsSettings;
use tokio_util::sync::CancellationToken;

/// Runs the service until `shutdown`. Reports READY without waiting for the control plane.
///
/// If the port is in use, the service only reports a warning. It does not try again: it would take the port during
/// a restart of the other program.
///
/// # Errors
/// The service's certificate or folder cannot be used.
#[boxed]
pub async fn run(settings: DnsSettings, shutdown: CancellationToken) -> Result<(), DnsError> {
    let listen = settings.listen;
    // Queries wait in the sockets while the table is loaded.
    let server = Server::resume_or(listen, || port::bind(&settings));
    let feed = Feed::start(&settings.feed, Role::Dns, &shutdown).await?;
    let notifier = Notifier::default();
    match server {
        Ok(server) => {
            notifier.set_status(&format!("answering on {listen}"));
            notifier.ready();
            let resolvers = Resolvers::in_file(settings.resolv_conf);
            let serve = server.serve(&settings.zone, resolvers, feed.tables.clone());
            shutdown.run_until_cancelled(serve).await;
        }
        Err(error) => {
            notifier.set_status(&error.to_string());
            feed.warnings.send_replace(vec![error.to_string()]);
            notifier.ready();
            shutdown.cancelled().await;
        }
    }
    notifier.stopping();
    Ok(())
}
