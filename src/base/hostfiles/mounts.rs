//! `/etc/fstab`, and the kernel's table of mounts.

const ESCAPES: [(&str, &str); 4] =
    [("\\", "\\134"), (" ", "\\040"), ("\t", "\\011"), ("\n", "\\012")];

/// The first fields of a line, without escape sequences.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mount {
    pub source: String,
    pub mount_point: String,
    pub kind: String,
    pub options: String,
}

impl Mount {
    /// The mounts that this process sees, the oldest first. Empty if `/proc` is not mounted.
    pub fn current() -> Vec<Self> {
        let table = std::fs::read("/proc/self/mounts").unwrap_or_default();
        // Unlike in fstab, one space separates the fields, and the source can be empty.
        let mount = |line: &str| Self::from_fields(line.split(' '));
        String::from_utf8_lossy(&table).lines().filter_map(mount).collect()
    }

    /// `None` for comments, and for other lines without an entry.
    pub fn from_fstab_line(line: &str) -> Option<Self> {
        let mount = Self::from_fields(line.split_ascii_whitespace());
        mount.filter(|mount| !mount.source.starts_with('#'))
    }

    fn from_fields<'a>(fields: impl Iterator<Item = &'a str>) -> Option<Self> {
        let mut fields = fields.map(unescape_mount_field);
        let (source, mount_point, kind) = (fields.next()?, fields.next()?, fields.next()?);
        Some(Self { source, mount_point, kind, options: fields.next().unwrap_or_default() })
    }
}

pub fn escape_mount_field(text: &str) -> String {
    ESCAPES.iter().fold(text.to_owned(), |text, (plain, code)| text.replace(plain, code))
}

pub fn unescape_mount_field(text: &str) -> String {
    // Unescape the backslash last, since it could otherwise form a new escape sequence.
    ESCAPES.iter().rev().fold(text.to_owned(), |text, (plain, code)| text.replace(code, plain))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_can_have_blanks() {
        let (plain, escaped) = ("/a b\t\\040", "/a\\040b\\011\\134040");
        assert_eq!(escape_mount_field(plain), escaped);
        let mount = Mount::from_fstab_line(&format!("  /dev/sdb\t{escaped}  ext4")).unwrap();
        assert_eq!([mount.source, mount.mount_point, mount.kind], ["/dev/sdb", plain, "ext4"]);
        assert_eq!(Mount::from_fstab_line(" #/dev/sdb /a ext4 defaults"), None);
        assert!(Mount::current().iter().any(|mount| mount.mount_point == "/proc"));
    }
}
