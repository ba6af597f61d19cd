use super::disk::Signature;
use crate::fields::{Fields, texts};
use crate::host::HostReader;
use crate::yaml::Value;
use crate::{CloudInitError, Command, Result};
use mesoform_plan::{ChangeKind, ResourceKind};
use std::time::Duration;

/// Time limit for `mkfs`, which is slow on large disks.
const TIMEOUT: Duration = Duration::from_secs(3600);

/// Settings for creating a file system.
#[derive(Debug, Clone)]
pub struct Mkfs {
    wanted: Signature,
    options: Vec<String>,
    /// A shell command that runs instead of `mkfs`. It may contain placeholders.
    cmd: Option<String>,
}

impl Mkfs {
    pub fn read(fields: &mut Fields<'_>, wanted: &Signature) -> Option<Self> {
        let options = fields.node("extra_opts").and_then(|node| match &node.value {
            // Given a string instead of a list, cloud-init would pass each character as an argument.
            Value::Text(text) => Some(text.split_whitespace().map(str::to_owned).collect()),
            _ => texts(node, &fields.location_of("extra_opts"), fields.errors),
        });
        let options = options.unwrap_or_default();
        let cmd = fields.text("cmd");
        let mkfs = Self { wanted: wanted.clone(), options, cmd };
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
        let kind = &wanted.kind;
        let (cause, remedy) = match &mkfs.cmd {
            None if kind.is_empty() => {
                ("filesystem is missing".to_owned(), "add it, for example ext4, xfs or swap")
            }
            _ if !kind.chars().all(is_plain) => (
                format!("the filesystem {kind:?} is not supported"),
                "use ext4, xfs, btrfs, vfat or swap",
            ),
            // Only checks the placeholders; the device is not known yet.
            Some(cmd) => match mkfs.fill_placeholders(cmd, "/dev/") {
                Some(_) => return Some(mkfs),
                None => {
                    let cause = "cmd contains an unknown placeholder".to_owned();
                    (
                        cause,
                        "use %(device)s, and %(label)s and %(filesystem)s if they are set; write \
                         %% for a literal %",
                    )
                }
            },
            None => return Some(mkfs),
        };
        fields.errors.add(fields.line, format!("{}: {cause}", fields.location), remedy);
        None
    }

    /// # Errors
    /// The program for this file system is not installed.
    pub fn command(&self, reader: &dyn HostReader, device: &str, force: bool) -> Result<Command> {
        let Signature { kind, label } = &self.wanted;
        let command = Command::new(ChangeKind::Create, ResourceKind::FileSystem, device);
        let what = if kind.is_empty() { "by cmd" } else { kind };
        let mut command = command.with_timeout(TIMEOUT).with_reason(what);
        if !label.is_empty() {
            command = command.with_reason(format!("label {label}"));
        }
        if let Some(filled) = self.cmd.as_ref().and_then(|cmd| self.fill_placeholders(cmd, device))
        {
            return Ok(command.program("/bin/sh", &["-c", &filled]));
        }
        let programs = [format!("mkfs.{kind}"), format!("mk{kind}")];
        let program = programs.iter().find(|program| reader.which(program).is_some());
        let program = program.ok_or_else(|| {
            let remedy = "install the tools for this file system (e2fsprogs, xfsprogs, btrfs-progs, \
                dosfstools)";
            CloudInitError::host(device, format!("{} is not installed", programs[0]), remedy)
        })?;
        let mut args: Vec<&str> = Vec::new();
        if !label.is_empty() {
            args.extend([label_option(kind), label]);
        }
        args.extend(force_option(kind).filter(|_| force));
        args.extend(self.options.iter().map(String::as_str));
        args.push(device);
        Ok(command.program(program, &args))
    }

    /// Replaces placeholders like Python's `%` operator. Returns `None` for unknown ones.
    fn fill_placeholders(&self, cmd: &str, device: &str) -> Option<String> {
        let Signature { kind, label } = &self.wanted;
        let mut parts = cmd.split('%');
        let mut filled = parts.next()?.to_owned();
        while let Some(part) = parts.next() {
            let known =
                [("(label)s", label.as_str()), ("(filesystem)s", kind), ("(device)s", device)];
            let value =
                known.into_iter().find_map(|(name, value)| Some((value, part.strip_prefix(name)?)));
            match value.filter(|(value, _)| !value.is_empty()) {
                Some((value, rest)) => filled.extend([value, rest]),
                // `%%`
                None if part.is_empty() => filled.extend(["%", parts.next()?]),
                None => return None,
            }
        }
        Some(filled)
    }
}

/// The `mkfs` option that sets the label. cloud-init always uses `-L`, which fails for some file
/// systems.
fn label_option(kind: &str) -> &'static str {
    match kind {
        "vfat" | "fat" | "msdos" => "-n",
        "f2fs" => "-l",
        _ => "-L",
    }
}

/// Option to replace an existing file system, or to use a disk without partitions.
fn force_option(kind: &str) -> Option<&'static str> {
    match kind {
        kind if kind.contains("ext") => Some("-F"),
        "btrfs" | "xfs" | "reiserfs" | "swap" => Some("-f"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_placeholders_match_python() {
        let wanted = Signature { kind: "ext4".into(), label: "data".into() };
        let mkfs = Mkfs { wanted, options: Vec::new(), cmd: None };
        let filled = |cmd| mkfs.fill_placeholders(cmd, "/dev/sdb1");
        let cmd = "mkfs -t %(filesystem)s -L %(label)s -m 1%% %(device)s";
        assert_eq!(filled(cmd).unwrap(), "mkfs -t ext4 -L data -m 1% /dev/sdb1");
        for wrong in ["%(size)s", "100%", "% d"] {
            assert_eq!(filled(wrong), None, "{wrong}");
        }
    }
}
