use crate::error::Result;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, System};

/// Returns `pong`.
pub struct Ping;

impl Module for Ping {
    fn names(&self) -> &'static [&'static str] {
        &["ping"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[Argument::text("data").default("pong")]];
        ALL
    }

    fn run(&self, arguments: &Arguments, _system: &mut System) -> Result<Outcome> {
        match arguments.value("data") {
            // As in Ansible, `data: crash` fails, so that playbooks can test their error handling.
            data if data == "crash" => Err(ModuleError::new("boom")),
            data => Ok(Outcome::new(false).with("ping", data)),
        }
    }
}
