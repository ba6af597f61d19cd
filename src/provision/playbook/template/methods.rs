//! Methods of Python's strings, lists and mappings that `minijinja_contrib` lacks or implements
//! differently.

use super::environment::failed;
use minijinja::value::{Kwargs, ValueKind, from_args};
use minijinja::{Error, State, Value};
use minijinja_contrib::pycompat::unknown_method_callback;

/// Maximum width to which a string is padded, in characters.
const MAX_WIDTH: usize = 100_000;

/// Methods that search for a substring.
const SEARCHES: &[&str] = &["count", "endswith", "find", "index", "rfind", "rindex", "startswith"];

/// Calls a method. Also supports Python 2's methods, which old playbooks use.
pub fn call(
    state: &mut State<'_, '_>,
    value: &Value,
    name: &str,
    args: &[Value],
) -> Result<Value, Error> {
    let first = || args.first().cloned().unwrap_or_default();
    let name = match (value.kind(), name) {
        // As in Ansible, `a.split(',') | default([])` works without `a`.
        (ValueKind::Undefined, _) => return Ok(value.clone()),
        (ValueKind::Map, "get") if args.len() == 2 => {
            let item = value.get_item(&first())?;
            return Ok(if item.is_undefined() { args[1].clone() } else { item });
        }
        (ValueKind::Map, "iteritems") => "items",
        (ValueKind::Map, "iterkeys") => "keys",
        (ValueKind::Map, "itervalues") => "values",
        // A copy is not needed, since these values are immutable. The mutable values of
        // `mutable.rs` implement `copy` themselves.
        (ValueKind::Map | ValueKind::Seq, "copy") => return Ok(value.clone()),
        (ValueKind::Map, "has_key") => {
            return Ok(Value::from(!value.get_item(&first())?.is_undefined()));
        }
        (ValueKind::Seq, "index") => {
            let at = value.try_iter()?.position(|item| item == first());
            return at
                .map(Value::from)
                .ok_or_else(|| failed(format!("{} is not in list", first())));
        }
        (_, other) => other,
    };
    if let Some(text) = value.as_str() {
        if SEARCHES.contains(&name) {
            return search(state, text, name, args);
        }
        if let Some(found) = call_on_text(text, name, args)? {
            return Ok(found);
        }
    }
    unknown_method_callback(state, value, name, args)
}

/// Calls one of [`SEARCHES`]: `find(wanted, start, end)` looks only at the characters from `start` to `end`. Negative
/// positions count from the end of the text.
fn search(
    state: &mut State<'_, '_>,
    text: &str,
    name: &str,
    args: &[Value],
) -> Result<Value, Error> {
    let (wanted, start, end): (Value, Option<i64>, Option<i64>) = from_args(args)?;
    let length = text.chars().count() as i64;
    let position = |at: i64| if at < 0 { (at + length).max(0) } else { at.min(length) };
    let (start, end) = (position(start.unwrap_or(0)), position(end.unwrap_or(length)));
    let section: String = text.chars().take(end as usize).skip(start as usize).collect();
    let method = match name {
        "index" => "find",
        "rindex" => "rfind",
        other => other,
    };
    let found = unknown_method_callback(state, &Value::from(section), method, &[wanted])?;
    match found.as_i64().filter(|_| matches!(method, "find" | "rfind")) {
        Some(at) if at >= 0 => Ok(Value::from(at + start)),
        // Unlike `find`, `index` fails if the substring is not found.
        Some(_) if name != method => Err(failed("substring not found".to_owned())),
        _ => Ok(found),
    }
}

/// Calls a method of strings. `None` if the method is not implemented here.
fn call_on_text(text: &str, name: &str, args: &[Value]) -> Result<Option<Value>, Error> {
    let first = || args.first().and_then(Value::as_str).unwrap_or_default();
    let separator = || Some(first()).filter(|text| !text.is_empty()).ok_or_else(no_separator);
    Ok(Some(match name {
        "casefold" => text.to_lowercase().into(),
        "center" | "ljust" | "rjust" | "zfill" => padded(text, name, args)?.into(),
        "decode" | "encode" => text.into(),
        "partition" => match text.split_once(separator()?) {
            Some((before, after)) => [before, first(), after].into_iter().collect(),
            None => [text, "", ""].into_iter().collect(),
        },
        "removeprefix" => text.strip_prefix(first()).unwrap_or(text).into(),
        "removesuffix" => text.strip_suffix(first()).unwrap_or(text).into(),
        "rpartition" => match text.rsplit_once(separator()?) {
            Some((before, after)) => [before, first(), after].into_iter().collect(),
            None => ["", "", text].into_iter().collect(),
        },
        "rsplit" | "split" => split(text, name == "rsplit", args)?,
        "swapcase" => {
            let swapped = |c: char| match c.is_lowercase() {
                true => c.to_uppercase().to_string(),
                false => c.to_lowercase().to_string(),
            };
            text.chars().map(swapped).collect::<String>().into()
        }
        "title" => {
            // Unlike the filter `title`, the method capitalizes each letter that does not follow
            // another letter.
            let mut before = ' ';
            let titled = |c: char| match std::mem::replace(&mut before, c).is_alphabetic() {
                true => c.to_lowercase().to_string(),
                false => c.to_uppercase().to_string(),
            };
            text.chars().map(titled).collect::<String>().into()
        }
        _ => return Ok(None),
    }))
}

fn no_separator() -> Error {
    failed("empty separator".to_owned())
}

/// `split(sep, maxsplit)` and `rsplit(sep, maxsplit)`. Without a separator, a string is split into its words.
fn split(text: &str, is_from_right: bool, args: &[Value]) -> Result<Value, Error> {
    let (separator, max_splits, named): (Option<String>, Option<i64>, Kwargs) = from_args(args)?;
    let separator = separator.or(named.get::<Option<String>>("sep")?);
    let max_splits = max_splits.or(named.get::<Option<i64>>("maxsplit")?);
    named.assert_all_used()?;
    // Without a maximum, or with a negative one, there is no limit.
    let max_splits =
        max_splits.and_then(|max_splits| usize::try_from(max_splits).ok()).unwrap_or(usize::MAX);
    let count = max_splits.saturating_add(1);
    let mut parts: Vec<&str> = match separator.as_deref() {
        None => words(text, max_splits, is_from_right),
        Some("") => return Err(no_separator()),
        Some(separator) if is_from_right => text.rsplitn(count, separator).collect(),
        Some(separator) => text.splitn(count, separator).collect(),
    };
    if is_from_right {
        parts.reverse();
    }
    Ok(parts.into_iter().collect())
}

/// Splits at whitespace, from the left or the right. After `max_splits` words, the rest of the text is one part.
fn words(text: &str, max_splits: usize, is_from_right: bool) -> Vec<&str> {
    let mut parts = Vec::new();
    let mut rest = if is_from_right { text.trim_end() } else { text.trim_start() };
    while !rest.is_empty() {
        let word = match is_from_right {
            _ if parts.len() == max_splits => Some(rest),
            true => rest.rsplit(char::is_whitespace).next(),
            false => rest.split(char::is_whitespace).next(),
        };
        let word = word.unwrap_or(rest);
        parts.push(word);
        rest = match is_from_right {
            true => rest[..rest.len() - word.len()].trim_end(),
            false => rest[word.len()..].trim_start(),
        };
    }
    parts
}

/// Pads a string to a width, with spaces or another fill character.
fn padded(text: &str, name: &str, args: &[Value]) -> Result<String, Error> {
    let (width, fill): (i64, Option<String>) = from_args(args)?;
    let width = usize::try_from(width).unwrap_or(0);
    let missing = width.min(MAX_WIDTH).saturating_sub(text.chars().count());
    let default_fill = if name == "zfill" { "0" } else { " " };
    let fill = fill.unwrap_or_else(|| default_fill.to_owned());
    let pad = |count: usize| fill.repeat(count);
    Ok(match name {
        "ljust" => format!("{text}{}", pad(missing)),
        "center" => centered(text, width, &fill),
        "zfill" => {
            let (sign, digits) = text.split_at(usize::from(text.starts_with(['-', '+'])));
            format!("{sign}{}{digits}", pad(missing))
        }
        _ => format!("{}{text}", pad(missing)),
    })
}

/// Centers a string in `width` characters, padded with `fill`.
pub fn centered(text: &str, width: usize, fill: &str) -> String {
    let missing = width.min(MAX_WIDTH).saturating_sub(text.chars().count());
    // As in Python, if the padding is odd, the left side gets the extra character only if the width is odd, too.
    let left = missing / 2 + (missing & width & 1);
    format!("{}{text}{}", fill.repeat(left), fill.repeat(missing - left))
}
