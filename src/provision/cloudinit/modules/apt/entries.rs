//! The two formats of sources.list(5): one line per entry, or paragraphs (deb822).

use crate::action::has_password;
use crate::fields::Fields;
use crate::modules::placeholders::{self, Values};
use crate::{CloudInitError, Result};

pub const MAIN_FILE: &str = "/etc/apt/sources.list";
pub const FOLDER: &str = "/etc/apt/sources.list.d";
/// The placeholders of all entries.
pub const NAMES: [&str; 5] = ["RELEASE", "CODENAME", "MIRROR", "PRIMARY", "SECURITY"];
/// The comment before a disabled line.
pub const DISABLED: &str = "# suite disabled by mesoform: ";

pub struct Entry<'a> {
    pub uri: &'a str,
    pub suites: Vec<&'a str>,
}

pub fn is_deb822(text: &str) -> bool {
    field(text, "Types").is_some()
}

/// The value of a field on its first line.
fn field<'a>(paragraph: &'a str, name: &str) -> Option<&'a str> {
    let mut fields = paragraph.lines().filter_map(|line| line.split_once(':'));
    fields.find(|(found, _)| found.eq_ignore_ascii_case(name)).map(|(_, value)| value)
}

/// The entries of a file, with `None` for each that apt would refuse.
pub fn parse(text: &str) -> Vec<Option<Entry<'_>>> {
    let has_content = |part: &&str| {
        part.lines().map(str::trim).any(|line| !line.is_empty() && !line.starts_with('#'))
    };
    match is_deb822(text) {
        true => text.split("\n\n").filter(has_content).map(parse_paragraph).collect(),
        false => text.lines().filter(has_content).map(parse_line).collect(),
    }
}

fn parse_paragraph(text: &str) -> Option<Entry<'_>> {
    field(text, "Types")?;
    let uri = field(text, "URIs")?.split_whitespace().next().unwrap_or_default();
    Some(Entry { uri, suites: field(text, "Suites")?.split_whitespace().collect() })
}

fn parse_line(line: &str) -> Option<Entry<'_>> {
    let (kind, rest) = line.split('#').next()?.trim().split_once([' ', '\t'])?;
    let rest = if rest.trim_start().starts_with('[') { rest.split_once(']')?.1 } else { rest };
    let mut words = rest.split_whitespace();
    let (uri, suite) = (words.next()?, words.next()?);
    // A suite that is a path has no components, and any other needs one.
    let is_valid = ["deb", "deb-src"].contains(&kind)
        && uri.contains(':')
        && suite.ends_with('/') == words.next().is_none();
    is_valid.then(|| Entry { uri, suites: vec![suite] })
}

/// Reports the mistakes in the value of `key`, which may use the placeholders `names`.
pub fn check(fields: &Fields<'_>, key: &str, text: &str, names: &[&'static str]) {
    let unknown =
        placeholders::names(text).into_iter().find(|name| !names.contains(&name.as_str()));
    if let Some(name) = unknown {
        if name == "KEY_FILE" {
            return fields.invalid(
                key,
                "uses $KEY_FILE without a key",
                "add key or keyid to the source",
            );
        }
        // The name may be a part of a password.
        let shown = if has_password(text) { String::new() } else { format!(", ${name}") };
        return fields.invalid(
            key,
            &format!("has an unknown placeholder{shown}"),
            &format!("use ${}", names.join(", $")),
        );
    }
    if text.replace("$(ARCH)", "").contains("$(") {
        return fields.invalid(
            key,
            "contains a shell command, which is not run",
            "use $RELEASE for the release, and leave out arch=",
        );
    }
    let samples = names.iter().map(|name| (*name, "sample:value".to_owned())).collect();
    match placeholders::render(key, text, &samples) {
        Err(error) => {
            fields.invalid(key, &format!("is invalid: {}", error.failure().cause), "correct it")
        }
        Ok(text) if parse(&text).iter().any(Option::is_none) => {
            let remedy = "write `deb [OPTIONS] URL SUITE COMPONENT`, or a paragraph with Types, URIs and Suites";
            fields.invalid(key, "is not a source for apt", remedy);
        }
        Ok(_) => {}
    }
}

/// Inserts the values of a host.
///
/// # Errors
/// The host has no value for a placeholder.
pub fn render(location: &str, text: &str, values: &Values) -> Result<String> {
    match placeholders::names(text).iter().find(|name| !values.contains_key(name.as_str())) {
        Some(name) => Err(CloudInitError::host(
            location,
            format!("${name} has no value on this host"),
            "write the value itself, or name a mirror in primary",
        )),
        None => placeholders::render(location, text, values),
    }
}

/// Removes these suites from the entries. An entry without other suites becomes a comment.
pub fn without_suites(text: &str, disabled: &[String]) -> String {
    let is_deb822 = is_deb822(text);
    let edit = |part: &str| {
        let entry = if is_deb822 { parse_paragraph(part) } else { parse_line(part) };
        let suites = entry.map(|entry| entry.suites).unwrap_or_default();
        let (removed, kept): (Vec<&str>, Vec<&str>) =
            suites.into_iter().partition(|suite| disabled.iter().any(|name| name == suite));
        let edit_line = |line: &str| match line {
            _ if removed.is_empty() || line == "\n" => line.to_owned(),
            _ if kept.is_empty() => format!("{DISABLED}{line}"),
            _ if field(line, "Suites").is_some() => format!("Suites: {}\n", kept.join(" ")),
            _ => line.to_owned(),
        };
        part.split_inclusive('\n').map(edit_line).collect::<String>()
    };
    text.split_inclusive(if is_deb822 { "\n\n" } else { "\n" }).map(edit).collect()
}
