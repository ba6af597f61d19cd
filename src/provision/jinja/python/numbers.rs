//! Python's `int`, `float` and `round`, and the attributes and methods of numbers.

use super::methods::{Method, bound, flag, only};
use super::{Operator, bytes, operate, unicode};
use mesoform_value::{Args, BigInt, Error, Result, Value, check_bytes};
use num_integer::Integer;
use num_traits::float::FloatCore;
use num_traits::{FromPrimitive, Signed, ToPrimitive, Zero};

/// Python's limit for reading an integer, which takes quadratic time.
const MAX_DIGITS: usize = 4300;

/// Python's `int(value)`.
pub fn to_int(value: &Value) -> Result<BigInt> {
    match value {
        Value::Float(number) => BigInt::from_f64(number.trunc()).ok_or_else(not_finite),
        Value::Str(_) | Value::Markup(_) | Value::Bytes(_) => {
            parse_int(value, 10).ok_or_else(|| Error::failed("the text is not an integer"))
        }
        _ => value.as_int().ok_or_else(|| value.wrong_type("a number or a string")),
    }
}

fn not_finite() -> Error {
    Error::failed("cannot convert infinity or NaN to an integer")
}

/// Python's `float(value)`.
pub fn to_float(value: &Value) -> Result<f64> {
    let Some(text) = literal(value) else { return value.require_f64() };
    let number = without_underscores(&text, 10).and_then(|text| text.parse().ok());
    number.ok_or_else(|| Error::failed("the text is not a number"))
}

/// Python's `int(text, base)`. With the base 0, the prefix decides.
pub fn parse_int(text: &Value, base: i64) -> Option<BigInt> {
    let text = literal(text)?;
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(&text);
    let prefixed = [("0b", 2), ("0o", 8), ("0x", 16)].into_iter().find_map(|(prefix, radix)| {
        let rest = unsigned.strip_prefix(prefix).filter(|_| base == 0 || base == radix)?;
        Some((rest.strip_prefix('_').unwrap_or(rest), radix))
    });
    let (digits, radix) = prefixed.unwrap_or((unsigned, if base == 0 { 10 } else { base }));
    let radix = u32::try_from(radix).ok().filter(|radix| (2..=36).contains(radix))?;
    let digits = without_underscores(digits, radix)?;
    if digits.starts_with(['-', '+']) || (digits.len() > MAX_DIGITS && !radix.is_power_of_two()) {
        return None;
    }
    let number = BigInt::parse_bytes(digits.as_bytes(), radix)?;
    let is_old_octal = base == 0 && radix == 10 && digits.starts_with('0') && !number.is_zero();
    (!is_old_octal).then(|| if text.starts_with('-') { -number } else { number })
}

/// A string or bytes in lower case, with ASCII digits, and without spaces around it.
fn literal(value: &Value) -> Option<String> {
    let text: String = match value {
        Value::Bytes(bytes) => bytes.trim_ascii().escape_ascii().to_string(),
        _ => value.as_str()?.trim().chars().map(unicode::ascii_digit).collect(),
    };
    Some(text.to_ascii_lowercase())
}

/// `None` unless each underscore is between two digits.
fn without_underscores(text: &str, radix: u32) -> Option<String> {
    let is_digit = |c: char| c.is_digit(radix);
    let mut neighbours = text.split('_').zip(text.split('_').skip(1));
    let is_valid = neighbours.all(|(a, b)| a.ends_with(is_digit) && b.starts_with(is_digit));
    is_valid.then(|| text.replace('_', ""))
}

/// Python's `round(number, digits)`. It rounds the exact value of a float: 2.675 is less than a tie.
pub fn round(number: &Value, digits: &Value) -> Result<Value> {
    if digits.is_none() {
        return Ok(to_int(&round(number, &0.into())?)?.into());
    }
    let digits = digits.as_int().ok_or_else(|| digits.wrong_type("an integer"))?;
    if matches!(number, Value::Float(number) if !number.is_finite()) {
        return Ok(number.clone());
    }
    let [numerator, denominator] = ratio(number)?;
    // Beyond these bounds, the result is 0 or the number itself.
    let digits = digits.clamp(-BigInt::from(numerator.bits()), (denominator.bits() - 1).into());
    let digits = digits.to_i32().unwrap_or(0);
    let power = |exponent: i32| BigInt::from(10).pow(exponent.max(0).unsigned_abs());
    let divisor = denominator * power(-digits);
    let (whole, rest) = (numerator.abs() * power(digits)).div_rem(&divisor);
    let half = (rest * 2u8).cmp(&divisor);
    let rounds_up = half.is_gt() || (half.is_eq() && whole.is_odd());
    let whole = whole + u8::from(rounds_up);
    match number {
        Value::Float(number) => match format!("{whole}e{}", -digits).parse::<f64>() {
            Ok(rounded) if rounded.is_finite() => Ok(rounded.copysign(*number).into()),
            _ => Err(Error::failed("the rounded number is too large for a float")),
        },
        _ => Ok((whole * power(-digits) * numerator.signum()).into()),
    }
}

/// A number as a reduced fraction.
fn ratio(number: &Value) -> Result<[BigInt; 2]> {
    let (mantissa, exponent, sign) = match number {
        Value::Float(number) if number.is_finite() => FloatCore::integer_decode(*number),
        Value::Float(_) => return Err(not_finite()),
        _ => return Ok([number.as_int().ok_or_else(|| number.wrong_type("a number"))?, 1.into()]),
    };
    let parts =
        [(BigInt::from(mantissa) * sign) << exponent.max(0), BigInt::from(1) << (-exponent).max(0)];
    let divisor = parts[0].gcd(&parts[1]);
    Ok(parts.map(|part| part / &divisor))
}

pub fn attribute(number: &Value, name: &str) -> Option<Value> {
    let is_float = matches!(number, Value::Float(_));
    let method: Method<Value> = match (name, is_float) {
        ("real", _) | ("numerator", false) => return Some(real(number)),
        ("imag", _) => return Some(if is_float { 0.0.into() } else { 0.into() }),
        ("denominator", false) => return Some(1.into()),
        ("as_integer_ratio", _) => |number, args| {
            args.none()?;
            Ok(Value::tuple(ratio(number)?.map(Value::Int)))
        },
        ("conjugate", _) => |number, args| args.none().map(|()| real(number)),
        ("is_integer", _) => |number, args| {
            args.none().map(|()| (!matches!(number, Value::Float(x) if x.fract() != 0.0)).into())
        },
        ("hex", true) => {
            |number, args| args.none().and_then(|()| Ok(hex(number.require_f64()?).into()))
        }
        ("fromhex", true) => |_, _| Err(Error::unsupported("float.fromhex is not supported")),
        (_, true) => return None,
        ("bit_count", _) => |number, args| {
            args.none().and_then(|()| Ok(to_int(number)?.magnitude().count_ones().into()))
        },
        ("bit_length", _) => {
            |number, args| args.none().and_then(|()| Ok(to_int(number)?.bits().into()))
        }
        ("from_bytes", _) => from_bytes,
        ("to_bytes", _) => to_bytes,
        ("__and__", _) => |number, args| bitwise(number, args, |a, b| a & b),
        ("__or__", _) => |number, args| bitwise(number, args, |a, b| a | b),
        ("__xor__", _) => |number, args| bitwise(number, args, |a, b| a ^ b),
        ("__lshift__", _) => |number, args| {
            let factor = operate(Operator::Power, &2.into(), &size(&only(args)?)?.into())?;
            operate(Operator::Multiply, number, &factor)
        },
        ("__rshift__", _) => |number, args| Ok((to_int(number)? >> size(&only(args)?)?).into()),
        _ => return None,
    };
    Some(bound(number.clone(), method))
}

/// Converts a boolean to an integer.
fn real(number: &Value) -> Value {
    number.as_int().map_or_else(|| number.clone(), Value::Int)
}

fn size(value: &Value) -> Result<usize> {
    value.require_i64()?.try_into().map_err(|_| Error::failed("the argument must not be negative"))
}

fn bitwise(number: &Value, args: Args, combine: fn(BigInt, BigInt) -> BigInt) -> Result<Value> {
    let other = only(args)?;
    let bits =
        combine(to_int(number)?, other.as_int().ok_or_else(|| other.wrong_type("an integer"))?);
    Ok(match (number, other) {
        (Value::Bool(_), Value::Bool(_)) => (!bits.is_zero()).into(),
        _ => bits.into(),
    })
}

fn hex(number: f64) -> String {
    let sign = if number.is_sign_negative() { "-" } else { "" };
    let (exponent, fraction) =
        ((number.to_bits() >> 52) as i32 & 0x7ff, number.to_bits() % (1 << 52));
    match (exponent, fraction) {
        (0x7ff, _) => mesoform_value::float_text(number),
        (0, 0) => format!("{sign}0x0.0p+0"),
        _ => format!("{sign}0x{}.{fraction:013x}p{:+}", exponent.min(1), exponent.max(1) - 1023),
    }
}

/// Converts between little-endian and the order that the argument names.
fn reorder(bytes: &mut [u8], order: Option<Value>) -> Result<()> {
    match order.as_ref().map_or(Ok("big"), Value::require_str)? {
        "big" => bytes.reverse(),
        "little" => {}
        _ => return Err(Error::failed("byteorder must be 'little' or 'big'")),
    }
    Ok(())
}

fn to_bytes(number: &Value, mut args: Args) -> Result<Value> {
    let (number, is_signed) = (to_int(number)?, flag(args.take("signed"))?);
    let ([], [length, order]) = args.bind([], ["length", "byteorder"])?;
    let length = length.as_ref().map_or(Ok(1), size)?;
    check_bytes(length)?;
    let mut bytes = if is_signed { number.to_signed_bytes_le() } else { number.to_bytes_le().1 };
    if (bytes.len() > length && !number.is_zero()) || (number.is_negative() && !is_signed) {
        return Err(Error::failed(format!("the integer does not fit into {length} bytes")));
    }
    bytes.resize(length, if number.is_negative() { 0xff } else { 0 });
    reorder(&mut bytes, order)?;
    Ok(Value::Bytes(bytes.into()))
}

fn from_bytes(model: &Value, mut args: Args) -> Result<Value> {
    let is_signed = flag(args.take("signed"))?;
    let ([source], [order]) = args.bind(["bytes"], ["byteorder"])?;
    if source.as_str().is_some() {
        return Err(source.wrong_type("bytes"));
    }
    let mut bytes = source.items()?.iter().map(bytes::byte).collect::<Result<Vec<_>>>()?;
    reorder(&mut bytes, order)?;
    bytes.extend((!is_signed).then_some(0));
    let number = BigInt::from_signed_bytes_le(&bytes);
    Ok(if matches!(model, Value::Bool(_)) { (!number.is_zero()).into() } else { number.into() })
}
