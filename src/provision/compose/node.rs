//! The values of a Compose file. All scalars are texts, since each may come from a variable.

use crate::remarks::{Place, Remarks};
use std::collections::BTreeMap;

pub type Map = BTreeMap<String, Node>;

#[derive(Debug, Clone, Default)]
pub struct Node {
    pub value: Value,
    pub at: Place,
    pub tag: Option<Tag>,
}

#[derive(Debug, Clone, Default)]
pub enum Value {
    #[default]
    Null,
    Text(String),
    List(Vec<Node>),
    Map(Map),
}

/// How a value of a later file is merged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tag {
    Reset,
    Override,
}

/// The keys of a mapping that were not read yet.
pub struct Fields<'a> {
    left: BTreeMap<&'a str, &'a Node>,
    asked: Vec<&'static str>,
    remarks: &'a Remarks,
}

impl Node {
    /// Another value at the same place.
    pub fn with(&self, value: Value) -> Self {
        Self { value, at: self.at.clone(), tag: None }
    }

    pub fn with_text(&self, text: impl Into<String>) -> Self {
        self.with(Value::Text(text.into()))
    }

    pub fn as_text(&self) -> Option<&str> {
        match &self.value {
            Value::Text(text) => Some(text),
            _ => None,
        }
    }

    pub fn get(&self, key: &str) -> Option<&Self> {
        match &self.value {
            Value::Map(map) => map.get(key).filter(|node| !matches!(node.value, Value::Null)),
            _ => None,
        }
    }

    pub fn text_at(&self, key: &str) -> Option<&str> {
        self.get(key)?.as_text()
    }

    pub fn map_mut(&mut self) -> Option<&mut Map> {
        match &mut self.value {
            Value::Map(map) => Some(map),
            _ => None,
        }
    }

    /// A single value is a list of one.
    pub fn items(&self) -> &[Self] {
        match &self.value {
            Value::Null => &[],
            Value::List(items) => items,
            Value::Text(_) | Value::Map(_) => std::slice::from_ref(self),
        }
    }

    pub fn entries(&self, remarks: &Remarks) -> Vec<(&str, &Self)> {
        match &self.value {
            Value::Map(map) => return map.iter().map(|(key, node)| (key.as_str(), node)).collect(),
            Value::Null => {}
            _ => remarks.error(&self.at, "must be a mapping, with lines of the form `key: value`"),
        }
        Vec::new()
    }

    pub fn text(&self, remarks: &Remarks) -> Option<&str> {
        remarks.check(
            &self.at,
            self.as_text().ok_or("must be a text; put it in quotes if it has a colon or brackets"),
        )
    }

    pub fn flag(&self, remarks: &Remarks) -> Option<bool> {
        let flag = match self.text(remarks)?.to_ascii_lowercase().as_str() {
            "true" | "yes" | "y" | "on" => Ok(true),
            "false" | "no" | "n" | "off" => Ok(false),
            _ => Err("must be true or false"),
        };
        remarks.check(&self.at, flag)
    }

    pub fn number<T: std::str::FromStr>(&self, remarks: &Remarks) -> Option<T> {
        let text = self.text(remarks)?;
        remarks.check(
            &self.at,
            text.trim().parse().map_err(|_| format!("{text:?} is not a valid number here")),
        )
    }

    /// From `512m`, `1.5GB` or a number.
    pub fn bytes(&self, remarks: &Remarks) -> Option<u64> {
        let text = self.text(remarks)?.trim().to_ascii_lowercase();
        let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
        let power = ["", "k", "m", "g", "t"]
            .iter()
            .position(|it| *it == unit.trim_end_matches('b').trim_end_matches('i'));
        let size = number.trim().parse::<f64>().ok().filter(|it| *it >= 0.0).zip(power);
        remarks.check(
            &self.at,
            size.map(|(number, power)| (number * 1024_f64.powi(power as i32)) as u64)
                .ok_or("must be a size, such as 512m"),
        )
    }

    /// From `1m30s`, rounded up.
    pub fn seconds(&self, remarks: &Remarks) -> Option<u64> {
        remarks.check(
            &self.at,
            parse_seconds(self.text(remarks)?).ok_or("must be a time with units, such as 1m30s"),
        )
    }
}

fn parse_seconds(mut text: &str) -> Option<u64> {
    const UNITS: [(&str, f64); 9] = [
        ("ns", 1e-9),
        ("us", 1e-6),
        ("µs", 1e-6),
        ("ms", 1e-3),
        ("s", 1.0),
        ("m", 60.0),
        ("h", 3600.0),
        ("d", 86_400.0),
        ("w", 604_800.0),
    ];
    let mut total = 0.0;
    while !matches!(text, "" | "0") {
        let (number, rest) = text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '.')?);
        let (rest, factor) =
            UNITS.iter().find_map(|(unit, factor)| Some((rest.strip_prefix(unit)?, factor)))?;
        (total, text) = (total + number.parse::<f64>().ok()? * factor, rest);
    }
    Some(total.ceil() as u64)
}

impl<'a> Fields<'a> {
    pub fn of(node: Option<&'a Node>, remarks: &'a Remarks) -> Self {
        Self {
            left: node.into_iter().flat_map(|node| node.entries(remarks)).collect(),
            asked: Vec::new(),
            remarks,
        }
    }

    pub fn take(&mut self, key: &'static str) -> Option<&'a Node> {
        self.asked.push(key);
        self.left.remove(key).filter(|node| !matches!(node.value, Value::Null))
    }

    pub fn inner(&mut self, key: &'static str) -> Self {
        Self::of(self.take(key), self.remarks)
    }

    pub fn text(&mut self, key: &'static str) -> Option<&'a str> {
        self.take(key)?.text(self.remarks).filter(|text| !text.is_empty())
    }

    pub fn flag(&mut self, key: &'static str) -> Option<bool> {
        self.take(key)?.flag(self.remarks)
    }

    pub fn items(&mut self, key: &'static str) -> &'a [Node] {
        self.take(key).map_or(&[], Node::items)
    }

    pub fn texts(&mut self, key: &'static str) -> Vec<&'a str> {
        self.items(key).iter().filter_map(|item| item.text(self.remarks)).collect()
    }

    pub fn entries(&mut self, key: &'static str) -> Vec<(&'a str, &'a Node)> {
        self.take(key).map(|node| node.entries(self.remarks)).unwrap_or_default()
    }

    /// Warns about these `keys`, which have blanks between them.
    pub fn ignore(&mut self, keys: &'static str, message: &str) {
        for node in Vec::from_iter(keys.split(' ').filter_map(|key| self.take(key))) {
            self.remarks.warn(&node.at, message);
        }
    }

    /// Accepts these `keys`, whose effect is the default.
    pub fn skip(&mut self, keys: &'static str) {
        keys.split(' ').for_each(|key| _ = self.take(key));
    }
}

/// So no key goes unnoticed.
impl Drop for Fields<'_> {
    fn drop(&mut self) {
        for (key, node) in &self.left {
            let nearest =
                self.asked.iter().min_by_key(|known| strsim::damerau_levenshtein(known, key));
            match nearest.filter(|known| strsim::damerau_levenshtein(known, key) <= 2) {
                Some(known) if known.starts_with("x-") || !key.starts_with("x-") => {
                    self.remarks.error(&node.at, format!("is unknown; did you mean '{known}'?"));
                }
                _ if key.starts_with("x-") => {}
                _ => self
                    .remarks
                    .error(&node.at, "is unknown here; check its spelling and indentation"),
            }
        }
    }
}
