//! Python's classes of characters, and its rules for upper and lower case.

use mesoform_value::{Error, Result};
use regex::Regex;
use std::sync::LazyLock;

/// Defines a predicate by a pattern for ASCII, and a class of a regular expression for all other characters.
macro_rules! classes {
    ($($name:ident: $ascii:pat, $class:expr;)+) => {$(
        pub fn $name(c: char) -> bool {
            static CLASS: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new($class).ok());
            match c {
                $ascii => true,
                _ if c.is_ascii() => false,
                _ => CLASS.as_ref().is_some_and(|class| class.is_match(c.encode_utf8(&mut [0; 4]))),
            }
        }
    )+};
}

classes! {
    is_letter: 'a'..='z' | 'A'..='Z', r"\pL";
    is_cased: 'a'..='z' | 'A'..='Z', r"\p{Cased}";
    is_decimal: '0'..='9', r"\p{Nd}";
    is_digit: '0'..='9', concat!(
        r"[\p{Nd}²³¹፩-፱᧚⁰⁴-⁹₀-₉①-⑨⑴-⑼⒈-⒐⓪⓵-⓽⓿❶-❾➀-➈➊-➒",
        r"\x{10a40}-\x{10a43}\x{10e60}-\x{10e68}\x{11052}-\x{1105a}\x{1f100}-\x{1f10a}]"
    );
    may_be_numeric: '0'..='9', r"[\pN\p{Han}]";
    starts_identifier: 'a'..='z' | 'A'..='Z' | '_', r"\p{XID_Start}";
    continues_identifier: 'a'..='z' | 'A'..='Z' | '_' | '0'..='9', r"\p{XID_Continue}";
}

/// `\w` of regular expressions.
pub fn is_word(c: char) -> bool {
    c == '_' || c.is_numeric() || is_letter(c)
}

/// Converts a decimal digit of any script to ASCII. Unicode has them in runs from 0 to 9.
pub fn ascii_digit(c: char) -> char {
    if c.is_ascii() || !is_decimal(c) {
        return c;
    }
    let offset = ('\0'..c).rev().take_while(|c| is_decimal(*c)).count();
    char::from(b'0' + (offset % 10) as u8)
}

/// `islower` and `isupper`.
pub fn has_only_case(text: &str, case: fn(char) -> bool) -> bool {
    text.chars().any(case) && text.chars().all(|c| case(c) || !is_cased(c))
}

pub fn is_title(text: &str) -> bool {
    let mut pairs = std::iter::once(' ').chain(text.chars()).zip(text.chars());
    text.chars().any(is_cased)
        && pairs.all(|(before, c)| !is_cased(c) || c.is_lowercase() == is_cased(before))
}

pub fn capitalize(text: &str) -> Result<String> {
    lower_except(text, |before, c| before.is_none().then(|| title_case(c)).transpose())
}

pub fn title(text: &str) -> Result<String> {
    lower_except(text, |before, c| {
        (!before.is_some_and(is_cased)).then(|| title_case(c)).transpose()
    })
}

pub fn swap_case(text: &str) -> Result<String> {
    lower_except(text, |_, c| {
        Ok(match c.is_lowercase() {
            true => Some(c.to_uppercase().collect()),
            false => (!c.is_uppercase()).then(|| c.into()),
        })
    })
}

pub fn fold_case(text: &str) -> Result<String> {
    lower_except(text, |_, c| {
        let upper = c.to_lowercase().flat_map(char::to_uppercase);
        Ok(Some(match c {
            'ı' => c.into(),
            // Cherokee.
            '\u{13a0}'..='\u{13fd}' | '\u{ab70}'..='\u{abbf}' => upper.collect(),
            _ => upper.flat_map(char::to_lowercase).collect(),
        }))
    })
}

/// Lower case, except where `replace` returns a text for the previous and the current character.
fn lower_except(
    text: &str,
    replace: fn(Option<char>, char) -> Result<Option<String>>,
) -> Result<String> {
    // The lower case of a sigma depends on its neighbours.
    let lower = text.to_lowercase();
    let (mut lower, mut before) = (lower.chars(), None);
    let convert = |c: char| {
        let own: String = lower.by_ref().take(c.to_lowercase().len()).collect();
        Ok(replace(before.replace(c), c)?.unwrap_or(own))
    };
    text.chars().map(convert).collect()
}

fn title_case(c: char) -> Result<String> {
    Ok(match c {
        'Ǆ'..='ǆ' => 'ǅ'.into(),
        'Ǉ'..='ǉ' => 'ǈ'.into(),
        'Ǌ'..='ǌ' => 'ǋ'.into(),
        'Ǳ'..='ǳ' => 'ǲ'.into(),
        // Georgian.
        '\u{10d0}'..='\u{10ff}' => c.into(),
        'ŉ' | '\u{1f80}'..='\u{1fff}' if c.to_uppercase().len() > 1 => {
            return Err(Error::unsupported(format!("the title case of '{c}' is not supported")));
        }
        _ => {
            let mut upper = c.to_uppercase();
            upper.next().into_iter().chain(upper.flat_map(char::to_lowercase)).collect()
        }
    })
}
