//! The methods of `Markup`: those of `str`, which escape what they insert, and the conversion of HTML to text.

use super::methods::{Method, bound, only};
use super::{escaped, strings};
use crate::function::function;
use mesoform_value::text::is_space;
use mesoform_value::{Args, Error, Result, Value};
use std::rc::Rc;

/// The entities that need no semicolon: those of [`FIRST_ENTITIES`], then those from U+00A0 to U+00FF.
const ENTITIES: &str = "amp lt gt quot AMP LT GT QUOT COPY REG \
    nbsp iexcl cent pound curren yen brvbar sect uml copy ordf laquo not shy reg macr deg plusmn sup2 sup3 acute \
    micro para middot cedil sup1 ordm raquo frac14 frac12 frac34 iquest Agrave Aacute Acirc Atilde Auml Aring \
    AElig Ccedil Egrave Eacute Ecirc Euml Igrave Iacute Icirc Iuml ETH Ntilde Ograve Oacute Ocirc Otilde Ouml \
    times Oslash Ugrave Uacute Ucirc Uuml Yacute THORN szlig agrave aacute acirc atilde auml aring aelig ccedil \
    egrave eacute ecirc euml igrave iacute icirc iuml eth ntilde ograve oacute ocirc otilde ouml divide oslash \
    ugrave uacute ucirc uuml yacute thorn yuml";
const FIRST_ENTITIES: &str = "&<>\"&<>\"©®";

pub fn attribute(text: &Rc<str>, name: &str) -> Option<Value> {
    let text = Rc::clone(text);
    let method: Method<str> = match name {
        "escape" => |_, args| escape(&only(args)?),
        "striptags" => |text, args| args.none().and_then(|()| Ok(strip_tags(text)?.into())),
        "unescape" => |text, args| args.none().and_then(|()| Ok(unescape(text)?.into())),
        _ => {
            let (method, name) = (strings::method(name)?, name.to_owned());
            return Some(function(move |args| call(&text, &name, method, args)));
        }
    };
    Some(bound::<str>(text, method))
}

pub fn call(text: &str, name: &str, method: Method<str>, mut args: Args) -> Result<Value> {
    match (name, &mut args.values[..]) {
        ("join", [parts]) => *parts = parts.items()?.iter().map(escape).collect::<Result<_>>()?,
        ("center" | "ljust" | "replace" | "rjust", [_, new, ..]) => *new = escape(new)?,
        _ => {}
    }
    strings::convert_result(method(text, args)?, |text| Value::Markup(text.into()))
}

pub fn escape(value: &Value) -> Result<Value> {
    Ok(Value::Markup(escaped(value)?.into()))
}

/// `text` as markup if `model` is markup, and otherwise as a string.
pub fn like(model: &Value, text: String) -> Value {
    if matches!(model, Value::Markup(_)) { Value::Markup(text.into()) } else { text.into() }
}

pub fn strip_tags(mut html: &str) -> Result<String> {
    let mut text = String::new();
    while let Some((before, tag)) = html.split_once('<') {
        let (tag, end) = tag.strip_prefix("!--").map_or((tag, ">"), |comment| (comment, "-->"));
        let Some((_, after)) = tag.split_once(end) else { break };
        text += before;
        html = after;
    }
    text += html;
    unescape(&strings::joined(text.split(is_space).filter(|word| !word.is_empty()).map(Ok), " ")?)
}

fn unescape(html: &str) -> Result<String> {
    let mut parts = html.split('&');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (c, rest) = reference(part)?.unwrap_or(('&', part));
        text.push(c);
        text += rest;
    }
    Ok(text)
}

/// Reads the character reference that follows an ampersand, if there is one. Also returns the rest of the text.
fn reference(text: &str) -> Result<Option<(char, &str)>> {
    let unknown = || Error::unsupported("the text has an HTML entity that is not supported");
    if let Some(number) = text.strip_prefix('#') {
        let (number, radix) = number.strip_prefix(['x', 'X']).map_or((number, 10), |hex| (hex, 16));
        let rest = number.trim_start_matches(|c: char| c.is_digit(radix));
        let digits = &number[..number.len() - rest.len()];
        return match u32::from_str_radix(digits, radix).ok().and_then(char::from_u32) {
            Some(c) if mesoform_value::is_printable(c) || "\t\n\r\u{a0}".contains(c) => {
                Ok(Some((c, rest.strip_prefix(';').unwrap_or(rest))))
            }
            _ if digits.is_empty() => Ok(None),
            _ => Err(unknown()),
        };
    }
    let mut entities = ENTITIES.split(' ').zip(FIRST_ENTITIES.chars().chain('\u{a0}'..='ÿ'));
    let is_name = |name: &str| name.len() > 1 && name.bytes().all(|c| c.is_ascii_alphanumeric());
    Ok(match text.split_once(';') {
        Some(("apos", rest)) => Some(('\'', rest)),
        Some((name, rest)) if is_name(name) => {
            Some((entities.find(|(known, _)| *known == name).ok_or_else(unknown)?.1, rest))
        }
        _ => entities.find_map(|(name, c)| Some((c, text.strip_prefix(name)?))),
    })
}
