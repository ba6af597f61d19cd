use crate::argument::FILE_ATTRIBUTES;
use crate::error::Result;
use crate::system::{Attributes, FileKind, System};
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Pattern, md5_hex, sha1_hex};
use mesoform_value::text::to_bytes;
use std::path::Path;

/// Concatenates the files in a folder into one file.
pub struct Assemble;

impl Module for Assemble {
    fn names(&self) -> &'static [&'static str] {
        &["assemble"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[
            &[
                Argument::path("src").required(),
                Argument::path("dest").required(),
                Argument::text("delimiter"),
                Argument::text("regexp"),
                Argument::flag("remote_src").default("yes"),
                Argument::flag("ignore_hidden"),
                Argument::flag("backup"),
                // Unused here: the playbook interpreter decrypts vault files before it sends them.
                Argument::flag("decrypt").default("yes"),
                Argument::text("validate"),
            ],
            FILE_ATTRIBUTES,
        ];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let (source, dest) = (arguments.required_path("src")?, arguments.required_path("dest")?);
        let files = match arguments.flag("remote_src") {
            true => fragments(&source, system)?,
            // The controller (the machine that runs the playbook) sends all files below `src` as
            // attachments. As in Ansible, files in subfolders are ignored.
            false => std::mem::take(&mut system.attachments)
                .into_iter()
                .filter_map(|file| Some((file.path, file.content?)))
                .filter(|(name, _)| !name.contains('/'))
                .collect(),
        };
        let delimiter = arguments
            .text("delimiter")
            .filter(|text| !text.is_empty())
            .map(|text| unescaped(&text));
        let pattern = arguments.text("regexp").map(|text| Pattern::new(&text)).transpose()?;
        let mut content = Vec::new();
        let mut previous: Option<Vec<u8>> = None;
        for (name, fragment) in files {
            let is_hidden = name.starts_with('.') && arguments.flag("ignore_hidden");
            if is_hidden || pattern.as_ref().is_some_and(|pattern| !pattern.is_match(&name)) {
                continue;
            }
            // A fragment begins on a new line.
            if previous.as_ref().is_some_and(|previous| !previous.ends_with(b"\n")) {
                content.push(b'\n');
            }
            if let Some(delimiter) = delimiter.as_ref().filter(|_| previous.is_some()) {
                content.extend_from_slice(&to_bytes(delimiter));
                if !delimiter.ends_with('\n') {
                    content.push(b'\n');
                }
            }
            content.extend_from_slice(&fragment);
            previous = Some(fragment);
        }
        if let Some(command) = arguments.text("validate") {
            crate::system::validate(system, &dest, &content, &command)?;
        }
        // Ansible passes the result to `copy` if the fragments come from the operator.
        let attributes =
            Attributes { ignores_link: !arguments.flag("remote_src"), ..arguments.attributes()? };
        let write_result =
            system.write_with_backup(&dest, &content, &attributes, arguments.flag("backup"))?;
        let outcome = Outcome::new(write_result.changed)
            .with_single_diff(write_result.diff)
            .with("msg", "OK");
        let outcome = outcome.with("src", source.display().to_string());
        let outcome = outcome.with("dest", dest.display().to_string());
        let outcome = match write_result.backup {
            Some(path) => outcome.with("backup_file", path.display().to_string()),
            None => outcome,
        };
        Ok(outcome.with("checksum", sha1_hex(&content)).with("md5sum", md5_hex(&content)))
    }
}

/// The names and contents of the files in a folder, sorted.
fn fragments(source: &Path, system: &System) -> Result<Vec<(String, Vec<u8>)>> {
    let fail = |cause: &str| ModuleError::new(format!("Source ({}) {cause}", source.display()));
    match system.stat(source)? {
        None => return Err(fail("does not exist")),
        Some(file) if file.kind != FileKind::Folder => return Err(fail("is not a directory")),
        Some(_) => {}
    }
    let mut files = Vec::new();
    for name in system.names(source)? {
        let path = source.join(&name);
        if system.stat(&path)?.is_some_and(|file| file.kind == FileKind::File) {
            files.push((name, system.read(&path)?.unwrap_or_default()));
        }
    }
    Ok(files)
}

/// Replaces the escapes `\n` and `\t`.
fn unescaped(text: &str) -> String {
    text.replace("\\n", "\n").replace("\\t", "\t")
}
