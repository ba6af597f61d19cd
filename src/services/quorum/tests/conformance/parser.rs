//! The syntax of the request files: words, `"quoted"` words with escapes like `\0` and `\xff`, and `(lists)`.

use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, PartialEq)]
pub enum Word {
    Text { bytes: Bytes, quoted: bool },
    List(Vec<Word>),
}

/// Reads the words of a request. A list can span several lines.
pub fn read_request(text: &str) -> Vec<Word> {
    let mut chars = text.chars().peekable();
    let words = read_words(&mut chars, text);
    assert!(chars.next().is_none(), "there is a `)` too many: {text}");
    words
}

/// Whether all lists are closed.
pub fn is_complete(text: &str) -> bool {
    text.matches('(').count() <= text.matches(')').count()
}

/// Reads words up to an unmatched `)`, or to the end of the input. `text` is the whole request, for
/// error messages.
fn read_words(chars: &mut std::iter::Peekable<std::str::Chars<'_>>, text: &str) -> Vec<Word> {
    let mut words = Vec::new();
    while let Some(next) = chars.peek().copied() {
        match next {
            ')' => return words,
            '(' => {
                chars.next();
                words.push(Word::List(read_words(chars, text)));
                assert_eq!(chars.next(), Some(')'), "a `)` is missing: {text}");
            }
            '"' => {
                chars.next();
                words.push(Word::Text { bytes: read_quoted(chars), quoted: true });
            }
            space if space.is_whitespace() => drop(chars.next()),
            _ => words.push(Word::Text { bytes: read_plain(chars), quoted: false }),
        }
    }
    words
}

fn read_plain(chars: &mut std::iter::Peekable<std::str::Chars<'_>>) -> Bytes {
    let mut word = String::new();
    while let Some(next) = chars.next_if(|c| !c.is_whitespace() && !"()".contains(*c)) {
        word.push(next);
    }
    // `x^1000` stands for `x` repeated a thousand times.
    match word.split_once('^') {
        Some((one, times)) => one.repeat(times.parse().unwrap()).into(),
        None => word.into(),
    }
}

/// Reads a word whose opening quote was read already.
fn read_quoted(chars: &mut impl Iterator<Item = char>) -> Bytes {
    let mut bytes = Vec::new();
    loop {
        match chars.next().expect("a closing quote is missing") {
            '"' => return bytes.into(),
            '\\' => match chars.next() {
                Some('0') => bytes.push(0),
                Some('x') => {
                    let hex: String = chars.take(2).collect();
                    bytes.push(u8::from_str_radix(&hex, 16).unwrap());
                }
                other => panic!("unknown: \\{other:?}"),
            },
            char => bytes.extend(char.to_string().bytes()),
        }
    }
}

/// The words after a verb, by kind: plain ones, `name=value` and `-flag`.
#[derive(Debug, Default)]
pub struct Args {
    pub plain: Vec<Bytes>,
    options: BTreeMap<String, String>,
    flags: BTreeSet<String>,
    /// The revision before the first change of the test case. `+3` is relative to it.
    base: i64,
}

impl Args {
    pub fn new(words: &[Word], base: i64) -> Self {
        let mut args = Self { base, ..Self::default() };
        for word in words {
            let Word::Text { bytes, quoted } = word else {
                panic!("a list is not allowed here: {words:?}")
            };
            let text = String::from_utf8_lossy(bytes);
            let flag = text.strip_prefix('-').filter(|f| f.starts_with(char::is_alphabetic));
            match (text.split_once('='), flag) {
                (Some((name, value)), _) if !quoted => {
                    args.options.insert(name.to_owned(), value.to_owned());
                }
                (_, Some(flag)) if !quoted => drop(args.flags.insert(flag.to_owned())),
                _ => args.plain.push(bytes.clone()),
            }
        }
        args
    }

    /// The plain word at this index, or an empty one.
    pub fn at(&self, index: usize) -> Bytes {
        self.plain.get(index).cloned().unwrap_or_default()
    }

    pub fn text_at(&self, index: usize) -> String {
        String::from_utf8_lossy(&self.at(index)).into_owned()
    }

    pub fn number_at(&self, index: usize) -> i64 {
        number(&self.text_at(index), self.base)
    }

    /// The value of the option `name=number`, or 0 if the option is missing.
    pub fn number(&self, name: &str) -> i64 {
        self.options.get(name).map_or(0, |text| number(text, self.base))
    }

    pub fn option(&self, name: &str) -> &str {
        self.options.get(name).map_or("", String::as_str)
    }

    pub fn has(&self, flag: &str) -> bool {
        self.flags.contains(flag)
    }
}

/// Reads a number. `+3` is the third revision after `base`.
pub fn number(text: &str, base: i64) -> i64 {
    match text.strip_prefix('+') {
        Some(relative) => base + relative.parse::<i64>().unwrap(),
        None if text.is_empty() => 0,
        None => text.parse().unwrap_or_else(|_| panic!("not a number: {text}")),
    }
}
