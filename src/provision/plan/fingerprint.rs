use crate::{FileKind, HostState, sha256_hex};
use std::path::{Path, PathBuf};

/// Returns one hash of the content of all `inputs`. It tells whether a unit runs with its current
/// input files.
///
/// The hash covers content and symlink targets only, since a changed mode needs no restart. `None` if
/// the content is not known: a file was not hashed, or a certificate has yet to be issued.
pub fn fingerprint(inputs: &[PathBuf], observed: &HostState) -> Option<String> {
    // The version of this format. A new version would change all hashes, and restart all units.
    let mut text = String::from("inputs 1\n");
    for path in inputs {
        let content = content_id(path, observed)?;
        text.push_str(&format!("{content} {}\n", path.display()));
    }
    Some(sha256_hex(text))
}

/// The hash of a file, the target of a symlink, or the kind of any other path.
fn content_id(path: &Path, observed: &HostState) -> Option<String> {
    let Some(found) = observed.paths.get(path) else { return Some("absent".to_owned()) };
    match found.kind {
        FileKind::File => found.sha256.clone(),
        FileKind::Link => found.target.as_ref().map(|to| format!("link {:?}", to)),
        FileKind::Directory => Some("directory".to_owned()),
        FileKind::Other => Some("other".to_owned()),
    }
}
