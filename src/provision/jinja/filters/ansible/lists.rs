//! Filters that flatten lists, or combine their items into tuples.

use super::arguments::{flag, flag_or, given, is_sequence};
use crate::environment::Env;
use crate::filters::{Filter, Table};
use mesoform_value::{Args, Error, Result, Value, check_items, deeper};

pub const FILTERS: Table<Filter> = &[
    ("combinations", combinations),
    ("flatten", |_, value, args| {
        let ([], [levels, skips_nulls]) = args.bind([], ["levels", "skip_nulls"])?;
        flattened(&value, given(levels), flag_or(skips_nulls, true)?).map(Value::from)
    }),
    ("permutations", permutations),
    ("product", product),
    ("zip", zip),
    ("zip_longest", zip_longest),
];

pub fn flattened(list: &Value, levels: Option<Value>, skips_nulls: bool) -> Result<Vec<Value>> {
    let levels = levels.unwrap_or(f64::INFINITY.into());
    let (mut flat, mut open, mut count) = (Vec::new(), vec![list.items()?.into_iter()], 0);
    while let Some(items) = open.last_mut() {
        match items.next() {
            None => drop(open.pop()),
            Some(item)
                if skips_nulls
                    && (item.is_none() || matches!(item.as_str(), Some("None" | "null"))) => {}
            Some(item) if is_sequence(&item) && levels.require_f64()? >= open.len() as f64 => {
                let items = item.items()?;
                count += items.len();
                check_items(count)?;
                deeper(open.len())?;
                open.push(items.into_iter());
            }
            Some(item) => flat.push(item),
        }
    }
    Ok(flat)
}

fn count(value: &Value) -> Result<usize> {
    usize::try_from(value.require_i64()?).map_err(|_| Error::failed("the count cannot be negative"))
}

/// The items of the input and of each argument.
fn columns(
    value: Value,
    args: Args,
    items: fn(&Value) -> Result<Vec<Value>>,
) -> Result<Vec<Vec<Value>>> {
    std::iter::once(&value).chain(&args.unnamed()?.values).map(items).collect()
}

fn zip(_: &Env, value: Value, mut args: Args) -> Result<Value> {
    let is_strict = flag(args.take("strict"))?;
    let columns = columns(value, args, Value::raw_items)?;
    let length = columns.iter().map(Vec::len).min().unwrap_or(0);
    if is_strict && columns.iter().any(|column| column.len() != length) {
        return Err(Error::failed("the lists have different lengths"));
    }
    // Python also reads the start of the first incomplete row.
    columns.iter().map_while(|column| column.get(length)).try_for_each(Value::check)?;
    rows(&columns, length, &Value::None)
}

fn zip_longest(_: &Env, value: Value, mut args: Args) -> Result<Value> {
    let fill = args.take("fillvalue").into();
    let columns = columns(value, args, Value::items)?;
    rows(&columns, columns.iter().map(Vec::len).max().unwrap_or(0), &fill)
}

fn rows(columns: &[Vec<Value>], length: usize, fill: &Value) -> Result<Value> {
    check_items(length.saturating_mul(columns.len()))?;
    let row = |at: usize| {
        let items = columns.iter().map(|column| column.get(at).unwrap_or(fill).clone().checked());
        items.collect::<Result<_>>().map(Value::Tuple)
    };
    (0..length).map(row).collect()
}

/// A tuple for each number whose digits have these bases, in ascending order.
fn for_all_digits(bases: &[usize], row: impl Fn(&[usize]) -> Value) -> Result<Value> {
    let total = bases.iter().copied().fold(1, usize::saturating_mul);
    check_items(total.saturating_mul(bases.len()))?;
    let mut digits = vec![0; bases.len()];
    let numbered = |mut number: usize| {
        for (digit, base) in digits.iter_mut().zip(bases).rev() {
            (*digit, number) = (number % base, number / base);
        }
        row(&digits)
    };
    Ok((0..total).map(numbered).collect())
}

fn product(_: &Env, value: Value, mut args: Args) -> Result<Value> {
    let repeat = args.take("repeat").as_ref().map_or(Ok(1), count)?;
    let columns =
        columns(value, args, if repeat == 0 { |_| Ok(Vec::new()) } else { Value::items })?;
    check_items(repeat.saturating_mul(columns.len()))?;
    let bases = columns.iter().map(Vec::len).collect::<Vec<_>>().repeat(repeat);
    for_all_digits(&bases, |digits| {
        Value::tuple(
            digits.iter().zip(columns.iter().cycle()).map(|(at, column)| column[*at].clone()),
        )
    })
}

fn permutations(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [size]) = args.bind([], ["r"])?;
    let items = value.items()?;
    let size = given(size).as_ref().map_or(Ok(items.len()), count)?;
    let bases: Vec<usize> = (0..=items.len()).rev().take(size).collect();
    // Each digit is an index into the items that the digits before it have left (Lehmer code).
    for_all_digits(&bases, |digits| {
        let skip = |at: usize, taken: &usize| at + usize::from(at >= *taken);
        let index = |place: usize| digits[..place].iter().rfold(digits[place], skip);
        Value::tuple((0..digits.len()).map(|place| items[index(place)].clone()))
    })
}

fn combinations(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([size], []) = args.bind(["r"], [])?;
    let (items, size, mut rows) = (value.items()?, count(&size)?, Vec::<Value>::new());
    let Some(spare) = items.len().checked_sub(size) else { return Ok(rows.into()) };
    // For each place, the number of items that are left out before it.
    let mut skipped = vec![0; size];
    loop {
        check_items(rows.len() * size)?;
        rows.push(Value::tuple((0..size).map(|place| items[place + skipped[place]].clone())));
        let Some(place) = skipped.iter().rposition(|count| *count < spare) else {
            return Ok(rows.into());
        };
        let next = skipped[place] + 1;
        skipped[place..].fill(next);
    }
}
