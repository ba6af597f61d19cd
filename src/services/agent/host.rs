//! Describes the host to the masters: its resources, as Mesos determines them, and its attributes.

use crate::AgentError;
use mesoform_mesos::{
    AgentInfo, Attribute, Extra, Range, Ranges, Resource, ValueType, online_cores,
};
use mesoform_settings::{AgentSettings, ResourceSettings};
use nix::sys::statvfs::statvfs;
use std::path::Path;

const MIB: u64 = 1024 * 1024;
/// Memory that is not offered, in MiB.
const MEM_RESERVE: u64 = 1024;
/// Disk space that is not offered, in MiB.
const DISK_RESERVE: u64 = 5 * 1024;

/// The id of the present boot.
pub fn boot_id() -> Result<String, AgentError> {
    let path = "/proc/sys/kernel/random/boot_id";
    let id = std::fs::read_to_string(path);
    let id = id.map_err(|e| AgentError::Host { what: "the boot id", cause: e.to_string() })?;
    Ok(id.trim().to_owned())
}

/// The description of the agent for the masters. `port`: the port of the agent's API.
pub fn info(settings: &AgentSettings, work_dir: &Path, port: u16) -> Result<AgentInfo, AgentError> {
    Ok(AgentInfo {
        hostname: settings.hostname.clone(),
        port: Some(port),
        resources: resources(&settings.resources, work_dir)?,
        attributes: attributes(settings),
        id: None,
        address: Some(settings.address.clone()),
        scheme: Some(settings.http.scheme.as_str().to_owned()),
        extra: Extra::new(),
    })
}

fn resources(configured: &ResourceSettings, work_dir: &Path) -> Result<Vec<Resource>, AgentError> {
    let ports = configured.ports.clone().unwrap_or_else(|| vec![ResourceSettings::DEFAULT_PORTS]);
    let cpus = match configured.cpus {
        Some(cpus) => cpus,
        None => cores()?,
    };
    let mem = match configured.mem {
        Some(mem) => mem,
        None => offered(memory_mib()?, MEM_RESERVE),
    };
    let disk = match configured.disk {
        Some(disk) => disk,
        None => offered(disk_mib(work_dir)?, DISK_RESERVE),
    };
    Ok(vec![
        Resource::scalar("cpus", cpus),
        Resource::scalar("mem", mem),
        Resource::scalar("disk", disk),
        Resource::ranges(
            "ports",
            ports.into_iter().map(|(first, last)| (first.into(), last.into())),
        ),
    ])
}

/// The amount to offer: `total` minus `reserve`, but at least half of `total`.
fn offered(total: u64, reserve: u64) -> f64 {
    let offered = if total < 2 * reserve { total / 2 } else { total - reserve };
    offered as f64
}

pub fn cores() -> Result<f64, AgentError> {
    online_cores().ok_or_else(|| AgentError::Host {
        what: "the number of cores",
        cause: "the system does not report it; set `resources.cpus`".into(),
    })
}

fn memory_mib() -> Result<u64, AgentError> {
    let text = std::fs::read_to_string("/proc/meminfo").unwrap_or_default();
    parse_memory(&text).ok_or_else(|| AgentError::Host {
        what: "the memory",
        cause: "/proc/meminfo has no MemTotal; set `resources.mem`".into(),
    })
}

fn parse_memory(meminfo: &str) -> Option<u64> {
    let line = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    let kib: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kib / 1024)
}

fn disk_mib(dir: &Path) -> Result<u64, AgentError> {
    let stat = statvfs(dir)
        .map_err(|e| AgentError::Host { what: "the size of the disk", cause: e.to_string() })?;
    Ok((stat.blocks() as u64).saturating_mul(stat.fragment_size() as u64) / MIB)
}

/// The used fraction of the file system (0 to 1), as `df` shows it. Blocks that are reserved for root do not count.
pub fn disk_usage(dir: &Path) -> Option<f64> {
    let stat = statvfs(dir).ok()?;
    let used = stat.blocks().saturating_sub(stat.blocks_free()) as f64;
    let total = used + stat.blocks_available() as f64;
    (total > 0.0).then(|| used / total)
}

fn attributes(settings: &AgentSettings) -> Vec<Attribute> {
    let mut all: Vec<Attribute> =
        settings.attributes.iter().map(|a| attribute(&a.name, &a.value)).collect();
    for (name, value) in [("arch", std::env::consts::ARCH), ("os", std::env::consts::OS)] {
        if !all.iter().any(|a| a.name == name) {
            all.push(Attribute::text(name, value));
        }
    }
    all
}

/// As in Mesos, a value is a number, ranges such as `[1-5,8-9]`, or text. Numbers that would lose
/// digits, such as serial numbers and `01`, stay text. Fractions and ranges also keep their text, since
/// constraints may expect `22.10`.
fn attribute(name: &str, value: &str) -> Attribute {
    const MAX_DIGITS: usize = 15;
    let is_decimal =
        value.len() <= MAX_DIGITS && value.bytes().all(|b| b.is_ascii_digit() || b == b'.');
    let is_padded = matches!(value.as_bytes(), [b'0', b'0'..=b'9', ..]);
    let text = Attribute::text(name, value);
    if let Some(number) = value.parse().ok().filter(|_| is_decimal && !is_padded) {
        let text = text.text.filter(|_| value.contains('.'));
        return Attribute { text, ..Attribute::scalar(name, number) };
    }
    let range = |text: &str| {
        let (begin, end) = text.split_once('-')?;
        let (begin, end) = (begin.trim().parse().ok()?, end.trim().parse().ok()?);
        (begin <= end).then_some(Range { begin, end })
    };
    let list = value.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    match list.and_then(|list| list.split(',').map(range).collect()) {
        Some(range) => {
            Attribute { kind: ValueType::Ranges, ranges: Some(Ranges { range }), ..text }
        }
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attributes_have_the_types_of_mesos() {
        for (value, kind, shown) in [
            ("1.0", ValueType::Scalar, "1"),
            ("[1-5, 8-9]", ValueType::Ranges, "[1-5,8-9]"),
            ("1.2.3", ValueType::Text, "1.2.3"),
            ("1e5", ValueType::Text, "1e5"),
            ("01", ValueType::Text, "01"),
            ("0.5", ValueType::Scalar, "0.5"),
            ("[a-b]", ValueType::Text, "[a-b]"),
            ("12345678901234567", ValueType::Text, "12345678901234567"),
        ] {
            let found = attribute("level", value);
            assert_eq!(found.value_text(), value);
            let text = found.text.clone().filter(|_| kind == ValueType::Text);
            let found = Attribute { text, ..found };
            assert_eq!((found.kind, found.value_text().as_str()), (kind, shown));
        }
    }

    #[test]
    fn disk_usage_is_that_of_df() {
        let folder = std::env::temp_dir();
        let df = std::process::Command::new("df").arg("-P").arg(&folder).output().unwrap();
        let text = String::from_utf8(df.stdout).unwrap();
        let percent =
            text.split_whitespace().find_map(|word| word.strip_suffix('%')?.parse::<f64>().ok());
        // `df` rounds up, and other tests write to the same disk.
        let found = 100.0 * disk_usage(&folder).unwrap();
        assert!((found - percent.unwrap()).abs() < 3.0, "{found} %, but\n{text}");
    }

    #[test]
    fn some_memory_is_kept_for_the_system() {
        assert_eq!(offered(1000, MEM_RESERVE), 500.0);
        assert_eq!(offered(2048, MEM_RESERVE), 1024.0);
        assert_eq!(offered(8192, MEM_RESERVE), 7168.0);
        assert_eq!(offered(10_000, DISK_RESERVE), 5000.0);
    }

    #[test]
    fn meminfo_is_read() {
        assert_eq!(parse_memory("MemTotal:       24689548 kB\nMemFree: 1 kB\n"), Some(24110));
        assert_eq!(parse_memory("nothing"), None);
    }

    #[test]
    fn settings_override_detected_resources() {
        let configured = ResourceSettings {
            cpus: Some(0.5),
            ports: Some(vec![(1, 2), (5, 6)]),
            ..Default::default()
        };
        let found = resources(&configured, Path::new("/")).unwrap();
        assert_eq!(found[0], Resource::scalar("cpus", 0.5));
        assert_eq!(found[3], Resource::ranges("ports", [(1, 2), (5, 6)]));
        assert!(found[1].scalar.unwrap().value > 0.0);
    }
}
