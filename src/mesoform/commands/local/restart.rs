//! `mesoform restart` for the cluster on this machine.

use super::{control, is_running, wait_until_healthy};
use crate::cli::{OutputFormat, RestartArgs};
use crate::exit::{CommandError, Exit};
use crate::render::{self, seconds};
use anyhow::bail;
use mesoform_cluster::{LocalCluster, RunError};
use mesoform_inventory::ExtraVars;
use serde_json::json;
use std::io::ErrorKind;
use std::path::Path;
use std::time::{Duration, Instant};

pub async fn restart(data_dir: &Path, args: &RestartArgs) -> anyhow::Result<Exit> {
    if args.hosts.limit.is_some() {
        bail!(CommandError::Usage("--limit needs an inventory; name one with -i".to_owned()));
    }
    if !args.hosts.extra_vars.is_empty() {
        let message = "-e: a restart changes no settings; stop the cluster, and give the variables \
            to `mesoform up`";
        bail!(CommandError::Usage(message.to_owned()));
    }
    let (service, started_at, dir) = (args.service, Instant::now(), data_dir.display());
    let cluster = LocalCluster::new(data_dir, &ExtraVars::default())?.as_started();
    crate::commands::find_cluster::announce_change_of(&cluster.spec);
    let connection = match control::connect(data_dir).await {
        Ok(connection) => connection,
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            bail!("the cluster in {dir} belongs to another user: {error}")
        }
        Err(_) if is_running(data_dir) => bail!(
            "the cluster in {dir} takes no requests: it is starting or stopping, or an older \
             version runs it; stop it with Ctrl-C, and run `mesoform up`"
        ),
        Err(_) => bail!("no cluster runs with the data in {dir}; `mesoform up` starts it"),
    };
    let work = async {
        control::restart(connection, service).await?;
        wait_until_healthy(&cluster).await;
        anyhow::Ok(())
    };
    match tokio::time::timeout(Duration::from_secs(args.timeout), work).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => bail!(RunError::Failed(format!("{error:#}"))),
        Err(_) => bail!(RunError::Failed(format!(
            "the cluster was not ready within {} s after the restart of the {service}; `mesoform \
             status` shows why",
            args.timeout
        ))),
    }
    let millis = u64::try_from(started_at.elapsed().as_millis()).unwrap_or(u64::MAX);
    match args.output.output {
        OutputFormat::Json => render::json_line(&json!({
            "event": "summary", "service": service, "hosts": 1, "changed": 1, "unreachable": [],
            "millis": millis,
        })),
        OutputFormat::Text => render::print_result(&format!(
            "the {service} was restarted on this machine ({})\n",
            seconds(millis)
        ))?,
    }
    Ok(Exit::Success)
}
