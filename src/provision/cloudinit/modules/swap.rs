use crate::fields::{Fields, wrong_type};
use crate::host::HostReader;
use crate::yaml::{Node, Value};
use crate::{Action, Command, Result};
use mesoform_plan::{ChangeKind, ResourceKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Time limit for creating the file. Writing gigabytes takes a while on a slow disk.
const TIMEOUT: Duration = Duration::from_secs(3600);
const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;

/// A swap file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Swap {
    pub file: PathBuf,
    /// In bytes. `None`: as large as cloud-init suggests for the host's memory.
    size: Option<u64>,
    /// In bytes. Limits only the suggested size.
    max_size: Option<u64>,
}

impl Swap {
    /// Returns `None` if the size is missing or 0.
    pub fn read(fields: &mut Fields<'_>) -> Option<Self> {
        let node = fields.node("swap")?;
        let mut section = Fields::of(node, "swap", fields.errors)?;
        let file = section.text("filename").unwrap_or_else(|| "/swap.img".to_owned());
        if !file.starts_with('/') || file.contains(char::is_whitespace) {
            section.errors.add(
                section.line,
                "swap: filename is not an absolute path",
                "use an absolute path",
            );
        }
        let is_auto = |node: &Node| node.value == Value::Text("auto".to_owned());
        let size = section.node("size");
        let max_size =
            section.node("maxsize").and_then(|node| read_size(node, "swap: maxsize", &section));
        let size = match size {
            Some(node) if is_auto(node) => None,
            Some(node) => Some(read_size(node, "swap: size", &section)?),
            None => Some(0),
        };
        section.finish();
        (size != Some(0)).then_some(Self { file: file.into(), size, max_size })
    }

    /// Returns the actions that create the file if it is not in use, and whether the file will
    /// exist.
    pub fn actions(&self, reader: &dyn HostReader, fstab: &str) -> Result<(Vec<Action>, bool)> {
        let name = self.file.display().to_string();
        let begins_with_file = |line: &str| line.split_whitespace().next() == Some(&name);
        let swaps = reader.text(Path::new("/proc/swaps"))?.unwrap_or_default();
        let is_listed = swaps.lines().chain(fstab.lines()).any(begins_with_file);
        if is_listed && reader.exists(&self.file) {
            return Ok((Vec::new(), true));
        }
        let mib = self.bytes(reader)? / MIB;
        if mib == 0 {
            let text = "no swap file is created, since there is not enough space".to_owned();
            return Ok((vec![Action::Note(text)], false));
        }
        let command = Command::new(ChangeKind::Create, ResourceKind::File, &name)
            .with_reason(format!("{mib} MiB of swap"));
        let command =
            command.program("/bin/sh", &["-c", SCRIPT, "mesoform", &name, &mib.to_string()]);
        Ok((vec![Action::Run(command.with_timeout(TIMEOUT))], true))
    }

    fn bytes(&self, reader: &dyn HostReader) -> Result<u64> {
        if let Some(size) = self.size {
            return Ok(size);
        }
        let text = reader.text(Path::new("/proc/meminfo"))?.unwrap_or_default();
        let total = text.lines().find_map(|line| line.strip_prefix("MemTotal:"));
        let total = total.and_then(|rest| rest.split_whitespace().next()?.parse::<u64>().ok());
        Ok(suggested_size(
            total.unwrap_or_default() * 1024,
            reader.free_bytes(&self.file),
            self.max_size,
        ))
    }
}

/// The swap size that cloud-init suggests for `memory` bytes of RAM, limited by the free disk space
/// and `max_size`.
fn suggested_size(memory: u64, free: Option<u64>, max_size: Option<u64>) -> u64 {
    let free = free.unwrap_or(u64::MAX);
    let limit = match max_size {
        None => (free / 4).min(memory.saturating_mul(2)),
        Some(max_size) => max_size.min(free / 10 * 9),
    };
    let suggested = match memory {
        m if m < 4 * GIB => m,
        m if m < 16 * GIB => 4 * GIB,
        m => ((m as f64 / GIB as f64).sqrt().round() as u64) * GIB,
    };
    suggested.min(limit)
}

fn read_size(node: &Node, location: &str, fields: &Fields<'_>) -> Option<u64> {
    let bytes = match &node.value {
        Value::Int(bytes, _) => u64::try_from(*bytes).ok(),
        Value::Text(text) => parse_size(text),
        _ => None,
    };
    if bytes.is_none() {
        wrong_type(fields.errors, node, location, "a size in bytes, or for example 512M or 2G");
    }
    bytes
}

/// Parses a size such as `2G`, `.5G`, `10MB` or `512` into bytes.
fn parse_size(text: &str) -> Option<u64> {
    let text = text.trim();
    let text = text.strip_suffix('B').unwrap_or(text);
    let powers_of_two = [('K', 10), ('M', 20), ('G', 30), ('T', 40)];
    let mut units = powers_of_two.into_iter();
    let with_unit = units.find_map(|(letter, power)| Some((text.strip_suffix(letter)?, power)));
    let (digits, power) = with_unit.unwrap_or((text, 0));
    let number: f64 = digits.parse().ok()?;
    let bytes = number * 2_f64.powi(power);
    (bytes.is_finite() && (0.0..9e18).contains(&bytes)).then_some(bytes as u64)
}

/// Creates a non-sparse swap file that only root can read. Arguments: the path, and the size in MiB.
const SCRIPT: &str = r#"set -e
umask 077
mkdir -p "$(dirname "$1")"
rm -f "$1"
trap 'rm -f "$1"' INT TERM
if [ "$(stat -f -c %T "$(dirname "$1")")" = btrfs ] || ! fallocate -l "$2"M "$1"; then
    dd if=/dev/zero of="$1" bs=1M count="$2" || { rm -f "$1"; exit 1; }
fi
chmod 0600 "$1"
mkswap "$1" || { rm -f "$1"; exit 1; }"#;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn swap_size_matches_cloud_init() {
        assert_eq!(suggested_size(2 * GIB, Some(100 * GIB), None), 2 * GIB);
        assert_eq!(suggested_size(8 * GIB, Some(100 * GIB), None), 4 * GIB);
        assert_eq!(suggested_size(64 * GIB, Some(100 * GIB), None), 8 * GIB);
        assert_eq!(suggested_size(64 * GIB, Some(8 * GIB), None), 2 * GIB);
        assert_eq!(suggested_size(8 * GIB, Some(100 * GIB), Some(10 * MIB)), 10 * MIB);
    }

    #[test]
    fn units_are_powers_of_two() {
        let all = ["512", "1K", "10M", ".5G", "2GB", "1T", "x", "-1", "1KK", "1MK"].map(parse_size);
        let wanted = [
            Some(512),
            Some(1024),
            Some(10 << 20),
            Some(1 << 29),
            Some(2 << 30),
            Some(1 << 40),
            None,
            None,
            None,
            None,
        ];
        assert_eq!(all, wanted);
    }
}
