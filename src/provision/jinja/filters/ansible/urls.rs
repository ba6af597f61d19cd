//! URLs, as Python's `urllib.parse` reads them.

use super::arguments::{if_true, supported_str};
use crate::environment::Env;
use crate::filters::{Filter, Table, Test};
use crate::python;
use mesoform_value::{Args, Dict, Error, ErrorKind, Result, Value};
use percent_encoding::percent_decode_str;
use std::net::Ipv6Addr;

pub const FILTERS: Table<Filter> = &[
    ("urldecode", |_, value, args| {
        args.none().map_err(|error| Error::unsupported(error.message))?;
        let text = value.require_str()?.replace('+', " ");
        // `from_bytes` escapes the code points that are reserved.
        Ok(match percent_decode_str(&text).decode_utf8_lossy() {
            decoded if text.is_ascii() => {
                mesoform_value::text::from_bytes(decoded.as_bytes()).into()
            }
            decoded => decoded.into(),
        })
    }),
    ("urlsplit", urlsplit),
];

pub const TESTS: Table<Test> = &[
    ("uri", |_, value, args| Ok(uri(&value, args)?.is_some())),
    ("url", |_, value, args| {
        Ok(uri(&value, args)?.is_some_and(|url| !url.netloc.is_empty() || url.scheme == "file"))
    }),
    ("urn", |_, value, args| {
        args.none()?;
        Ok(uri(&value, Args::default())?.is_some_and(|url| url.scheme == "urn"))
    }),
];

#[derive(Default)]
struct Url {
    scheme: String,
    netloc: String,
    path: String,
    query: String,
    fragment: String,
}

impl Url {
    fn read(text: &str) -> Result<Self> {
        let text = text.trim_start_matches(|c| c <= ' ').replace(['\t', '\r', '\n'], "");
        let is_scheme = |text: &str| {
            text.starts_with(|c: char| c.is_ascii_alphabetic())
                && text.chars().all(|c| c.is_ascii_alphanumeric() || "+-.".contains(c))
        };
        let (scheme, rest) =
            text.split_once(':').filter(|(scheme, _)| is_scheme(scheme)).unwrap_or(("", &text));
        let (rest, fragment) = partition(rest, '#');
        let (rest, query) = partition(rest, '?');
        let (netloc, path) = match rest.strip_prefix("//") {
            Some(rest) => rest.split_at(rest.find('/').unwrap_or(rest.len())),
            None => ("", rest),
        };
        let [netloc, path, query, fragment] = [netloc, path, query, fragment].map(str::to_owned);
        let url = Self { scheme: scheme.to_lowercase(), netloc, path, query, fragment };
        url.host_and_port()?;
        Ok(url)
    }

    fn host_and_port(&self) -> Result<(&str, &str)> {
        let host = self.netloc.rsplit('@').next().unwrap_or_default();
        let invalid = "the brackets of the URL hold no IPv6 address";
        match (self.netloc.contains('['), self.netloc.contains(']')) {
            (false, false) => return Ok(partition(host, ':')),
            (true, true) => {}
            _ => return Err(Error::failed(invalid)),
        }
        let (address, rest) = partition(host.strip_prefix('[').unwrap_or_default(), ']');
        match (partition(address, '%').0.parse::<Ipv6Addr>(), partition(rest, ':')) {
            (Ok(_), ("", port)) => Ok((address, port)),
            _ => Err(Error::unsupported(invalid)),
        }
    }
}

fn partition(text: &str, separator: char) -> (&str, &str) {
    text.split_once(separator).unwrap_or((text, ""))
}

fn urlsplit(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [part, _]) = args.bind([], ["query", "alias"])?;
    let url = Url::read(supported_str(&value)?)?;
    let (host, port) = url.host_and_port()?;
    let port = match port.parse::<u16>() {
        Ok(number) if !port.starts_with('+') => Some(number),
        _ if port.is_empty() => None,
        _ => return Err(Error::failed("the port is no number from 0 to 65535")),
    };
    let (name, zone) = host.split_at(host.find('%').unwrap_or(host.len()));
    let login = url.netloc.rsplit_once('@').map(|(login, _)| login);
    let parts = Dict::from_entries([
        ("fragment", url.fragment.as_str().into()),
        ("hostname", (!host.is_empty()).then(|| name.to_lowercase() + zone).into()),
        ("netloc", url.netloc.as_str().into()),
        ("password", login.and_then(|login| Some(login.split_once(':')?.1)).into()),
        ("path", url.path.as_str().into()),
        ("port", port.into()),
        ("query", url.query.as_str().into()),
        ("scheme", url.scheme.as_str().into()),
        ("username", login.map(|login| partition(login, ':').0).into()),
    ])?;
    let Some(part) = if_true(part)? else { return Ok(parts.into()) };
    let name = part.require_str()?;
    parts.get(name)?.ok_or_else(|| Error::failed(format!("unknown URL component: {name}")))
}

/// `None` if Python raises an exception, or the argument `schemes` lacks the scheme.
fn uri(value: &Value, args: Args) -> Result<Option<Url>> {
    let ([], [schemes]) = args.bind([], ["schemes"])?;
    let schemes = if_true(schemes)?;
    if !matches!(value, Value::Str(_) | Value::Markup(_) | Value::Bytes(_)) {
        // Python reads each false value as empty bytes.
        return Ok((!value.is_true()? && schemes.is_none()).then(Url::default));
    }
    let found = Url::read(supported_str(value)?).and_then(|url| {
        let has_scheme = |schemes| python::contains(&schemes, &url.scheme.as_str().into());
        Ok(schemes.map_or(Ok(true), has_scheme)?.then_some(url))
    });
    found.or_else(|error| if error.kind == ErrorKind::Failed { Ok(None) } else { Err(error) })
}
