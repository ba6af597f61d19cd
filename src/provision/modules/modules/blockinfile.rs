use super::text_file::{self, EDIT_ARGUMENTS};
use crate::argument::FILE_ATTRIBUTES;
use crate::error::Result;
use crate::system::{Attributes, System};
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Pattern, Rule};
use std::path::Path;

/// Inserts, updates or removes a block of text between two marker lines.
pub struct BlockInFile;

impl Module for BlockInFile {
    fn names(&self) -> &'static [&'static str] {
        &["blockinfile"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[
            &[
                Argument::path("path").aliases(&["dest", "destfile", "name"]).required(),
                Argument::any("block").default("").aliases(&["content"]),
                Argument::text("state").default("present").one_of(&["present", "absent"]),
                Argument::text("marker").default("# {mark} ANSIBLE MANAGED BLOCK"),
                Argument::text("marker_begin").default("BEGIN"),
                Argument::text("marker_end").default("END"),
                Argument::text("insertafter"),
                Argument::text("insertbefore"),
                Argument::flag("create"),
                Argument::flag("append_newline"),
                Argument::flag("prepend_newline"),
            ],
            EDIT_ARGUMENTS,
            FILE_ATTRIBUTES,
        ];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::Exclusive(&["insertbefore", "insertafter"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let (path, old) = text_file::read(arguments, system)?;
        let is_wanted = arguments.value("state") == "present";
        if old.is_none() {
            if !arguments.flag("create") {
                let message = format!("Path {} does not exist !", arguments.value("path"));
                return Err(ModuleError::new(message).with("rc", 257));
            }
            if !is_wanted {
                return Ok(Outcome::new(false)
                    .with("msg", format!("File {} not present", arguments.value("path"))));
            }
            let folder = path.parent().unwrap_or(Path::new("/"));
            system.make_folders(folder, &Attributes::default())?;
        }
        let marker = arguments.value("marker");
        let mark = |word: &str| format!("{}\n", marker.replace("{mark}", &arguments.value(word)));
        let (begin, end) = (mark("marker_begin"), mark("marker_end"));
        let mut block = arguments.printed("block").unwrap_or_default();
        let mut inserted = Vec::new();
        if is_wanted && !block.is_empty() {
            if !block.ends_with('\n') {
                block.push('\n');
            }
            inserted.push(begin.clone());
            inserted.extend(block.split_inclusive('\n').map(str::to_owned));
            inserted.push(end.clone());
        }
        let is_empty = inserted.is_empty();
        let text = old.clone().unwrap_or_default();
        let mut lines: Vec<String> = text.split_inclusive('\n').map(str::to_owned).collect();
        let at = remove_old_block(&mut lines, &begin, &end, arguments)?;
        insert_block(&mut lines, at, inserted, is_wanted, arguments);
        let new = lines.concat();
        let message = match &old {
            Some(old) if *old == new => "",
            None => "File created",
            Some(_) if is_empty => "Block removed",
            Some(_) => "Block inserted",
        };
        let write_result = text_file::save(&path, old.as_deref(), &new, arguments, system)?;
        Ok(text_file::outcome(write_result, message))
    }
}

/// Removes the old block. Returns the index of the line before which to insert the new block.
fn remove_old_block(
    lines: &mut Vec<String>,
    begin: &str,
    end: &str,
    arguments: &Arguments,
) -> Result<usize> {
    let last = |mark: &str| lines.iter().rposition(|line| line.trim_end() == mark.trim_end());
    if let (Some(begin), Some(end)) = (last(begin), last(end)) {
        let (first, last) = (begin.min(end), begin.max(end));
        lines.drain(first..=last);
        return Ok(first);
    }
    let (after, before) = (arguments.text("insertafter"), arguments.text("insertbefore"));
    let pattern = match (after.as_deref(), before.as_deref()) {
        (Some(text), _) if text != "EOF" => Some(Pattern::new(text)?),
        (None, Some("BOF")) => return Ok(0),
        (None, Some(text)) => Some(Pattern::new(text)?),
        _ => None,
    };
    // With the flag `m`, the first match counts, and it may span lines.
    let flags = after
        .as_ref()
        .or(before.as_ref())
        .and_then(|text| text.strip_prefix("(?")?.split_once(')'));
    let is_multiline = flags.is_some_and(|(flags, _)| {
        flags.contains('m') && flags.bytes().all(|c| c.is_ascii_lowercase())
    });
    let found = pattern.and_then(|pattern| {
        if !is_multiline {
            return lines.iter().rposition(|line| pattern.is_match(line));
        }
        let text = lines.concat();
        let range = pattern.find_from(&text, 0)?;
        Some(text[..if after.is_some() { range.end } else { range.start }].matches('\n').count())
    });
    Ok(found.map_or(lines.len(), |at| lines.len().min(at + usize::from(after.is_some()))))
}

/// Inserts the block before line `at`, with the blank lines that `prepend_newline` and `append_newline` request.
fn insert_block(
    lines: &mut Vec<String>,
    mut at: usize,
    inserted: Vec<String>,
    is_wanted: bool,
    arguments: &Arguments,
) {
    if at > 0 && !lines[at - 1].ends_with('\n') {
        lines[at - 1].push('\n');
    }
    if arguments.flag("prepend_newline") && is_wanted && at > 0 && lines[at - 1] != "\n" {
        lines.insert(at, "\n".to_owned());
        at += 1;
    }
    let end = at + inserted.len();
    lines.splice(at..at, inserted);
    let is_text_next = lines.get(end).is_some_and(|line| line != "\n");
    if arguments.flag("append_newline") && is_wanted && is_text_next {
        lines.insert(end, "\n".to_owned());
    }
}
