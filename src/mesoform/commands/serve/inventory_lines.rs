//! Appends lines to an inventory without changing the rest.

use mesoform_inventory::vault::is_encrypted;
use std::fs::OpenOptions;
use std::io::{Error, Read as _, Result, Write as _};
use std::path::Path;

/// Appends `lines` to the inventory at `path`.
///
/// # Errors
/// The file cannot be written, or is encrypted or in UTF-16.
pub fn append(path: &Path, lines: &str) -> Result<()> {
    let mut file = OpenOptions::new().read(true).append(true).open(path)?;
    let mut content = Vec::new();
    file.read_to_end(&mut content)?;
    let text = String::from_utf8_lossy(&content);
    let is_utf16 = content.starts_with(b"\xff\xfe") || content.starts_with(b"\xfe\xff");
    if is_utf16 || is_encrypted(&text) {
        return Err(Error::other("it is encrypted or in UTF-16"));
    }
    // Write everything at once, so that readers see all lines or none.
    file.write_all(text_to_append(&text, lines).as_bytes())?;
    file.sync_all()
}

/// Returns the text to append to `text`. Omits the first header of `lines` if `text` ends with the same section.
fn text_to_append(text: &str, lines: &str) -> String {
    let header = |line: &&str| line.trim_start().starts_with('[');
    let last = text.lines().rfind(header).map(str::trim);
    let lines = lines.trim_start_matches('\n');
    let end = if text.is_empty() || text.ends_with('\n') { "" } else { "\n" };
    match lines.split_once('\n') {
        Some((first, rest)) if Some(first) == last => format!("{end}{rest}"),
        _ => format!("{end}\n{lines}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn existing_lines_are_kept() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("hosts.ini");
        let read = || std::fs::read_to_string(&path).unwrap();
        std::fs::write(&path, "[all:vars]\na=1").unwrap();
        append(&path, "\n[masters]\nm1\n\n[agents]\nm1\n").unwrap();
        assert_eq!(read(), "[all:vars]\na=1\n\n[masters]\nm1\n\n[agents]\nm1\n");
        append(&path, "\n[agents]\na1\n").unwrap();
        append(&path, "\n[agents]\na2\n").unwrap();
        assert!(read().ends_with("\n[agents]\nm1\na1\na2\n"), "{}", read());
        append(&path, "\n[masters]\nm2\n").unwrap();
        assert!(read().ends_with("a2\n\n[masters]\nm2\n"));
        assert!(append(&folder.path().join("none"), "x").is_err());
    }

    #[test]
    fn other_formats_are_not_damaged() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for content in [&b"$ANSIBLE_VAULT;1.1;AES256\n00\n"[..], b"\xff\xfeh\0"] {
            std::fs::write(file.path(), content).unwrap();
            assert!(append(file.path(), "\n[agents]\na1\n").is_err());
            assert_eq!(std::fs::read(file.path()).unwrap(), content);
        }
    }
}
