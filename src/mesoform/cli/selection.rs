//! An option that names a cluster beats the environment, in all commands.

use clap::parser::ValueSource;
use clap::{ArgMatches, Command};

/// The arguments that `MESOFORM_URL` and `MESOFORM_INVENTORY` stand for.
const WITH_VARIABLE: [&str; 2] = ["url", "inventory"];
/// `--url` is not among them: it has priority anyway, and takes credentials from the inventory.
const OPTIONS: [&str; 2] = ["inventory", "data_dir"];

/// Whether both an option and the environment name a cluster.
pub fn has_conflict(matches: &ArgMatches) -> bool {
    if let Some((_, inner)) = matches.subcommand() {
        return has_conflict(inner);
    }
    let has = |names: [&str; 2], source| {
        matches.ids().any(|id| {
            names.contains(&id.as_str()) && matches.value_source(id.as_str()) == Some(source)
        })
    };
    has(OPTIONS, ValueSource::CommandLine) && has(WITH_VARIABLE, ValueSource::EnvVariable)
}

pub fn without_environment(command: Command) -> Command {
    command
        .mut_args(
            |arg| if WITH_VARIABLE.contains(&arg.get_id().as_str()) { arg.env(None) } else { arg },
        )
        .mut_subcommands(without_environment)
}
