use super::{Facts, file_text};
use mesoform_hostfiles::Mount;
use nix::sys::statvfs::{Statvfs, statvfs};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::mpsc::{Receiver, channel};
use std::thread::Builder;
use std::time::{Duration, Instant};

/// Memory, processors, DMI, mounts, the kernel's command line and virtualization. `timeout` limits the time to query
/// file system sizes.
pub fn facts(timeout: Duration) -> Facts {
    let mut facts = Facts::new();
    facts.extend(memory());
    facts.extend(processors());
    facts.extend(dmi());
    facts.insert("mounts".into(), mounts(Mount::current(), timeout, statvfs));
    let cmdline: serde_json::Map<String, Value> = file_text("/proc/cmdline")
        .split_whitespace()
        .map(|word| match word.split_once('=') {
            Some((name, value)) => (name.to_owned(), value.into()),
            None => (word.to_owned(), true.into()),
        })
        .collect();
    facts.insert("cmdline".into(), cmdline.clone().into());
    facts.insert("proc_cmdline".into(), cmdline.into());
    let uptime = file_text("/proc/uptime");
    let seconds = uptime.split('.').next().and_then(|seconds| seconds.parse::<u64>().ok());
    facts.insert("uptime_seconds".into(), seconds.into());
    let (kind, role) = virtualization();
    facts.insert("virtualization_type".into(), kind.into());
    facts.insert("virtualization_role".into(), role.into());
    facts.insert("is_chroot".into(), false.into());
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
        ("chassis_vendor", "chassis_vendor"),
    ] {
        let value = file_text(Path::new("/sys/devices/virtual/dmi/id").join(file));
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
    let mut mounts = Vec::new();
    for Mount { source: device, mount_point: point, kind, options } in table {
        // As in Ansible, other mounts such as `/proc` are left out.
        if !device.starts_with('/') && !device.contains(":/") || kind == "none" {
            continue;
        }
        let mount = json!({ "device": device, "mount": point, "fstype": kind, "options": options });
        let (send, size) = channel();
        // If the thread cannot start, the size of the mount is omitted.
        let _ = Builder::new().spawn(move || send.send(measure(&point)));
        mounts.push((mount, size));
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
}

/// The type of virtualization, and whether this machine is its `host` or `guest`.
fn virtualization() -> (&'static str, &'static str) {
    let product = file_text("/sys/devices/virtual/dmi/id/product_name");
    let vendor = file_text("/sys/devices/virtual/dmi/id/sys_vendor");
    let container = file_text("/run/systemd/container");
    let guest = match (container.as_str(), product.as_str(), vendor.as_str()) {
        ("docker", ..) => "docker",
        ("podman", ..) => "podman",
        ("lxc", ..) => "lxc",
        ("systemd-nspawn", ..) => "container",
        _ if Path::new("/.dockerenv").exists() => "docker",
        (_, "KVM" | "KVM Server" | "Bochs" | "Standard PC (Q35 + ICH9, 2009)", _)
        | (_, _, "QEMU") => "kvm",
        (_, "VirtualBox", _) => "virtualbox",
        (_, product, _) if product.starts_with("VMware") => "VMware",
        (_, "Virtual Machine", "Microsoft Corporation") => "VirtualPC",
        (_, _, "Amazon EC2" | "DigitalOcean" | "Hetzner" | "Google") => "kvm",
        _ if file_text("/proc/cpuinfo").contains(" hypervisor") => "kvm",
        _ if Path::new("/dev/kvm").exists() => return ("kvm", "host"),
        _ => return ("NA", "NA"),
    };
    (guest, "guest")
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
