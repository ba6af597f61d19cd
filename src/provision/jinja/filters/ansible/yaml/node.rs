//! Values as the nodes that PyYAML represents them with.

use crate::environment::Env;
use crate::filters::ansible::arguments::require_utf8;
use crate::python;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use mesoform_value::{Dict, Error, Result, Value, check_items, deeper, float_text};
use std::collections::{HashMap, HashSet};
use std::rc::Rc;

/// Bytes in a line of base64.
const BINARY_LINE: usize = 57;

/// Collections have the id of their value.
pub enum Node {
    /// A scalar that needs no quotes.
    Word(String),
    Text(Rc<str>),
    Time(String),
    /// Lines of base64.
    Binary(Vec<String>),
    Alias(usize),
    List(usize, Vec<Node>),
    Map(usize, Vec<[Node; 2]>),
}

pub struct Document {
    pub top: Node,
    /// The names of the collections that occur more than once.
    pub anchors: HashMap<usize, String>,
}

impl Document {
    pub fn new(env: &Env, value: &Value, is_sorted: bool) -> Result<Self> {
        let mut builder =
            Builder { env, is_sorted, count: 0, seen: HashSet::new(), anchors: HashMap::new() };
        Ok(Self { top: builder.node(value, 0)?, anchors: builder.anchors })
    }
}

struct Builder<'a> {
    env: &'a Env,
    is_sorted: bool,
    count: usize,
    seen: HashSet<usize>,
    anchors: HashMap<usize, String>,
}

impl Builder<'_> {
    fn node(&mut self, value: &Value, depth: usize) -> Result<Node> {
        let depth = deeper(depth)?;
        self.count += 1;
        check_items(self.count)?;
        Ok(match value {
            Value::List(list) if !self.seen.insert(list.id()) => self.alias(list.id()),
            Value::Dict(dict) if !self.seen.insert(dict.id()) => self.alias(dict.id()),
            Value::List(list) | Value::Tuple(list) if list.fields().is_empty() => Node::List(
                list.id(),
                value.items()?.iter().map(|item| self.node(item, depth)).collect::<Result<_>>()?,
            ),
            Value::Dict(dict) => Node::Map(dict.id(), self.entries(dict, depth)?),
            Value::None => Node::Word("null".to_owned()),
            Value::Bool(truth) => Node::Word(truth.to_string()),
            Value::Float(number) => Node::Word(float(*number)),
            // `omit` has no text, and its error names the cure.
            Value::Int(_) | Value::Date(_) | Value::Omit => Node::Word(value.to_text()?),
            Value::DateTime(..) => Node::Time(value.to_text()?),
            Value::Bytes(bytes) => {
                Node::Binary(bytes.chunks(BINARY_LINE).map(|line| STANDARD.encode(line)).collect())
            }
            Value::Str(text) if require_utf8(text)?.contains(['\u{2028}', '\u{2029}']) => {
                return Err(Error::unsupported("Unicode's line separators are not supported"));
            }
            Value::Str(text) => Node::Text(Rc::clone(text)),
            _ => return Err(value.wrong_type("a value that YAML can hold")),
        })
    }

    fn alias(&mut self, id: usize) -> Node {
        let number = self.anchors.len() + 1;
        self.anchors.entry(id).or_insert_with(|| format!("id{number:03}"));
        Node::Alias(id)
    }

    fn entries(&mut self, dict: &Dict, depth: usize) -> Result<Vec<[Node; 2]>> {
        let mut keys = dict.keys();
        if self.is_sorted {
            // Keys that cannot be compared keep their order.
            let keyed = keys.iter().map(|key| (key.clone(), key.clone())).collect();
            keys = python::sorted(self.env, keyed, false).unwrap_or(keys);
        }
        let entry =
            |key: Value| Ok([self.node(&key, depth)?, self.node(&dict.get(key)?.into(), depth)?]);
        keys.into_iter().map(entry).collect()
    }
}

/// In YAML 1.1, each float has a dot.
fn float(number: f64) -> String {
    match float_text(number) {
        text if text.contains('.') => text,
        text => text.replace('e', ".0e").replace("inf", ".inf").replace("nan", ".nan"),
    }
}
