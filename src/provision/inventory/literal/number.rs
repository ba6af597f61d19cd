use mesoform_value::{BigInt, Value as Typed};
use serde_json::Value;

/// Python refuses longer integers.
const MAX_DIGITS: usize = 4300;

/// Parses a number at the start of `rest`.
pub(super) fn parse(rest: &mut &str, is_negative: bool) -> Option<Value> {
    let end = token_end(rest);
    let (token, after) = rest.split_at(end);
    let value = match radix(token) {
        Some((digits, radix)) => integer(digits, radix, is_negative)?,
        None => decimal(token, is_negative)?,
    };
    *rest = after;
    Some(value)
}

/// End of the digits, letters, dots, and the sign of an exponent.
fn token_end(text: &str) -> usize {
    let bytes = text.as_bytes();
    let has_radix_prefix = radix(text).is_some();
    let mut end = 0;
    while let Some(byte) = bytes.get(end) {
        let is_after_exponent =
            end > 0 && matches!(bytes[end - 1], b'e' | b'E') && !has_radix_prefix;
        match byte {
            b'0'..=b'9' | b'a'..=b'z' | b'A'..=b'Z' | b'_' | b'.' => end += 1,
            b'+' | b'-' if is_after_exponent => end += 1,
            _ => break,
        }
    }
    end
}

/// The digits after a prefix such as `0x`, and their radix.
fn radix(token: &str) -> Option<(&str, u32)> {
    let radix = match token.get(..2)? {
        "0x" | "0X" => 16,
        "0o" | "0O" => 8,
        "0b" | "0B" => 2,
        _ => return None,
    };
    Some((&token[2..], radix))
}

fn decimal(token: &str, is_negative: bool) -> Option<Value> {
    if token.bytes().all(|b| b.is_ascii_digit() || b == b'_') {
        let digits = without_underscores(token)?;
        let has_leading_zero = digits.len() > 1 && digits.starts_with('0');
        if has_leading_zero && digits.bytes().any(|b| b != b'0') {
            return None;
        }
        return integer(token, 10, is_negative);
    }
    float(token, is_negative)
}

/// Returns `None` if an underscore is misplaced.
fn without_underscores(token: &str) -> Option<String> {
    has_valid_underscores(token).then(|| token.replace('_', ""))
}

/// Underscores must be single and between digits. Python also allows an underscore after a prefix
/// such as `0x`. The caller removes that one first.
fn has_valid_underscores(token: &str) -> bool {
    !(token.is_empty() || token.starts_with('_') || token.ends_with('_') || token.contains("__"))
}

fn integer(digits: &str, radix: u32, is_negative: bool) -> Option<Value> {
    let digits = match radix {
        10 => digits,
        _ => digits.strip_prefix('_').unwrap_or(digits),
    };
    let digits = without_underscores(digits).filter(|digits| digits.len() <= MAX_DIGITS)?;
    let magnitude = BigInt::parse_bytes(digits.as_bytes(), radix)?;
    Typed::Int(if is_negative { -magnitude } else { magnitude }).to_stored().ok()
}

fn float(token: &str, is_negative: bool) -> Option<Value> {
    // An IP address or a version.
    if token.bytes().filter(|byte| *byte == b'.').count() > 1 {
        return None;
    }
    let is_well_formed = token.split(['.', 'e', 'E', '+', '-']).all(|part| {
        part.is_empty()
            || (part.bytes().all(|b| b.is_ascii_digit() || b == b'_')
                && has_valid_underscores(part))
    });
    if !is_well_formed {
        return None;
    }
    // Rust accepts the same forms as Python: `1.`, `.5`, `1e3`, `007.5`.
    let magnitude: f64 = token.replace('_', "").parse().ok()?;
    Typed::Float(if is_negative { -magnitude } else { magnitude }).to_stored().ok()
}
