//! Equality, order and hashing.

use crate::{BigInt, Error, Result, Value, deeper};
use jiff::tz::Offset;
use jiff::{SignedDuration, civil};
use num_traits::FromPrimitive;
use std::cmp::Ordering;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::rc::Rc;

/// How values of unrelated types are ordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MixedTypes {
    /// As in Python 3.
    Refused,
    /// As in Python 2: none, then numbers, then the others by the names of their types.
    Ordered,
}

impl Value {
    /// Python's `==`.
    pub fn equals(&self, other: &Self) -> Result<bool> {
        equals(self, other, 0)
    }

    /// Python's `<` and `>`. `None` if a number is NaN.
    pub fn compare(&self, other: &Self, mixed: MixedTypes) -> Result<Option<Ordering>> {
        compare(self, other, mixed, 0)
    }
}

fn equals(left: &Value, right: &Value, depth: usize) -> Result<bool> {
    use Value::{Dict, Empty, List, Object, Omit, Range, Tuple};
    left.check()?;
    right.check()?;
    Ok(match (left, right) {
        (Value::None, Value::None) | (Omit, Omit) | (Empty, Empty) => true,
        (List(a), List(b)) if a.len() != b.len() => false,
        (List(_), List(_)) | (Tuple(_), Tuple(_)) | (Range(_), Range(_)) => {
            first_difference(left, right, depth)?.is_none() && left.length()? == right.length()?
        }
        (Dict(a), Dict(b)) if a.len() == b.len() => {
            for (key, item) in a.raw_entries()? {
                match b.raw_get(key)? {
                    Some(other) if equals(&item, &other, deeper(depth)?)? => {}
                    _ => return Ok(false),
                }
            }
            true
        }
        // Objects such as a time of day are equal if their texts are.
        (Object(a), Object(b)) => {
            Rc::ptr_eq(a, b) || matches!((a.to_text(), b.to_text()), (Ok(a), Ok(b)) if a == b)
        }
        _ => scalar_order(left, right) == Some(Ordering::Equal),
    })
}

fn first_difference(left: &Value, right: &Value, depth: usize) -> Result<Option<(Value, Value)>> {
    for (a, b) in left.raw_items()?.into_iter().zip(right.raw_items()?) {
        if !equals(&a, &b, deeper(depth)?)? {
            return Ok(Some((a, b)));
        }
    }
    Ok(None)
}

fn compare(
    left: &Value,
    right: &Value,
    mixed: MixedTypes,
    depth: usize,
) -> Result<Option<Ordering>> {
    left.check()?;
    right.check()?;
    if let (Value::List(a), Value::List(b)) | (Value::Tuple(a), Value::Tuple(b)) = (left, right) {
        return match first_difference(left, right, depth)? {
            Some((a, b)) => compare(&a, &b, mixed, deeper(depth)?),
            None => Ok(Some(a.len().cmp(&b.len()))),
        };
    }
    let order = scalar_order(left, right);
    if order.is_some() || (left.is_number() && right.is_number()) {
        return Ok(order);
    }
    let (a, b) = (left.type_name(), right.type_name());
    if mixed == MixedTypes::Ordered {
        if let (Value::Dict(a), Value::Dict(b)) = (left, right) {
            return compare(&ordered_form(a)?, &ordered_form(b)?, mixed, deeper(depth)?);
        }
        let rank = |value: &Value, name| (!value.is_none(), !value.is_number(), name);
        return Ok(Some(rank(left, a).cmp(&rank(right, b))));
    }
    let is_text_and_number = |a: &Value, b: &Value| a.as_str().is_some() && b.is_number();
    let cure = match is_text_and_number(left, right) || is_text_and_number(right, left) {
        true => "; convert the text with '| int', or use the test 'version'",
        false => "",
    };
    Err(Error::failed(format!(
        "'<' and '>' are not supported between instances of '{a}' and '{b}'{cure}"
    )))
}

/// Python 2 orders mappings by their lengths, and then by their sorted entries.
fn ordered_form(dict: &crate::Dict) -> Result<Value> {
    let mut entries = dict.entries()?;
    entries.sort_by_cached_key(|(key, _)| (key.as_int(), key.as_str().map(str::to_owned)));
    let entries = entries.into_iter().flat_map(<[Value; 2]>::from);
    Ok(std::iter::once(dict.len().into()).chain(entries).collect())
}

fn scalar_order(left: &Value, right: &Value) -> Option<Ordering> {
    use Value::{Bytes, Date, DateTime, Duration, Float, Int, Markup, Str};
    match (left, right) {
        (Str(a) | Markup(a), Str(b) | Markup(b)) => Some(a.cmp(b)),
        (Int(a), Int(b)) => Some(a.cmp(b)),
        (Bytes(a), Bytes(b)) => Some(a.cmp(b)),
        (Date(a), Date(b)) => Some(a.cmp(b)),
        (Duration(a), Duration(b)) => Some(a.cmp(b)),
        (DateTime(a, zone_a), DateTime(b, zone_b)) if zone_a.is_some() == zone_b.is_some() => {
            Some(instant(*a, *zone_a).cmp(&instant(*b, *zone_b)))
        }
        (Float(a), Float(b)) => a.partial_cmp(b),
        (Float(_), _) => scalar_order(right, left).map(Ordering::reverse),
        // Exact, also for integers that no float can hold.
        (_, Float(b)) => match (left.as_int()?, BigInt::from_f64(b.trunc())) {
            (a, Some(whole)) => Some(a.cmp(&whole).then(0.0.partial_cmp(&b.fract())?)),
            (_, None) => 0.0.partial_cmp(b),
        },
        _ => Some(left.as_int()?.cmp(&right.as_int()?)),
    }
}

fn instant(time: civil::DateTime, offset: Option<Offset>) -> SignedDuration {
    let offset = SignedDuration::from_secs(offset.map_or(0, Offset::seconds).into());
    time.duration_since(civil::DateTime::ZERO) - offset
}

/// A value that can be the key of a mapping, or the member of a set. `1`, `1.0` and `true` are the same key.
#[derive(Debug, Clone)]
pub struct Key {
    value: Value,
    hash: u64,
}

impl Key {
    /// # Errors
    /// The value is or contains a list or mapping.
    pub fn new(value: Value) -> Result<Self> {
        let mut hasher = DefaultHasher::new();
        hash(&value, &mut hasher, 0)?;
        Ok(Self { value, hash: hasher.finish() })
    }

    pub fn value(&self) -> &Value {
        &self.value
    }
}

fn hash(value: &Value, state: &mut DefaultHasher, depth: usize) -> Result<()> {
    match value {
        Value::Str(text) | Value::Markup(text) => text.hash(state),
        Value::Bool(_) | Value::Int(_) => value.as_int().hash(state),
        Value::Float(number) if number.fract() == 0.0 => BigInt::from_f64(*number).hash(state),
        Value::Float(number) => number.to_bits().hash(state),
        Value::Bytes(bytes) => bytes.hash(state),
        Value::Date(date) => date.hash(state),
        Value::DateTime(time, offset) => instant(*time, *offset).hash(state),
        Value::Duration(duration) => duration.hash(state),
        Value::Tuple(_) => {
            value.items()?.iter().try_for_each(|item| hash(item, state, deeper(depth)?))?
        }
        Value::List(_) | Value::Dict(_) => {
            return Err(Error::failed(format!("unhashable type: '{}'", value.type_name())));
        }
        _ => value.check()?,
    }
    Ok(())
}

impl PartialEq for Key {
    fn eq(&self, other: &Self) -> bool {
        match (&self.value, &other.value) {
            // Python finds a NaN by its identity.
            (Value::Float(a), Value::Float(b)) if a.is_nan() => b.is_nan(),
            (a, b) => a.equals(b).unwrap_or(false),
        }
    }
}

impl Eq for Key {}

impl Hash for Key {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.hash);
    }
}
