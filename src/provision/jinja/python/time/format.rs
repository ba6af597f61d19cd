//! `strftime` of Python with glibc, in the C locale.

use super::{EPOCH, Moment, SECOND};
use jiff::tz::Offset;
use mesoform_value::{Error, Result, check_bytes, iso_text};

/// The format that a directive abbreviates.
pub(super) fn expansion(directive: char) -> Option<&'static str> {
    Some(match directive {
        'c' => "%a %b %e %H:%M:%S %Y",
        'D' | 'x' => "%m/%d/%y",
        'F' => "%Y-%m-%d",
        'r' => "%I:%M:%S %p",
        'R' => "%H:%M",
        'T' | 'X' => "%H:%M:%S",
        'n' => "\n",
        't' => "\t",
        _ => return None,
    })
}

/// `instant` returns the time for `%s`.
pub(super) fn strftime(
    moment: Moment,
    format: &str,
    instant: &dyn Fn() -> Result<Moment>,
) -> Result<String> {
    let (mut out, mut chars) = (String::new(), format.chars().peekable());
    while let Some(c) = chars.next() {
        if c != '%' {
            out.push(c);
            continue;
        }
        let flag = chars.next_if(|c| "-_0^:".contains(*c));
        let directive = chars.next().unwrap_or('%');
        let unsupported = || {
            Error::unsupported(format!(
                "the format %{}{directive} is not supported",
                String::from_iter(flag)
            ))
        };
        let offset = || moment.offset.map(offset_text).unwrap_or_default();
        let text = match (flag, directive, number(moment, directive), expansion(directive)) {
            (Some(':'), 'z', ..) => offset(),
            (Some(':'), ..) => return Err(unsupported()),
            (.., Some((number, width, padding)), _) => {
                match flag.filter(|flag| *flag != '^').unwrap_or(padding) {
                    '0' => format!("{number:0width$}"),
                    '_' => format!("{number:width$}"),
                    _ => number.to_string(),
                }
            }
            (.., Some(format)) => strftime(moment, format, instant)?,
            (_, 'a' | 'A' | 'b' | 'B' | 'h' | 'p', ..) | (None, 'P' | '%', ..) => {
                moment.time.strftime(&format!("%{directive}")).to_string()
            }
            (None, 'f', ..) => format!("{:06}", moment.time.subsec_nanosecond() / 1000),
            (None, 's', ..) => instant()?.micros().div_euclid(SECOND).to_string(),
            (None, 'z', ..) => offset().replace(':', ""),
            (None, 'Z', ..) => moment.offset.map(zone_name).unwrap_or_default(),
            // Unknown directives stay. The others begin a width or a modifier.
            (None, ..) if !matches!(directive, '1'..='9' | '#' | '+' | 'E' | 'O') => {
                format!("%{directive}")
            }
            _ => return Err(unsupported()),
        };
        out += &if flag == Some('^') { text.to_uppercase() } else { text };
        check_bytes(out.len())?;
    }
    Ok(out)
}

/// The value of a numeric directive, its width, and the flag of its default padding.
fn number(moment: Moment, directive: char) -> Option<(i64, usize, char)> {
    let [year, month, day, hour, minute, second, _] = moment.fields();
    let (iso, day_of_year) = (moment.time.iso_week_date(), i64::from(moment.time.day_of_year()));
    let weekday = i64::from(moment.time.weekday().to_monday_one_offset());
    let (number, width) = match directive {
        'C' => (year / 100, 1),
        'd' | 'e' => (day, 2),
        'g' => (i64::from(iso.year()) % 100, 2),
        'G' => (iso.year().into(), 1),
        'H' | 'k' => (hour, 2),
        'I' | 'l' => ((hour + 11) % 12 + 1, 2),
        'j' => (day_of_year, 3),
        'm' => (month, 2),
        'M' => (minute, 2),
        'S' => (second, 2),
        'u' => (weekday, 1),
        'U' => ((day_of_year + 6 - weekday % 7) / 7, 2),
        'V' => (iso.week().into(), 2),
        'w' => (weekday % 7, 1),
        'W' => ((day_of_year + 7 - weekday) / 7, 2),
        'y' => (year % 100, 2),
        'Y' => (year, 1),
        _ => return None,
    };
    Some((number, width, if "ekl".contains(directive) { '_' } else { '0' }))
}

/// Such as `+02:00`.
fn offset_text(offset: Offset) -> String {
    iso_text(EPOCH, Some(offset), 'T').split_off("1970-01-01T00:00:00".len())
}

pub(super) fn zone_name(offset: Offset) -> String {
    if offset.is_zero() { "UTC".to_owned() } else { format!("UTC{}", offset_text(offset)) }
}

/// The part of `isoformat` after the date.
pub(super) fn iso_time(moment: Moment, timespec: &str) -> Result<String> {
    let length = match timespec {
        "hours" => 2,
        "minutes" => 5,
        "auto" if moment.time.subsec_nanosecond() != 0 => 15,
        "auto" | "seconds" => 8,
        "milliseconds" => 12,
        "microseconds" => 15,
        _ => return Err(Error::failed(format!("unknown timespec '{timespec}'"))),
    };
    let time = strftime(moment, "%T.%f", &|| Ok(moment))?;
    Ok(format!("{time:.length$}{}", moment.offset.map(offset_text).unwrap_or_default()))
}
