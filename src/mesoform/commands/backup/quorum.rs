use crate::cli::{BackupArgs, OutputFormat};
use crate::commands::find_cluster::{find_inventory, note};
use crate::commands::run::{OperatorDirUse, RunSettings, until_interrupted};
use crate::commands::spec::Scope;
use crate::exit::Exit;
use crate::render;
use anyhow::{Context as _, bail};
use mesoform_cluster::backup;
use mesoform_files::{create_temp_sibling, persist_durable};
use mesoform_quorum::{BackupInfo, check_backup};
use serde_json::json;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use tempfile::NamedTempFile;

/// `mesoform backup`: saves the data of the quorum (the key-value store) to a file on this machine.
pub async fn run(mut args: BackupArgs) -> anyhow::Result<Exit> {
    find_inventory(&mut args.hosts.inventory)?;
    let (output, file) = (args.output(), args.file.take().unwrap_or_default());
    if file.as_os_str() == "json" {
        note(
            "-o names the file here, so the backup is written to ./json; the option for JSON is --output json",
        );
    }
    let observer = render::observer(output);
    let scope = Scope::of(&args.hosts, &*observer).await?;
    // The lasting token is in the backup, so the folder is protected even before it becomes a checkout.
    let hide = match scope.spec.options.joining.networks[..] {
        [] => mesoform_files::hide_if_in_checkout,
        _ => mesoform_files::hide_from_git,
    };
    let settings = RunSettings::new(OperatorDirUse::MayBeMissing);
    let mut run = scope.run(&args.hosts, observer.clone(), settings)?;
    let target = follow_symlink(&file)?;
    let partial_file = create_partial_file(&target)?;
    let mut sink = tokio::fs::File::from_std(partial_file.as_file().try_clone()?);
    let host = until_interrupted(&mut run, async |run| backup(run, &mut sink).await).await;
    let host = host.with_context(|| file.display().to_string())?;
    // Dropping the observer ends the live progress display.
    drop(run);
    drop(observer);
    let info = save(partial_file, &target, &host)?;
    hide(&target).context("cannot keep the backup out of git")?;
    match output.output {
        OutputFormat::Json => render::json_line(&json!({
            "event": "summary", "file": file.display().to_string(), "host": host, "about": info,
        })),
        OutputFormat::Text => render::print_result(&format!(
            "{}: the quorum of the cluster {:?} at revision {}, from {host}\n",
            file.display(),
            info.cluster,
            info.revision
        ))?,
    }
    note(
        "this file lacks the volumes, and the stored images and files; `mesoform backup schedule` saves these, too",
    );
    Ok(Exit::Success)
}

/// Returns the file to replace. A symlink is followed instead of replaced, since it may point to another disk.
fn follow_symlink(file: &Path) -> anyhow::Result<PathBuf> {
    // Checked before the symlink is resolved: /dev/stdout can point to a pipe, which has no path.
    if let Ok(metadata) = std::fs::metadata(file) {
        let name = file.display();
        if !metadata.is_file() && !metadata.is_dir() {
            bail!("{name} is not a regular file; name the file for the backup");
        }
        let id = |file: &Metadata| (file.dev(), file.ino());
        if std::fs::metadata("/dev/stdout").is_ok_and(|stdout| id(&stdout) == id(&metadata)) {
            bail!("{name} is the output of this command; name another file for the backup");
        }
    }
    match file.is_symlink() {
        true => std::fs::canonicalize(file)
            .with_context(|| format!("{} is a link without a target", file.display())),
        false => Ok(file.to_owned()),
    }
}

/// Creates the file for an incomplete backup. [`save`] renames it.
fn create_partial_file(target: &Path) -> anyhow::Result<NamedTempFile> {
    if target.file_name().is_none() {
        bail!("{} is not a file name; name the file for the backup", target.display());
    }
    if target.is_dir() {
        bail!("{} is a folder; name a file in it", target.display());
    }
    create_temp_sibling(target, 0o600).with_context(|| format!("cannot write {}", target.display()))
}

/// Checks a backup from `host`, and renames it to `target`.
fn save(mut partial_file: NamedTempFile, target: &Path, host: &str) -> anyhow::Result<BackupInfo> {
    let info = check_backup(partial_file.as_file_mut()).with_context(|| {
        format!("the backup from {host} is incomplete and was not saved; try again")
    })?;
    persist_durable(partial_file, target)
        .with_context(|| format!("cannot write {}", target.display()))?;
    Ok(info)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incomplete_backup_does_not_replace_file() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("quorum.backup");
        std::fs::write(&target, "the last one").unwrap();
        let partial_file = create_partial_file(&target).unwrap();
        let error = format!("{:#}", save(partial_file, &target, "h1").unwrap_err());
        assert!(error.contains("h1") && error.contains("was not saved"), "{error}");
        assert_eq!(std::fs::read_to_string(&target).unwrap(), "the last one");
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn link_to_the_last_backup_is_followed() {
        let dir = tempfile::tempdir().unwrap();
        let [link, target] = ["last", "quorum.backup"].map(|name| dir.path().join(name));
        std::os::unix::fs::symlink("quorum.backup", &link).unwrap();
        let error = format!("{:#}", follow_symlink(&link).unwrap_err());
        assert!(error.contains("last is a link without a target"), "{error}");
        std::fs::write(&target, "").unwrap();
        assert_eq!(follow_symlink(&link).unwrap(), target.canonicalize().unwrap());
        assert_eq!(follow_symlink(&target).unwrap(), target);
    }

    #[test]
    fn invalid_target_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let error_for =
            |path: &Path| match follow_symlink(path).and_then(|it| create_partial_file(&it)) {
                Ok(_) => String::new(),
                Err(error) => format!("{error:#}"),
            };
        assert!(error_for(dir.path()).contains("is a folder"));
        assert!(error_for(Path::new("..")).contains("not a file name"));
        let pipe = dir.path().join("pipe");
        nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRWXU).unwrap();
        assert!(error_for(Path::new("/dev/null")).contains("not a regular file"));
        assert!(error_for(&pipe).contains("not a regular file"));
        // The test's stdout may be a regular file.
        assert!(error_for(Path::new("/dev/stdout")).contains("file for the backup"));
        let missing_folder = error_for(&dir.path().join("none/quorum.backup"));
        assert!(
            missing_folder.starts_with("cannot write ")
                && missing_folder.contains("none/quorum.backup: No such"),
            "{missing_folder}"
        );
    }
}
