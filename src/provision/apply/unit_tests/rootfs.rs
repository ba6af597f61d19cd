use crate::rootfs::{OwnerIds, RootFs};
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;

#[test]
#[ignore = "needs root"]
fn only_trusted_links_are_followed() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().canonicalize().unwrap();
    fs::create_dir(root.join("real")).unwrap();
    symlink("real", root.join("link")).unwrap();
    let write = || {
        let tree = RootFs::of_this_machine().unwrap();
        tree.write(&root.join("link/a"), b"a", 0o644, OwnerIds::default())
    };
    fs::set_permissions(&root, PermissionsExt::from_mode(0o755)).unwrap();
    write().unwrap();
    fs::set_permissions(&root, PermissionsExt::from_mode(0o777)).unwrap();
    if !nix::unistd::geteuid().is_root() {
        return mesoform_skip::skip("the mode of the folder matters only to root");
    }
    let error = write().unwrap_err().to_string();
    assert!(error.contains("is a link that users other than root could have created"), "{error}");
}

#[test]
fn mode_change_does_not_follow_links() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().canonicalize().unwrap();
    fs::write(root.join("precious"), "").unwrap();
    fs::set_permissions(root.join("precious"), PermissionsExt::from_mode(0o600)).unwrap();
    symlink("precious", root.join("link")).unwrap();
    RootFs::of_this_machine()
        .unwrap()
        .set_mode_and_owner(&root.join("link"), 0o666, OwnerIds::default())
        .unwrap_err();
    let mode = fs::metadata(root.join("precious")).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
}

#[test]
fn pipe_instead_of_file_does_not_block() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().canonicalize().unwrap().join("pipe");
    nix::unistd::mkfifo(&path, nix::sys::stat::Mode::S_IRWXU).unwrap();
    let tree = RootFs::of_this_machine().unwrap();
    assert_eq!(tree.text(&path, 10).unwrap(), None);
    tree.write(&path, b"file", 0o644, OwnerIds::default()).unwrap();
    assert_eq!(fs::read(&path).unwrap(), b"file");
}

#[test]
fn errors_name_what_is_missing() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().canonicalize().unwrap();
    let tree = RootFs::of_this_machine().unwrap();
    let missing_file = tree.sha256(&root.join("a")).unwrap_err().to_string();
    assert!(missing_file.contains("cannot read: it does not exist"), "{missing_file}");
    let path = root.join("folder/a");
    let missing_folder = tree.write(&path, b"a", 0o644, OwnerIds::default()).unwrap_err();
    let missing_folder = missing_folder.to_string();
    assert!(missing_folder.contains("the parent folder does not exist"), "{missing_folder}");
}

#[test]
fn deferred_flush_accepts_removed_files() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().canonicalize().unwrap();
    let paths = [root.join("a"), root.join("b")];
    let tree = RootFs::of_this_machine().unwrap();
    for path in &paths {
        tree.write_unflushed(path, b"old", 0o644, OwnerIds::default()).unwrap();
        tree.write_unflushed(path, b"new", 0o600, OwnerIds::default()).unwrap();
    }
    fs::remove_file(&paths[1]).unwrap();
    tree.flush(&paths.clone().into()).unwrap();
    assert_eq!(fs::read(&paths[0]).unwrap(), b"new");
    assert_eq!(fs::metadata(&paths[0]).unwrap().permissions().mode() & 0o777, 0o600);
    assert_eq!(fs::read_dir(&root).unwrap().count(), 1, "no temporary file is left");
}

#[test]
fn only_the_running_executable_is_not_hashed() {
    let executable = std::env::current_exe().unwrap();
    let tree = RootFs::in_folder(executable.parent().unwrap()).unwrap();
    let path = Path::new("/").join(executable.file_name().unwrap());
    tree.cache_sha256_if_current_exe(&path, "stated");
    assert_eq!(tree.sha256(&path).unwrap(), "stated");

    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("other"), "content").unwrap();
    let tree = RootFs::in_folder(folder.path()).unwrap();
    tree.cache_sha256_if_current_exe(Path::new("/other"), "stated");
    assert_eq!(tree.sha256(Path::new("/other")).unwrap(), mesoform_plan::sha256_hex("content"));
}
