use crate::InventoryErrorKind;

/// `[group]`, `[group:children]` or `[group:vars]`.
pub(super) struct Header<'a> {
    pub group: &'a str,
    pub kind: Kind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Hosts,
    Children,
    Vars,
}

/// Parses a section header. Returns `None` for other lines, and an error for a misspelt header.
pub(super) fn parse(line: &str) -> Option<Result<Header<'_>, InventoryErrorKind>> {
    let inner_and_rest = line.strip_prefix('[')?.split_once(']');
    let Some((inner, rest)) = inner_and_rest else { return Some(Err(invalid_section(line))) };
    // If text directly follows the `]`, the line is a host line that starts with an address in
    // brackets, or with a range. As in Ansible, such a line is an error if it also ends with `]`.
    if rest.starts_with(|c: char| c != '#' && c != ';' && !c.is_whitespace()) {
        return line.ends_with(']').then(|| Err(invalid_section(line)));
    }
    let rest = rest.trim_start();
    if !rest.is_empty() && !rest.starts_with('#') {
        // `[a:c] x=1` is a line with hosts; `[web] ; c` is a misspelt header.
        let is_range = inner.contains(':') && !inner.contains(char::is_whitespace);
        return (rest.starts_with(';') || !is_range).then(|| Err(invalid_section(line)));
    }
    let (group, kind) = match inner.split_once(':') {
        Some((group, kind)) => (group, kind),
        None => (inner, "hosts"),
    };
    if !is_name(group) || !kind.chars().all(|c| c.is_alphanumeric() || c == '_') || kind.is_empty()
    {
        return Some(Err(invalid_section(line)));
    }
    let kind = match kind {
        "hosts" => Kind::Hosts,
        "children" => Kind::Children,
        "vars" => Kind::Vars,
        other => {
            let (group, kind) = (group.to_owned(), other.to_owned());
            return Some(Err(InventoryErrorKind::SectionKind { group, kind }));
        }
    };
    Some(Ok(Header { group, kind }))
}

/// The group name in a line of a `:children` section, without a comment.
pub(super) fn child_name(line: &str) -> Option<&str> {
    let end = line.find(char::is_whitespace);
    let (name, rest) = line.split_at(end.unwrap_or(line.len()));
    let rest = rest.trim_start();
    // Like Ansible, treats a `#` directly after the name as part of the name.
    (is_name(name) && (rest.is_empty() || rest.starts_with('#'))).then_some(name)
}

fn is_name(text: &str) -> bool {
    !text.is_empty() && !text.contains(|c: char| c == ':' || c == ']' || c.is_whitespace())
}

fn invalid_section(line: &str) -> InventoryErrorKind {
    InventoryErrorKind::Section { text: line.to_owned() }
}
