use super::{check_machines_usable, phase, print_done, report_event};
use crate::cli::OutputOptions;
use crate::commands::confirm::{Confirmation, confirm};
use crate::commands::spec::SpecBuilder;
use crate::commands::volume_guard;
use crate::exit::Exit;
use crate::render;
use anyhow::{Context as _, bail};
use mesoform_machines::Folder;

/// `mesoform vagrant destroy`.
pub async fn run(
    folder: &Folder,
    yes: bool,
    delete_volumes: bool,
    output: OutputOptions,
) -> anyhow::Result<Exit> {
    check_machines_usable(folder)?;
    let lock = folder.lock()?;
    if !delete_volumes && folder.inventory().exists() {
        let options = super::all_hosts(folder);
        let builder = SpecBuilder::load_hosts(&options.inventory, &options.extra_vars)
            .context("cannot look for persistent volumes (--delete-volumes skips this)")?;
        let hosts = builder.inventory.select("all")?;
        volume_guard::check(&builder, &options, output, &hosts).await?;
    }
    if !yes && !confirm(confirmation(folder)).await {
        bail!("nothing was removed");
    }
    let (backend, observer) = (folder.backend()?, render::observer(output));
    let report = |event| report_event(&*observer, event);
    phase(&*observer, "destroy", "Remove the machines", backend.destroy(&report)).await?;
    folder.clear()?;
    // Ends the live progress, and unlocks the folder.
    drop((observer, lock));
    print_done(output, "destroyed", "the machines and their data are removed\n")
}

fn confirmation(folder: &Folder) -> Confirmation {
    Confirmation {
        lines: vec![format!("all machines of {}, with their data", folder.path().display())],
        question: "Enter yes to remove them".to_owned(),
        answer: "yes".to_owned(),
    }
}
