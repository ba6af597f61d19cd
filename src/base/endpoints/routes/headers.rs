//! Parses the labels that change the headers of requests and responses.

use super::labels::MAX_ITEMS;
use http::{HeaderName, HeaderValue};

/// They decide where a message ends, and how a connection goes on.
const RESERVED: [&str; 8] = [
    "connection",
    "content-length",
    "expect",
    "keep-alive",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];
/// The default of marathon-lb's template, which users copy. The balancer does this anyway.
const DEFAULT_OPTIONS: [&str; 3] = [
    "option forwardfor",
    "http-request set-header X-Forwarded-Port %[dst_port]",
    "http-request add-header X-Forwarded-Proto https if { ssl_fc }",
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeaderRule {
    pub name: HeaderName,
    pub action: HeaderAction,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HeaderAction {
    Set(HeaderValue),
    Add(HeaderValue),
    Remove,
}

fn rule(name: &str, action: HeaderAction) -> Option<HeaderRule> {
    let name = HeaderName::try_from(name).ok()?;
    (!RESERVED.contains(&name.as_str())).then_some(HeaderRule { name, action })
}

/// Parses lines of the form `Name: value`. As in Traefik 1, `||` also ends a line.
pub(super) fn parse_lines(text: &str) -> Option<Vec<HeaderRule>> {
    let mut rules: Vec<HeaderRule> = Vec::new();
    for line in text.split(['\r', '\n']).flat_map(|line| line.split("||")) {
        if line.trim().is_empty() {
            continue;
        }
        let (name, value) = line.split_once(':').filter(|_| rules.len() < MAX_ITEMS)?;
        let (name, value) = (name.trim(), HeaderValue::try_from(value.trim()).ok()?);
        let action = match rules.iter().any(|rule| rule.name == name) {
            _ if value.is_empty() => HeaderAction::Remove,
            true => HeaderAction::Add(value),
            false => HeaderAction::Set(value),
        };
        rules.push(rule(name, action)?);
    }
    Some(rules)
}

/// Parses configuration of HAProxy into rules for requests and for responses. `None` if any line
/// does more than to change a header to a constant.
pub(super) fn parse_options(text: &str) -> Option<[Vec<HeaderRule>; 2]> {
    let [mut of_requests, mut of_responses] = [Vec::new(), Vec::new()];
    let value = |text: &String| {
        // `%` begins an expression.
        HeaderValue::try_from(text).ok().filter(|_| !text.contains(['%', '{', '}']))
    };
    for line in text.lines() {
        let words = shlex::split(line)?;
        if words.is_empty() || DEFAULT_OPTIONS.contains(&words.join(" ").as_str()) {
            continue;
        }
        let [direction, verb, name, arguments @ ..] = &words[..] else { return None };
        let action = match (verb.as_str(), arguments) {
            ("set-header", [text]) => HeaderAction::Set(value(text)?),
            ("add-header", [text]) => HeaderAction::Add(value(text)?),
            ("del-header", []) => HeaderAction::Remove,
            _ => return None,
        };
        match direction.as_str() {
            "http-request" => of_requests.push(rule(name, action)?),
            "http-response" => of_responses.push(rule(name, action)?),
            _ => return None,
        }
    }
    (of_requests.len() + of_responses.len() <= MAX_ITEMS).then_some([of_requests, of_responses])
}
