//! Attributes and methods. Templates cannot name the classes, so they call class methods on values: `now().fromtimestamp(0)`.

use super::arithmetic::{MAX_DAYS, duration};
use super::objects::{FIELDS, TimeOfDay, Zone, unsupported};
use super::{DAY, Moment, SECOND, format, local_offset, offset_micros, strptime};
use crate::environment::Env;
use crate::function::function;
use crate::python::{self, Operator};
use jiff::tz::Offset;
use mesoform_value::{Args, Error, List, Result, Value};
use std::rc::Rc;

type Method = fn(&Env, Moment, Args) -> Result<Value>;

/// The number of 1970-01-01, if 0001-01-01 has the number 1.
const EPOCH_ORDINAL: i128 = 719_163;

/// An attribute or bound method of a date, time or duration. `None` for other values.
pub fn attribute(env: &Env, value: &Value, name: &str) -> Result<Option<Value>> {
    if let Value::Duration(duration) = value {
        return of_duration(duration.as_micros(), name);
    }
    let Some(moment) = Moment::of(value) else { return Ok(None) };
    let has_time = matches!(value, Value::DateTime(..));
    let same_type = move |result| match result {
        Value::DateTime(time, _) if !has_time => Value::Date(time.date()),
        other => other,
    };
    if let Some(at) = FIELDS.iter().position(|field| *field == name) {
        return Ok((has_time || at < 3).then(|| moment.fields()[at].into()));
    }
    if let Some(method) = time_method(name).filter(|_| has_time).or_else(|| date_method(name)) {
        let env = Rc::clone(env);
        return Ok(Some(function(move |args| method(&env, moment, args).map(same_type))));
    }
    Ok(Some(same_type(match (name, has_time) {
        ("fold", true) => 0.into(),
        ("max", _) => Moment::from_fields([9999, 12, 31, 23, 59, 59, 999_999], None)?.into(),
        ("min", _) => Moment::from_fields([1, 1, 1, 0, 0, 0, 0], None)?.into(),
        ("resolution", _) => duration(if has_time { 1 } else { DAY })?,
        ("tzinfo", true) => moment.offset.map(Zone).map(Value::object).into(),
        ("combine", true) | ("fromisocalendar", _) => {
            return unsupported(value.type_name(), name);
        }
        _ => return Ok(None),
    })))
}

fn of_duration(micros: i128, name: &str) -> Result<Option<Value>> {
    Ok(Some(match name {
        "days" => micros.div_euclid(DAY).into(),
        "max" => duration((MAX_DAYS + 1) * DAY - 1)?,
        "min" => duration(-MAX_DAYS * DAY)?,
        "microseconds" => micros.rem_euclid(SECOND).into(),
        "resolution" => duration(1)?,
        "seconds" => (micros.rem_euclid(DAY) / SECOND).into(),
        "total_seconds" => function(move |args| plain(args, seconds(micros)?)),
        _ => return Ok(None),
    }))
}

fn seconds(micros: i128) -> Result<Value> {
    python::operate(Operator::Divide, &micros.into(), &SECOND.into())
}

/// The result of a method without parameters.
fn plain(args: Args, result: impl Into<Value>) -> Result<Value> {
    args.none().map(|()| result.into())
}

fn only(args: Args) -> Result<Value> {
    args.unnamed()?.bind(["value"], []).map(|([value], [])| value)
}

/// Times inherit these methods.
fn date_method(name: &str) -> Option<Method> {
    Some(match name {
        "ctime" => |env, moment, args| {
            plain(args, moment.strftime(env, &format!("%a %b %e %T {:04}", moment.time.year()))?)
        },
        "fromisoformat" => |_, _, args| from_iso(only(args)?.require_str()?, "0000-00-00".len()),
        "fromordinal" => |_, _, args| {
            let days = i128::from(only(args)?.require_i64()?) - EPOCH_ORDINAL;
            Moment::from_micros(days * DAY, None).map(Value::from)
        },
        "fromtimestamp" => {
            |env, _, args| in_zone(env, Some(only(args)?.require_f64()?.floor()), None)
        }
        "isocalendar" => |_, moment, args| {
            let iso = moment.time.iso_week_date();
            let items =
                [iso.year(), iso.week().into(), iso.weekday().to_monday_one_offset().into()];
            let items = List::from_iter(items.map(Value::from));
            plain(args, Value::Tuple(items.with_fields(&["year", "week", "weekday"])))
        },
        "isoformat" => |_, moment, args| plain(args, moment.time.date().to_string()),
        "isoweekday" => |_, moment, args| plain(args, moment.time.weekday().to_monday_one_offset()),
        "replace" => |_, moment, args| replace(moment, &args.bind([], ["year", "month", "day"])?.1),
        "strftime" => {
            |env, moment, args| moment.strftime(env, args.bind(["format"], [])?.0[0].require_str()?)
        }
        "timetuple" => |_, moment, args| plain(args, time_tuple(moment, -1)),
        "today" => |env, _, args| plain(args, in_zone(env, None, None)?),
        "toordinal" => {
            |_, moment, args| plain(args, moment.naive().micros().div_euclid(DAY) + EPOCH_ORDINAL)
        }
        "weekday" => |_, moment, args| plain(args, moment.time.weekday().to_monday_zero_offset()),
        _ => return None,
    })
}

fn time_method(name: &str) -> Option<Method> {
    Some(match name {
        "astimezone" => |env, moment, args| {
            let (([], [zone]), micros) = (args.bind([], ["tz"])?, moment.aware(env)?.micros());
            let offset = Zone::offset(zone)?.map_or_else(|| local_offset(env, micros), Ok)?;
            Moment::from_micros(micros, Some(offset)).map(Value::from)
        },
        "date" => |_, moment, args| plain(args, Value::Date(moment.time.date())),
        "dst" => |_, _, args| plain(args, Value::None),
        "fromisoformat" => |_, _, args| from_iso(only(args)?.require_str()?, usize::MAX),
        "fromtimestamp" => |env, _, args| {
            let ([second], [zone]) = args.bind(["timestamp"], ["tz"])?;
            in_zone(env, Some(second.require_f64()?), zone)
        },
        "isoformat" => isoformat,
        "now" => {
            |env, _, args| args.bind([], ["tz"]).and_then(|([], [zone])| in_zone(env, None, zone))
        }
        "replace" => |_, mut moment, mut args| {
            if let Some(zone) = args.take("tzinfo") {
                moment.offset = Zone::offset(Some(zone))?;
            }
            replace(moment, &args.bind([], FIELDS)?.1)
        },
        "strptime" => |_, _, args| {
            let ([text, format], []) = args.unnamed()?.bind(["text", "format"], [])?;
            strptime(text.require_str()?, format.require_str()?)
        },
        "time" => |_, moment, args| plain(args, TimeOfDay::value(moment.naive())),
        "timestamp" => |env, moment, args| plain(args, seconds(moment.aware(env)?.micros())?),
        "timetz" => |_, moment, args| plain(args, TimeOfDay::value(moment)),
        "tzname" => |_, moment, args| plain(args, moment.offset.map(format::zone_name)),
        "utcfromtimestamp" => |env, _, args| {
            Ok(Moment::at(env, Some(only(args)?.require_f64()?), Some(Offset::UTC))?.naive().into())
        },
        "utcnow" => |env, _, args| plain(args, Moment::at(env, None, Some(Offset::UTC))?.naive()),
        "utctimetuple" => |_, moment, args| {
            plain(args, time_tuple(Moment::from_micros(moment.micros(), None)?, 0))
        },
        "utcoffset" => |_, moment, args| {
            plain(args, moment.offset.map(offset_micros).map(duration).transpose()?)
        },
        _ => return None,
    })
}

/// Without a zone, it is the local time without an offset.
fn in_zone(env: &Env, second: Option<f64>, zone: Option<Value>) -> Result<Value> {
    let offset = Zone::offset(zone)?;
    Ok(Value::DateTime(Moment::at(env, second, offset)?.time, offset))
}

fn time_tuple(moment: Moment, tm_isdst: i64) -> Value {
    const NAMES: &[&str] = &[
        "tm_year", "tm_mon", "tm_mday", "tm_hour", "tm_min", "tm_sec", "tm_wday", "tm_yday",
        "tm_isdst",
    ];
    let days = [
        moment.time.weekday().to_monday_zero_offset().into(),
        moment.time.day_of_year().into(),
        tm_isdst,
    ];
    let items: List = moment.fields().into_iter().take(6).chain(days).map(Value::from).collect();
    Value::Tuple(items.with_fields(NAMES))
}

fn replace(moment: Moment, new: &[Option<Value>]) -> Result<Value> {
    let mut fields = moment.fields();
    for (field, new) in fields.iter_mut().zip(new) {
        *field = new.as_ref().map_or(Ok(*field), Value::require_i64)?;
    }
    Moment::from_fields(fields, moment.offset).map(Value::from)
}

fn isoformat(_: &Env, moment: Moment, args: Args) -> Result<Value> {
    let ([], [separator, timespec]) = args.bind([], ["sep", "timespec"])?;
    let separator = separator.as_ref().map_or(Ok("T"), Value::require_str)?;
    if separator.chars().count() != 1 {
        return Err(Error::failed("the separator must be one character"));
    }
    let time = format::iso_time(moment, timespec.as_ref().map_or(Ok("auto"), Value::require_str)?)?;
    Ok(format!("{}{separator}{time}", moment.time.date()).into())
}

/// Reads the spellings that ISO 8601 and YAML share.
fn from_iso(text: &str, max_length: usize) -> Result<Value> {
    let is_iso =
        text.len() <= max_length && text.find(':').is_none_or(|at| at == "0000-00-00T00".len());
    let moment = mesoform_yaml::timestamp(text).as_ref().and_then(Moment::of).filter(|_| is_iso);
    moment.map(Value::from).ok_or_else(|| {
        Error::unsupported(format!("cannot read '{text}'; use to_datetime with a format"))
    })
}
