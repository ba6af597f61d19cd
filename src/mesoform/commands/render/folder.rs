//! Writes the files of a host to a folder. The folder may be a real root file system with other files, so only
//! previously rendered files are replaced. A manifest next to the folder lists them.

use anyhow::{Context as _, bail};
use mesoform_render::{Entry, FileTree};
use std::fs;
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _, symlink};
use std::path::{Component, Path, PathBuf};

/// Writes `tree` to `folder/host`, and replaces the files of the previous rendering.
///
/// # Errors
/// Another file is in the way, or the folder cannot be written to.
pub fn write_tree(folder: &Path, host: &str, tree: &FileTree) -> anyhow::Result<()> {
    let root = folder.join(host);
    let manifest = folder.join(format!(".{host}.rendered"));
    let entries: Vec<(PathBuf, &Entry)> =
        tree.0.iter().map(|(path, entry)| (relative(path), entry)).collect();
    let previous = read_manifest(&manifest)?;
    match fs::symlink_metadata(&root) {
        Err(e) if e.kind() == ErrorKind::NotFound => {}
        Err(e) => return Err(e).with_context(|| format!("cannot read {}", root.display())),
        Ok(metadata) if previous.is_some() && metadata.is_dir() => {}
        Ok(_) => bail!("{} exists and was not rendered; use another folder", root.display()),
    }
    for path in previous.iter().flatten() {
        remove(&root, path).with_context(|| format!("cannot remove {}", path.display()))?;
    }
    for (path, _) in &entries {
        let target = root.join(path);
        if has_non_directory_parent(&root, path) || fs::symlink_metadata(&target).is_ok() {
            bail!("{} exists and was not rendered; use another folder", target.display());
        }
    }
    // Write the manifest first, so that the next run can clean up after a partial failure.
    let lines: String = entries.iter().map(|(path, _)| format!("{}\n", path.display())).collect();
    fs::write(&manifest, lines).with_context(|| format!("cannot write {}", manifest.display()))?;
    for (path, entry) in &entries {
        let target = root.join(path);
        create(&target, entry).with_context(|| format!("cannot write {}", target.display()))?;
    }
    Ok(())
}

/// Makes an absolute path relative, and removes components that lead above its root.
fn relative(path: &Path) -> PathBuf {
    let relative = path.components().filter(|part| matches!(part, Component::Normal(_)));
    relative.collect()
}

/// The files of the previous rendering, or `None` if there was none.
fn read_manifest(manifest: &Path) -> anyhow::Result<Option<Vec<PathBuf>>> {
    match fs::read_to_string(manifest) {
        Ok(text) => Ok(Some(text.lines().map(|line| relative(Path::new(line))).collect())),
        Err(e) if e.kind() == ErrorKind::NotFound => Ok(None),
        Err(e) => Err(e).with_context(|| format!("cannot read {}", manifest.display())),
    }
}

/// The parent folders of `path` below `root`, the deepest first.
fn folders<'p>(root: &'p Path, path: &'p Path) -> impl Iterator<Item = PathBuf> + 'p {
    let above = path.ancestors().skip(1).filter(|path| !path.as_os_str().is_empty());
    above.map(|path| root.join(path))
}

/// Whether a parent of `path` is a symlink or a file.
fn has_non_directory_parent(root: &Path, path: &Path) -> bool {
    folders(root, path)
        .any(|folder| fs::symlink_metadata(folder).is_ok_and(|metadata| !metadata.is_dir()))
}

/// Removes a file or symlink, and empty parent folders.
fn remove(root: &Path, path: &Path) -> std::io::Result<()> {
    if path.as_os_str().is_empty() || has_non_directory_parent(root, path) {
        return Ok(());
    }
    let target = root.join(path);
    match fs::symlink_metadata(&target) {
        Ok(metadata) if !metadata.is_dir() => fs::remove_file(&target)?,
        Ok(_) => return Ok(()),
        Err(e) if e.kind() == ErrorKind::NotFound => return Ok(()),
        Err(e) => return Err(e),
    }
    // Stops at the first folder that is not empty.
    let _ = folders(root, path).try_for_each(fs::remove_dir);
    Ok(())
}

fn create(path: &Path, entry: &Entry) -> std::io::Result<()> {
    if let Some(folder) = path.parent() {
        fs::create_dir_all(folder)?;
    }
    match entry {
        Entry::Link { target } => symlink(target, path),
        Entry::File { ownership, content } => {
            // Create the file with mode 0600, since it may contain a token.
            let mut options = fs::OpenOptions::new();
            let mut file = options.write(true).create_new(true).mode(0o600).open(path)?;
            file.write_all(content.as_bytes())?;
            file.set_permissions(fs::Permissions::from_mode(ownership.mode))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_plan::Ownership;

    const TMPFILES: &str = "/etc/tmpfiles.d/mesoform.conf";

    fn tree(paths: &[&str]) -> FileTree {
        let file = |path: &&str| {
            let content = format!("{path}\n");
            (PathBuf::from(path), Entry::File { ownership: Ownership::root(0o644), content })
        };
        let mut entries: Vec<_> = paths.iter().map(file).collect();
        entries.push(("/opt/bin/x".into(), Entry::Link { target: "/opt/x".into() }));
        FileTree(entries)
    }

    fn write_user_file(path: &Path) {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, "mine").unwrap();
    }

    fn error_text(result: anyhow::Result<()>) -> String {
        result.unwrap_err().to_string()
    }

    /// A real root file system has other files besides the rendered ones.
    #[test]
    fn existing_folder_that_was_not_rendered_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().join("h1");
        write_user_file(&root.join(relative(Path::new(TMPFILES))));
        write_user_file(&root.join("etc/passwd"));
        let error_text = error_text(write_tree(folder.path(), "h1", &tree(&[TMPFILES])));
        assert!(error_text.contains("h1 exists and was not rendered"), "{error_text}");
        assert_eq!(fs::read_to_string(root.join("etc/passwd")).unwrap(), "mine");
        assert_eq!(fs::read_to_string(root.join(&TMPFILES[1..])).unwrap(), "mine");
    }

    #[test]
    fn only_rendered_files_are_deleted() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().join("h1");
        write_tree(folder.path(), "h1", &tree(&[TMPFILES, "/etc/a/b/old", "/etc/old"])).unwrap();
        write_user_file(&root.join("etc/a/mine"));
        write_tree(folder.path(), "h1", &tree(&[TMPFILES, "/etc/new"])).unwrap();
        assert!(!root.join("etc/old").exists() && !root.join("etc/a/b").exists());
        assert!(root.join("etc/a/mine").exists() && root.join("etc/new").exists());
        assert_eq!(fs::read_link(root.join("opt/bin/x")).unwrap(), Path::new("/opt/x"));
        // A file of the user is neither overwritten nor removed later.
        write_user_file(&root.join("etc/old"));
        let error_text =
            error_text(write_tree(folder.path(), "h1", &tree(&[TMPFILES, "/etc/old"])));
        assert!(error_text.contains("etc/old exists and was not rendered"), "{error_text}");
        write_tree(folder.path(), "h1", &tree(&[TMPFILES])).unwrap();
        assert_eq!(fs::read_to_string(root.join("etc/old")).unwrap(), "mine");
    }

    #[test]
    fn links_are_not_followed() {
        let folder = tempfile::tempdir().unwrap();
        let (root, other) = (folder.path().join("h1"), folder.path().join("other"));
        write_tree(folder.path(), "h1", &tree(&["/etc/a", "/etc/b"])).unwrap();
        fs::rename(root.join("etc"), &other).unwrap();
        symlink(&other, root.join("etc")).unwrap();
        let error_text = error_text(write_tree(folder.path(), "h1", &tree(&["/etc/c"])));
        assert!(error_text.contains("was not rendered"), "{error_text}");
        assert!(other.join("a").exists() && other.join("b").exists() && !other.join("c").exists());
        // Files outside the folder are not removed, even if the manifest lists them.
        fs::write(folder.path().join(".h2.rendered"), "../other/a\n/\n\n").unwrap();
        fs::create_dir(folder.path().join("h2")).unwrap();
        write_tree(folder.path(), "h2", &tree(&["/etc/a"])).unwrap();
        assert!(other.join("a").exists());
    }
}
