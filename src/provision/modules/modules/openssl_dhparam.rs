use super::key_files::{KEY_FILE_ARGUMENTS, remove_key_file, update_key_file};
use super::openssl_keys::query_openssl;
use crate::argument::FILE_ATTRIBUTES;
use crate::error::Result;
use crate::{Argument, Arguments, Command, Module, Outcome, System};

/// Generates or removes a file with Diffie-Hellman parameters for TLS servers.
pub struct OpensslDhParam;

impl Module for OpensslDhParam {
    fn names(&self) -> &'static [&'static str] {
        &["openssl_dhparam"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] =
            &[&[Argument::integer("size").default("4096")], KEY_FILE_ARGUMENTS, FILE_ATTRIBUTES];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let size = arguments.integer("size").unwrap_or_default();
        if arguments.value("state") == "absent" {
            return Ok(remove_key_file(arguments, system)?.with("size", size));
        }
        let is_up_to_date = match system.read(&arguments.required_path("path")?)? {
            Some(found) if !arguments.flag("force") => {
                let command = Command::new("openssl").args(["dhparam", "-noout", "-text"]);
                let output = query_openssl(&command.stdin(found), system)?;
                output.is_success() && output.text().contains(&format!("({size} bit)"))
            }
            _ => false,
        };
        let new = if is_up_to_date {
            None
        } else {
            // Uses `run_change` for its longer timeout, since generating large parameters takes
            // many minutes. `run_change` does nothing in check mode.
            let command = Command::new("openssl").args(["dhparam", &size.to_string()]);
            let output =
                system.run_change(&command).map_err(|error| error.with_package("openssl"))?;
            Some(output.stdout)
        };
        let outcome =
            update_key_file("dhparams", new, &arguments.attributes()?, arguments, system)?;
        Ok(outcome.with("size", size))
    }
}
