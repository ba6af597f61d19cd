//! Python's format specification, `[[fill]align][sign][z][#][0][width][grouping][.precision][type]`. The operator `%`
//! translates its own syntax to it.

use super::strings::character;
use mesoform_value::{BigInt, Error, Result, Value, check_bytes, float_text};
use num_traits::Signed;

/// Rust's formatting panics from 65,536 on.
const MAX_PRECISION: usize = 60_000;

#[derive(Default)]
pub struct Spec {
    pub fill: Option<char>,
    pub align: Option<char>,
    pub sign: Option<char>,
    pub drops_sign_of_zero: bool,
    pub is_alternate: bool,
    pub pads_with_zeros: bool,
    pub width: usize,
    pub grouping: Option<char>,
    /// For an integer, which has one only with `%`, the minimum number of digits.
    pub precision: Option<usize>,
    pub kind: Option<char>,
}

/// Consumes the next character if it is one of `choices`.
pub fn take(text: &mut &str, choices: &str) -> Option<char> {
    let c = text.chars().next().filter(|c| choices.contains(*c))?;
    *text = &text[c.len_utf8()..];
    Some(c)
}

/// Consumes a width or precision.
pub fn take_size(text: &mut &str) -> Option<usize> {
    let digits;
    (digits, *text) = text.split_at(text.bytes().take_while(u8::is_ascii_digit).count());
    (!digits.is_empty()).then(|| digits.parse().unwrap_or(usize::MAX))
}

/// Python's `format(value, spec)` for strings and numbers.
pub fn format(value: &Value, text: &str) -> Result<String> {
    let invalid = || {
        Error::failed(format!(
            "the format '{text}' is invalid for the type '{}'",
            value.type_name()
        ))
    };
    let spec = Spec::parse(text).ok_or_else(invalid)?;
    let is_plain = spec.sign.is_none() && !spec.is_alternate && spec.grouping.is_none();
    let fits_integer = spec.precision.is_none() && !spec.drops_sign_of_zero;
    match (value.as_str(), value.as_int(), spec.kind) {
        (Some(text), _, None | Some('s'))
            if is_plain && !spec.drops_sign_of_zero && spec.align != Some('=') =>
        {
            spec.text(text)
        }
        (_, Some(_), Some('c')) if is_plain && fits_integer => {
            spec.number(false, "", "", &character(value)?.to_string())
        }
        (_, Some(number), None | Some('b' | 'd' | 'n' | 'o' | 'x' | 'X')) if fits_integer => {
            spec.integer(&number)
        }
        (_, _, Some('e' | 'E' | 'f' | 'F' | 'g' | 'G' | '%')) | (_, None, None | Some('n'))
            if value.is_number() =>
        {
            spec.float(value.require_f64()?)
        }
        _ => Err(invalid()),
    }
}

impl Spec {
    fn parse(text: &str) -> Option<Self> {
        let mut chars = text.chars();
        let fill = chars.next().filter(|_| chars.as_str().starts_with(['<', '>', '=', '^']));
        let rest = &mut if fill.is_some() { chars.as_str() } else { text };
        let spec = Self {
            fill,
            align: take(rest, "<>=^"),
            sign: take(rest, "+- "),
            drops_sign_of_zero: take(rest, "z").is_some(),
            is_alternate: take(rest, "#").is_some(),
            pads_with_zeros: take(rest, "0").is_some(),
            width: take_size(rest).unwrap_or(0),
            grouping: take(rest, ",_"),
            precision: if take(rest, ".").is_some() { Some(take_size(rest)?) } else { None },
            kind: take(rest, "bcdeEfFgGnosxX%"),
        };
        let is_conflict =
            matches!(spec.grouping.zip(spec.kind), Some((_, 'n') | (',', 'b' | 'o' | 'x' | 'X')));
        (rest.is_empty() && !is_conflict).then_some(spec)
    }

    pub fn text(&self, text: &str) -> Result<String> {
        let text: String = text.chars().take(self.precision.unwrap_or(usize::MAX)).collect();
        self.pad("", &text, self.align.unwrap_or('<'))
    }

    pub fn integer(&self, number: &BigInt) -> Result<String> {
        let (radix, prefix) = self.radix();
        let digits = number.magnitude().to_str_radix(radix);
        let digits = format!("{digits:0>0$}", self.precision_or(0)?);
        self.number(number.is_negative(), if self.is_alternate { prefix } else { "" }, &digits, "")
    }

    fn radix(&self) -> (u32, &'static str) {
        match self.kind {
            Some('b') => (2, "0b"),
            Some('o') => (8, "0o"),
            Some('x') => (16, "0x"),
            Some('X') => (16, "0X"),
            _ => (10, ""),
        }
    }

    fn precision_or(&self, default: usize) -> Result<usize> {
        match self.precision.unwrap_or(default) {
            precision @ ..=MAX_PRECISION => Ok(precision),
            _ => Err(Error::failed(format!("the precision is more than {MAX_PRECISION}"))),
        }
    }

    pub fn float(&self, number: f64) -> Result<String> {
        let (factor, unit) = if self.kind == Some('%') { (100.0, "%") } else { (1.0, "") };
        let (size, precision) = (number.abs() * factor, self.precision_or(6)?);
        if !size.is_finite() {
            return self.number(number < 0.0, "", "", &(float_text(size) + unit));
        }
        let (digits, exponent) = match self.kind {
            Some('e' | 'E') => split_exponent(&format!("{size:.precision$e}")),
            Some('f' | 'F' | '%') => (format!("{size:.precision$}"), None),
            None if self.precision.is_none() => split_exponent(&float_text(size)),
            _ => self.general(size, precision.max(1)),
        };
        let (whole, fraction) = digits.split_once('.').unwrap_or((&digits, ""));
        let point = if self.is_alternate || !fraction.is_empty() { "." } else { "" };
        let exponent = exponent.map(|exponent| format!("e{exponent:+03}")).unwrap_or_default();
        let drops_sign = self.drops_sign_of_zero && digits.trim_matches(['0', '.']).is_empty();
        let rest = [point, fraction, &exponent, unit].concat();
        self.number(number.is_sign_negative() && !drops_sign, "", whole, &rest)
    }

    /// The type `g`. Without a type, a number without an exponent has at least one digit after the point.
    fn general(&self, size: f64, significant: usize) -> (String, Option<i32>) {
        let (mut digits, mut exponent) = split_exponent(&format!("{size:.0$e}", significant - 1));
        let decimals = significant as i32 - 1 - exponent.unwrap_or(0);
        if exponent >= Some(-4) && decimals >= i32::from(self.kind.is_none()) {
            (digits, exponent) = (format!("{size:.0$}", decimals as usize), None);
        }
        if !self.is_alternate && digits.contains('.') {
            digits.truncate(digits.trim_end_matches('0').len());
        }
        if self.kind.is_none() && exponent.is_none() && digits.ends_with('.') {
            digits.push('0');
        }
        (digits, exponent)
    }

    /// `digits` are those before the point, and `rest` is all that follows them.
    fn number(&self, is_negative: bool, prefix: &str, digits: &str, rest: &str) -> Result<String> {
        check_bytes(self.width)?;
        let sign = if is_negative { Some('-') } else { self.sign.filter(|sign| *sign != '-') };
        let head: String = sign.into_iter().chain(prefix.chars()).collect();
        let align = self.align.unwrap_or(if self.pads_with_zeros { '=' } else { '>' });
        // Leading zeros are grouped like digits.
        let has_zeros = align == '=' && self.fill() == '0' && !digits.is_empty();
        let width = if has_zeros { self.width.saturating_sub(head.len() + rest.len()) } else { 0 };
        let group = if self.radix().0 == 10 { 3 } else { 4 };
        let mut reversed = String::new();
        for (at, digit) in digits.chars().rev().chain(std::iter::repeat('0')).enumerate() {
            if at >= digits.len() && reversed.len() >= width {
                break;
            }
            reversed.extend(self.grouping.filter(|_| at > 0 && at.is_multiple_of(group)));
            reversed.push(digit);
        }
        let mut body: String = reversed.chars().rev().chain(rest.chars()).collect();
        if self.kind.is_some_and(char::is_uppercase) {
            body.make_ascii_uppercase();
        }
        self.pad(&head, &body, align)
    }

    fn fill(&self) -> char {
        self.fill.unwrap_or(if self.pads_with_zeros { '0' } else { ' ' })
    }

    fn pad(&self, head: &str, body: &str, align: char) -> Result<String> {
        check_bytes(self.width)?;
        let missing = self.width.saturating_sub(head.len() + body.chars().count());
        let counts = match align {
            '<' => [0, 0, missing],
            '=' => [0, missing, 0],
            '^' => [missing / 2, 0, missing.div_ceil(2)],
            _ => [missing, 0, 0],
        };
        let [left, middle, right] = counts.map(|count| self.fill().to_string().repeat(count));
        Ok(left + head + &middle + body + &right)
    }
}

fn split_exponent(number: &str) -> (String, Option<i32>) {
    let (digits, exponent) = number.split_once('e').unwrap_or((number, ""));
    (digits.to_owned(), exponent.parse().ok())
}
