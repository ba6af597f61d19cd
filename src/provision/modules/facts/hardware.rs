use super::{Facts, file_text};
use mesoform_hostfiles::Mount;
use nix::sys::statvfs::{Statvfs, statvfs};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::mpsc::{Receiver, channel};
use std::thread::Builder;
use std::time::{Duration, Instant};

/// The types of chassis in SMBIOS, by their numbers.
const FORM_FACTORS: &str = "Unknown,Other,Unknown,Desktop,Low Profile Desktop,Pizza Box,Mini Tower,Tower,Portable,\
    Laptop,Notebook,Hand Held,Docking Station,All In One,Sub Notebook,Space-saving,Lunch Box,Main Server Chassis,\
    Expansion Chassis,Sub Chassis,Bus Expansion Chassis,Peripheral Chassis,RAID Chassis,Rack Mount Chassis,\
    Sealed-case PC,Multi-system,CompactPCI,AdvancedTCA,Blade,Blade Enclosure,Tablet,Convertible,Detachable,\
    IoT Gateway,Embedded PC,Mini PC,Stick PC";

/// Memory, processors, DMI and mounts. `timeout` limits the time to query file system sizes.
pub fn facts(timeout: Duration) -> Facts {
    let mut facts = Facts::new();
    facts.extend(memory());
    facts.extend(processors());
    facts.extend(dmi());
    facts.insert("mounts".into(), mounts(Mount::current(), timeout, statvfs));
    let uptime = file_text("/proc/uptime");
    let seconds = uptime.split('.').next().and_then(|seconds| seconds.parse::<u64>().ok());
    facts.insert("uptime_seconds".into(), seconds.into());
    facts
}

fn memory() -> Facts {
    let info = file_text("/proc/meminfo");
    let mib = |name: &str| {
        let line = info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        let kib = line.and_then(|rest| rest.split_whitespace().next()?.parse::<u64>().ok());
        kib.unwrap_or(0) / 1024
    };
    let (total, free, cached) = (mib("MemTotal"), mib("MemFree"), mib("Cached") + mib("Buffers"));
    let (swap, swap_free) = (mib("SwapTotal"), mib("SwapFree"));
    let detail = json!({
        "real": { "total": total, "free": free, "used": total.saturating_sub(free) },
        "nocache": { "free": free + cached, "used": total.saturating_sub(free + cached) },
        "swap": {
            "total": swap, "free": swap_free, "used": swap.saturating_sub(swap_free), "cached": mib("SwapCached"),
        },
    });
    let mut facts = Facts::new();
    for (name, value) in [
        ("memtotal_mb", json!(total)),
        ("memfree_mb", json!(free)),
        ("swaptotal_mb", json!(swap)),
        ("swapfree_mb", json!(swap_free)),
        ("memory_mb", detail),
    ] {
        facts.insert(name.to_owned(), value);
    }
    facts
}

fn processors() -> Facts {
    let info = file_text("/proc/cpuinfo");
    let values = |name: &str| -> Vec<String> {
        let line = |line: &str| {
            let (key, value) = line.split_once(':')?;
            (key.trim() == name).then(|| value.trim().to_owned())
        };
        info.lines().filter_map(line).collect()
    };
    let logical_cpus = values("processor").len().max(1);
    let sockets = values("physical id").into_iter().collect::<BTreeSet<_>>().len().max(1);
    let cores = values("cpu cores").first().and_then(|cores| cores.parse::<usize>().ok());
    let cores = cores.unwrap_or(1).max(1);
    let threads = (logical_cpus / (sockets * cores)).max(1);
    let mut descriptions = Vec::new();
    for (index, model) in values("model name").into_iter().enumerate() {
        let vendor = values("vendor_id").get(index).cloned().unwrap_or_default();
        descriptions.extend([index.to_string(), vendor, model]);
    }
    let mut facts = Facts::new();
    for (name, value) in [
        ("processor", json!(descriptions)),
        ("flags", values("flags").last().into_iter().flat_map(|flags| flags.split(' ')).collect()),
        ("processor_count", json!(sockets)),
        ("processor_cores", json!(cores)),
        ("processor_threads_per_core", json!(threads)),
        ("processor_vcpus", json!(logical_cpus)),
        (
            "processor_nproc",
            json!(std::thread::available_parallelism().map_or(logical_cpus, usize::from)),
        ),
    ] {
        facts.insert(name.to_owned(), value);
    }
    facts
}

fn dmi() -> Facts {
    let mut facts = Facts::new();
    for (name, file) in [
        ("system_vendor", "sys_vendor"),
        ("product_name", "product_name"),
        ("product_version", "product_version"),
        ("product_serial", "product_serial"),
        ("product_uuid", "product_uuid"),
        ("bios_vendor", "bios_vendor"),
        ("bios_version", "bios_version"),
        ("bios_date", "bios_date"),
        ("board_name", "board_name"),
        ("board_vendor", "board_vendor"),
        ("board_asset_tag", "board_asset_tag"),
        ("board_serial", "board_serial"),
        ("board_version", "board_version"),
        ("chassis_asset_tag", "chassis_asset_tag"),
        ("chassis_serial", "chassis_serial"),
        ("chassis_vendor", "chassis_vendor"),
        ("chassis_version", "chassis_version"),
        ("form_factor", "chassis_type"),
    ] {
        let mut value = file_text(Path::new("/sys/devices/virtual/dmi/id").join(file));
        if let Some(number) = value.parse().ok().filter(|_| name == "form_factor") {
            FORM_FACTORS.split(',').nth(number).unwrap_or("Unknown").clone_into(&mut value);
        }
        let value = if value.is_empty() { "NA".to_owned() } else { value };
        facts.insert(name.to_owned(), value.into());
    }
    facts
}

/// The mounts of devices and network file systems in `table`.
/// `measure` reads their sizes. A size is omitted if it is not known within `timeout`, since
/// `statvfs` blocks while the server of a network file system is unreachable.
fn mounts(
    table: Vec<Mount>,
    timeout: Duration,
    measure: fn(&str) -> nix::Result<Statvfs>,
) -> Value {
    let (mut mounts, uuids) =
        (Vec::new(), super::devices::links_in(Path::new("/dev/disk/by-uuid")));
    for Mount { source: device, mount_point: point, kind, options } in table {
        // As in Ansible, other mounts such as `/proc` are left out.
        if !device.starts_with('/') && !device.contains(":/") || kind == "none" {
            continue;
        }
        let name = Path::new(&device).canonicalize().unwrap_or_default();
        let uuid = name.file_name().and_then(|name| uuids.get(name.to_str()?)?.first());
        let mount = json!({
            "device": device, "mount": point, "fstype": kind, "options": options, "dump": 0, "passno": 0,
            "uuid": uuid.map_or("N/A", String::as_str),
        });
        let (send, size) = channel();
        // If the thread cannot start, the size of the mount is omitted.
        let _ = Builder::new().spawn(move || send.send(measure(&point)));
        // A later mount hides an earlier one at the same path.
        match mounts.iter().position(|(earlier, _): &(Value, _)| earlier["mount"] == mount["mount"])
        {
            Some(at) => mounts[at] = (mount, size),
            None => mounts.push((mount, size)),
        }
    }
    let begin = Instant::now();
    let with_size = |(mut mount, size): (Value, Receiver<nix::Result<Statvfs>>)| {
        if let Ok(Ok(stats)) = size.recv_timeout(timeout.saturating_sub(begin.elapsed())) {
            add_size(&mut mount, &stats);
        }
        mount
    };
    mounts.into_iter().map(with_size).collect()
}

fn add_size(mount: &mut Value, stats: &Statvfs) {
    #[allow(clippy::useless_conversion, reason = "the types differ between C libraries")]
    let (size, total, free) = (
        u64::from(stats.fragment_size()),
        u64::from(stats.blocks()),
        u64::from(stats.blocks_available()),
    );
    mount["size_total"] = json!(size.saturating_mul(total));
    mount["size_available"] = json!(size.saturating_mul(free));
    mount["block_size"] = json!(stats.block_size());
    mount["block_total"] = json!(total);
    mount["block_available"] = json!(free);
    mount["block_used"] = json!(total.saturating_sub(free));
    mount["inode_total"] = json!(stats.files());
    mount["inode_available"] = json!(stats.files_available());
    mount["inode_used"] = json!(stats.files().saturating_sub(stats.files_available()));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unreachable_network_file_system_does_not_block_the_facts() {
        let table =
            "srv:/data /data nfs4 rw 0 0\n/dev/sda1 / ext4 rw 0 0\ntmpfs /tmp tmpfs rw 0 0\n";
        let measure = |point: &str| match point {
            "/data" => loop {
                std::thread::park();
            },
            point => statvfs(point),
        };
        let table = table.lines().filter_map(Mount::from_fstab_line).collect();
        let mounts = mounts(table, Duration::from_millis(200), measure);
        let points: Vec<&Value> = mounts.as_array().unwrap().iter().map(|m| &m["mount"]).collect();
        assert_eq!(points, ["/data", "/"]);
        assert!(mounts[0].get("size_total").is_none());
    }
}
