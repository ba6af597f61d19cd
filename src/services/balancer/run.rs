use crate::acme::{Issuer, Store};
use crate::peer_health::Peers;
use crate::{Balancer, BalancerError, Limits, api, launcher, peer_health};
use async_recursion::async_recursion as boxed;
use mesoform_endpoints::{Feed, Role};
use mesoform_identity::Identity;
use mesoform_notify::{Notifier, feed_watchdog};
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
    let (inherited, hang_guard) = launcher::attach(&shutdown);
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
    let (runtimes, mut api_port) = (balancer.runtimes.clone(), balancer.feed.api_port.subscribe());
    // It shares its task with the main loop, so it stops if that blocks.
    let watch_for_hangs = async {
        shutdown.run_until_cancelled(feed_watchdog(&runtimes, || async {})).await;
        let _ = api_port.wait_for(Option::is_none).await;
        drop(hang_guard);
        std::future::pending().await
    };
    tokio::select! {
        () = balancer.serve(shutdown.clone()) => {}
        () = watch_for_hangs => {}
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
            tracing::warn!(%error, "domains without a certificate get no TLS handshake");
        }
        tokio::spawn(shutdown.clone().run_until_cancelled_owned(issuer.run()));
    }
    let comparing =
        peer_health::compare_with_peers(state.clone(), Peers::new(settings, &identity)?);
    tokio::spawn(shutdown.clone().run_until_cancelled_owned(comparing));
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
