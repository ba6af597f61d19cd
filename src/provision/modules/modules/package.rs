use super::{apk_zypper_pacman, apt::Apt, dnf::Dnf};
use crate::error::Result;
use crate::facts::package_manager;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Rule, System};
use std::sync::LazyLock;

/// Manages packages by calling the module for this host's package manager.
pub struct Package;

const MANAGERS: &[&dyn Module] =
    &[&Apt, &Dnf, &apk_zypper_pacman::Apk, &apk_zypper_pacman::Zypper, &apk_zypper_pacman::Pacman];

const OWN_ARGUMENTS: &[Argument] = &[
    Argument::list("name").aliases(&["pkg", "package"]),
    Argument::text("state").default("present"),
    Argument::text("use").default("auto"),
];

/// The arguments of all package managers. The host's package module receives only the ones that it declares, and
/// validates their values.
static MANAGER_ARGUMENTS: LazyLock<Vec<Argument>> = LazyLock::new(|| {
    let mut arguments: Vec<Argument> = Vec::new();
    for argument in MANAGERS.iter().flat_map(|manager| manager.arguments().concat()) {
        if !OWN_ARGUMENTS.iter().chain(&arguments).any(|known| known.has_name(argument.name)) {
            arguments.push(Argument::any(argument.name).aliases(argument.aliases));
        }
    }
    arguments
});

static ARGUMENTS: LazyLock<[&[Argument]; 2]> =
    LazyLock::new(|| [OWN_ARGUMENTS, MANAGER_ARGUMENTS.as_slice()]);

impl Module for Package {
    fn names(&self) -> &'static [&'static str] {
        &["package"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        ARGUMENTS.as_slice()
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::AnyOf(&["name", "autoremove", "deb", "list", "update_cache", "upgrade"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let wanted = arguments.value("use");
        let name = match wanted.rsplit('.').next().unwrap_or_default() {
            "auto" => package_manager(system),
            name => name,
        };
        let Some(module) = MANAGERS.iter().find(|module| module.names().contains(&name)) else {
            return Err(ModuleError::new(
                "Could not find a matching action for the \"package\" module.",
            ));
        };
        let arguments = arguments.for_module(*module)?;
        module.run(&arguments, system)
    }
}
