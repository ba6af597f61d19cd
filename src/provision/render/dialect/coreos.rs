//! Writes cloud-config documents for CoreOS Container Linux. This dialect cannot run commands.

use super::cloud_config::write_file;
use super::header_comments;
use crate::commands::commands;
use crate::fit::CompressedFiles;
use crate::{BootConfig, File, RenderError, User};
use mesoform_cloudconfig::{HEADER, to_yaml};
use mesoform_plan::{Ownership, paths};
use serde::Serialize;
use serde_json::{Value, json};
use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;

const SHELL: &str = "/sbin/nologin";
/// Unit that runs the setup commands, since the format has no key for commands. CoreOS creates the
/// unit at each boot, below `/run`. The unit does nothing if the binary exists, since `mesoform up`
/// may have installed another version and its links.
const BOOT_UNIT: &str = "mesoform-boot.service";

pub(super) fn write(
    boot: &BootConfig,
    address: Option<IpAddr>,
    compressed: &CompressedFiles,
) -> Result<String, RenderError> {
    let mut units = Vec::new();
    let mut files = Vec::new();
    for (number, file) in boot.files.iter().enumerate() {
        let gzipped = compressed.get(&number);
        let file = match gzipped {
            // The address cannot be replaced in compressed content.
            Some(_) => file.clone(),
            None => with_address_variable(file, address),
        };
        match unit_name(&file).filter(|_| gzipped.is_none()) {
            Some(name) => units.push(Unit::new(name, enabled(boot, name), file.content.clone())),
            None => files.push(serde_json::to_value(CoreosFile::from(write_file(&file, gzipped)))?),
        }
    }
    // Units whose files are in `write_files` or in the image. Packed units do not exist until
    // the commands run, which also enable them.
    for name in boot.enabled().filter(|_| !boot.is_packed()) {
        if !units.iter().any(|unit| unit.name == name) {
            units.push(Unit::new(name, true, String::new()));
        }
    }
    // The image contains the container engine, so it only has to be started.
    units.extend(boot.engine.iter().map(|engine| Unit {
        command: Some("start"),
        ..Unit::new(engine.unit, true, String::new())
    }));
    units.push(command_unit(boot));
    let mut document = json!({});
    if let Some(hostname) = &boot.hostname {
        document["hostname"] = json!(hostname);
    }
    let users: Vec<Value> = boot.users.iter().map(user).collect();
    for (key, items) in [("users", users), ("write_files", files)] {
        if !items.is_empty() {
            document[key] = Value::Array(items);
        }
    }
    document["coreos"] = json!({ "units": units });
    Ok(format!("{HEADER}{}{}", header_comments(boot), to_yaml(&document)))
}

/// An item of `coreos.units`.
#[derive(Serialize)]
struct Unit {
    name: String,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    runtime: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    enable: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    command: Option<&'static str>,
    #[serde(skip_serializing_if = "String::is_empty")]
    content: String,
}

impl Unit {
    fn new(name: &str, enable: bool, content: String) -> Self {
        Self { name: name.to_owned(), runtime: false, enable, command: None, content }
    }
}

/// An item of `write_files`, without the key `defer`.
#[derive(Serialize)]
struct CoreosFile {
    path: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    owner: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    permissions: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    encoding: Option<mesoform_cloudconfig::Encoding>,
    content: String,
}

impl From<mesoform_cloudconfig::WriteFile> for CoreosFile {
    /// CoreOS creates users before files, so `defer` is not needed.
    fn from(file: mesoform_cloudconfig::WriteFile) -> Self {
        let mesoform_cloudconfig::WriteFile { path, owner, permissions, encoding, content, .. } =
            file;
        Self { path, owner, permissions, encoding, content }
    }
}

fn enabled(boot: &BootConfig, name: &str) -> bool {
    boot.enabled().any(|unit| unit == name)
}

/// The unit name for a file that `coreos.units` can write.
fn unit_name(file: &File) -> Option<&str> {
    if file.path.parent() != Some(Path::new(paths::SYSTEMD_UNIT_DIR)) {
        return None;
    }
    // `coreos.units` does not write empty files.
    let is_supported = file.ownership == Ownership::root(0o644) && !file.content.is_empty();
    file.path.file_name()?.to_str().filter(|_| is_supported)
}

fn user(user: &User) -> Value {
    json!({
        "name": user.name, "system": true, "homedir": user.home, "no-create-home": true, "shell": SHELL,
    })
}

/// The unit [`BOOT_UNIT`], with all commands.
fn command_unit(boot: &BootConfig) -> Unit {
    let mut content = format!(
        "[Unit]\nDescription=mesoform boot: folders, links, and the start of units\n\
         ConditionPathExists=!{}\n\n\
         [Service]\nType=oneshot\n",
        paths::BINARY_LINK
    );
    for command in commands(boot) {
        let args: Vec<String> = command.iter().map(|word| argument(word)).collect();
        content.push_str(&format!("ExecStart=/usr/bin/{}\n", args.join(" ")));
    }
    Unit { runtime: true, command: Some("start"), ..Unit::new(BOOT_UNIT, false, content) }
}

/// Quotes a word for systemd.
fn argument(word: &str) -> String {
    let escaped =
        word.replace('\\', "\\\\").replace('"', "\\\"").replace('%', "%%").replace('$', "$$");
    let needs_no_quotes = |c: char| c.is_ascii_alphanumeric() || "/._-+=@:%$".contains(c);
    if !escaped.is_empty() && escaped.chars().all(needs_no_quotes) {
        escaped
    } else {
        format!("\"{escaped}\"")
    }
}

/// Replaces the host's address by the variable that CoreOS sets from the provider's metadata.
fn with_address_variable(file: &File, address: Option<IpAddr>) -> File {
    let Some(IpAddr::V4(address)) = address else { return file.clone() };
    let variable = if is_private(address) { "$private_ipv4" } else { "$public_ipv4" };
    File { content: replace_address(&file.content, &address.to_string(), variable), ..file.clone() }
}

/// Carrier-grade NAT addresses (100.64.0.0/10) count as private.
fn is_private(address: Ipv4Addr) -> bool {
    let [a, b, ..] = address.octets();
    address.is_private() || (a == 100 && (64..128).contains(&b))
}

/// Replaces `address` by `variable`, except within longer addresses.
fn replace_address(text: &str, address: &str, variable: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    let is_part = |c: Option<char>| c.is_some_and(|c| c.is_ascii_digit() || c == '.');
    while let Some(at) = rest.find(address) {
        let (before, after) = (&rest[..at], &rest[at + address.len()..]);
        let is_delimited = !is_part(before.chars().next_back().or_else(|| out.chars().next_back()))
            && !is_part(after.chars().next());
        out.push_str(before);
        out.push_str(if is_delimited { variable } else { address });
        rest = after;
    }
    out.push_str(rest);
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_complete_addresses_are_replaced() {
        let text = "a 10.0.0.1:5050 \"10.0.0.1\" 10.0.0.11 110.0.0.1 10.0.0.1.5 10.0.0.1";
        let wanted = "a $w:5050 \"$w\" 10.0.0.11 110.0.0.1 10.0.0.1.5 $w";
        assert_eq!(replace_address(text, "10.0.0.1", "$w"), wanted);
    }

    #[test]
    fn arguments_are_quoted_for_systemd() {
        assert_eq!(argument("/a/b"), "/a/b");
        assert_eq!(argument("a b"), "\"a b\"");
        assert_eq!(argument("50%$x\"\\"), "\"50%%$$x\\\"\\\\\"");
    }
}
