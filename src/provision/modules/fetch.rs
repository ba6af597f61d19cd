//! The host's part of the action `fetch`: copies `src` to `dest` on the operator's machine, if they differ.

use crate::checksum::{self, Sha1Stream};
use crate::error::Result;
use crate::system::{FileKind, MAX_INLINE, expand_path};
use crate::{ModuleError, Outcome, System, sha1_hex, text_of};
use serde_json::{Map, Value};
use std::fs::File;

/// The name of this module. Playbooks cannot call it.
pub const FETCH_MODULE: &str = "mesoform:fetch";

pub(crate) fn run(arguments: &Map<String, Value>, system: &System) -> Result<Outcome> {
    let [source, dest] =
        ["src", "dest"].map(|name| arguments.get(name).map(text_of).unwrap_or_default());
    let path = expand_path(&source, &system.home);
    let unreadable = |message: String| ModuleError::new(message).with("file", source.clone());
    let size = match system.stat(&path).map_err(|error| unreadable(error.to_string()))? {
        Some(file) if file.kind == FileKind::File => file.size,
        Some(_) => return Err(unreadable(format!("Source must be a file: {source}"))),
        None => return Err(unreadable(format!("File not found: {source}"))),
    };
    let read_error = |error| unreadable(ModuleError::io("cannot read", &path)(error).to_string());
    let write_error = || ModuleError::io("cannot write", &dest);
    let operator = &system.operator;
    let (is_changed, sha1) = if size <= MAX_INLINE {
        // Files in /proc have the size 0, and may differ each time they are read.
        let content = std::fs::read(&path).map_err(read_error)?;
        let (size, sha1) = (content.len() as u64, sha1_hex(&content));
        let old = operator.checksum(&dest, size).map_err(write_error())?;
        let is_changed = old.as_ref() != Some(&sha1);
        if is_changed {
            operator.write(&dest, size, &mut &content[..]).map_err(write_error())?;
        }
        (is_changed, sha1)
    } else {
        let mut file = Sha1Stream::new(File::open(&path).map_err(read_error)?);
        match operator.checksum(&dest, size).map_err(write_error())? {
            Some(old)
                if checksum::sha1_if_size(&path, size).map_err(read_error)?.as_ref()
                    == Some(&old) =>
            {
                (false, old)
            }
            _ => {
                operator.write(&dest, size, &mut file).map_err(write_error())?;
                (true, file.finish().1)
            }
        }
    };
    let outcome = Outcome::new(is_changed).with("checksum", sha1.clone()).with("file", source);
    let outcome = outcome.with("remote_checksum", sha1).with("remote_md5sum", Value::Null);
    Ok(outcome.with("md5sum", checksum::md5_unless_large(&path)).with("dest", dest))
}
