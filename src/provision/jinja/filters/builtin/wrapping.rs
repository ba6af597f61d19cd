//! Wraps a line like Python's `textwrap`.

use crate::python::unicode::{is_decimal, is_word};
use mesoform_value::text::is_space;

pub struct Wrapper {
    /// Maximum number of characters in a line. At least 1, unless the text is empty.
    pub width: usize,
    /// Whether a word that is longer than a line continues on the next one.
    pub breaks_long_words: bool,
    /// Whether such a word is broken after a hyphen, if possible.
    pub prefers_hyphens: bool,
    /// Whether the parts of `well-known` count as words.
    pub splits_at_hyphens: bool,
}

impl Wrapper {
    pub fn wrap(&self, text: &str) -> Vec<String> {
        let is_blank = |chunk: &&[char]| chunk.iter().copied().all(is_space);
        let chars: Vec<char> = text.chars().collect();
        let mut start = 0;
        let chunks = std::iter::from_fn(|| {
            let end = (start + 1..=chars.len()).find(|end| self.is_chunk(&chars, start, *end))?;
            Some(&chars[std::mem::replace(&mut start, end)..end])
        });
        let (mut chunks, mut lines) = (chunks.peekable(), Vec::new());
        while chunks.peek().is_some() {
            // Only the first line keeps the blanks at its beginning.
            chunks.next_if(|chunk| !lines.is_empty() && is_blank(chunk));
            let (mut line, mut free) = (Vec::new(), self.width);
            while let Some(chunk) = chunks.next_if(|chunk| chunk.len() <= free) {
                free -= chunk.len();
                line.push(chunk);
            }
            match chunks.peek_mut().filter(|chunk| chunk.len() > self.width) {
                Some(word) if self.breaks_long_words && free > 0 => {
                    let hyphen = word[..free].iter().rposition(|c| *c == '-');
                    let hyphen = hyphen
                        .filter(|at| self.prefers_hyphens && word[..*at].iter().any(|c| *c != '-'));
                    line.extend(word.split_off(..hyphen.map_or(free, |at| at + 1)));
                }
                Some(_) if line.is_empty() => line.extend(chunks.next()),
                _ => {}
            }
            line.pop_if(|chunk| is_blank(chunk));
            if !line.is_empty() {
                lines.push(line.into_iter().flatten().collect());
            }
        }
        lines
    }

    /// Whether the word, dash or run of blanks that begins at `start` ends before `end`.
    fn is_chunk(&self, text: &[char], start: usize, end: usize) -> bool {
        let is_gap = |at: usize| matches!(text[at], ' ' | '\t');
        if end == text.len() || is_gap(start) != is_gap(end) {
            return true;
        }
        // `l` stands for a letter.
        let has = |offset: isize, pattern: &str| {
            let part =
                end.checked_add_signed(offset).and_then(|at| text.get(at..at + pattern.len()));
            let fits = |(c, kind): (&char, char)| {
                if kind == 'l' { is_word(*c) && !is_decimal(*c) } else { *c == kind }
            };
            part.is_some_and(|part| part.iter().zip(pattern.chars()).all(fits))
        };
        let is_dash = |at: usize| {
            text[..at].last().is_some_and(|c| is_word(*c) || "!\"'&.,?".contains(*c))
                && text[at..].starts_with(&['-', '-'])
                && text[at..].iter().find(|c| **c != '-').is_some_and(|c| is_word(*c))
        };
        let follows_hyphen = (has(-3, "ll-") || has(-4, "l-l-")) && (has(0, "ll") || has(0, "l-l"));
        let follows_dash = has(-2, "--") && is_word(text[end]) && is_dash(start);
        self.splits_at_hyphens && (follows_hyphen || follows_dash || is_dash(end))
    }
}
