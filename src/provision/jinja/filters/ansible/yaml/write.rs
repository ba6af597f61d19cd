//! YAML as PyYAML writes it for `to_yaml` and `to_nice_yaml`. Ansible uses PyYAML with libyaml, which breaks lines and
//! escapes characters differently from PyYAML alone.

use super::node::{Document, Node};
use super::quotes::{Quotes, is_printable};
use mesoform_value::{Result, check_bytes};
use std::collections::HashMap;

/// A key with more bytes is written after a `?`.
const MAX_SIMPLE_KEY: usize = 128;

/// The options of PyYAML.
#[derive(Debug, Clone, Copy)]
pub struct Style {
    pub indent: usize,
    /// Strings and flow-style collections are wrapped after this column.
    pub width: usize,
    pub marks_start: bool,
    pub marks_end: bool,
    /// Whether collections use flow style (`default_flow_style`). `None`: only those without nested collections.
    pub is_flow: Option<bool>,
}

impl Style {
    pub fn write(self, document: &Document) -> Result<String> {
        let mut writer = Writer {
            style: self,
            anchors: &document.anchors,
            out: String::new(),
            column: 0,
            flow_depth: 0,
            is_after_blank: true,
            is_indentation: true,
        };
        if self.marks_start {
            writer.word("---");
        }
        writer.node(&document.top, None, Role::Item)?;
        writer.start_line(0);
        Ok(writer.out + if self.marks_end { "...\n" } else { "" })
    }
}

struct Writer<'a> {
    anchors: &'a HashMap<usize, String>,
    style: Style,
    out: String,
    column: usize,
    /// The number of flow-style collections around the current value.
    flow_depth: usize,
    /// The next word needs no blank before it.
    is_after_blank: bool,
    /// The line has only blanks and dashes so far.
    is_indentation: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Item,
    /// A key on one line.
    Key,
    /// The value of such a key.
    Value,
}

impl Writer<'_> {
    /// `indent` is the indentation of the enclosing list or mapping, if there is one.
    fn node(&mut self, node: &Node, indent: Option<usize>, role: Role) -> Result<()> {
        // For the further lines of a string or a flow-style collection.
        let continued = indent.unwrap_or(0) + self.style.indent;
        // For the items and keys of a block-style collection.
        let items_at = indent.map_or(0, |_| continued);
        if let Node::Alias(id) | Node::List(id, _) | Node::Map(id, _) = node
            && let Some(name) = self.anchors.get(id)
        {
            self.word(&format!("{}{name}", if matches!(node, Node::Alias(_)) { '*' } else { '&' }));
        }
        match node {
            Node::Alias(_) => {}
            Node::List(_, items) if self.is_flow(items) => {
                self.opening_bracket("[");
                for (at, item) in items.iter().enumerate() {
                    self.next_in_flow(at, continued);
                    self.node(item, Some(continued), Role::Item)?;
                }
                self.closing_bracket("]");
            }
            Node::Map(_, entries) if self.is_flow(entries.as_flattened()) => {
                self.opening_bracket("{");
                for (at, entry) in entries.iter().enumerate() {
                    self.next_in_flow(at, continued);
                    self.entry(entry, continued)?;
                }
                self.closing_bracket("}");
            }
            Node::List(_, items) => {
                // A list below a key is not indented: its dashes start in the key's column.
                let items_at = indent.filter(|_| role == Role::Value).unwrap_or(items_at);
                for item in items {
                    self.start_line(items_at);
                    self.item("-", item, items_at)?;
                }
            }
            Node::Map(_, entries) => {
                for entry in entries {
                    self.start_line(items_at);
                    self.entry(entry, items_at)?;
                }
            }
            Node::Word(word) => self.word(word),
            Node::Text(text) => {
                self.text(text, Quotes::of(text, self.flow_depth > 0), continued, role)
            }
            // The colons need quotes here, and the tag keeps the type.
            Node::Time(text) if self.flow_depth > 0 => {
                self.word("!");
                self.text(text, Quotes::Single, continued, role);
            }
            Node::Time(text) => self.text(text, Quotes::None, continued, role),
            Node::Binary(lines) => self.binary(lines, continued),
        }
        check_bytes(self.out.len())
    }

    fn item(&mut self, indicator: &str, node: &Node, indent: usize) -> Result<()> {
        let is_indentation = self.is_indentation && self.flow_depth == 0;
        self.word(indicator);
        self.is_indentation = is_indentation;
        self.node(node, Some(indent), Role::Item)
    }

    fn entry(&mut self, [key, value]: &[Node; 2], indent: usize) -> Result<()> {
        let is_simple = match key {
            Node::Text(text) => {
                text.len() <= MAX_SIMPLE_KEY && !text.contains(['\n', '\r', '\u{85}'])
            }
            Node::Word(word) => word.len() <= MAX_SIMPLE_KEY,
            Node::Binary(lines) => lines.is_empty(),
            Node::List(_, items) => items.is_empty(),
            _ => true,
        };
        if is_simple {
            self.node(key, Some(indent), Role::Key)?;
            self.punctuation(":");
            return self.node(value, Some(indent), Role::Value);
        }
        self.item("?", key, indent)?;
        if self.flow_depth == 0 || self.column > self.style.width {
            self.start_line(indent);
        }
        self.item(":", value, indent)
    }

    fn binary(&mut self, lines: &[String], indent: usize) {
        if self.flow_depth > 0 || lines.is_empty() {
            let text: String = lines.iter().flat_map(|line| [line, r"\n"]).collect();
            return self.word(&format!("!!binary \"{text}\""));
        }
        self.word("!!binary |");
        for line in lines {
            self.start_line(indent);
            self.word(line);
        }
    }

    fn is_flow(&self, items: &[Node]) -> bool {
        let is_plain = |item: &Node| matches!(item, Node::Word(_) | Node::Text(_) | Node::Time(_));
        self.flow_depth > 0
            || items.is_empty()
            || self.style.is_flow.unwrap_or_else(|| items.iter().all(is_plain))
    }

    /// Starts item number `at` of a flow-style collection: writes the comma, and wraps a long line.
    fn next_in_flow(&mut self, at: usize, indent: usize) {
        if at > 0 {
            self.punctuation(",");
        }
        if self.column > self.style.width {
            self.start_line(indent);
        }
    }

    /// Writes a string, which may be wrapped unless it is a key.
    fn text(&mut self, text: &str, quotes: Quotes, indent: usize, role: Role) {
        let quote = match quotes {
            Quotes::None => "",
            Quotes::Single => "'",
            Quotes::Double => "\"",
        };
        self.word(quote);
        let chars: Vec<char> = text.chars().collect();
        let mut before = None;
        for (at, c) in chars.iter().copied().enumerate() {
            let next = chars.get(at + 1).copied();
            let is_inside = quotes == Quotes::None || (at > 0 && next.is_some());
            // Wrap at single spaces, and within double quotes also at the first of several spaces.
            let can_end_line =
                before != Some(' ') && (quotes == Quotes::Double || next != Some(' '));
            let can_fold = c == ' ' && role != Role::Key && is_inside && can_end_line;
            match (quotes, c) {
                _ if can_fold && self.column > self.style.width => {
                    self.start_line(indent);
                    if next == Some(' ') {
                        // Otherwise the blanks would count as indentation.
                        self.put("\\");
                    }
                }
                // An empty line stands for a line break.
                (Quotes::Single, '\n') => {
                    if before != Some('\n') {
                        self.break_line();
                    }
                    self.break_line();
                }
                (Quotes::Double, c) if matches!(c, '"' | '\\') || !is_printable(c) => {
                    self.put(&escaped(c));
                }
                (_, c) => {
                    let is_single_quoted = quotes == Quotes::Single;
                    if is_single_quoted && before == Some('\n') {
                        self.start_line(indent);
                    }
                    if is_single_quoted && c == '\'' {
                        self.put("'");
                    }
                    self.put(c.encode_utf8(&mut [0; 4]));
                }
            }
            before = Some(c);
        }
        if quotes == Quotes::Single && before == Some('\n') {
            self.start_line(indent);
        }
        self.punctuation(quote);
    }

    /// Writes an opening bracket. No blank follows it.
    fn opening_bracket(&mut self, bracket: &str) {
        self.word(bracket);
        self.is_after_blank = true;
        self.flow_depth += 1;
    }

    fn closing_bracket(&mut self, bracket: &str) {
        self.punctuation(bracket);
        self.flow_depth -= 1;
    }

    /// Writes a number, an opening quote or a dash, with a blank between it and the word before.
    fn word(&mut self, word: &str) {
        if !self.is_after_blank {
            self.put(" ");
        }
        self.punctuation(word);
    }

    /// Writes a closing bracket or quote, a colon or a comma, without a blank before it.
    fn punctuation(&mut self, punctuation: &str) {
        self.put(punctuation);
        self.is_after_blank = false;
        self.is_indentation = false;
    }

    /// Moves to the column `indent`, on the next line if the current one has a value.
    fn start_line(&mut self, indent: usize) {
        let is_past_indent =
            self.column > indent || (self.column == indent && !self.is_after_blank);
        if !self.is_indentation || is_past_indent {
            self.break_line();
        }
        self.put(&" ".repeat(indent.saturating_sub(self.column)));
        self.is_after_blank = true;
        self.is_indentation = true;
    }

    fn break_line(&mut self) {
        self.out.push('\n');
        self.column = 0;
        self.is_after_blank = true;
        self.is_indentation = true;
    }

    fn put(&mut self, text: &str) {
        self.out.push_str(text);
        self.column += text.chars().count();
    }
}

fn escaped(c: char) -> String {
    let letter = match c {
        '\0' => '0',
        '\u{7}' => 'a',
        '\u{8}' => 'b',
        '\t' => 't',
        '\n' => 'n',
        '\u{b}' => 'v',
        '\u{c}' => 'f',
        '\r' => 'r',
        '\u{1b}' => 'e',
        '"' | '\\' => c,
        '\u{85}' => 'N',
        '\u{2028}' => 'L',
        '\u{2029}' => 'P',
        _ => {
            return match u32::from(c) {
                code @ ..=0xff => format!("\\x{code:02X}"),
                code @ ..=0xffff => format!("\\u{code:04X}"),
                code => format!("\\U{code:08X}"),
            };
        }
    };
    format!("\\{letter}")
}
