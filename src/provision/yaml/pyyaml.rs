//! Lets the YAML parser accept what PyYAML accepts, although the YAML standard forbids it. Many playbooks have long
//! templates in quotes whose lines begin in the first column, or with tabs.

use serde_saphyr::granit_parser::{ErrorKind, Marker, Options, Parser, ScanError, StrInput};

/// Limit for the total number of bytes parsed while correcting a document. Each correction parses
/// the text twice.
const MAX_PARSED_BYTES: usize = 256 << 20;

/// Creates a parser that emits no comment events. With comment events, the parser would refuse more
/// than 96 comment lines in a row.
pub(crate) fn parser(text: &str) -> Parser<'_, StrInput<'_>> {
    let mut options = Options::default();
    options.set_emit_comments(false);
    Parser::new_from_str_with_options(text, options)
}

/// Rewrites syntax that only PyYAML accepts into standard YAML, preserving values and line numbers. Returns `None` if
/// there is no error, or if PyYAML also rejects the first error.
pub(crate) fn standardized(text: &str) -> Option<String> {
    let mut corrected: Option<String> = None;
    let mut parsed_bytes = 0;
    loop {
        let current = corrected.as_deref().unwrap_or(text);
        parsed_bytes += 2 * current.len();
        if parsed_bytes > MAX_PARSED_BYTES {
            return corrected;
        }
        let next = first_error(current).and_then(|error| without_error(current, &error));
        match next.filter(|next| next != current) {
            Some(next) => corrected = Some(next),
            None => return corrected,
        }
    }
}

fn first_error(text: &str) -> Option<ScanError> {
    parser(text).find_map(Result::err)
}

/// Corrects the text at the position of `error`.
fn without_error(text: &str, error: &ScanError) -> Option<String> {
    let (before, after) = text.split_at_checked(error.marker().byte_offset()?)?;
    match error.kind() {
        // Insert a space before the `#` in `"text"# comment`.
        ErrorKind::CommentNotSeparated => Some(format!("{before} {after}")),
        // Insert a space after the colon in `{tags:[a]}`.
        ErrorKind::FlowMappingValueAdjacentCollection => {
            Some(format!("{before}: {}", after.strip_prefix(':')?))
        }
        ErrorKind::InvalidQuotedScalarIndent | ErrorKind::TabInIndentation => {
            // Parse the text up to the error. If it ends inside quotes, the parser reports the
            // opening quote. Trim trailing line breaks and backslashes, since they could cause a
            // different error.
            let open = first_error(before.trim_end().trim_end_matches('\\'))?;
            let is_quoted = *open.kind() == ErrorKind::UnclosedQuotedScalar;
            is_quoted.then(|| with_indented_quote(text, open.marker())).flatten()
        }
        // PyYAML accepts tabs as indentation only inside `[…]` and `{…}`.
        ErrorKind::TabInBlockIndentation => {
            let open = first_error(before)?;
            let is_bracket = matches!(open.kind(), ErrorKind::UnclosedFlowCollection { .. });
            let lines = before.trim_end_matches([' ', '\t']);
            let indentation = " ".repeat(before.len() - lines.len());
            is_bracket.then(|| format!("{lines}{indentation}{after}"))
        }
        _ => None,
    }
}

/// Indents the continuation lines of the quoted scalar at `begin` to the column of its opening
/// quote. The value does not change, since YAML ignores the leading whitespace of these lines.
fn with_indented_quote(text: &str, begin: &Marker) -> Option<String> {
    let (before, rest) = text.split_at_checked(begin.byte_offset()?)?;
    let (quoted, after) = rest.split_at_checked(quoted_length(rest))?;
    let line_count = quoted.matches('\n').count();
    if line_count.saturating_mul(begin.col()) > MAX_PARSED_BYTES {
        return None;
    }
    let (first, others) = quoted.split_once('\n')?;
    let others: Vec<&str> =
        others.split('\n').map(|line| line.trim_start_matches([' ', '\t'])).collect();
    let line_start = format!("\n{}", " ".repeat(begin.col()));
    Some(format!("{before}{first}{line_start}{}{after}", others.join(&line_start)))
}

/// Length of the quoted text at the start of `text`, with its quotes. If it is not closed, all of `text` belongs to it.
fn quoted_length(text: &str) -> usize {
    let mut chars = text.char_indices().peekable();
    let Some((_, quote)) = chars.next() else { return 0 };
    while let Some((at, found)) = chars.next() {
        if found == '\\' && quote == '"' {
            chars.next();
        } else if found == quote {
            // A second single quote stands for a quote in the text.
            let is_doubled = quote == '\'' && chars.peek().is_some_and(|(_, next)| *next == quote);
            if !is_doubled {
                return at + quote.len_utf8();
            }
            chars.next();
        }
    }
    text.len()
}
