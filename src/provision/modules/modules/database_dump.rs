//! Writes and reads database dumps. The file extension selects the compression.

use crate::error::Result;
use crate::system::CHANGE_TIMEOUT;
use crate::{Command, ModuleError, Output, System};
use std::path::Path;

/// Runs `"$@"` with its stdout redirected to a file through a filter. The exit code is that of the
/// first program that fails: a pipeline would hide the exit code of `"$@"`, so it is written to
/// file descriptor 3.
const WRITE_SCRIPT: &str = r#"file=$1 filter=$2
shift 2
code=$({ { "$@"; echo $? >&3; } | $filter >"$file"; } 3>&1) || exit
exit "$code""#;

/// Runs `"$@"` with a file's content as its input. A pipeline would hide the exit code of the
/// filter, so it is written to file descriptor 3. Descriptor 4 is the script's standard output.
const READ_SCRIPT: &str = r#"file=$1 filter=$2
shift 2
exec 4>&1
code=$({ { $filter <"$file"; echo $? >&3; } | "$@" >&4; } 3>&1) || exit
# 141 (SIGPIPE): the program exited before it read the whole file.
[ "$code" = 141 ] || exit "$code""#;

/// Writes a program's stdout to a file. An existing file is replaced only if the program succeeds.
pub fn write_dump(program: &Command, path: &Path, system: &mut System) -> Result<Output> {
    let temp_file = mesoform_files::create_temp_sibling(path, 0o600)
        .map_err(ModuleError::io("cannot write", path))?;
    let filter = compression(path).unwrap_or("cat");
    let output = run(WRITE_SCRIPT, temp_file.path(), filter, program, system)?;
    system.replace(temp_file, path)?;
    Ok(output)
}

/// Passes the content of a file to the standard input of a program.
pub fn read_dump(program: &Command, path: &Path, system: &System) -> Result<Output> {
    let filter = compression(path).map(|program| format!("{program} -dc"));
    run(READ_SCRIPT, path, filter.as_deref().unwrap_or("cat"), program, system)
}

/// The program that compresses files with this extension.
pub fn compression(path: &Path) -> Option<&'static str> {
    match path.extension()?.to_str()? {
        "bz2" => Some("bzip2"),
        "gz" => Some("gzip"),
        "xz" => Some("xz"),
        "zst" => Some("zstd"),
        _ => None,
    }
}

fn run(
    script: &str,
    path: &Path,
    filter: &str,
    program: &Command,
    system: &System,
) -> Result<Output> {
    let path = path.display().to_string();
    let shell = ["-c", script, "sh", &path, filter, &program.program];
    let args = shell.into_iter().chain(program.args.iter().map(String::as_str));
    let args = args.map(str::to_owned).collect();
    let timeout = Some(CHANGE_TIMEOUT);
    let command = Command { program: "/bin/sh".to_owned(), args, timeout, ..program.clone() };
    program.succeeded(system.run(&command)?)
}
