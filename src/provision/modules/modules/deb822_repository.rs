use crate::error::Result;
use crate::http::Request;
use crate::system::{Attributes, Mode};
use crate::{Argument, ArgumentKind, Arguments, Module, ModuleError, Outcome, Pattern, System};
use mesoform_openpgp::is_armored;
use mesoform_value::text::to_bytes;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Adds or removes an apt repository, which has its own file in the deb822 format.
pub struct Deb822Repository;

const FOLDER: &str = "/etc/apt/sources.list.d";
const KEY_FOLDER: &str = "/etc/apt/keyrings";

/// Arguments that become fields of the file, and the names of the fields, in their order.
const FIELDS: &[(&str, &str)] = &[
    ("allow_downgrade_to_insecure", "Allow-Downgrade-To-Insecure"),
    ("allow_insecure", "Allow-Insecure"),
    ("allow_weak", "Allow-Weak"),
    ("architectures", "Architectures"),
    ("by_hash", "By-Hash"),
    ("check_date", "Check-Date"),
    ("check_valid_until", "Check-Valid-Until"),
    ("components", "Components"),
    ("date_max_future", "Date-Max-Future"),
    ("enabled", "Enabled"),
    ("inrelease_path", "Inrelease-Path"),
    ("languages", "Languages"),
    ("name", "X-Repolib-Name"),
    ("pdiffs", "Pdiffs"),
    ("signed_by", "Signed-By"),
    ("suites", "Suites"),
    ("targets", "Targets"),
    ("trusted", "Trusted"),
    ("types", "Types"),
    ("uris", "URIs"),
];

const ARGUMENTS: &[Argument] = &[
    Argument::flag("allow_downgrade_to_insecure"),
    Argument::flag("allow_insecure"),
    Argument::flag("allow_weak"),
    Argument::list("architectures"),
    Argument::flag("by_hash"),
    Argument::flag("check_date"),
    Argument::flag("check_valid_until"),
    Argument::list("components"),
    Argument::integer("date_max_future"),
    Argument::flag("enabled"),
    Argument::text("inrelease_path"),
    Argument::list("languages"),
    Argument::text("name").required(),
    Argument::flag("pdiffs"),
    Argument::text("signed_by"),
    Argument::list("suites"),
    Argument::list("targets"),
    Argument::flag("trusted"),
    Argument::list("types"),
    Argument::list("uris"),
    Argument::any("mode"),
    Argument::text("state").default("present").one_of(&["absent", "present"]),
];

impl Module for Deb822Repository {
    fn names(&self) -> &'static [&'static str] {
        &["deb822_repository"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        &[ARGUMENTS]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let name = file_name(&arguments.value("name"), Path::new(FOLDER), system)?;
        let path = Path::new(FOLDER).join(format!("{name}.sources"));
        let dest = path.display().to_string();
        let keys = ["asc", "gpg"].map(|end| Path::new(KEY_FOLDER).join(format!("{name}.{end}")));
        if arguments.value("state") == "absent" {
            let mut changed = false;
            for path in [&path, &keys[0], &keys[1]] {
                if system.lstat(path)?.is_some() {
                    system.remove(path)?;
                    changed = true;
                }
            }
            // As in Ansible, the result reports only the `.gpg` key file.
            let key = keys[1].display().to_string();
            let outcome = Outcome::new(changed).with("repo", None::<String>).with("dest", dest);
            return Ok(outcome.with("key_filename", key));
        }
        let mode = match arguments.any("mode") {
            Some(mode) => Mode::parse(mode)?,
            None => Mode::Exact(0o644),
        };
        let attributes = Attributes { mode: Some(mode), ..Attributes::default() };
        let mut changed = false;
        let mut key = None;
        if let Some(url) = arguments.text("signed_by").filter(|key| key.contains("://")) {
            let (path, is_changed) = install_key(&url, &keys, system)?;
            key = Some(path.display().to_string());
            changed = is_changed;
        }
        let text = stanza(arguments, key.as_deref());
        let write_result = system.write(&path, &to_bytes(&text), &attributes)?;
        changed |= write_result.changed;
        let outcome = Outcome::new(changed).with("repo", text).with("dest", dest);
        Ok(outcome.with("key_filename", key).with_diff(write_result.diff))
    }
}

/// Ansible's name for the file of a repository, without the extension: `my.app 2` becomes `myapp-2`. Releases up to 0.4.0
/// wrote `my-app-2`, which stays the name where it exists.
fn file_name(name: &str, folder: &Path, system: &System) -> Result<String> {
    let replaced =
        |text: &str, pattern, new| Pattern::new(pattern).map(|it| it.replace(text, new, 0).0);
    let lower_case = name.to_lowercase();
    let old = replaced(&lower_case, "[^a-z0-9]+", "-")?.trim_matches('-').to_owned();
    let text = system.read_text(&folder.join(format!("{old}.sources")))?.unwrap_or_default();
    match text.contains(&format!("X-Repolib-Name: {name}\n")) {
        true => Ok(old),
        false => replaced(&replaced(&lower_case, r"[_\s]+", "-")?, "[^a-z0-9-]", ""),
    }
}

/// Downloads a key. Returns the path of its file, and whether the file has changed. The extension tells apt the format
/// of the key.
fn install_key(
    url: &str,
    [armored, binary]: &[PathBuf; 2],
    system: &mut System,
) -> Result<(PathBuf, bool)> {
    let response = Request::get(url, Duration::from_secs(30), system).send()?;
    if response.status != 200 {
        let message = format!("Could not fetch the key at {url}: HTTP Error {}", response.status);
        return Err(ModuleError::new(message));
    }
    let path = if is_armored(&response.body) { armored } else { binary };
    system.make_folders(Path::new(KEY_FOLDER), &Attributes::default())?;
    // apt reads keys as an unprivileged user.
    let attributes = Attributes { mode: Some(Mode::Exact(0o644)), ..Attributes::default() };
    let write_result = system.write(path, &response.body, &attributes)?;
    Ok((path.clone(), write_result.changed))
}

/// The content of the `.sources` file. `key` is the path of the downloaded key, if any.
fn stanza(arguments: &Arguments, key: Option<&str>) -> String {
    let mut text = String::new();
    for (name, field) in FIELDS {
        let kind = ARGUMENTS.iter().find(|known| known.name == *name).map(|known| known.kind);
        let value = match (kind, *name) {
            (_, "signed_by") if key.is_some() => key.map(str::to_owned),
            (Some(ArgumentKind::Flag), _) => {
                let flag = arguments.optional_flag(name);
                flag.map(|flag| String::from(if flag { "yes" } else { "no" }))
            }
            (Some(ArgumentKind::List), "types") if !arguments.has("types") => {
                Some("deb".to_owned())
            }
            (Some(ArgumentKind::List), _) if arguments.has(name) => {
                Some(arguments.list(name).join(" "))
            }
            (Some(ArgumentKind::List), _) => None,
            _ => arguments.text(name),
        };
        let Some(value) = value else { continue };
        text.push_str(&format!("{field}:"));
        let value = value.trim_end();
        if value.contains('\n') {
            for line in value.lines() {
                // An empty line would end the stanza.
                text.push_str(&format!("\n    {}", if line.is_empty() { "." } else { line }));
            }
        } else {
            text.push_str(&format!(" {value}"));
        }
        text.push('\n');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// The expected text is the output of ansible-core 2.19.
    #[test]
    fn stanza_matches_the_output_of_ansible() {
        let raw_arguments = json!({
            "name": "Docker CE", "types": ["deb", "deb-src"], "uris": "https://x/y", "suites": "bookworm",
            "components": ["main", "stable"], "enabled": false, "signed_by": "-----BEGIN\n\nabc\n-----END\n",
        });
        let raw_arguments = raw_arguments.as_object().cloned().unwrap();
        let arguments = Arguments::new(&Deb822Repository, raw_arguments, "/").unwrap();
        let wanted = "Components: main stable\nEnabled: no\nX-Repolib-Name: Docker CE\n\
                      Signed-By:\n    -----BEGIN\n    .\n    abc\n    -----END\nSuites: bookworm\nTypes: deb deb-src\n\
                      URIs: https://x/y\n";
        assert_eq!(stanza(&arguments, None), wanted);
        assert!(stanza(&arguments, Some("/k.asc")).contains("\nSigned-By: /k.asc\n"));
    }

    #[test]
    fn file_of_an_earlier_release_keeps_its_name() {
        let (folder, system) = (tempfile::tempdir().unwrap(), System::new().unwrap());
        let name = || file_name("Node.js 22", folder.path(), &system).unwrap();
        assert_eq!(name(), "nodejs-22");
        std::fs::write(folder.path().join("node-js-22.sources"), "X-Repolib-Name: Node.js 22\n")
            .unwrap();
        assert_eq!(name(), "node-js-22");
    }
}
