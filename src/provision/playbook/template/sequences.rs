//! The lookups `sequence` and `subelements`.

use mesoform_modules::{text_of, to_bool};
use serde_json::{Map, Value as Json, json};

const MAX_ITEMS: usize = 1_000_000;

/// The lookup `subelements`, with terms such as `[users, 'keys']`. Unlike the filter, it passes over the results of
/// skipped tasks, and removes the list of children from each parent.
pub fn subelements_lookup(terms: &[Json]) -> Result<Vec<Json>, String> {
    let (parents, path, skips) = match terms {
        [parents, Json::String(path)] => (parents, path, false),
        [parents, Json::String(path), Json::Object(flags)] => {
            (parents, path, flags.get("skip_missing").and_then(to_bool) == Some(true))
        }
        _ => return Err("it takes a list, the name of a key, and a mapping of flags".to_owned()),
    };
    let has_run = |result: &Json| result.get("skipped").is_none_or(|skipped| skipped == false);
    let parents = match parents {
        _ if !has_run(parents) => json!([]),
        Json::Array(items) => items.iter().filter(|item| has_run(item)).cloned().collect(),
        Json::Object(map) => map.values().filter(|item| has_run(item)).cloned().collect(),
        other => other.clone(),
    };
    let mut pairs = subelements(&parents, path, skips)?;
    let (outer, list) = path.rsplit_once('.').unwrap_or(("", path));
    for pair in &mut pairs {
        let mut keys = outer.split('.').filter(|key| !key.is_empty());
        let parent = keys.try_fold(&mut pair[0], |value, key| value.get_mut(key));
        if let Some(Json::Object(parent)) = parent {
            parent.shift_remove(list);
        }
    }
    Ok(pairs)
}

/// A pair `[parent, child]` for each item of the list at `path` in each parent. With `skips`, the list may be missing.
fn subelements(parents: &Json, path: &str, skips: bool) -> Result<Vec<Json>, String> {
    let parents: Vec<&Json> = match parents {
        Json::Array(items) => items.iter().collect(),
        Json::Object(map) => map.values().collect(),
        _ => return Err("subelements takes a list or a mapping".to_owned()),
    };
    let mut pairs = Vec::new();
    for parent in parents {
        match path.split('.').try_fold(parent, |value, key| value.get(key)) {
            Some(Json::Array(children)) => {
                pairs.extend(children.iter().map(|child| json!([parent, child])));
            }
            None if skips => {}
            _ => {
                return Err(format!("could not find '{path}' key in iterated item {parent}"));
            }
        }
    }
    Ok(pairs)
}

/// The items of `with_sequence`. Each term is like `start=1 end=5 stride=2 format=web%02d`, `5` or `2-10/2:host%02d`.
pub fn sequence(terms: &[Json], options: &Map<String, Json>) -> Result<Vec<Json>, String> {
    if terms.is_empty() && !options.is_empty() {
        return numbers(options);
    }
    let mut items = Vec::new();
    for term in terms {
        let mut options = options.clone();
        options.extend(options_of(&text_of(term))?);
        items.extend(numbers(&options)?);
    }
    Ok(items)
}

fn options_of(term: &str) -> Result<Map<String, Json>, String> {
    if term.contains('=') {
        return crate::words::arguments(term);
    }
    let split = |text, separator| match str::split_once(text, separator) {
        Some((before, after)) if !before.is_empty() => (before, Some(after)),
        _ => (text, None),
    };
    let (range, format) = split(term, ':');
    let (range, stride) = split(range, '/');
    let (start, end) = match split(range, '-') {
        (end, None) => (None, Some(end)),
        (start, end) => (Some(start), end),
    };
    let parts = [("start", start), ("end", end), ("stride", stride), ("format", format)];
    Ok(parts.into_iter().filter_map(|(name, text)| Some((name.to_owned(), json!(text?)))).collect())
}

fn numbers(options: &Map<String, Json>) -> Result<Vec<Json>, String> {
    let known = ["count", "end", "format", "start", "stride"];
    if let Some((name, value)) = options.iter().find(|(name, _)| !known.contains(&name.as_str())) {
        return Err(format!("{name}={} is not supported", text_of(value)));
    }
    let number = |name: &str| -> Result<Option<i64>, String> {
        let Some(text) = options.get(name).map(text_of) else { return Ok(None) };
        let parsed = match text.trim().strip_prefix("0x") {
            Some(hex) => i64::from_str_radix(hex, 16).ok(),
            None => text.trim().parse().ok(),
        };
        parsed.map(Some).ok_or_else(|| format!("can't parse {name}={text} as integer"))
    };
    let start = number("start")?.unwrap_or(1);
    let stride = number("stride")?.unwrap_or(1);
    let end = match (number("count")?, number("end")?) {
        (Some(0), None) => return Ok(Vec::new()),
        // As in Ansible, this gives more than `count` items if the stride is negative.
        (Some(count), None) => {
            let end = count.checked_mul(stride).and_then(|range| range.checked_sub(1));
            end.and_then(|end| end.checked_add(start)).ok_or("its numbers are too large")?
        }
        (None, Some(end)) => end,
        _ => return Err("must specify count or end in with_sequence".to_owned()),
    };
    if end < start && stride > 0 {
        return Err("to count backwards make stride negative".to_owned());
    }
    if end > start && stride < 0 {
        return Err("to count forward don't make stride negative".to_owned());
    }
    let format = options.get("format").map_or_else(|| "%d".to_owned(), text_of);
    let all = std::iter::successors(Some(start), |at| at.checked_add(stride));
    let within = all.take_while(|at| (stride > 0 && *at <= end) || (stride < 0 && *at >= end));
    let items = within.take(MAX_ITEMS + 1).map(|at| formatted(&format, at).map(Json::String));
    let items = items.collect::<Result<Vec<_>, _>>()?;
    if items.len() > MAX_ITEMS {
        Err("it has more than a million items".to_owned())
    } else {
        Ok(items)
    }
}

/// Formats a number, for example with `web%02d` or `%x`.
fn formatted(format: &str, number: i64) -> Result<String, String> {
    let bad = || format!("bad formatting string: {format}");
    let (before, rest) = format.split_once('%').ok_or_else(bad)?;
    let kind = rest.find(|c: char| c.is_ascii_alphabetic()).ok_or_else(bad)?;
    // `format!` panics with a larger width.
    let width = usize::from(rest[..kind].parse::<u16>().unwrap_or(0));
    let is_padded = rest.starts_with('0');
    let (sign, magnitude) = (if number < 0 { "-" } else { "" }, number.unsigned_abs());
    let digits = match &rest[kind..=kind] {
        "x" => format!("{magnitude:x}"),
        "X" => format!("{magnitude:X}"),
        "o" => format!("{magnitude:o}"),
        "d" | "i" | "s" => magnitude.to_string(),
        _ => return Err(bad()),
    };
    let padded = match is_padded {
        true => format!("{sign}{digits:0>0$}", width.saturating_sub(sign.len())),
        false => format!("{:>width$}", format!("{sign}{digits}")),
    };
    Ok(format!("{before}{padded}{}", &rest[kind + 1..]))
}
