//! Filters with random results. With a seed, they are those of Python.

use super::arguments::{given, if_true};
use super::python_random::PythonRandom;
use crate::environment::Env;
use crate::filters::{Filter, Table};
use crate::python;
use mesoform_value::{Args, BigInt, Error, ErrorKind, Result, Value};
use num_integer::Integer;
use num_traits::{Signed, ToPrimitive};

pub const FILTERS: Table<Filter> =
    &[("community.general.random_mac", random_mac), ("random", random), ("shuffle", shuffle)];

/// A function that returns a number below its argument.
fn generator(env: &Env, seed: Option<Value>) -> Result<impl FnMut(u64) -> u64> {
    let mut seeded = seed.as_ref().map(PythonRandom::new).transpose()?;
    Ok(move |limit| {
        seeded.as_mut().map_or_else(|| env.random_below(limit), |seeded| seeded.below(limit))
    })
}

fn random(env: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [start, step, seed]) = args.bind([], ["start", "step", "seed"])?;
    let (start, step, mut below) = (if_true(start)?, if_true(step)?, generator(env, given(seed))?);
    let mut index = |count: BigInt| match count.to_u64() {
        _ if !count.is_positive() => Err(Error::failed("there is nothing to choose from")),
        Some(count) => Ok(below(count)),
        None => Err(Error::unsupported("the range has more than 2^64 numbers")),
    };
    if let Some(end) = value.as_int() {
        let integer = |value: Value| {
            value.as_int().ok_or_else(|| Error::unsupported("start and step must be integers"))
        };
        let (start, step) =
            (integer(start.unwrap_or(0.into()))?, integer(step.unwrap_or(1.into()))?);
        let at = index((end - &start).div_ceil(&step))?;
        return Ok(Value::Int(start + step * at));
    }
    if start.is_some() || step.is_some() {
        return Err(Error::failed("start and step can only be used with integer values"));
    }
    let at = index(value.length()?.into())?;
    python::own_item(&value, &at.into())?.ok_or_else(|| value.wrong_type("a list"))
}

/// Ansible ignores the errors of inputs and seeds of a wrong type.
fn shuffle(env: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [seed]) = args.bind([], ["seed"])?;
    if value.length().is_err() {
        return Ok(value);
    }
    let mut items = value.raw_items()?;
    if items.iter().any(|item| item.check().is_err()) {
        return Ok(value);
    }
    let mut below = match generator(env, if_true(seed)?) {
        Err(error) if error.kind == ErrorKind::Failed => return Ok(items.into()),
        below => below?,
    };
    for last in (1..items.len()).rev() {
        items.swap(last, below(last as u64 + 1) as usize);
    }
    Ok(items.into())
}

fn random_mac(env: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [seed]) = args.bind([], ["seed"])?;
    let start = value.require_str()?.to_lowercase();
    let mut bytes: Vec<&str> = start.split(':').collect();
    if bytes.len() > 5
        || bytes.iter().any(|byte| byte.bytes().take_while(u8::is_ascii_hexdigit).count() < 2)
    {
        return Err(Error::failed("the prefix must be one to five bytes, such as 52:54:00"));
    }
    // The smallest number with ten hexadecimal digits, which are enough for five bytes.
    let lowest = 1u64 << 36;
    let digits = format!("{:x}", lowest + generator(env, given(seed))?((1 << 40) - lowest));
    bytes.extend((0..6 - bytes.len()).filter_map(|at| digits.get(2 * at..2 * at + 2)));
    Ok(bytes.join(":").into())
}
