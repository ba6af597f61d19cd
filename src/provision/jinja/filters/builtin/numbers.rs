//! Filters that convert and round numbers.

use crate::environment::Env;
use crate::filters::{Filter, Table};
use crate::python::{self, Operator, flag, operate, to_float, to_int};
use mesoform_value::{Args, Error, Result, Value};
use num_traits::Signed;

pub const FILTERS: Table<Filter> = &[
    ("abs", abs),
    ("filesizeformat", file_size),
    ("float", float),
    ("int", int),
    ("round", round),
];

fn abs(_: &Env, value: Value, args: Args) -> Result<Value> {
    args.none()?;
    match value {
        Value::Float(number) => Ok(number.abs().into()),
        Value::Duration(duration) if duration.is_negative() => python::negate(&value),
        Value::Duration(_) => Ok(value),
        _ => Ok(value.as_int().ok_or_else(|| value.wrong_type("a number"))?.abs().into()),
    }
}

fn int(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [default, base]) = args.bind([], ["default", "base"])?;
    let exact = match value {
        Value::Str(_) | Value::Markup(_) => {
            let base = base.map_or(Some(10), |base| base.require_i64().ok());
            base.and_then(|base| python::parse_int(&value, base))
        }
        // The default does not replace these errors.
        Value::Empty | Value::Float(f64::INFINITY | f64::NEG_INFINITY) => Some(to_int(&value)?),
        _ => to_int(&value).ok(),
    };
    let number = exact.or_else(|| to_int(&to_float(&value).ok()?.into()).ok());
    Ok(number.map(Value::Int).or(default).unwrap_or(0.into()))
}

fn float(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [default]) = args.bind([], ["default"])?;
    match to_float(&value) {
        Err(_) if !matches!(value, Value::Empty | Value::Int(_)) => {
            Ok(default.unwrap_or(0.0.into()))
        }
        number => number.map(Value::Float),
    }
}

fn round(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [digits, method]) = args.bind([], ["precision", "method"])?;
    let digits = digits.unwrap_or(0.into());
    if !value.is_number() {
        return Err(value.wrong_type("a number"));
    }
    let to_whole = match method.as_ref().map_or(Some("common"), Value::as_str) {
        Some("common") => return python::round(&value, &digits),
        Some("ceil") => f64::ceil,
        Some("floor") => f64::floor,
        _ => return Err(Error::failed("the method must be 'common', 'ceil' or 'floor'")),
    };
    let scale = operate(Operator::Power, &10.into(), &digits)?;
    let whole = match operate(Operator::Multiply, &value, &scale)? {
        Value::Float(scaled) => to_int(&to_whole(scaled).into())?.into(),
        whole => whole,
    };
    operate(Operator::Divide, &whole, &scale)
}

fn file_size(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [is_binary]) = args.bind([], ["binary"])?;
    let (base, prefixes, unit) = match flag(is_binary)? {
        true => (1024u128, b"KMGTPEZY", "iB"),
        false => (1000, b"kMGTPEZY", "B"),
    };
    let size = to_float(&value)?;
    if size < base as f64 {
        let unit = if size == 1.0 { "Byte" } else { "Bytes" };
        return Ok(format!("{} {unit}", to_int(&size.into())?).into());
    }
    let power = (size as u128).checked_ilog(base).unwrap_or(8).clamp(1, 8);
    let number = format!("{:.1}", base as f64 * size / base.pow(power + 1) as f64).to_lowercase();
    Ok(format!("{number} {}{unit}", char::from(prefixes[power as usize - 1])).into())
}
