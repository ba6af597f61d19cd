//! Filters for lists and mappings.

use super::{Filter, list, pattern};
use crate::template::environment::Arguments;
use crate::template::values::is_truthy;
use crate::template::versions;
use mesoform_modules::text_of;
use serde_json::{Map, Value as Json, json};

pub const FILTERS: &[(&str, Filter)] = &[
    ("combine", combine),
    ("dict2items", |value, call_args| {
        let map = value.as_object().ok_or("dict2items requires a dictionary")?;
        let name = |at, name: &str, default: &str| {
            call_args.text(at, name).unwrap_or_else(|| default.to_owned())
        };
        let (key, item) = (name(0, "key_name", "key"), name(1, "value_name", "value"));
        Ok(map.iter().map(|(k, v)| json!({ key.clone(): k, item.clone(): v })).collect())
    }),
    ("combinations", |value, call_args| {
        let size = call_args.number(0, "r").and_then(|size| usize::try_from(size).ok());
        let keeps_order = true;
        selections(&list(Some(&value)), size.unwrap_or(2), keeps_order)
    }),
    ("dict_kv", |value, call_args| {
        Ok(json!({ call_args.text(0, "key").unwrap_or_default(): value }))
    }),
    ("difference", |value, call_args| {
        let other = list(call_args.get(0, "b"));
        Ok(without_duplicates(list(Some(&value)).into_iter().filter(|item| !other.contains(item)))
            .into())
    }),
    ("flatten", |value, call_args| {
        let levels = call_args.number(0, "levels").unwrap_or(i64::MAX);
        let skip_nulls = call_args.get(1, "skip_nulls").is_none_or(is_truthy);
        let mut flat = Vec::new();
        // Add one level for the outer list.
        flatten(&value, levels.saturating_add(1), skip_nulls, &mut flat);
        Ok(flat.into())
    }),
    ("intersect", |value, call_args| {
        let other = list(call_args.get(0, "b"));
        Ok(without_duplicates(list(Some(&value)).into_iter().filter(|item| other.contains(item)))
            .into())
    }),
    ("items2dict", |value, call_args| {
        let name = |at, name: &str, default: &str| {
            call_args.text(at, name).unwrap_or_else(|| default.to_owned())
        };
        let (key, item) = (name(0, "key_name", "key"), name(1, "value_name", "value"));
        let pair = |entry: Json| Some((text_of(entry.get(&key)?), entry.get(&item)?.clone()));
        let map: Option<Map<String, Json>> = list(Some(&value)).into_iter().map(pair).collect();
        map.map(Json::Object)
            .ok_or_else(|| format!("items2dict needs '{key}' and '{item}' in each item"))
    }),
    ("json_query", |value, call_args| {
        crate::template::query::search(&value, &call_args.text(0, "expr").unwrap_or_default())
    }),
    ("keep_keys", |value, call_args| {
        let keeps_targets = true;
        filter_keys(value, call_args, keeps_targets)
    }),
    ("permutations", |value, call_args| {
        let items = list(Some(&value));
        let size = call_args.number(0, "r").and_then(|size| usize::try_from(size).ok());
        let keeps_order = false;
        selections(&items, size.unwrap_or(items.len()), keeps_order)
    }),
    ("product", |value, call_args| {
        let mut rows = vec![Vec::new()];
        for list in std::iter::once(list(Some(&value)))
            .chain(call_args.values.iter().map(|v| list(Some(v))))
        {
            let with = |row: &Vec<Json>| {
                list.iter()
                    .map(|item| [&row[..], std::slice::from_ref(item)].concat())
                    .collect::<Vec<_>>()
            };
            rows = rows.iter().flat_map(with).collect();
        }
        Ok(rows.into_iter().map(Json::Array).collect())
    }),
    ("rekey_on_member", |value, call_args| {
        let key = call_args.text(0, "key").unwrap_or_default();
        let items: Vec<Json> = match value {
            Json::Object(map) => map.into_iter().map(|(_, item)| item).collect(),
            other => list(Some(&other)),
        };
        let pair = |item: Json| Some((text_of(item.get(&key)?), item));
        let map: Option<Map<String, Json>> = items.into_iter().map(pair).collect();
        map.map(Json::Object).ok_or_else(|| format!("Key {key} was not found"))
    }),
    ("remove_keys", |value, call_args| {
        let keeps_targets = false;
        filter_keys(value, call_args, keeps_targets)
    }),
    ("subelements", |value, call_args| {
        let mut terms = vec![value];
        terms.extend(call_args.get(0, "subelements").cloned());
        terms.push(json!({ "skip_missing": call_args.flag(1, "skip_missing") }));
        crate::template::lookups::subelements(&terms).map(Json::Array)
    }),
    ("symmetric_difference", |value, call_args| {
        let (one, other) = (list(Some(&value)), list(call_args.get(0, "b")));
        let only = one.iter().filter(|item| !other.contains(item));
        Ok(without_duplicates(only.chain(other.iter().filter(|item| !one.contains(item))).cloned())
            .into())
    }),
    ("union", |value, call_args| {
        Ok(without_duplicates(list(Some(&value)).into_iter().chain(list(call_args.get(0, "b"))))
            .into())
    }),
    ("unique", |value, call_args| {
        let key = call_args.named.get("attribute").map(text_of);
        let is_exact = call_args.flag(0, "case_sensitive");
        let mut found = Vec::new();
        let mut items = list(Some(&value));
        items.retain(|item| {
            let by = match key.as_ref().map_or(item, |key| &item[key]) {
                Json::String(text) if !is_exact => text.to_lowercase().into(),
                other => other.clone(),
            };
            let is_new = !found.contains(&by);
            found.push(by);
            is_new
        });
        Ok(items.into())
    }),
    ("version_sort", |value, call_args| {
        let mut items = list(Some(&value));
        items.sort_by(|one, other| versions::compare(&text_of(one), &text_of(other)));
        if call_args.flag(0, "reverse") {
            items.reverse();
        }
        Ok(items.into())
    }),
    ("zip_longest", |value, call_args| {
        let fill = call_args.named.get("fillvalue").cloned().unwrap_or_default();
        let lists: Vec<Vec<Json>> = std::iter::once(&value)
            .chain(&call_args.values)
            .map(|value| list(Some(value)))
            .collect();
        let longest = lists.iter().map(Vec::len).max().unwrap_or(0);
        let row = |at: usize| -> Vec<Json> {
            lists.iter().map(|list| list.get(at).unwrap_or(&fill).clone()).collect()
        };
        Ok((0..longest).map(|at| Json::Array(row(at))).collect())
    }),
];

/// Maximum number of combinations and permutations.
const MAX_SELECTIONS: usize = 100_000;

/// All ways to take `size` items, in their order (combinations) or in any order (permutations).
fn selections(items: &[Json], size: usize, keeps_order: bool) -> Result<Json, String> {
    let mut rows: Vec<Vec<usize>> = vec![Vec::new()];
    // Cap the loop: after `items.len() + 1` iterations there are no rows left.
    for _ in 0..size.min(items.len() + 1) {
        let mut longer = Vec::new();
        for row in &rows {
            let first = if keeps_order { row.last().map_or(0, |last| last + 1) } else { 0 };
            let next = (first..items.len()).filter(|at| !row.contains(at));
            longer.extend(next.map(|at| [&row[..], &[at]].concat()));
            if longer.len() > MAX_SELECTIONS {
                return Err(format!("there are more than {MAX_SELECTIONS} selections"));
            }
        }
        rows = longer;
    }
    let taken = |row: Vec<usize>| -> Json {
        row.into_iter().filter_map(|at| items.get(at)).cloned().collect()
    };
    Ok(rows.into_iter().map(taken).collect())
}

/// Keeps or removes the entries of mappings whose keys match the filter's argument `target`.
fn filter_keys(value: Json, call_args: &Arguments, keeps_targets: bool) -> Result<Json, String> {
    let targets: Vec<String> = list(call_args.get(0, "target")).iter().map(text_of).collect();
    let kind = call_args.text(1, "matching_parameter").unwrap_or_else(|| "equal".to_owned());
    let regex = match (kind.as_str(), &targets[..]) {
        ("equal" | "starts_with" | "ends_with", _) => None,
        ("regex", [regex]) => Some(pattern(&format!("^(?:{regex})"))?),
        ("regex", _) => return Err("with matching_parameter=regex, target is one regex".to_owned()),
        (other, _) => {
            let choices = "equal, starts_with, ends_with or regex";
            return Err(format!("matching_parameter is {other}; it must be {choices}"));
        }
    };
    let is_target = |key: &String| match &regex {
        Some(regex) => regex.is_match(key),
        None => targets.iter().any(|target| match kind.as_str() {
            "starts_with" => key.starts_with(target),
            "ends_with" => key.ends_with(target),
            _ => key == target,
        }),
    };
    let changed = |mut item: Json| {
        if let Json::Object(map) = &mut item {
            map.retain(|key, _| is_target(key) == keeps_targets);
        }
        item
    };
    Ok(match value {
        Json::Array(items) => items.into_iter().map(changed).collect(),
        one => changed(one),
    })
}

/// Removes duplicates. Integers are sorted, since Ansible uses Python's sets, which usually iterate over small
/// integers in ascending order.
fn without_duplicates(items: impl Iterator<Item = Json>) -> Vec<Json> {
    let mut unique = Vec::new();
    for item in items {
        if !unique.contains(&item) {
            unique.push(item);
        }
    }
    if unique.iter().all(Json::is_i64) {
        unique.sort_by_key(Json::as_i64);
    }
    unique
}

fn flatten(value: &Json, levels: i64, skip_nulls: bool, flat: &mut Vec<Json>) {
    match value {
        Json::Array(items) if levels > 0 => {
            items.iter().for_each(|item| flatten(item, levels - 1, skip_nulls, flat));
        }
        Json::Null if skip_nulls => {}
        // As in Ansible, these strings count as null.
        Json::String(text) if skip_nulls && matches!(text.as_str(), "None" | "null") => {}
        one => flat.push(one.clone()),
    }
}

fn combine(value: Json, call_args: &Arguments) -> Result<Json, String> {
    let is_recursive = call_args.named.get("recursive").is_some_and(is_truthy);
    let list_merge =
        call_args.named.get("list_merge").map_or_else(|| "replace".to_owned(), text_of);
    let first = list_of_maps(value)?;
    let mut merged = Map::new();
    for map in first.into_iter().chain(
        call_args.values.iter().cloned().map(list_of_maps).collect::<Result<Vec<_>, _>>()?.concat(),
    ) {
        merge(&mut merged, map, is_recursive, &list_merge);
    }
    Ok(merged.into())
}

fn list_of_maps(value: Json) -> Result<Vec<Map<String, Json>>, String> {
    let type_error = || "combine takes mappings".to_owned();
    match value {
        Json::Object(map) => Ok(vec![map]),
        Json::Array(items) => items
            .into_iter()
            .map(|item| if let Json::Object(map) = item { Ok(map) } else { Err(type_error()) })
            .collect(),
        _ => Err(type_error()),
    }
}

fn merge(
    into: &mut Map<String, Json>,
    from: Map<String, Json>,
    is_recursive: bool,
    list_merge: &str,
) {
    for (key, value) in from {
        match (into.get_mut(&key), value) {
            (Some(Json::Object(existing)), Json::Object(new)) if is_recursive => {
                merge(existing, new, true, list_merge)
            }
            (Some(Json::Array(existing)), Json::Array(new)) if list_merge != "replace" => {
                *existing = match list_merge {
                    "keep" => existing.clone(),
                    "prepend" => [new, existing.clone()].concat(),
                    "append_rp" => {
                        existing.retain(|item| !new.contains(item));
                        [existing.clone(), new].concat()
                    }
                    "prepend_rp" => {
                        existing.retain(|item| !new.contains(item));
                        [new, existing.clone()].concat()
                    }
                    _ => [existing.clone(), new].concat(),
                };
            }
            (_, value) => drop(into.insert(key, value)),
        }
    }
}
