//! Inventory plugins, which `ansible-inventory` runs.

use super::{json, process};
use crate::var::{UNSAFE, is_template};
use crate::{ExtraVars, Value, VaultPasswords};
use serde_json::Map;
use std::io::{self, Write as _};
use std::path::Path;
use std::process::Command;

const PROGRAM: &str = "ansible-inventory";

const ENVIRONMENT: [(&str, &str); 5] = [
    // By default, a source that cannot be parsed is an empty inventory.
    ("ANSIBLE_INVENTORY_ANY_UNPARSED_IS_FAILED", "true"),
    // mesoform reads `group_vars` and `host_vars` itself, with their own precedence.
    ("ANSIBLE_VARS_ENABLED", ""),
    ("ANSIBLE_ASK_VAULT_PASS", "false"),
    ("ANSIBLE_FORCE_COLOR", "false"),
    ("ANSIBLE_VERBOSITY", "0"),
];

/// The groups and hosts of a plugin's configuration, as a script prints them. `playbook_dir` can have the plugin.
pub(crate) fn run_plugin(
    file: &Path,
    playbook_dir: Option<&Path>,
    extra: &ExtraVars,
    vault: &VaultPasswords,
) -> Result<Map<String, Value>, String> {
    let mut command = Command::new(PROGRAM);
    // `--export` leaves the variables of groups with their groups. Without `--output`, 2.22 masks decrypted texts.
    command.args(["--list", "--export", "--output=/dev/stdout", "-i"]).arg(file).envs(ENVIRONMENT);
    if let Some(folder) = playbook_dir {
        command.arg("--playbook-dir").arg(folder);
    }
    let run = || -> io::Result<_> {
        // Neither variables nor passwords may appear in the list of processes.
        let vars: Map<_, _> =
            extra.iter().map(|(name, var)| (name.into(), var.value.clone())).collect();
        let mut vars_file = tempfile::NamedTempFile::new()?;
        vars_file.write_all(Value::Object(vars).to_string().as_bytes())?;
        command.arg(format!("--extra-vars=@{}", vars_file.path().display()));
        let (input, mut writer) = io::pipe()?;
        if let Some(password) = password_of(file, vault) {
            command.arg("--vault-password-file=/dev/stdin");
            std::thread::spawn(move || writer.write_all(password.as_bytes()));
        } else {
            drop(writer);
        }
        command.stdin(input);
        process::run(command, process::SCRIPT_TIMEOUT)
    };
    let ended = run().map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => {
            format!("it needs {PROGRAM}; install ansible-core (pipx install ansible-core)")
        }
        _ => format!("{PROGRAM}: {error}"),
    })?;
    if !ended.status.success() {
        return Err(first_cause(&String::from_utf8_lossy(&ended.stderr)));
    }
    // Plugins may print, too. The result begins and ends with a brace at the start of a line.
    let output = String::from_utf8_lossy(&ended.output);
    let output = &output[output.rfind("\n{\n").unwrap_or(0)..];
    let output = output.split_inclusive("\n}").next().unwrap_or_default();
    let mut groups = json::read(output.as_bytes())
        .map_err(|error| format!("the output of {PROGRAM} is not JSON: {error}"))?;
    groups.values_mut().for_each(remove_needless_marks);
    Ok(groups)
}

/// The password for the file, or for its first encrypted value.
fn password_of(file: &Path, vault: &VaultPasswords) -> Option<String> {
    let text = std::fs::read_to_string(file).ok()?;
    let mut lines = text[text.find("$ANSIBLE_VAULT;")?..].lines().map(str::trim);
    let header = lines.next()?;
    let body: String =
        lines.take_while(|line| line.bytes().all(|c| c.is_ascii_hexdigit())).collect();
    vault.passwords().flatten().find(|password| {
        let single = VaultPasswords::new(Vec::new(), vec![password.clone()]);
        single.decrypt(&format!("{header}\n{body}")).is_ok()
    })
}

/// Ansible tries the file with all its plugins, and reports each failure. Excerpts of the file are left out.
fn first_cause(stderr: &str) -> String {
    let messages = || stderr.split("\n[").filter_map(|message| message.split("\n\n").next());
    let words = |message: &str| message.split_whitespace().collect::<Vec<_>>().join(" ");
    let is_of_plugin = |text: &String| text.replace('\'', "").contains("with auto plugin");
    let cause = messages().map(words).find(is_of_plugin).or_else(|| messages().next().map(words));
    let cause = cause.unwrap_or_default();
    cause.split_once("]: ").map_or(&*cause, |(_, text)| text).chars().take(1000).collect()
}

/// Ansible marks all texts of a plugin as unsafe, also names and addresses. Only templates need the mark.
fn remove_needless_marks(value: &mut Value) {
    let is_plain = |text: &&str| !is_template(text) && !text.starts_with("#jinja2:");
    if let Some(text) = value.get(UNSAFE).and_then(Value::as_str).filter(is_plain) {
        *value = text.into();
    }
    match value {
        Value::Array(items) => items.iter_mut().for_each(remove_needless_marks),
        Value::Object(map) => map.values_mut().for_each(remove_needless_marks),
        _ => {}
    }
}
