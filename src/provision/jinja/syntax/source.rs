//! The few spellings of Jinja2 that minijinja's parser refuses.
//!
//! The parser reads a copy of the same length in which they are masked. Names, literals and text are always taken from the
//! original, at the parser's offsets, so a mask cannot change a value.

use minijinja::machinery::{Span, Token, tokenize};
use minijinja::syntax::SyntaxConfig;

/// minijinja's integers have 128 bits, which is 32 hexadecimal digits.
const MAX_DIGITS: usize = 32;

pub struct Source {
    text: String,
    masked: String,
}

impl Source {
    /// As in Jinja2, all line endings become `\n`.
    pub fn new(text: &str) -> Self {
        let text = text.replace("\r\n", "\n").replace('\r', "\n");
        Self { masked: text.clone(), text }
    }

    pub fn masked(&self) -> &str {
        &self.masked
    }

    pub fn at(&self, span: Span) -> &str {
        self.text.get(span.start_offset as usize..span.end_offset as usize).unwrap_or_default()
    }

    /// The original of a part of [`Self::masked`].
    pub fn original(&self, part: &str) -> String {
        let start = part.as_ptr().addr().checked_sub(self.masked.as_ptr().addr());
        start.and_then(|start| self.text.get(start..start + part.len())).unwrap_or(part).to_owned()
    }

    /// The text before and after a part of [`Self::masked`].
    pub fn around(&self, part: &str) -> Option<(&str, &str)> {
        let start = part.as_ptr().addr().checked_sub(self.masked.as_ptr().addr())?;
        self.text.get(..start).zip(self.text.get(start + part.len()..))
    }

    /// Lets the parser accept `'C:\users'`, long integers, no-break spaces, `+1`, `{% if a: %}` and `{% for a in 1, 2 %}`.
    pub fn widened(&self, is_expression: bool, syntax: SyntaxConfig) -> Self {
        // Both have two bytes, so all positions stay.
        let readable = with_masked_literals(&self.text).replace('\u{a0}', "  ");
        let tokens: Vec<_> =
            tokenize(&readable, is_expression, syntax).map_while(Result::ok).collect();
        let mut masked = readable.clone();
        let mut parentheses = Vec::new();
        for tag in tokens.split(|(token, _)| {
            matches!(token, Token::BlockEnd | Token::VariableEnd | Token::TemplateData(_))
        }) {
            let mut mask = |span: &Span, with| {
                masked.replace_range(span.start_offset as usize..span.end_offset as usize, with)
            };
            let tag = match tag {
                [(Token::BlockStart, _), .., (Token::Colon, span)] => {
                    mask(span, " ");
                    &tag[..tag.len() - 1]
                }
                _ => tag,
            };
            for (at, (token, span)) in tag.iter().enumerate() {
                if matches!(token, Token::Plus) && expects_operand(&tag[..at]) {
                    mask(span, "-");
                }
            }
            parentheses.extend(bare_tuple(tag).into_iter().flatten());
        }
        Self { text: inserted(&self.text, &parentheses), masked: inserted(&masked, &parentheses) }
    }
}

fn with_masked_literals(text: &str) -> String {
    let mut masked = String::with_capacity(text.len());
    for part in text.split_inclusive(|c: char| !c.is_ascii_alphanumeric()) {
        let length = part.bytes().take_while(u8::is_ascii_alphanumeric).count();
        let is_number = part.starts_with(|c: char| c.is_ascii_digit());
        let is_escape = masked.ends_with('\\') && (is_number || part.starts_with(['u', 'x']));
        match (is_escape, is_number && length > MAX_DIGITS) {
            (true, _) => masked.extend(["_", &part[1..]]),
            (_, true) => masked.extend([&"0".repeat(length), &part[length..]]),
            _ => masked.push_str(part),
        }
    }
    masked
}

fn expects_operand(before: &[(Token<'_>, Span)]) -> bool {
    use Token::{BraceClose, BracketClose, Dot, Float, Ident, Int, Int128, ParenClose, Str};
    match before {
        [.., (Dot, _), (Ident(_), _)] => false,
        [.., (Ident(word), _)] => ["and", "elif", "else", "if", "in", "not", "or"].contains(word),
        [.., (Str(_) | Token::String(_) | Int(_) | Int128(_) | Float(_), _)]
        | [.., (ParenClose | BracketClose | BraceClose, _)] => false,
        _ => true,
    }
}

/// The offsets for the parentheses of a tuple that has none.
fn bare_tuple(tag: &[(Token<'_>, Span)]) -> Option<[(u32, char); 2]> {
    let (code, is_loop) = match tag {
        [(Token::VariableStart, _), code @ ..]
        | [(Token::BlockStart, _), (Token::Ident("if" | "elif"), _), code @ ..] => (code, false),
        [(Token::BlockStart, _), (Token::Ident("for"), _), code @ ..] => {
            (code.splitn(2, |(token, _)| matches!(token, Token::Ident("in"))).nth(1)?, true)
        }
        _ => return None,
    };
    let (mut depth, mut has_comma, mut end) = (0, false, 0);
    for (token, span) in code {
        match token {
            Token::ParenOpen | Token::BracketOpen | Token::BraceOpen => depth += 1,
            Token::ParenClose | Token::BracketClose | Token::BraceClose => depth -= 1,
            Token::Comma if depth == 0 => has_comma = true,
            Token::Ident("if" | "recursive") if depth == 0 && is_loop => break,
            _ => {}
        }
        end = span.end_offset;
    }
    has_comma.then_some([(code.first()?.1.start_offset, '('), (end, ')')])
}

fn inserted(text: &str, insertions: &[(u32, char)]) -> String {
    let (mut out, mut done) = (String::new(), 0);
    for &(at, c) in insertions {
        out.extend(text.get(done..at as usize));
        out.push(c);
        done = at as usize;
    }
    out.extend(text.get(done..));
    out
}
