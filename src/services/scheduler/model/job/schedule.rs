use super::cron::CronTimes;
use super::interval::{IntervalTimes, to_iso_8601};
use super::zone;
use crate::model::Timestamp;
use jiff::tz::TimeZone;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The schedule of a job that only runs by hand.
const MANUAL: &str = "@manual";
const MAX_LENGTH: usize = 500;

/// The times at which a job is due. Schedules with the same text and zone are equal.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(try_from = "Source", into = "Source")]
pub struct Schedule {
    source: Source,
    times: Arc<Times>,
}

/// The stored form.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct Source {
    text: String,
    /// Empty: the offset of the start, or else UTC.
    zone: String,
    /// When the schedule was defined.
    since: Timestamp,
}

#[derive(Debug)]
enum Times {
    Cron(Box<CronTimes>),
    Interval(Box<IntervalTimes>),
    Manual,
}

impl Schedule {
    /// # Errors
    /// The cause, for users.
    pub fn parse(text: &str, zone: &str, now: Timestamp) -> Result<Self, String> {
        if text.len() > MAX_LENGTH {
            return Err(format!("must not be longer than {MAX_LENGTH} characters"));
        }
        let read = |text| Self::try_from(Source { text, zone: zone.to_owned(), since: now });
        // The standard form is stored, since earlier versions of mesoform read no other.
        let converted = || read(to_iso_8601(text.trim())?).ok();
        let schedule = read(text.trim().to_owned()).or_else(|error| converted().ok_or(error))?;
        if matches!(*schedule.times, Times::Cron(_)) && schedule.first().is_none() {
            return Err(format!("'{text}' never occurs, since these months have no such day"));
        }
        Ok(schedule)
    }

    pub fn text(&self) -> &str {
        &self.source.text
    }

    pub fn zone_name(&self) -> &str {
        &self.source.zone
    }

    pub fn defined_at(&self) -> Timestamp {
        self.source.since
    }

    /// The first time. That of an interval may be in the past.
    pub fn first(&self) -> Option<Timestamp> {
        match &*self.times {
            Times::Interval(times) => times.first().map(Timestamp::from),
            Times::Cron(_) | Times::Manual => self.after(self.source.since),
        }
    }

    /// The first time that is later than `time`.
    pub fn after(&self, time: Timestamp) -> Option<Timestamp> {
        let next = match &*self.times {
            Times::Cron(times) => times.after(time.into()),
            Times::Interval(times) => times.after(time.into()),
            Times::Manual => None,
        };
        next.map(Timestamp::from)
    }

    /// The last time up to `now`, where `first` is an earlier time of the schedule. The search
    /// halves the range, since it may span millions of times.
    pub fn latest(&self, first: Timestamp, now: Timestamp) -> Timestamp {
        let passed_after = |time| self.after(time).filter(|next| *next <= now);
        let (mut latest, mut end) = (first, now);
        while let Some(next) = passed_after(latest) {
            let middle = next.plus_millis((end.millis() - next.millis()).max(0) / 2);
            match passed_after(middle) {
                Some(later) => latest = later,
                None => (latest, end) = (next, middle),
            }
        }
        latest
    }

    /// The text as Chronos shows it: an interval starts at the `next` time, and counts the
    /// remaining ones.
    pub fn remainder(&self, next: Option<Timestamp>) -> String {
        match self.interval() {
            Some(times) if times.starts_at_once || next != self.first() => {
                times.remainder(next.map(Into::into))
            }
            _ => self.source.text.clone(),
        }
    }

    /// Whether the first time is that of the definition.
    pub fn starts_at_once(&self) -> bool {
        self.interval().is_some_and(|times| times.starts_at_once)
    }

    /// Whether the zone overrides a different offset in the text.
    pub fn ignores_offset(&self) -> bool {
        self.interval().is_some_and(|times| times.ignores_offset)
    }

    /// `time` on the clocks of the schedule's zone: `Mon 2030-01-07 02:30:00 CET`.
    pub fn local_time(&self, time: Timestamp) -> String {
        let zone = match &*self.times {
            Times::Cron(times) => times.zone().clone(),
            Times::Interval(times) => times.zone().clone(),
            Times::Manual => TimeZone::UTC,
        };
        let time = jiff::Timestamp::from(time).to_zoned_datetime(zone);
        time.strftime("%a %Y-%m-%d %H:%M:%S %Z").to_string()
    }

    fn interval(&self) -> Option<&IntervalTimes> {
        match &*self.times {
            Times::Interval(times) => Some(times),
            Times::Cron(_) | Times::Manual => None,
        }
    }
}

impl PartialEq for Schedule {
    fn eq(&self, other: &Self) -> bool {
        (self.text(), self.zone_name()) == (other.text(), other.zone_name())
    }
}

impl TryFrom<Source> for Schedule {
    type Error = String;

    fn try_from(source: Source) -> Result<Self, String> {
        let Source { text, zone, since } = &source;
        let zone = (!zone.is_empty()).then(|| zone::find(zone)).transpose()?;
        let times = if text == MANUAL {
            Times::Manual
        } else if text.starts_with('R') {
            Times::Interval(Box::new(IntervalTimes::parse(text, zone, (*since).into())?))
        } else {
            Times::Cron(Box::new(CronTimes::parse(text, zone.unwrap_or(TimeZone::UTC))?))
        };
        Ok(Self { source, times: Arc::new(times) })
    }
}

impl From<Schedule> for Source {
    fn from(schedule: Schedule) -> Self {
        schedule.source
    }
}
