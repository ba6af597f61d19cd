//! Texts with `$NAME` or `${NAME}`, or Jinja templates, which begin with the line `## template: jinja`.

use super::templates;
use crate::Result;
use std::collections::BTreeMap;

/// Values by their names in upper case. Texts may also use the names in lower case.
pub type Values = BTreeMap<&'static str, String>;

pub fn is_jinja(text: &str) -> bool {
    let kind = text.lines().next().and_then(|line| line.strip_prefix("## template:"));
    kind.is_some_and(|kind| kind.trim() == "jinja")
}

/// The names that the text uses, in upper case.
pub fn names(text: &str) -> Vec<String> {
    if is_jinja(text) {
        let environment = minijinja::Environment::new();
        let used = environment
            .template_from_str(text)
            .map(|template| template.undeclared_variables(false));
        return used.iter().flatten().map(|name| name.to_uppercase()).collect();
    }
    text.split('$').skip(1).filter_map(split_name).map(|(name, _)| name).collect()
}

/// Inserts the values. A `$NAME` without a value stays as it is.
///
/// # Errors
/// The Jinja template at `location` cannot be rendered.
pub fn render(location: &str, text: &str, values: &Values) -> Result<String> {
    if is_jinja(text) {
        let both_cases = values.iter().flat_map(|(name, value)| {
            [name.to_lowercase(), name.to_uppercase()].map(|name| (name, value.clone()))
        });
        return templates::render_text(
            location,
            text,
            both_cases.collect::<BTreeMap<_, _>>().into(),
        );
    }
    let mut parts = text.split('$');
    let mut rendered = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let known = split_name(part)
            .and_then(|(name, rest)| Some([values.get(name.as_str())?.as_str(), rest]));
        rendered.extend(known.unwrap_or(["$", part]));
    }
    Ok(rendered)
}

/// Splits the text after a `$` into the name and the rest.
fn split_name(text: &str) -> Option<(String, &str)> {
    let is_end = |c: char| !c.is_ascii_alphanumeric() && c != '_';
    let (name, rest) = match text.strip_prefix('{') {
        Some(inside) => inside.split_once('}')?,
        None => text.split_at(text.find(is_end).unwrap_or(text.len())),
    };
    (!name.is_empty()).then(|| (name.to_uppercase(), rest))
}
