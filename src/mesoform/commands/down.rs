use super::confirm::{Confirmation, confirm};
use super::hosts::describe;
use super::run::{OperatorDirUse, RunSettings, finish, until_interrupted};
use super::spec::{Scope, SpecBuilder};
use super::{majority, volume_guard};
use crate::cli::{DownArgs, OutputFormat};
use crate::exit::{CommandError, Exit};
use crate::render::{self, count, seconds};
use mesoform_cluster::membership::Stop;
use mesoform_cluster::{
    EtcdSpec, Removals, Run, RunError, RunEvent, RunObserver, down, drain, resolve, undrain,
};
use mesoform_provider::{Device, FleetError};
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Seconds to wait until app instances have moved away from the hosts that `--limit` selects.
const DRAIN_TIMEOUT_SECS: u64 = 120;

/// `mesoform down -i INV`.
pub async fn run(args: DownArgs) -> anyhow::Result<Exit> {
    if args.destroy { destroy(args).await } else { remove(&args, args.yes).await }
}

/// Deletes the selected machines of cloud providers.
async fn destroy(args: DownArgs) -> anyhow::Result<Exit> {
    let options = &args.hosts;
    let hosts = SpecBuilder::load_hosts(&options.inventory, &options.extra_vars)?;
    let builder = hosts.find_machines().await?;
    let SpecBuilder { inventory, machines: Some(machines), .. } = &builder else {
        let message = "--destroy deletes machines of a cloud provider, and no host of the inventory has mesoform_provider";
        return Err(CommandError::Usage(message.to_owned()).into());
    };
    let selected = options.limit.as_ref().map(|pattern| inventory.select(pattern)).transpose()?;
    let is_selected = |host: &String| selected.as_ref().is_none_or(|hosts| hosts.contains(host));
    let devices = machines.found.devices().map(|(_, device)| device);
    let devices = devices.filter(|device| is_selected(&device.labels.host));
    let devices: Vec<Device> = devices.cloned().collect();
    let spec = resolve(inventory)?;
    super::find_cluster::announce_change_of(&spec);
    let cluster = spec.name;
    let machine_hosts: BTreeSet<&str> = machines.fleet.hosts().collect();
    let non_cloud_hosts = spec.hosts.into_iter().map(|host| host.name);
    let non_cloud_hosts: Vec<String> = non_cloud_hosts
        .filter(|host| is_selected(host) && !machine_hosts.contains(host.as_str()))
        .collect();
    if !args.delete_volumes {
        let hosts = machines.hosts_of(&devices);
        volume_guard::check(&builder, options, args.output, &hosts).await?;
    }
    if !args.yes
        && !devices.is_empty()
        && !confirm(deletion_confirmation(&cluster, &devices, &non_cloud_hosts)).await
    {
        return Err(RunError::Refused("nothing was deleted".into()).into());
    }
    let output = args.output;
    // Run a normal `down` before deleting the machines. It moves app instances to the hosts that
    // `--limit` excludes, and removes the services from non-cloud hosts, which cannot be deleted.
    let removes_services = selected.is_some() || !non_cloud_hosts.is_empty();
    if removes_services {
        // If there are machines to delete, the confirmation above has already covered the non-cloud
        // hosts.
        let yes = args.yes || !devices.is_empty();
        let removed = remove(&args, yes).await.map_err(add_unreachable_hint)?;
        // The voters of unreachable hosts have not left the quorum.
        if removed == Exit::Unreachable && selected.is_some() {
            let devices: Vec<&Device> = devices.iter().collect();
            let checked = majority::check(&builder, options, Stop::Erase, &devices, args.majority);
            checked.await.map_err(|error| {
                let text =
                    "the reachable hosts were removed, but deleting the machines was refused";
                RunError::Unreachable(format!("{text}: {error:#}"))
            })?;
        }
    }
    let to_run_error = |error: FleetError| match removes_services {
        true => RunError::Failed(error.to_string()),
        false => machines.to_run_error(error),
    };
    machines.fleet.delete_all(&machines.found, &devices).await.map_err(to_run_error)?;
    if selected.is_none() {
        super::lost_apps::forget(&spec.state_dir);
    }
    let hosts: Vec<&str> = devices.iter().map(|device| device.labels.host.as_str()).collect();
    match output.output {
        OutputFormat::Json => render::json_line(&json!({
            "event": "summary", "cluster": cluster, "deleted": hosts,
        })),
        OutputFormat::Text if hosts.is_empty() => {
            render::print_result("there was no machine to delete\n")?;
        }
        OutputFormat::Text => {
            render::print_result(&format!(
                "{} deleted: {}\n",
                count(hosts.len(), "machine"),
                hosts.join(", ")
            ))?;
        }
    }
    // An interrupted `up` may have ordered machines that do not exist yet.
    machines.fleet.check_queue().await.map_err(to_run_error)?;
    Ok(Exit::Success)
}

/// Adds a hint to "unreachable" errors: if other hosts remain, `down --destroy` must connect to the hosts that it
/// deletes, whereas `hosts delete` does not.
fn add_unreachable_hint(error: anyhow::Error) -> anyhow::Error {
    match error.downcast() {
        Ok(RunError::Unreachable(message)) => RunError::Unreachable(format!(
            "{message}; no machine was deleted; `mesoform hosts delete HOST` deletes one that cannot be reached"
        ))
        .into(),
        Ok(other) => other.into(),
        Err(error) => error,
    }
}

/// Asks for confirmation unless `yes` is set.
async fn remove(args: &DownArgs, yes: bool) -> anyhow::Result<Exit> {
    let observer = render::observer(args.output);
    let scope = crate::commands::joined_agents::scope(&args.hosts, &*observer).await?;
    super::find_cluster::announce_change_of(&scope.spec);
    let (cluster, folder) = (scope.spec.name.clone(), scope.spec.state_dir.clone());
    let etcd_data = scope.spec.etcd.as_ref().map(EtcdLeftover::of);
    // With `--limit`, other agents may remain, and instances are moved to them first. Draining
    // needs a run without the limit. Without `--limit`, `agents` is empty.
    let (agents, cluster_scope) = (scope.selected_agents(), scope.without_limit());
    let selected = scope.selected_hosts();
    let mut drain_run = None;
    let settings = RunSettings::new(OperatorDirUse::MustExist);
    let run = scope.run(&args.hosts, observer.clone(), settings)?;
    let run = run.with_certificate_deletion(args.delete_certs);
    let run = run.with_majority_loss(args.majority.allow_majority_loss);
    let mut run = run.with_volume_deletion(args.delete_volumes);
    let confirm_removal = async |removals: &Removals| {
        yes || confirm(removal_confirmation(&cluster, selected.as_deref(), removals)).await
    };
    let move_instances = async {
        if !agents.is_empty() {
            drain_run = drain_agents(args, cluster_scope, &agents, &observer).await;
        }
        // Returns the drained hosts.
        if drain_run.is_some() { agents.clone() } else { Vec::new() }
    };
    let remove = async |run: &mut Run| {
        down(run, args.keep_data, &confirm_removal, Box::pin(move_instances)).await
    };
    let summary = until_interrupted(&mut run, remove).await?;
    if selected.is_none() && !args.keep_data {
        super::lost_apps::forget(&folder);
    }
    // Undrain the removed hosts, so that they can run instances if they join the cluster again.
    if let Some(drain_run) = &mut drain_run
        && let Err(error) = undrain(drain_run, &agents).await
    {
        let drained = run.drained_hosts_message().unwrap_or_default();
        observer.on_event(RunEvent::Notice { message: format!("{drained} ({error})") });
    }
    // Ends the live progress.
    drop((run, drain_run));
    drop(observer);
    let object = json!({
        "event": "summary", "cluster": cluster, "hosts": summary.hosts, "changed": summary.changed,
        "left_in_etcd": etcd_data.as_ref().map(|etcd_data| &etcd_data.keys),
        "unreachable": summary.unreachable, "millis": summary.millis(),
    });
    let text = format!(
        "{}: {} on {} in {}; its CA and password remain on this machine\n",
        removal_message(&cluster, selected.as_deref()),
        count(summary.changed, "change"),
        count(summary.hosts.saturating_sub(summary.unreachable.len()), "host"),
        seconds(summary.millis())
    );
    let text = text + &etcd_data.map(|etcd_data| etcd_data.message()).unwrap_or_default();
    finish(args.output, &summary, &object, &text)
}

/// Drains `agents`. Instances that cannot move to other hosts stop when their host is removed.
/// Returns the run, for `undrain`.
async fn drain_agents(
    args: &DownArgs,
    cluster_scope: Scope,
    agents: &[String],
    observer: &Arc<dyn RunObserver>,
) -> Option<Run> {
    let settings = RunSettings::new(OperatorDirUse::MayBeMissing).with_timeout(DRAIN_TIMEOUT_SECS);
    let report = |error: &dyn std::fmt::Display| {
        let message = format!("some instances could not be moved to other hosts: {error}");
        observer.on_event(RunEvent::Notice { message });
    };
    let run = cluster_scope.run(&args.hosts, observer.clone(), settings);
    let mut run = run.inspect_err(|error| report(error)).ok()?;
    if let Err(error) = drain(&mut run, agents).await {
        report(&error);
    }
    Some(run)
}

/// Data that remains in an external etcd.
struct EtcdLeftover {
    keys: String,
    command: String,
}

impl EtcdLeftover {
    fn of(etcd: &EtcdSpec) -> Self {
        let keys = etcd.key_prefix();
        Self { command: etcd.etcdctl(&format!("del --prefix {keys}")), keys }
    }

    fn message(&self) -> String {
        format!(
            "the data of the cluster remains in etcd below {}, and the next `up` uses it again; \
             to delete it:\n  {}\n",
            self.keys, self.command
        )
    }
}

/// The question before machines are deleted. `non_cloud_hosts`: hosts that are not machines of a provider.
fn deletion_confirmation(
    cluster: &str,
    devices: &[Device],
    non_cloud_hosts: &[String],
) -> Confirmation {
    let machines =
        devices.iter().map(|device| format!("{}: delete {}", device.labels.host, describe(device)));
    let hosts =
        non_cloud_hosts.iter().map(|host| format!("{host}: remove the services and their data"));
    let and_others =
        if non_cloud_hosts.is_empty() { "" } else { ", and removes it from the other hosts" };
    Confirmation {
        lines: machines.chain(hosts).collect(),
        question: format!(
            "This deletes these machines of the cluster {cluster:?} with their data{and_others}. Enter its name \
             (without the quotes) to continue"
        ),
        answer: cluster.to_owned(),
    }
}

/// Describes what was removed. `selected` holds the hosts of `--limit`, or `None` if all hosts are selected.
fn removal_message(cluster: &str, selected: Option<&[String]>) -> String {
    match selected {
        None => format!("the cluster {cluster:?} was removed"),
        Some([host]) => format!("{host} was removed from the cluster {cluster:?}"),
        Some(hosts) => format!("{} were removed from the cluster {cluster:?}", hosts.join(", ")),
    }
}

/// The question before services and their data are removed. See [`removal_message`] for `selected`.
fn removal_confirmation(
    cluster: &str,
    selected: Option<&[String]>,
    removals: &Removals,
) -> Confirmation {
    let changes = removals
        .iter()
        .flat_map(|(host, changes)| changes.iter().map(move |change| (host, change)));
    Confirmation {
        lines: changes.map(|(host, change)| format!("{host}: {change}")).collect(),
        question: match selected {
            None => format!(
                "This removes the cluster {cluster:?} and all its tasks. Enter its name (without the \
                 quotes) to continue"
            ),
            Some(hosts) => format!(
                "This removes {} from the cluster {cluster:?}. Enter the name of the cluster (without \
                 the quotes) to continue",
                hosts.join(", ")
            ),
        },
        answer: cluster.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removal_messages_name_only_the_selected_hosts() {
        let hosts = ["m1", "a1"].map(str::to_owned);
        for (selected, message, question) in [
            (None, "the cluster \"c\" was removed", "This removes the cluster \"c\" and all"),
            (Some(&hosts[..1]), "m1 was removed from the", "This removes m1 from the cluster"),
            (Some(&hosts[..]), "m1, a1 were removed from", "This removes m1, a1 from the cluster"),
        ] {
            assert!(removal_message("c", selected).starts_with(message), "{message}");
            let prompt = removal_confirmation("c", selected, &Removals::new()).question;
            assert!(prompt.starts_with(question), "{prompt}");
        }
    }

    #[test]
    fn unreachable_error_has_a_hint() {
        let error =
            add_unreachable_hint(RunError::Unreachable("m1 cannot be reached".into()).into());
        assert!(matches!(error.downcast_ref(), Some(RunError::Unreachable(_))), "{error:?}");
        assert!(error.to_string().contains("`mesoform hosts delete HOST`"), "{error}");
        let refused = add_unreachable_hint(RunError::Refused("nothing was removed".into()).into());
        assert_eq!(refused.to_string(), "nothing was removed");
    }
}
