//! Reads expressions of JMESPath.

use super::{Expression, Items};
use mesoform_modules::read_json;
use mesoform_value::Value;

type Result<T> = std::result::Result<T, String>;

/// Maximum number of subexpressions, which limits the recursion depth.
const MAX_PARTS: usize = 300;

/// Reads an expression.
///
/// # Errors
/// The expression is invalid.
pub(super) fn parse(text: &str) -> Result<Expression> {
    let mut parser = Parser { tokens: tokens(text)?, at: 0, parts: 0 };
    let expression = parser.expression(0)?;
    match parser.tokens.get(parser.at) {
        None => Ok(expression),
        Some(token) => Err(format!("unexpected {token:?} in {text}")),
    }
}

#[derive(Debug, Clone)]
enum Token {
    Name(String),
    Number(i64),
    Literal(Value),
    Mark(&'static str),
}

/// Operators and brackets. Longer ones come first.
const MARKS: &[&str] = &[
    "[?", "[]", "||", "&&", "==", "!=", "<=", ">=", "[", "]", "{", "}", "(", ")", ".", ",", ":",
    "*", "@", "&", "|", "!", "<", ">",
];

fn tokens(text: &str) -> Result<Vec<Token>> {
    let is_word = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let (mut tokens, mut rest) = (Vec::new(), text.trim_start());
    while let Some(first) = rest.chars().next() {
        let (token, after) = match first {
            '\'' | '"' | '`' => quoted(rest)?,
            '-' | '0'..='9' => {
                let end = rest[1..].find(|c: char| !c.is_ascii_digit());
                let (digits, after) = rest.split_at(end.map_or(rest.len(), |end| end + 1));
                let number = digits.parse();
                let number = number.map_err(|_| format!("'{digits}' is no number"))?;
                (Token::Number(number), after)
            }
            first if is_word(first) => {
                let end = rest.find(|c| !is_word(c)).unwrap_or(rest.len());
                (Token::Name(rest[..end].to_owned()), &rest[end..])
            }
            _ => {
                let mark = MARKS.iter().find(|mark| rest.starts_with(**mark));
                let mark = mark.ok_or_else(|| format!("unexpected '{first}'"))?;
                (Token::Mark(mark), &rest[mark.len()..])
            }
        };
        tokens.push(token);
        rest = after.trim_start();
    }
    Ok(tokens)
}

/// Reads `'text'`, `"name"` or `` `JSON` `` at the beginning. Also returns the remaining text.
fn quoted(text: &str) -> Result<(Token, &str)> {
    let mark = text.chars().next().unwrap_or('\'');
    let mut is_escaped = false;
    let end = text.char_indices().skip(1).find(|(_, c)| {
        let is_end = *c == mark && !is_escaped;
        is_escaped = *c == '\\' && !is_escaped;
        is_end
    });
    let (end, _) = end.ok_or_else(|| format!("a quote is not closed: {text}"))?;
    let inner = text[1..end].replace(&format!("\\{mark}"), &mark.to_string());
    let token = match mark {
        '\'' => Token::Literal(inner.into()),
        '"' => Token::Name(serde_json::from_str(&text[..=end]).map_err(|error| error.to_string())?),
        // Invalid JSON in backticks is read as a string.
        _ => {
            let as_string = |_| read_json(&format!("\"{}\"", inner.trim_start()));
            Token::Literal(Value::from_stored(&read_json(&inner).or_else(as_string)?))
        }
    };
    Ok((token, &text[end + 1..]))
}

struct Parser {
    tokens: Vec<Token>,
    at: usize,
    /// The number of subexpressions that have been parsed so far.
    parts: usize,
}

impl Parser {
    /// The next token if it is an operator or a bracket, otherwise an empty string.
    fn mark(&self) -> &'static str {
        match self.tokens.get(self.at) {
            Some(Token::Mark(mark)) => mark,
            _ => "",
        }
    }

    /// Consumes `mark` if it is the next token, and returns whether it was.
    fn skip(&mut self, mark: &str) -> bool {
        let is_next = self.mark() == mark;
        self.at += usize::from(is_next);
        is_next
    }

    fn expect(&mut self, mark: &str) -> Result<()> {
        if self.skip(mark) { Ok(()) } else { Err(format!("'{mark}' is missing")) }
    }

    /// Reads an expression up to an operator that does not bind more strongly than `power`.
    fn expression(&mut self, power: u8) -> Result<Expression> {
        let mut left = self.operand()?;
        while power < binding_power(self.mark()) {
            left = self.operation(left)?;
        }
        Ok(left)
    }

    fn count_part(&mut self) -> Result<()> {
        self.parts += 1;
        if self.parts > MAX_PARTS {
            return Err("the expression is too long".to_owned());
        }
        Ok(())
    }

    /// Reads an operand, with the operators before it.
    fn operand(&mut self) -> Result<Expression> {
        self.count_part()?;
        let token = self.tokens.get(self.at).cloned();
        self.at += 1;
        Ok(match token {
            Some(Token::Literal(value)) => Expression::Literal(value),
            Some(Token::Name(name)) => Expression::Field(name),
            Some(Token::Mark("@")) => Expression::Current,
            Some(Token::Mark("*")) => {
                self.projection(Items::OfMapping, Expression::Current, STAR_POWER)?
            }
            Some(Token::Mark("&")) => Expression::Reference(Box::new(self.expression(0)?)),
            // `!` binds more tightly than a dot: `!a.b` is `(!a).b`.
            Some(Token::Mark("!")) => Expression::Not(Box::new(self.expression(NOT_POWER)?)),
            Some(Token::Mark("(")) => {
                let inner = self.expression(0)?;
                self.expect(")")?;
                inner
            }
            Some(Token::Mark("{")) => self.fields()?,
            Some(Token::Mark("[")) if !self.is_subscript() => self.list()?,
            Some(Token::Mark(mark @ ("[" | "[]" | "[?"))) => self.brackets(mark)?,
            Some(token) => return Err(format!("unexpected {token:?}")),
            None => return Err("the expression is not complete".to_owned()),
        })
    }

    /// Reads an operator and its right side.
    fn operation(&mut self, left: Expression) -> Result<Expression> {
        self.count_part()?;
        let mark = self.mark();
        self.at += 1;
        let power = binding_power(mark);
        Ok(match (mark, left) {
            ("(", Expression::Field(name)) => Expression::Call(name, self.items(")")?),
            ("(", _) => return Err("a function needs a name".to_owned()),
            ("[" | "[]" | "[?", left) => match self.brackets(mark)? {
                // In jmespath.py, a slice directly after an index is no projection.
                Expression::Project(_, sides)
                    if matches!(sides[0], Expression::Slice(_)) && ends_with_index(&left) =>
                {
                    chain(left, Expression::Chain(sides))
                }
                right => chain(left, right),
            },
            (".", left) if self.skip("*") => self.projection(Items::OfMapping, left, power)?,
            (".", left) => chain(left, self.after_dot(power)?),
            ("|", left) => chain(left, self.expression(power)?),
            ("&&", left) => Expression::And(Box::new([left, self.expression(power)?])),
            ("||", left) => Expression::Or(Box::new([left, self.expression(power)?])),
            (_, left) => Expression::Compare(mark, Box::new([left, self.expression(power)?])),
        })
    }

    /// Whether an index, a slice or `*]` is next.
    fn is_subscript(&self) -> bool {
        matches!(
            self.tokens.get(self.at..),
            Some(
                [Token::Number(_) | Token::Mark(":"), ..]
                    | [Token::Mark("*"), Token::Mark("]"), ..]
            )
        )
    }

    fn after_dot(&mut self, power: u8) -> Result<Expression> {
        if self.skip("[") {
            self.list()
        } else if self.skip("{") {
            self.fields()
        } else if let Some(Token::Name(_) | Token::Mark("*")) = self.tokens.get(self.at) {
            self.expression(power)
        } else {
            Err("a name is missing after a dot".to_owned())
        }
    }

    fn list(&mut self) -> Result<Expression> {
        match self.items("]")? {
            items if items.is_empty() => Err("a list needs items".to_owned()),
            items => Ok(Expression::List(items)),
        }
    }

    /// Reads the rest of an expression that begins with a bracket.
    fn brackets(&mut self, mark: &str) -> Result<Expression> {
        if mark == "[]" {
            return self.projection(Items::OfList, Expression::Flatten, binding_power("[]"));
        }
        if mark == "[?" {
            let condition = Box::new(self.expression(0)?);
            self.expect("]")?;
            return self.projection(
                Items::Matching(condition),
                Expression::Current,
                binding_power("[?"),
            );
        }
        if self.skip("*") {
            self.expect("]")?;
            return self.projection(Items::OfList, Expression::Current, STAR_POWER);
        }
        if !self.is_subscript() {
            return Err("an index, a slice or * is missing after [".to_owned());
        }
        let mut numbers = [None; 3];
        let mut count = 0;
        loop {
            if let Some(Token::Number(number)) = self.tokens.get(self.at) {
                numbers[count] = Some(*number);
                self.at += 1;
            }
            if count == 2 || !self.skip(":") {
                break;
            }
            count += 1;
        }
        self.expect("]")?;
        match (count, numbers[0]) {
            (0, Some(index)) => Ok(Expression::Index(index)),
            _ => self.projection(Items::OfList, Expression::Slice(numbers), STAR_POWER),
        }
    }

    /// Reads the right side of a projection: the expression that is applied to each item. It ends
    /// at an operator that does not bind more strongly than `power`.
    fn projection(&mut self, items: Items, source: Expression, power: u8) -> Result<Expression> {
        let each = match self.mark() {
            "." => {
                self.at += 1;
                self.after_dot(power)?
            }
            "[" | "[?" => self.expression(power)?,
            _ => Expression::Current,
        };
        Ok(Expression::Project(items, Box::new([source, each])))
    }

    /// Reads comma-separated expressions up to a closing bracket.
    fn items(&mut self, end: &str) -> Result<Vec<Expression>> {
        let mut items = Vec::new();
        while !self.skip(end) {
            if !items.is_empty() {
                self.expect(",")?;
            }
            items.push(self.expression(0)?);
        }
        Ok(items)
    }

    /// Reads `name: expression` pairs up to the closing bracket.
    fn fields(&mut self) -> Result<Expression> {
        let mut fields = Vec::new();
        while fields.is_empty() || !self.skip("}") {
            if !fields.is_empty() {
                self.expect(",")?;
            }
            let Some(Token::Name(name)) = self.tokens.get(self.at).cloned() else {
                return Err("{} takes pairs such as name: expression".to_owned());
            };
            self.at += 1;
            self.expect(":")?;
            fields.push((name, self.expression(0)?));
        }
        Ok(Expression::Fields(fields))
    }
}

/// The binding powers of the `*` projection and of `!`. [`binding_power`] has the other operators.
const STAR_POWER: u8 = 20;
const NOT_POWER: u8 = 45;

/// The binding power of an operator, as in jmespath.py. 0 for other tokens, which end an expression.
fn binding_power(mark: &str) -> u8 {
    match mark {
        "|" => 1,
        "||" => 2,
        "&&" => 3,
        "==" | "!=" | "<" | "<=" | ">" | ">=" => 5,
        "[]" => 9,
        "[?" => 21,
        "." => 40,
        "[" => 55,
        "(" => 60,
        _ => 0,
    }
}

fn chain(left: Expression, right: Expression) -> Expression {
    Expression::Chain(Box::new([left, right]))
}

fn ends_with_index(expression: &Expression) -> bool {
    match expression {
        Expression::Chain(sides) => matches!(sides[1], Expression::Index(_)),
        other => matches!(other, Expression::Index(_)),
    }
}
