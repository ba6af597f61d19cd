//! Gets credentials for a running cluster from the host of a master. This gives no new permissions:
//! root on that host can already sign certificates with the master's CA. No host stores the root
//! CA's key, so that key cannot be recovered.

use super::{applied, connect, master_ca, trust};
use crate::operator_dir::OperatorDir;
use crate::run::{HostRun, Run, RunError};
use crate::{Auth, HostPaths, Service};
use async_recursion::async_recursion as boxed;
use mesoform_identity::Secret;
use mesoform_plan::ClusterIdentity;
use std::path::PathBuf;

/// The result of [`adopt`].
#[derive(Debug)]
pub struct AdoptResult {
    /// The host of the master whose CA signed the certificate.
    pub host: String,
    /// Whether the operator's folder already had the key of the root CA.
    pub has_key: bool,
    pub has_password: bool,
    /// Where files of another cluster of the same name were moved.
    pub replaced: Option<PathBuf>,
}

/// Writes credentials into the operator's folder, signed by the CA of the first reachable master
/// that has a valid one.
///
/// # Errors
/// No master can be reached as root, or the hosts are those of another cluster.
#[boxed(?Send)]
pub async fn adopt(run: &mut Run, new_password: bool) -> Result<AdoptResult, RunError> {
    run.hosts.retain(|host| host.spec.runs(Service::Master));
    if run.hosts.is_empty() {
        return Err(RunError::Refused(
            "--limit excludes all masters, but the credentials come from a master".into(),
        ));
    }
    run.phase("connect", "Connect to the masters", async |run: &mut Run| {
        connect::inspect(run).await;
        Ok(())
    })
    .await?;
    applied::read(run).await;
    keep_masters_with_newest_ca(run);
    let mut failure = None;
    for host in masters(run)? {
        match adopt_from(run, host, new_password).await {
            Ok(adopted) => return Ok(adopted),
            // The CA of another master may be valid.
            Err(error) => failure = failure.or(Some(error)),
        }
    }
    if let Some(error) = failure {
        return Err(error);
    }
    run.check_hosts()?;
    Err(RunError::Refused(
        "no cluster runs on these hosts; `mesoform up` creates one, without `adopt`".into(),
    ))
}

/// Reads the settings that `up` has left on the hosts of the run.
///
/// # Errors
/// A host cannot be reached as root, or has no such record.
#[boxed(?Send)]
pub async fn read_settings(run: &mut Run) -> Result<crate::AppliedSettings, RunError> {
    connect::inspect(run).await;
    run.check_hosts()?;
    applied::read(run).await;
    let message = match run.hosts.iter().find_map(|host| host.facts.cluster.as_ref()) {
        Some(cluster) => {
            format!(
                "this host does not have the settings of the cluster {:?}, which the next `mesoform up` stores; try a master, or name an inventory with -i",
                cluster.name
            )
        }
        None => "this host belongs to no cluster; `mesoform init` and `mesoform up` create one"
            .to_owned(),
    };
    run.applied.take().ok_or(RunError::Refused(message))
}

/// A master that was down during `mesoform rotate` still has the old CA.
fn keep_masters_with_newest_ca(run: &mut Run) {
    let progress = |host: &HostRun| {
        let generations = Vec::from_iter(trust::roots_of(host).iter().map(|root| root.generation));
        (generations.iter().max().copied(), generations.first().copied(), generations.len() == 1)
    };
    let newest = run.hosts.iter().map(progress).max();
    run.hosts.retain(|host| host.failure.is_some() || Some(progress(host)) == newest);
}

async fn adopt_from(
    run: &Run,
    host: &HostRun,
    new_password: bool,
) -> Result<AdoptResult, RunError> {
    let mut master_files = master_ca::read_master_files(host).await?;
    if run.spec.options.auth == Auth::Basic {
        let credentials = HostPaths::system().credentials(Service::Master);
        master_files.credentials = Some(master_ca::read_file(host, &credentials).await?);
    }
    master_files.secrets_key =
        master_ca::read_file(host, &HostPaths::system().secrets_key()).await.ok().map(Secret::new);
    let (dir, cluster) = (&run.operator_dir.dir, &run.spec.name);
    let (operator_dir, replaced) = OperatorDir::adopt(dir, cluster, &master_files, new_password)
        .map_err(|error| RunError::Refused(error.to_string()))?;
    crate::Rotation::adopt(dir, run.applied.as_ref().and_then(|it| it.rotation.as_ref()))
        .map_err(|error| RunError::Refused(error.to_string()))?;
    Ok(AdoptResult {
        host: host.spec.name.clone(),
        has_key: operator_dir.authority.has_key(),
        has_password: operator_dir.credential.password.is_some(),
        replaced,
    })
}

/// The reachable hosts that belong to the cluster.
fn masters(run: &Run) -> Result<Vec<&HostRun>, RunError> {
    let reachable = run.hosts.iter().filter(|host| host.failure.is_none());
    let masters: Vec<(&HostRun, &ClusterIdentity)> =
        reachable.filter_map(|host| Some((host, host.facts.cluster.as_ref()?))).collect();
    if let Some((host, identity)) =
        masters.iter().find(|(_, identity)| identity.name != run.spec.name)
    {
        return Err(RunError::Refused(format!(
            "{} belongs to the cluster {:?}, not to {:?}; to adopt that cluster, set \
             mesoform_cluster_name={}",
            host.spec.name, identity.name, run.spec.name, identity.name
        )));
    }
    if let [(first, identity), others @ ..] = &masters[..]
        && let Some((other, _)) =
            others.iter().find(|(_, other)| other.fingerprint != identity.fingerprint)
    {
        return Err(RunError::Refused(format!(
            "{} and {} belong to two clusters with the same name and different CAs; select one \
             with --limit",
            first.spec.name, other.spec.name
        )));
    }
    Ok(masters.into_iter().map(|(host, _)| host).collect())
}
