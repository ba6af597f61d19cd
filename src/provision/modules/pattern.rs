//! Regular expressions in Python's dialect.

use crate::ModuleError;
use crate::error::Result;
use fancy_regex::Regex;
use std::borrow::Cow;
use std::ops::Range;

/// The capture groups of a match.
pub type Captures<'t> = fancy_regex::Captures<'t, str>;

/// Limit for backtracking, so that a pattern cannot run for ever.
const MAX_STEPS: usize = 10_000_000;

/// A regular expression as Python's `re` reads it.
#[derive(Debug, Clone)]
pub struct Pattern(Regex);

impl Pattern {
    /// # Errors
    /// The text is not a valid regular expression.
    pub fn new(text: &str) -> Result<Self> {
        Self::with_flags(text, "")
    }

    /// Compiles a pattern with flags, such as `i` (ignore case) and `m` (`^` and `$` match at each
    /// line).
    ///
    /// # Errors
    /// The text is not a valid regular expression.
    pub fn with_flags(text: &str, flags: &str) -> Result<Self> {
        let mut translated = translate(text, flags.contains('m'));
        if !flags.is_empty() {
            translated = format!("(?{flags}){translated}");
        }
        let built = fancy_regex::RegexBuilder::new(&translated).backtrack_limit(MAX_STEPS).build();
        built.map(Self).map_err(|error| {
            ModuleError::new(format!("'{text}' is not a valid regular expression: {error}"))
        })
    }

    pub fn is_match(&self, text: &str) -> bool {
        self.0.is_match(text).unwrap_or(false)
    }

    pub fn captures<'t>(&self, text: &'t str) -> Option<Captures<'t>> {
        self.0.captures(text).ok().flatten()
    }

    /// The groups of the first match from a byte position on.
    ///
    /// # Errors
    /// The search has reached the limit for backtracking.
    pub fn try_captures_from<'t>(&self, text: &'t str, at: usize) -> Result<Option<Captures<'t>>> {
        self.0.captures_from_pos(text, at).map_err(|error| ModuleError::new(error.to_string()))
    }

    /// All matches. As in Python, an empty match can directly follow a non-empty one.
    pub fn captures_iter<'t>(&self, text: &'t str) -> impl Iterator<Item = Captures<'t>> {
        let mut position = Some(0);
        std::iter::from_fn(move || {
            let captures = self.0.captures_from_pos(text, position?).ok().flatten()?;
            let found = captures.get(0)?.range();
            position = match found.is_empty() {
                true => text[found.end..].chars().next().map(|next| found.end + next.len_utf8()),
                false => Some(found.end),
            };
            Some(captures)
        })
    }

    /// The first match from a byte position on. `^` matches only at the beginning of the text.
    pub fn find_from(&self, text: &str, position: usize) -> Option<Range<usize>> {
        self.0.find_from_pos(text, position).ok().flatten().map(|found| found.range())
    }

    pub fn group_count(&self) -> usize {
        self.0.captures_len().saturating_sub(1)
    }

    pub fn group_names(&self) -> impl Iterator<Item = Option<&str>> {
        self.0.capture_names()
    }

    /// Validates the group references in a replacement.
    ///
    /// # Errors
    /// The pattern has no such group. [`Self::replace`] would treat it as empty.
    pub fn check_replacement(&self, replacement: &str) -> Result<()> {
        let is_known = |name: &str| match name.parse::<usize>() {
            Ok(number) => number <= self.group_count(),
            Err(_) => self.group_names().flatten().any(|known| known == name),
        };
        let unknown = parts(replacement).into_iter().find_map(|part| match part {
            Part::Group(name) if !is_known(name) => Some(name),
            _ => None,
        });
        match unknown {
            Some(name) => {
                let message = format!("invalid group reference {name} in {replacement}");
                Err(ModuleError::new(message))
            }
            None => Ok(()),
        }
    }

    /// Replaces matches as `re.subn` does, and returns the text with the number of replacements. `limit` 0 replaces all.
    pub fn replace(&self, text: &str, replacement: &str, limit: usize) -> (String, usize) {
        let (mut out, mut last, mut count) = (String::with_capacity(text.len()), 0, 0);
        for captures in self.captures_iter(text) {
            if limit > 0 && count == limit {
                break;
            }
            let Some(whole) = captures.get(0) else { continue };
            out.push_str(&text[last..whole.start()]);
            out.push_str(&expand_replacement(&captures, replacement));
            last = whole.end();
            count += 1;
        }
        out.push_str(&text[last..]);
        (out, count)
    }
}

/// Expands `\1`, `\g<name>` and escapes in a replacement.
pub fn expand_replacement(captures: &Captures<'_>, replacement: &str) -> String {
    let expanded = parts(replacement).into_iter().map(|part| match part {
        Part::Text(text) => Cow::Borrowed(text),
        Part::Char(character) => Cow::Owned(character.to_string()),
        Part::Group(name) => {
            let group = match name.parse() {
                Ok(number) => captures.get(number),
                Err(_) => captures.name(name),
            };
            Cow::Borrowed(group.map_or("", |group| group.as_str()))
        }
    });
    expanded.collect()
}

/// A part of a replacement.
enum Part<'a> {
    Text(&'a str),
    Char(char),
    /// The name or the number of a group.
    Group(&'a str),
}

fn parts(replacement: &str) -> Vec<Part<'_>> {
    let mut parts = Vec::new();
    let mut rest = replacement;
    while let Some(at) = rest.find('\\') {
        parts.push(Part::Text(&rest[..at]));
        let escape = &rest[at..];
        let after = &escape[1..];
        let digits = after.bytes().take(2).take_while(u8::is_ascii_digit).count();
        // As in Python, a leading zero or three octal digits are the code of a character.
        let octal = after.bytes().take(3).take_while(|digit| (b'0'..=b'7').contains(digit)).count();
        let code = u8::from_str_radix(&after[..octal], 8).ok();
        let code = code.filter(|_| octal == 3 || after.starts_with('0'));
        let name = after.strip_prefix("g<").and_then(|rest| rest.split_once('>'));
        let (part, length) = match (name, after.chars().next()) {
            (Some((name, _)), _) => (Part::Group(name), name.len() + 4),
            _ if code.is_some() => (Part::Char(code.unwrap_or_default().into()), octal + 1),
            _ if digits > 0 => (Part::Group(&after[..digits]), digits + 1),
            (_, Some('a')) => (Part::Char('\x07'), 2),
            (_, Some('b')) => (Part::Char('\x08'), 2),
            (_, Some('f')) => (Part::Char('\x0c'), 2),
            (_, Some('v')) => (Part::Char('\x0b'), 2),
            (_, Some('n')) => (Part::Text("\n"), 2),
            (_, Some('t')) => (Part::Text("\t"), 2),
            (_, Some('r')) => (Part::Text("\r"), 2),
            (_, Some('\\')) => (Part::Text("\\"), 2),
            (_, other) => {
                let length = 1 + other.map_or(0, char::len_utf8);
                (Part::Text(&escape[..length]), length)
            }
        };
        parts.push(part);
        rest = &escape[length..];
    }
    parts.push(Part::Text(rest));
    parts
}

/// Translates Python's syntax into that of `fancy_regex`: `\Z`, `$` before a trailing newline, and `[`, `&` and `~` in
/// character classes, which `fancy_regex` treats as set operators.
fn translate(pattern: &str, is_multiline: bool) -> String {
    let is_multiline = is_multiline || has_multiline_flag(pattern);
    let mut out = String::with_capacity(pattern.len() + 8);
    let mut is_in_class = false;
    let mut chars = pattern.chars().peekable();
    while let Some(c) = chars.next() {
        match (c, is_in_class) {
            ('\\', _) => match chars.next() {
                Some('Z') => out.push_str(r"\z"),
                // In `fancy_regex`, `\<` and `\>` are word boundaries.
                Some(next @ ('<' | '>')) => out.push(next),
                Some(next) => out.extend(['\\', next]),
                None => out.push('\\'),
            },
            ('[', false) => {
                out.push('[');
                if chars.peek() == Some(&'^') {
                    chars.next();
                    out.push('^');
                }
                // A `]` at the start is a member of the class.
                if chars.peek() == Some(&']') {
                    chars.next();
                    out.push_str(r"\]");
                }
                is_in_class = true;
            }
            ('[', true) => out.push_str(r"\["),
            (']', true) => {
                out.push(']');
                is_in_class = false;
            }
            ('&' | '~', true) => out.extend(['\\', c]),
            ('$', false) if !is_multiline => out.push_str(r"(?=\n?\z)"),
            (c, _) => out.push(c),
        }
    }
    out
}

/// Whether the pattern has the flag `m`, as in `(?im)`.
fn has_multiline_flag(pattern: &str) -> bool {
    let has_flag = |group: &str| {
        let end = group.find(|c: char| !"aiLmsux".contains(c)).unwrap_or(group.len());
        group[..end].contains('m') && group[end..].starts_with([')', ':', '-'])
    };
    pattern.split("(?").skip(1).any(has_flag)
}

#[cfg(test)]
mod tests {
    use super::Pattern;

    #[test]
    fn patterns_mean_what_they_mean_in_python() {
        let is_match = |pattern: &str, text: &str| Pattern::new(pattern).unwrap().is_match(text);
        assert!(is_match(r"^\s+\w+\s+requiretty", "  Defaults requiretty"));
        assert!(is_match("x$", "x\n") && !is_match("x$", "x\ny"));
        assert!(is_match(r"[[]a]", "[a]") && is_match("[]x]", "]"));
        assert!(is_match("a(?!b)", "ac") && !is_match("a(?!b)", "ab"));
        assert!(is_match("(?sm)^x$", "w\nx\ny") && !is_match(r"\(?max$", "max\ny"));
        let replace = |pattern, text, to| Pattern::new(pattern).unwrap().replace(text, to, 0);
        assert_eq!(replace("(a)(b)?", "ab a", r"\2\1"), ("ba a".into(), 2));
        assert_eq!(replace("(?P<x>a)", "a", r"\g<x>\g<1>\n\d"), ("aa\n\\d".into(), 1));
        assert!(Pattern::new("(").is_err());
        assert!(is_match(r"^\<a\>$", "<a>") && !is_match(r"\<a\>", "a"));
        assert_eq!(replace(".*", "ab", "x"), ("xx".into(), 2));
        assert_eq!(replace("x*", "abxd", "-"), ("-a-b--d-".into(), 5));
        for (replacement, is_valid) in [(r"\1\g<x>2\\3", true), (r"\12", false), (r"\g<y>", false)]
        {
            let checked = Pattern::new("(?P<x>a)").unwrap().check_replacement(replacement);
            assert_eq!(checked.is_ok(), is_valid, "{replacement}");
        }
    }
}
