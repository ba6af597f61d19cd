//! Reads the host's memory from the kernel's files.

use super::gauge::Sample;
use crate::api::load::meminfo_bytes;
use crate::cgroup::{Group, field};
use std::path::Path;

/// Exists if this host is a container.
const CONTAINER_FILE: &str = "/run/systemd/container";

#[derive(Debug)]
pub enum Source {
    Machine,
    /// `/proc` describes the machine around this host, which may limit the host's cgroup.
    Container(Group),
}

impl Source {
    pub fn of_this_host() -> Self {
        let v1 = Path::new("/sys/fs/cgroup/memory");
        if !Path::new(CONTAINER_FILE).exists() {
            Self::Machine
        } else if v1.exists() {
            Self::Container(Group::V1(v1.into()))
        } else {
            Self::Container(Group::V2("/sys/fs/cgroup".into()))
        }
    }

    pub fn sample(&self) -> Sample {
        let files = ["/proc/meminfo", "/proc/pressure/memory", "/proc/spl/kstat/zfs/arcstats"];
        let [meminfo, pressure, zfs] = files.map(read);
        let machine = parse_sample(&meminfo, &pressure, &zfs);
        match self {
            Self::Machine => machine,
            Self::Container(group) => within_limit(machine, group).unwrap_or(machine),
        }
    }

    /// The number of processes that the kernel has killed on this host.
    pub fn count_kills(&self) -> Option<u64> {
        match self {
            Self::Machine => field(&read("/proc/vmstat"), "oom_kill"),
            Self::Container(group) => field(&group.read("memory.events")?, "oom_kill"),
        }
    }
}

fn read(path: &str) -> String {
    std::fs::read_to_string(path).unwrap_or_default()
}

fn parse_sample(meminfo: &str, pressure: &str, zfs: &str) -> Sample {
    // The kernel does not count the cache of ZFS as available. A line has a name, a type and a value.
    let [cache, min_cache] = ["size", "c_min"].map(|name| {
        let value = zfs.split_whitespace().skip_while(|word| *word != name).nth(2);
        value.and_then(|value| value.parse::<u64>().ok()).unwrap_or_default()
    });
    let stall = pressure.split_once("full avg10=").and_then(|(_, rest)| rest.split(' ').next());
    Sample {
        total: meminfo_bytes(meminfo, "MemTotal:"),
        available: meminfo_bytes(meminfo, "MemAvailable:") + cache.saturating_sub(min_cache),
        free_swap: meminfo_bytes(meminfo, "SwapFree:"),
        stall_percent: stall.and_then(|percent| percent.parse().ok()).unwrap_or_default(),
    }
}

/// `None` if the group may use all of the machine's memory.
fn within_limit(machine: Sample, group: &Group) -> Option<Sample> {
    let number = |name| group.read(name)?.trim().parse::<u64>().ok();
    let stat = group.read("memory.stat")?;
    let (limit, used, cache) = match group {
        Group::V1(_) => (
            field(&stat, "hierarchical_memory_limit")?,
            number("memory.usage_in_bytes")?,
            ["total_active_file", "total_inactive_file"],
        ),
        Group::V2(_) => {
            (number("memory.max")?, number("memory.current")?, ["active_file", "inactive_file"])
        }
    };
    let cache: u64 = cache.into_iter().filter_map(|name| field(&stat, name)).sum();
    let available = limit.saturating_sub(used.saturating_sub(cache)).min(machine.available);
    (limit < machine.total).then_some(Sample { total: limit, available, ..machine })
}

#[cfg(test)]
mod tests {
    use super::super::gauge::MIB;
    use super::*;

    #[test]
    fn the_files_of_the_kernel_are_parsed() {
        let meminfo = "MemTotal:  716800 kB\nMemAvailable:  10240 kB\nSwapFree:  1024 kB\n";
        let pressure = "some avg10=60.00 avg60=9.41 total=9\nfull avg10=41.50 avg60=7.00 total=8\n";
        let zfs = "c_min    4    1048576\nsize     4    3145728\n";
        let bare =
            Sample { total: 700 * MIB, available: 10 * MIB, free_swap: MIB, stall_percent: 0.0 };
        assert_eq!(parse_sample(meminfo, "", ""), bare);
        let expected = Sample { available: 12 * MIB, stall_percent: 41.5, ..bare };
        assert_eq!(parse_sample(meminfo, pressure, zfs), expected);
    }

    #[test]
    fn a_container_has_the_memory_of_its_group() {
        let folder = tempfile::tempdir().unwrap();
        let write = |name, text| std::fs::write(folder.path().join(name), text).unwrap();
        write("memory.stat", "anon 500\nactive_file 60\ninactive_file 40\n");
        write("memory.current", "650\n");
        let machine = Sample { total: 9000, available: 8000, ..Sample::default() };
        let with_limit = |limit| {
            write("memory.max", limit);
            within_limit(machine, &Group::V2(folder.path().into()))
        };
        assert_eq!(with_limit("700\n"), Some(Sample { total: 700, available: 150, ..machine }));
        assert_eq!([with_limit("max\n"), with_limit("9000\n")], [None, None]);
    }
}
