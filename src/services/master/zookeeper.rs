//! Announces the leading master in the owner's ZooKeeper, for frameworks with a `zk://` address. They follow the node
//! with the lowest number. ZooKeeper has no part in the election.

use crate::core::Core;
use crate::engine::EngineHandle;
use crate::leader_lookup::{LeaderLookup, Route};
use mesoform_settings::{FrameworkSettings, ZooKeeperSettings};
use std::time::Duration;
use tokio::time::{sleep, timeout};
use zookeeper_client::{Acls, Client, CreateMode};

/// The node of a master that has failed remains for this time, as with Mesos.
const SESSION_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_PAUSE: Duration = Duration::from_secs(5);
const PREFIX: &str = "json.info_";

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Runs until the master stops.
pub async fn announce(settings: &FrameworkSettings, mut lookup: LeaderLookup) {
    let Some(zookeeper) = &settings.zookeeper else { return };
    let port = settings.libmesos.as_ref().and_then(|it| it.listen).map(|it| it.port());
    loop {
        if let Route::Local(engine) = lookup.route() {
            // Dropping the client ends its session, which removes the node.
            while let Some(result) =
                engine.ended().run_until_cancelled(hold_node(zookeeper, port, &engine)).await
            {
                if let Err(cause) = result {
                    tracing::warn!(%cause, servers = zookeeper.servers, "cannot announce the leader in ZooKeeper; check mesoform_zookeeper");
                }
                engine.ended().run_until_cancelled(sleep(RETRY_PAUSE)).await;
            }
        }
        if !lookup.changed().await {
            return;
        }
    }
}

/// Creates the node, and returns when it is changed or lost. `libmesos_port` is set if that protocol has its own port.
async fn hold_node(
    settings: &ZooKeeperSettings,
    libmesos_port: Option<u16>,
    engine: &EngineHandle,
) -> Result<(), Failure> {
    let mut info = engine.read(Core::master_info).await?;
    // libmesos connects to `pid`, and clients of the HTTP APIs to `address`.
    if let Some(port) = libmesos_port {
        info.pid = info.pid.and_then(|pid| Some(format!("{}:{port}", pid.rsplit_once(':')?.0)));
    }
    let (json, prefix) = (serde_json::to_vec(&info)?, format!("{}/{PREFIX}", settings.path));
    let create = async {
        let client = Client::connector()
            .with_session_timeout(SESSION_TIMEOUT)
            .connect(&settings.servers)
            .await?;
        client.mkdir(&settings.path, &CreateMode::Persistent.with_acls(Acls::anyone_all())).await?;
        let (_, number) = client
            .create(&prefix, &json, &CreateMode::EphemeralSequential.with_acls(Acls::anyone_read()))
            .await?;
        let (stat, watcher) = client.check_and_watch_stat(&format!("{prefix}{number}")).await?;
        stat.ok_or("the node was deleted")?;
        Ok::<_, Failure>((client, watcher))
    };
    let (_client, watcher) = timeout(2 * SESSION_TIMEOUT, create).await??;
    tracing::info!(path = settings.path, "announced the leader in ZooKeeper");
    watcher.changed().await;
    Ok(())
}
