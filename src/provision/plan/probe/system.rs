//! Reads facts about the whole system from the output of the probe script.

use super::records::Record;
use crate::{ClusterIdentity, Facts, LastRun, PlanError, PortListener};
use mesoform_hostfiles::OsRelease;
use std::net::IpAddr;
use std::path::PathBuf;

/// Folders whose free space is reported, in the order of the arguments of `df`.
const DISKS: [&str; 2] = ["/opt", "/var/lib"];

/// Facts about the system as a whole.
#[derive(Default)]
pub struct System {
    facts: Facts,
    os: OsRelease,
    disks: Vec<u64>,
}

impl System {
    pub fn read(&mut self, record: &Record<'_>) -> Result<(), PlanError> {
        let facts = &mut self.facts;
        match record.kind {
            "uname" => self.uname(record)?,
            "time" => facts.epoch_ms = epoch_ms(record)?,
            "uid" => facts.uid = number(record)?,
            "systemd" => facts.systemd = leading_number(record.rest),
            "userland" => facts.has_32_bit_userland = number::<u32>(record)? == 32,
            "os" => self.os.add_line(record.rest),
            "mem" => facts.mem_total_mib = number::<u64>(record)? / 1024,
            "cpus" => facts.cpus = number(record)?,
            "df" => self.disks.extend(available_mib(record.rest)),
            "tcp" => facts.listening.extend(local_port(record.rest)),
            "listener" => {
                if let Some((port, listener)) = listener(record.rest) {
                    facts.port_listeners.entry(port).or_default().push(listener);
                }
            }
            "ip" => facts.addresses.extend(address(record.rest)),
            "unresolved" => drop(facts.unresolved.insert(record.rest.to_owned())),
            "cluster" => facts.cluster = Some(cluster_identity(record.rest)),
            "first-boot" => facts.is_in_first_boot = true,
            "lock" => facts.lock = serde_json::from_str(record.rest).ok(),
            "last" => {
                facts.last_run = Some(LastRun { id: record.rest.to_owned(), outcome: None });
            }
            "outcome" => {
                if let Some(run) = &mut facts.last_run {
                    run.outcome = serde_json::from_str(record.rest).ok();
                }
            }
            other => return Err(record.error(format!("{other:?} is unknown"))),
        }
        Ok(())
    }

    pub fn finish(mut self) -> Facts {
        self.facts.os_id = self.os.get("ID").unwrap_or_default().to_owned();
        self.facts.os_version = self.os.get("VERSION_ID").unwrap_or_default().to_owned();
        self.facts.disk_free_mib = DISKS.iter().map(PathBuf::from).zip(self.disks).collect();
        self.facts
    }

    fn uname(&mut self, record: &Record<'_>) -> Result<(), PlanError> {
        let fields: Vec<&str> = record.rest.split(' ').collect();
        let [hostname, kernel, arch] = fields[..] else {
            return Err(record.error("expected host name, kernel and architecture"));
        };
        let text = |word: &str| word.to_owned();
        (self.facts.hostname, self.facts.kernel, self.facts.arch) =
            (text(hostname), text(kernel), text(arch));
        Ok(())
    }
}

fn number<T: std::str::FromStr>(record: &Record<'_>) -> Result<T, PlanError> {
    let rest = record.rest.trim();
    rest.parse().map_err(|_| record.error(format!("{}: {rest:?} is not a number", record.kind)))
}

/// Extracts `252` from `252.39-1~deb12u1`.
fn leading_number(text: &str) -> Option<u32> {
    let digits: String = text.chars().take_while(char::is_ascii_digit).collect();
    digits.parse().ok()
}

/// `seconds nanoseconds`. Some versions of `date` do not support `%N` and print only the seconds.
fn epoch_ms(record: &Record<'_>) -> Result<i64, PlanError> {
    let mut fields = record.rest.split_whitespace();
    let seconds: Option<i64> = fields.next().and_then(|word| word.parse().ok());
    let nanos = fields.next().filter(|word| word.len() == 9);
    let nanos: i64 = nanos.and_then(|word| word.parse().ok()).unwrap_or(0);
    let ms = seconds.and_then(|s| s.checked_mul(1000)?.checked_add(nanos / 1_000_000));
    ms.ok_or_else(|| record.error("the time is not a number"))
}

/// Reads the available space from a line of `df -Pk`. Takes the column before the percentage, since
/// the first column may contain spaces.
fn available_mib(line: &str) -> Option<u64> {
    let fields: Vec<&str> = line.split_whitespace().collect();
    let percent = fields.iter().position(|word| word.ends_with('%') && word.len() > 1)?;
    let kib: u64 = fields.get(percent.checked_sub(1)?)?.parse().ok()?;
    Some(kib / 1024)
}

/// `0: 0100007F:1389 00000000:0000 0A …`: the port is hexadecimal.
fn local_port(line: &str) -> Option<u16> {
    let (_, port) = line.split_whitespace().nth(1)?.rsplit_once(':')?;
    u16::from_str_radix(port, 16).ok()
}

/// `5050 123 mesoform-master.service mesoform`; `-` for a process without a unit.
fn listener(line: &str) -> Option<(u16, PortListener)> {
    let mut fields = line.splitn(4, ' ');
    let (port, pid, unit, name) = (fields.next()?, fields.next()?, fields.next()?, fields.next()?);
    let unit = (unit != "-").then(|| unit.to_owned());
    let listener = PortListener { name: name.to_owned(), pid: pid.parse().ok()?, unit };
    Some((port.parse().ok()?, listener))
}

/// `2: host0    inet 10.0.0.5/24 brd … scope global host0 …`
fn address(line: &str) -> Option<IpAddr> {
    let mut fields = line.split_whitespace().skip_while(|word| !matches!(*word, "inet" | "inet6"));
    let (address, _) = fields.nth(1)?.split_once('/')?;
    address.parse().ok()
}

fn cluster_identity(line: &str) -> ClusterIdentity {
    let (name, fingerprint) = line.split_once(' ').unwrap_or((line, ""));
    ClusterIdentity { name: name.to_owned(), fingerprint: fingerprint.trim().to_owned() }
}
