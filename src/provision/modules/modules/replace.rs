use super::text_file::{self, EDIT_ARGUMENTS};
use crate::argument::FILE_ATTRIBUTES;
use crate::error::Result;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Pattern, System};

/// Replaces all matches of a pattern in a file.
pub struct Replace;

impl Module for Replace {
    fn names(&self) -> &'static [&'static str] {
        &["replace"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[
            &[
                Argument::path("path").aliases(&["dest", "destfile", "name"]).required(),
                Argument::text("regexp").required(),
                Argument::any("replace").default(""),
                Argument::text("after"),
                Argument::text("before"),
            ],
            EDIT_ARGUMENTS,
            FILE_ATTRIBUTES,
        ];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let (path, old) = text_file::read(arguments, system)?;
        let Some(old) = old else {
            let message = format!("Path {} does not exist !", arguments.value("path"));
            return Err(ModuleError::new(message).with("rc", 257));
        };
        let non_empty = |name: &str| arguments.text(name).filter(|pattern| !pattern.is_empty());
        let range = match (non_empty("after"), non_empty("before")) {
            (None, None) => 0..old.len(),
            (after, before) => {
                // If the task sets both `after` and `before`, match the shortest section between
                // them. If it sets only one of them, match the longest section.
                let lazy = if after.is_some() && before.is_some() { "?" } else { "" };
                let (after, before) = (after.unwrap_or_default(), before.unwrap_or_default());
                let section = format!("{after}(?P<subsection>.*{lazy}){before}");
                let found = Pattern::with_flags(&section, "s")?;
                let found = found.captures(&old);
                match found.as_ref().and_then(|captures| captures.name("subsection")) {
                    Some(section) => section.range(),
                    None => {
                        let message = format!(
                            "Pattern for before/after params did not match the given file: {section}"
                        );
                        return Ok(Outcome::new(false).with("msg", message).with("rc", 0));
                    }
                }
            }
        };
        let pattern = Pattern::with_flags(&arguments.value("regexp"), "m")?;
        let section = &old[range.clone()];
        let replacement = arguments.printed("replace").unwrap_or_default();
        pattern.check_replacement(&replacement)?;
        let (replaced, count) = pattern.replace(section, &replacement, 0);
        let is_edited = count > 0 && replaced != section;
        let new = format!("{}{replaced}{}", &old[..range.start], &old[range.end..]);
        let message = if is_edited { format!("{count} replacements made") } else { String::new() };
        let write_result = text_file::save(&path, Some(&old), &new, arguments, system)?;
        Ok(text_file::outcome(write_result, &message).with("rc", 0))
    }
}
