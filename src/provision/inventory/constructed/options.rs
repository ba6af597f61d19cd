//! Reads the options of Ansible's inventory plugin `constructed` from its YAML file.

use super::keyed_group::KeyedGroup;
use crate::diagnostics::Diagnostics;
use crate::node::{Data, Entry, Node, kind_of};
use crate::notice::NoticeKind;
use crate::var::parse_bool;
use crate::{InventoryErrorKind, Origin, Value, closest_name};

const PLUGIN_OPTIONS: [&str; 8] = [
    "compose",
    "groups",
    "keyed_groups",
    "leading_separator",
    "plugin",
    "strict",
    "use_extra_vars",
    "use_vars_plugins",
];
const KEYED_GROUP_OPTIONS: [&str; 7] = [
    "default_value",
    "key",
    "parent_group",
    "prefix",
    "priority",
    "separator",
    "trailing_separator",
];

pub(super) struct Options {
    /// Whether failing expressions are errors.
    pub is_strict: bool,
    /// Whether the expressions see the variables of `-e`.
    pub uses_extra_vars: bool,
    /// Whether the expressions see `group_vars` and `host_vars`.
    pub uses_vars_plugins: bool,
    /// Whether the names of keyed groups without a prefix begin with a separator.
    pub has_leading_separator: bool,
    /// Variables, and the expressions for their values.
    pub compose: Vec<NamedExpression>,
    /// Groups, and the conditions for their members.
    pub groups: Vec<NamedExpression>,
    pub keyed_groups: Vec<KeyedGroup>,
}

pub(super) struct NamedExpression {
    pub name: String,
    pub code: String,
    pub origin: Origin,
}

impl Options {
    pub fn read(entries: Vec<Entry>, file: &Origin, diagnostics: &mut Diagnostics) -> Self {
        let mut reader = Reader { file, diagnostics };
        let mut options = Self {
            is_strict: false,
            uses_extra_vars: false,
            uses_vars_plugins: false,
            has_leading_separator: true,
            compose: Vec::new(),
            groups: Vec::new(),
            keyed_groups: Vec::new(),
        };
        for entry in entries {
            match entry.key.as_str() {
                "plugin" => {}
                "strict" => reader.read_flag(&entry, &mut options.is_strict),
                "use_extra_vars" => reader.read_flag(&entry, &mut options.uses_extra_vars),
                "use_vars_plugins" => reader.read_flag(&entry, &mut options.uses_vars_plugins),
                "leading_separator" => reader.read_flag(&entry, &mut options.has_leading_separator),
                "compose" => options.compose = reader.expressions(&entry),
                "groups" => options.groups = reader.expressions(&entry),
                "keyed_groups" => options.keyed_groups = reader.keyed_groups(&entry),
                _ => reader.report_unknown(&entry, &PLUGIN_OPTIONS),
            }
        }
        options
    }
}

struct Reader<'a> {
    file: &'a Origin,
    diagnostics: &'a mut Diagnostics,
}

impl Reader<'_> {
    /// Keeps the value of `flag` if the option is empty.
    fn read_flag(&mut self, entry: &Entry, flag: &mut bool) {
        match &entry.node.data {
            Data::Plain(Value::Null) => {}
            Data::Plain(Value::Bool(truth)) => *flag = *truth,
            Data::Plain(Value::String(word)) if parse_bool(word).is_some() => {
                *flag = parse_bool(word) == Some(true);
            }
            _ => self.report_type(&entry.key, &entry.node, "true or false"),
        }
    }

    /// Reads a string. Also accepts values that YAML parses as a number or a boolean.
    fn text(&mut self, entry: &Entry) -> Option<String> {
        match &entry.node.data {
            Data::Plain(Value::Null) => None,
            Data::Plain(Value::String(text)) => Some(text.clone()),
            Data::Plain(value @ (Value::Number(_) | Value::Bool(_))) => Some(value.to_string()),
            _ => {
                self.report_type(&entry.key, &entry.node, "a text");
                None
            }
        }
    }

    fn expressions(&mut self, section: &Entry) -> Vec<NamedExpression> {
        let entries = match &section.node.data {
            Data::Map(entries) => entries.as_slice(),
            Data::Plain(Value::Null) => &[],
            _ => {
                self.report_type(&section.key, &section.node, "a dictionary");
                &[]
            }
        };
        let expression = |entry: &Entry| {
            let (name, origin) = (entry.key.clone(), self.file.at_position(entry.at));
            Some(NamedExpression { name, code: self.code(entry)?, origin })
        };
        entries.iter().filter_map(expression).collect()
    }

    fn code(&mut self, entry: &Entry) -> Option<String> {
        let code = if entry.node.is_null() { String::new() } else { self.text(entry)? };
        if code.trim().is_empty() {
            self.report_type(&entry.key, &entry.node, "an expression");
            return None;
        }
        Some(code)
    }

    fn keyed_groups(&mut self, section: &Entry) -> Vec<KeyedGroup> {
        let items = match &section.node.data {
            Data::List(items) => items.as_slice(),
            Data::Plain(Value::Null) => &[],
            _ => {
                self.report_type(&section.key, &section.node, "a list");
                &[]
            }
        };
        items.iter().filter_map(|item| self.keyed_group(item)).collect()
    }

    fn keyed_group(&mut self, item: &Node) -> Option<KeyedGroup> {
        let Data::Map(entries) = &item.data else {
            self.report_type("keyed_groups", item, "a list of dictionaries");
            return None;
        };
        let mut group = KeyedGroup {
            key: String::new(),
            prefix: String::new(),
            separator: "_".to_owned(),
            parent: None,
            default_value: None,
            has_trailing_separator: true,
            priority: None,
            origin: self.file.at_position(item.at),
        };
        for entry in entries {
            match entry.key.as_str() {
                "key" => group.key = self.code(entry).unwrap_or_default(),
                "prefix" => group.prefix = self.text(entry).unwrap_or_default(),
                "separator" => group.separator = self.text(entry).unwrap_or(group.separator),
                "parent_group" => group.parent = self.text(entry),
                "default_value" => group.default_value = self.text(entry),
                "trailing_separator" => self.read_flag(entry, &mut group.has_trailing_separator),
                "priority" => group.priority = self.priority(entry),
                _ => self.report_unknown(entry, &KEYED_GROUP_OPTIONS),
            }
        }
        if group.key.is_empty() {
            let has_key = entries.iter().any(|entry| entry.key == "key");
            // If `key` is present but empty, `Self::code` has already reported the error.
            if !has_key {
                self.diagnostics.error(group.origin, InventoryErrorKind::NoKey);
            }
            return None;
        }
        Some(group)
    }

    fn priority(&mut self, entry: &Entry) -> Option<i64> {
        let text = self.text(entry)?;
        let priority = text.trim().parse().ok();
        if priority.is_none() {
            self.report_type(&entry.key, &entry.node, "a whole number");
        }
        priority
    }

    fn report_type(&mut self, name: &str, found: &Node, wanted: &'static str) {
        let (name, at) = (name.to_owned(), self.file.at_position(found.at));
        let found = kind_of(found);
        self.diagnostics.error(at, InventoryErrorKind::PluginOption { name, wanted, found });
    }

    /// Adds a notice, not an error, since Ansible ignores unknown options.
    fn report_unknown(&mut self, entry: &Entry, names: &[&'static str]) {
        let (name, nearest) = (entry.key.clone(), closest_name(&entry.key, names.iter().copied()));
        let notice = NoticeKind::UnknownPluginOption { name, nearest };
        self.diagnostics.notice(self.file.at_position(entry.at), notice);
    }
}
