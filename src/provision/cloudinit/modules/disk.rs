//! Reads disks, their partitions and file systems.

use crate::host::HostReader;
use crate::{Action, CloudInitError, Command, Result};
use serde::Deserialize;
use std::path::Path;

/// A disk or partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Device {
    pub path: String,
    /// Type in `lsblk`: `disk`, `part`, `lvm`.
    pub kind: String,
    pub mount_point: Option<String>,
    pub signature: Option<Signature>,
}

/// A file system or another known signature.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Signature {
    pub kind: String,
    pub label: String,
}

/// Formats the type and label, for example `ext4 (data)`.
impl std::fmt::Display for Signature {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(if self.kind.is_empty() { "a file system" } else { &self.kind })?;
        if self.label.is_empty() { Ok(()) } else { write!(f, " ({})", self.label) }
    }
}

#[derive(Deserialize)]
struct LsblkOutput {
    blockdevices: Vec<LsblkDevice>,
}

#[derive(Deserialize)]
struct LsblkDevice {
    name: String,
    #[serde(rename = "type")]
    kind: Option<String>,
    mountpoint: Option<String>,
}

/// Returns a device and its child devices, such as partitions and logical
/// volumes. The device itself comes first.
///
/// # Errors
/// The device does not exist, or `lsblk` is missing.
pub fn devices(reader: &dyn HostReader, path: &str) -> Result<Vec<Device>> {
    require_program(reader, "lsblk", "util-linux")?;
    require_program(reader, "blkid", "util-linux")?;
    // `lsblk` uses the data of udev, which may still be processing a change.
    reader.query("udevadm", &["settle", "--timeout=30"]);
    let columns = ["--json", "--list", "--paths", "--output", "NAME,TYPE,MOUNTPOINT", path];
    let output = reader.query("lsblk", &columns);
    let listing = output.and_then(|output| serde_json::from_str::<LsblkOutput>(&output).ok());
    let listing = listing.filter(|listing| !listing.blockdevices.is_empty()).ok_or_else(|| {
        let remedy = "use a name that `lsblk` shows, or define it in device_aliases";
        CloudInitError::host(path, "the disk does not exist", remedy)
    })?;
    let device = |listed: LsblkDevice| Device {
        signature: signature(reader, &listed.name),
        kind: listed.kind.unwrap_or_default(),
        mount_point: listed.mountpoint,
        path: listed.name,
    };
    Ok(listing.blockdevices.into_iter().map(device).collect())
}

fn signature(reader: &dyn HostReader, path: &str) -> Option<Signature> {
    let output = reader.query("blkid", &["-c", "/dev/null", "-o", "export", path])?;
    let value = |name: &str| {
        let line = output.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='));
        // blkid escapes spaces and special characters.
        line.map(|value| value.replace('\\', ""))
    };
    Some(Signature { kind: value("TYPE")?, label: value("LABEL").unwrap_or_default() })
}

/// Whether the disk has neither partitions nor a known signature.
pub fn is_blank(reader: &dyn HostReader, disk: &str) -> bool {
    reader.query("wipefs", &[disk]).is_some_and(|signatures| signatures.trim().is_empty())
}

/// Checks that none of the devices that [`devices`] returned is in use.
///
/// # Errors
/// One of the devices is in use. Its data would be lost.
pub fn check_unused(devices: &[Device]) -> Result<()> {
    for (number, device) in devices.iter().enumerate() {
        if let Some(folder) = &device.mount_point {
            let cause = format!("it is in use ({folder})");
            return Err(CloudInitError::host(&device.path, cause, "unmount it first"));
        }
        if number > 0 && device.kind != "part" {
            let cause = format!("it is in use by {} ({})", device.path, device.kind);
            return Err(CloudInitError::host(&devices[0].path, cause, "remove that device first"));
        }
    }
    Ok(())
}

/// # Errors
/// The program is not installed.
pub fn require_program(reader: &dyn HostReader, program: &str, package: &str) -> Result<()> {
    let missing = || {
        CloudInitError::host(
            program,
            "it is not installed on this host",
            format!("install {package}"),
        )
    };
    reader.which(program).map(drop).ok_or_else(missing)
}

/// Name of a partition in the kernel: `sdb1`, `nvme0n1p1`.
pub fn partition_path(disk: &str, number: u32) -> String {
    let separator = if disk.ends_with(|c: char| c.is_ascii_digit()) { "p" } else { "" };
    format!("{disk}{separator}{number}")
}

/// Size of a disk in logical sectors, the unit of partition tables.
pub fn sectors(reader: &dyn HostReader, disk: &str) -> u64 {
    let sector_size = read_number(reader, disk, "queue/logical_block_size");
    bytes(reader, disk) / sector_size.filter(|bytes| *bytes > 0).unwrap_or(512)
}

/// Size of a disk or partition in bytes.
pub fn bytes(reader: &dyn HostReader, device: &str) -> u64 {
    // The kernel reports sizes in units of 512 bytes for all disks.
    read_number(reader, device, "size").unwrap_or_default().saturating_mul(512)
}

fn read_number(reader: &dyn HostReader, device: &str, file: &str) -> Option<u64> {
    let folder = Path::new("/sys/class/block").join(Path::new(device).file_name()?);
    reader.text(&folder.join(file)).ok()??.trim().parse().ok()
}

/// Makes the kernel read a new partition table.
pub fn reread_table(reader: &dyn HostReader, disk: &str) -> Action {
    Action::Run(match reader.which("partprobe").is_some() {
        true => Command::after_changes("partprobe", &[disk]),
        false => Command::after_changes("partx", &["--update", disk]),
    })
}
