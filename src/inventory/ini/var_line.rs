use super::Line;
use crate::{InventoryErrorKind, Origin, Var, literal};

/// Parses `key = value`. Trims both sides. A comment after the value is removed only if the rest is
/// a Python literal (`80 # c`).
pub(super) fn parse<'a>(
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
    // The value as written, without a trailing comment. It is used only if it is a literal.
    let source_text = value.split('#').next().unwrap_or(value).trim_end();
    Ok((name, Var::unquoted(literal::value(value), source_text, origin)))
}
