//! Times: `now()`, and the filters `strftime` and `to_datetime`. Clock and time zone are those of the operator's machine,
//! also for templates that a host renders.

use super::environment::{Arguments, failed, scope};
use super::scope::ScopeData;
use super::subtraction;
use jiff::fmt::strtime;
use jiff::tz::{Offset, TimeZone};
use jiff::{Timestamp, ZonedDateTime};
use minijinja::value::{DynObject, Kwargs, Object, ObjectRepr, Rest, from_args};
use minijinja::{Environment, Error, ErrorKind, State, Value, context};
use serde_json::{Value as Json, json};
use std::fmt;
use std::sync::Arc;

pub fn add(environment: &mut Environment<'static>) {
    environment.add_function("now", |state: &State<'_, '_>, args: Rest<Value>, kwargs: Kwargs| {
        let call_args = Arguments::new(args, &kwargs)?;
        let now = time_in_operator_zone(&scope(state)?, None)?;
        let now = if call_args.flag(0, "utc") { now.with_time_zone(TimeZone::UTC) } else { now };
        match call_args.text(1, "fmt") {
            Some(format) => formatted(&format, &now).map(Value::from),
            None => Ok(Value::from_object(DateTime(now))),
        }
    });
    environment.add_filter(
        "strftime",
        |state: &State<'_, '_>, format: String, args: Rest<Value>, kwargs: Kwargs| {
            let call_args = Arguments::new(args, &kwargs)?;
            let second = call_args.get(0, "second").filter(|second| !second.is_null());
            let second = second.map(|second| number(second).ok_or_else(|| not_a_time(second)));
            let time = time_in_operator_zone(&scope(state)?, second.transpose()?)?;
            let is_utc = call_args.flag(1, "utc");
            formatted(&format, &if is_utc { time.with_time_zone(TimeZone::UTC) } else { time })
        },
    );
    environment.add_filter("to_datetime", |text: String, format: Option<String>| {
        let format = format.unwrap_or_else(|| "%Y-%m-%d %H:%M:%S".to_owned());
        let read = |format: &str| strtime::parse(format, &text).and_then(|time| time.to_datetime());
        // jiff cannot parse zone names (`%Z`), so match `UTC` and `GMT` literally. As in Python,
        // the zone name does not change the time.
        let time = read(&format.replace("%Z", "UTC"));
        let time = time.or_else(|_| read(&format.replace("%Z", "GMT")));
        let time = time.and_then(|time| time.to_zoned_datetime(TimeZone::UTC));
        let time = time.map_err(|error| failed(format!("to_datetime: {text}: {error}")))?;
        Ok::<_, Error>(Value::from_object(DateTime(time)))
    });
    environment.add_function(
        subtraction::FUNCTION,
        |state: &State<'_, '_>, left: Value, right: Value| {
            if let Some(difference) = Difference::of(&left, &right) {
                return Ok(Value::from_object(difference));
            }
            for value in [&left, &right].into_iter().filter(|value| value.is_undefined()) {
                // Accessing an undefined value returns minijinja's error, which names the value.
                value.get_item(&Value::from(0))?;
            }
            state.env().compile_expression("left - right")?.eval(context! { left, right })
        },
    );
}

/// Python's `datetime` for the Unix time `second`, or for the current time, in the time zone of the
/// operator's machine.
pub fn datetime(scope: &Arc<ScopeData>, second: Option<f64>) -> Result<Value, Error> {
    time_in_operator_zone(scope, second).map(|time| Value::from_object(DateTime(time)))
}

/// The Unix time `second`, or the current time, in the time zone of the operator's machine.
fn time_in_operator_zone(
    scope: &Arc<ScopeData>,
    second: Option<f64>,
) -> Result<ZonedDateTime, Error> {
    let request = if second.is_some() { "local time" } else { "now" };
    let found = scope.internal_lookup(request, vec![json!(second)])?;
    let field = |name: &str| found.get(name).and_then(Json::as_f64).unwrap_or(0.0);
    let time = Timestamp::from_microsecond((field("second") * 1e6) as i64);
    let offset = Offset::from_seconds(field("offset") as i32);
    let time = time.and_then(|time| Ok(time.to_zoned_datetime(TimeZone::fixed(offset?))));
    time.map_err(|error| failed(error.to_string()))
}

fn formatted(format: &str, time: &ZonedDateTime) -> Result<String, Error> {
    strtime::format(format, time).map_err(|error| failed(error.to_string()))
}

fn number(value: &Json) -> Option<f64> {
    value.as_f64().or_else(|| value.as_str()?.trim().parse().ok())
}

fn not_a_time(value: &Json) -> Error {
    failed(format!("Invalid value for epoch value ({value})"))
}

/// Formats a `datetime` as ISO 8601. `None` for other objects.
pub fn iso(value: &Value) -> Option<String> {
    value.downcast_object_ref::<DateTime>()?.text('T').ok()
}

/// Python's `datetime`.
#[derive(Debug)]
struct DateTime(ZonedDateTime);

impl DateTime {
    /// Formats the time, with microseconds unless they are zero.
    fn text(&self, separator: char) -> Result<String, Error> {
        let fraction = if self.0.subsec_nanosecond() == 0 { "" } else { ".%6f" };
        formatted(&format!("%Y-%m-%d{separator}%H:%M:%S{fraction}"), &self.0)
    }
}

impl Object for DateTime {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Plain
    }

    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let format = match key.as_str()? {
            "year" => "%Y",
            "month" => "%m",
            "day" => "%d",
            "hour" => "%H",
            "minute" => "%M",
            "second" => "%S",
            _ => return None,
        };
        formatted(format, &self.0).ok()?.parse::<i64>().ok().map(Value::from)
    }

    fn call_method(
        self: &Arc<Self>,
        _: &mut State<'_, '_>,
        method: &str,
        args: &[Value],
    ) -> Result<Value, Error> {
        match method {
            "date" => formatted("%Y-%m-%d", &self.0).map(Value::from),
            "isoformat" => self.text('T').map(Value::from),
            "strftime" => {
                let (format,): (String,) = from_args(args)?;
                formatted(&format, &self.0).map(Value::from)
            }
            "timestamp" => Ok(Value::from(self.0.timestamp().as_microsecond() as f64 / 1e6)),
            _ => Err(Error::from(ErrorKind::UnknownMethod)),
        }
    }

    fn custom_cmp(self: &Arc<Self>, other: &DynObject) -> Option<std::cmp::Ordering> {
        // Ansible's times have no time zone, so the local times are compared.
        Some(self.0.datetime().cmp(&other.downcast_ref::<Self>()?.0.datetime()))
    }

    fn render(self: &Arc<Self>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text(' ').map_err(|_| fmt::Error)?)
    }
}

/// Python's `timedelta`, in microseconds.
#[derive(Debug)]
struct Difference(i64);

impl Difference {
    /// `None` if one of the values is not a time.
    fn of(left: &Value, right: &Value) -> Option<Self> {
        let [left, right] = [left, right].map(|value| value.downcast_object_ref::<DateTime>());
        let difference = left?.0.datetime().duration_since(right?.0.datetime());
        i64::try_from(difference.as_micros()).ok().map(Self)
    }

    /// Days, seconds and microseconds. Only the days can be negative.
    fn parts(&self) -> [i64; 3] {
        const SECOND: i64 = 1_000_000;
        const DAY: i64 = 86_400 * SECOND;
        let rest = self.0.rem_euclid(DAY);
        [self.0.div_euclid(DAY), rest / SECOND, rest % SECOND]
    }
}

impl Object for Difference {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Plain
    }

    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let names = ["days", "seconds", "microseconds"];
        let at = names.iter().position(|name| key.as_str() == Some(*name))?;
        Some(Value::from(self.parts()[at]))
    }

    fn is_true(self: &Arc<Self>) -> bool {
        self.0 != 0
    }

    fn call_method(
        self: &Arc<Self>,
        _: &mut State<'_, '_>,
        method: &str,
        _: &[Value],
    ) -> Result<Value, Error> {
        match method {
            "total_seconds" => Ok(Value::from(self.0 as f64 / 1e6)),
            _ => Err(Error::from(ErrorKind::UnknownMethod)),
        }
    }

    fn custom_cmp(self: &Arc<Self>, other: &DynObject) -> Option<std::cmp::Ordering> {
        Some(self.0.cmp(&other.downcast_ref::<Self>()?.0))
    }

    fn render(self: &Arc<Self>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [days, seconds, microseconds] = self.parts();
        if days != 0 {
            write!(f, "{days} day{}, ", if days.abs() == 1 { "" } else { "s" })?;
        }
        write!(f, "{}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60)?;
        if microseconds != 0 { write!(f, ".{microseconds:06}") } else { Ok(()) }
    }
}
