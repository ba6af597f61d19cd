//! Packs mesoform's units and settings into one shell script. They are similar to each other, so
//! compressed together they take a third of the space that they take one by one.

use crate::{BootConfig, File};
use mesoform_plan::{Ownership, paths};
use std::fmt::Write as _;
use std::path::Path;

/// The first command of the document runs this script, which then deletes itself.
pub(crate) const SCRIPT: &str = "/etc/mesoform/unpack.sh";

impl BootConfig {
    /// The same configuration with [`SCRIPT`] in place of the files that it writes.
    pub(crate) fn packed(&self) -> Self {
        let (packed, mut files): (Vec<_>, Vec<_>) =
            self.files.iter().cloned().partition(is_packable);
        if !packed.is_empty() {
            let (ownership, content) = (Ownership::root(0o600), script(&packed));
            files.push(File { path: SCRIPT.into(), ownership, content });
        }
        Self { files, ..self.clone() }
    }

    pub(crate) fn is_packed(&self) -> bool {
        self.files.iter().any(|file| file.path == Path::new(SCRIPT))
    }
}

/// The operator's files stay outside, since other modules of the document may need them earlier.
fn is_packable(file: &File) -> bool {
    let name = file.path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let folder = file.path.parent();
    let is_unit =
        folder == Some(Path::new(paths::SYSTEMD_UNIT_DIR)) && name.starts_with("mesoform-");
    let is_setting = folder == Path::new(SCRIPT).parent();
    (is_unit || is_setting)
        && file.ownership == Ownership::root(0o644)
        && !file.content.contains('\0')
}

fn script(files: &[File]) -> String {
    let quote = |text: &str| format!("'{}'", text.replace('\'', r"'\''"));
    let mut script = String::from("set -e\numask 022\n");
    for File { path, content, .. } in files {
        let _ =
            writeln!(script, "printf %s {} >{}", quote(content), quote(&path.to_string_lossy()));
    }
    script + "rm \"$0\"\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn script_writes_any_text_unchanged_and_deletes_itself() {
        let folder = tempfile::tempdir().unwrap();
        let (path, script_path) = (folder.path().join("it's"), folder.path().join("unpack.sh"));
        let content = "-n '$x' \"`y`\" %s \\n\\\nEOF\nno final newline".to_owned();
        let file = File { path: path.clone(), ownership: Ownership::root(0o644), content };
        std::fs::write(&script_path, script(std::slice::from_ref(&file))).unwrap();
        assert!(std::process::Command::new("sh").arg(&script_path).status().unwrap().success());
        assert_eq!(std::fs::read_to_string(path).unwrap(), file.content);
        assert!(!script_path.exists());
    }
}
