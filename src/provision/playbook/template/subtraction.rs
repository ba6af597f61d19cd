//! Subtraction of times. minijinja subtracts only numbers, so templates with times call [`FUNCTION`] instead.

use super::blocks::Delimiters;
use super::rewrite::{KEYWORDS, group_end, map_code, string_end};

/// The function that subtracts numbers and times.
pub const FUNCTION: &str = "__mesoform_difference";

/// Templates without any of these words do not subtract times.
const TIME_MARKERS: &[&str] = &[".days", ".seconds", "now(", "to_datetime", "total_seconds"];

/// Rewrites the subtractions in a string with templates.
pub fn rewrite_template(source: String, delimiters: Delimiters<'_>) -> String {
    match has_times(&source) {
        // The code can begin with the whitespace control character of `{{-`.
        true => map_code(&source, delimiters, |code| match code.strip_prefix(['-', '+']) {
            Some(rest) => format!("{}{}", &code[..1], rewrite_subtractions(rest)),
            None => rewrite_subtractions(code),
        }),
        false => source,
    }
}

/// Rewrites the subtractions in an expression without braces.
pub fn rewrite_expression(source: String) -> String {
    if has_times(&source) { rewrite_subtractions(&source) } else { source }
}

fn has_times(source: &str) -> bool {
    TIME_MARKERS.iter().any(|word| source.contains(word))
}

/// Rewrites `a - b` to a call of [`FUNCTION`].
fn rewrite_subtractions(code: &str) -> String {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let (mut sum, mut rest) = (Sum::default(), code);
    while let Some(c) = rest.chars().next() {
        let end = match c {
            '"' | '\'' => string_end(rest),
            '(' | '[' | '{' => group_end(rest),
            c if is_word(c) => rest.find(|c| !is_word(c)).unwrap_or(rest.len()),
            c => c.len_utf8(),
        };
        let (token, after) = rest.split_at(end);
        rest = after;
        match c {
            '(' | '[' | '{' if token[1..].ends_with([')', ']', '}']) => {
                let inner = rewrite_subtractions(&token[1..end - 1]);
                sum.code.extend([&token[..1], &inner, &token[end - 1..]]);
            }
            '-' if sum.has_operand() => sum.subtract(),
            '+' if sum.has_operand() => {
                sum.end_difference();
                sum.code.push(c);
            }
            ',' | ':' | '=' | '!' | '<' | '>' => sum.end(token),
            // A keyword ends a sum.
            _ if KEYWORDS.contains(&token) => sum.end(token),
            _ => sum.code.push_str(token),
        }
    }
    sum.end_difference();
    sum.code
}

/// The code that was rewritten so far. Its last part is a sum, which may end with a difference.
#[derive(Default)]
struct Sum {
    code: String,
    /// The offset in `code` where the current sum begins.
    begin: usize,
    /// The offset in `code` where the right operand of the pending subtraction begins.
    minus: Option<usize>,
}

impl Sum {
    /// Whether a minus at this point is a binary operator, and not a sign.
    fn has_operand(&self) -> bool {
        let operand = self.code[self.minus.unwrap_or(self.begin)..].trim_end();
        !operand.is_empty() && !operand.ends_with(['+', '*', '/', '%', '~', '|'])
    }

    fn subtract(&mut self) {
        self.end_difference();
        self.minus = Some(self.code.len());
    }

    fn end_difference(&mut self) {
        let Some(minus) = self.minus.take() else { return };
        let right = self.code.split_off(minus);
        let left = self.code.split_off(self.begin);
        self.code += &match right.trim() {
            // The minus is the whitespace control character of `-}}`.
            "" => format!("{left}-{right}"),
            right => format!(" {FUNCTION}({}, {right}) ", left.trim()),
        };
    }

    /// Ends the sum at an operator or keyword.
    fn end(&mut self, token: &str) {
        self.end_difference();
        self.code.push_str(token);
        self.begin = self.code.len();
    }
}

#[cfg(test)]
mod tests {
    use super::{Delimiters, rewrite_expression, rewrite_subtractions, rewrite_template};

    #[test]
    fn differences_become_calls() {
        for (code, expected) in [
            ("(a - b).days", "(D(a,b)).days"),
            ("a|f - b|g - 1 > 0 and c", "D(D(a|f,b|g),1)>0andc"),
            ("x + a * 2 - b + c", "D(x+a*2,b)+c"),
            (
                "f('a - b', x=-1, y=a-b) if a - -1 else {'k': a - b}",
                "f('a - b',x=-1,y=D(a,b))ifD(a,-1)else{'k':D(a,b)}",
            ),
            ("a[-1] * -b", "a[-1]*-b"),
            ("(a - é", "(a-é"),
        ] {
            let rewritten = rewrite_subtractions(code).replace("__mesoform_difference", "D");
            let (rewritten, expected) = (rewritten.replace(' ', ""), expected.replace(' ', ""));
            assert_eq!(rewritten, expected, "{code}");
        }
    }

    #[test]
    fn only_templates_with_times_change() {
        assert_eq!(rewrite_expression("a - b".to_owned()), "a - b");
        let text = "a - b {{- now() - b -}} {% set c = d - e %}".to_owned();
        let rewritten = rewrite_template(text, Delimiters::default());
        let rewritten = rewritten.replace("__mesoform_difference", "D");
        assert_eq!(rewritten, "a - b {{- D(now(), b) -}} {% set c = D(d, e) %}");
    }
}
