use super::check_machines_usable;
use crate::cli::{OutputFormat, OutputOptions, StatusArgs};
use crate::exit::Exit;
use crate::render::{self, Table};
use mesoform_machines::{Folder, Machine, State};
use serde_json::json;

/// `mesoform vagrant status`: shows the machines. If one is running, also runs `mesoform status -i vagrant/hosts.ini`.
pub async fn run(folder: &Folder, output: OutputOptions) -> anyhow::Result<Exit> {
    check_machines_usable(folder)?;
    let machines = folder.backend()?.machines().await?;
    match output.output {
        OutputFormat::Json => machines.iter().for_each(|machine| {
            let (name, address) = (&machine.name, machine.address);
            let state = machine.state.to_string();
            render::json_line(&json!({
                "event": "machine", "name": name, "address": address, "state": state,
            }));
        }),
        OutputFormat::Text => render::print_result(&table(&machines).text(render::width()))?,
    }
    let some_running = machines.iter().any(|machine| machine.state == State::Running);
    let hint = match some_running {
        true if folder.inventory().exists() => "\n",
        true => "\n`mesoform vagrant up` sets up a cluster on them\n",
        false => "\n`mesoform vagrant up` starts them\n",
    };
    if output.output == OutputFormat::Text {
        render::print_result(hint)?;
    }
    if !some_running || !folder.inventory().exists() {
        return Ok(Exit::Success);
    }
    let hosts = super::all_hosts(folder);
    let status = StatusArgs {
        hosts,
        output,
        services: false,
        verbose: false,
        data_dir: None,
        url: Vec::new(),
        ca_file: None,
        token_file: None,
    };
    crate::commands::status::run(status).await
}

fn table(machines: &[Machine]) -> Table {
    let mut table = Table::new(&["MACHINE", "ADDRESS", "STATE"]);
    for machine in machines {
        let (address, state) = (machine.address.to_string(), machine.state.to_string());
        table.row(vec![machine.name.clone(), address, state]);
    }
    table
}
