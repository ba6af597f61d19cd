//! Extended attributes: those that a file keeps when its content is replaced, and the default ACL of a folder.

use rustix::fs::{XattrFlags, fsetxattr, getxattr, lgetxattr, llistxattr};
use std::fs::File;
use std::io;
use std::path::Path;

/// Linux's limit for a value, and for the list of names.
const MAX_SIZE: usize = 64 * 1024;

/// Names and values of a file's ACL and of its attributes `user.*`. Others, such as capabilities and signatures, are
/// valid only for the old content.
pub(super) struct Xattrs(Vec<(Vec<u8>, Vec<u8>)>);

impl Xattrs {
    /// Empty if the file is missing, or its file system has no such attributes.
    pub fn of(path: &Path) -> Self {
        let mut names = vec![0; MAX_SIZE];
        let length = llistxattr(path, &mut names[..]).unwrap_or(0);
        let is_kept =
            |name: &&[u8]| *name == b"system.posix_acl_access" || name.starts_with(b"user.");
        let with_value = |name: &[u8]| {
            let mut value = vec![0; MAX_SIZE];
            let length = lgetxattr(path, name, &mut value[..]).ok()?;
            Some((name.to_owned(), value[..length].to_owned()))
        };
        Self(
            names[..length]
                .split(|byte| *byte == 0)
                .filter(is_kept)
                .filter_map(with_value)
                .collect(),
        )
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// An ACL also sets the file's mode.
    pub fn copy_to(&self, file: &File) -> io::Result<()> {
        for (name, value) in &self.0 {
            fsetxattr(file, &name[..], value, XattrFlags::empty())?;
        }
        Ok(())
    }
}

/// The mode that stands for the default ACL of a folder, if it has one.
pub(super) fn default_acl_mode(folder: &Path) -> Option<u32> {
    const OWNER: u8 = 0x01;
    const GROUP: u8 = 0x04;
    const MASK: u8 = 0x10;
    const OTHERS: u8 = 0x20;
    let mut value = vec![0; MAX_SIZE];
    let length = getxattr(folder, "system.posix_acl_default", &mut value[..]).ok()?;
    // After the version, each entry has a tag and permissions of two bytes each, and an id.
    let entries = value.get(4..length)?;
    let bits = |tag| {
        entries
            .as_chunks::<8>()
            .0
            .iter()
            .find(|entry| entry[0] == tag)
            .map(|entry| u32::from(entry[2]))
    };
    Some(bits(OWNER)? << 6 | bits(MASK).or_else(|| bits(GROUP))? << 3 | bits(OTHERS)?)
}
