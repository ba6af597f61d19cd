//! Python's `str` and `repr`.

use crate::{Error, Range, Result, Value, check_bytes, deeper, text};
use jiff::tz::Offset;
use jiff::{SignedDuration, civil};
use std::fmt;

impl Value {
    /// Python's `str`.
    ///
    /// # Errors
    /// The value is undefined or `omit` at any depth.
    pub fn to_text(&self) -> Result<String> {
        Ok(match self {
            Self::Str(text) | Self::Markup(text) => text.to_string(),
            Self::Empty => String::new(),
            Self::Date(date) => date.to_string(),
            Self::DateTime(time, offset) => iso_text(*time, *offset, ' '),
            Self::Duration(duration) => duration_text(*duration),
            Self::Object(object) => object.to_text()?,
            _ => self.repr()?,
        })
    }

    /// Python's `repr`. It fails like [`Self::to_text`].
    pub fn repr(&self) -> Result<String> {
        self.repr_at(0)
    }

    fn repr_at(&self, depth: usize) -> Result<String> {
        let inner = |item: &Self| item.repr_at(deeper(depth)?);
        let items = || joined(self.items()?.iter().map(inner));
        Ok(match self {
            Self::None => "None".to_owned(),
            Self::Bool(true) => "True".to_owned(),
            Self::Bool(false) => "False".to_owned(),
            Self::Int(number) => number.to_string(),
            Self::Float(number) => float_text(*number),
            Self::Str(text) => quoted(text, is_printable),
            Self::Markup(text) => format!("Markup({})", quoted(text, is_printable)),
            Self::Bytes(bytes) => {
                let text: String = bytes.iter().copied().map(char::from).collect();
                format!("b{}", quoted(&text, |c| matches!(c, ' '..='~')))
            }
            Self::List(_) => format!("[{}]", items()?),
            // Of the named tuples, only the pairs of `groupby` are printed without their names.
            Self::Tuple(list) if list.fields().len() > 2 => {
                return Err(Error::unsupported("a named tuple has no text; apply '| list' first"));
            }
            Self::Tuple(list) if list.len() == 1 => format!("({},)", items()?),
            Self::Tuple(_) => format!("({})", items()?),
            Self::Dict(dict) => {
                let entry = |(key, item)| Ok(format!("{}: {}", inner(&key)?, inner(&item)?));
                format!("{{{}}}", joined(dict.entries()?.into_iter().map(entry))?)
            }
            Self::Range(Range { start, stop, step: 1 }) => format!("range({start}, {stop})"),
            Self::Range(Range { start, stop, step }) => format!("range({start}, {stop}, {step})"),
            Self::Date(date) => format!("datetime.date({})", date.strftime("%-Y, %-m, %-d")),
            Self::DateTime(time, offset) => time_repr(*time, *offset),
            Self::Duration(duration) => duration_repr(*duration),
            Self::Empty => "Undefined".to_owned(),
            Self::Omit => {
                return Err(Error::failed(
                    "omit cannot become a part of a text; apply 'default(omit)' after all other filters",
                ));
            }
            Self::Undefined(_) | Self::Object(_) => {
                return Err(self.wrong_type("a printable value"));
            }
        })
    }
}

/// Shows only the type: the value may be a password, and reading its items may run lookups.
impl fmt::Debug for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.type_name())
    }
}

fn joined(items: impl Iterator<Item = Result<String>>) -> Result<String> {
    let mut text = String::new();
    for item in items {
        text.extend([if text.is_empty() { "" } else { ", " }, &item?]);
        check_bytes(text.len())?;
    }
    Ok(text)
}

/// The shortest text that reads as the same float, such as `1.0` or `1e-05`.
pub fn float_text(number: f64) -> String {
    let text = format!("{number:?}").to_lowercase();
    match text.split_once('e').map(|(digits, exponent)| (digits, exponent.parse::<i32>())) {
        Some((digits, Ok(exponent))) => format!("{digits}e{exponent:+03}"),
        _ => text,
    }
}

/// Whether `repr` shows a character without an escape.
pub fn is_printable(c: char) -> bool {
    // Rust has the same rule for characters that do not begin a string.
    matches!(c, ' '..='~') || format!(" {c}").escape_debug().count() == 2
}

fn quoted(text: &str, is_shown: fn(char) -> bool) -> String {
    let quote = if text.contains('\'') && !text.contains('"') { '"' } else { '\'' };
    let mut out = String::from(quote);
    for c in text.chars() {
        match (c, text::escaped_byte(c).map_or(c.into(), |byte| 0xdc00 + u32::from(byte))) {
            ('\\' | '\n' | '\r' | '\t', _) => out.extend(c.escape_default()),
            _ if c == quote => out.extend(['\\', c]),
            _ if is_shown(c) => out.push(c),
            (_, code @ ..=0xff) => out += &format!("\\x{code:02x}"),
            (_, code @ 0x100..=0xffff) => out += &format!("\\u{code:04x}"),
            (_, code) => out += &format!("\\U{code:08x}"),
        }
    }
    out.push(quote);
    out
}

/// Python's `isoformat`.
pub fn iso_text(time: civil::DateTime, offset: Option<Offset>, separator: char) -> String {
    let fraction = fraction(i128::from(time.subsec_nanosecond() / 1000));
    let mut text = format!("{}{separator}{}{fraction}", time.date(), time.strftime("%T"));
    if let Some(seconds) = offset.map(Offset::seconds) {
        let (sign, seconds) = (if seconds < 0 { '-' } else { '+' }, seconds.abs());
        text += &format!("{sign}{:02}:{:02}", seconds / 3600, seconds / 60 % 60);
        text.extend((seconds % 60 != 0).then(|| format!(":{:02}", seconds % 60)));
    }
    text
}

fn fraction(micros: i128) -> String {
    if micros == 0 { String::new() } else { format!(".{micros:06}") }
}

fn time_repr(time: civil::DateTime, offset: Option<Offset>) -> String {
    let seconds = match (time.second(), time.subsec_nanosecond() / 1000) {
        (0, 0) => String::new(),
        (second, 0) => format!(", {second}"),
        (second, micros) => format!(", {second}, {micros}"),
    };
    let zone = match offset.map(Offset::seconds) {
        None => String::new(),
        Some(0) => ", tzinfo=datetime.timezone.utc".to_owned(),
        Some(seconds) => {
            let offset = duration_repr(SignedDuration::from_secs(seconds.into()));
            format!(", tzinfo=datetime.timezone({offset})")
        }
    };
    format!("datetime.datetime({}{seconds}{zone})", time.strftime("%-Y, %-m, %-d, %-H, %-M"))
}

/// Days, seconds and microseconds. Only the days can be negative.
fn duration_parts(duration: SignedDuration) -> [i128; 3] {
    let (micros, day) = (duration.as_micros(), 86_400_000_000);
    [micros.div_euclid(day), micros.rem_euclid(day) / 1_000_000, micros.rem_euclid(1_000_000)]
}

fn duration_text(duration: SignedDuration) -> String {
    let [days, seconds, micros] = duration_parts(duration);
    let days = match days {
        0 => String::new(),
        1 | -1 => format!("{days} day, "),
        _ => format!("{days} days, "),
    };
    format!(
        "{days}{}:{:02}:{:02}{}",
        seconds / 3600,
        seconds / 60 % 60,
        seconds % 60,
        fraction(micros)
    )
}

fn duration_repr(duration: SignedDuration) -> String {
    let parts = ["days", "seconds", "microseconds"].into_iter().zip(duration_parts(duration));
    let parts: Vec<_> = parts
        .filter(|(_, count)| *count != 0)
        .map(|(name, count)| format!("{name}={count}"))
        .collect();
    format!(
        "datetime.timedelta({})",
        if parts.is_empty() { "0".to_owned() } else { parts.join(", ") }
    )
}
