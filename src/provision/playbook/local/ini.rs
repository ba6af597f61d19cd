//! INI files as Python's `configparser` reads them, for the lookup `ini`.

use super::Result;

/// The section whose entries all sections inherit.
const DEFAULTS: &str = "DEFAULT";
/// Maximum depth of values that refer to other values.
const MAX_DEPTH: usize = 10;

#[derive(Debug, Clone, Copy)]
pub struct IniSyntax {
    /// Otherwise, the names of entries are converted to lower case.
    pub is_case_sensitive: bool,
    pub allows_no_value: bool,
    /// Values can refer to others with `%(name)s`.
    pub interpolates: bool,
}

/// The entries of a section, including the inherited ones.
pub struct Section {
    syntax: IniSyntax,
    entries: Vec<Entry>,
}

struct Entry {
    section: String,
    name: String,
    value: Option<String>,
}

impl IniSyntax {
    /// Parses a file, and returns one of its sections.
    pub fn section(self, text: &str, wanted: &str) -> Result<Section> {
        let (mut sections, mut entries) = (vec![DEFAULTS], Vec::<Entry>::new());
        // The indentation of the last entry. Lines with more of it continue the entry's value.
        let mut last_indent = usize::MAX;
        for (line, number) in text.lines().zip(1..) {
            let (indent, line) = (line.len() - line.trim_start().len(), line.trim());
            let section = sections.last().copied().unwrap_or_default().to_owned();
            if line.is_empty() || line.starts_with(['#', ';']) {
                continue;
            }
            let last_value = entries.last_mut().and_then(|entry| entry.value.as_mut());
            if let Some(value) = last_value.filter(|_| indent > last_indent) {
                value.extend(["\n", line]);
            } else if let Some((name, _)) =
                line.strip_prefix('[').and_then(|it| it.rsplit_once(']'))
            {
                sections.push(name);
                last_indent = usize::MAX;
            } else {
                let (name, value) = match line.split_once(['=', ':']) {
                    Some((name, value)) => (self.name(name.trim()), Some(value.trim().to_owned())),
                    None if self.allows_no_value => (self.name(line), None),
                    None => return Err(format!("line {number} has no value; set allow_no_value")),
                };
                if entries.iter().any(|entry| entry.section == section && entry.name == name) {
                    return Err(format!("line {number} sets '{name}' a second time"));
                }
                entries.push(Entry { section, name, value });
                last_indent = indent;
            }
        }
        if !sections.contains(&wanted) {
            return Err(format!("the file has no section '{wanted}'"));
        }
        let (own, mut inherited): (Vec<_>, Vec<_>) =
            entries.into_iter().partition(|entry| entry.section == wanted);
        inherited.retain(|entry| {
            entry.section == DEFAULTS && own.iter().all(|other| other.name != entry.name)
        });
        Ok(Section { syntax: self, entries: inherited.into_iter().chain(own).collect() })
    }

    fn name(self, text: &str) -> String {
        if self.is_case_sensitive { text.to_owned() } else { text.to_lowercase() }
    }
}

impl Section {
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.entries.iter().map(|entry| entry.name.as_str())
    }

    pub fn has(&self, name: &str) -> bool {
        self.entry(name).is_some()
    }

    /// `None` if the entry has no value.
    pub fn value(&self, name: &str) -> Result<Option<String>> {
        let value = self.entry(name).and_then(|entry| entry.value.as_deref());
        value.map(|value| self.interpolated(value, 0)).transpose()
    }

    fn entry(&self, name: &str) -> Option<&Entry> {
        let name = self.syntax.name(name);
        self.entries.iter().find(|entry| entry.name == name)
    }

    fn interpolated(&self, value: &str, depth: usize) -> Result<String> {
        let (mut text, mut rest) = (String::new(), value);
        while let Some((before, after)) = rest.split_once('%').filter(|_| self.syntax.interpolates)
        {
            text.push_str(before);
            if let Some(after) = after.strip_prefix('%') {
                text.push('%');
                rest = after;
                continue;
            }
            let reference = after.strip_prefix('(').and_then(|it| it.split_once(")s"));
            let found = reference
                .and_then(|(name, after)| Some((self.entry(name)?.value.as_deref()?, after)));
            let Some((inner, after)) = found.filter(|_| depth < MAX_DEPTH) else {
                return Err(
                    "a % in a value refers to no other value; set interpolation=false".into()
                );
            };
            text.push_str(&self.interpolated(inner, depth + 1)?);
            rest = after;
        }
        Ok(text + rest)
    }
}
