use crate::error::Result;
use crate::{
    Argument, Arguments, Command, Module, ModuleError, Outcome, Rule, System, split_words,
};
use mesoform_hostfiles::Mount;
use std::path::Path;

/// Creates, grows or removes the file system on a device.
pub struct Filesystem;

/// The exit code of `blkid` for a device with signatures of more than one file system.
const BLKID_AMBIGUOUS: i32 = 8;
/// The types that `blkid` reports under another name.
const BLKID_NAMES: [(&str, &str); 2] = [("lvm", "LVM2_member"), ("ext4dev", "ext4")];

/// Each entry has a file system type, the program that creates it, the program's option to
/// overwrite another file system, and the program's option for the UUID.
const KINDS: &[(&str, &str, Option<&str>, Option<&str>)] = &[
    ("btrfs", "mkfs.btrfs", Some("-f"), Some("-U")),
    ("ext2", "mkfs.ext2", Some("-F"), Some("-U")),
    ("ext3", "mkfs.ext3", Some("-F"), Some("-U")),
    ("ext4", "mkfs.ext4", Some("-F"), Some("-U")),
    ("ext4dev", "mkfs.ext4", Some("-F"), Some("-U")),
    ("f2fs", "mkfs.f2fs", Some("-f"), None),
    ("lvm", "pvcreate", Some("-f"), Some("-u")),
    ("swap", "mkswap", Some("-f"), Some("-U")),
    ("vfat", "mkfs.vfat", None, None),
    ("xfs", "mkfs.xfs", Some("-f"), None),
];

impl Module for Filesystem {
    fn names(&self) -> &'static [&'static str] {
        &["filesystem"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const TYPES: &[&str] =
            &["btrfs", "ext2", "ext3", "ext4", "ext4dev", "f2fs", "lvm", "swap", "vfat", "xfs"];
        const ALL: &[&[Argument]] = &[&[
            Argument::path("dev").aliases(&["device"]).required(),
            Argument::text("fstype").aliases(&["type"]).one_of(TYPES),
            Argument::text("state").default("present").one_of(&["absent", "present"]),
            Argument::flag("force"),
            Argument::flag("resizefs"),
            Argument::text("opts"),
            Argument::text("uuid"),
        ]];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::RequiredIf("state", "present", &["fstype"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let path = arguments.required_path("dev")?;
        let device = path.display().to_string();
        if !path.exists() {
            let message = format!("Device {device} not found.");
            return match arguments.value("state").as_str() {
                "absent" => Ok(Outcome::new(false).with("msg", message)),
                _ => Err(ModuleError::new(message)),
            };
        }
        let probe = |field: &str| {
            let query = ["-c", "/dev/null", "-o", "value", "-s", field, &device];
            system.query(&Command::new("blkid").args(query))
        };
        let output = probe("TYPE")?;
        let existing = match output.code {
            BLKID_AMBIGUOUS => "several file systems".to_owned(),
            _ => output.text().trim().to_owned(),
        };
        if arguments.value("state") == "absent" {
            if !existing.is_empty() {
                system.run_change(&Command::new("wipefs").args(["--all", &device]))?;
            }
            return Ok(Outcome::new(!existing.is_empty()));
        }
        let name = arguments.value("fstype");
        let force = arguments.flag("force");
        let is_same = existing == name || BLKID_NAMES.contains(&(name.as_str(), existing.as_str()));
        // As in Ansible, `force` does not replace a file system of the same type if the task resizes it or sets its
        // UUID.
        if is_same && arguments.flag("resizefs") {
            return grow(&name, &path, system);
        }
        let uuid = arguments.text("uuid").filter(|uuid| !uuid.is_empty());
        if let Some(uuid) = uuid.as_ref().filter(|_| is_same) {
            if probe("UUID")?.text().trim() == uuid {
                return Ok(Outcome::new(false));
            }
            let command = set_uuid_command(&name, uuid, &device).ok_or_else(|| {
                ModuleError::new(format!(
                    "this module cannot change the UUID of '{device}', which has the file system {name} already; use \
                     the module 'command' to run a tool such as 'swaplabel -U'"
                ))
            })?;
            let output = system.run_change(&command)?;
            return Ok(Outcome::new(true).with("msg", output.text()));
        }
        if is_same && !force {
            return Ok(Outcome::new(false));
        }
        if !existing.is_empty() && !force {
            let message =
                format!("'{device}' is already used as {existing}, use force=true to overwrite");
            // In Ansible, `rc` and `err` are the exit code and the stderr of `blkid`.
            return Err(ModuleError::new(message).with("rc", 0).with("err", ""));
        }
        let kind = KINDS.iter().find(|(known, ..)| *known == name);
        let Some((_, program, force_option, uuid_option)) = kind else {
            return Err(ModuleError::new(format!("the file system {name} is not supported")));
        };
        // For some types, another program sets the UUID afterwards.
        let (uuid_args, change) = match (&uuid, uuid_option) {
            (Some(uuid), Some(option)) => {
                let mut words = vec![*option, uuid.as_str()];
                // Without `--norestorefile`, `pvcreate -u` requires a metadata backup of the volume
                // group that contained this UUID.
                words.extend((name == "lvm").then_some("--norestorefile"));
                (words, None)
            }
            (Some(uuid), None) => {
                let change = set_uuid_command(&name, uuid, &device).ok_or_else(|| {
                    ModuleError::new(format!(
                        "module does not support UUID option for this filesystem ({name}) yet."
                    ))
                })?;
                (Vec::new(), Some(change))
            }
            (None, _) => (Vec::new(), None),
        };
        let options = split_words(&arguments.text("opts").unwrap_or_default())?;
        let command = Command::new(program).args(*force_option).args(uuid_args).args(options);
        system.run_change(&command.args([&device]))?;
        if let Some(change) = change {
            system.run_change(&change)?;
        }
        Ok(Outcome::new(true))
    }
}

/// The command that gives an existing file system another UUID. `None` if unsupported for this type.
fn set_uuid_command(name: &str, uuid: &str, device: &str) -> Option<Command> {
    match name {
        "ext2" | "ext3" | "ext4" | "ext4dev" => {
            Some(Command::new("tune2fs").args(["-U", uuid, device]))
        }
        "xfs" => Some(Command::new("xfs_admin").args(["-U", uuid, device])),
        // LVM chooses the new UUID itself.
        "lvm" => Some(Command::new("pvchange").args(["-u", device])),
        _ => None,
    }
}

/// Grows a file system to the size of its device.
fn grow(name: &str, path: &Path, system: &System) -> Result<Outcome> {
    let device = path.display().to_string();
    // The file system counts as filling the device if it is at most `unused` bytes smaller.
    let (command, size, unused) = match name {
        "ext2" | "ext3" | "ext4" | "ext4dev" => {
            let report = system.query(&Command::new("dumpe2fs").args(["-h", &device]))?.text();
            let field = |name: &str| {
                let line = report.lines().find_map(|line| line.strip_prefix(name));
                line.and_then(|rest| rest.trim().parse::<u64>().ok())
            };
            let size = field("Block count:").zip(field("Block size:")).map(|(n, size)| n * size);
            (Command::new("resize2fs").args([&device]), size, 64 << 10)
        }
        "xfs" => {
            let point = mount_point(path).ok_or_else(|| not_mounted(&device))?;
            let report = system.query(&Command::new("xfs_info").args([&point]))?.text();
            (Command::new("xfs_growfs").args([&point]), xfs_size(&report), 64 << 10)
        }
        "lvm" => {
            let query = ["--noheadings", "--nosuffix", "--units", "b", "-o", "pv_size", &device];
            let report = system.query(&Command::new("pvs").args(query))?.text();
            // Tolerate 8 MiB of unused space, for LVM's metadata and a partial extent.
            (Command::new("pvresize").args([&device]), report.trim().parse().ok(), 8 << 20)
        }
        other => {
            let message = format!("module does not support resizing {other} filesystem yet");
            return Err(ModuleError::new(message));
        }
    };
    let size = size.ok_or_else(|| {
        ModuleError::new(format!("the size of the file system on {device} cannot be read"))
    })?;
    if size + unused >= device_size(path, system)? {
        let message = format!("{name} filesystem is using the whole device {device}");
        return Ok(Outcome::new(false).with("msg", message));
    }
    let output = system.run_change(&command)?;
    Ok(Outcome::new(true).with("msg", output.text()))
}

fn not_mounted(device: &str) -> ModuleError {
    ModuleError::new(format!("{device} needs to be mounted for xfs operations"))
}

/// The size in a line like `data     =     bsize=4096   blocks=2620928, imaxpct=25`.
fn xfs_size(text: &str) -> Option<u64> {
    let line = text.lines().find(|line| line.starts_with("data "))?;
    let field = |name: &str| {
        let rest = line.split_once(name)?.1;
        rest.split([',', ' ']).next()?.parse::<u64>().ok()
    };
    Some(field("bsize=")? * field("blocks=")?)
}

/// The size of a block device, or of an image file, in bytes.
fn device_size(path: &Path, system: &System) -> Result<u64> {
    let metadata = std::fs::metadata(path).map_err(ModuleError::io("cannot read", path))?;
    if metadata.is_file() {
        return Ok(metadata.len());
    }
    let path_text = path.display().to_string();
    let output = system.query(&Command::new("blockdev").args(["--getsize64", &path_text]))?;
    let size = output.text().trim().parse();
    size.map_err(|_| ModuleError::new(format!("the size of {path_text} cannot be read")))
}

fn mount_point(path: &Path) -> Option<String> {
    let resolved_path = std::fs::canonicalize(path).ok()?;
    let is_match = |mount: &Mount| {
        std::fs::canonicalize(&mount.source).is_ok_and(|device| device == resolved_path)
    };
    Mount::current().into_iter().find(is_match).map(|mount| mount.mount_point)
}

#[cfg(test)]
mod tests {
    use super::xfs_size;

    #[test]
    fn size_is_parsed_from_xfs_info() {
        let text = "meta-data=/dev/sdb isize=512 agcount=4\ndata     =        bsize=4096   blocks=2048, imaxpct=25\n";
        assert_eq!(xfs_size(text), Some(4096 * 2048));
    }
}
