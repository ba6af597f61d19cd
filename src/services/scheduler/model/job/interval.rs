//! Repeating intervals of ISO 8601, as Chronos reads them: `Rn/START/PERIOD`.

use jiff::civil::Time;
use jiff::fmt::temporal::Pieces;
use jiff::tz::{Offset, TimeZone};
use jiff::{SignedDuration, Span, Timestamp, ZonedDateTime};

const MIN_PERIOD: SignedDuration = SignedDuration::from_secs(1);

/// The times `start + k × period`. Each is computed from the start, so that a monthly schedule
/// returns to the 31st after February.
#[derive(Debug, Clone)]
pub struct IntervalTimes {
    /// The number of times; `None`: no limit.
    count: Option<u32>,
    start: ZonedDateTime,
    period: Span,
    period_text: String,
    /// Whether the text leaves the start out, which then is the time of the definition.
    pub starts_at_once: bool,
    /// Whether `start` has another offset than the text.
    pub ignores_offset: bool,
}

impl IntervalTimes {
    /// With a `zone`, the start is a time on the clocks of that zone, whatever offset it has.
    /// # Errors
    /// The message names the invalid part.
    pub fn parse(text: &str, zone: Option<TimeZone>, now: Timestamp) -> Result<Self, String> {
        let [repetitions, start, period_text] = text.split('/').collect::<Vec<_>>()[..] else {
            return Err(format!(
                "'{text}' must have the three parts Rn/START/PERIOD, such as R/2030-01-31T02:30Z/P1D"
            ));
        };
        let count = match repetitions.strip_prefix('R') {
            Some("" | "-1") => None,
            count => Some(count.and_then(|count| count.parse().ok()).ok_or_else(|| {
                format!("'{repetitions}' must be R, or R with the number of runs, such as R10")
            })?),
        };
        let starts_at_once = start.is_empty();
        let (start, offset) = parse_start(start, zone, now).map_err(|error| {
            format!("the start '{start}' is not a time such as 2030-01-31T02:30:00Z: {error}")
        })?;
        let is_iso = period_text.starts_with(['P', 'p']);
        let period = period_text.parse().ok().filter(|_| is_iso).ok_or_else(|| {
            format!("'{period_text}' is not a period such as PT30S, PT10M, PT6H, P1D, P1W or P1M")
        })?;
        let ignores_offset = offset.is_some_and(|offset| offset != start.offset());
        let period_text = period_text.to_owned();
        let times = Self { count, start, period, period_text, starts_at_once, ignores_offset };
        let first_period = times.time(1).map(|it| it.duration_since(times.start.timestamp()));
        if count.is_none_or(|count| count > 1) && first_period.is_some_and(|it| it < MIN_PERIOD) {
            return Err(format!("the period '{}' is shorter than a second", times.period_text));
        }
        Ok(times)
    }

    pub fn first(&self) -> Option<Timestamp> {
        (self.count != Some(0)).then(|| self.start.timestamp())
    }

    /// The first time that is later than `time`.
    pub fn after(&self, time: Timestamp) -> Option<Timestamp> {
        let index = self.count_until(time);
        self.time(index).filter(|_| index < self.limit())
    }

    /// The interval that consists of the times from `next` on.
    pub fn remainder(&self, next: Option<Timestamp>) -> String {
        let index = next.map_or(self.limit(), |next| self.count_until(next).saturating_sub(1));
        let count = self.count.map(|_| (self.limit() - index).to_string()).unwrap_or_default();
        let start = self.time(index).unwrap_or(self.start.timestamp());
        let offset = self.zone().to_offset(start);
        let start = match offset == Offset::UTC {
            true => format!("{start:.3}"),
            false => format!("{:.3}", start.display_with_offset(offset)),
        };
        format!("R{count}/{start}/{}", self.period_text)
    }

    pub fn zone(&self) -> &TimeZone {
        self.start.time_zone()
    }

    fn limit(&self) -> i64 {
        self.count.map_or(i64::MAX, i64::from)
    }

    /// `None` after the year 9999.
    fn time(&self, index: i64) -> Option<Timestamp> {
        Some(self.start.checked_add(self.period.checked_mul(index).ok()?).ok()?.timestamp())
    }

    /// The number of times up to and including `time`, by exponential and binary search.
    fn count_until(&self, time: Timestamp) -> i64 {
        let has_passed =
            |index| index < self.limit() && self.time(index).is_some_and(|it| it <= time);
        let (mut low, mut high) = (0, 0);
        while has_passed(high) {
            (low, high) = (high + 1, high.saturating_mul(2).saturating_add(1));
        }
        while low < high {
            let middle = low + (high - low) / 2;
            if has_passed(middle) { low = middle + 1 } else { high = middle }
        }
        low
    }
}

/// Converts the forms that only Chronos' parser (Joda-Time) accepts: a start with single digits, and
/// an empty period.
pub fn to_iso_8601(text: &str) -> Option<String> {
    let [repetitions, start, period] = text.split('/').collect::<Vec<_>>()[..] else { return None };
    let mut padded = String::new();
    for part in start.split_inclusive(|c: char| !c.is_ascii_digit()) {
        let is_fraction = padded.ends_with(['.', ',']);
        if part.bytes().filter(u8::is_ascii_digit).count() == 1 && !is_fraction {
            padded.push('0');
        }
        padded += part;
    }
    let period = if matches!(period, "P" | "PT") { "PT0S" } else { period };
    repetitions.starts_with('R').then(|| format!("{repetitions}/{padded}/{period}"))
}

/// The start, and the offset in its text. Without a date, it is on the day of `now`.
fn parse_start(
    text: &str,
    zone: Option<TimeZone>,
    now: Timestamp,
) -> Result<(ZonedDateTime, Option<Offset>), jiff::Error> {
    let now = now.to_zoned_datetime(zone.clone().unwrap_or(TimeZone::UTC));
    if text.is_empty() {
        return Ok((now, None));
    }
    let text = match text.starts_with('T') || text.find(':') == Some(2) {
        true => format!("{}T{}", now.date(), text.trim_start_matches('T')),
        false => text.to_owned(),
    };
    let pieces = Pieces::parse(&text)?;
    let offset = pieces.to_numeric_offset();
    let zone = zone.or(offset.map(TimeZone::fixed)).unwrap_or(TimeZone::UTC);
    let clock = pieces.date().to_datetime(pieces.time().unwrap_or(Time::midnight()));
    // The scheduler's times are whole milliseconds.
    let start = Timestamp::from_millisecond(zone.to_timestamp(clock)?.as_millisecond())?;
    Ok((start.to_zoned_datetime(zone), offset))
}
