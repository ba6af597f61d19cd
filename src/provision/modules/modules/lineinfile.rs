use super::text_file::{self, EDIT_ARGUMENTS};
use crate::argument::FILE_ATTRIBUTES;
use crate::error::Result;
use crate::system::{Attributes, System, WriteResult};
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Pattern, Rule, expand_replacement};
use std::path::Path;

/// Adds, replaces or removes a line in a file.
pub struct LineInFile;

impl Module for LineInFile {
    fn names(&self) -> &'static [&'static str] {
        &["lineinfile"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[
            &[
                Argument::path("path").aliases(&["dest", "destfile", "name"]).required(),
                Argument::any("line").aliases(&["value"]),
                Argument::text("regexp").aliases(&["regex"]),
                Argument::text("search_string"),
                Argument::text("state").default("present").one_of(&["present", "absent"]),
                Argument::text("insertafter"),
                Argument::text("insertbefore"),
                Argument::flag("backrefs"),
                Argument::flag("create"),
                Argument::flag("firstmatch"),
            ],
            EDIT_ARGUMENTS,
            FILE_ATTRIBUTES,
        ];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[
            Rule::Exclusive(&["insertbefore", "insertafter"]),
            Rule::Exclusive(&["regexp", "search_string"]),
            Rule::Exclusive(&["backrefs", "search_string"]),
        ]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let outcome = edit_file(arguments, system)?;
        let warning = EMPTY_SEARCHES
            .iter()
            .find(|(name, _)| arguments.text(name).is_some_and(|text| text.is_empty()));
        Ok(match warning {
            Some((_, warning)) => outcome.with_warning(*warning),
            None => outcome,
        })
    }
}

/// Warnings for empty conditions, which match every line.
const EMPTY_SEARCHES: [(&str, &str); 2] = [
    (
        "regexp",
        "The regular expression is an empty string, which will match every line in the file. This may have \
         unintended consequences, such as replacing the last line in the file rather than appending. If this is \
         desired, use '^' to match every line in the file and avoid this warning.",
    ),
    (
        "search_string",
        "The search string is an empty string, which will match every line in the file. This may have unintended \
         consequences, such as replacing the last line in the file rather than appending.",
    ),
];

fn edit_file(arguments: &Arguments, system: &mut System) -> Result<Outcome> {
    let (path, old) = text_file::read(arguments, system)?;
    let search = Search::new(arguments)?;
    if arguments.value("state") == "absent" {
        if !search.has_condition() && !arguments.has("line") {
            let message = "one of line, search_string, or regexp is required with state=absent";
            return Err(ModuleError::new(message));
        }
        return remove_lines(&path, old, &search, arguments, system);
    }
    let line = arguments.printed("line");
    let line = line.ok_or_else(|| ModuleError::new("line is required with state=present"))?;
    if arguments.flag("backrefs") && search.pattern.is_none() {
        return Err(ModuleError::new("regexp is required with backrefs=true"));
    }
    if old.is_none() {
        if !arguments.flag("create") {
            let message = format!("Destination {} does not exist !", arguments.value("path"));
            return Err(ModuleError::new(message).with("rc", 257));
        }
        let folder = path.parent().unwrap_or(Path::new("/"));
        system.make_folders(folder, &Attributes::default())?;
    }
    let text = old.clone().unwrap_or_default();
    let mut lines: Vec<String> = text.split_inclusive('\n').map(str::to_owned).collect();
    let message = edit(&mut lines, &line, &search, arguments)?;
    let new = lines.concat();
    let write_result = text_file::save(&path, old.as_deref(), &new, arguments, system)?;
    Ok(outcome(write_result, message))
}

/// The condition that finds the line.
struct Search {
    pattern: Option<Pattern>,
    text: Option<String>,
}

impl Search {
    fn new(arguments: &Arguments) -> Result<Self> {
        let pattern = arguments.text("regexp").map(|text| Pattern::new(&text)).transpose()?;
        Ok(Self { pattern, text: arguments.text("search_string") })
    }

    fn has_condition(&self) -> bool {
        self.pattern.is_some() || self.text.is_some()
    }

    fn is_match(&self, line: &str) -> bool {
        match (&self.pattern, &self.text) {
            (Some(pattern), _) => pattern.is_match(line),
            (None, Some(text)) => line.contains(text),
            (None, None) => false,
        }
    }
}

fn without_newline(line: &str) -> &str {
    line.trim_end_matches(['\r', '\n'])
}

/// Adds or replaces the line. Returns Ansible's message.
fn edit(
    lines: &mut Vec<String>,
    line: &str,
    search: &Search,
    arguments: &Arguments,
) -> Result<&'static str> {
    const ADDED: &str = "line added";
    let (after, before) = (arguments.text("insertafter"), arguments.text("insertbefore"));
    let after = after.or_else(|| before.is_none().then(|| "EOF".to_owned()));
    let uses_first_match = arguments.flag("firstmatch");
    // The last line that matches or, with `firstmatch`, the first one.
    let mut found = None;
    for (at, _) in lines.iter().enumerate().filter(|(_, existing)| search.is_match(existing)) {
        found = Some(at);
        if uses_first_match {
            break;
        }
    }
    if let Some(at) = found {
        let new = match &search.pattern {
            Some(pattern) if arguments.flag("backrefs") => match pattern.captures(&lines[at]) {
                Some(captures) => {
                    pattern.check_replacement(line)?;
                    expand_replacement(&captures, line)
                }
                None => line.to_owned(),
            },
            _ => line.to_owned(),
        };
        let new = if new.ends_with('\n') { new } else { new + "\n" };
        if lines[at] == new {
            return Ok("");
        }
        lines[at] = new;
        return Ok("line replaced");
    }
    // The pattern for the line next to which the new line is inserted.
    let anchor = match (after.as_deref(), before.as_deref()) {
        (Some(text), _) if text != "EOF" && text != "BOF" => Some(Pattern::new(text)?),
        (_, Some(text)) if text != "BOF" => Some(Pattern::new(text)?),
        _ => None,
    };
    let new = format!("{line}\n");
    let is_line = |existing: &String| without_newline(existing) == line;
    let is_anchor = |existing: &String| {
        !is_line(existing) && anchor.as_ref().is_some_and(|it| it.is_match(existing))
    };
    let position = match uses_first_match {
        true => lines.iter().position(is_anchor),
        false => lines.iter().rposition(is_anchor),
    };
    let position = position.map(|at| at + usize::from(after.is_some()));
    // As in Ansible, `firstmatch` does not look for the line below its position, which may be another section.
    let searched = position.filter(|_| uses_first_match).map_or(lines.len(), |at| at + 1);
    if let Some(at) = lines.iter().take(searched).rposition(is_line) {
        if lines[at] == new {
            return Ok("");
        }
        // The line exists, but its line ending is missing or different.
        lines[at] = new;
        return Ok("line replaced");
    }
    if arguments.flag("backrefs") {
        return Ok("");
    }
    if before.as_deref() == Some("BOF") || after.as_deref() == Some("BOF") {
        lines.insert(0, new);
        return Ok(ADDED);
    }
    match position {
        Some(at) if at < lines.len() => lines.insert(at, new),
        _ => {
            if let Some(last) = lines.last_mut().filter(|last| !last.ends_with('\n')) {
                last.push('\n');
            }
            lines.push(new);
        }
    }
    Ok(ADDED)
}

fn remove_lines(
    path: &Path,
    old: Option<String>,
    search: &Search,
    arguments: &Arguments,
    system: &mut System,
) -> Result<Outcome> {
    let Some(old) = old else {
        return Ok(Outcome::new(false).with("msg", "file not present"));
    };
    let line = arguments.printed("line").unwrap_or_default();
    let is_match = |existing: &&str| match search.has_condition() {
        true => search.is_match(existing),
        false => without_newline(existing) == line,
    };
    let found = old.split_inclusive('\n').filter(is_match).count();
    let new: String = old.split_inclusive('\n').filter(|existing| !is_match(existing)).collect();
    let message = if found > 0 { format!("{found} line(s) removed") } else { String::new() };
    let write_result = text_file::save(path, Some(&old), &new, arguments, system)?;
    Ok(outcome(write_result, &message).with("found", found))
}

/// Builds the result. Unlike similar modules, `lineinfile` names the backup's field `backup`
/// instead of `backup_file`, and returns it even if there is no backup.
fn outcome(write_result: WriteResult, message: &str) -> Outcome {
    let mut outcome = text_file::outcome(write_result, message);
    let backup = outcome.fields.remove("backup_file").unwrap_or_else(|| "".into());
    outcome.with("backup", backup)
}
