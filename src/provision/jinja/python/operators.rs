//! Arithmetic and comparisons.

use super::percent;
use super::time;
use crate::environment::Env;
use mesoform_value::{BigInt, Error, Result, Value, check_bytes, check_items};
use num_integer::Integer;
use num_traits::{Signed, ToPrimitive, Zero};
use std::cmp::Ordering;

/// Limit for products and powers, whose time grows faster than their size.
const MAX_BITS: u64 = 1 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operator {
    Add,
    Subtract,
    Multiply,
    Divide,
    FloorDivide,
    Remainder,
    Power,
    /// Jinja2's `~`.
    Concatenate,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Comparison {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    In,
    NotIn,
}

pub fn compare(env: &Env, comparison: Comparison, left: &Value, right: &Value) -> Result<bool> {
    let holds = match comparison {
        Comparison::Equal => return left.equals(right),
        Comparison::NotEqual => return Ok(!left.equals(right)?),
        Comparison::In => return contains(right, left),
        Comparison::NotIn => return Ok(!contains(right, left)?),
        Comparison::Less => Ordering::is_lt,
        Comparison::LessOrEqual => Ordering::is_le,
        Comparison::Greater => Ordering::is_gt,
        Comparison::GreaterOrEqual => Ordering::is_ge,
    };
    Ok(left.compare(right, env.mixed_types())?.is_some_and(holds))
}

/// `item in container`.
pub fn contains(container: &Value, item: &Value) -> Result<bool> {
    Ok(match (container, item) {
        (Value::Str(text) | Value::Markup(text), _) => text.contains(item.require_str()?),
        (Value::Dict(dict), _) => dict.contains(item.clone())?,
        (Value::Bytes(bytes), Value::Bytes(part)) => {
            part.is_empty() || bytes.windows(part.len()).any(|window| window == &part[..])
        }
        (Value::Bytes(bytes), _) => {
            bytes.contains(&item.require_i64()?.try_into().map_err(|_| item.wrong_type("a byte"))?)
        }
        (Value::Range(range), Value::Int(number)) => {
            let (at, rest) = (number - range.start).div_rem(&range.step.into());
            rest.is_zero() && at.to_usize().is_some_and(|at| at < range.len())
        }
        _ => {
            for member in container.raw_items()? {
                if member.equals(item)? {
                    return Ok(true);
                }
            }
            false
        }
    })
}

pub fn negate(value: &Value) -> Result<Value> {
    match value {
        Value::Float(number) => Ok((-number).into()),
        Value::Duration(_) => operate(Operator::Multiply, value, &(-1).into()),
        _ => Ok((-value.as_int().ok_or_else(|| value.wrong_type("a number"))?).into()),
    }
}

pub fn operate(operator: Operator, left: &Value, right: &Value) -> Result<Value> {
    use Operator::{Add, Concatenate, Multiply, Remainder};
    use Value::{Bool, Bytes, Int, List, Markup, Str, Tuple};
    left.check()?;
    right.check()?;
    let joined = |a: String, b: String| check_bytes(a.len() + b.len()).map(|()| (a + &b).into());
    match (operator, left, right) {
        (Concatenate, ..) | (Add, Str(_), Str(_)) => {
            joined(left.to_text()?, right.to_text()?).map(Str)
        }
        (Add, Str(_) | Markup(_), Str(_) | Markup(_)) => {
            joined(escaped(left)?, escaped(right)?).map(Markup)
        }
        (Add, Bytes(a), Bytes(b)) => {
            check_bytes(a.len() + b.len()).map(|()| Bytes([&a[..], b].concat().into()))
        }
        (Add, List(a), List(b)) | (Add, Tuple(a), Tuple(b)) => {
            check_items(a.len() + b.len())?;
            let sum = a.copy();
            sum.extend(b);
            Ok(if matches!(left, List(_)) { List(sum) } else { Tuple(sum) })
        }
        (Multiply, Str(_) | Markup(_) | Bytes(_) | List(_) | Tuple(_), Int(_) | Bool(_)) => {
            repeat(left, right)
        }
        (Multiply, Int(_) | Bool(_), Str(_) | Markup(_) | Bytes(_) | List(_) | Tuple(_)) => {
            repeat(right, left)
        }
        (Remainder, Str(_) | Markup(_) | Bytes(_), _) => percent::format(left, right),
        _ if left.is_number() && right.is_number() => match (left.as_int(), right.as_int()) {
            (Some(a), Some(b)) if !(operator == Operator::Power && b.is_negative()) => {
                on_integers(operator, &a, &b)
            }
            _ => on_floats(operator, left.require_f64()?, right.require_f64()?).map(Value::Float),
        },
        _ => time::operate(operator, left, right).unwrap_or_else(|| {
            let sign = ["+", "-", "*", "/", "//", "%", "**", "~"][operator as usize];
            let (a, b) = (left.type_name(), right.type_name());
            let cure = match left.as_str().or(right.as_str()) {
                Some(_) => "; convert a text with '| int', or join texts with '~'",
                None => "",
            };
            Err(Error::failed(format!(
                "unsupported operand types for {sign}: '{a}' and '{b}'{cure}"
            )))
        }),
    }
}

/// The text of a value, escaped for HTML unless it is markup.
pub fn escaped(value: &Value) -> Result<String> {
    let entities = [('&', "&amp;"), ('<', "&lt;"), ('>', "&gt;"), ('"', "&#34;"), ('\'', "&#39;")];
    let entities = if matches!(value, Value::Markup(_)) { &[] } else { &entities[..] };
    Ok(entities.iter().fold(value.to_text()?, |text, (c, entity)| text.replace(*c, entity)))
}

fn repeat(value: &Value, count: &Value) -> Result<Value> {
    let count = usize::try_from(count.require_i64()?).unwrap_or(0);
    let length = value.length()?;
    let total = length.saturating_mul(count);
    let indices = || check_items(total).map(|()| (0..length).cycle().take(total));
    check_bytes(total)?;
    Ok(match value {
        Value::List(list) => Value::List(list.pick(indices()?)),
        Value::Tuple(list) => Value::Tuple(list.pick(indices()?)),
        Value::Bytes(bytes) => Value::Bytes(bytes.repeat(count).into()),
        Value::Markup(text) => Value::Markup(text.repeat(count).into()),
        _ => value.require_str()?.repeat(count).into(),
    })
}

fn on_integers(operator: Operator, a: &BigInt, b: &BigInt) -> Result<Value> {
    let too_large = || Error::abort(format!("an integer would have more than {MAX_BITS} bits"));
    Ok(Value::Int(match operator {
        Operator::Add | Operator::Concatenate => a + b,
        Operator::Subtract => a - b,
        Operator::Multiply if a.bits() + b.bits() > MAX_BITS => return Err(too_large()),
        Operator::Multiply => a * b,
        // The powers of 0, 1 and -1 repeat.
        Operator::Power if a.bits() <= 1 && !b.is_zero() => a.pow(if b.is_odd() { 1 } else { 2 }),
        Operator::Power => {
            let fits = |exponent: &u32| a.bits().saturating_mul((*exponent).into()) <= MAX_BITS;
            a.pow(b.to_u32().filter(fits).ok_or_else(too_large)?)
        }
        _ if b.is_zero() => return Err(Error::failed("division by zero")),
        Operator::FloorDivide => a.div_floor(b),
        Operator::Remainder => a.mod_floor(b),
        Operator::Divide => return quotient(a, b).map(Value::Float),
    }))
}

/// `a / b`, rounded once. Dividing two floats would round large integers before.
fn quotient(a: &BigInt, b: &BigInt) -> Result<f64> {
    // Scale the quotient to about 64 bits. Its lowest bit records a remainder, which decides a tie.
    let shift = 64 + b.bits() as i32 - a.bits() as i32;
    let (whole, rest) = (a.abs() << shift.max(0)).div_rem(&(b.abs() << (-shift).max(0)));
    let scaled = (whole.to_u128().unwrap_or(0) | u128::from(!rest.is_zero())) as f64;
    match scaled * 2f64.powi(-shift / 2) * 2f64.powi(shift / 2 - shift) {
        f64::INFINITY => Err(Error::failed("the quotient is too large for a float")),
        size if a.is_negative() == b.is_negative() => Ok(size),
        size => Ok(-size),
    }
}

fn on_floats(operator: Operator, a: f64, b: f64) -> Result<f64> {
    // Rust's remainder has the sign of `a`, and Python's that of `b`.
    let rest = a % b;
    let is_opposite = rest != 0.0 && (rest < 0.0) != (b < 0.0);
    Ok(match operator {
        Operator::Add | Operator::Concatenate => a + b,
        Operator::Subtract => a - b,
        Operator::Multiply => a * b,
        Operator::Power => match a.powf(b) {
            power if power.is_finite() || !a.is_finite() || !b.is_finite() => power,
            _ => return Err(Error::failed("the power is too large, or no real number")),
        },
        _ if b == 0.0 => return Err(Error::failed("division by zero")),
        Operator::Divide => a / b,
        Operator::Remainder if is_opposite => rest + b,
        Operator::Remainder => rest.copysign(b),
        Operator::FloorDivide => match (a - rest) / b - f64::from(is_opposite) {
            0.0 => 0f64.copysign(a / b),
            near => near.floor() + f64::from(near - near.floor() > 0.5),
        },
    })
}
