use crate::Extra;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// `Value.Type`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum ValueType {
    Scalar,
    Ranges,
    Set,
    Text,
}

/// `Value.Scalar`.
#[derive(Debug, Clone, Copy, PartialEq, Default, Serialize, Deserialize)]
pub struct Scalar {
    pub value: f64,
}

/// `Value.Scalar` of a resource limit. JSON has no infinite number, so an unlimited resource has
/// the string `Infinity` as its value.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Limit {
    pub value: LimitValue,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum LimitValue {
    Amount(f64),
    Infinite(Infinite),
}

/// The JSON string `Infinity`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Infinite {
    Infinity,
}

impl Limit {
    /// `None`: unlimited.
    pub fn new(amount: Option<f64>) -> Self {
        let infinite = LimitValue::Infinite(Infinite::Infinity);
        Self { value: amount.map_or(infinite, LimitValue::Amount) }
    }

    /// `None`: unlimited.
    pub fn amount(self) -> Option<f64> {
        match self.value {
            LimitValue::Amount(amount) => Some(amount),
            LimitValue::Infinite(_) => None,
        }
    }
}

/// `Value.Range`, both ends included.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Range {
    pub begin: u64,
    pub end: u64,
}

/// `Value.Ranges`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Ranges {
    #[serde(default)]
    pub range: Vec<Range>,
}

/// `Value.Set`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Set {
    #[serde(default)]
    pub item: Vec<String>,
}

/// `Value.Text`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Text {
    pub value: String,
}

/// `Attribute` of an agent, for constraints.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Attribute {
    pub name: String,
    #[serde(rename = "type")]
    pub kind: ValueType,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scalar: Option<Scalar>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ranges: Option<Ranges>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub set: Option<Set>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<Text>,
    #[serde(flatten)]
    pub extra: Extra,
}

/// Attributes as in the `/state` of masters and agents: numbers as numbers, others as text.
pub fn attributes_json(attributes: &[Attribute]) -> Map<String, Value> {
    let rendered = attributes.iter().map(|attribute| {
        let value = match attribute.scalar {
            Some(scalar) => Value::from(scalar.value),
            None => Value::from(attribute.value_text()),
        };
        (attribute.name.clone(), value)
    });
    rendered.collect()
}

impl Attribute {
    pub fn text(name: impl Into<String>, value: impl Into<String>) -> Self {
        Self {
            kind: ValueType::Text,
            text: Some(Text { value: value.into() }),
            ..Self::empty(name.into())
        }
    }

    pub fn scalar(name: impl Into<String>, value: f64) -> Self {
        Self { kind: ValueType::Scalar, scalar: Some(Scalar { value }), ..Self::empty(name.into()) }
    }

    /// The value as text: a number without trailing zeros, ranges as `[a-b,c-d]`, a set as `{a,b}`.
    pub fn value_text(&self) -> String {
        if let Some(text) = &self.text {
            return text.value.clone();
        }
        if let Some(scalar) = &self.scalar {
            return scalar.value.to_string();
        }
        if let Some(ranges) = &self.ranges {
            let parts: Vec<_> =
                ranges.range.iter().map(|r| format!("{}-{}", r.begin, r.end)).collect();
            return format!("[{}]", parts.join(","));
        }
        self.set.as_ref().map_or_else(String::new, |set| format!("{{{}}}", set.item.join(",")))
    }

    fn empty(name: String) -> Self {
        Self {
            name,
            kind: ValueType::Text,
            scalar: None,
            ranges: None,
            set: None,
            text: None,
            extra: Extra::new(),
        }
    }
}
