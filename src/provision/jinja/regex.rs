//! Python's `re`. Syntax that [`Pattern`] would read differently is unsupported.

use mesoform_modules::{Captures, Pattern, expand_replacement};
use mesoform_value::{Error, Result, check_bytes};
use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

/// Compiling takes far longer than matching, and filters such as `select` use one pattern for many items.
const MAX_CACHED: usize = 128;

thread_local! {
    static CACHE: RefCell<HashMap<String, Rc<Pattern>>> = RefCell::default();
}

pub struct Regex {
    source: String,
    pattern: Rc<Pattern>,
}

impl Regex {
    /// For the patterns of this crate. Those of users pass [`check_syntax`] first.
    pub fn new(source: &str) -> Result<Self> {
        let pattern = CACHE.with_borrow_mut(|cache| {
            if let Some(pattern) = cache.get(source) {
                return Ok(Rc::clone(pattern));
            }
            if cache.len() >= MAX_CACHED {
                cache.clear();
            }
            let pattern = Rc::new(Pattern::new(source).map_err(unsupported)?);
            cache.insert(source.to_owned(), Rc::clone(&pattern));
            Ok::<_, Error>(pattern)
        })?;
        Ok(Self { source: source.to_owned(), pattern })
    }

    pub fn pattern(&self) -> &Pattern {
        &self.pattern
    }

    pub fn search<'t>(&self, text: &'t str) -> Result<Option<Captures<'t>>> {
        self.pattern.try_captures_from(text, 0).map_err(unsupported)
    }

    /// Visits up to `limit` matches, and returns their number.
    pub fn each_match<'t>(
        &self,
        text: &'t str,
        limit: usize,
        mut visit: impl FnMut(&Captures<'t>) -> Result<()>,
    ) -> Result<usize> {
        let may_prefer_empty =
            ["|", "*?", "??", "}?"].iter().any(|mark| self.source.contains(mark));
        let (mut at, mut was_empty, mut count) = (0, false, 0);
        while count < limit {
            let found = match text[at..].chars().next() {
                _ if !was_empty => self.pattern.try_captures_from(text, at),
                None => break,
                // After an empty match, Python tries a longer one at the same position.
                Some(_) if may_prefer_empty => Self::new(&format!(r"(?:{})(?!\G)", self.source))?
                    .pattern
                    .try_captures_from(text, at),
                Some(next) => self.pattern.try_captures_from(text, at + next.len_utf8()),
            };
            let Some(captures) = found.map_err(unsupported)? else { break };
            let Some(whole) = captures.get(0) else { break };
            visit(&captures)?;
            (at, was_empty, count) = (whole.end(), whole.range().is_empty(), count + 1);
        }
        Ok(count)
    }

    /// Python's `subn`.
    pub fn replace(&self, text: &str, replacement: &str, limit: usize) -> Result<(String, usize)> {
        self.pattern.check_replacement(replacement).map_err(unsupported)?;
        let (mut out, mut last) = (String::new(), 0);
        let count = self.each_match(text, limit, |captures| {
            let whole = captures.get(0).map_or(last..last, |whole| whole.range());
            out.push_str(text.get(last..whole.start).unwrap_or_default());
            out.push_str(&expand_replacement(captures, replacement));
            last = whole.end;
            check_bytes(out.len())
        })?;
        Ok((out + &text[last..], count))
    }
}

fn unsupported(error: impl ToString) -> Error {
    Error::unsupported(error.to_string())
}

/// Refuses octal and unknown escapes.
pub fn check_replacement(replacement: &str) -> Result<()> {
    let mut rest = replacement.as_bytes();
    loop {
        rest = match rest {
            [] => return Ok(()),
            [b'\\', b'g', b'<', after @ ..] if after.contains(&b'>') => after,
            [b'\\', b'n' | b'r' | b't' | b'\\', after @ ..] => after,
            [b'\\']
            | [b'\\', b'0' | b'a'..=b'z' | b'A'..=b'Z', ..]
            | [b'\\', b'1'..=b'7', b'0'..=b'7', b'0'..=b'7', ..] => {
                return Err(unsupported(
                    r"the replacement has a bad escape; write \\ for a backslash",
                ));
            }
            [_, after @ ..] => after,
        };
    }
}

/// Refuses the extensions of `fancy_regex`, such as `\h`, `(?<name>…)` and a look-behind of variable length.
pub fn check_syntax(source: &str) -> Result<()> {
    // For each open group, whether it is in a look-behind.
    let mut groups = Vec::new();
    let (mut rest, mut is_in_class) = (source.as_bytes(), false);
    let mut can_repeat = false;
    loop {
        let looks_behind = groups.last() == Some(&true);
        if !is_in_class && let Some((is_fixed, after)) = quantifier(rest) {
            if !can_repeat || (looks_behind && !is_fixed) {
                break;
            }
            (rest, can_repeat) = (after, false);
            continue;
        }
        can_repeat = !matches!(
            rest,
            [b'^' | b'$' | b'|' | b'(', ..] | [b'\\', b'A' | b'b' | b'B' | b'Z', ..]
        );
        rest = match (rest, is_in_class) {
            ([], _) => return Ok(()),
            (
                [b'\\', b'x' | b'u' | b'U' | b'b', b'{', ..]
                | [b'\\', b'0'..=b'9', b'0'..=b'9', ..],
                _,
            ) => break,
            ([b'\\', b'A' | b'b' | b'B' | b'Z' | b'1'..=b'9', after @ ..], false) => after,
            ([b'\\', c, after @ ..], _)
                if !c.is_ascii_alphanumeric() || b"dDsSwWafnrtvxuU".contains(c) =>
            {
                after
            }
            ([b'\\', ..], _) | ([b'-', b'-', ..], true) | ([b'(', b'*', ..], false) => break,
            (
                [b'[', b'^', b']', after @ ..] | [b'[', b']', after @ ..] | [b'[', after @ ..],
                false,
            )
            | ([b']', after @ ..], true) => {
                is_in_class = !is_in_class;
                after
            }
            ([b'(', b'?', after @ ..], false) => {
                let flags = after.iter().take_while(|c| b"imsux-".contains(c)).count();
                groups.push(match &after[flags..] {
                    [b'<', b'=' | b'!', body @ ..] if has_equal_alternatives(body) => true,
                    [b':' | b'=' | b'!' | b'>' | b'#' | b'(', ..] | [b'P', b'<' | b'=', ..] => {
                        looks_behind
                    }
                    [b')', ..]
                        if is_only_flags(&source.as_bytes()[..source.len() - rest.len()]) =>
                    {
                        false
                    }
                    _ => break,
                });
                after
            }
            ([b'(', after @ ..], false) => {
                groups.push(looks_behind);
                after
            }
            ([b')', after @ ..], false) => match groups.pop() {
                Some(_) => after,
                None => break,
            },
            ([_, after @ ..], _) => after,
        };
    }
    let at = source.len() - rest.len();
    Err(unsupported(format!(
        "the regular expression '{source}' is not valid or not supported at position {at}"
    )))
}

/// Reads a quantifier such as `*?` or `{1,2}`. Returns whether its count is fixed, and the rest of the pattern.
fn quantifier(pattern: &[u8]) -> Option<(bool, &[u8])> {
    let (is_fixed, rest) = match pattern {
        [b'*' | b'+' | b'?', rest @ ..] => (false, rest),
        [b'{', rest @ ..] => {
            let end = rest
                .iter()
                .position(|c| !matches!(c, b'0'..=b'9' | b','))
                .filter(|end| *end > 0)?;
            (!rest[..end].contains(&b','), rest[end..].strip_prefix(b"}")?)
        }
        _ => return None,
    };
    Some((is_fixed, rest.strip_prefix(b"?").or(rest.strip_prefix(b"+")).unwrap_or(rest)))
}

/// Estimates whether the alternatives up to the next `)` match equally many characters.
fn has_equal_alternatives(body: &[u8]) -> bool {
    let body = body.split(|c| *c == b')').next().unwrap_or_default();
    let length = |part: &[u8]| part.iter().filter(|c| !b"\\^$".contains(c)).count();
    let lengths = body.split(|c| *c == b'|').map(length);
    body.contains(&b'[')
        || body.windows(2).any(|pair| pair == b"\\|")
        || lengths.clone().min() == lengths.max()
}

/// Whether the start of a pattern has only groups such as `(?i)`.
fn is_only_flags(start: &[u8]) -> bool {
    start.split_inclusive(|c| *c == b')').all(|group| {
        matches!(group, [b'(', b'?', flags @ .., b')'] if flags.iter().all(u8::is_ascii_lowercase))
    })
}
