use super::{number, string};
use serde_json::{Map, Number, Value};
use std::collections::{HashMap, HashSet};

/// Python supports fewer than 200 nested brackets.
const MAX_DEPTH: usize = 199;

/// Returns the value if the whole text is a Python literal.
pub(super) fn parse(text: &str) -> Option<Value> {
    let mut parser = Parser { rest: text, depth: 0, unhashable_count: 0 };
    let first = parser.item()?;
    let value = match parser.consume(',') {
        true => parser.items(Some(first), None)?,
        false => first,
    };
    parser.skip_whitespace();
    parser.rest.is_empty().then_some(value)
}

struct Parser<'a> {
    rest: &'a str,
    depth: usize,
    /// Number of lists, dictionaries and sets parsed so far.
    unhashable_count: usize,
}

impl Parser<'_> {
    /// Skips whitespace and a comment, which extends to the end.
    fn skip_whitespace(&mut self) {
        self.rest = self.rest.trim_start_matches([' ', '\t', '\x0c']);
        if self.rest.starts_with('#') {
            self.rest = "";
        }
    }

    /// Consumes `c` if it is the next character.
    fn consume(&mut self, c: char) -> bool {
        self.skip_whitespace();
        match self.rest.strip_prefix(c) {
            Some(rest) => {
                self.rest = rest;
                true
            }
            None => false,
        }
    }

    fn item(&mut self) -> Option<Value> {
        self.skip_whitespace();
        let first = self.rest.chars().next()?;
        if matches!(first, '[' | '{') {
            self.unhashable_count += 1;
        }
        match first {
            '(' => self.nested(Self::tuple),
            '[' => self.nested(|parser| parser.items(None, Some(']'))),
            '{' => self.nested(Self::braces),
            '+' | '-' => {
                self.rest = &self.rest[1..];
                self.skip_whitespace();
                number::parse(&mut self.rest, first == '-')
            }
            '.' | '0'..='9' => number::parse(&mut self.rest, false),
            _ => string::parse(&mut self.rest).or_else(|| self.name()),
        }
    }

    /// Parses a member of a set, or a key of a dictionary. Fails for unhashable values: lists, dictionaries, sets,
    /// and tuples that contain one.
    fn hashable_item(&mut self) -> Option<Value> {
        let count = self.unhashable_count;
        let item = self.item()?;
        (self.unhashable_count == count).then_some(item)
    }

    /// Parses the content of brackets with `inner`.
    fn nested(&mut self, inner: impl FnOnce(&mut Self) -> Option<Value>) -> Option<Value> {
        if self.depth == MAX_DEPTH {
            return None;
        }
        self.depth += 1;
        self.rest = &self.rest[1..];
        let value = inner(self);
        self.depth -= 1;
        value
    }

    /// Parses items up to `close`, or to the end for a tuple without parentheses. `first` is an
    /// item that was parsed already.
    fn items(&mut self, first: Option<Value>, close: Option<char>) -> Option<Value> {
        let mut items: Vec<Value> = first.into_iter().collect();
        loop {
            self.skip_whitespace();
            match close {
                Some(close) if self.consume(close) => break,
                None if self.rest.is_empty() => break,
                _ => items.push(self.item()?),
            }
            if !self.consume(',') {
                match close {
                    Some(close) if !self.consume(close) => return None,
                    _ => break,
                }
            }
        }
        Some(Value::Array(items))
    }

    /// `()` and `(1,)` are tuples, `(1)` is 1.
    fn tuple(&mut self) -> Option<Value> {
        if self.consume(')') {
            return Some(Value::Array(Vec::new()));
        }
        let first = self.item()?;
        if self.consume(',') {
            return self.items(Some(first), Some(')'));
        }
        self.consume(')').then_some(first)
    }

    /// A dictionary, or a set.
    fn braces(&mut self) -> Option<Value> {
        if self.consume('}') {
            return Some(Value::Object(Map::new()));
        }
        let first = self.hashable_item()?;
        if self.consume(':') { self.dictionary(first) } else { self.set(first) }
    }

    fn set(&mut self, first: Value) -> Option<Value> {
        let mut seen = HashSet::from([equality_key(&first)]);
        let mut members = vec![first];
        while !self.consume('}') {
            if !self.consume(',') {
                return None;
            }
            if self.consume('}') {
                break;
            }
            let member = self.hashable_item()?;
            if seen.insert(equality_key(&member)) {
                members.push(member);
            }
        }
        Some(Value::Array(members))
    }

    fn dictionary(&mut self, first_key: Value) -> Option<Value> {
        let mut map = Map::new();
        // If keys are equal, such as `1` and `True`, Python keeps the first key and the last value.
        let mut texts: HashMap<Value, String> = HashMap::new();
        let mut key = first_key;
        loop {
            let value = self.item()?;
            let text = mesoform_value::Value::from_stored(&key).to_stored_key().ok()?;
            let text = texts.entry(equality_key(&key)).or_insert(text);
            map.insert(text.clone(), value);
            if self.consume('}') {
                return Some(Value::Object(map));
            }
            if !self.consume(',') {
                return None;
            }
            if self.consume('}') {
                return Some(Value::Object(map));
            }
            key = self.hashable_item()?;
            if !self.consume(':') {
                return None;
            }
        }
    }

    fn name(&mut self) -> Option<Value> {
        let end = self.rest.find(|c: char| !c.is_alphanumeric() && c != '_');
        let (name, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
        self.rest = rest;
        match name {
            "True" => Some(Value::Bool(true)),
            "False" => Some(Value::Bool(false)),
            "None" => Some(Value::Null),
            "set" => {
                self.unhashable_count += 1;
                (self.consume('(') && self.consume(')')).then(|| Value::Array(Vec::new()))
            }
            _ => None,
        }
    }
}

/// Returns the same key for all values that are equal in Python, such as `1`, `1.0` and `True`, also in tuples.
fn equality_key(value: &Value) -> Value {
    match value {
        Value::Bool(truth) => u8::from(*truth).into(),
        Value::Number(number) => {
            let integer = number.as_f64().filter(|float| number.is_f64() && float.fract() == 0.0);
            let integer = integer.and_then(|float| Number::from_i128(float as i128));
            Value::Number(integer.unwrap_or_else(|| number.clone()))
        }
        Value::Array(items) => items.iter().map(equality_key).collect(),
        other => other.clone(),
    }
}
