//! `strptime` in the C locale. As in Python, the format becomes a regular expression, so `%m%d` can read `131`.

use super::format::expansion;
use super::{DAY, Moment, out_of_range};
use crate::regex::Regex;
use jiff::tz::Offset;
use mesoform_value::{Error, Result, Value, text};

const MONTHS: &str = "jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec";

fn pattern_of(directive: char) -> Option<&'static str> {
    Some(match directive {
        'a' => "mon|tue|wed|thu|fri|sat|sun",
        'A' => "(?:mon|tues|wednes|thurs|fri|satur|sun)day",
        'b' => MONTHS,
        'B' => {
            "january|february|march|april|may|june|july|august|september|october|november|december"
        }
        'd' | 'e' => "3[01]|[12][0-9]|[0 ]?[1-9]",
        'f' => "[0-9]{1,6}",
        'H' => "2[0-3]|[01]?[0-9]",
        'I' | 'm' => "1[0-2]|0?[1-9]",
        'j' => "36[0-6]|3[0-5][0-9]|[12][0-9][0-9]|0?[1-9][0-9]|0?0?[1-9]",
        'M' => "[0-5]?[0-9]",
        'p' => "am|pm",
        'S' => "6[01]|[0-5]?[0-9]",
        'u' => "[1-7]",
        'U' | 'V' | 'W' => "5[0-3]|[0-4]?[0-9]",
        'w' => "[0-6]",
        'y' => "[0-9]{2}",
        'G' | 'Y' => "[0-9]{4}",
        'z' => "[+-][0-9]{2}(?:(?::[0-5][0-9]){1,2}|(?:[0-5][0-9]){1,2})|(?-i:Z)",
        'Z' => "utc|gmt",
        _ => return None,
    })
}

/// The pattern of a format. Adds the directive of each group to `directives`.
fn translate(format: &str, directives: &mut String) -> Result<String> {
    let (mut pattern, mut chars) = (String::new(), format.chars().peekable());
    while let Some(c) = chars.next() {
        if text::is_space(c) {
            while chars.next_if(|c| text::is_space(*c)).is_some() {}
            pattern += r"\s+";
        } else if c != '%' || chars.next_if_eq(&'%').is_some() {
            pattern += &format!(r"\x{{{:x}}}", u32::from(c));
        } else {
            let directive = chars.next().unwrap_or(' ');
            pattern += &match (pattern_of(directive), expansion(directive)) {
                (Some(group), _) if !directives.contains(directive) => {
                    directives.push(directive);
                    format!("({group})")
                }
                (_, Some(format)) if "crRTxX".contains(directive) => translate(format, directives)?,
                _ => {
                    return Err(Error::unsupported(format!(
                        "the directive %{directive} is unknown or repeated"
                    )));
                }
            };
        }
    }
    Ok(pattern)
}

pub fn strptime(text: &str, format: &str) -> Result<Value> {
    let mut directives = String::new();
    let captures =
        Regex::new(&format!(r"(?i)\A{}", translate(format, &mut directives)?))?.search(text)?;
    let captures =
        captures.filter(|captures| captures.get(0).is_some_and(|all| all.end() == text.len()));
    // Python also knows the names of the local time zone, and digits that are not ASCII.
    let mismatch =
        || Error::unsupported(format!("time data '{text}' does not match format '{format}'"));
    let captures = captures.ok_or_else(mismatch)?;
    let field = |directive: char| {
        Some(captures.get(directives.find(directive)? + 1)?.as_str().trim().to_lowercase())
    };
    let [mut year, mut month, mut day, mut hour, mut minute, mut second, mut micros] =
        [1900, 1, 1, 0, 0, 0, 0];
    let (mut offset, mut day_of_year) = (None, None);
    for directive in directives.chars() {
        let text = field(directive).unwrap_or_default();
        let number: i64 = text.parse().unwrap_or(0);
        match directive {
            'Y' => year = number,
            'y' => year = number + if number < 69 { 2000 } else { 1900 },
            'm' => month = number,
            'b' | 'B' => {
                month =
                    MONTHS.split('|').take_while(|name| !text.starts_with(name)).count() as i64 + 1
            }
            'd' | 'e' => day = number,
            'j' => day_of_year = Some(number),
            'H' => hour = number,
            'I' => hour = number % 12 + if field('p').as_deref() == Some("pm") { 12 } else { 0 },
            'M' => minute = number,
            'S' => second = number,
            'f' => micros = format!("{text:0<6}").parse().unwrap_or(0),
            'z' => offset = Some(read_offset(&text).ok_or_else(out_of_range)?),
            _ => {}
        }
    }
    // A week counts only together with a day of the week.
    if directives.contains(['G', 'V'])
        || (directives.contains(['U', 'W']) && directives.contains(['a', 'A', 'u', 'w']))
    {
        let is_only_date = !directives.contains(['j', 'y'])
            && directives.contains('G') != directives.contains('Y');
        let date = jiff::civil::Date::strptime(format, text)
            .ok()
            .filter(|_| is_only_date)
            .ok_or_else(mismatch)?;
        (year, day_of_year) = (date.year().into(), Some(date.day_of_year().into()));
    }
    let [month, day] = if day_of_year.is_some() { [1, 1] } else { [month, day] };
    let moment = Moment::from_fields([year, month, day, hour, minute, second, micros], offset)?;
    Moment::from_micros(moment.micros() + i128::from(day_of_year.unwrap_or(1) - 1) * DAY, offset)
        .map(Value::from)
}

fn read_offset(text: &str) -> Option<Offset> {
    let digits: i32 = format!("{:0<6}", text.replace(['+', '-', ':', 'z'], "")).parse().ok()?;
    let seconds = digits / 10_000 * 3600 + digits / 100 % 100 * 60 + digits % 100;
    Offset::from_seconds(if text.starts_with('-') { -seconds } else { seconds })
        .ok()
        .filter(|_| seconds < 86_400)
}
