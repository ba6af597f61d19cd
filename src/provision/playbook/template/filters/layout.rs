//! Filters of Jinja2 that arrange the words and lines of a string.

use super::Filter;
use crate::template::environment::Arguments;
use crate::template::methods::centered;
use crate::template::values::is_truthy;
use mesoform_modules::text_of;
use serde_json::{Value as Json, json};
use std::collections::VecDeque;

pub const FILTERS: &[(&str, Filter)] = &[
    ("center", |value, call_args| {
        let width = call_args.number(0, "width").and_then(|width| usize::try_from(width).ok());
        Ok(centered(&text_of(&value), width.unwrap_or(80), " ").into())
    }),
    ("indent", indent),
    ("truncate", truncate),
    ("wordcount", |value, _| {
        let text = text_of(&value);
        let words = text.split(|c: char| !c.is_alphanumeric() && c != '_');
        Ok(json!(words.filter(|word| !word.is_empty()).count()))
    }),
    ("wordwrap", wordwrap),
];

/// `indent(width, first, blank)` of Jinja2.
fn indent(value: Json, call_args: &Arguments) -> Result<Json, String> {
    let width = match call_args.get(0, "width") {
        Some(Json::String(width)) => width.clone(),
        width => " ".repeat(width.and_then(Json::as_u64).unwrap_or(4).min(1000) as usize),
    };
    let (first, blank) = (call_args.flag(1, "first"), call_args.flag(2, "blank"));
    let mut text = String::new();
    for (at, line) in text_of(&value).split('\n').enumerate() {
        let is_indented = if at == 0 { first } else { blank || !line.is_empty() };
        text.push_str(if at == 0 { "" } else { "\n" });
        text.push_str(if is_indented { &width } else { "" });
        text.push_str(line);
    }
    Ok(text.into())
}

/// `truncate(length, killwords, end, leeway)` of Jinja2: cuts a string between words or, with `killwords`, within them.
/// A string that exceeds `length` by at most `leeway` characters is not truncated.
fn truncate(value: Json, call_args: &Arguments) -> Result<Json, String> {
    let text = text_of(&value);
    let size = |at, name: &str, default: usize| {
        call_args.number(at, name).and_then(|size| usize::try_from(size).ok()).unwrap_or(default)
    };
    let (length, leeway) = (size(0, "length", 255), size(3, "leeway", 5));
    let end = call_args.text(2, "end").unwrap_or_else(|| "...".to_owned());
    if text.chars().count() <= length.saturating_add(leeway) {
        return Ok(text.into());
    }
    let kept = length.saturating_sub(end.chars().count());
    let mut short: String = text.chars().take(kept).collect();
    if !call_args.flag(1, "killwords")
        && let Some((words, _)) = short.rsplit_once(' ')
    {
        short = words.to_owned();
    }
    Ok((short + &end).into())
}

/// `wordwrap(width, break_long_words, wrapstring, break_on_hyphens)` of Jinja2. Each line is wrapped on its own.
fn wordwrap(value: Json, call_args: &Arguments) -> Result<Json, String> {
    let width = call_args.number(0, "width").and_then(|width| usize::try_from(width).ok());
    let is_on = |at, name: &str| call_args.get(at, name).is_none_or(is_truthy);
    let wrapper = Wrapper {
        width: width.unwrap_or(79).max(1),
        breaks_words: is_on(1, "break_long_words"),
        breaks_at_hyphens: is_on(3, "break_on_hyphens"),
    };
    let newline = call_args.get(2, "wrapstring").filter(|newline| !newline.is_null());
    let newline = newline.map_or_else(|| "\n".to_owned(), text_of);
    let text = text_of(&value);
    let lines = text.lines().map(|line| wrapper.wrapped(line).join(&newline));
    Ok(lines.collect::<Vec<_>>().join(&newline).into())
}

/// Wraps lines like Python's `textwrap`.
struct Wrapper {
    /// Maximum number of characters in a line.
    width: usize,
    /// Words that are longer than a line continue on the next one.
    breaks_words: bool,
    breaks_at_hyphens: bool,
}

impl Wrapper {
    fn wrapped(&self, line: &str) -> Vec<String> {
        let is_blank = |part: &Vec<char>| part.iter().all(|c| c.is_whitespace());
        let mut parts = self.parts(line);
        let mut lines: Vec<String> = Vec::new();
        while !parts.is_empty() {
            // Only the first line keeps the blanks at its beginning.
            if !lines.is_empty() && parts.front().is_some_and(is_blank) {
                parts.pop_front();
            }
            let mut current: Vec<char> = Vec::new();
            while parts.front().is_some_and(|part| current.len() + part.len() <= self.width) {
                current.extend(parts.pop_front().unwrap_or_default());
            }
            match parts.front_mut().filter(|part| part.len() > self.width) {
                Some(word) if self.breaks_words => {
                    let left = self.width - current.len();
                    let hyphen = word[..left].iter().rposition(|c| *c == '-');
                    let hyphen = hyphen.filter(|at| word[..*at].iter().any(|c| *c != '-'));
                    let end = hyphen.filter(|_| self.breaks_at_hyphens).map_or(left, |at| at + 1);
                    current.extend(word.drain(..end));
                }
                Some(word) if current.is_empty() => {
                    current.append(word);
                    parts.pop_front();
                }
                _ => {}
            }
            let text: String = current.into_iter().collect();
            lines.extend(Some(text.trim_end().to_owned()).filter(|text| !text.is_empty()));
        }
        lines
    }

    /// The words of a line and the blanks between them. A word with hyphens has several parts.
    fn parts(&self, line: &str) -> VecDeque<Vec<char>> {
        let chars: Vec<char> = line.chars().collect();
        let mut parts: VecDeque<Vec<char>> = VecDeque::new();
        for (at, c) in chars.iter().enumerate() {
            let before = at.checked_sub(1).map(|before| chars[before]);
            let is_letter = |at: usize| chars.get(at).is_some_and(|c| c.is_alphabetic());
            // As in Python, there must be two letters on each side of the hyphen.
            let is_after_hyphen = self.breaks_at_hyphens
                && before == Some('-')
                && at > 2
                && [at - 3, at - 2, at, at + 1].into_iter().all(is_letter);
            let is_other_kind =
                before.is_none_or(|before| before.is_whitespace() != c.is_whitespace());
            if is_after_hyphen || is_other_kind {
                parts.push_back(Vec::new());
            }
            if let Some(part) = parts.back_mut() {
                part.push(*c);
            }
        }
        parts
    }
}

#[cfg(test)]
mod tests {
    use super::FILTERS;
    use crate::template::environment::Arguments;
    use serde_json::{Value, json};

    /// Expected values are from Jinja2.
    #[test]
    fn words_are_arranged_as_in_jinja() {
        let call = |name: &str, text: &str, values: Value| {
            let (_, filter) = FILTERS.iter().find(|(known, _)| *known == name).unwrap();
            let values = values.as_array().cloned().unwrap();
            filter(json!(text), &Arguments { values, named: Default::default() }).unwrap()
        };
        for (name, text, arguments, expected) in [
            ("center", "abc", json!([6]), json!(" abc  ")),
            ("center", "ab", json!([5]), json!("  ab ")),
            ("wordcount", "It's a_b, 2 words", json!([]), json!(5)),
            ("wordwrap", "one two three four", json!([9]), json!("one two\nthree\nfour")),
            ("wordwrap", "a  b\n\n  c d", json!([4]), json!("a  b\n\n  c\nd")),
            (
                "wordwrap",
                "well-known extraordinary",
                json!([8]),
                json!("well-\nknown ex\ntraordin\nary"),
            ),
            (
                "wordwrap",
                "well-known extraordinary",
                json!([8, false, "|", false]),
                json!("well-known|extraordinary"),
            ),
        ] {
            assert_eq!(call(name, text, arguments), expected, "{text} | {name}");
        }
    }
}
