//! Python's `date`, `datetime` and `timedelta`. The clock and the local time zone are those of the operator's machine.

mod arithmetic;
mod format;
mod methods;
mod objects;
mod parse;

pub use arithmetic::operate;
pub use methods::attribute;
pub use parse::strptime;

use crate::environment::Env;
use crate::python;
use jiff::SignedDuration;
use jiff::civil::{self, DateTime};
use jiff::tz::Offset;
use mesoform_value::{Args, Error, Result, Value};

const EPOCH: DateTime = civil::datetime(1970, 1, 1, 0, 0, 0, 0);
/// In microseconds.
const SECOND: i128 = 1_000_000;
const DAY: i128 = 86_400 * SECOND;

/// A `datetime`, or the start of a `date`.
#[derive(Clone, Copy)]
struct Moment {
    time: DateTime,
    offset: Option<Offset>,
}

impl Moment {
    fn of(value: &Value) -> Option<Self> {
        match *value {
            Value::Date(date) => Some(Self { time: date.into(), offset: None }),
            Value::DateTime(time, offset) => Some(Self { time, offset }),
            _ => None,
        }
    }

    /// From year, month, day, hour, minute, second and microsecond.
    fn from_fields(fields: [i64; 7], offset: Option<Offset>) -> Result<Self> {
        let [year @ 1..=9999, small @ .., micros @ 0..=999_999] = fields else {
            return Err(out_of_range());
        };
        let [month, day, hour, minute, second] =
            small.map(|field| i8::try_from(field).unwrap_or(-1));
        let time =
            DateTime::new(year as i16, month, day, hour, minute, second, micros as i32 * 1000);
        Ok(Self { time: time.map_err(|_| out_of_range())?, offset })
    }

    fn fields(self) -> [i64; 7] {
        let time = self.time;
        let [month, day, hour, minute, second] =
            [time.month(), time.day(), time.hour(), time.minute(), time.second()].map(i64::from);
        [
            time.year().into(),
            month,
            day,
            hour,
            minute,
            second,
            (time.subsec_nanosecond() / 1000).into(),
        ]
    }

    /// The opposite of [`Self::micros`].
    fn from_micros(micros: i128, offset: Option<Offset>) -> Result<Self> {
        let local = i64::try_from(micros + offset.map_or(0, offset_micros)).ok();
        let time =
            local.and_then(|local| EPOCH.checked_add(SignedDuration::from_micros(local)).ok());
        Ok(Self { time: time.filter(|time| time.year() > 0).ok_or_else(out_of_range)?, offset })
    }

    /// The Unix time, with UTC in place of a missing offset.
    fn micros(self) -> i128 {
        self.time.duration_since(EPOCH).as_micros() - self.offset.map_or(0, offset_micros)
    }

    /// The Unix time `second`, or the current time, at an offset or in the local time zone.
    fn at(env: &Env, second: Option<f64>, offset: Option<Offset>) -> Result<Self> {
        let Some(second) = second else {
            let now = env.local_time(None)?;
            return Self::from_micros(
                now.timestamp().as_microsecond().into(),
                offset.or(Some(now.offset())),
            );
        };
        if !(-1e12..1e12).contains(&second) {
            return Err(out_of_range());
        }
        let micros = second as i128 * SECOND + (second.fract() * 1e6).round_ties_even() as i128;
        Self::from_micros(micros, Some(offset.map_or_else(|| local_offset(env, micros), Ok)?))
    }

    fn naive(self) -> Self {
        Self { offset: None, ..self }
    }

    /// Adds the local offset if there is none. A time that is repeated or skipped gets the offset before the change.
    fn aware(self, env: &Env) -> Result<Self> {
        if self.offset.is_some() {
            return Ok(self);
        }
        let (before, after) =
            (local_offset(env, self.micros() - DAY)?, local_offset(env, self.micros() + DAY)?);
        let is_valid = |offset| {
            local_offset(env, self.micros() - offset_micros(offset)).map(|found| found == offset)
        };
        let is_after = before != after && !is_valid(before)? && is_valid(after)?;
        Ok(Self { offset: Some(if is_after { after } else { before }), ..self })
    }

    /// In C, `%s` takes each time as a local one.
    fn strftime(self, env: &Env, format: &str) -> Result<Value> {
        format::strftime(self, format, &|| self.naive().aware(env)).map(Value::from)
    }
}

impl From<Moment> for Value {
    fn from(moment: Moment) -> Self {
        Self::DateTime(moment.time, moment.offset)
    }
}

fn offset_micros(offset: Offset) -> i128 {
    i128::from(offset.seconds()) * SECOND
}

fn local_offset(env: &Env, micros: i128) -> Result<Offset> {
    Ok(env.local_time(Some(micros.div_euclid(SECOND) as f64))?.offset())
}

fn out_of_range() -> Error {
    Error::failed("the date or time is out of range")
}

fn utc_if(is_utc: Option<Value>) -> Result<Option<Offset>> {
    Ok(Value::from(is_utc).is_true()?.then_some(Offset::UTC))
}

/// A date or time in the format of a placeholder such as `{:%Y}`.
pub fn strftime(value: &Value, format: &str) -> Result<String> {
    let moment = Moment::of(value).ok_or_else(|| value.wrong_type("a date"))?;
    format::strftime(moment, format, &|| Err(Error::unsupported("%s needs the method strftime")))
}

/// The function `now`.
pub fn now(env: &Env, args: Args) -> Result<Value> {
    let ([], [is_utc, format]) = args.bind([], ["utc", "fmt"])?;
    let now = Moment::at(env, None, utc_if(is_utc)?)?.naive();
    match format {
        Some(format) if format.is_true()? => now.strftime(env, format.require_str()?),
        _ => Ok(now.into()),
    }
}

/// The filter `strftime`. As up to Ansible 2.19, `%z` is the local offset.
pub fn format_seconds(env: &Env, format: Value, args: Args) -> Result<Value> {
    let ([], [second, is_utc]) = args.bind([], ["second", "utc"])?;
    let second =
        second.filter(|second| !second.is_none()).as_ref().map(python::to_float).transpose()?;
    let (format, offset) = (format.require_str()?, utc_if(is_utc)?);
    match Moment::at(env, second, offset)? {
        moment if offset.is_some() => moment.strftime(env, format),
        moment if format.contains("%Z") && moment.offset != Some(Offset::UTC) => {
            Err(Error::unsupported("the name of the local time zone is not known; use %z"))
        }
        moment => format::strftime(moment, format, &|| Ok(moment)).map(Value::from),
    }
}
