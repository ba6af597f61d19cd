//! The disk of a machine: an overlay over the base image, with the machine's own settings.

use super::image::unit;
use super::keys::Keys;
use crate::network::Network;
use crate::{Binary, MachineError};
use nix::errno::Errno;
use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;

/// Units that a container does not need.
const MASKED_UNITS: [&str; 5] = [
    "apt-daily.timer",
    "apt-daily-upgrade.timer",
    "console-getty.service",
    "e2scrub_reap.service",
    "systemd-firstboot.service",
];

/// The folders in `/var/lib` in which container engines store images. They cannot be part of the
/// machine's overlay, since the engines create overlays in them.
const STORAGE_FOLDERS: [&str; 3] = ["docker", "containerd", "containers"];

const GATEWAY_SETTINGS: &str = "etc/systemd/network/10-host0.network.d/gateway.conf";
const RESOLV_CONF: &str = "etc/resolv.conf";

/// The parts that all new disks have in common.
pub(super) struct DiskContent<'a> {
    pub base: &'a Path,
    pub keys: &'a Keys,
    pub binary: Option<&'a Binary>,
}

/// Mounts the overlay at `dir/root`, unless it is mounted.
pub(super) fn mount(dir: &Path, base: &Path) -> Result<(), MachineError> {
    let root = dir.join("root");
    for name in ["upper", "work", "root"] {
        let folder = dir.join(name);
        fs::create_dir_all(&folder).map_err(MachineError::file(folder))?;
    }
    if root.join("etc").exists() {
        return Ok(());
    }
    let options = format!(
        "lowerdir={},upperdir={},workdir={}",
        escaped(base),
        escaped(&dir.join("upper")),
        escaped(&dir.join("work"))
    );
    mesoform_platform::mount_overlay(&root, &options).map_err(|errno| {
        let cause = format!(
            "cannot mount an overlay ({errno}); use a folder on a local disk with ext4, xfs or btrfs, not in the \
             file system of a container"
        );
        MachineError::File { path: root, cause }
    })
}

/// Escapes the characters that separate options and folders in the options of overlayfs and of `--bind`.
fn escaped(path: &Path) -> String {
    let path = path.display().to_string();
    path.replace('\\', "\\\\").replace(',', "\\,").replace(':', "\\:")
}

/// Unmounts the overlay at `dir/root`.
pub(super) fn unmount(dir: &Path) -> Result<(), Errno> {
    match mesoform_platform::unmount(&dir.join("root")) {
        // These errors mean that the folder is not mounted, or does not exist.
        Ok(()) | Err(Errno::EINVAL | Errno::ENOENT) => Ok(()),
        Err(errno) => Err(errno),
    }
}

/// Creates the folders for container engines in `dir/storage`, except those for which the base
/// image has content: a mount would hide it.
pub(super) fn create_storage(dir: &Path) -> Result<(), MachineError> {
    for name in STORAGE_FOLDERS {
        let in_image = fs::read_dir(dir.join("root/var/lib").join(name));
        if !in_image.is_ok_and(|mut entries| entries.next().is_some()) {
            let folder = dir.join("storage").join(name);
            fs::create_dir_all(&folder).map_err(MachineError::file(folder))?;
        }
    }
    Ok(())
}

/// The arguments of systemd-nspawn that mount the folders of [`create_storage`]. Disks of older
/// versions have none.
pub(super) fn storage_mounts(dir: &Path) -> Vec<String> {
    let mount = |name: &str| {
        let folder = dir.join("storage").join(name);
        folder.is_dir().then(|| format!("--bind={}:/var/lib/{name}", escaped(&folder)))
    };
    STORAGE_FOLDERS.into_iter().filter_map(mount).collect()
}

pub(super) fn has_gateway(root: &Path) -> bool {
    root.join(GATEWAY_SETTINGS).exists()
}

pub(super) fn add_gateway(root: &Path, network: &Network) -> Result<(), MachineError> {
    write(&root.join(RESOLV_CONF), &format!("nameserver {}\n", network.name_server()), 0o644)?;
    let settings = format!("[Network]\nGateway={}\n", network.gateway());
    write(&root.join(GATEWAY_SETTINGS), &settings, 0o644)
}

pub(super) fn remove_gateway(root: &Path) -> Result<(), MachineError> {
    write(&root.join(RESOLV_CONF), "", 0o644)?;
    let settings = root.join(GATEWAY_SETTINGS);
    fs::remove_file(&settings).map_err(MachineError::file(settings))
}

/// Copies the binary, with the mode that `mesoform up` expects.
pub(super) async fn install_binary(root: &Path, binary: &Binary) -> Result<(), MachineError> {
    let path = root.join(binary.installed.strip_prefix("/").unwrap_or(&binary.installed));
    let (file, to) = (binary.file.clone(), path.clone());
    let copy_task = tokio::task::spawn_blocking(move || {
        prepare_path(&to)?;
        fs::copy(&file, &to)?;
        fs::set_permissions(&to, fs::Permissions::from_mode(0o755))
    });
    copy_task.await.unwrap_or_else(|error| Err(error.into())).map_err(MachineError::file(path))
}

/// Writes the host name, the network settings and the operator's SSH key, and enables the network and sshd.
pub(super) fn write_settings(
    root: &Path,
    name: &str,
    address: Ipv4Addr,
    public_key: &str,
) -> Result<(), MachineError> {
    let network = format!(
        "[Match]\nName=host0\n\n[Network]\nAddress={address}/24\nLinkLocalAddressing=no\nIPv6AcceptRA=no\n"
    );
    let hosts = format!("127.0.0.1\tlocalhost\n127.0.1.1\t{name}\n::1\tlocalhost ip6-localhost\n");
    for (path, text, mode) in [
        ("etc/hostname", format!("{name}\n"), 0o644),
        ("etc/hosts", hosts, 0o644),
        ("etc/systemd/network/10-host0.network", network, 0o644),
        ("etc/machine-id", format!("{:032x}\n", rand::random::<u128>()), 0o444),
        (RESOLV_CONF, String::new(), 0o644),
        ("root/.ssh/authorized_keys", public_key.to_owned(), 0o600),
    ] {
        write(&root.join(path), &text, mode)?;
    }
    for masked in MASKED_UNITS {
        link("/dev/null".as_ref(), &root.join("etc/systemd/system").join(masked))?;
    }
    let wants = root.join("etc/systemd/system/multi-user.target.wants");
    for service in ["systemd-networkd.service", "ssh.service", "sshd.service"] {
        if let Some(unit) = unit(root, service) {
            link(&unit, &wants.join(service))?;
        }
    }
    Ok(())
}

fn write(path: &Path, text: &str, mode: u32) -> Result<(), MachineError> {
    let result = prepare_path(path).and_then(|()| {
        fs::write(path, text)?;
        fs::set_permissions(path, fs::Permissions::from_mode(mode))
    });
    result.map_err(MachineError::file(path))
}

fn link(target: &Path, path: &Path) -> Result<(), MachineError> {
    prepare_path(path).and_then(|()| symlink(target, path)).map_err(MachineError::file(path))
}

/// Creates the parent folders, and removes an existing file: it may be a symlink to a path outside of the disk.
fn prepare_path(path: &Path) -> std::io::Result<()> {
    if let Some(folder) = path.parent() {
        fs::create_dir_all(folder)?;
    }
    match fs::remove_file(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}
