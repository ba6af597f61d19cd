use crate::error::Result;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, System};
use std::fs::{DirBuilder, OpenOptions};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::Path;

/// Creates a file or folder with a unique name.
pub struct TempFile;

/// Maximum number of attempts to find an unused name.
const MAX_ATTEMPTS: u32 = 100;

impl Module for TempFile {
    fn names(&self) -> &'static [&'static str] {
        &["tempfile"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("state").default("file").one_of(&["file", "directory"]),
            Argument::path("path"),
            Argument::text("prefix").default("ansible."),
            Argument::text("suffix").default(""),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        if system.check {
            return Ok(Outcome::skipped("remote module (tempfile) does not support check mode"));
        }
        let folder = arguments.path("path").unwrap_or_else(std::env::temp_dir);
        let state = arguments.value("state");
        if ["prefix", "suffix"].iter().any(|name| arguments.value(name).contains('/')) {
            return Err(ModuleError::new(
                "prefix and suffix must not contain '/'; set the folder with path",
            ));
        }
        for attempt in 0..MAX_ATTEMPTS {
            let time = jiff::Timestamp::now().as_nanosecond();
            let seed = format!("{time}.{}.{attempt}", std::process::id());
            let random = &crate::sha1_hex(seed.as_bytes())[..8];
            let name =
                format!("{}{random}{}", arguments.value("prefix"), arguments.value("suffix"));
            let path = folder.join(name);
            match create_private(&path, state == "directory") {
                Ok(()) => {
                    let path = path.display().to_string();
                    let fields = system.result_fields(Path::new(&path));
                    return Ok(Outcome::new(true).with("path", path).with_all(fields));
                }
                Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => {}
                Err(error) => return Err(ModuleError::io("cannot create", &path)(error)),
            }
        }
        Err(ModuleError::new(format!("no free name was found in {}", folder.display())))
    }
}

fn create_private(path: &Path, is_folder: bool) -> std::io::Result<()> {
    match is_folder {
        true => DirBuilder::new().mode(0o700).create(path),
        false => OpenOptions::new().write(true).create_new(true).mode(0o600).open(path).map(drop),
    }
}
