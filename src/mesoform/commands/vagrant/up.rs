use super::{documents, phase, report_event};
use crate::cli::{UpArgs, VagrantUpArgs};
use crate::exit::Exit;
use crate::render;
use mesoform_artifact::{Artifact, ArtifactError, ExplicitBinaries, SearchScope};
use mesoform_cluster::{RunEvent, RunObserver, find_artifact};
use mesoform_machines::{BackendKind, Binary, Folder, SavedOptions, State};
use mesoform_transport::VERSIONS_DIR;
use std::path::Path;

/// Seconds to wait until the cluster is ready.
const TIMEOUT: u64 = 120;
/// Seconds to wait until the cluster is ready if processors are emulated, which is slow.
const EMULATED_TIMEOUT: u64 = 1200;

/// `mesoform vagrant up`: starts the machines, and runs `mesoform up -i vagrant/hosts.ini`.
pub async fn run(folder: &Folder, args: VagrantUpArgs) -> anyhow::Result<Exit> {
    let lock = folder.lock()?;
    let previous_options = folder.options()?;
    folder.prepare(args.options()?)?;
    let is_emulated = folder.options()?.is_emulated();
    let observer = render::observer(args.output);
    let start = start(folder, &args, &previous_options, &*observer);
    let binaries = phase(&*observer, "machines", "Start the machines", start).await?;
    // Ends the live progress, and unlocks the folder.
    drop((observer, lock));
    let hosts = super::all_hosts(folder);
    let up = UpArgs {
        risks: Default::default(),
        hosts,
        output: args.output,
        check: false,
        prune: false,
        delete_volumes: false,
        yes: false,
        majority: crate::cli::MajorityOptions::default(),
        staging: crate::cli::StagingOptions::default(),
        diff: false,
        replace_failed: false,
        wait_for_ssh: None,
        timeout: args.timeout.unwrap_or(if is_emulated { EMULATED_TIMEOUT } else { TIMEOUT }),
        binary: args.binary,
        data_dir: None,
    };
    crate::commands::up::run_with(up, binaries).await
}

/// Starts all machines, and creates missing ones. Returns the binaries for `up`.
async fn start(
    folder: &Folder,
    args: &VagrantUpArgs,
    previous_options: &SavedOptions,
    observer: &dyn RunObserver,
) -> anyhow::Result<ExplicitBinaries> {
    let backend = folder.backend()?;
    let machines = backend.machines().await?;
    let options = folder.options()?;
    let is_resized =
        (previous_options.memory, previous_options.cpus) != (options.memory, options.cpus);
    let some_running = machines.iter().any(|machine| machine.state == State::Running);
    if is_resized && some_running && options.backend() == BackendKind::Vagrant {
        let message = "running machines get their new memory and processors after `mesoform vagrant halt` and \
                       `mesoform vagrant up`";
        observer.on_event(RunEvent::Notice { message: message.to_owned() });
    }
    if machines.iter().all(|machine| machine.state == State::Missing) {
        // Credentials of a former cluster are not valid for new machines.
        folder.remove_credentials()?;
    }
    folder.write_inventory(&machines)?;
    let named_binaries = args.binary.load().await?;
    let artifact = find_binary(&named_binaries, observer).await?;
    let some_missing = machines.iter().any(|machine| machine.state == State::Missing);
    if let Some(Artifact { binary, .. }) = &artifact
        && some_missing
        && options.backend() == BackendKind::Vagrant
    {
        documents::write(folder, binary.path()).await?;
    }
    let binary = artifact.as_ref().map(|artifact| Binary {
        file: artifact.binary.path().to_owned(),
        installed: Path::new(VERSIONS_DIR).join(artifact.binary.version()).join("mesoform"),
    });
    let report = |event| report_event(observer, event);
    backend.start(&machines, binary.as_ref(), &report).await?;
    // The inventory depends on the content of the base image, which `start` may have created.
    folder.write_inventory(&machines)?;
    folder.write_ssh_config(&backend.ssh_config().await?)?;
    Ok(match artifact {
        Some(artifact) => named_binaries.with_installed(artifact),
        None => named_binaries,
    })
}

/// The binary for machines on this computer. A missing binary is not an error here, since `up`
/// later reports how to get one.
async fn find_binary(
    named_binaries: &ExplicitBinaries,
    observer: &dyn RunObserver,
) -> anyhow::Result<Option<Artifact>> {
    let arch = std::env::consts::ARCH;
    let download_url = None;
    match find_artifact(arch, named_binaries, download_url, SearchScope::Build, observer).await {
        Ok(artifact) => Ok(Some(artifact)),
        Err(ArtifactError::Missing { .. } | ArtifactError::NotInDist { .. }) => Ok(None),
        Err(error) => Err(error.into()),
    }
}
