//! Disks and their partitions.

use super::{Facts, file_text};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// Maps each device to the names of its symlinks in a folder such as `/dev/disk/by-uuid`.
pub type Links = BTreeMap<String, Vec<String>>;

/// The facts `devices` and `device_links`. `blocks` is the folder `/sys/block`, and `disks` the folder `/dev/disk`.
pub fn facts(blocks: &Path, disks: &Path) -> Facts {
    let links = [
        ("ids", links_in(&disks.join("by-id"))),
        ("uuids", links_in(&disks.join("by-uuid"))),
        ("labels", links_in(&disks.join("by-label"))),
        ("masters", masters(blocks)),
    ];
    let mut devices = Map::new();
    for name in names_in(blocks) {
        devices.insert(name.clone(), device(&name, &blocks.join(&name), &links));
    }
    let links: Map<String, Value> =
        links.into_iter().map(|(kind, links)| (kind.to_owned(), json!(links))).collect();
    Facts::from_iter([("devices".into(), devices.into()), ("device_links".into(), links.into())])
}

/// The names in a folder, sorted. Empty if it cannot be read.
fn names_in(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let mut names: Vec<String> =
        entries.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    names.sort();
    names
}

pub fn links_in(folder: &Path) -> Links {
    let mut links = Links::new();
    for name in names_in(folder) {
        let target = fs::read_link(folder.join(&name)).unwrap_or_default();
        if let Some(device) = target.file_name() {
            links.entry(device.to_string_lossy().into_owned()).or_default().push(name);
        }
    }
    links
}

/// Maps each device to the devices built on top of it, such as RAID arrays.
fn masters(blocks: &Path) -> Links {
    let mut masters = Links::new();
    for name in names_in(blocks) {
        for part in names_in(&blocks.join(&name).join("slaves")) {
            masters.entry(part).or_default().push(name.clone());
        }
    }
    masters
}

/// `folder` is the device's folder in `/sys/block`.
fn device(name: &str, folder: &Path, links: &[(&str, Links)]) -> Value {
    let text = |file: &str| match file_text(folder.join(file)) {
        text if text.is_empty() => Value::Null,
        text => text.into(),
    };
    let partitions = names_in(folder).into_iter().filter(|other| is_partition(name, other));
    let with_fields = |part: String| {
        let fields = partition(&part, &folder.join(&part), links);
        (part, fields)
    };
    let partitions: Map<String, Value> = partitions.map(with_fields).collect();
    let discard = match text("queue/discard_max_hw_bytes") == "0" {
        true => "0".into(),
        false => text("queue/discard_granularity"),
    };
    let scheduler = file_text(folder.join("queue/scheduler"));
    let scheduler = scheduler.split_once('[').and_then(|(_, rest)| rest.split_once(']'));
    let mut device = json!({
        "virtual": 1,
        "links": links_of(name, links),
        "vendor": text("device/vendor"),
        "model": text("device/model"),
        "sas_address": text("device/sas_address"),
        "sas_device_handle": text("device/sas_device_handle"),
        "removable": text("removable"),
        "rotational": text("queue/rotational"),
        "support_discard": discard,
        "scheduler_mode": scheduler.map_or("", |(mode, _)| mode),
        "partitions": partitions,
        "host": "",
    });
    let serial = text("device/serial");
    if !serial.is_null() {
        device["serial"] = serial;
    }
    let mut ids = links.iter().flat_map(|(_, links)| links.get(name)).flatten();
    if let Some(wwn) = ids.find_map(|id| id.strip_prefix("wwn-")) {
        device["wwn"] = wwn.into();
    }
    add_size(&mut device, folder);
    device
}

fn partition(name: &str, folder: &Path, links: &[(&str, Links)]) -> Value {
    let links = links_of(name, links);
    let uuid = links["uuids"][0].clone();
    let mut partition =
        json!({ "links": links, "start": file_text(folder.join("start")), "uuid": uuid });
    add_size(&mut partition, folder);
    partition
}

/// Whether `entry_name` is a partition of the disk `name`: `sda1`, or `nvme0n1p1`.
fn is_partition(name: &str, entry_name: &str) -> bool {
    let number = entry_name.strip_prefix(name).map(|rest| rest.strip_prefix('p').unwrap_or(rest));
    number.is_some_and(|number| !number.is_empty() && number.bytes().all(|b| b.is_ascii_digit()))
}

fn links_of(name: &str, links: &[(&str, Links)]) -> Value {
    let links_of_kind = |(kind, links): &(&str, Links)| {
        ((*kind).to_owned(), json!(links.get(name).cloned().unwrap_or_default()))
    };
    Value::Object(links.iter().map(links_of_kind).collect())
}

/// Adds the size of a disk or partition, and the device-mapper volumes that use it.
fn add_size(device: &mut Value, folder: &Path) {
    let sector_size = file_text(folder.join("queue/logical_block_size"));
    let sector_size = if sector_size.is_empty() { "512".to_owned() } else { sector_size };
    // The kernel always counts sectors of 512 bytes.
    let bytes = file_text(folder.join("size")).parse::<u64>().unwrap_or(0).saturating_mul(512);
    let sectors = bytes / sector_size.parse::<u64>().unwrap_or(512).max(1);
    let holders = names_in(&folder.join("holders")).into_iter();
    let holders = holders.filter(|name| name.starts_with("dm-"));
    let holders = holders.map(|name| {
        let volume = file_text(folder.join("holders").join(&name).join("dm/name"));
        if volume.is_empty() { name } else { volume }
    });
    device["holders"] = holders.collect();
    device["sectorsize"] = sector_size.into();
    device["sectors"] = sectors.into();
    device["size"] = human_size(bytes).into();
}

/// A size as Ansible writes it, such as `256.00 GB`.
fn human_size(bytes: u64) -> String {
    const UNITS: [&str; 6] = ["Bytes", "KB", "MB", "GB", "TB", "PB"];
    let (mut size, mut unit) = (bytes as f64, 0);
    while size >= 1024.0 && unit + 1 < UNITS.len() {
        size /= 1024.0;
        unit += 1;
    }
    format!("{size:.2} {}", UNITS[unit])
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    #[test]
    fn disks_have_sizes_and_partitions() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        for (name, text) in [
            ("block/sda/size", "536870912"),
            ("block/sda/queue/scheduler", "none [mq-deadline]"),
            ("block/sda/sda1/size", "2048"),
            ("block/sda/sda1/holders/dm-0/dm/name", "vg-data"),
            ("block/loop0/size", "0"),
        ] {
            fs::create_dir_all(path(name).parent().unwrap()).unwrap();
            fs::write(path(name), text).unwrap();
        }
        fs::create_dir_all(path("disk/by-uuid")).unwrap();
        symlink("../../sda1", path("disk/by-uuid/1234")).unwrap();
        let facts = facts(&path("block"), &path("disk"));
        let devices = facts["devices"].as_object().unwrap();
        assert_eq!(devices.keys().collect::<Vec<_>>(), ["loop0", "sda"]);
        let (disk, partition) = (&devices["sda"], &devices["sda"]["partitions"]["sda1"]);
        assert_eq!(
            (&disk["size"], &disk["scheduler_mode"]),
            (&json!("256.00 GB"), &json!("mq-deadline"))
        );
        assert_eq!((&partition["size"], &partition["uuid"]), (&json!("1.00 MB"), &json!("1234")));
        assert_eq!(partition["holders"], json!(["vg-data"]));
        assert_eq!(facts["device_links"]["uuids"], json!({ "sda1": ["1234"] }));
    }
}
