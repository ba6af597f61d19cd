use crate::cli::{BundleArgs, OutputFormat};
use crate::commands::ctrl_c::ctrl_c;
use crate::exit::{CommandError, Exit};
use crate::render::{self, Table};
use anyhow::{Context as _, bail};
use mesoform_artifact::{BundleOptions, Checkout, ReleaseFile, bundle};
use mesoform_cluster::build_reporter;
use serde_json::json;
use std::collections::BTreeMap;
use std::path::Path;

/// `mesoform bundle`: builds a release from a checkout.
pub async fn run(args: BundleArgs) -> anyhow::Result<Exit> {
    let checkout = checkout()?;
    let observer = render::observer(args.output);
    let options = BundleOptions {
        targets: args.targets(),
        dist: args.output_dir.clone(),
        packages: args.package_formats(),
    };
    let on_event = build_reporter(&*observer);
    let files = tokio::select! {
        files = bundle(&checkout, &options, &on_event) => files?,
        interrupted = ctrl_c() => {
            interrupted.context("cannot wait for Ctrl-C")?;
            let message = "interrupted; finished builds are kept, and the next call continues from \
                there";
            return Err(CommandError::Interrupted(message.to_owned()).into());
        }
    };
    // Dropping the observer ends the live progress display.
    drop(on_event);
    drop(observer);
    match args.output.output {
        OutputFormat::Json => render::json_line(&json!({ "event": "summary", "files": files })),
        OutputFormat::Text => {
            let folder = files.first().and_then(|file| file.path.parent()).unwrap_or(Path::new(""));
            render::print_result(&format!("{}\nin {}\n", file_table(&files), folder.display()))?;
        }
    }
    Ok(Exit::Success)
}

/// The checkout that contains the current folder, or the one in which this program was built.
fn checkout() -> anyhow::Result<Checkout> {
    let program = std::env::current_exe().context("the path of this program is unknown")?;
    let current_dir = std::env::current_dir().context("the current folder is unknown")?;
    let Some(checkout) =
        Checkout::containing(&current_dir).or_else(|| Checkout::from_executable(&program))
    else {
        bail!(
            "{} is installed, and {} is not in a checkout of mesoform; releases are built from \
             source: run `cargo run -- bundle` in a checkout",
            program.display(),
            current_dir.display()
        );
    };
    Ok(checkout)
}

/// Lists the files. Files in subfolders are only counted.
fn file_table(files: &[ReleaseFile]) -> String {
    let mut table = Table::new(&["FILE", "SIZE", "SHA-256"]);
    let mut folders: BTreeMap<&Path, u32> = BTreeMap::new();
    for file in files {
        match Path::new(&file.name).parent() {
            Some(folder) if folder != Path::new("") => *folders.entry(folder).or_default() += 1,
            _ => table.row(vec![file.name.clone(), size(file.bytes), file.sha256.clone()]),
        }
    }
    for (folder, count) in folders {
        table.row(vec![format!("{}/", folder.display()), format!("{count} files"), String::new()]);
    }
    // Not truncated to the terminal width, since users copy the hashes.
    table.text(None)
}

fn size(bytes: u64) -> String {
    match bytes {
        0..100_000 => format!("{bytes} B"),
        _ => format!("{}.{} MB", bytes / 1_000_000, bytes % 1_000_000 / 100_000),
    }
}
