use crate::error::Result;
use crate::http::Request;
use crate::system::{expand_path, private_folder};
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, System};
use mesoform_openpgp::fingerprints;
use std::fs;
use std::time::Duration;

/// Imports a key into the rpm database, or removes it.
pub struct RpmKey;

impl Module for RpmKey {
    fn names(&self) -> &'static [&'static str] {
        &["rpm_key"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("key").required(),
            Argument::text("state").default("present").one_of(&["absent", "present"]),
            Argument::flag("validate_certs").default("yes"),
            Argument::list("fingerprint"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let key_argument = arguments.value("key");
        let digits = key_argument.trim_start_matches("0x");
        let is_id = digits.len() >= 8 && digits.chars().all(|c| c.is_ascii_hexdigit());
        let is_wanted = arguments.value("state") == "present";
        let mut content = None;
        // The fingerprints of the key, or the id in the task.
        let found = match is_id {
            true => vec![digits.to_uppercase()],
            false => {
                let key = load_key(&key_argument, arguments, system)?;
                let found = fingerprints(&key);
                content = Some(key);
                found
            }
        };
        let Some(first) = found.first() else {
            return Err(ModuleError::new(format!("Not a valid key {key_argument}")));
        };
        let plain = |text: &String| text.replace(' ', "").to_uppercase();
        let expected: Vec<String> = arguments.list("fingerprint").iter().map(plain).collect();
        if !expected.is_empty() && !expected.iter().any(|wanted| found.contains(wanted)) {
            let message = format!(
                "The specified fingerprint, '{}', does not match any key fingerprint in {found:?}",
                expected.join(", ")
            );
            return Err(ModuleError::new(message));
        }
        // rpm lists keys as packages that are named after the last digits of their ids.
        let id = first[first.len().saturating_sub(8)..].to_lowercase();
        let installed_keys = system.query(&Command::new("rpm").args(["-q", "gpg-pubkey"]))?.text();
        let exists =
            installed_keys.lines().any(|line| line.starts_with(&format!("gpg-pubkey-{id}-")));
        if exists == is_wanted {
            return Ok(Outcome::new(false));
        }
        match (is_wanted, content) {
            (true, Some(content)) => {
                let folder = private_folder()?;
                let file = folder.path().join("key");
                fs::write(&file, content).map_err(ModuleError::io("cannot write", &file))?;
                let file = file.display().to_string();
                system.run_change(&Command::new("rpm").args(["--import", &file]))?;
            }
            (true, None) => {
                let message = "When importing a key, a valid file must be given";
                return Err(ModuleError::new(message));
            }
            (false, _) => {
                let name = format!("gpg-pubkey-{id}");
                system.run_change(&Command::new("rpm").args(["--erase", "--allmatches", &name]))?;
            }
        }
        Ok(Outcome::new(true))
    }
}

fn load_key(source: &str, arguments: &Arguments, system: &System) -> Result<Vec<u8>> {
    if !source.contains("://") {
        let path = expand_path(source, &system.home);
        let missing = || ModuleError::new(format!("Not a valid key {source}: it does not exist"));
        return system.read(&path)?.ok_or_else(missing);
    }
    let validates_certificates = arguments.flag("validate_certs");
    let request = Request::get(source, Duration::from_secs(30), system);
    let response = Request { validates_certificates, ..request }.send()?;
    match response.status {
        200 => Ok(response.body),
        status => {
            let message =
                format!("failed to fetch key at {source}, error was: HTTP Error {status}");
            Err(ModuleError::new(message))
        }
    }
}
