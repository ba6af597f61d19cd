//! Resolves device names like cloud-init.

use crate::fields::{Fields, wrong_type};
use crate::host::HostReader;
use crate::yaml::Value;
use std::collections::BTreeMap;
use std::path::Path;

/// Reads `device_aliases`.
pub fn aliases(fields: &mut Fields<'_>) -> BTreeMap<String, String> {
    let Some(node) = fields.node("device_aliases") else { return BTreeMap::new() };
    let Value::Map(entries) = &node.value else {
        wrong_type(fields.errors, node, "device_aliases", "a mapping");
        return BTreeMap::new();
    };
    entries.iter().filter_map(|e| Some((e.key.clone(), e.node.scalar_text()?))).collect()
}

/// Path of a disk. Names that only a cloud provider defines need an alias.
pub fn disk_path(
    name: &str,
    aliases: &BTreeMap<String, String>,
    fields: &Fields<'_>,
) -> Option<String> {
    let name = aliases.get(name).map_or(name, String::as_str);
    if is_device_name(name) {
        return Some(format!("/dev/{name}"));
    }
    if name.starts_with('/') {
        return Some(name.to_owned());
    }
    let cause = format!("{}: {name} is not a disk of this host", fields.location);
    fields.errors.add(
        fields.line,
        cause,
        format!("add the device: device_aliases: {{{name}: /dev/sdb}}"),
    );
    None
}

/// `sdb.1` is the first partition of `sdb`. Dots in `/dev/disk` names have no such meaning.
pub fn split_partition_number(name: &str) -> Option<(&str, u32)> {
    let (disk, number) = name.rsplit_once('.').filter(|_| !name.starts_with("/dev/disk/"))?;
    Some((disk, number.parse().ok()?))
}

/// Path of a device on this host. The name of a disk stands for its first partition, if it has one. Like cloud-init,
/// returns `None` for other names: missing disks, paths of partitions (`/dev/sdb1`), and names that only a cloud
/// provider defines (`ephemeral0`).
pub fn device_path(
    reader: &dyn HostReader,
    name: &str,
    aliases: &BTreeMap<String, String>,
) -> Option<String> {
    if is_network_share(name) {
        return Some(name.to_owned());
    }
    let (device, part) = match name.rsplit_once('.') {
        Some((device, part)) => (device, Some(part)),
        None => (name, None),
    };
    let device = aliases.get(device).map_or(device, String::as_str);
    if is_cloud_device_name(device) {
        return None;
    }
    let device = if is_device_name(device) { format!("/dev/{device}") } else { device.to_owned() };
    let partition = find_partition(reader, &device, part.unwrap_or("1"));
    if part.is_some() && partition.is_none() {
        return None;
    }
    is_block_device(reader, &device, partition.as_deref()).then(|| partition.unwrap_or(device))
}

/// Whether the name has the form `server:/export`.
fn is_network_share(name: &str) -> bool {
    name.split_once(':').is_some_and(|(server, _)| !server.is_empty())
}

fn is_cloud_device_name(name: &str) -> bool {
    let numbered = ["ephemeral", "ebs"].iter().any(|prefix| name.starts_with(prefix));
    ["ami", "root", "swap"].contains(&name) || numbered
}

/// Whether the name is a device name without `/dev/`, such as `sda1`, `xvdh` or `sr0`.
fn is_device_name(name: &str) -> bool {
    let has_only_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    if let Some(number) = name.strip_prefix("sr") {
        return !number.is_empty() && has_only_digits(number);
    }
    let drivers = ["sd", "hd", "vd", "xsd", "xhd", "xvd"];
    let Some(rest) = drivers.iter().find_map(|driver| name.strip_prefix(*driver)) else {
        return false;
    };
    rest.strip_prefix(|letter: char| letter.is_ascii_lowercase()).is_some_and(has_only_digits)
}

/// Path of a partition, in any of the ways in which the kernel and udev name it.
fn find_partition(reader: &dyn HostReader, device: &str, number: &str) -> Option<String> {
    let names = ["", "p", "-part"].map(|separator| format!("{device}{separator}{number}"));
    names.into_iter().find(|name| reader.exists(Path::new(name)))
}

/// Whether the kernel has this disk, and this partition on it.
fn is_block_device(reader: &dyn HostReader, device: &str, partition: Option<&str>) -> bool {
    let kernel_name = |path: &str| {
        let canonical_path = reader.canonicalize(Path::new(path)).unwrap_or_else(|| path.into());
        canonical_path.file_name().map(|name| name.to_owned()).unwrap_or_default()
    };
    let disk = Path::new("/sys/block").join(kernel_name(device));
    let folder = match partition {
        Some(partition) => disk.join(kernel_name(partition)),
        None => disk,
    };
    reader.exists(&folder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_device_names_are_in_dev() {
        let short = ["sda", "sda1", "xvdh", "vdb2", "hdc", "sr0"];
        assert!(short.iter().all(|name| is_device_name(name)));
        let others = ["sdaa", "dd", "/dev/sda", "nvme0n1", "sr", "sd"];
        assert!(!others.iter().any(|name| is_device_name(name)));
        assert!(is_network_share("server:/x") && !is_network_share("LABEL=x"));
    }
}
