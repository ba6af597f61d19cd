use super::{Distro, Family, Module};
use crate::fields::Fields;
use crate::host::HostReader;
use crate::user_data::record_renaming;
use crate::{Action, FileAction, Result};
use std::path::Path;

const FILE: &str = "/etc/hostname";

/// Host names in a document.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Names {
    pub short: Option<String>,
    pub full: Option<String>,
}

impl Names {
    /// A `hostname` with a dot is also the fully qualified name. If only `fqdn` is set, its first
    /// part is the short name.
    pub fn read(fields: &mut Fields<'_>) -> Self {
        let hostname = read_name(fields, "hostname");
        match read_name(fields, "fqdn") {
            Some(full) => {
                let first = || full.split('.').next().unwrap_or_default().to_owned();
                Self { short: Some(hostname.unwrap_or_else(first)), full: Some(full) }
            }
            None => match hostname.as_deref().and_then(|name| name.split_once('.')) {
                Some((short, _)) if !short.is_empty() => {
                    Self { short: Some(short.to_owned()), full: hostname }
                }
                _ => Self { short: hostname, full: None },
            },
        }
    }
}

/// Reads and validates a host name. cloud-init accepts any text, but the kernel and `/etc/hosts`
/// do not.
fn read_name(fields: &mut Fields<'_>, key: &'static str) -> Option<String> {
    let line = fields.node(key)?.line;
    let name = fields.text(key)?.trim().to_owned();
    let is_valid = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '.' || c == '_';
    if name.is_empty()
        || name.len() > 64
        || !name.chars().all(is_valid)
        || name.starts_with(['-', '.'])
    {
        let cause = format!("{key} {name:?} is not a valid host name");
        let remedy = "use 1 to 64 letters, digits and -._, without - or . at the start";
        fields.errors.add(line, cause, remedy);
        return None;
    }
    Some(name)
}

struct SetHostname {
    names: Names,
    prefer_full: Option<bool>,
}

pub fn read(fields: &mut Fields<'_>, names: &Names) -> Option<Box<dyn Module>> {
    let prefer_full = fields.flag("prefer_fqdn_over_hostname");
    let preserve = fields.flag("preserve_hostname").unwrap_or(false);
    fields.fixed_flag("create_hostname_file", true, "the file is always written");
    if preserve || *names == Names::default() {
        return None;
    }
    Some(Box::new(SetHostname { names: names.clone(), prefer_full }))
}

impl Module for SetHostname {
    fn name(&self) -> &'static str {
        "set_hostname"
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        let prefers_full_by_default = Distro::of(reader)?.family == Family::RedHat;
        let Names { short, full } = &self.names;
        let chosen = match (short, full) {
            (_, Some(full)) if self.prefer_full.unwrap_or(prefers_full_by_default) => full,
            (Some(short), _) => short,
            (None, Some(full)) => full,
            (None, None) => return Ok(Vec::new()),
        };
        let text = reader.text(Path::new(FILE))?.unwrap_or_default();
        let file = FileAction::new(FILE, with_name(&text, chosen));
        Ok(vec![
            Action::File(file),
            Action::Hostname(chosen.clone()),
            record_renaming(reader, chosen)?,
        ])
    }
}

/// Replaces the name in the text of `/etc/hostname`. Keeps comments.
fn with_name(text: &str, name: &str) -> String {
    let mut new_text = String::new();
    let mut has_name = false;
    for line in text.lines() {
        let before_comment = line.split('#').next().unwrap_or_default();
        if before_comment.trim().is_empty() {
            new_text.push_str(line);
        } else if !has_name {
            has_name = true;
            new_text.push_str(name);
            new_text.push_str(&line[before_comment.trim_end().len()..]);
        } else {
            continue;
        }
        new_text.push('\n');
    }
    if !has_name {
        new_text.push_str(&format!("{name}\n"));
    }
    new_text
}

#[cfg(test)]
mod tests {
    use super::with_name;

    #[test]
    fn comments_are_kept() {
        assert_eq!(with_name("", "h"), "h\n");
        assert_eq!(with_name("# ours\nold\n", "h"), "# ours\nh\n");
        assert_eq!(with_name("old", "h"), "h\n");
    }
}
