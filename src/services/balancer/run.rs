use crate::acme::{Issuer, Store};
use crate::{Balancer, BalancerError, Limits, api, launcher};
use async_recursion::async_recursion as boxed;
use mesoform_endpoints::{Feed, Role};
use mesoform_identity::Identity;
use mesoform_notify::Notifier;
use mesoform_settings::BalancerSettings;
use tokio_util::sync::CancellationToken;

/// Runs the service until `shutdown`.
///
/// # Errors
/// The service's own certificate is unusable, or threads or processes cannot be started.
#[boxed]
pub async fn run(
    settings: BalancerSettings,
    shutdown: CancellationToken,
) -> Result<(), BalancerError> {
    if launcher::is_launcher() {
        return launcher::launch(shutdown).await;
    }
    let inherited = launcher::attach(&shutdown);
    let identity = Identity::load(&settings.feed.pki)?;
    // The scheduler must hear of the requests that are in flight after `shutdown`, too.
    let feed_end = CancellationToken::new();
    let _end_feed = feed_end.drop_guard_ref();
    let feed = Feed::start(&settings.feed, Role::Balancer, &feed_end).await?;
    let balancer = Balancer::start(settings.clone(), Limits::default(), feed, inherited)?;
    spawn_api_and_acme(&balancer, &settings, identity, &shutdown)?;
    let notifier = Notifier::default();
    notifier.set_status("serving");
    notifier.ready();
    tokio::select! {
        () = balancer.serve(shutdown.clone()) => {}
        () = launcher::abort_time(&settings.feed.data_dir, &shutdown) => {
            tracing::warn!("closing the connections that are still open");
        }
    }
    Ok(())
}

pub(crate) fn spawn_api_and_acme(
    balancer: &Balancer,
    settings: &BalancerSettings,
    identity: Identity,
    shutdown: &CancellationToken,
) -> Result<(), BalancerError> {
    let (state, store) = (&balancer.state, Store::of(settings));
    if let Some(issuer) = Issuer::new(state.clone(), settings, &identity)? {
        if let Err(error) = state.certificates.add_self_signed() {
            tracing::warn!(%error, "names without a certificate get no TLS handshake");
        }
        tokio::spawn(shutdown.clone().run_until_cancelled_owned(issuer.run()));
    }
    tokio::spawn(api::serve(
        settings.api.clone(),
        identity,
        state.clone(),
        store,
        balancer.feed.clone(),
        shutdown.clone(),
    ));
    Ok(())
}
