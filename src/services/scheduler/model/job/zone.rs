//! Time zones, by the names that Chronos takes from Java. The rules come from the database in the
//! binary, so that all schedulers compute the same times.

use jiff::tz::{Offset, TimeZone, TimeZoneDatabase};

/// Java's abbreviations (`ZoneId.SHORT_IDS`) that are not in the IANA database.
const SHORT_NAMES: [(&str, &str); 25] = [
    ("ACT", "Australia/Darwin"),
    ("AET", "Australia/Sydney"),
    ("AGT", "America/Argentina/Buenos_Aires"),
    ("ART", "Africa/Cairo"),
    ("AST", "America/Anchorage"),
    ("BET", "America/Sao_Paulo"),
    ("BST", "Asia/Dhaka"),
    ("CAT", "Africa/Harare"),
    ("CNT", "America/St_Johns"),
    ("CST", "America/Chicago"),
    ("CTT", "Asia/Shanghai"),
    ("EAT", "Africa/Addis_Ababa"),
    ("ECT", "Europe/Paris"),
    ("IET", "America/Indiana/Indianapolis"),
    ("IST", "Asia/Kolkata"),
    ("JST", "Asia/Tokyo"),
    ("MIT", "Pacific/Apia"),
    ("NET", "Asia/Yerevan"),
    ("NST", "Pacific/Auckland"),
    ("PLT", "Asia/Karachi"),
    ("PNT", "America/Phoenix"),
    ("PRT", "America/Puerto_Rico"),
    ("PST", "America/Los_Angeles"),
    ("SST", "Pacific/Guadalcanal"),
    ("VST", "Asia/Ho_Chi_Minh"),
];

/// Minimum similarity of names for a suggestion, from 0 to 1.
const MIN_SIMILARITY: f64 = 0.85;
/// No zone has a longer name.
const MAX_LENGTH: usize = 40;

/// # Errors
/// There is no such zone. The message suggests a similar name.
pub fn find(name: &str) -> Result<TimeZone, String> {
    let short = SHORT_NAMES.iter().find(|(short, _)| *short == name);
    let zone = TimeZoneDatabase::bundled().get(short.map_or(name, |(_, full)| full));
    let zone = zone.ok().filter(|zone| !zone.is_unknown()).or_else(|| fixed(name));
    zone.ok_or_else(|| match nearest(name) {
        Some(nearest) => format!("'{name}' is not a time zone; did you mean '{nearest}'?"),
        None => format!("'{name}' is not a time zone; use a name such as Europe/Berlin or UTC"),
    })
}

/// A fixed offset such as `GMT+2`, `UTC-0730` or `+05:30`.
fn fixed(name: &str) -> Option<TimeZone> {
    let offset = name.strip_prefix("GMT").or_else(|| name.strip_prefix("UTC")).unwrap_or(name);
    let sign = if offset.starts_with('-') { -1 } else { 1 };
    let digits = offset.strip_prefix(['+', '-'])?;
    let (hours, minutes) = match digits.split_once(':') {
        Some(parts) => parts,
        None if digits.len() > 2 => digits.split_at_checked(digits.len() - 2)?,
        None => (digits, "0"),
    };
    let number = |text: &str, limit: u8| text.parse::<u8>().ok().filter(|n| *n < limit);
    let minutes = i32::from(number(hours, 24)?) * 60 + i32::from(number(minutes, 60)?);
    Offset::from_seconds(sign * minutes * 60).ok().map(TimeZone::fixed)
}

fn nearest(name: &str) -> Option<String> {
    let name = Some(name.to_lowercase()).filter(|name| name.len() <= MAX_LENGTH)?;
    let database = TimeZoneDatabase::bundled();
    let rated = database.available().map(|zone| {
        let lower = zone.as_str().to_lowercase();
        let city = lower.rsplit('/').next().unwrap_or_default();
        let similarity = |other| strsim::normalized_damerau_levenshtein(&name, other);
        (similarity(&lower).max(similarity(city)), zone.as_str().to_owned())
    });
    let similar = rated.filter(|(similarity, _)| *similarity >= MIN_SIMILARITY);
    similar.max_by(|(a, _), (b, _)| a.total_cmp(b)).map(|(_, zone)| zone)
}
