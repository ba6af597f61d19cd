use super::reply::ErrorResponse;
use http::StatusCode;
use std::collections::BTreeMap;

/// A label selector such as `team, env==prod, tier!=db, zone in (a, b), zone notin (c)`. All parts
/// must match.
#[derive(Debug, PartialEq, Eq)]
pub struct Selector(Vec<Requirement>);

#[derive(Debug, PartialEq, Eq)]
struct Requirement {
    label: String,
    condition: Condition,
}

#[derive(Debug, PartialEq, Eq)]
enum Condition {
    Exists,
    In(Vec<String>),
    /// As in Marathon, apps without the label do not match.
    NotIn(Vec<String>),
}

impl Selector {
    pub fn parse(text: &str) -> Result<Self, ErrorResponse> {
        let requirements = Parser(text).list(Parser::is_at_end, Parser::requirement);
        requirements.map(Self).ok_or_else(|| {
            let message = format!("Couldn't parse label selector '{text}'");
            ErrorResponse::new(StatusCode::UNPROCESSABLE_ENTITY, message)
        })
    }

    pub fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        self.0.iter().all(|requirement| {
            let value = labels.get(&requirement.label);
            match &requirement.condition {
                Condition::Exists => value.is_some(),
                Condition::In(values) => value.is_some_and(|v| values.contains(v)),
                Condition::NotIn(values) => value.is_some_and(|v| !values.contains(v)),
            }
        })
    }
}

/// Holds the unparsed rest of a selector. Follows Marathon's `LabelSelectorParsers`, and allows spaces between tokens.
struct Parser<'t>(&'t str);

impl Parser<'_> {
    fn is_at_end(&mut self) -> bool {
        self.0.trim_start().is_empty()
    }

    /// Consumes `symbol` if it comes next, and returns whether it did.
    fn skip(&mut self, symbol: &str) -> bool {
        let rest = self.0.trim_start().strip_prefix(symbol);
        self.0 = rest.unwrap_or(self.0);
        rest.is_some()
    }

    /// Parses comma-separated items up to `end`. The list may be empty.
    fn list<T>(
        &mut self,
        end: fn(&mut Self) -> bool,
        item: fn(&mut Self) -> Option<T>,
    ) -> Option<Vec<T>> {
        let mut items = Vec::new();
        while !end(self) {
            if !items.is_empty() && !self.skip(",") {
                return None;
            }
            items.push(item(self)?);
        }
        Some(items)
    }

    fn requirement(&mut self) -> Option<Requirement> {
        let label = self.term()?;
        let condition = if self.skip("==") {
            Condition::In(vec![self.value()])
        } else if self.skip("!=") {
            Condition::NotIn(vec![self.value()])
        } else if self.skip("in") {
            Condition::In(self.set()?)
        } else if self.skip("notin") {
            Condition::NotIn(self.set()?)
        } else {
            Condition::Exists
        };
        Some(Requirement { label, condition })
    }

    /// The value after `==` or `!=`. Unlike in Marathon, it may be empty.
    fn value(&mut self) -> String {
        self.term().unwrap_or_default()
    }

    fn set(&mut self) -> Option<Vec<String>> {
        if !self.skip("(") {
            return None;
        }
        self.list(|parser| parser.skip(")"), Self::term)
    }

    /// A label or a value, in which a backslash escapes special characters.
    fn term(&mut self) -> Option<String> {
        self.0 = self.0.trim_start();
        let mut term = String::new();
        loop {
            let mut chars = self.0.chars();
            match chars.next() {
                Some('\\') => term.push(chars.next()?),
                Some(c) if c.is_ascii_alphanumeric() || "-_.".contains(c) => term.push(c),
                _ => return (!term.is_empty()).then_some(term),
            }
            self.0 = chars.as_str();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backslash_escapes_commas_parentheses_and_spaces() {
        let labels = BTreeMap::from(
            [("a", "x,y"), ("{(", "= )")]
                .map(|(label, value)| (label.to_owned(), value.to_owned())),
        );
        let matches = |selector: &str| Selector::parse(selector).unwrap().matches(&labels);
        for selector in [r"a==x\,y", r"a in (z, x\,y)", r"a!=x, \{\(", r"\{\( == \=\ \)"] {
            assert!(matches(selector), "{selector}");
        }
        for selector in [r"a==x,y", r"a notin (x\,y)", "a in ()"] {
            assert!(!matches(selector), "{selector}");
        }
        for invalid in [r"a==x\", "a,", "a b", "a in b", "a in (b", "a in (b))"] {
            assert!(Selector::parse(invalid).is_err(), "{invalid}");
        }
    }
}
