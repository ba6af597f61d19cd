//! Filters for IP addresses and networks, as in the collection `ansible.utils` with netaddr 1.3.

mod address;
mod queries;

use super::arguments::{given, if_true, read_items};
use crate::environment::Env;
use crate::filters::{Filter, Table};
use address::{Address, integer};
use mesoform_value::{Args, BigInt, Error, Result, Value, deeper};
use num_traits::{Signed, ToPrimitive};

pub const FILTERS: Table<Filter> = &[
    ("ansible.utils.ipaddr", |env, value, args| {
        let [query, version, _] = bind(args, ["query", "version", "alias"])?;
        match given(version).map(number).transpose()?.map(|version| version.to_i64()) {
            version @ (None | Some(Some(4 | 6))) => ipaddr(env, &value, [query], version.flatten()),
            _ => Err(Error::unsupported("the version must be 4 or 6")),
        }
    }),
    ("ansible.utils.ipmath", ipmath),
    ("ansible.utils.ipsubnet", ipsubnet),
    ("ansible.utils.ipv4", |env, value, args| ipaddr(env, &value, bind(args, ["query"])?, Some(4))),
    ("ansible.utils.ipv6", |env, value, args| ipaddr(env, &value, bind(args, ["query"])?, Some(6))),
    ("ansible.utils.ipwrap", ipwrap),
    ("ansible.utils.nthhost", nthhost),
];

/// The originals ignore surplus arguments, and convert the others as modules do.
fn bind<const N: usize>(mut args: Args, names: [&str; N]) -> Result<[Option<Value>; N]> {
    args.values.truncate(N);
    Ok(args.bind([], names).map_err(|error| Error::unsupported(error.message))?.1)
}

fn text(argument: Option<Value>) -> Result<String> {
    match argument {
        None => Ok(String::new()),
        Some(value @ (Value::None | Value::Bytes(_) | Value::Empty)) => {
            Err(Error::unsupported(value.wrong_type("a string").message))
        }
        Some(value) => value.to_text(),
    }
}

fn number(argument: Value) -> Result<BigInt> {
    let number = argument.as_int().or_else(|| integer(argument.as_str()?));
    number.ok_or_else(|| Error::unsupported(argument.wrong_type("an integer").message))
}

fn ipaddr(
    env: &Env,
    value: &Value,
    [query]: [Option<Value>; 1],
    version: Option<i64>,
) -> Result<Value> {
    if !(matches!(
        value,
        Value::Str(_) | Value::Markup(_) | Value::List(_) | Value::Int(_) | Value::Bool(_)
    ) || env.is_legacy())
    {
        return Err(Error::unsupported(value.wrong_type("an address or a list").message));
    }
    apply(env, value, &text(query)?, version, 0)
}

/// The answer for one value, or the true answers for the items of a list.
fn apply(
    env: &Env,
    value: &Value,
    query: &str,
    version: Option<i64>,
    depth: usize,
) -> Result<Value> {
    let text = match value {
        Value::List(_) | Value::Tuple(_) => {
            let answer =
                |item: &Value| if_true(Some(apply(env, item, query, version, deeper(depth)?)?));
            return value.items()?.iter().map(answer).filter_map(Result::transpose).collect();
        }
        Value::Str(_) | Value::Markup(_) | Value::Int(_) if value.is_true()? => value.to_text()?,
        _ => return read_items(value).map(|()| false.into()),
    };
    let found = Address::read(&text).map(|address| (address, value.clone())).or_else(|| {
        let mut address = Address::read_number(&text)?;
        if version == Some(6) && address.length.is_none() {
            address.width = 128;
        }
        Some((address, address.cidr()))
    });
    match found.filter(|(address, _)| version.is_none_or(|version| version == address.version())) {
        Some((address, input)) if env.is_legacy() => queries::legacy_answer(address, &input, query),
        Some((address, input)) => queries::answer(address, &input, query),
        None => Ok(false.into()),
    }
}

fn ipwrap(env: &Env, value: Value, args: Args) -> Result<Value> {
    let [] = bind(args, [])?;
    let query = |value: &Value, query| if_true(Some(apply(env, value, query, None, 0)?));
    let wrapped = |value: Value| Ok(query(&value, "wrap")?.unwrap_or(value));
    match value {
        Value::List(_) => value.items()?.into_iter().map(wrapped).collect(),
        Value::Str(_) | Value::Markup(_) | Value::Bool(_) => {
            wrapped(query(&value, "")?.unwrap_or(value))
        }
        _ if env.is_legacy() => Ok(value),
        _ => Err(Error::unsupported(value.wrong_type("an address or a list").message)),
    }
}

fn ipmath(_: &Env, value: Value, args: Args) -> Result<Value> {
    let [amount] = bind(args, ["amount"])?;
    let address = Address::read(&text(Some(value))?)
        .ok_or_else(|| Error::failed("the input is no IP address"))?;
    let sum = Some(number(amount.into())? + address.ip).filter(|sum| !sum.is_negative());
    let sum = sum.and_then(|sum| address.with_length(0).nth(sum));
    Ok(sum.ok_or_else(|| Error::failed("there is no such address"))?.text().into())
}

fn network(text: &str) -> Option<Address> {
    Address::read(text).or_else(|| Address::read_number(text)).map(Address::network)
}

fn nthhost(_: &Env, value: Value, args: Args) -> Result<Value> {
    let [index] = bind(args, ["query"])?;
    match (network(&text(Some(value))?), integer(&text(given(index))?)) {
        (Some(network), Some(index)) if index < network.size() => Ok(network
            .nth(index)
            .ok_or_else(|| Error::failed("there is no such address"))?
            .text()
            .into()),
        _ => Ok(false.into()),
    }
}

/// `ipsubnet(26)` is the number of such subnets, and `ipsubnet(26, 0)` the first of them. With a network as the query, it is
/// the position in that network.
fn ipsubnet(env: &Env, value: Value, args: Args) -> Result<Value> {
    let [query, index] = bind(args, ["query", "index"])?;
    let (query, index) = (text(query)?, given(index).map(number).transpose()?);
    let Some(own) = network(&text(Some(value))?) else { return Ok(false.into()) };
    let invalid = || Error::unsupported(format!("the subnet {query} does not fit the network"));
    if query.is_empty() {
        return Ok(own.cidr());
    }
    if !query.bytes().all(|byte| byte.is_ascii_digit()) {
        let outer = network(&query).filter(|outer| own.is_within(*outer)).ok_or_else(invalid)?;
        return Ok((BigInt::from(own.ip - outer.ip) / own.size() + 1u8).to_string().into());
    }
    let Some(length) = query.parse::<u32>().ok().filter(|length| *length <= own.width) else {
        return Ok(false.into());
    };
    let subnet = own.with_length(length);
    match index {
        _ if own.hostmask() == 0 => {
            supernet(subnet, &index.unwrap_or_default()).ok_or_else(invalid)
        }
        _ if length < own.prefix() => {
            match env.is_legacy() || index.is_some_and(|index| index != BigInt::ZERO) {
                true => Ok(false.into()),
                false => Err(invalid()),
            }
        }
        None => Ok((own.size() / subnet.size()).to_string().into()),
        Some(index) => Ok(own
            .nth(index * subnet.size())
            .map_or(false.into(), |first| subnet.at(first.ip).cidr())),
    }
}

/// One of the networks around an address, which are ordered from `largest` to the smallest.
fn supernet(largest: Address, index: &BigInt) -> Option<Value> {
    let (index, width, first) =
        (index.to_i64()?, i64::from(largest.width), i64::from(largest.prefix()));
    if !(first - width..=width / 2).contains(&index) {
        return Some(false.into());
    }
    let length = index + if index < 0 { width } else { first };
    (length < width).then(|| largest.with_length(length as u32).network().cidr())
}
