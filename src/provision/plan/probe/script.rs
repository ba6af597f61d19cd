//! Builds the probe script for a query.

use crate::{Checksum, PackageManager, PackageNames, PathDetail, StateQuery};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Shell functions that collect the state. The calls are appended.
const FUNCTIONS: &str = include_str!("probe.sh");

/// Returns a script for `sh` that prints the input of [`super::parse_probe`] and changes nothing.
///
/// The script can be sent to the standard input of `sh`: none of its commands reads from there, and
/// an incomplete script does nothing. The output starts with a marker, so that
/// [`super::parse_probe`] can skip the output of shell start-up files. Run the script as root;
/// otherwise keys and credentials cannot be compared.
pub fn probe_script(query: &StateQuery) -> String {
    let mut script = String::from(FUNCTIONS);
    let paths: Vec<(&Path, &PathDetail)> =
        query.paths.iter().map(|(path, detail)| (path.as_path(), detail)).collect();
    script.push_str(&detailed_function(&paths));
    script.push_str(&wanted_function(&paths));
    script.push_str(&unchanged_function(&paths, &query.checksums));
    let paths: Vec<&str> = paths.iter().filter_map(|(path, _)| path.to_str()).collect();
    script.push_str("probe() {\necho '@mesoform-probe 1'\necho \"@enc $encoding\"\n");
    script.push_str("system\nresources\nlisteners\nmesoform_state\n");
    script.push_str(&call("users", query.users.iter()));
    script.push_str(&call("units", query.units.iter()));
    script.push_str(&call("resolve", query.names.iter()));
    let versions = query.versions.iter();
    let folders = versions.filter_map(|paths| Some([paths.dir.to_str()?, paths.links.to_str()?]));
    script.push_str(&call("versions", folders.flatten()));
    script.push_str(&query.packages.as_ref().map(packages).unwrap_or_default());
    for path in &paths {
        script.push_str(&format!("echo '@path {}'\n", hex::encode(path)));
    }
    script.push_str(&call("files", &paths));
    script.push_str("echo '@end'\n}\nprobe </dev/null 2>/dev/null\nexit 0\n");
    script
}

/// The shell commands that detect the host's package manager and query it for `names`.
fn packages(names: &PackageNames) -> String {
    let mut script = String::new();
    for (number, manager) in PackageManager::ALL.into_iter().enumerate() {
        let keyword = if number == 0 { "if" } else { "elif" };
        let (program, name) = (manager.program(), manager.name());
        let release = manager.release_file().map(|file| format!(" && [ -e {file} ]"));
        let release = release.unwrap_or_default();
        script.push_str(&format!(
            "{keyword} command -v {program} >/dev/null{release}; then\necho '@manager {name}'\n"
        ));
        for package in names.of(manager) {
            let args = [package.clone()].into_iter().chain(manager.query_command(&package));
            script.push_str(&call("package", args));
        }
    }
    script + "fi\n"
}

/// The shell function `detailed INDEX`, which succeeds for paths that need a hash.
fn detailed_function(paths: &[(&Path, &PathDetail)]) -> String {
    let hashed = paths.iter().enumerate().filter(|(_, (_, detail))| **detail != PathDetail::Stat);
    let cases: String = hashed.map(|(id, _)| format!("{id}) return 0 ;;\n")).collect();
    format!("detailed() {{\ncase $1 in\n{cases}*) return 1 ;;\nesac\n}}\n")
}

/// The shell function `wanted INDEX`, which sets `wanted` to the hash of the file in the plan.
/// If the file on the host has a different hash, the script prints its content. `*` matches no
/// hash, so the content is always printed.
fn wanted_function(paths: &[(&Path, &PathDetail)]) -> String {
    let hash = |detail: &PathDetail| match detail {
        PathDetail::Stat | PathDetail::Hash => None,
        PathDetail::Text { wanted } if !wanted.is_empty() => Some(quote(wanted)),
        PathDetail::Text { .. } | PathDetail::Certificate => Some(quote("*")),
    };
    let cases: String = paths
        .iter()
        .enumerate()
        .filter_map(|(id, (_, detail))| hash(detail).map(|h| format!("{id}) wanted={h} ;;\n")))
        .collect();
    format!("wanted() {{\ncase $1 in\n{cases}*) wanted= ;;\nesac\n}}\n")
}

/// The shell function `unchanged INDEX PATH`, which succeeds if the file's `cksum` CRC and size
/// match the known ones, and sets `sum` to the known SHA-256. Other files need `sha256sum`.
fn unchanged_function(
    paths: &[(&Path, &PathDetail)],
    checksums: &BTreeMap<PathBuf, Checksum>,
) -> String {
    let hashed = paths.iter().enumerate().filter(|(_, (_, detail))| **detail == PathDetail::Hash);
    let cases: String = hashed
        .filter_map(|(id, (path, _))| Some((id, checksums.get(*path)?)))
        .map(|(id, Checksum { sha256, cksum, size })| {
            format!("{id}) sum={} crc='{cksum} {size}' ;;\n", quote(sha256))
        })
        .collect();
    format!(
        "unchanged() {{\ncase $1 in\n{cases}*) return 1 ;;\nesac\n[ \"$(cksum <\"$2\")\" = \"$crc\" ]\n}}\n"
    )
}

fn call<T: AsRef<str>>(function: &str, args: impl IntoIterator<Item = T>) -> String {
    let args: Vec<String> = args.into_iter().map(|word| quote(word.as_ref())).collect();
    if args.is_empty() { String::new() } else { format!("{function} {}\n", args.join(" ")) }
}

/// Quotes a word for any shell.
fn quote(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}
