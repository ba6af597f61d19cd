use std::collections::HashMap;
use std::sync::LazyLock;

/// A field of a message, or a value of an enum.
#[derive(Debug, Clone, Copy)]
pub struct Field {
    pub number: u32,
    pub name: &'static str,
    /// The name of the type; empty for a value of an enum.
    pub kind: &'static str,
    pub label: Label,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Label {
    Optional,
    Required,
    Repeated,
    Map,
}

/// The type of messages whose content is not read.
pub const UNSUPPORTED: &str = "_";

pub static TYPES: LazyLock<HashMap<&str, Vec<Field>>> = LazyLock::new(|| {
    let lines = include_str!("fields.txt").lines().filter(|line| !line.starts_with('#'));
    let (mut types, mut name) = (HashMap::<_, Vec<_>>::new(), "");
    for word in lines.flat_map(str::split_whitespace) {
        let field = Field::parse(word);
        if field.is_none() {
            name = word;
        }
        types.entry(name).or_default().extend(field);
    }
    types
});

/// Empty for the built-in types.
pub fn fields(kind: &str) -> &'static [Field] {
    TYPES.get(kind).map_or(&[], Vec::as_slice)
}

pub fn find(kind: &str, name: &str) -> Option<&'static Field> {
    fields(kind).iter().find(|field| field.name == name)
}

/// Whether the type `kind` has a field or a value with this name.
pub fn has(kind: &str, name: &str) -> bool {
    find(kind, name).is_some()
}

pub fn is_enum(kind: &str) -> bool {
    fields(kind).first().is_some_and(|value| value.kind.is_empty())
}

pub fn is_integer(kind: &str) -> bool {
    matches!(kind, "int32" | "int64" | "uint32" | "uint64")
}

impl Field {
    fn parse(word: &'static str) -> Option<Self> {
        let label = match word.chars().last()? {
            '!' => Label::Required,
            '*' => Label::Repeated,
            '%' => Label::Map,
            _ => Label::Optional,
        };
        let mut parts = word.trim_end_matches(['!', '*', '%']).split(':');
        let (number, name) = (parts.next()?.parse().ok()?, parts.next()?);
        Some(Self { number, name, kind: parts.next().unwrap_or(""), label })
    }

    /// The fields of an entry of this map.
    pub fn entry(&self) -> [Self; 2] {
        let field = |number, name, kind| Self { number, name, kind, label: Label::Optional };
        [field(1, "key", "string"), field(2, "value", self.kind)]
    }
}
