//! Parses INI inventories.
//!
//! Lines are trimmed. Lines that start with `#` or `;` are comments. Lines before the first section
//! belong to `[ungrouped]`. After an invalid section header, the section is skipped, so that one
//! mistake causes one error.

mod header;
mod host_line;
mod shell;
#[cfg(test)]
mod tests;
mod undeclared_groups;

use crate::diagnostics::Diagnostics;
use crate::draft::{Draft, GroupId, UNGROUPED};
use crate::notice::NoticeKind;
use crate::{InventoryErrorKind, Origin, Var, literal};
use header::{Header, Kind};
use undeclared_groups::UndeclaredGroups;

/// Decodes UTF-8. Comment lines that are not UTF-8 become empty. If any other line is not UTF-8,
/// the error is the number of the first such line.
pub(crate) fn decode(bytes: Vec<u8>) -> Result<String, usize> {
    let bytes = match String::from_utf8(bytes) {
        Ok(text) => return Ok(text),
        Err(error) => error.into_bytes(),
    };
    let mut text = String::with_capacity(bytes.len());
    for (index, line) in bytes.split(|b| *b == b'\n').enumerate() {
        match std::str::from_utf8(line) {
            Ok(line) => text.push_str(line),
            Err(_) if line.starts_with(b"#") || line.starts_with(b";") => {}
            Err(_) => return Err(index + 1),
        }
        text.push('\n');
    }
    Ok(text)
}

/// Reads `text` into `draft`. `origin` is the file.
pub(crate) fn parse(text: &str, origin: &Origin, draft: &mut Draft, diagnostics: &mut Diagnostics) {
    let section = Section::Hosts(UNGROUPED);
    let undeclared = UndeclaredGroups::default();
    let mut parser = Parser { draft, diagnostics, section, undeclared };
    for (index, line) in text.lines().enumerate() {
        let begin = line.len() - line.trim_start().len();
        let line = Line { text: line.trim(), offset: line[..begin].chars().count() };
        if !line.text.is_empty() && !line.text.starts_with(['#', ';']) {
            parser.parse_line(&line, &origin.at(index + 1, None));
        }
    }
    let Parser { draft, diagnostics, undeclared, .. } = parser;
    undeclared.report(draft, diagnostics);
}

/// A trimmed line.
struct Line<'a> {
    text: &'a str,
    /// Number of characters removed from its start.
    offset: usize,
}

#[derive(Clone, Copy)]
enum Section {
    Hosts(GroupId),
    Children(GroupId),
    Vars(GroupId),
    /// The section has an invalid header.
    Skipped,
}

struct Parser<'a> {
    draft: &'a mut Draft,
    diagnostics: &'a mut Diagnostics,
    section: Section,
    undeclared: UndeclaredGroups,
}

impl Parser<'_> {
    fn parse_line(&mut self, line: &Line, origin: &Origin) {
        match header::parse(line.text) {
            Some(Ok(header)) => self.start_section(&header, origin),
            Some(Err(error_kind)) => {
                self.diagnostics.error(origin.clone(), error_kind);
                self.section = Section::Skipped;
            }
            None => match self.section {
                Section::Hosts(group) => {
                    host_line::parse(line, origin, group, self.draft, self.diagnostics);
                }
                Section::Children(group) => self.add_child(group, line, origin),
                Section::Vars(group) => self.set_variable(group, line, origin),
                Section::Skipped => {}
            },
        }
    }

    fn start_section(&mut self, header: &Header, origin: &Origin) {
        let is_new = !self.draft.groups.contains_key(header.group);
        if is_new && header.kind == Kind::Vars {
            self.undeclared.expect_declaration(header.group, origin);
        }
        let id = self.draft.add_group(header.group, Some(origin));
        if header.kind != Kind::Vars {
            self.undeclared.declare(header.group, id, self.draft);
        }
        self.section = match header.kind {
            Kind::Hosts => Section::Hosts(id),
            Kind::Children => Section::Children(id),
            Kind::Vars => Section::Vars(id),
        };
    }

    fn add_child(&mut self, parent: GroupId, line: &Line, origin: &Origin) {
        let Some(name) = header::child_name(line.text) else {
            let error_kind = InventoryErrorKind::ChildName { line: line.text.to_owned() };
            return self.diagnostics.error(origin.clone(), error_kind);
        };
        match self.draft.groups.get_index_of(name) {
            Some(child) => self.draft.add_child(parent, child, Some(origin.clone())),
            None => self.undeclared.expect_child(name, parent, origin),
        }
    }

    fn set_variable(&mut self, group: GroupId, line: &Line, origin: &Origin) {
        match parse_variable(line, origin) {
            Ok((name, var)) => {
                let is_for_mesoform = name.starts_with("ansible_") || name.starts_with("mesoform_");
                if is_for_mesoform && var.value.as_str().is_some_and(|text| text.contains(" #")) {
                    let notice = NoticeKind::CommentInValue { name: name.to_owned() };
                    self.diagnostics.notice(var.origin.clone(), notice);
                }
                self.draft.set_group_var(group, name, var, self.diagnostics);
            }
            Err(error_kind) => self.diagnostics.error(origin.clone(), error_kind),
        }
    }
}

/// Parses `key = value`. Trims both sides. A comment after the value is removed only if the rest is
/// a Python literal (`80 # c`).
fn parse_variable<'a>(
    line: &Line<'a>,
    origin: &Origin,
) -> Result<(&'a str, Var), InventoryErrorKind> {
    let Some((name, value)) = line.text.split_once('=') else {
        return Err(InventoryErrorKind::NoVariable { line: line.text.to_owned() });
    };
    let name = name.trim();
    if name.is_empty() {
        return Err(InventoryErrorKind::NoName);
    }
    let origin = origin.at(origin.line.unwrap_or(0) as usize, Some(line.offset + 1));
    let value = value.trim();
    // The value as written, without a trailing comment. `Var::unquoted` keeps this text only if the
    // value is a number, a boolean, or a tuple without parentheses.
    let source_text = value.split('#').next().unwrap_or(value).trim_end();
    Ok((name, literal::variable(value, source_text, origin)))
}
