use crate::error::Result;
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, System};

/// Enables or disables a module of the Apache HTTP server, on Debian and similar systems.
pub struct Apache2Module;

/// Modules with irregular identifiers: a substring of the `a2enmod` name, and the name that `apache2ctl -M` prints.
const IDENTIFIERS: &[(&str, &str)] =
    &[("evasive", "evasive20_module"), ("php8", "php_module"), ("shib", "mod_shib")];

impl Module for Apache2Module {
    fn names(&self) -> &'static [&'static str] {
        &["apache2_module"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("name").required(),
            Argument::text("identifier"),
            Argument::text("state").default("present").one_of(&["absent", "present"]),
            Argument::flag("force"),
            Argument::flag("ignore_configcheck"),
            // Ignored: this module never warns about a missing multi-processing module (MPM).
            Argument::flag("warn_mpm_absent").default("yes"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let (name, is_wanted) = (arguments.value("name"), arguments.value("state") == "present");
        let identifier = arguments.text("identifier").unwrap_or_else(|| identifier(&name));
        let is_enabled = |system: &System| -> Result<bool> {
            let output = system.query(&Command::new("apache2ctl").args(["-M"]))?;
            if !output.is_success() && !arguments.flag("ignore_configcheck") {
                let message = format!("Error executing apache2ctl: {}", output.error_text());
                return Err(ModuleError::new(message));
            }
            Ok(output.text().contains(&format!(" {identifier}")))
        };
        let changed = is_enabled(system)? != is_wanted;
        if changed {
            let program = if is_wanted { "a2enmod" } else { "a2dismod" };
            let force = (!is_wanted && arguments.flag("force")).then_some("-f");
            let output = system.run_change(&Command::new(program).args(force).args([&name]))?;
            if !system.check && is_enabled(system)? != is_wanted {
                return Err(ModuleError::new(format!(
                    "{program} {name} has not changed {identifier} in 'apache2ctl -M': {}; if the module has another \
                     name there, set 'identifier'",
                    output.text().trim()
                )));
            }
        }
        let word = if is_wanted { "enabled" } else { "disabled" };
        Ok(Outcome::new(changed).with("result", format!("Module {name} {word}")))
    }
}

/// Converts the `a2enmod` name of an Apache module to its name in the output of `apache2ctl -M`.
fn identifier(name: &str) -> String {
    let exception = IDENTIFIERS.iter().find(|(part, _)| name.contains(part));
    match (exception, name.split_once('.')) {
        (Some((_, identifier)), _) => (*identifier).to_owned(),
        // For example, `php7.4` has the identifier `php7_module`.
        (None, Some((php, _))) if php.starts_with("php") => format!("{php}_module"),
        _ => format!("{name}_module"),
    }
}
