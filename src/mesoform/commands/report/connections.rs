//! Tries the connections that this host's services need to other hosts.

use super::SERVICE_TIMEOUT;
use mesoform_cluster::Service;
use mesoform_cluster::report::FailedConnection;
use mesoform_settings::{AgentSettings, MasterSettings, QuorumSettings, SchedulerSettings, load};
use std::collections::BTreeSet;
use std::path::Path;
use tokio::net::TcpStream;

/// The connections that cannot be opened, with the settings in the folder `etc`.
pub async fn failed(etc: &Path) -> Vec<FailedConnection> {
    let attempts = targets(etc).into_iter().map(|(service, address)| async move {
        let cause = connect(&address).await.err()?;
        Some(FailedConnection { service, address, cause })
    });
    futures::future::join_all(attempts).await.into_iter().flatten().collect()
}

/// The voters and masters in the settings. An external etcd has its own check.
fn targets(etc: &Path) -> BTreeSet<(Service, String)> {
    let path = |service: Service| etc.join(format!("{service}.yml"));
    let voter = load::<QuorumSettings>(&path(Service::Quorum));
    let peers = voter.into_iter().flat_map(|settings| settings.voters).map(|voter| voter.peer);
    let clients = [
        load::<MasterSettings>(&path(Service::Master)).map(|settings| settings.quorum),
        load::<SchedulerSettings>(&path(Service::Scheduler)).map(|settings| settings.quorum),
    ];
    let clients = clients.into_iter().flatten().filter(|quorum| quorum.etcd.is_none());
    let voters = peers.chain(clients.flat_map(|quorum| quorum.endpoints));
    let agent = load::<AgentSettings>(&path(Service::Agent));
    let masters = agent.into_iter().flat_map(|settings| settings.masters);
    let voters = voters.map(|address| (Service::Quorum, address));
    voters.chain(masters.map(|address| (Service::Master, address))).collect()
}

async fn connect(address: &str) -> Result<(), String> {
    match tokio::time::timeout(SERVICE_TIMEOUT, TcpStream::connect(address)).await {
        Ok(result) => result.map(drop).map_err(|error| error.to_string()),
        Err(_) => Err(format!("no answer within {} s", SERVICE_TIMEOUT.as_secs())),
    }
}
