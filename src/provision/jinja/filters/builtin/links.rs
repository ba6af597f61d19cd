//! The filter `urlize`, which turns the addresses in a text into HTML links.

use crate::environment::Env;
use crate::python::{self, escaped, flag, given, joined, unicode};
use mesoform_value::text::is_space;
use mesoform_value::{Args, Error, Result, Value};
use regex::Regex;
use std::collections::BTreeSet;
use std::sync::LazyLock;

type Pattern = LazyLock<Option<Regex>>;

static URL: Pattern = LazyLock::new(|| {
    let hosts = [
        r"(https?://|www\.)([\w%-]+\.)*([a-z]{2,63}|xn--[\w%]{2,59})",
        r"([\w%-]{2,63}\.)+(com|edu|gov|info|int|mil|net|org)",
        r"https?://(\d{1,3}\.){3}\d{1,3}",
        r"https?://\[([[:xdigit:]]{0,4}:){2}([[:xdigit:]]{0,4}:?){1,6}\]",
    ];
    Regex::new(&format!(r"(?i-u)^({})(:\d{{1,5}})?([/?#]|$)", hosts.join("|"))).ok()
});
static MAIL: Pattern = LazyLock::new(|| Regex::new(r".@(?-u)\w[\w.-]*\.\w+$").ok());

/// Replaces other letters than ASCII by `_`, since the patterns would be very large with Unicode's classes.
fn is_match(pattern: &Pattern, text: &str) -> bool {
    let text = text.replace(|c: char| !c.is_ascii() && unicode::is_word(c), "_");
    pattern.as_ref().is_some_and(|pattern| pattern.is_match(&text))
}

pub fn urlize(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [limit, nofollow, target, rel, schemes]) =
        args.bind([], ["trim_url_limit", "nofollow", "target", "rel", "extra_schemes"])?;
    if given(schemes).is_some() {
        return Err(Error::unsupported("the argument 'extra_schemes' is not supported"));
    }
    let (limit, target, rel) = (given(limit), Value::from(target), Value::from(rel));
    let rel = if rel.is_true()? { rel.require_str()? } else { "" };
    let rel = rel.split(is_space).filter(|word| !word.is_empty()).chain(["noopener"]);
    let rel: BTreeSet<&str> = rel.chain(flag(nofollow)?.then_some("nofollow")).collect();
    let mut attributes = format!("rel=\"{}\"", escaped(&Vec::from_iter(rel).join(" ").into())?);
    if target.is_true()? {
        attributes += &format!(" target=\"{}\"", escaped(&target)?);
    }
    let text = escaped(&value)?;
    let words = text.split_inclusive(is_space).map(|word| {
        let [head, address, tail] = without_punctuation(word);
        Ok([head, &link(address, &attributes, limit.as_ref())?, tail].concat())
    });
    Ok(joined(words, "")?.into())
}

/// Separates the brackets and punctuation around a word. Brackets that it opens itself stay closed.
fn without_punctuation(word: &str) -> [&str; 3] {
    let mut rest = word;
    while let Some(shorter) = rest.strip_prefix(['(', '<']).or(rest.strip_prefix("&lt;")) {
        rest = shorter;
    }
    let mut middle = rest.trim_end_matches(is_space);
    while let Some(shorter) =
        middle.strip_suffix([')', '>', '.', ',']).or(middle.strip_suffix("&gt;"))
    {
        middle = shorter;
    }
    for (open, close) in [("(", ")"), ("<", ">"), ("&lt;", "&gt;")] {
        let opened = middle.matches(open).count();
        if opened > middle.matches(close).count()
            && let Some((at, _)) = rest[middle.len()..].match_indices(close).take(opened).last()
        {
            middle = &rest[..middle.len() + at + close.len()];
        }
    }
    [&word[..word.len() - rest.len()], middle, &rest[middle.len()..]]
}

fn link(address: &str, attributes: &str, limit: Option<&Value>) -> Result<String> {
    if is_match(&URL, address) {
        let has_scheme = address.starts_with("http://") || address.starts_with("https://");
        let scheme = if has_scheme { "" } else { "https://" };
        let label = match limit {
            Some(limit) if address.chars().count() as f64 > limit.require_f64()? => {
                python::slice(&address.into(), &[Value::None, limit.clone(), Value::None])?
                    .to_text()?
                    + "..."
            }
            _ => address.to_owned(),
        };
        return Ok(format!("<a href=\"{scheme}{address}\" {attributes}>{label}</a>"));
    }
    let is_bare =
        !(address.starts_with("www.") || address.starts_with('@') || address.contains(':'));
    Ok(match address.strip_prefix("mailto:").or(is_bare.then_some(address)) {
        Some(mail) if is_match(&MAIL, mail) => format!("<a href=\"mailto:{mail}\">{mail}</a>"),
        _ => address.to_owned(),
    })
}
