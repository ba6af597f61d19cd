use super::{Module, disk, growpart};
use crate::fields::{Fields, wrong_type};
use crate::host::HostReader;
use crate::{Action, Command, Result};
use mesoform_plan::{ChangeKind, ResourceKind};
use std::path::Path;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(3600);

/// Grows the root file system to fill its partition.
struct Resizefs {
    /// Whether an earlier module grows partitions. A dry run still sees their old sizes.
    partitions_grow: bool,
}

/// cloud-init resizes the root file system by default. This implementation only does so if
/// partitions grow, or if the document requests it.
pub fn read(fields: &mut Fields<'_>, partitions_grow: bool) -> Option<Box<dyn Module>> {
    let wanted = match fields.node("resize_rootfs") {
        None => partitions_grow,
        // `noblock` also runs in the foreground, so that failures are reported.
        Some(node) => match node.scalar_text().unwrap_or_default().to_lowercase().as_str() {
            "true" | "1" | "on" | "yes" | "noblock" => true,
            "false" | "0" | "off" | "no" => false,
            _ => {
                wrong_type(fields.errors, node, "resize_rootfs", "true, false or noblock");
                false
            }
        },
    };
    wanted.then(|| Box::new(Resizefs { partitions_grow }) as Box<dyn Module>)
}

impl Module for Resizefs {
    fn name(&self) -> &'static str {
        "resizefs"
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        let columns = ["--noheadings", "--nofsroot", "--output", "SOURCE,FSTYPE", "/"];
        let output = reader.query("findmnt", &columns).unwrap_or_default();
        let mut fields = output.split_whitespace();
        let (source, kind) = (fields.next().unwrap_or_default(), fields.next().unwrap_or_default());
        // In a container, the root file system has no partition.
        let Some(device) =
            reader.canonicalize(Path::new(source)).filter(|path| path.starts_with("/dev"))
        else {
            return Ok(Vec::new());
        };
        let device = device.display().to_string();
        let (program, args) = match kind {
            "btrfs" => ("btrfs", vec!["filesystem", "resize", "max", "/"]),
            "ext2" | "ext3" | "ext4" => ("resize2fs", vec![device.as_str()]),
            "xfs" => ("xfs_growfs", vec!["/"]),
            _ => {
                let text = format!(
                    "the file system of / ({kind}) cannot be resized: its type is not supported"
                );
                return Ok(vec![Action::Note(text)]);
            }
        };
        let is_partition_larger = || {
            max_filled_size(reader, kind, &device)
                .is_none_or(|size| size < disk::bytes(reader, &device))
        };
        let will_partition_grow = self.partitions_grow && growpart::can_grow(reader, "/");
        if !will_partition_grow && !is_partition_larger() {
            return Ok(Vec::new());
        }
        let command = Command::new(ChangeKind::Update, ResourceKind::FileSystem, "/")
            .with_reason("fills its partition");
        Ok(vec![Action::Run(command.program(program, &args).with_timeout(TIMEOUT))])
    }
}

/// The size in bytes of the largest partition that the file system already fills. `None` if the
/// file system's size cannot be read.
fn max_filled_size(reader: &dyn HostReader, kind: &str, device: &str) -> Option<u64> {
    let (block, blocks) = match kind {
        "xfs" => {
            let output = reader.query("xfs_info", &["/"])?;
            let data = output.lines().find(|line| line.starts_with("data"))?;
            let value =
                |name: &str| data.split_once(name)?.1.split([',', ' ']).next()?.parse().ok();
            (value("bsize=")?, value("blocks=")?)
        }
        "btrfs" => return None,
        _ => {
            let output = reader.query("dumpe2fs", &["-h", device])?;
            let value = |name: &str| {
                output.lines().find_map(|line| line.strip_prefix(name))?.trim().parse::<u64>().ok()
            };
            (value("Block size:")?, value("Block count:")?)
        }
    };
    // A file system cannot use a remainder of the partition that is smaller than one block.
    Some(blocks.checked_add(1)?.checked_mul(block)?.saturating_sub(1))
}
