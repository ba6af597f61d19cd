use super::find_cluster::{self, FoundCluster};
use super::spec::load::{load_as_written, load_options};
use crate::cli::{InventoryArgs, OutputOptions};
use crate::exit::Exit;
use crate::render;
use mesoform_cluster::{LocalCluster, RunEvent};

/// `mesoform inventory`: prints the inventory in the formats of `ansible-inventory`.
pub fn run(args: &InventoryArgs) -> anyhow::Result<Exit> {
    let mut options = load_options(&args.inventory, &args.extra_vars)?;
    options.playbook_dir.clone_from(&args.playbook_dir);
    if options.sources.is_empty() {
        options.sources.clone_from(&options.settings.inventory);
    }
    if let FoundCluster::Local(_) = find_cluster::find(&mut options.sources)? {
        options.sources.push(LocalCluster::INVENTORY.to_owned());
    }
    let inventory = load_as_written(&options)?.map_err(|(errors, _)| errors)?;
    let mut text = match &args.host {
        Some(host) => inventory.host_json(host)?,
        None if args.graph => inventory.graph(),
        None => inventory.list_json(),
    };
    // Notices go to standard error, since other programs parse standard output.
    let observer = render::observer(OutputOptions::DEFAULT);
    for notice in inventory.notices() {
        observer.on_event(RunEvent::Notice { message: notice.to_string() });
    }
    // Ends the live progress.
    drop(observer);
    text.push('\n');
    render::print_result(&text)?;
    // The inventory is not freed, since the process ends anyway, and freeing the variables of
    // thousands of hosts takes as long as printing them.
    std::mem::forget(inventory);
    Ok(Exit::Success)
}
