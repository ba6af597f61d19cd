//! Mesos' rules for the names that frameworks choose.

/// Maximum length of an id, in bytes. In Mesos, an id becomes the name of a folder.
const MAX_ID: usize = 255;

/// Why `id` cannot be the id of a task, an executor or a volume.
pub fn id_defect(id: &str) -> Option<&'static str> {
    let is_invalid = |c: char| c.is_control() || c == '/' || c == '\\';
    if id.is_empty() {
        Some("it is empty")
    } else if id.len() > MAX_ID {
        Some("it is longer than 255 bytes")
    } else if id == "." || id == ".." || id.contains(is_invalid) {
        Some("it contains invalid characters")
    } else {
        None
    }
}

pub fn is_valid_role(role: &str) -> bool {
    let bad_part =
        |part: &str| part.is_empty() || part == "." || part == ".." || part.starts_with('-');
    let bad_char =
        |c: char| c.is_ascii_whitespace() || c == '\u{b}' || c == '\u{8}' || c == '\u{7f}';
    let has_wildcard = role != "*" && role.split('/').any(|part| part == "*");
    !(role.split('/').any(bad_part) || role.contains(bad_char) || has_wildcard)
}
