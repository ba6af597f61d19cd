//! Values of tags, as PyYAML reads them: `!!float 5` is 5.0.

use crate::scalar::{beyond_json, integer};
use crate::{Data, Entry, Node, plain_scalar, timestamp};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use mesoform_value::Value as Typed;
use serde_json::{Number, Value};
use serde_saphyr::granit_parser::Tag;

/// A callback that applies a custom tag such as `!vault` to a string, a list or a mapping. Returns
/// the new value, or an error message if the value is invalid for the tag. Returns `None` if the
/// tag is unknown.
pub type ReadTag = fn(tag: &str, data: Data) -> Option<Result<Data, String>>;

/// A [`ReadTag`] that accepts `!!binary`. Only [`Node::into_stored`] has the exact bytes.
pub fn read_binary(tag: &str, data: Data) -> Option<Result<Data, String>> {
    (tag == "!!binary").then(|| match data {
        Data::Plain(Value::String(text)) => {
            binary(&text).map(|bytes| Data::Plain(String::from_utf8_lossy(&bytes).into()))
        }
        _ => Err(format!("{tag} needs a text")),
    })
}

fn binary(text: &str) -> Result<Vec<u8>, String> {
    let encoded: String = text.split_whitespace().collect();
    STANDARD.decode(encoded).map_err(|error| format!("!!binary is not valid base64: {error}"))
}

/// Like [`beyond_json`], for a scalar with a tag.
pub(crate) fn tagged_beyond_json(tag: &Tag, text: &str) -> Option<Typed> {
    match (tag.core_suffix(), &*tag.original()) {
        (Some("int"), _) | (_, "!" | "!!timestamp") => beyond_json(text),
        (Some("float"), _) => float(text).map(Typed::Float),
        (_, "!!binary") => binary(text).ok().map(|bytes| Typed::Bytes(bytes.into())),
        _ => None,
    }
}

/// Applies a tag to a string, a list or a mapping. `read_tag` is for the tags that this function does not know.
pub(crate) fn tagged(tag: &Tag, data: Data, read_tag: ReadTag) -> Result<Data, String> {
    let name = tag.original();
    match (tag.core_suffix(), data) {
        (Some("seq"), data @ Data::List(_)) | (Some("map"), data @ Data::Map(_)) => Ok(data),
        (Some(core_type), Data::Plain(Value::String(text))) => {
            let value = core_scalar(core_type, &text).map(Data::Plain);
            value.ok_or_else(|| format!("the value is not a valid {name}"))
        }
        (Some(_), _) => Err(format!("the value is not a valid {name}")),
        // For PyYAML, `! '5'` is a number.
        (None, Data::Plain(Value::String(text))) if name == "!" => {
            Ok(Data::Plain(plain_scalar(&text)))
        }
        (None, data) if name == "!" => Ok(data),
        (None, Data::Plain(Value::String(text)))
            if name == "!!timestamp" && timestamp(&text).is_some() =>
        {
            Ok(Data::Plain(text.into()))
        }
        (None, Data::Map(entries)) if name == "!!set" => {
            let key = |entry| key_and_value(entry).0;
            Ok(Data::List(entries.into_iter().map(key).collect()))
        }
        (None, Data::List(items)) if name == "!!omap" || name == "!!pairs" => {
            let pairs: Option<Vec<Node>> = items.into_iter().map(pair).collect();
            pairs.map(Data::List).ok_or_else(|| format!("the value is not a valid {name}"))
        }
        (None, data) => {
            read_tag(&name, data).unwrap_or_else(|| Err(format!("the tag {name} is unknown")))
        }
    }
}

/// Converts a mapping with one entry to a list of its key and its value.
fn pair(item: Node) -> Option<Node> {
    let Data::Map(mut entries) = item.data else { return None };
    let entry = entries.pop().filter(|_| entries.is_empty())?;
    let (key, value) = key_and_value(entry);
    Some(Node::new(Data::List(vec![key, value]), item.at))
}

fn key_and_value(entry: Entry) -> (Node, Node) {
    let key = match entry.non_text_source {
        Some(source) => plain_scalar(&source),
        None => entry.key.into(),
    };
    let stored = entry.typed_key.filter(|_| key.is_string());
    (Node { stored, ..Node::new(Data::Plain(key), entry.at) }, entry.node)
}

/// Returns `None` if the text is not a value of the type.
fn core_scalar(core_type: &str, text: &str) -> Option<Value> {
    match core_type {
        "str" => Some(text.into()),
        "null" => Some(Value::Null),
        "bool" => Some(plain_scalar(&text.to_lowercase())).filter(Value::is_boolean),
        "int" => integer(text).map(|_| plain_scalar(text)),
        // As in `plain_scalar`, infinities remain strings.
        "float" => Some(Number::from_f64(float(text)?).map_or_else(|| text.into(), Value::Number)),
        _ => None,
    }
}

/// Parses a `!!float` value. Unlike [`plain_scalar`], reads `0777` as decimal, and needs no dot.
fn float(text: &str) -> Option<f64> {
    if text.contains(':') {
        return plain_scalar(text).as_f64();
    }
    // YAML writes `.inf` and `.nan`, but Rust's parser expects `inf` and `nan`.
    let digits = text.replace('_', "").to_lowercase().replace(".inf", "inf").replace(".nan", "nan");
    digits.parse().ok()
}
