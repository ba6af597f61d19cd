use crate::error::Result;
use crate::system::{FileKind, FileState, group_name, text_of_path, user_name};
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, System, checksum, digest};
use nix::unistd::{AccessFlags, access};
use serde_json::{Map, Value, json};
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// Returns type, size, owner, mode, times and checksum of a file.
pub struct Stat;

impl Module for Stat {
    fn names(&self) -> &'static [&'static str] {
        &["stat"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::path("path").aliases(&["dest", "name"]).required(),
            Argument::flag("follow"),
            Argument::flag("get_checksum").default("yes"),
            Argument::text("checksum_algorithm")
                .default("sha1")
                .aliases(&["checksum", "checksum_algo"]),
            Argument::flag("get_mime").default("yes").aliases(&["mime", "mime_type", "mime-type"]),
            Argument::flag("get_attributes").default("yes").aliases(&["attr", "attributes"]),
            Argument::flag("get_selinux_context"),
            // For playbooks that were written for Ansible before 2.9.
            Argument::flag("get_md5"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        // As in Ansible, an empty path, for example from a variable without a value, is a missing file.
        let Some(path) = arguments.path("path") else {
            return Ok(Outcome::new(false).with("stat", json!({ "exists": false })));
        };
        let resolved_path = if arguments.flag("follow") {
            system.real_path_for_reading(&path)?
        } else {
            path.clone()
        };
        let Some(file) = system.lstat(&resolved_path)? else {
            return Ok(Outcome::new(false).with("stat", json!({ "exists": false })));
        };
        let mut stat = file_fields(&resolved_path, &file)?;
        stat.insert("path".into(), arguments.display_path("path").into());
        if arguments.flag("get_mime") && !file.is_predicted {
            stat.extend(content_type(&resolved_path, system)?);
        }
        if arguments.flag("get_attributes") && !file.is_predicted {
            stat.extend(file_flags(&resolved_path, system)?);
        }
        if let FileKind::Link(target) = &file.kind {
            // As in Ansible, `lnk_source` of a symlink loop is the symlink itself.
            let source = system
                .real_path_for_reading(&resolved_path)
                .unwrap_or_else(|_| resolved_path.clone());
            stat.insert("lnk_target".into(), text_of_path(target).into());
            stat.insert("lnk_source".into(), text_of_path(source).into());
        }
        if arguments.flag("get_checksum") && file.kind == FileKind::File {
            let sum = file_checksum(
                &arguments.value("checksum_algorithm"),
                &resolved_path,
                &file,
                system,
            )?;
            stat.extend(sum.map(|sum| ("checksum".to_owned(), sum.into())));
        }
        if arguments.flag("get_md5") && file.kind == FileKind::File {
            let sum = file_checksum("md5", &resolved_path, &file, system)?;
            stat.extend(sum.map(|sum| ("md5".to_owned(), sum.into())));
        }
        if arguments.flag("get_selinux_context") {
            let context = if file.is_predicted { None } else { system.context(&resolved_path)? };
            stat.insert("selinux_context".into(), context_parts(context.as_deref()));
        }
        Ok(Outcome::new(false).with("stat", stat))
    }
}

/// The digest of a file. `None` if it cannot be read.
fn file_checksum(
    algorithm: &str,
    path: &Path,
    file: &FileState,
    system: &System,
) -> Result<Option<String>> {
    let sum = match file.is_predicted {
        true => digest(algorithm, &system.read(path)?.unwrap_or_default()).map(Some),
        false => checksum::of_file(algorithm, path).map(|sum| sum.ok()),
    };
    sum.ok_or_else(|| ModuleError::new(format!("Could not hash file with algorithm '{algorithm}'")))
}

/// Splits an SELinux context into user, role, type and level. As in Ansible, the parts of an
/// unknown context are null.
fn context_parts(context: Option<&str>) -> Value {
    match context {
        // The level can contain colons.
        Some(context) => context.splitn(4, ':').collect(),
        None => json!([null, null, null]),
    }
}

/// The fields about a file that `stat` and `find` return.
pub fn file_fields(path: &Path, file: &FileState) -> Result<Map<String, Value>> {
    let mut all = fields(path, file);
    if !file.is_predicted {
        all.extend(inode_fields(path)?);
    }
    Ok(all)
}

fn fields(path: &Path, file: &FileState) -> Map<String, Value> {
    let has_access = |flags| access(path, flags).is_ok() || file.is_predicted;
    let bit = |bit: u32| json!(file.mode & bit != 0);
    let mut fields = Map::new();
    for (name, value) in [
        ("exists", json!(true)),
        ("path", json!(text_of_path(path))),
        ("mode", json!(format!("{:04o}", file.mode))),
        ("isdir", json!(file.kind == FileKind::Folder)),
        ("isreg", json!(file.kind == FileKind::File)),
        ("islnk", json!(matches!(file.kind, FileKind::Link(_)))),
        ("isblk", json!(false)),
        ("ischr", json!(false)),
        ("isfifo", json!(false)),
        ("issock", json!(false)),
        ("uid", json!(file.uid)),
        ("gid", json!(file.gid)),
        ("size", json!(file.size)),
        ("readable", json!(has_access(AccessFlags::R_OK))),
        ("writeable", json!(has_access(AccessFlags::W_OK))),
        ("executable", json!(has_access(AccessFlags::X_OK))),
        ("wusr", bit(0o200)),
        ("rusr", bit(0o400)),
        ("xusr", bit(0o100)),
        ("wgrp", bit(0o020)),
        ("rgrp", bit(0o040)),
        ("xgrp", bit(0o010)),
        ("woth", bit(0o002)),
        ("roth", bit(0o004)),
        ("xoth", bit(0o001)),
        ("isuid", bit(0o4000)),
        ("isgid", bit(0o2000)),
    ] {
        fields.insert(name.to_owned(), value);
    }
    fields.extend(user_name(file.uid).map(|name| ("pw_name".to_owned(), name.into())));
    fields.extend(group_name(file.gid).map(|name| ("gr_name".to_owned(), name.into())));
    fields
}

/// The fields that only a file on disk has, unlike a file that check mode predicts. They replace
/// the fields of the same name from [`fields`].
fn inode_fields(path: &Path) -> Result<Map<String, Value>> {
    use std::os::unix::fs::FileTypeExt as _;
    let found = fs::symlink_metadata(path).map_err(ModuleError::io("cannot stat", path))?;
    let time = |seconds: i64, nanos: i64| json!(seconds as f64 + nanos as f64 / 1e9);
    let mut fields = Map::new();
    for (name, value) in [
        ("atime", time(found.atime(), found.atime_nsec())),
        ("mtime", time(found.mtime(), found.mtime_nsec())),
        ("ctime", time(found.ctime(), found.ctime_nsec())),
        ("dev", json!(found.dev())),
        ("inode", json!(found.ino())),
        ("nlink", json!(found.nlink())),
        ("blocks", json!(found.blocks())),
        ("block_size", json!(found.blksize())),
        ("device_type", json!(found.rdev())),
        ("isblk", json!(found.file_type().is_block_device())),
        ("ischr", json!(found.file_type().is_char_device())),
        ("isfifo", json!(found.file_type().is_fifo())),
        ("issock", json!(found.file_type().is_socket())),
    ] {
        fields.insert(name.to_owned(), value);
    }
    Ok(fields)
}

/// The type and charset that the program `file` prints. As in Ansible, they are `unknown` if `file` is not installed.
fn content_type(path: &Path, system: &System) -> Result<Map<String, Value>> {
    let text = match system.which("file") {
        Some(_) => {
            system.query(&Command::new("file").args(["-b", "--mime", &text_of_path(path)]))?.text()
        }
        None => String::new(),
    };
    let (kind, charset) = text.trim().split_once("; charset=").unwrap_or(("unknown", "unknown"));
    let mut fields = Map::new();
    fields.insert("mimetype".into(), kind.into());
    fields.insert("charset".into(), charset.into());
    Ok(fields)
}

/// The names of the flags that `lsattr` shows.
const FLAGS: &[(char, &str)] = &[
    ('A', "noatime"),
    ('a', "append"),
    ('c', "compressed"),
    ('C', "nocow"),
    ('d', "nodump"),
    ('D', "dirsync"),
    ('e', "extents"),
    ('E', "encrypted"),
    ('h', "blocksize"),
    ('i', "immutable"),
    ('I', "indexed"),
    ('j', "journalled"),
    ('N', "inline"),
    ('s', "zero"),
    ('S', "synchronous"),
    ('t', "notail"),
    ('T', "blockroot"),
    ('u', "undelete"),
    ('X', "compressedraw"),
    ('Z', "compresseddirty"),
];

/// The flags of a file, as `lsattr` shows them. Empty if `lsattr` is not installed.
fn file_flags(path: &Path, system: &System) -> Result<Map<String, Value>> {
    let mut fields = Map::new();
    if system.which("lsattr").is_none() {
        return Ok(fields);
    }
    let path_text = text_of_path(path);
    let output = system.query(&Command::new("lsattr").args(["-vd", &path_text]))?;
    let text = output.text();
    let mut words = text.split_whitespace();
    if let (true, Some(version), Some(flags)) = (output.is_success(), words.next(), words.next()) {
        let flags = flags.replace('-', "");
        let name =
            |flag: char| FLAGS.iter().find(|(known, _)| *known == flag).map(|(_, name)| *name);
        fields.insert("version".into(), version.into());
        fields
            .insert("attributes".into(), json!(flags.chars().filter_map(name).collect::<Vec<_>>()));
        fields.insert("attr_flags".into(), flags.into());
    }
    Ok(fields)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn md5_and_selinux_context_are_returned_only_on_request() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file").display().to_string();
        fs::write(&path, "x").unwrap();
        let stat = |mut raw_arguments: Value| {
            raw_arguments["path"] = json!(path);
            let raw_arguments = raw_arguments.as_object().cloned().unwrap();
            let arguments = Arguments::new(&Stat, raw_arguments, "/").unwrap();
            Stat.run(&arguments, &mut System::new().unwrap()).unwrap().fields["stat"].clone()
        };
        let fields = stat(json!({ "get_md5": true, "get_selinux_context": true }));
        assert_eq!(fields["md5"], crate::md5_hex(b"x"));
        assert!(fields["selinux_context"].is_array(), "{fields}");
        let fields = stat(json!({}));
        assert!(fields.get("md5").is_none() && fields.get("selinux_context").is_none(), "{fields}");
    }

    #[test]
    fn selinux_level_can_contain_colons() {
        let parts = context_parts(Some("system_u:object_r:tmp_t:s0:c1,c2"));
        assert_eq!(parts, json!(["system_u", "object_r", "tmp_t", "s0:c1,c2"]));
    }
}
