//! Times on the command line, as journalctl, Docker and kubectl take them.

use jiff::civil::{DateTime, Time};
use jiff::{Span, Timestamp, ZonedDateTime};

#[derive(Debug, Clone, Copy, Default, clap::Args)]
pub struct Period {
    /// Begin at this time: 10m, yesterday, 03:00, "2026-03-01 14:30"
    #[arg(long, value_name = "TIME", value_parser = parse, allow_hyphen_values = true)]
    pub since: Option<Timestamp>,
    /// End at this time
    #[arg(long, value_name = "TIME", value_parser = parse, allow_hyphen_values = true)]
    pub until: Option<Timestamp>,
}

impl Period {
    pub fn is_set(self) -> bool {
        self.since.or(self.until).is_some()
    }

    pub fn contains(self, time: Timestamp) -> bool {
        self.since.is_none_or(|since| since <= time) && self.until.is_none_or(|until| time <= until)
    }

    /// Why the period contains no time of the past.
    pub fn warning(self) -> Option<String> {
        let since = self.since?;
        let end = if self.until.is_some_and(|until| until < since) {
            "after --until"
        } else {
            (since > Timestamp::now()).then_some("in the future")?
        };
        Some(format!("--since is {since:.0}, which is {end}; a time without a date means today"))
    }
}

/// A duration is in the past. A time without an offset is in this machine's time zone.
pub fn parse(text: &str) -> Result<Timestamp, &'static str> {
    let expected = "expected a duration (10m, 2h, \"3 days ago\"), today, yesterday, or a time (14:30, \"2026-03-01 14:30\", \
        2026-03-01T14:30:00Z)";
    parse_at(text, &ZonedDateTime::now()).ok_or(expected)
}

/// Like [`parse`], but a day means its last second.
pub fn parse_end(text: &str) -> Result<Timestamp, &'static str> {
    end_of_day(text, &ZonedDateTime::now()).map_or_else(|| parse(text), Ok)
}

fn end_of_day(text: &str, now: &ZonedDateTime) -> Option<Timestamp> {
    let day = match text.trim().to_lowercase().as_str() {
        "today" => now.date().to_string(),
        "yesterday" => now.date().yesterday().ok()?.to_string(),
        other => other.to_owned(),
    };
    parse_at(&format!("{day}T23:59:59"), now)
}

fn parse_at(text: &str, now: &ZonedDateTime) -> Option<Timestamp> {
    let text = text.trim().to_lowercase().replace(" utc", "z");
    let local =
        |time: DateTime| Some(time.to_zoned_datetime(now.time_zone().clone()).ok()?.timestamp());
    if let Some(seconds) = text.strip_prefix('@') {
        return Timestamp::from_second(seconds.parse().ok()?).ok();
    }
    match text.as_str() {
        "now" => Some(now.timestamp()),
        "today" => local(now.date().into()),
        "yesterday" => local(now.date().yesterday().ok()?.into()),
        // A number alone could be minutes, an hour of the day, or a date.
        _ if text.bytes().all(|byte| byte.is_ascii_digit()) => None,
        _ if text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b':' | b'.')) => {
            let padding = if text.find(':') == Some(1) { "0" } else { "" };
            local(now.date().to_datetime(format!("{padding}{text}").parse::<Time>().ok()?))
        }
        _ => (text.parse().ok())
            .or_else(|| local(text.parse().ok()?))
            .or_else(|| Some(now.checked_sub(text.parse::<Span>().ok()?.abs()).ok()?.timestamp())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn parsed(text: &str) -> Option<String> {
        parse_at(text, &"2026-03-10T12:00:00+02:00[+02:00]".parse().unwrap())
            .map(|time| time.to_string())
    }

    #[test]
    fn forms_of_other_tools_are_understood() {
        for text in [
            "150m",
            "2h30m",
            "-150min",
            "2.5h",
            "2 Hours 30 minutes ago",
            "9:30",
            "09:30:00",
            " 2026-03-10 09:30 ",
            "2026-03-10 09:30:00.000",
            "2026-03-10T07:30:00Z",
            "2026-03-10 07:30:00 UTC",
            "2026-03-10T08:30+01:00",
            "@1773127800",
        ] {
            assert_eq!(parsed(text).as_deref(), Some("2026-03-10T07:30:00Z"), "{text}");
        }
        for text in ["Yesterday", "2026-03-09", "1d 12h"] {
            assert_eq!(parsed(text).as_deref(), Some("2026-03-08T22:00:00Z"), "{text}");
        }
        for text in ["", "10", "soon", "25:00", "19000 years", "1h; reboot"] {
            assert_eq!(parsed(text), None, "{text}");
        }
    }

    #[test]
    fn a_day_can_mean_its_end() {
        let end = |text| {
            Some(
                end_of_day(text, &"2026-03-10T12:00:00+02:00[+02:00]".parse().unwrap())?
                    .to_string(),
            )
        };
        assert_eq!(
            ["Yesterday", "2026-03-09"].map(|it| end(it).unwrap()),
            ["2026-03-09T21:59:59Z"; 2]
        );
        assert_eq!(["2h", "9:30", "2026-03-09 10:00"].map(end), [None, None, None]);
    }

    proptest! {
        #[test]
        fn each_result_can_be_given_again(text in "[-@ :.0-9dhmyTZé]{0,12}") {
            if let Some(time) = parsed(&text) {
                prop_assert_eq!(parsed(&time), Some(time));
            }
        }
    }
}
