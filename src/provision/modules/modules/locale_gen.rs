use crate::error::Result;
use crate::system::Attributes;
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, System};
use mesoform_value::text::to_bytes;
use std::path::Path;

/// Generates or removes locales on Debian and its derivatives.
pub struct LocaleGen;

/// The list of locales that `locale-gen` compiles.
const LOCALE_LIST: &str = "/etc/locale.gen";
/// The list of all locales that the host can have.
const SUPPORTED: &str = "/usr/share/i18n/SUPPORTED";

impl Module for LocaleGen {
    fn names(&self) -> &'static [&'static str] {
        &["locale_gen"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::list("name").required(),
            Argument::text("state").default("present").one_of(&["absent", "present"]),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let names = arguments.list("name");
        let is_wanted = arguments.value("state") == "present";
        let Some(old) = system.read_text(Path::new(LOCALE_LIST))? else {
            let message =
                format!("{LOCALE_LIST} does not exist. Is the package \"locales\" installed?");
            return Err(ModuleError::new(message));
        };
        let supported = std::fs::read_to_string(SUPPORTED).unwrap_or_default();
        let known = |name: &&String| {
            [&old, &supported].iter().any(|text| find_locale(text, name).is_some())
        };
        let unknown: Vec<&String> = names.iter().filter(|name| !known(name)).collect();
        if !unknown.is_empty() {
            let message = format!(
                "The following locales you have entered are not available on your system: {unknown:?}"
            );
            return Err(ModuleError::new(message));
        }
        let installed = system.query(&Command::new("locale").args(["-a"]))?.text();
        let is_installed =
            |name: &String| installed.lines().any(|line| normalized(line) == normalized(name));
        let outcome = Outcome::new(false).with("mechanism", "glibc");
        if names.iter().all(|name| is_installed(name) == is_wanted) {
            return Ok(outcome);
        }
        let new = names.iter().fold(old, |text, name| edited(&text, &supported, name, is_wanted));
        let write_result = system.write(
            &system.real_path(Path::new(LOCALE_LIST))?,
            &to_bytes(&new),
            &Attributes::default(),
        )?;
        system.run_change(&Command::new("locale-gen"))?;
        Ok(Outcome { changed: true, ..outcome }.with_diff(write_result.diff))
    }
}

/// Unifies the spelling of the charset: `en_US.UTF-8` and `en_US.utf8` are the same locale.
fn normalized(name: &str) -> String {
    let name = name.split_whitespace().next().unwrap_or_default();
    match name.split_once('.') {
        Some((language, charset)) => {
            format!("{language}.{}", charset.to_lowercase().replace('-', ""))
        }
        None => name.to_owned(),
    }
}

/// Finds the line for a locale, which may be commented out. Returns it without `#`.
fn find_locale<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let entries = text.lines().map(|line| line.trim_start_matches(['#', ' ']).trim());
    let mut entries = entries.filter(|entry| entry.split_whitespace().count() == 2);
    entries.find(|entry| normalized(entry) == normalized(name))
}

/// Uncomments or comments out the line for a locale. A missing line is copied from `supported`.
fn edited(text: &str, supported: &str, name: &str, is_wanted: bool) -> String {
    let Some(wanted) = find_locale(text, name).or_else(|| find_locale(supported, name)) else {
        return text.to_owned();
    };
    let new_line = if is_wanted { wanted.to_owned() } else { format!("# {wanted}") };
    let is_match = |line: &str| line.trim_start_matches(['#', ' ']).trim() == wanted;
    let mut lines: Vec<&str> = text.lines().collect();
    match lines.iter_mut().find(|line| is_match(line)) {
        Some(line) => *line = &new_line,
        None => lines.push(&new_line),
    }
    lines.iter().map(|line| format!("{line}\n")).collect()
}

#[cfg(test)]
mod tests {
    use super::{edited, find_locale};

    #[test]
    fn locale_lines_are_uncommented_commented_out_or_added() {
        let text = "# This file lists locales\n# de_DE.UTF-8 UTF-8\nen_US.UTF-8 UTF-8\n";
        let (active, commented_out) = (true, false);
        let german = edited(text, "", "de_DE.utf8", active);
        assert_eq!(german, text.replace("# de", "de"));
        assert_eq!(edited(&german, "", "de_DE.UTF-8", commented_out), text);
        let more = edited(text, "fr_FR ISO-8859-1\n", "fr_FR", active);
        assert_eq!(more, format!("{text}fr_FR ISO-8859-1\n"));
        assert_eq!(find_locale(text, "xx_XX"), None);
    }
}
