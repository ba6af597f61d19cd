//! JMESPath, the language of `json_query`.

mod functions;
mod parser;

use crate::environment::Env;
use crate::filters::{Filter, Table};
use crate::python;
use mesoform_value::{Dict, Error, List, Result, Value, check_items};

pub const FILTERS: Table<Filter> = &[("community.general.json_query", |env, value, args| {
    let ([query], []) = args.bind(["expr"], [])?;
    parser::parse(query.require_str()?).map_err(Error::unsupported)?.evaluate(env, &value)
})];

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
    fn evaluate(&self, env: &Env, value: &Value) -> Result<Value> {
        let of = |inner: &Self| inner.evaluate(env, value);
        Ok(match (self, value) {
            (Self::Current, _) => value.clone(),
            (_, Value::Empty) => return Err(value.wrong_type("a defined value")),
            (Self::Literal(literal), _) => literal.clone(),
            (Self::Field(name), Value::Dict(dict)) => dict.get(name.as_str())?.into(),
            (Self::Index(at), Value::List(_)) => {
                Value::from(python::own_item(value, &(*at).into())?).checked()?
            }
            (Self::Slice(bounds), Value::List(_)) => {
                python::slice(value, &bounds.map(Value::from))?
            }
            (Self::Flatten, Value::List(_)) => flattened(value)?,
            (Self::Field(_) | Self::Index(_) | Self::Slice(_) | Self::Flatten, _)
            | (Self::List(_) | Self::Fields(_), Value::None) => Value::None,
            (Self::List(items), _) => items.iter().map(of).collect::<Result<_>>()?,
            (Self::Fields(fields), _) => {
                let dict = Dict::default();
                fields
                    .iter()
                    .try_for_each(|(name, field)| dict.insert(name.as_str(), of(field)?))?;
                dict.into()
            }
            (Self::Chain(sides), _) => sides[1].evaluate(env, &of(&sides[0])?)?,
            (Self::Project(items, sides), _) => project(env, items, &of(&sides[0])?, &sides[1])?,
            (Self::Not(inner), _) => (!is_true(&of(inner)?)?).into(),
            (Self::And(sides) | Self::Or(sides), _) => match of(&sides[0])? {
                left if is_true(&left)? == matches!(self, Self::Or(_)) => left,
                _ => of(&sides[1])?,
            },
            (Self::Compare(operator, sides), _) => {
                compare(env, operator, &of(&sides[0])?, &of(&sides[1])?)?
            }
            (Self::Call(name, arguments), _) => functions::call(env, name, arguments, value)?,
            (Self::Reference(_), _) => {
                return Err(Error::failed("& is only for functions such as sort_by"));
            }
        })
    }
}

fn flattened(list: &Value) -> Result<Value> {
    let flat = List::default();
    for item in list.items()? {
        match item {
            Value::List(items) => flat.extend(&items),
            one => flat.push(one),
        }
        check_items(flat.len())?;
    }
    Ok(flat.into())
}

fn values_of(dict: &Dict) -> Result<Vec<Value>> {
    Ok(dict.entries()?.into_iter().map(|(_, value)| value).collect())
}

fn project(env: &Env, items: &Items, source: &Value, each: &Expression) -> Result<Value> {
    let source = match (items, source) {
        (Items::OfMapping, Value::Dict(dict)) => values_of(dict)?,
        (Items::OfList | Items::Matching(_), Value::List(_)) => source.items()?,
        _ => return Ok(Value::None),
    };
    let mut found = Vec::new();
    for item in &source {
        match items {
            Items::Matching(condition) if !is_true(&condition.evaluate(env, item)?)? => {}
            _ => found.push(each.evaluate(env, item)?),
        }
    }
    found.retain(|value| !value.is_none());
    Ok(found.into())
}

/// Unlike in Python, booleans are no numbers.
fn is_number(value: &Value) -> bool {
    matches!(value, Value::Int(_) | Value::Float(_))
}

fn is_true(value: &Value) -> Result<bool> {
    Ok(is_number(value) || value.is_true()?)
}

fn compare(env: &Env, operator: &str, left: &Value, right: &Value) -> Result<Value> {
    let has_order = |value: &Value| is_number(value) || value.as_str().is_some();
    let comparison = match operator {
        "==" | "!=" => {
            let is_equal = is_number(left) == is_number(right) && left.equals(right)?;
            return Ok((is_equal == (operator == "==")).into());
        }
        _ if !has_order(left) || !has_order(right) => return Ok(Value::None),
        "<" => python::Comparison::Less,
        "<=" => python::Comparison::LessOrEqual,
        ">" => python::Comparison::Greater,
        _ => python::Comparison::GreaterOrEqual,
    };
    python::compare(env, comparison, left, right).map(Value::Bool)
}
