use super::{Distro, Module};
use crate::document_error::ErrorCollector;
use crate::fields::{Fields, items, text};
use crate::host::HostReader;
use crate::yaml::{Node, Value};
use crate::{Action, FileAction, Owner, Result};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use mesoform_archives::gunzip;
use std::collections::BTreeMap;
use std::io::Read as _;
use std::path::{Component, Path};

/// Maximum total size in bytes of all decompressed contents, to guard against decompression bombs.
const MAX_UNPACKED: u64 = 64 * 1024 * 1024;

/// The files of one of the modules `write_files` and `write_files_deferred`.
struct WriteFiles {
    name: &'static str,
    files: Vec<FileAction>,
}

/// Files that are written before users are created, and those that are written at the end.
pub struct WriteFilesModules {
    pub early: Option<Box<dyn Module>>,
    pub deferred: Option<Box<dyn Module>>,
}

pub fn read(fields: &mut Fields<'_>) -> WriteFilesModules {
    let (mut early, mut deferred) = (Vec::new(), Vec::new());
    let mut state = ReadState { bytes_left: MAX_UNPACKED, append_counts: BTreeMap::new() };
    if let Some(node) = fields.node("write_files") {
        for (number, item) in items(node, "write_files", fields.errors).iter().enumerate() {
            let location = format!("write_files[{number}]");
            if let Some((file, defer)) = read_file(item, location, &mut state, fields.errors) {
                if file.path.starts_with("/var/lib/cloud/scripts") {
                    let cause =
                        format!("{} is written, but only cloud-init runs it", file.path.display());
                    fields.errors.warn(
                        item.line,
                        cause,
                        "call it from runcmd, or make it a MIME part",
                    );
                }
                if defer { deferred.push(file) } else { early.push(file) }
            }
        }
    }
    let module = |name, files: Vec<FileAction>| -> Option<Box<dyn Module>> {
        if files.is_empty() { None } else { Some(Box::new(WriteFiles { name, files })) }
    };
    WriteFilesModules {
        early: module("write_files", early),
        deferred: module("write_files_deferred", deferred),
    }
}

/// State while the items of one document are read.
struct ReadState {
    /// How many more bytes may be decompressed before [`MAX_UNPACKED`] is reached.
    bytes_left: u64,
    /// How often the document has appended the same content to the same file so far, by path and
    /// content hash.
    append_counts: BTreeMap<String, usize>,
}

impl ReadState {
    /// Identifies appended content in `record.json`, independent of its position in the document.
    fn append_id(&mut self, path: &str, content: &[u8]) -> String {
        let name = format!("{path} {}", hash(content));
        let count = self.append_counts.entry(name.clone()).or_default();
        *count += 1;
        format!("{name} {count}")
    }
}

/// Reads an item of `write_files`. Also returns whether the file is written at the end (`defer`).
fn read_file(
    item: &Node,
    location: String,
    state: &mut ReadState,
    errors: &ErrorCollector,
) -> Option<(FileAction, bool)> {
    let mut fields = Fields::of(item, location, errors)?;
    let path = fields.required("path").and_then(|path| absolute(path, &fields));
    let encoding = fields.text("encoding").unwrap_or_default();
    let content = match fields.node("content") {
        Some(node) => read_content(node, &fields.location_of("content"), &encoding, state, errors),
        None => Some(Vec::new()),
    };
    let owner = fields.text("owner").map_or_else(Owner::root, |owner| parse_owner(&owner));
    let mode = match fields.node("permissions") {
        Some(node) => read_mode(node, &fields.location_of("permissions"), errors),
        None => Some(0o644),
    };
    let append = fields.flag("append").unwrap_or(false);
    let defer = fields.flag("defer").unwrap_or(false);
    fields.unsupported("source", "download the file with runcmd, or write its content");
    fields.finish();
    let (path, content, mode) = (path?, content?, mode?);
    let append_id = append.then(|| state.append_id(&path, &content));
    Some((FileAction { mode, owner, append_id, ..FileAction::new(path, content) }, defer))
}

/// Hashes the base64 form of the content. The algorithm must not change, since hosts have such
/// hashes in their `record.json`.
fn hash(bytes: &[u8]) -> String {
    mesoform_plan::sha256_hex(STANDARD.encode(bytes))
}

fn absolute(path: String, fields: &Fields<'_>) -> Option<String> {
    let is_normal = |part| matches!(part, Component::RootDir | Component::Normal(_));
    let is_file = Path::new(&path).file_name().is_some() && !path.ends_with('/');
    if path.starts_with('/') && is_file && Path::new(&path).components().all(is_normal) {
        return Some(path);
    }
    let cause = format!("{} {path:?} is not an absolute path", fields.location_of("path"));
    fields.errors.add(fields.line, cause, "use an absolute path without ..");
    None
}

/// Parses `user:group`. An unspecified user or group is left unchanged.
fn parse_owner(owner: &str) -> Owner {
    let (user, group) = owner.split_once(':').unwrap_or((owner, ""));
    let name = |name: &str| {
        let name = name.trim();
        let is_unspecified = name.is_empty() || name == "-1" || name.eq_ignore_ascii_case("none");
        (!is_unspecified).then(|| name.to_owned())
    };
    Owner::Names { user: name(user), group: name(group) }
}

/// Parses an octal mode. YAML reads `0644` as an octal number, but `644` as a decimal one, which is
/// refused.
fn read_mode(node: &Node, location: &str, errors: &ErrorCollector) -> Option<u32> {
    let mode = match &node.value {
        Value::Int(number, raw) if raw.starts_with('0') => u32::try_from(*number).ok(),
        Value::Text(text) => {
            let digits = text.trim().trim_start_matches("0o");
            u32::from_str_radix(digits, 8).ok()
        }
        _ => None,
    };
    let mode = mode.filter(|mode| *mode <= 0o7777);
    if mode.is_none() {
        let cause = format!("{location} is not a mode in octal digits");
        errors.add(node.line, cause, "write it in quotes: '0644'");
    }
    mode
}

fn read_content(
    node: &Node,
    location: &str,
    encoding: &str,
    state: &mut ReadState,
    errors: &ErrorCollector,
) -> Option<Vec<u8>> {
    let bytes = match &node.value {
        Value::Bytes(bytes) => bytes.clone(),
        _ => text(node, location, errors)?.into_bytes(),
    };
    let decoded = match encoding.trim().to_lowercase().as_str() {
        "" | "text/plain" => Ok(bytes),
        "b64" | "base64" => base64(&bytes),
        "gz" | "gzip" => unpack(&bytes, &mut state.bytes_left),
        "gz+b64" | "gz+base64" | "gzip+b64" | "gzip+base64" => {
            base64(&bytes).and_then(|packed| unpack(&packed, &mut state.bytes_left))
        }
        _ => Err(format!("the encoding {encoding:?} is unknown")),
    };
    let remedy = "use text/plain, b64, gzip or gz+b64";
    decoded.inspect_err(|cause| errors.add(node.line, format!("{location}: {cause}"), remedy)).ok()
}

fn base64(bytes: &[u8]) -> Result<Vec<u8>, String> {
    let letters: Vec<u8> = bytes.iter().copied().filter(|b| !b.is_ascii_whitespace()).collect();
    STANDARD.decode(letters).map_err(|error| format!("this is not valid base64: {error}"))
}

fn unpack(bytes: &[u8], bytes_left: &mut u64) -> Result<Vec<u8>, String> {
    let mut unpacked = Vec::new();
    let read = gunzip(bytes).take(*bytes_left + 1).read_to_end(&mut unpacked);
    match read {
        Ok(length) if length as u64 > *bytes_left => {
            *bytes_left = 0;
            Err("the unpacked files have more than 64 MiB".to_owned())
        }
        Ok(length) => {
            *bytes_left -= length as u64;
            Ok(unpacked)
        }
        Err(error) => Err(format!("this is not valid gzip: {error}")),
    }
}

impl Module for WriteFiles {
    fn name(&self) -> &'static str {
        self.name
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        let owns_new_folders = !Distro::of(reader)?.has_old_cloud_init();
        let action = |file| Action::File(FileAction { owns_new_folders, ..file });
        Ok(self.files.iter().cloned().map(action).collect())
    }
}
