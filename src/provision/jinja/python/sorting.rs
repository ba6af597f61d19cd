//! A merge sort. Rust's own sort cannot stop at an error, and may panic if the order is inconsistent.

use crate::environment::Env;
use mesoform_value::{Error, Result, Value};

/// Python's `sorted`, for pairs of a key and an item. Returns the items. Stable, and fails if keys cannot be compared.
pub fn sorted(env: &Env, keyed: Vec<(Value, Value)>, reverse: bool) -> Result<Vec<Value>> {
    let precedes =
        |a: &(Value, Value), b: &(Value, Value)| match a.0.compare(&b.0, env.mixed_types())? {
            Some(order) => Ok(if reverse { order.is_gt() } else { order.is_lt() }),
            // Python's result depends on its algorithm.
            None => Err(Error::unsupported("NaN cannot be sorted")),
        };
    Ok(merge_sort(keyed, &precedes)?.into_iter().map(|(_, item)| item).collect())
}

fn merge_sort<T>(mut items: Vec<T>, precedes: &impl Fn(&T, &T) -> Result<bool>) -> Result<Vec<T>> {
    let length = items.len();
    if length < 2 {
        return Ok(items);
    }
    let mut right = merge_sort(items.split_off(length / 2), precedes)?.into_iter().peekable();
    let mut left = merge_sort(items, precedes)?.into_iter().peekable();
    let mut merged = Vec::with_capacity(length);
    while let (Some(a), Some(b)) = (left.peek(), right.peek()) {
        merged.extend(if precedes(b, a)? { right.next() } else { left.next() });
    }
    merged.extend(left.chain(right));
    Ok(merged)
}
