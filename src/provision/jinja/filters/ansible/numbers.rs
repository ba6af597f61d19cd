//! Powers, logarithms, and sizes with units.

use super::arguments::{flag, given, supported_str};
use crate::environment::Env;
use crate::filters::{Filter, Table};
use crate::python::{self, Operator};
use mesoform_value::{Args, BigInt, Error, Result, Value, text};

pub const FILTERS: Table<Filter> = &[
    ("human_readable", human_readable),
    ("human_to_bytes", human_to_bytes),
    ("log", log),
    ("pow", |_, value, args| {
        power(value.require_f64()?, args.bind(["y"], [])?.0[0].require_f64()?)
    }),
    ("root", root),
];

/// The letters and prefixes of the powers of 1024, in Ansible's spelling.
const UNITS: [(&str, &str); 9] = [
    ("B", ""),
    ("K", "kilo"),
    ("M", "mega"),
    ("G", "giga"),
    ("T", "tera"),
    ("P", "peta"),
    ("E", "exa"),
    ("Z", "zeta"),
    ("Y", "yotta"),
];

fn power(base: f64, exponent: f64) -> Result<Value> {
    python::operate(Operator::Power, &base.into(), &exponent.into())
}

fn log(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [base]) = args.bind([], ["base"])?;
    let positive = |value: Value| match value.require_f64() {
        Ok(..=0.0) => Err(Error::failed("only positive numbers have a logarithm")),
        Err(error) if value.is_number() => Err(Error::unsupported(error.message)),
        number => number,
    };
    match (positive(value)?, base.map_or(Ok(std::f64::consts::E), positive)?) {
        (number, 10.0) => Ok(number.log10().into()),
        (number, base) => python::operate(Operator::Divide, &number.ln().into(), &base.ln().into()),
    }
}

fn root(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [base]) = args.bind([], ["base"])?;
    match (value.require_f64()?, base.as_ref().map_or(Ok(2.0), python::to_float)?) {
        (..0.0, 2.0) | (_, 0.0) => Err(Error::failed("the root is no real number")),
        (number, 2.0) => Ok(number.sqrt().into()),
        (number, base) => power(number, 1.0 / base),
    }
}

fn human_readable(env: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [is_bits, unit]) = args.bind([], ["isbits", "unit"])?;
    let size = if env.is_legacy() { python::to_float(&value)? } else { value.require_f64()? };
    let exponent = match given(unit) {
        Some(unit) => exponent_of(unit.require_str()?),
        None => (0..UNITS.len()).rfind(|exponent| match value.as_int() {
            Some(exact) => exact >= BigInt::from(1) << (10 * exponent),
            None => size >= factor(*exponent),
        }),
    };
    let (exponent, name) = (exponent.unwrap_or(0), if flag(is_bits)? { "bits" } else { "Bytes" });
    let (letter, name) = if exponent == 0 { ("", name) } else { (UNITS[exponent].0, &name[..1]) };
    let number = format!("{:.2}", size / factor(exponent)).to_lowercase();
    Ok(format!("{number} {letter}{name}").into())
}

fn exponent_of(letter: &str) -> Option<usize> {
    UNITS.iter().position(|(known, _)| known.eq_ignore_ascii_case(letter))
}

fn factor(exponent: usize) -> f64 {
    1024f64.powi(exponent as i32)
}

/// Old versions of Ansible accept more spellings, so those are unsupported.
fn human_to_bytes(env: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [default_unit, is_bits]) = args.bind([], ["default_unit", "isbits"])?;
    let (text, default_unit) = (value.to_text()?, given(default_unit));
    let (name, symbol) = if flag(is_bits)? { ("bit", "b") } else { ("byte", "B") };
    let invalid = || Error::unsupported(format!("'{text}' is not a size such as '1.5 G{symbol}'"));
    let size = text.trim_matches(text::is_space);
    let unit = size.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.');
    let number: f64 = size[..size.len() - unit.len()].parse().map_err(|_| invalid())?;
    let unit = match unit.trim_start_matches(text::is_space) {
        "" => default_unit.as_ref().map_or(Ok("B"), supported_str)?,
        unit => unit,
    };
    let (letter, rest) = unit.split_at_checked(1).ok_or_else(invalid)?;
    let exponent = exponent_of(letter).ok_or_else(invalid)?;
    let is_word =
        unit.trim_end_matches('s').eq_ignore_ascii_case(&[UNITS[exponent].1, name].concat());
    if !(rest.is_empty() || rest == symbol || is_word || env.is_legacy()) {
        return Err(invalid());
    }
    python::to_int(&(number * factor(exponent)).round_ties_even().into()).map(Value::Int)
}
