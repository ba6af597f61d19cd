use super::confirm::{Confirmation, confirm};
use super::find_cluster::find_inventory;
use super::spec::SpecBuilder;
use super::spec::machines::{Machines, to_run_error};
use super::{majority, volume_guard};
use crate::cli::{
    HostsAction, HostsArgs, InventoryOptions, LoginOptions, MachineOptions, OutputFormat, Power,
};
use crate::exit::{CommandError, Exit};
use crate::render::{self, Table};
use anyhow::bail;
use futures::future::join_all;
use mesoform_cluster::membership::Stop;
use mesoform_provider::{Action, Device, FleetError, HostKeys};
use serde_json::json;

/// Enough connections for all voters at the same time.
const FORKS: u16 = 9;

/// `mesoform hosts`: machines of cloud providers.
pub async fn run(mut args: HostsArgs) -> anyhow::Result<Exit> {
    if let HostsAction::List { options } | HostsAction::Events { options, .. } = &mut args.action {
        find_inventory(&mut options.inventory)?;
    }
    let options = args.action.options();
    let hosts = SpecBuilder::load_hosts(&options.inventory, &options.extra_vars)?;
    let builder = hosts.find_machines().await?;
    let Some(machines) = &builder.machines else {
        bail!(CommandError::Usage("no host of the inventory has mesoform_provider".to_owned()));
    };
    if !matches!(args.action, HostsAction::List { .. } | HostsAction::Events { .. }) {
        mesoform_cluster::resolve_hosts(&builder.inventory)
            .iter()
            .for_each(super::find_cluster::announce_change_of);
    }
    check_majority(&builder, machines, &args.action).await?;
    if let HostsAction::Reinstall { hosts, delete_volumes: false, .. }
    | HostsAction::Delete { hosts, delete_volumes: false, .. } = &args.action
    {
        let hosts = machines.hosts_of(find_all(machines, hosts)?);
        volume_guard::check(&builder, &all_hosts(options), options.output, &hosts).await?;
    }
    // The state may have changed while the operator answered.
    let check_after_question = async |yes: bool| match yes {
        true => Ok(()),
        false => check_majority(&builder, machines, &args.action).await,
    };
    match &args.action {
        HostsAction::List { options } => list(machines, options)?,
        HostsAction::Events { host, options } => events(machines, host, options).await?,
        HostsAction::Power { state, hosts, options, .. } => {
            let (action, success_text) = match state {
                Power::On => (Action::PowerOn, "is being switched on"),
                Power::Off => (Action::PowerOff, "is being switched off"),
                Power::Reboot => (Action::Reboot, "is being restarted"),
            };
            change_machines(machines, hosts, Some(action), success_text, options).await?;
        }
        HostsAction::Rescue { hosts, options, .. } => {
            let success_text = "boots a rescue system";
            change_machines(machines, hosts, Some(Action::Rescue), success_text, options).await?;
        }
        HostsAction::Reinstall { hosts, yes, options, .. } => {
            confirm_data_loss(machines, hosts, *yes, "lose all data on its disks").await?;
            check_after_question(*yes).await?;
            let success_text = "is being installed";
            change_machines(machines, hosts, Some(Action::Reinstall), success_text, options)
                .await?;
        }
        HostsAction::Delete { hosts, yes, options, .. } => {
            confirm_data_loss(machines, hosts, *yes, "delete").await?;
            check_after_question(*yes).await?;
            change_machines(machines, hosts, None, "was deleted", options).await?;
        }
    }
    Ok(Exit::Success)
}

/// Refuses an action that stops voters which the quorum needs.
async fn check_majority(
    builder: &SpecBuilder,
    machines: &Machines,
    action: &HostsAction,
) -> anyhow::Result<()> {
    let (stop, hosts, majority) = match action {
        HostsAction::List { .. }
        | HostsAction::Events { .. }
        | HostsAction::Power { state: Power::On, .. } => return Ok(()),
        HostsAction::Power { state: Power::Reboot, hosts, majority, .. } => {
            (Stop::Restart, hosts, majority)
        }
        HostsAction::Power { state: Power::Off, hosts, majority, .. }
        | HostsAction::Rescue { hosts, majority, .. } => (Stop::SwitchOff, hosts, majority),
        HostsAction::Reinstall { hosts, majority, .. }
        | HostsAction::Delete { hosts, majority, .. } => (Stop::Erase, hosts, majority),
    };
    let options = all_hosts(action.options());
    majority::check(builder, &options, stop, &find_all(machines, hosts)?, *majority).await
}

fn all_hosts(options: &MachineOptions) -> InventoryOptions {
    InventoryOptions {
        inventory: options.inventory.clone(),
        limit: None,
        extra_vars: options.extra_vars.clone(),
        forks: FORKS,
        login: LoginOptions::default(),
    }
}

fn list(machines: &Machines, options: &MachineOptions) -> anyhow::Result<()> {
    let devices = machines.found.devices().map(|(_, device)| device);
    if options.output.output == OutputFormat::Json {
        for device in devices {
            render::json_line(&json!({
                "event": "machine", "host": device.labels.host, "id": device.id, "state": device.provider_state,
                "address": device.public, "private_address": device.private, "plan": device.plan,
                "place": device.location, "created": device.created, "ends": device.terminate_at,
                "host_keys": keys(device.labels.keys),
            }));
        }
        return Ok(());
    }
    let mut table = Table::new(&["HOST", "STATE", "ADDRESS", "PLAN", "PLACE", "ENDS", "ID"]);
    // Some providers do not report the plan (machine type) and the location.
    let text = |value: Option<String>| {
        value.filter(|text| !text.is_empty()).unwrap_or_else(|| "-".to_owned())
    };
    devices.for_each(|device| {
        table.row(vec![
            device.labels.host.clone(),
            device.status(),
            text(device.address().map(|address| address.to_string())),
            text(Some(device.plan.clone())),
            text(Some(device.location.clone())),
            text(device.terminate_at.map(|end| end.strftime("%Y-%m-%d %H:%M UTC").to_string())),
            device.id.clone(),
        ]);
    });
    for host in machines.found.missing() {
        let empty_cell = "-".to_owned();
        let mut row = vec![host.clone(), "missing".to_owned()];
        row.resize(7, empty_cell);
        table.row(row);
    }
    Ok(render::print_result(&table.text(render::width()))?)
}

/// The host keys in the format of known_hosts.
fn keys(keys: HostKeys) -> Vec<String> {
    keys.accepted().into_iter().map(|key| key.to_openssh()).collect()
}

async fn events(machines: &Machines, host: &str, options: &MachineOptions) -> anyhow::Result<()> {
    for event in machines.fleet.events(&machines.found, host).await.map_err(to_run_error)? {
        match options.output.output {
            OutputFormat::Json => render::json_line(&json!({
                "event": "machine-event", "host": host, "time": event.time, "text": event.text,
            })),
            OutputFormat::Text => {
                render::print_result(&format!("{}\n", render::one_line(&event.to_string())))?
            }
        }
    }
    Ok(())
}

/// Finds the machines of all `hosts`, so that a command fails before it changes any of them.
fn find_all<'m>(machines: &'m Machines, hosts: &[String]) -> anyhow::Result<Vec<&'m Device>> {
    let find = |host: &String| machines.fleet.machine(&machines.found, host).map_err(to_run_error);
    Ok(hosts.iter().map(find).collect::<Result<_, _>>()?)
}

/// Applies `action` to the machines concurrently, or deletes them if `action` is `None`. An error
/// for one machine does not stop the others.
async fn change_machines(
    machines: &Machines,
    hosts: &[String],
    action: Option<Action>,
    success_text: &str,
    options: &MachineOptions,
) -> anyhow::Result<()> {
    find_all(machines, hosts)?;
    let Machines { fleet, found } = machines;
    let changes = hosts.iter().map(|host| async move {
        let result = match action {
            Some(action) => fleet.act(found, host, action).await,
            None => fleet.delete(found, host).await,
        };
        result.map_err(|error| error.on_host(host))
    });
    let results = join_all(changes).await;
    for (host, _) in hosts.iter().zip(&results).filter(|(_, result)| result.is_ok()) {
        print_change(host, success_text, options)?;
    }
    FleetError::combine(results).map_err(|error| machines.to_run_error(error).into())
}

fn print_change(host: &str, success_text: &str, options: &MachineOptions) -> std::io::Result<()> {
    match options.output.output {
        OutputFormat::Json => {
            render::json_line(
                &json!({ "event": "machine-changed", "host": host, "text": success_text }),
            );
            Ok(())
        }
        OutputFormat::Text => render::print_result(&format!("{host} {success_text}\n")),
    }
}

/// Asks for confirmation before data are deleted.
async fn confirm_data_loss(
    machines: &Machines,
    hosts: &[String],
    yes: bool,
    consequence: &str,
) -> anyhow::Result<()> {
    let devices = find_all(machines, hosts)?;
    if yes {
        return Ok(());
    }
    let line =
        |device: &Device| format!("{}: {consequence}: {}", device.labels.host, describe(device));
    let confirmation = Confirmation {
        lines: devices.into_iter().map(line).collect(),
        question: "Enter yes to continue".to_owned(),
        answer: "yes".to_owned(),
    };
    if !confirm(confirmation).await {
        bail!("nothing was changed");
    }
    Ok(())
}

/// Describes a machine in a confirmation prompt.
pub fn describe(device: &Device) -> String {
    let address = device.address().map(|address| address.to_string()).unwrap_or_default();
    let details = [device.plan.as_str(), device.location.as_str(), address.as_str()];
    let details: Vec<&str> = details.into_iter().filter(|text| !text.is_empty()).collect();
    match details.is_empty() {
        true => format!("machine {}", device.id),
        false => format!("machine {} ({})", device.id, details.join(", ")),
    }
}
