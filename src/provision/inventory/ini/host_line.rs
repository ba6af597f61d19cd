use super::{Line, shell};
use crate::diagnostics::Diagnostics;
use crate::draft::{Draft, GroupId};
use crate::notice::NoticeKind;
use crate::{InventoryErrorKind, Origin, Var, host_pattern, literal};
use std::sync::Arc;

/// Reads the line `web[1:3]:22 key=value…` of a group.
pub(super) fn parse(
    line: &Line,
    origin: &Origin,
    group: GroupId,
    draft: &mut Draft,
    diagnostics: &mut Diagnostics,
) {
    let words = match shell::split(line.text) {
        Ok(words) => words,
        Err(error_kind) => return diagnostics.error(origin.clone(), error_kind),
    };
    let Some((first, rest)) = words.split_first() else { return };
    let at = |word: &shell::Word<'_>| {
        origin.at(origin.line.unwrap_or(0) as usize, Some(line.offset + word.column))
    };
    let names = hosts(first, &at(first), diagnostics);
    let vars: Vec<_> =
        rest.iter().filter_map(|word| variable(word, at(word), diagnostics)).collect();
    let Some((names, port)) = names else { return };
    for name in names {
        let id = draft.add_host(name, port, group, &at(first), diagnostics);
        for (name, var) in &vars {
            draft.set_host_var(id, name, var, diagnostics);
        }
    }
}

/// Returns the hosts in the first word, and their port.
fn hosts(
    word: &shell::Word<'_>,
    origin: &Origin,
    diagnostics: &mut Diagnostics,
) -> Option<(Vec<String>, Option<u16>)> {
    if word.text == "---" {
        diagnostics.error(origin.clone(), InventoryErrorKind::YamlMarker);
        return None;
    }
    host_pattern::expand(&word.text, origin, diagnostics)
}

fn variable(
    word: &shell::Word<'_>,
    origin: Origin,
    diagnostics: &mut Diagnostics,
) -> Option<(Arc<str>, Arc<Var>)> {
    let error_kind = match word.text.split_once('=') {
        Some(("", _)) => InventoryErrorKind::NoName,
        Some((name, value)) => {
            if word.is_cut_by_comment {
                let notice = NoticeKind::CutByComment { name: name.to_owned() };
                diagnostics.notice(origin.clone(), notice);
            }
            let var = literal::variable(value, value, origin);
            return Some((name.into(), Arc::new(var)));
        }
        None => InventoryErrorKind::NoAssignment { word: word.text.to_string() },
    };
    diagnostics.error(origin, error_kind);
    None
}
