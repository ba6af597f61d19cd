//! The base image: a folder or tarball of the user, or a Debian system that debootstrap creates once.

use super::DEBOOTSTRAP;
use crate::program::{TAR, run_with_progress};
use crate::{Event, MachineError, Report};
use mesoform_hostfiles::Mount;
use mesoform_plan::ContainerEngine;
use nix::fcntl::{Flock, FlockArg};
use sha2::{Digest, Sha256};
use std::fs::{self, File};
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::process::Command;

const CACHE: &str = "/var/cache/mesoform/images";
const RELEASE: &str = "bookworm";
const PACKAGES: &str = "systemd,systemd-sysv,dbus,openssh-server,sudo,iproute2,procps,curl,\
                        ca-certificates,busybox,docker.io,iptables";
/// The symlink in the machines' folder that points to their base image.
const LINK: &str = "base";
/// Maximum time without output. debootstrap and tar print nothing while they unpack a large file.
const SILENCE_LIMIT: Duration = Duration::from_secs(600);
/// The name of the image in progress messages.
const IMAGE: &str = "base image";

/// Returns the base image of the machines in `dir`. The first call creates a symlink to the image, and later calls
/// follow it, since the base of an overlay must not change.
pub(super) async fn base_image(
    dir: &Path,
    image: Option<&Path>,
    report: Report<'_>,
) -> Result<PathBuf, MachineError> {
    let link = dir.join(LINK);
    if let Ok(base) = fs::read_link(&link) {
        check(&base)?;
        return Ok(base);
    }
    let base = match image {
        None => create(&debian_folder(), report, debootstrap).await?,
        Some(image) if image.is_dir() => image.to_owned(),
        Some(tarball) => create(&tarball_folder(tarball)?, report, |to| untar(tarball, to)).await?,
    };
    check(&base)?;
    symlink(&base, &link).map_err(MachineError::file(link))?;
    Ok(base)
}

/// Whether the machines in `dir` already have their base image.
pub(super) fn is_chosen(dir: &Path) -> bool {
    dir.join(LINK).is_symlink()
}

/// Whether the base image of the machines in `dir` contains a container engine.
pub(super) fn has_engine(dir: &Path) -> bool {
    let mut programs = ContainerEngine::programs().filter_map(|path| path.strip_prefix("/").ok());
    programs.any(|program| dir.join(LINK).join(program).symlink_metadata().is_ok())
}

/// Whether the default image exists.
pub(super) fn has_default() -> bool {
    debian_folder().is_dir()
}

/// # Errors
/// The image does not exist, or has no systemd, systemd-networkd or sshd.
pub(super) fn check(image: &Path) -> Result<(), MachineError> {
    let metadata = fs::metadata(image).map_err(MachineError::file(image))?;
    if !metadata.is_dir() {
        // A tarball is checked after it is unpacked.
        return Ok(());
    }
    let needed: [(&'static str, &[&str]); 3] = [
        ("systemd", &["systemd-journald.service"]),
        ("systemd-networkd", &["systemd-networkd.service"]),
        ("sshd", &["ssh.service", "sshd.service"]),
    ];
    let has = |services: &[&str]| services.iter().any(|service| unit(image, service).is_some());
    match needed.into_iter().find(|(_, services)| !has(services)) {
        Some((missing, _)) => Err(MachineError::Image { image: image.to_owned(), missing }),
        None => Ok(()),
    }
}

/// The path of a service's unit file within the image, if it exists.
pub(super) fn unit(image: &Path, service: &str) -> Option<PathBuf> {
    let folders = ["/usr/lib/systemd/system", "/lib/systemd/system"];
    let mut units = folders.map(|folder| Path::new(folder).join(service)).into_iter();
    units.find(|unit| unit.strip_prefix("/").is_ok_and(|unit| image.join(unit).exists()))
}

fn debian_folder() -> PathBuf {
    let packages_hash = hex::encode(Sha256::digest(PACKAGES));
    let arch = std::env::consts::ARCH;
    Path::new(CACHE).join(format!("debian-{RELEASE}-{arch}-{}", &packages_hash[..8]))
}

/// The folder for the content of a tarball. Its name depends on the tarball's path, size and mtime.
fn tarball_folder(tarball: &Path) -> Result<PathBuf, MachineError> {
    let file = fs::metadata(tarball).map_err(MachineError::file(tarball))?;
    let key = format!("{}:{}:{}", tarball.display(), file.len(), file.mtime());
    Ok(Path::new(CACHE).join(format!("tarball-{}", &hex::encode(Sha256::digest(key))[..16])))
}

/// Creates the image at `path` unless it exists. If it is interrupted, the next call starts from the beginning.
async fn create(
    path: &Path,
    report: Report<'_>,
    command: impl FnOnce(&Path) -> Command,
) -> Result<PathBuf, MachineError> {
    if path.is_dir() {
        return Ok(path.to_owned());
    }
    let cache = path.parent().unwrap_or(path);
    fs::create_dir_all(cache).map_err(MachineError::file(cache))?;
    let folder = File::open(cache).map_err(MachineError::file(cache))?;
    let _lock = Flock::lock(folder, FlockArg::LockExclusiveNonblock)
        .map_err(|_| MachineError::Busy(cache.into()))?;
    let new = path.with_extension("new");
    remove_incomplete(&new)?;
    fs::create_dir_all(&new).map_err(MachineError::file(&new))?;
    let message =
        format!("creating the base image {} (only once, takes a minute or two)", path.display());
    report(Event::Notice(message));
    let mut command = command(&new);
    let progress = |line: &str| report(Event::progress(IMAGE, line.trim_start_matches("I: ")));
    run_with_progress(&mut command, SILENCE_LIMIT, progress).await?.check()?;
    for unneeded in ["var/cache/apt/archives", "var/lib/apt/lists"] {
        let _ = fs::remove_dir_all(new.join(unneeded));
    }
    fs::rename(&new, path).map_err(MachineError::file(path))?;
    Ok(path.to_owned())
}

/// Removes an image whose creation was interrupted. A killed debootstrap leaves file systems such as /proc mounted in it.
fn remove_incomplete(image: &Path) -> Result<(), MachineError> {
    let mounts = Mount::current();
    let points = mounts.iter().map(|mount| Path::new(&mount.mount_point));
    let inside: Vec<&Path> = points.filter(|point| point.starts_with(image)).collect();
    // Unmount in reverse order, since mounts may be nested.
    for point in inside.into_iter().rev() {
        mesoform_platform::detach_mount(point).map_err(|e| MachineError::file(point)(e.into()))?;
    }
    match fs::remove_dir_all(image) {
        Err(error) if image.exists() => Err(MachineError::file(image)(error)),
        _ => Ok(()),
    }
}

fn debootstrap(to: &Path) -> Command {
    let mut command = DEBOOTSTRAP.command();
    command.args(["--variant=minbase", &format!("--include={PACKAGES}"), RELEASE]).arg(to);
    command.env("LC_ALL", "C").env("DEBIAN_FRONTEND", "noninteractive");
    // debootstrap needs /usr/sbin and /sbin, which are not in PATH after `su` without `-`.
    let path = std::env::var("PATH").unwrap_or_default();
    command.env("PATH", format!("{path}:/usr/sbin:/sbin"));
    command
}

fn untar(tarball: &Path, to: &Path) -> Command {
    let mut command = TAR.command();
    command.args(["--extract", "--numeric-owner", "--preserve-permissions", "--file"]);
    command.arg(tarball).arg("--directory").arg(to);
    command
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::mount::{MsFlags, mount};

    #[test]
    fn incomplete_image_with_mounts_is_removed() {
        if !nix::unistd::geteuid().is_root() {
            return;
        }
        let dir = tempfile::tempdir().unwrap();
        let (image, kind) = (dir.path().join("debian.new"), Some("tmpfs"));
        for point in ["dev", "dev/pts"] {
            let point = image.join(point);
            fs::create_dir_all(&point).unwrap();
            mount(kind, &point, kind, MsFlags::empty(), None::<&str>).unwrap();
        }
        remove_incomplete(&image).unwrap();
        assert!(!image.exists());
        remove_incomplete(&image).unwrap();
    }

    #[tokio::test]
    async fn image_is_created_once_with_progress() {
        let cache = tempfile::tempdir().unwrap();
        let events = std::sync::Mutex::new(Vec::new());
        let report = |event: Event| {
            events.lock().unwrap().push(match event {
                Event::Progress { name, text } => format!("{name}: {text}"),
                Event::Notice(text) => text,
            });
        };
        let command = |to: &Path| {
            let mut command = Command::new("sh");
            command.args(["-c", "echo I: unpacking; touch file"]).current_dir(to);
            command.stdout(std::process::Stdio::piped());
            command
        };
        for _ in 0..2 {
            let image = create(&cache.path().join("debian"), &report, command).await.unwrap();
            assert!(image.join("file").exists());
        }
        let events = events.into_inner().unwrap();
        assert!(events[0].starts_with("creating the base image"), "{events:?}");
        assert_eq!(events[1..], ["base image: unpacking"]);
    }
}
