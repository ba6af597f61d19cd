//! An entry of a journal, from systemd's Journal JSON Format.

use crate::Service;
use jiff::Timestamp;
use serde::Serialize;
use serde_json::Value;

/// The fields that [`LogEntry::parse`] needs besides the time and the cursor, which `journalctl` always prints.
pub(super) const FIELDS: &str = "MESSAGE,PRIORITY,UNIT,_SYSTEMD_UNIT,COREDUMP_UNIT";

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LogEntry {
    /// By the host's clock.
    pub time: Timestamp,
    pub host: String,
    pub service: Option<Service>,
    /// As in syslog: 3 is an error, 4 a warning, 6 information.
    pub priority: u8,
    pub message: String,
}

impl LogEntry {
    /// The entry in a line, and its cursor.
    pub(super) fn parse(host: &str, line: &[u8]) -> Option<(Self, String)> {
        let fields: Value = serde_json::from_slice(line).ok()?;
        let field = |name: &str| fields.get(name).and_then(Value::as_str);
        // systemd's own messages name the unit in `UNIT`.
        let unit = field("UNIT").or(field("COREDUMP_UNIT")).or(field("_SYSTEMD_UNIT"));
        let entry = Self {
            time: Timestamp::from_microsecond(field("__REALTIME_TIMESTAMP")?.parse().ok()?).ok()?,
            host: host.to_owned(),
            service: unit.and_then(|unit| {
                unit.strip_prefix("mesoform-")?.strip_suffix(".service")?.parse().ok()
            }),
            priority: field("PRIORITY").and_then(|number| number.parse().ok()).unwrap_or(6),
            message: fields.get("MESSAGE").map(text_of).unwrap_or_default(),
        };
        Some((entry, field("__CURSOR")?.to_owned()))
    }
}

/// A value with control characters or invalid UTF-8 is an array of bytes, and a repeated field an array of values.
fn text_of(value: &Value) -> String {
    let Some(items) = value.as_array() else {
        return value.as_str().unwrap_or_default().to_owned();
    };
    match items.iter().map(|item| u8::try_from(item.as_u64()?).ok()).collect::<Option<Vec<u8>>>() {
        Some(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
        None => items.iter().map(text_of).collect::<Vec<_>>().join("\n"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_forms_of_a_message_are_read() {
        for (json, expected) in [
            (r#""a""#, "a"),
            ("[97,27,255]", "a\x1b\u{fffd}"),
            (r#"["a",[98]]"#, "a\nb"),
            ("null", ""),
        ] {
            let line = format!(
                r#"{{"__CURSOR":"s=1","__REALTIME_TIMESTAMP":"1500000","UNIT":"mesoform-dns.service","MESSAGE":{json}}}"#
            );
            let (entry, cursor) = LogEntry::parse("h1", line.as_bytes()).unwrap();
            assert_eq!(
                (&*entry.message, entry.service, entry.time.as_millisecond(), &*cursor),
                (expected, Some(Service::Dns), 1500, "s=1")
            );
        }
        for line in [
            "-- No entries --",
            "[]",
            "{}",
            r#"{"__CURSOR":"","__REALTIME_TIMESTAMP":"9223372036854775807"}"#,
        ] {
            assert_eq!(LogEntry::parse("h1", line.as_bytes()), None);
        }
    }
}
