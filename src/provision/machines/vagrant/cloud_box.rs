//! Makes a Vagrant box from a cloud image. The image is not changed, except for its size. A second, small disk has
//! user data for cloud-init (the data source NoCloud), which creates the user as whom Vagrant logs in.
//!
//! To add a provider: add a [`BoxFormat`], and put the files that describe its machine into `cloud_box/`.

use super::cloud_image::{CloudImage, PROGRESS_NAME};
use crate::program::{Program, TAR, run_with_progress};
use crate::{Event, MachineError, Report};
use sha2::{Digest, Sha256};
use std::fs;
use std::io::Read as _;
use std::path::Path;
use std::time::Duration;

pub(super) const QEMU_IMG: Program = Program { name: "qemu-img", package: "qemu-utils" };

/// qemu-img and tar print nothing while they copy a disk.
const SILENCE_LIMIT: Duration = Duration::from_secs(30 * 60);
/// The minimum size of the system disk in bytes. Cloud images have 2 to 4 GiB, too little for
/// container images; cloud-init grows the file system. `box.ovf` states this size, too.
const DISK_SIZE: u64 = 32 << 30;
const QCOW2_MAGIC: &[u8] = b"QFI\xfb";

const IMAGE_FILE: &str = "system.qcow2";
const BOX_FILE: &str = "machine.box";
const USER_DATA: &str = include_str!("cloud_box/user-data");
const META_DATA: &str = "instance-id: mesoform-vagrant\n";
/// The source for qemu-img that presents the folder `seed` as a FAT file system. cloud-init finds it by its label.
const SEED_DISK: &str = "driver=vvfat,dir=seed,label=CIDATA,floppy=on";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BoxFormat {
    Libvirt,
    /// This provider attaches its own disk for cloud-init, and a machine must have only one. So the
    /// user data is part of the box's Vagrantfile instead.
    Qemu,
    Virtualbox,
    Vmware,
}

impl BoxFormat {
    /// # Errors
    /// Says why no box can be made for the provider.
    pub fn of(provider: &str) -> Result<Self, String> {
        let is_x86 = cfg!(target_arch = "x86_64");
        match provider {
            "libvirt" => Ok(Self::Libvirt),
            "qemu" => Ok(Self::Qemu),
            "virtualbox" if is_x86 => Ok(Self::Virtualbox),
            "vmware_desktop" | "vmware_workstation" if is_x86 => Ok(Self::Vmware),
            _ => Err(format!(
                "mesoform makes no boxes for the provider {provider:?} on this processor (--provider chooses another)"
            )),
        }
    }

    /// The names and contents of the files in the box, without the disks.
    fn files(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Self::Libvirt => &[(
                "metadata.json",
                r#"{"provider": "libvirt", "disks": [{"path": "system.qcow2"}, {"path": "seed.qcow2"}]}"#,
            )],
            Self::Qemu => &[
                (
                    "metadata.json",
                    r#"{"provider": "libvirt", "disks": [{"path": "system.qcow2"}]}"#,
                ),
                ("Vagrantfile", include_str!("cloud_box/qemu.rb")),
                ("user-data", USER_DATA),
            ],
            Self::Virtualbox => &[
                ("metadata.json", r#"{"provider": "virtualbox"}"#),
                ("Vagrantfile", include_str!("cloud_box/virtualbox.rb")),
                ("box.ovf", include_str!("cloud_box/box.ovf")),
            ],
            Self::Vmware => &[
                ("metadata.json", r#"{"provider": "vmware_desktop"}"#),
                ("box.vmx", include_str!("cloud_box/box.vmx")),
            ],
        }
    }

    /// The kind of VMDK that the provider needs, or `None` for qcow2.
    fn vmdk_format(self) -> Option<&'static str> {
        match self {
            Self::Libvirt | Self::Qemu => None,
            Self::Virtualbox => Some("subformat=streamOptimized"),
            Self::Vmware => Some("subformat=monolithicSparse"),
        }
    }
}

/// The name of the box. Vagrant keeps boxes by name, so it contains a hash of all inputs except the image's content.
pub(super) fn name(image: &CloudImage, format: BoxFormat) -> String {
    let inputs = format!("{image} {DISK_SIZE} {USER_DATA} {:?}", format.files());
    let hash = hex::encode(Sha256::digest(inputs));
    let stem = image.file_name().rsplit_once('.').unwrap_or_default().0;
    let stem: String =
        stem.chars().filter(|c| c.is_ascii_alphanumeric() || "-.".contains(*c)).collect();
    format!("mesoform/{stem}-{}", &hash[..8])
}

/// Makes the box in the empty `folder`, and returns its file name.
pub(super) async fn make(
    image: &CloudImage,
    format: BoxFormat,
    folder: &Path,
    report: Report<'_>,
) -> Result<&'static str, MachineError> {
    let path = folder.join(IMAGE_FILE);
    image.download(&path, report).await?;
    report(Event::progress(PROGRESS_NAME, "the checksum is correct; converting the image"));
    let size =
        disk_size(&path).ok_or_else(|| image.error("it is not in the format qcow2".into()))?;
    if size < DISK_SIZE {
        let size = DISK_SIZE.to_string();
        run_in(folder, QEMU_IMG, &["resize", "-f", "qcow2", IMAGE_FILE, &size]).await?;
    }
    let mut names = write_disks(format, folder).await?;
    for (name, content) in format.files() {
        write(&folder.join(name), content)?;
        names.push(name);
    }
    // The tar of macOS has no `--remove-files`.
    run_in(folder, TAR, &[&["-c", "-f", BOX_FILE][..], &names].concat()).await?;
    for path in names.iter().map(|name| folder.join(name)) {
        fs::remove_file(&path).map_err(MachineError::file(&path))?;
    }
    Ok(BOX_FILE)
}

/// The size in bytes that a machine sees, from the header of a qcow2 file.
fn disk_size(image: &Path) -> Option<u64> {
    let mut header = [0; 32];
    fs::File::open(image).ok()?.read_exact(&mut header).ok()?;
    let size = u64::from_be_bytes(*header.last_chunk()?);
    header.starts_with(QCOW2_MAGIC).then_some(size)
}

/// Writes the disks in the provider's format, and returns their file names.
async fn write_disks(format: BoxFormat, folder: &Path) -> Result<Vec<&'static str>, MachineError> {
    if format == BoxFormat::Qemu {
        return Ok(vec![IMAGE_FILE]);
    }
    let seed = folder.join("seed");
    fs::create_dir(&seed).map_err(MachineError::file(&seed))?;
    write(&seed.join("user-data"), USER_DATA)?;
    write(&seed.join("meta-data"), META_DATA)?;
    let convert = ["convert", "-O", "qcow2", "--image-opts", SEED_DISK, "seed.qcow2"];
    run_in(folder, QEMU_IMG, &convert).await?;
    let Some(options) = format.vmdk_format() else { return Ok(vec![IMAGE_FILE, "seed.qcow2"]) };
    for (from, to) in [(IMAGE_FILE, "system.vmdk"), ("seed.qcow2", "seed.vmdk")] {
        let convert = ["convert", "-f", "qcow2", "-O", "vmdk", "-o", options, from, to];
        run_in(folder, QEMU_IMG, &convert).await?;
    }
    Ok(vec!["system.vmdk", "seed.vmdk"])
}

async fn run_in(folder: &Path, program: Program, arguments: &[&str]) -> Result<(), MachineError> {
    let mut command = program.command();
    command.args(arguments).current_dir(folder);
    run_with_progress(&mut command, SILENCE_LIMIT, |_| {}).await?.check()
}

fn write(path: &Path, content: &str) -> Result<(), MachineError> {
    fs::write(path, content).map_err(MachineError::file(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Otherwise Vagrant's box for one provider or image would be taken for that of another.
    #[test]
    fn names_differ_by_url_and_provider() {
        let name = |url: &str, format| name(&CloudImage::at(url).unwrap(), format);
        let first = name("http://a/my%20debian-12.qcow2", BoxFormat::Libvirt);
        assert!(first.starts_with("mesoform/my20debian-12-"), "{first}");
        assert_ne!(first, name("http://b/my%20debian-12.qcow2", BoxFormat::Libvirt));
        assert_ne!(first, name("http://a/my%20debian-12.qcow2", BoxFormat::Qemu));
    }
}
