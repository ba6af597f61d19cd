//! Cron expressions. croner finds the times on a calendar without a zone; the rules for daylight
//! saving time are those of Debian's cron.

use croner::Cron;
use croner::parser::CronParser;
use jiff::civil::DateTime;
use jiff::tz::{AmbiguousOffset, TimeZone};
use jiff::{SignedDuration, Timestamp};

const MACROS: [(&str, &str); 7] = [
    ("@hourly", "0 * * * *"),
    ("@daily", "0 0 * * *"),
    ("@midnight", "0 0 * * *"),
    ("@weekly", "0 0 * * 0"),
    ("@monthly", "0 0 1 * *"),
    ("@yearly", "0 0 1 1 *"),
    ("@annually", "0 0 1 1 *"),
];

/// The name and the values of each field.
const FIELDS: [(&str, &str); 6] = [
    ("second", "0-59"),
    ("minute", "0-59"),
    ("hour", "0-23"),
    ("day of the month", "1-31, L or LW"),
    ("month", "1-12 or JAN-DEC"),
    ("day of the week", "0-7, SUN-SAT, 5L or MON#2"),
];

#[derive(Debug, Clone)]
pub struct CronTimes {
    cron: Cron,
    zone: TimeZone,
    /// Whether the expression names hour and minute. Such a time occurs once on the days on which
    /// the clocks change. Other expressions follow the clocks through a repeated or missing hour.
    has_fixed_time: bool,
}

impl CronTimes {
    /// # Errors
    /// The message names the invalid field.
    pub fn parse(text: &str, zone: TimeZone) -> Result<Self, String> {
        let expanded = MACROS.iter().find(|(name, _)| name.eq_ignore_ascii_case(text));
        let mut fields: Vec<&str> = expanded.map_or(text, |it| it.1).split_whitespace().collect();
        if fields.len() == 5 {
            fields.insert(0, "0");
        }
        let [_, minute, hour, day, _, weekday] = fields[..] else {
            return Err(format!(
                "'{text}' is neither a cron expression with five fields, such as '30 2 * * MON-FRI', \
                 nor a repeating interval, such as 'R/2030-01-31T02:30Z/P1D', nor one of @hourly, \
                 @daily, @weekly, @monthly, @yearly and @manual"
            ));
        };
        let is_wildcard = |field: &str| field.starts_with(['*', '?']);
        let needs_both_days = is_wildcard(day) || is_wildcard(weekday);
        let parser = CronParser::builder().sloppy_ranges(true).dom_and_dow(needs_both_days).build();
        let cron =
            parser.parse(&format!("{} {}", fields[..5].join(" "), with_steps_to_sunday(weekday)));
        let cron =
            cron.map_err(|error| invalid_field(&parser, &fields).unwrap_or(error.to_string()))?;
        Ok(Self { cron, zone, has_fixed_time: !is_wildcard(minute) && !is_wildcard(hour) })
    }

    /// The first time that is later than `time`.
    pub fn after(&self, time: Timestamp) -> Option<Timestamp> {
        let next_second = Timestamp::from_second(time.as_second().checked_add(1)?).ok()?;
        match self.has_fixed_time {
            true => self.first_fixed_time(next_second),
            false => self.first_matching_time(next_second),
        }
    }

    /// A repeated time counts at its first occurrence, and a missing time at the end of the gap.
    fn first_fixed_time(&self, from: Timestamp) -> Option<Timestamp> {
        // If `from` is the end of a gap, the search must include the gap.
        let previous_second = from.checked_sub(SignedDuration::from_secs(1)).ok()?;
        let mut clock = self.zone.to_datetime(previous_second);
        loop {
            clock = self.cron.find_next_occurrence(&clock, false).ok()?;
            let time = self.first_occurrence(clock)?;
            if time >= from {
                return Some(time);
            }
        }
    }

    fn first_occurrence(&self, clock: DateTime) -> Option<Timestamp> {
        let candidates = self.zone.to_ambiguous_timestamp(clock);
        let is_missing = matches!(candidates.offset(), AmbiguousOffset::Gap { .. });
        let earlier = candidates.earlier().ok()?;
        if is_missing { self.next_transition(earlier) } else { Some(earlier) }
    }

    /// Searches each period with a constant offset in turn.
    fn first_matching_time(&self, mut from: Timestamp) -> Option<Timestamp> {
        loop {
            let offset = self.zone.to_offset(from);
            let clock = self.cron.find_next_occurrence(&offset.to_datetime(from), true).ok()?;
            let time = offset.to_timestamp(clock).ok()?;
            match self.next_transition(from) {
                Some(transition) if transition <= time => from = transition,
                _ => return Some(time),
            }
        }
    }

    fn next_transition(&self, time: Timestamp) -> Option<Timestamp> {
        self.zone.following(time).next().map(|transition| transition.timestamp())
    }

    pub fn zone(&self) -> &TimeZone {
        &self.zone
    }
}

/// Names the fields of an expression that has six. In Nomad and Metronome, the sixth is the year.
pub fn describe_six_fields(text: &str) -> Option<String> {
    let fields = text.split_whitespace().zip(FIELDS);
    let named: Vec<_> = fields.map(|(field, (name, _))| format!("{name} {field}")).collect();
    (named.len() == FIELDS.len()).then(|| named.join(", "))
}

/// Turns the days of the week `1/2` into `1-7/2`, which includes Sunday. The parser would end at Saturday.
fn with_steps_to_sunday(weekdays: &str) -> String {
    let is_one_day = |text: &str| !text.is_empty() && text.chars().all(char::is_alphanumeric);
    let extend = |part: &str| match part.split_once('/') {
        Some((first, step)) if is_one_day(first) => format!("{first}-7/{step}"),
        _ => part.to_owned(),
    };
    Vec::from_iter(weekdays.split(',').map(extend)).join(",")
}

/// Describes the first field that is invalid on its own, since croner's errors name no field.
fn invalid_field(parser: &CronParser, fields: &[&str]) -> Option<String> {
    fields.iter().zip(FIELDS).enumerate().find_map(|(index, (field, (name, values)))| {
        let mut alone = ["*"; FIELDS.len()];
        alone[index] = field;
        parser.parse(&alone.join(" ")).err()?;
        Some(format!(
            "'{field}' is not a valid {name}; use {values}, or a list, rising range or step of these"
        ))
    })
}
