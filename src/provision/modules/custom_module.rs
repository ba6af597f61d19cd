//! Custom modules, which users write: executables from `library/`. Such a module takes its arguments in a file, and
//! prints a JSON object.

use crate::error::Result;
use crate::system::private_folder;
use crate::{Command, JsonStyle, ModuleError, Outcome, System, printed_result};
use mesoform_value::text::{from_bytes, to_bytes};
use serde_json::{Map, Value, json};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

/// The playbook interpreter adds this prefix to the names of custom modules.
pub const PREFIX: &str = "own:";

/// Ansible replaces this text in a module's source with the arguments as JSON. A module that
/// contains the text gets no arguments file.
const ARGUMENTS_PLACEHOLDER: &str = "<<INCLUDE_ANSIBLE_MODULE_JSON_ARGS>>";

/// Whether a module with this source needs Ansible's Python library, and so runs through `python`.
pub fn imports_module_utils(source: &str) -> bool {
    source.lines().map(str::trim_start).any(|line| {
        let package = line.strip_prefix("from ").or_else(|| line.strip_prefix("import "));
        let package = package.and_then(|rest| rest.split_whitespace().next());
        package.is_some_and(|package| package.contains(".module_utils"))
    })
}

/// Runs the module `name`, whose program is the first attachment of the call.
pub fn run(name: &str, arguments: Map<String, Value>, system: &mut System) -> Result<Outcome> {
    let content = system.attachments.first().and_then(|file| file.content.clone());
    let mut content =
        content.ok_or_else(|| ModuleError::new(format!("the module {name} was not found")))?;
    let text = (!content.contains(&0)).then(|| from_bytes(&content).into_owned());
    let folder = private_folder()?;
    let mut all_arguments = arguments;
    for (name, value) in [
        ("_ansible_check_mode", json!(system.check)),
        ("_ansible_diff", json!(system.diff)),
        ("_ansible_no_log", json!(false)),
        ("_ansible_debug", json!(false)),
        ("_ansible_verbosity", json!(0)),
        ("_ansible_version", json!("2.19.3")),
        ("_ansible_module_name", json!(name)),
        ("_ansible_shell_executable", json!("/bin/sh")),
        ("_ansible_tmpdir", json!(folder.path().display().to_string())),
    ] {
        all_arguments.insert(name.to_owned(), value);
    }
    let json_arguments = JsonStyle::default().write(&Value::Object(all_arguments.clone()));
    let program = folder.path().join(name);
    let arguments_file = folder.path().join(format!("{name}.args"));
    let is_embedded = text.as_ref().is_some_and(|text| text.contains(ARGUMENTS_PLACEHOLDER));
    let arguments_text = match &text {
        Some(text) if is_embedded => {
            content = to_bytes(&text.replace(ARGUMENTS_PLACEHOLDER, &json_arguments)).into_owned();
            None
        }
        // Without the `WANT_JSON` marker, a module expects `name='value'` pairs.
        Some(text) if !text.contains("WANT_JSON") => {
            let word = |(name, value): (&String, &Value)| {
                let value = mesoform_value::Value::from_stored(value).to_text().unwrap_or_default();
                let value = value.replace('\'', "'\"'\"'");
                format!("{name}='{value}'")
            };
            Some(all_arguments.iter().map(word).collect::<Vec<_>>().join(" "))
        }
        _ => Some(json_arguments),
    };
    write_files(&program, &content, &arguments_file, arguments_text.as_deref())?;
    let file = arguments_text.is_some().then(|| arguments_file.display().to_string());
    let output = system.run(&command(&program, text.as_deref(), system)?.args(file))?;
    printed_result::parse(&output)
}

/// The command that runs a module. As in Ansible, `#!/usr/bin/python` stands for the Python that the host has.
fn command(program: &Path, text: Option<&str>, system: &System) -> Result<Command> {
    let program = program.display().to_string();
    let interpreter = text.and_then(|text| text.strip_prefix("#!")?.split_whitespace().next());
    let Some(missing) = interpreter.filter(|path| !Path::new(path).exists()) else {
        return Ok(Command::new(&program));
    };
    let python = crate::python::find_interpreter(system).filter(|_| missing.ends_with("/python"));
    let python = python.ok_or_else(|| ModuleError::NoProgram { program: missing.to_owned() })?;
    Ok(Command::new(&python.display().to_string()).args([&program]))
}

fn write_files(
    program: &Path,
    content: &[u8],
    arguments_file: &Path,
    arguments_text: Option<&str>,
) -> Result<()> {
    fs::write(program, content)
        .and_then(|()| fs::set_permissions(program, fs::Permissions::from_mode(0o700)))
        .and_then(|()| {
            arguments_text.map_or(Ok(()), |text| fs::write(arguments_file, to_bytes(text)))
        })
        .map_err(ModuleError::io("cannot write", program))
}
