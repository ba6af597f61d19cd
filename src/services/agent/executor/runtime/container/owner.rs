//! Gives the container's user access to the sandbox and to secrets.

use super::image::Image;
use crate::engine::{Engine, REQUEST_TIMEOUT};
use crate::executor::runtime::sandbox_files;
use crate::path_handle::path_of;
use bollard::models::ContainerCreateBody;
use bollard::query_parameters::DownloadFromContainerOptionsBuilder;
use futures::StreamExt as _;
use mesoform_hostfiles::{groups, users};
use nix::unistd::{Gid, Uid};
use std::fs::{self, Permissions};
use std::io::Read as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

/// Maximum size of a file that is read from the image.
const MAX_SIZE: usize = 1024 * 1024;

/// Makes the container's user the owner of the sandbox and of the secrets in the task's folder `dir`,
/// and of `volumes`, or falls back to widening their permissions.
pub async fn change_owner(
    engine: &Engine,
    container: &str,
    request: &ContainerCreateBody,
    image: &Image,
    dir: &Path,
    volumes: Vec<PathBuf>,
) {
    let requested_user = request.user.as_deref().filter(|user| !user.is_empty());
    let user = requested_user.or(image.config.user.as_deref()).unwrap_or_default();
    // Root has access to all files of its container.
    if matches!(user, "" | "0" | "root" | "0:0" | "root:root") {
        return;
    }
    // Only root can change owners. A rootless engine maps the container's uids to other host uids.
    let owner = match nix::unistd::geteuid().is_root() {
        true => resolve(engine, container, user).await,
        false => None,
    };
    let dir = dir.to_owned();
    // Use a blocking thread, since unpacked archives can have many files.
    let work = tokio::task::spawn_blocking(move || {
        grant_access(&dir, owner);
        for volume in volumes {
            if let Err(error) = grant_access_to_volume(&volume, owner) {
                tracing::warn!(%error, "the container's user may have no access to {}", volume.display());
            }
        }
    });
    if let Err(error) = work.await {
        tracing::warn!(%error, "the container's user may have no access to its sandbox");
    }
}

/// Lets all users of a container read the secrets in the task's folder `dir`, and no other user of the host.
pub fn share_secrets(dir: &Path) -> std::io::Result<()> {
    let Ok(files) = fs::read_dir(dir.join("secrets")) else { return Ok(()) };
    fs::set_permissions(dir.join("secrets"), Permissions::from_mode(0o700))?;
    files
        .into_iter()
        .try_for_each(|file| fs::set_permissions(file?.path(), Permissions::from_mode(0o444)))
}

/// Makes `owner` (user and group id) the owner of all files for the container. If that is not possible, gives all users
/// the permissions of the present owner, and denies other users of the host access to the task's
/// folder `dir`. The container does not need the folder, since it has mounts of the files.
fn grant_access(dir: &Path, owner: Option<(u32, u32)>) {
    let sandbox = dir.join("sandbox");
    let with_subfolders = true;
    let change = |(uid, gid)| {
        let (uid, gid) = (Uid::from_raw(uid), Gid::from_raw(gid));
        sandbox_files::change_owner(&sandbox, with_subfolders, uid, gid).is_ok()
    };
    if owner.is_some_and(change) {
        return;
    }
    if let Err(error) = fs::set_permissions(dir, Permissions::from_mode(0o700)) {
        tracing::warn!(%error, "the container's user gets no access to its sandbox");
        return;
    }
    let _ = sandbox_files::for_each_file(&sandbox, with_subfolders, &|file| {
        let mode = file.metadata()?.permissions().mode() & 0o700;
        let mode = Permissions::from_mode(mode | (mode >> 3) | (mode >> 6));
        // After an error, the container can still use the other files.
        let _ = fs::set_permissions(path_of(file), mode);
        Ok(())
    });
}

/// Without an `owner`, lets all users write to a new volume. Other users of the host cannot list the volumes.
fn grant_access_to_volume(volume: &Path, owner: Option<(u32, u32)>) -> std::io::Result<()> {
    match owner {
        Some((uid, gid)) => {
            sandbox_files::change_owner_of_volume(volume, Uid::from_raw(uid), Gid::from_raw(gid))
        }
        None if fs::read_dir(volume)?.next().is_none() => {
            fs::set_permissions(volume, Permissions::from_mode(0o777))
        }
        None => Ok(()),
    }
}

/// Resolves `USER[:GROUP]` to a user id and a group id. Each part is a numeric id, or a name from
/// the image's `/etc/passwd` and `/etc/group`.
pub async fn resolve(engine: &Engine, container: &str, user: &str) -> Option<(u32, u32)> {
    let (user, group) = match user.split_once(':') {
        Some((user, group)) => (user, Some(group)),
        None => (user, None),
    };
    let gid: Option<u32> = match group.map(|group| (group, group.parse())) {
        None => None,
        Some((_, Ok(gid))) => Some(gid),
        Some((group, Err(_))) => {
            let file = read_file(engine, container, "/etc/group").await?;
            Some(groups(&file).find(|found| found.name == group)?.gid)
        }
    };
    if let (Ok(uid), Some(gid)) = (user.parse(), gid) {
        return Some((uid, gid));
    }
    // Images may lack `/etc/passwd` if their user is a numeric uid.
    let passwd = read_file(engine, container, "/etc/passwd").await.unwrap_or_default();
    let (uid, primary_gid) = user_ids(&passwd, user)?;
    Some((uid, gid.unwrap_or(primary_gid)))
}

/// The user and group id of a user, which is a name or an id. As in Docker, an id that is not in `/etc/passwd` has the
/// group 0.
fn user_ids(passwd: &str, user: &str) -> Option<(u32, u32)> {
    let uid: Option<u32> = user.parse().ok();
    let found = users(passwd).find(|found| uid.map_or(found.name == user, |uid| found.uid == uid));
    found.map(|found| (found.uid, found.gid)).or(uid.map(|uid| (uid, 0)))
}

/// Reads a file from the container. The engine sends it in a tar archive.
async fn read_file(engine: &Engine, container: &str, path: &str) -> Option<String> {
    let options = DownloadFromContainerOptionsBuilder::default().path(path).build();
    let mut stream = engine.docker().download_from_container(container, Some(options));
    let read = async {
        let mut archive = Vec::new();
        while let Some(chunk) = stream.next().await {
            archive.extend_from_slice(&chunk.ok()?);
            if archive.len() > MAX_SIZE {
                return None;
            }
        }
        Some(archive)
    };
    let archive = tokio::time::timeout(REQUEST_TIMEOUT, read).await.ok()??;
    let mut archive = tar::Archive::new(&archive[..]);
    let mut file = archive.entries().ok()?.next()?.ok()?;
    let mut text = String::new();
    file.read_to_string(&mut text).ok()?;
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::MetadataExt as _;

    #[test]
    fn users_are_found_by_name_or_id() {
        let passwd = "root:x:0:0:root:/root:/bin/sh\nweb:x:33:34::/:/bin/false\n";
        for (user, ids) in
            [("web", Some((33, 34))), ("33", Some((33, 34))), ("34", Some((34, 0))), ("we", None)]
        {
            assert_eq!(user_ids(passwd, user), ids, "{user}");
        }
    }

    /// A task's folder with a secret and an unpacked archive.
    fn task_dir() -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        fs::set_permissions(dir.path(), Permissions::from_mode(0o711)).unwrap();
        for (name, mode) in [
            ("secrets/0", 0o400),
            ("sandbox/app/conf/key", 0o600),
            ("sandbox/app/run", 0o750),
            ("sandbox/stdout", 0o644),
            ("launch.json", 0o600),
        ] {
            let path = dir.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(&path, "x").unwrap();
            fs::set_permissions(&path, Permissions::from_mode(mode)).unwrap();
        }
        std::os::unix::fs::symlink("../launch.json", dir.path().join("sandbox/link")).unwrap();
        dir
    }

    fn mode(dir: &tempfile::TempDir, name: &str) -> u32 {
        dir.path().join(name).metadata().unwrap().mode() & 0o777
    }

    #[test]
    fn unpacked_files_and_secrets_get_the_containers_user() {
        let dir = task_dir();
        // Only root can chown files to other users.
        let owner = match nix::unistd::geteuid() {
            uid if uid.is_root() => (65534, 65533),
            uid => (uid.as_raw(), nix::unistd::getegid().as_raw()),
        };
        grant_access(dir.path(), Some(owner));
        for name in ["secrets/0", "sandbox", "sandbox/app/conf", "sandbox/app/conf/key"] {
            let found = dir.path().join(name).metadata().unwrap();
            assert_eq!((found.uid(), found.gid()), owner, "{name}");
        }
        let executor_uid = dir.path().metadata().unwrap().uid();
        for name in ["sandbox/stdout", "launch.json"] {
            assert_eq!(dir.path().join(name).metadata().unwrap().uid(), executor_uid, "{name}");
        }
        assert_eq!([mode(&dir, "secrets/0"), mode(&dir, "sandbox/app/conf/key")], [0o400, 0o600]);
    }

    #[test]
    fn without_a_change_of_owner_the_files_are_accessible_only_through_mounts() {
        let dir = task_dir();
        grant_access(dir.path(), None);
        for (name, expected) in [
            ("", 0o700),
            ("secrets/0", 0o444),
            ("sandbox", 0o777),
            ("sandbox/app/conf", 0o777),
            ("sandbox/app/conf/key", 0o666),
            ("sandbox/app/run", 0o777),
            ("sandbox/stdout", 0o644),
            ("launch.json", 0o600),
        ] {
            assert_eq!(mode(&dir, name), expected, "{name}");
        }
    }
}
