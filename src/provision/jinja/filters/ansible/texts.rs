//! Filters that encode, quote and convert strings.

use super::arguments::{bytes_of, flag, str_or, supported_str, text_of};
use crate::environment::Env;
use crate::filters::{Filter, Table};
use crate::python::encoding::{decoded, encoded};
use crate::python::{self, time};
use base64::Engine as _;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD, STANDARD, URL_SAFE};
use mesoform_value::{Args, Error, Result, Value, check_bytes, text};

pub const FILTERS: Table<Filter> = &[
    ("b64decode", b64decode),
    ("b64encode", b64encode),
    ("comment", comment),
    ("quote", quote),
    ("split", |env, value, args| {
        match python::attribute(env, &value.require_str()?.into(), "split")? {
            Value::Object(method) => method.call(args),
            other => Err(other.wrong_type("a method")),
        }
    }),
    ("strftime", time::format_seconds),
    ("to_datetime", |_, value, args| {
        let ([], [format]) = args.bind([], ["format"])?;
        time::strptime(value.require_str()?, str_or(&format, "%Y-%m-%d %H:%M:%S")?)
    }),
];

/// `None` for UTF-8, in which strings can hold any bytes.
fn other_encoding(encoding: &Option<Value>) -> Result<Option<&str>> {
    let name = str_or(encoding, "utf-8")?;
    Ok((!name.replace(['-', '_'], "").eq_ignore_ascii_case("utf8")).then_some(name))
}

fn b64encode(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [encoding, is_urlsafe]) = args.bind([], ["encoding", "urlsafe"])?;
    let bytes = match other_encoding(&encoding.filter(|_| !matches!(value, Value::Bytes(_))))? {
        Some(encoding) => encoded(&value.to_text()?, encoding).map_err(Error::unsupported)?,
        None => bytes_of(&value)?,
    };
    check_bytes(bytes.len() / 3 * 4)?;
    Ok(if flag(is_urlsafe)? { URL_SAFE } else { STANDARD }.encode(bytes).into())
}

/// As in Python, characters outside of the alphabet are ignored.
fn b64decode(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [encoding, is_urlsafe]) = args.bind([], ["encoding", "urlsafe"])?;
    let mut padded = text_of(&value)?;
    if flag(is_urlsafe)? {
        padded = padded.replace('-', "+").replace('_', "/");
    }
    padded.retain(|c| c.is_ascii_alphanumeric() || "+/=".contains(c));
    let digits = padded.trim_end_matches('=');
    if digits.contains('=') {
        return Err(Error::unsupported("the text continues after its padding"));
    }
    let engine = GeneralPurpose::new(
        &base64::alphabet::STANDARD,
        NO_PAD.with_decode_allow_trailing_bits(true),
    );
    let bytes =
        engine.decode(digits).ok().filter(|_| padded.len() >= digits.len().next_multiple_of(4));
    let bytes = bytes.ok_or_else(|| Error::failed("the text is not base64: Incorrect padding"))?;
    match other_encoding(&encoding)? {
        Some(encoding) => decoded(bytes, encoding).map(Value::from).map_err(Error::unsupported),
        None => Ok(text::from_bytes(&bytes).into()),
    }
}

fn quote(_: &Env, value: Value, args: Args) -> Result<Value> {
    args.none()?;
    let text = if value.is_none() { String::new() } else { text_of(&value)? };
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "@%+=:,./-_".contains(c);
    if !text.is_empty() && text.chars().all(is_plain) {
        return Ok(text.into());
    }
    Ok(format!("'{}'", replaced(&text, "'", "'\"'\"'")?).into())
}

fn replaced(text: &str, old: &str, new: &str) -> Result<String> {
    check_bytes(text.len() + text.matches(old).count().saturating_mul(new.len()))?;
    Ok(text.replace(old, new))
}

fn comment(_: &Env, value: Value, mut args: Args) -> Result<Value> {
    let mut options = args.clone();
    args.named.retain(|(name, _)| name == "style" || name == "text");
    let (beginning, decoration, end) = match str_or(&args.bind([], ["style"])?.1[0], "plain")? {
        "plain" => ("", "# ", ""),
        "erlang" => ("", "% ", ""),
        "c" => ("", "// ", ""),
        "cblock" => ("/*", " * ", " */"),
        "xml" => ("<!--", " - ", "-->"),
        _ => return Err(Error::failed("the style must be plain, erlang, c, cblock or xml")),
    };
    let prefix_count = python::to_int(&options.take("prefix_count").unwrap_or(1.into()))?.into();
    let postfix_count = options.take("postfix_count").unwrap_or(1.into());
    let mut option = |name: &str, default: &str| {
        options.take(name).as_ref().map_or(Ok(default), supported_str).map(str::to_owned)
    };
    let (newline, decoration) = (option("newline", "\n")?, option("decoration", decoration)?);
    let frame = decoration.trim_end_matches(text::is_space);
    let line = |text: String| if text.is_empty() { text } else { text + &newline };
    let repeated = |text: String, count: &Value| {
        python::operate(python::Operator::Multiply, &text.into(), count)?.to_text()
    };
    let (prefix, end) = (option("prefix", frame)?, option("end", end)?);
    let lines = replaced(value.require_str()?, &newline, &format!("{newline}{decoration}"))?;
    let parts = [
        line(option("beginning", beginning)?),
        repeated(if prefix == newline { prefix } else { line(prefix) }, &prefix_count)?,
        // Empty lines get no blanks at their ends.
        format!("{decoration}{lines}")
            .replace(&format!("{decoration}{newline}"), &format!("{frame}{newline}")),
        repeated(format!("{newline}{}", option("postfix", frame)?), &postfix_count)?,
        if end.is_empty() { end } else { format!("{newline}{end}") },
    ];
    Ok(parts.concat().into())
}
