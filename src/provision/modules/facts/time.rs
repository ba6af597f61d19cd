use super::Facts;
use jiff::ZonedDateTime;
use serde_json::json;

/// The fact `date_time`.
pub fn facts() -> Facts {
    let now = ZonedDateTime::now();
    let utc = now.with_time_zone(jiff::tz::TimeZone::UTC);
    let local = |format: &str| now.strftime(format).to_string();
    let in_utc = |format: &str| utc.strftime(format).to_string();
    let epoch = now.timestamp().as_second();
    let facts = json!({
        "date": local("%Y-%m-%d"),
        "time": local("%H:%M:%S"),
        "year": local("%Y"),
        "month": local("%m"),
        "day": local("%d"),
        "hour": local("%H"),
        "minute": local("%M"),
        "second": local("%S"),
        "weekday": local("%A"),
        "weekday_number": local("%w"),
        "weeknumber": local("%W"),
        "epoch": epoch.to_string(),
        // As in Ansible, `epoch_int` is a string despite its name.
        "epoch_int": epoch.to_string(),
        "iso8601": in_utc("%Y-%m-%dT%H:%M:%SZ"),
        "iso8601_micro": in_utc("%Y-%m-%dT%H:%M:%S.%6fZ"),
        "iso8601_basic": local("%Y%m%dT%H%M%S%6f"),
        "iso8601_basic_short": local("%Y%m%dT%H%M%S"),
        "tz": local("%Z"),
        "tz_dst": dst_abbreviation(&now),
        "tz_offset": local("%z"),
    });
    Facts::from_iter([("date_time".to_owned(), facts)])
}

/// The time zone abbreviation during DST, such as `CEST`. In the southern hemisphere, DST is in January.
fn dst_abbreviation(now: &ZonedDateTime) -> String {
    let first_of = |month| now.with().month(month).day(1).build().unwrap_or_else(|_| now.clone());
    let (january, july) = (first_of(1), first_of(7));
    let summer = if january.offset() > july.offset() { january } else { july };
    summer.strftime("%Z").to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use jiff::{Timestamp, tz::TimeZone};

    #[test]
    fn dst_abbreviation_is_the_same_all_year_in_both_hemispheres() {
        for (zone, summer) in [
            ("CET-1CEST,M3.5.0,M10.5.0/3", "CEST"),
            ("AEST-10AEDT,M10.1.0,M4.1.0/3", "AEDT"),
            ("UTC0", "UTC"),
        ] {
            let zone = TimeZone::posix(zone).unwrap();
            for day in [0, 180] {
                let now =
                    Timestamp::from_second(day * 86_400).unwrap().to_zoned_datetime(zone.clone());
                assert_eq!(dst_abbreviation(&now), summer, "{now}");
            }
        }
    }
}
