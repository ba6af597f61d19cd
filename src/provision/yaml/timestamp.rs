//! Dates and times of YAML 1.1: `2001-12-14`, `2001-12-14t21:59:43.10-05:00`, `2001-12-4 2:59:43 Z`.

use jiff::civil::{Date, Time};
use jiff::tz::Offset;
use mesoform_value::Value;
use std::ops::RangeInclusive;
use std::str::FromStr;

const BLANKS: [char; 2] = [' ', '\t'];

/// Reads a date, or a date with a time.
pub fn timestamp(text: &str) -> Option<Value> {
    let mut rest = text;
    let year = field(&mut rest, "", 4..=4)?;
    let date =
        Date::new(year, field(&mut rest, "-", 1..=2)?, field(&mut rest, "-", 1..=2)?).ok()?;
    if rest.is_empty() {
        return (text.len() == "2001-12-14".len()).then_some(Value::Date(date));
    }
    rest = rest.strip_prefix(['T', 't']).unwrap_or(rest.trim_start_matches(BLANKS));
    let hour = field(&mut rest, "", 1..=2)?;
    let (minute, second) = (field(&mut rest, ":", 2..=2)?, field(&mut rest, ":", 2..=2)?);
    let fraction: String = field(&mut rest, ".", 0..=usize::MAX).unwrap_or_default();
    let microseconds: i32 = format!("{fraction:0<6.6}").parse().ok()?;
    let time = Time::new(hour, minute, second, microseconds * 1000).ok()?;
    let offset = match rest.trim_start_matches(BLANKS) {
        "" => None,
        "Z" => Some(Offset::UTC),
        zone => Some(offset(zone)?),
    };
    Some(Value::DateTime(date.to_datetime(time), offset))
}

fn offset(mut rest: &str) -> Option<Offset> {
    let (prefix, sign) = if rest.starts_with('-') { ("-", -1) } else { ("+", 1) };
    let hours: i32 = field(&mut rest, prefix, 1..=2)?;
    let minutes: i32 = field(&mut rest, ":", 2..=2).unwrap_or(0);
    Offset::from_seconds(sign * (hours * 60 + minutes) * 60).ok().filter(|_| rest.is_empty())
}

/// Consumes `prefix` and the digits after it, if their number is one of `lengths`.
fn field<T: FromStr>(rest: &mut &str, prefix: &str, lengths: RangeInclusive<usize>) -> Option<T> {
    let text = rest.strip_prefix(prefix)?;
    let (digits, after) = text.split_at(text.bytes().take_while(u8::is_ascii_digit).count());
    let value = digits.parse::<T>().ok().filter(|_| lengths.contains(&digits.len()))?;
    *rest = after;
    Some(value)
}
