//! The methods of `str`. Those of `bytes` and `Markup` build on them.

use super::containers::position;
use super::encoding::Codec;
use super::methods::{Method, flag, given, only};
use super::{own_item, unicode};
use mesoform_value::text::{self, is_space};
use mesoform_value::{
    Args, Dict, Error, MAX_ITEMS, Result, Value, check_bytes, check_items, is_printable,
};

#[derive(Clone, Copy, PartialEq)]
enum Side {
    Left,
    Right,
    Both,
}

pub fn method(name: &str) -> Option<Method<str>> {
    use Side::{Both, Left, Right};
    let method: Method<str> = match name {
        "capitalize" => |text, args| plain(args, unicode::capitalize(text)?),
        "casefold" => |text, args| plain(args, unicode::fold_case(text)?),
        "center" => |text, args| pad(text, args, Both),
        "count" => count,
        "encode" => |text, args| Ok(Value::Bytes(Codec::from_args(args)?.encode(text)?.into())),
        "endswith" => |text, args| has_affix(text, args, |text, end| text.ends_with(end)),
        "expandtabs" => expand_tabs,
        "find" => |text, args| Ok(find(text, args, Left)?.unwrap_or((-1).into())),
        "index" => |text, args| find(text, args, Left)?.ok_or_else(not_found),
        "isalnum" => |text, args| all(text, args, |c| c != '_' && unicode::is_word(c)),
        "isalpha" => |text, args| all(text, args, unicode::is_letter),
        "isascii" => |text, args| plain(args, text.is_ascii()),
        "isdecimal" => |text, args| all(text, args, unicode::is_decimal),
        "isdigit" => |text, args| all(text, args, unicode::is_digit),
        "isidentifier" => |text, args| {
            let rest = text.strip_prefix(unicode::starts_identifier);
            plain(args, rest.is_some_and(|rest| rest.chars().all(unicode::continues_identifier)))
        },
        "islower" => |text, args| plain(args, unicode::has_only_case(text, char::is_lowercase)),
        "isnumeric" => |text, args| {
            if !text.chars().all(char::is_numeric) && text.chars().all(unicode::may_be_numeric) {
                return Err(Error::unsupported("isnumeric does not support Han characters"));
            }
            all(text, args, char::is_numeric)
        },
        "isprintable" => |text, args| plain(args, text.chars().all(is_printable)),
        "isspace" => |text, args| all(text, args, is_space),
        "istitle" => |text, args| plain(args, unicode::is_title(text)),
        "isupper" => |text, args| plain(args, unicode::has_only_case(text, char::is_uppercase)),
        "join" => |text, args| {
            Ok(joined(only(args)?.items()?.iter().map(Value::require_str), text)?.into())
        },
        "ljust" => |text, args| pad(text, args, Right),
        "lower" => |text, args| plain(args, text.to_lowercase()),
        "lstrip" => |text, args| strip(text, args, Left),
        "maketrans" => |_, args| translation_table(args),
        "partition" => |text, args| partition(text, args, Left),
        "removeprefix" => {
            |text, args| Ok(text.strip_prefix(only(args)?.require_str()?).unwrap_or(text).into())
        }
        "removesuffix" => {
            |text, args| Ok(text.strip_suffix(only(args)?.require_str()?).unwrap_or(text).into())
        }
        "replace" => replace,
        "rfind" => |text, args| Ok(find(text, args, Right)?.unwrap_or((-1).into())),
        "rindex" => |text, args| find(text, args, Right)?.ok_or_else(not_found),
        "rjust" => |text, args| pad(text, args, Left),
        "rpartition" => |text, args| partition(text, args, Right),
        "rsplit" => |text, args| split(text, args, Right),
        "rstrip" => |text, args| strip(text, args, Right),
        "split" => |text, args| split(text, args, Left),
        "splitlines" => |text, args| {
            let ([], [keeps_ends]) = args.bind([], ["keepends"])?;
            check_items(lines(text, false).count())?;
            Ok(lines(text, flag(keeps_ends)?).collect())
        },
        "startswith" => |text, args| has_affix(text, args, |text, start| text.starts_with(start)),
        "strip" => |text, args| strip(text, args, Both),
        "swapcase" => |text, args| plain(args, unicode::swap_case(text)?),
        "title" => |text, args| plain(args, unicode::title(text)?),
        "translate" => translate,
        "upper" => |text, args| plain(args, text.to_uppercase()),
        "zfill" => |text, args| {
            let zeros = "0".repeat(size(&only(args)?)?.saturating_sub(text.chars().count()));
            let (sign, digits) = text.split_at(text.starts_with(['-', '+']).into());
            Ok([sign, &zeros, digits].concat().into())
        },
        _ => return None,
    };
    Some(method)
}

/// The result of a method without parameters.
fn plain(args: Args, result: impl Into<Value>) -> Result<Value> {
    args.none().map(|()| result.into())
}

fn all(text: &str, args: Args, class: fn(char) -> bool) -> Result<Value> {
    plain(args, !text.is_empty() && text.chars().all(class))
}

/// A number of characters to create.
fn size(value: &Value) -> Result<usize> {
    let size = usize::try_from(value.require_i64()?).unwrap_or(0);
    check_bytes(size).map(|()| size)
}

/// The maximum number of splits or replacements. A negative one means no limit.
fn limit(argument: Option<Value>) -> Result<usize> {
    Ok(argument.map_or(Ok(-1), |limit| limit.require_i64())?.try_into().unwrap_or(usize::MAX))
}

/// Joins texts, within the limit of size.
pub fn joined<T: AsRef<str>>(
    parts: impl Iterator<Item = Result<T>>,
    separator: &str,
) -> Result<String> {
    let mut text = String::new();
    for (at, part) in parts.enumerate() {
        text.extend([if at == 0 { "" } else { separator }, part?.as_ref()]);
        check_bytes(text.len())?;
    }
    Ok(text)
}

/// Python's `splitlines`.
pub fn lines(mut text: &str, keeps_ends: bool) -> impl Iterator<Item = &str> {
    let is_break =
        |c: char| matches!(c, '\n'..='\r' | '\x1c'..='\x1e' | '\u{85}' | '\u{2028}' | '\u{2029}');
    std::iter::from_fn(move || {
        let (end, ending) = text.match_indices(is_break).next().unwrap_or((text.len(), ""));
        let next = end + ending.len() + usize::from(text[end..].starts_with("\r\n"));
        let line = &text[..if keeps_ends { next } else { end }];
        text = &text[next..];
        (next > 0).then_some(line)
    })
}

/// The arguments `(sub, start, end)` of a search.
struct Search<'t> {
    wanted: Value,
    start: usize,
    /// `None` if the start is behind the end: then not even an empty string is found.
    section: Option<&'t str>,
}

impl<'t> Search<'t> {
    fn new(text: &'t str, args: Args) -> Result<Self> {
        let ([wanted], [start, end]) = args.unnamed()?.bind(["sub"], ["start", "end"])?;
        let at = |bound| given(bound).map(|at| position(&at, text.chars().count())).transpose();
        let offset = |at| text.char_indices().map(|(offset, _)| offset).chain([text.len()]).nth(at);
        let (start, end) =
            (at(start)?.unwrap_or(0), at(end)?.and_then(offset).unwrap_or(text.len()));
        Ok(Self { wanted, start, section: offset(start).and_then(|start| text.get(start..end)) })
    }
}

fn count(text: &str, args: Args) -> Result<Value> {
    let Search { wanted, section, .. } = Search::new(text, args)?;
    let wanted = wanted.require_str()?;
    Ok(section.map_or(0, |section| section.matches(wanted).count()).into())
}

fn find(text: &str, args: Args, from: Side) -> Result<Option<Value>> {
    let Search { wanted, start, section } = Search::new(text, args)?;
    let wanted = wanted.require_str()?;
    let parts = section.and_then(|section| split_once(section, wanted, from));
    Ok(parts.map(|(before, _)| (start + before.chars().count()).into()))
}

fn split_once<'t>(text: &'t str, separator: &str, from: Side) -> Option<(&'t str, &'t str)> {
    if from == Side::Left { text.split_once(separator) } else { text.rsplit_once(separator) }
}

fn not_found() -> Error {
    Error::failed("substring not found")
}

fn has_affix(text: &str, args: Args, has: fn(&str, &str) -> bool) -> Result<Value> {
    let Search { wanted, section, .. } = Search::new(text, args)?;
    let affixes =
        if matches!(wanted, Value::Tuple(_)) { wanted.raw_items()? } else { vec![wanted] };
    for affix in &affixes {
        let affix = affix.require_str()?;
        if section.is_some_and(|section| has(section, affix)) {
            return Ok(true.into());
        }
    }
    Ok(false.into())
}

fn pad(text: &str, args: Args, side: Side) -> Result<Value> {
    let ([width], [fill]) = args.unnamed()?.bind(["width"], ["fillchar"])?;
    let fill = fill.as_ref().map_or(Ok(' '), single_character)?.to_string();
    let width = size(&width)?;
    let missing = width.saturating_sub(text.chars().count());
    let left = match side {
        Side::Left => missing,
        Side::Right => 0,
        // An odd character goes to the left only if the width is odd, too.
        Side::Both => missing / 2 + (missing & width & 1),
    };
    Ok((fill.repeat(left) + text + &fill.repeat(missing - left)).into())
}

pub fn single_character(value: &Value) -> Result<char> {
    value.require_str()?.parse().map_err(|_| Error::failed("expected exactly one character"))
}

/// Python's `chr`.
pub fn character(code: &Value) -> Result<char> {
    let c = match code.require_i64()? {
        code @ 0xdc80..=0xdcff => Some(text::escape(code as u8)),
        code @ 0..0x10_ff00 => char::from_u32(code as u32),
        _ => None,
    };
    c.ok_or_else(|| Error::failed("the number is not the code of a character"))
}

/// Python's `ord`.
pub fn code(c: char) -> u32 {
    text::escaped_byte(c).map_or(c.into(), |byte| 0xdc00 + u32::from(byte))
}

fn strip(text: &str, args: Args, side: Side) -> Result<Value> {
    let ([], [chars]) = args.unnamed()?.bind([], ["chars"])?;
    let chars = given(chars);
    let chars = chars.as_ref().map(Value::require_str).transpose()?;
    let is_stripped = |c: char| chars.map_or_else(|| is_space(c), |chars| chars.contains(c));
    Ok(Value::from(match side {
        Side::Left => text.trim_start_matches(is_stripped),
        Side::Right => text.trim_end_matches(is_stripped),
        Side::Both => text.trim_matches(is_stripped),
    }))
}

fn require_separator(value: &Value) -> Result<&str> {
    match value.require_str()? {
        "" => Err(Error::failed("empty separator")),
        separator => Ok(separator),
    }
}

fn partition(text: &str, args: Args, from: Side) -> Result<Value> {
    let separator = only(args)?;
    let separator = require_separator(&separator)?;
    let parts = match split_once(text, separator, from) {
        Some((before, after)) => [before, separator, after],
        None if from == Side::Left => [text, "", ""],
        None => ["", "", text],
    };
    Ok(Value::tuple(parts.map(Value::from)))
}

fn split(text: &str, args: Args, from: Side) -> Result<Value> {
    let ([], [separator, splits]) = args.bind([], ["sep", "maxsplit"])?;
    let (separator, splits) = (given(separator), limit(splits)?.min(MAX_ITEMS));
    let mut parts = match separator.as_ref().map(require_separator).transpose()? {
        None => words(text, splits, from),
        Some(separator) if from == Side::Left => text.splitn(splits + 1, separator).collect(),
        Some(separator) => text.rsplitn(splits + 1, separator).collect(),
    };
    check_items(parts.len())?;
    if from == Side::Right {
        parts.reverse();
    }
    Ok(parts.into_iter().collect())
}

/// After `splits` words, the rest of the text is one part.
fn words(mut text: &str, splits: usize, from: Side) -> Vec<&str> {
    let mut words = Vec::new();
    loop {
        let parts = if from == Side::Left {
            text = text.trim_start_matches(is_space);
            text.split_once(is_space)
        } else {
            text = text.trim_end_matches(is_space);
            text.rsplit_once(is_space).map(|(rest, word)| (word, rest))
        };
        if text.is_empty() {
            return words;
        }
        let (word, rest) = parts.filter(|_| words.len() < splits).unwrap_or((text, ""));
        words.push(word);
        text = rest;
    }
}

fn replace(text: &str, mut args: Args) -> Result<Value> {
    let named_count = args.take("count");
    args.values.extend(named_count);
    let ([old, new], [count]) = args.unnamed()?.bind(["old", "new"], ["count"])?;
    let parts = text.splitn(limit(count)?.saturating_add(1), old.require_str()?);
    Ok(joined(parts.map(Ok), new.require_str()?)?.into())
}

fn expand_tabs(text: &str, args: Args) -> Result<Value> {
    let ([], [width]) = args.bind([], ["tabsize"])?;
    let (width, mut column) = (width.as_ref().map_or(Ok(8), size)?, 0usize);
    let expand = |c: char| {
        let count = if c == '\t' { width - column.checked_rem(width).unwrap_or(0) } else { 1 };
        column = if matches!(c, '\n' | '\r') { 0 } else { column + count };
        Ok(if c == '\t' { " ".repeat(count) } else { c.into() })
    };
    Ok(joined(text.chars().map(expand), "")?.into())
}

fn translation_table(args: Args) -> Result<Value> {
    let ([from], [to, deleted]) = args.unnamed()?.bind(["x"], ["y", "z"])?;
    let Some(to) = to else {
        let table = Dict::default();
        for (key, value) in from.require_dict()?.entries()? {
            let key =
                if key.as_int().is_some() { key } else { code(single_character(&key)?).into() };
            table.insert(key, value)?;
        }
        return Ok(table.into());
    };
    if from.length()? != to.length()? {
        return Err(Error::failed("the first two arguments of maketrans must have equal lengths"));
    }
    let deleted = deleted.as_ref().map_or(Ok(""), Value::require_str)?;
    let keys = from.require_str()?.chars().chain(deleted.chars()).map(code);
    let values = to.require_str()?.chars().map(|c| Value::from(code(c)));
    Ok(Dict::from_entries(keys.zip(values.chain(std::iter::repeat(Value::None))))?.into())
}

fn translate(text: &str, args: Args) -> Result<Value> {
    let table = only(args)?;
    if !text.is_empty() && (table.length().is_err() || matches!(table, Value::Empty)) {
        return Err(table.wrong_type("a mapping"));
    }
    let replace = |c: char| match own_item(&table, &code(c).into())? {
        None => Ok(c.to_string()),
        Some(Value::None) => Ok(String::new()),
        Some(Value::Str(text) | Value::Markup(text)) => Ok(text.to_string()),
        Some(code) => character(&code).map(String::from),
    };
    Ok(joined(text.chars().map(replace), "")?.into())
}

/// Converts the strings in the result of a method to the type of its receiver.
pub fn convert_result(result: Value, convert: fn(&str) -> Value) -> Result<Value> {
    let one = |value: Value| value.as_str().map(convert).unwrap_or(value);
    Ok(match result {
        Value::List(_) => result.items()?.into_iter().map(one).collect(),
        Value::Tuple(_) => Value::tuple(result.items()?.into_iter().map(one)),
        _ => one(result),
    })
}
