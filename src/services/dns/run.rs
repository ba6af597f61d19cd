use crate::server::{Resolvers, Server};
use crate::{DnsError, port};
use async_recursion::async_recursion as boxed;
use mesoform_endpoints::{Feed, Role};
use mesoform_notify::{Notifier, feed_watchdog};
use mesoform_settings::DnsSettings;
use tokio_util::sync::CancellationToken;

/// Runs the service until `shutdown`. Reports READY without waiting for the control plane.
///
/// If the port is in use, the service only reports a problem. It does not try again: it would take the port during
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
            let probe = server.probe()?;
            tokio::select! {
                () = shutdown.cancelled() => {}
                () = server.serve(&settings.zone, resolvers, feed.tables.clone()) => {}
                never = feed_watchdog(&[], || probe.ask()) => match never {},
            }
        }
        Err(error) => {
            notifier.set_status(&error.to_string());
            feed.problems.send_replace(vec![error.finding()]);
            notifier.ready();
            shutdown.run_until_cancelled(feed_watchdog(&[], || async {})).await;
        }
    }
    notifier.stopping();
    Ok(())
}
