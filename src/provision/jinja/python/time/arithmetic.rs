use super::{DAY, Moment, out_of_range};
use crate::python::{self, Operator};
use jiff::SignedDuration;
use mesoform_value::{BigInt, Error, Result, Value};
use num_integer::Integer;
use num_traits::{Float, ToPrimitive, Zero};

pub const MAX_DAYS: i128 = 999_999_999;

/// Arithmetic on dates, times and durations. `None` if the operator does not take these types.
pub fn operate(operator: Operator, left: &Value, right: &Value) -> Option<Result<Value>> {
    use Operator::{Add, Divide, FloorDivide, Multiply, Remainder, Subtract};
    use Value::{Bool, Date, DateTime, Duration, Int};
    let number = |value: &Value| match value {
        Duration(duration) => duration.as_micros().into(),
        other => other.clone(),
    };
    let on_micros = || python::operate(operator, &number(left), &number(right));
    let sign = if operator == Subtract { -1 } else { 1 };
    Some(match (operator, left, right) {
        (Add, Duration(_), Date(_) | DateTime(..)) => operate(Add, right, left)?,
        (Multiply, _, Duration(_)) if left.is_number() => operate(Multiply, right, left)?,
        (Add | Subtract, Date(_), Duration(step)) => {
            let micros = Moment::of(left)?.micros() + sign * step.as_micros().div_euclid(DAY) * DAY;
            Moment::from_micros(micros, None).map(|moment| Date(moment.time.date()))
        }
        (Add | Subtract, DateTime(_, offset), Duration(step)) => {
            Moment::from_micros(Moment::of(left)?.micros() + sign * step.as_micros(), *offset)
                .map(Value::from)
        }
        (Subtract, DateTime(_, a), DateTime(_, b)) if a.is_some() != b.is_some() => {
            Err(Error::failed(
                "only one of the times has a time zone; remove it with .replace(tzinfo=none)",
            ))
        }
        (Subtract, Date(_), Date(_)) | (Subtract, DateTime(..), DateTime(..)) => {
            duration(Moment::of(left)?.micros() - Moment::of(right)?.micros())
        }
        (Divide | FloorDivide, Duration(_), Duration(_)) => on_micros(),
        (Add | Subtract | Remainder, Duration(_), Duration(_))
        | (FloorDivide, Duration(_), Int(_) | Bool(_)) => {
            on_micros().and_then(|micros| duration(python::to_int(&micros)?))
        }
        (Multiply | Divide, Duration(step), _) if right.is_number() => {
            ratio(right).and_then(|(a, b)| {
                let (factor, divisor) = if operator == Multiply { (a, b) } else { (b, a) };
                duration(rounded_quotient(factor * step.as_micros(), divisor)?)
            })
        }
        _ => return None,
    })
}

pub(super) fn duration(micros: impl ToPrimitive) -> Result<Value> {
    let micros = micros.to_i128().filter(|micros| micros.div_euclid(DAY).abs() <= MAX_DAYS);
    Ok(Value::Duration(SignedDuration::from_micros_i128(micros.ok_or_else(out_of_range)?)))
}

/// The exact numerator and denominator.
fn ratio(number: &Value) -> Result<(BigInt, BigInt)> {
    match *number {
        Value::Float(number) if number.is_finite() => {
            let (digits, exponent, sign) = number.integer_decode();
            Ok((
                (BigInt::from(digits) * sign) << exponent.max(0),
                BigInt::from(1) << (-exponent).max(0),
            ))
        }
        _ => Ok((python::to_int(number)?, 1.into())),
    }
}

/// Rounds a half to the even number.
fn rounded_quotient(a: BigInt, b: BigInt) -> Result<BigInt> {
    if b.is_zero() {
        return Err(Error::failed("division by zero"));
    }
    let (nearest, rest) = (a * 2u8 + &b).div_mod_floor(&(b * 2u8));
    Ok(if rest.is_zero() && nearest.is_odd() { nearest - 1u8 } else { nearest })
}
