//! Filters for lists and mappings.

use super::{Filter, items, list, pattern};
use crate::template::environment::Arguments;
use crate::template::sequences::subelements;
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
        selections(&items(Some(&value))?, size.unwrap_or(2), keeps_order)
    }),
    ("dict_kv", |value, call_args| {
        Ok(json!({ call_args.text(0, "key").unwrap_or_default(): value }))
    }),
    ("difference", |value, call_args| {
        let other = items(call_args.get(0, "b"))?;
        Ok(select(items(Some(&value))?, |item| !other.contains(item)))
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
        let other = items(call_args.get(0, "b"))?;
        Ok(select(items(Some(&value))?, |item| other.contains(item)))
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
        let items = items(Some(&value))?;
        let size = call_args.number(0, "r").and_then(|size| usize::try_from(size).ok());
        let keeps_order = false;
        selections(&items, size.unwrap_or(items.len()), keeps_order)
    }),
    ("product", |value, call_args| {
        let mut rows = vec![Vec::new()];
        let lists = std::iter::once(&value).chain(&call_args.values).map(|one| items(Some(one)));
        let lists = lists.collect::<Result<Vec<_>, _>>()?;
        let repeat = call_args.named.get("repeat").and_then(Json::as_u64).unwrap_or(1);
        for list in (0..repeat.min(64)).flat_map(|_| &lists) {
            if rows.len() > MAX_SELECTIONS {
                return Err(format!("there are more than {MAX_SELECTIONS} selections"));
            }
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
        let overwrites = match call_args.text(1, "duplicates").as_deref() {
            None | Some("error") => false,
            Some("overwrite") => true,
            Some(other) => {
                return Err(format!("duplicates must be error or overwrite, not {other}"));
            }
        };
        let mut map = Map::new();
        for item in items {
            let name = text_of(item.get(&key).ok_or_else(|| format!("Key {key} was not found"))?);
            if map.insert(name.clone(), item).is_some() && !overwrites {
                return Err(format!("several items have '{name}' as their {key}"));
            }
        }
        Ok(map.into())
    }),
    ("remove_keys", |value, call_args| {
        let keeps_targets = false;
        filter_keys(value, call_args, keeps_targets)
    }),
    ("subelements", |value, call_args| {
        let (path, skips) = (call_args.get(0, "subelements"), call_args.flag(1, "skip_missing"));
        subelements(&value, path.unwrap_or(&Json::Null), skips).map(Json::Array)
    }),
    ("symmetric_difference", |value, call_args| {
        let (one, other) = (items(Some(&value))?, items(call_args.get(0, "b"))?);
        Ok(select([&one[..], &other[..]].concat(), |item| {
            one.contains(item) != other.contains(item)
        }))
    }),
    ("union", |value, call_args| {
        Ok(select([items(Some(&value))?, items(call_args.get(0, "b"))?].concat(), |_| true))
    }),
    ("unique", |value, call_args| {
        let key = call_args.text(1, "attribute").filter(|key| !key.is_empty());
        let is_exact = call_args.flag(0, "case_sensitive");
        let mut found = Vec::new();
        let mut items = items(Some(&value))?;
        items.retain(|item| {
            let path = key.iter().flat_map(|key| key.split('.'));
            let by = match path.fold(item, |value, key| &value[key]) {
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

/// Before Ansible 2.16, these filters searched a string argument for each item.
pub const OLD_FILTERS: &[(&str, Filter)] = &[
    ("difference", |value, call_args| {
        Ok(select(list(Some(&value)), |item| !has_item(call_args.get(0, "b"), item)))
    }),
    ("intersect", |value, call_args| {
        Ok(select(list(Some(&value)), |item| has_item(call_args.get(0, "b"), item)))
    }),
];

fn has_item(container: Option<&Json>, item: &Json) -> bool {
    match container {
        Some(Json::String(text)) => text.contains(&text_of(item)),
        Some(Json::Array(items)) => items.contains(item),
        other => list(other).contains(item),
    }
}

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

/// The wanted items, without duplicates. Integers are sorted, since Ansible uses Python's sets, which usually iterate
/// over small integers in ascending order.
fn select(items: Vec<Json>, is_wanted: impl Fn(&Json) -> bool) -> Json {
    let mut unique = Vec::new();
    for item in items {
        if is_wanted(&item) && !unique.contains(&item) {
            unique.push(item);
        }
    }
    if unique.iter().all(Json::is_i64) {
        unique.sort_by_key(Json::as_i64);
    }
    unique.into()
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
    call_args.only(&["list_merge", "recursive"])?;
    let kinds = ["append", "append_rp", "keep", "prepend", "prepend_rp", "replace"];
    if !kinds.contains(&list_merge.as_str()) {
        return Err(format!("list_merge must be one of {}", kinds.join(", ")));
    }
    let (mut maps, levels, skip_nulls) = (Vec::new(), 1, true);
    for term in std::iter::once(&value).chain(&call_args.values) {
        flatten(term, levels, skip_nulls, &mut maps);
    }
    let mut merged = Map::new();
    for map in maps {
        let Json::Object(map) = map else { return Err("combine takes mappings".to_owned()) };
        merge(&mut merged, map, is_recursive, &list_merge);
    }
    Ok(merged.into())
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
