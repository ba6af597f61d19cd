//! What some methods of times return. Variables cannot hold these values.

use super::{Moment, format};
use crate::function::function;
use jiff::tz::Offset;
use mesoform_value::{Error, Object, Result, Value};
use std::rc::Rc;

/// The names of [`Moment::fields`].
pub const FIELDS: [&str; 7] = ["year", "month", "day", "hour", "minute", "second", "microsecond"];

pub fn unsupported<T>(type_name: &str, name: &str) -> Result<T> {
    Err(Error::unsupported(format!("the attribute '{name}' of a {type_name} is not supported")))
}

pub struct Zone(pub Offset);

impl Zone {
    /// The offset of an argument that is a time zone or none.
    pub fn offset(argument: Option<Value>) -> Result<Option<Offset>> {
        let offset = |zone: Value| {
            zone.as_object::<Self>()
                .map(|zone| zone.0)
                .ok_or_else(|| zone.wrong_type("a time zone"))
        };
        argument.filter(|zone| !zone.is_none()).map(offset).transpose()
    }
}

impl Object for Zone {
    fn type_name(&self) -> &'static str {
        "timezone"
    }

    fn attribute(self: Rc<Self>, name: &str) -> Result<Option<Value>> {
        match name {
            "utc" => Ok(Some(Value::object(Self(Offset::UTC)))),
            _ => unsupported(self.type_name(), name),
        }
    }

    fn to_text(&self) -> Result<String> {
        Ok(format::zone_name(self.0))
    }
}

pub struct TimeOfDay(Moment);

impl TimeOfDay {
    pub(super) fn value(moment: Moment) -> Value {
        // The date that Python's `strftime` shows.
        let time = jiff::civil::date(1900, 1, 1).to_datetime(moment.time.time());
        Value::object(Self(Moment { time, ..moment }))
    }
}

impl Object for TimeOfDay {
    fn type_name(&self) -> &'static str {
        "time"
    }

    fn attribute(self: Rc<Self>, name: &str) -> Result<Option<Value>> {
        Ok(Some(match (name, FIELDS.iter().position(|field| *field == name)) {
            (_, Some(at @ 3..)) => self.0.fields()[at].into(),
            ("isoformat", _) => function(move |args| {
                let ([], [timespec]) = args.bind([], ["timespec"])?;
                format::iso_time(self.0, timespec.as_ref().map_or(Ok("auto"), Value::require_str)?)
                    .map(Value::from)
            }),
            ("strftime", _) => function(move |args| {
                let ([format], []) = args.bind(["format"], [])?;
                super::strftime(&self.0.into(), format.require_str()?).map(Value::from)
            }),
            _ => return unsupported(self.type_name(), name),
        }))
    }

    fn to_text(&self) -> Result<String> {
        format::iso_time(self.0, "auto")
    }
}
