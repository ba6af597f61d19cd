//! JMESPath, the language of `json_query`.

mod functions;
mod parser;

use serde_json::{Map, Value};
use std::cmp::Ordering;

type Result<T> = std::result::Result<T, String>;

/// Evaluates an expression.
///
/// # Errors
/// The expression is invalid, or a function has wrong arguments.
pub fn search(value: &Value, text: &str) -> Result<Value> {
    parser::parse(text)?.evaluate(value)
}

/// An expression, which is applied to a value.
#[derive(Debug)]
enum Expression {
    Current,
    Literal(Value),
    Field(String),
    Index(i64),
    /// Start, end and step.
    Slice([Option<i64>; 3]),
    /// Flattens one level of nested lists.
    Flatten,
    List(Vec<Expression>),
    Fields(Vec<(String, Expression)>),
    /// The second expression is applied to the value of the first.
    Chain(Box<[Expression; 2]>),
    /// The second expression is applied to each item of the first. Nulls are left out.
    Project(Items, Box<[Expression; 2]>),
    Not(Box<Expression>),
    And(Box<[Expression; 2]>),
    Or(Box<[Expression; 2]>),
    Compare(&'static str, Box<[Expression; 2]>),
    Call(String, Vec<Expression>),
    /// An argument such as `&name`, which a function applies to each item.
    Reference(Box<Expression>),
}

/// The items of a projection.
#[derive(Debug)]
enum Items {
    OfList,
    OfMapping,
    /// The items of a list for which the condition is true.
    Matching(Box<Expression>),
}

impl Expression {
    fn evaluate(&self, value: &Value) -> Result<Value> {
        Ok(match self {
            Self::Current => value.clone(),
            Self::Literal(literal) => literal.clone(),
            Self::Field(name) => value.get(name).cloned().unwrap_or_default(),
            Self::Index(index) => {
                let items = value.as_array().map(Vec::as_slice).unwrap_or_default();
                let index = if *index < 0 { *index + items.len() as i64 } else { *index };
                let item = usize::try_from(index).ok().and_then(|index| items.get(index));
                item.cloned().unwrap_or_default()
            }
            Self::Slice(numbers) => match value {
                Value::Array(items) => slice(items, *numbers)?.into(),
                _ => Value::Null,
            },
            Self::Flatten => match value {
                Value::Array(items) => items.iter().flat_map(flat).collect(),
                _ => Value::Null,
            },
            Self::List(_) | Self::Fields(_) if value.is_null() => Value::Null,
            Self::List(items) => {
                items.iter().map(|item| item.evaluate(value)).collect::<Result<_>>()?
            }
            Self::Fields(fields) => {
                let field =
                    |(name, field): &(String, Self)| Ok((name.clone(), field.evaluate(value)?));
                Value::Object(fields.iter().map(field).collect::<Result<Map<_, _>>>()?)
            }
            Self::Chain(operands) => operands[1].evaluate(&operands[0].evaluate(value)?)?,
            Self::Project(items, operands) => {
                project(items, &operands[0].evaluate(value)?, &operands[1])?
            }
            Self::Not(inner) => (!is_true(&inner.evaluate(value)?)).into(),
            Self::And(operands) => match operands[0].evaluate(value)? {
                left if is_true(&left) => operands[1].evaluate(value)?,
                left => left,
            },
            Self::Or(operands) => match operands[0].evaluate(value)? {
                left if is_true(&left) => left,
                _ => operands[1].evaluate(value)?,
            },
            Self::Compare(operator, operands) => {
                compare(operator, &operands[0].evaluate(value)?, &operands[1].evaluate(value)?)
            }
            Self::Call(name, arguments) => functions::call(name, arguments, value)?,
            Self::Reference(_) => return Err("json_query: & is for arguments only".to_owned()),
        })
    }
}

/// The items of a list, or the value itself.
fn flat(item: &Value) -> Vec<Value> {
    match item {
        Value::Array(items) => items.clone(),
        one => vec![one.clone()],
    }
}

/// Python's `items[start:end:step]`.
fn slice(items: &[Value], [start, end, step]: [Option<i64>; 3]) -> Result<Vec<Value>> {
    let (length, step) = (items.len() as i64, step.unwrap_or(1));
    if step == 0 {
        return Err("json_query: the step of a slice cannot be 0".to_owned());
    }
    // With a negative step, the position before the first item is -1.
    let (lower_bound, upper_bound) = if step > 0 { (0, length) } else { (-1, length - 1) };
    let bound = |at: Option<i64>, default: i64| match at {
        Some(at) if at < 0 => at.saturating_add(length).clamp(lower_bound, upper_bound),
        Some(at) => at.min(upper_bound),
        None => default,
    };
    let (first, last) =
        if step > 0 { (lower_bound, upper_bound) } else { (upper_bound, lower_bound) };
    let (mut at, end) = (bound(start, first), bound(end, last));
    let mut found = Vec::new();
    while (step > 0 && at < end) || (step < 0 && at > end) {
        found.extend(usize::try_from(at).ok().and_then(|at| items.get(at)).cloned());
        at = at.saturating_add(step);
    }
    Ok(found)
}

fn project(items: &Items, source: &Value, each: &Expression) -> Result<Value> {
    let source: Vec<&Value> = match (items, source) {
        (Items::OfMapping, Value::Object(map)) => map.values().collect(),
        (Items::OfList | Items::Matching(_), Value::Array(items)) => items.iter().collect(),
        _ => return Ok(Value::Null),
    };
    let mut found = Vec::new();
    for item in source {
        if let Items::Matching(condition) = items
            && !is_true(&condition.evaluate(item)?)
        {
            continue;
        }
        found.push(each.evaluate(item)?);
    }
    found.retain(|value| !value.is_null());
    Ok(found.into())
}

/// Unlike in Python, numbers are always true.
fn is_true(value: &Value) -> bool {
    value.is_number() || crate::template::values::is_truthy(value)
}

/// Whether values are equal. 1 equals 1.0.
fn is_equal(left: &Value, right: &Value) -> bool {
    left == right || order(left, right) == Some(Ordering::Equal)
}

/// The order of two numbers or two strings.
fn order(left: &Value, right: &Value) -> Option<Ordering> {
    match (left, right) {
        (Value::String(left), Value::String(right)) => Some(left.cmp(right)),
        _ => left.as_f64()?.partial_cmp(&right.as_f64()?),
    }
}

fn compare(operator: &str, left: &Value, right: &Value) -> Value {
    match (operator, order(left, right)) {
        ("==", _) => is_equal(left, right).into(),
        ("!=", _) => (!is_equal(left, right)).into(),
        // Only numbers and strings have an order.
        (_, None) => Value::Null,
        ("<", Some(order)) => order.is_lt().into(),
        ("<=", Some(order)) => order.is_le().into(),
        (">", Some(order)) => order.is_gt().into(),
        (_, Some(order)) => order.is_ge().into(),
    }
}

#[cfg(test)]
mod tests {
    use super::search;
    use serde_json::json;

    /// Expected values are from the Python package `jmespath`.
    #[test]
    fn expressions_are_evaluated() {
        let value = json!({
            "a": [{"n": "x", "p": 1, "t": ["u"]}, {"n": "y", "p": 2, "t": []}], "b": {"c": 3, "d-e": 4},
            "pods": [
                {"name": "p", "status": {"conditions": [{"type": "Ready", "status": "True"}]}},
                {"name": "q", "status": {"conditions": [{"type": "Init", "status": "True"}, {"type": "Ready", "status": "False"}]}},
            ],
        });
        for (query, expected) in [
            ("b.c", json!(3)),
            ("b.\"d-e\"", json!(4)),
            ("a[*].n", json!(["x", "y"])),
            ("a[?p==`2`].n | [0]", json!("y")),
            ("a[?n==`x`].p", json!([1])),
            ("a[?n=='x'].{name: n, port: p}", json!([{"name": "x", "port": 1}])),
            ("a[*].[n, p]", json!([["x", 1], ["y", 2]])),
            ("a[].t[]", json!(["u"])),
            ("a[-1].n", json!("y")),
            ("a[::-1].n", json!(["y", "x"])),
            ("a[:1].n", json!(["x"])),
            ("b.*", json!([3, 4])),
            ("absent.key", json!(null)),
            ("a[?n == 'a || b' || p > `1` && !absent].n", json!(["y"])),
            ("pods[?(status.conditions[?type == 'Ready'])[0].status != 'True'].name", json!(["q"])),
            ("a[?contains(t, 'u')].n | [0]", json!("x")),
            ("length(a)", json!(2)),
            ("sort_by(a, &n)[-1].p", json!(2)),
            ("max_by(a, &p).n", json!("y")),
            // If the keys are equal, the first item wins.
            ("[max_by(a, &`0`).n, min_by(a, &`0`).n]", json!(["x", "x"])),
            ("[max(`[1, 1.0]`), min(`[2.0, 2]`)]", json!([1, 2.0])),
            ("[max(`[]`), sort_by(`[]`, &n)]", json!([null, []])),
            ("join(', ', a[*].n)", json!("x, y")),
            ("a[?starts_with(n, 'x')] | length(@)", json!(1)),
            ("a[?n < 'y'].n", json!(["x"])),
            ("a[?!t].n", json!(["y"])),
            ("a[*].t.length(@)", json!([1, 0])),
            ("sum(a[*].p)", json!(3)),
            ("avg(a[*].p)", json!(1.5)),
            ("[ceil(`1.2`), floor(`-1.2`), floor(`4`), abs(`-3`)]", json!([2, -2, 4, 3])),
        ] {
            assert_eq!(search(&value, query), Ok(expected), "{query}");
        }
        // `deep` and `long` exceed the parser's limit on the number of subexpressions.
        let (deep, long) = ("(".repeat(1000), "a".to_owned() + &"[0]".repeat(1000));
        for query in [
            "unknown(a)",
            "a[",
            "a[?p",
            "a b",
            "a.'x",
            "length(b.c)",
            "sort(`[1, \"a\"]`)",
            "max_by(a, &absent)",
            &*deep,
            &*long,
        ] {
            assert!(search(&value, query).is_err(), "{query}");
        }
    }
}
