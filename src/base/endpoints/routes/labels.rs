//! Reads an app's labels, and finds those that nothing has read.

use ipnet::IpNet;
use mesoform_api::labels::{EXPOSE, Flag, Parse as _, may_be_secret};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

pub(super) const FLAG: &str = "true or false";
/// Limit for the items in a label. A port has a route for each pair of host and path.
pub(super) const MAX_ITEMS: usize = 100;
pub(super) const DEPLOYMENT_GROUP: &str = "HAPROXY_DEPLOYMENT_GROUP";
/// Words in the name of a label of marathon-lb that restricts access.
const RESTRICTING_NAMES: [&str; 4] = ["AUTH", "ACL", "BIND_", "USERLIST"];
/// Keywords of HAProxy that restrict access, in labels with raw configuration.
const RESTRICTING_KEYWORDS: [&str; 9] =
    ["acl", "allow", "auth", "bind", "deny", "reject", "silent-drop", "tarpit", "verify"];

pub(super) struct Labels<'a> {
    all: &'a BTreeMap<String, String>,
    read: BTreeSet<&'a str>,
    pub warnings: Vec<String>,
    /// A label restricts access, and the balancer cannot enforce it.
    pub hidden_because: Option<String>,
}

impl<'a> Labels<'a> {
    pub fn new(all: &'a BTreeMap<String, String>) -> Self {
        Self { all, read: BTreeSet::new(), warnings: Vec::new(), hidden_because: None }
    }

    /// The value of a label. An empty value counts as none, as in packages that fill in templates.
    pub fn get(&mut self, name: &str) -> Option<&'a str> {
        let (name, value) = self.all.get_key_value(name)?;
        self.read.insert(name);
        Some(value.trim()).filter(|value| !value.is_empty())
    }

    /// Parses a label, and reports an invalid value.
    pub fn parse<T>(
        &mut self,
        name: &str,
        expected: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Option<T> {
        let value = self.get(name)?;
        let parsed = parse(value);
        if parsed.is_none() {
            let value = shown(name, value);
            self.warnings.push(format!("label {name} has no effect: {value} is not {expected}"));
        }
        parsed
    }

    /// Like [`Self::parse`] for a label that restricts access: an invalid value hides the app.
    pub fn parse_restriction<T>(
        &mut self,
        name: &str,
        expected: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Option<T> {
        let value = self.get(name)?;
        let parsed = parse(value);
        if parsed.is_none() {
            self.hide_app(&format!(
                "label {name} is {}, which is not {expected}",
                shown(name, value)
            ));
        }
        parsed
    }

    /// Reads a label only if `parse` understands it. Otherwise it counts as unsupported.
    pub fn parse_if_supported<T>(
        &mut self,
        name: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Option<T> {
        let parsed = parse(self.all.get(name)?)?;
        self.get(name).map(|_| parsed)
    }

    fn hide_app(&mut self, reason: &str) {
        self.hidden_because.get_or_insert_with(|| reason.to_owned());
        self.warnings.push(format!("the app is not exposed: {reason}"));
    }

    /// Marks the labels of a port as read, if the port is not meant for these balancers.
    pub fn skip_port(&mut self, index: usize) {
        let prefix = format!("HAPROXY_{index}_");
        self.read.extend(self.all.keys().map(String::as_str).filter(|n| n.starts_with(&prefix)));
    }

    /// Reports the labels for a balancer that nothing has read. Their values may be secret.
    pub fn report_unread(&mut self, port_count: usize) {
        for (name, value) in self.all {
            let upper = name.to_ascii_uppercase();
            let is_for_balancer = upper.starts_with("HAPROXY_") || is_misspelt_expose(&upper);
            let has_ending = |endings: &[&str]| endings.iter().any(|it| upper.ends_with(it));
            if is_for_balancer && value.trim().is_empty() && has_ending(&["_AUTH", "_ALLOWED_ACL"])
            {
                self.warnings.push(format!(
                    "label {} is empty, so it restricts nothing",
                    name.escape_debug()
                ));
            }
            let is_for_balancer = is_for_balancer
                || upper.starts_with("MESOFORM_") && has_ending(&["_AUTH", "_ACL", "_PASSWORD"]);
            if !is_for_balancer || self.read.contains(name.as_str()) || value.trim().is_empty() {
                continue;
            }
            let index = upper.split('_').nth(1).and_then(|index| index.parse::<usize>().ok());
            let cause = match index {
                Some(index) if index >= port_count => {
                    format!("the app has no port with index {index}")
                }
                _ => "the load balancer does not support it".to_owned(),
            };
            let name = name.escape_debug();
            if restricts_access(&upper, value) {
                self.hide_app(&format!(
                    "label {name} may restrict access, but {cause}; remove the label to expose the app"
                ));
            } else {
                self.warnings.push(format!("label {name} has no effect: {cause}"));
            }
        }
    }
}

fn shown(name: &str, value: &str) -> String {
    if may_be_secret(name) { "a text".to_owned() } else { format!("{value:?}") }
}

pub(super) fn is_misspelt_expose(upper_name: &str) -> bool {
    upper_name.replace(['.', '-'], "_").starts_with(EXPOSE.name)
}

fn restricts_access(upper_name: &str, value: &str) -> bool {
    let is_keyword = |word: &str| RESTRICTING_KEYWORDS.contains(&word);
    is_misspelt_expose(upper_name)
        || upper_name == "HAPROXY_GROUP"
        || (upper_name.ends_with("_ENABLED") && Flag.parse(value.trim()) != Some(true))
        || RESTRICTING_NAMES.iter().any(|word| upper_name.contains(word))
        || value.split_whitespace().any(is_keyword)
}

/// The items of a list with commas or blanks between them.
pub(super) fn items(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| c == ',' || c.is_whitespace()).filter(|item| !item.is_empty())
}

/// Parses `10.0.0.0/8`, or a single address.
pub fn parse_network(text: &str) -> Option<IpNet> {
    text.parse().ok().or_else(|| text.parse::<IpAddr>().ok().map(IpNet::from))
}

/// A host name or a wildcard, as routes have it.
pub(super) fn parse_host(text: &str) -> Option<String> {
    let host = text.trim_end_matches('.').to_ascii_lowercase();
    is_host_name(host.strip_prefix("*.").unwrap_or(&host)).then_some(host)
}

/// Whether `name` is a DNS name or an IPv4 address, without a trailing dot.
pub fn is_host_name(name: &str) -> bool {
    let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
    let is_label = |label: &str| (1..=63).contains(&label.len()) && label.bytes().all(is_valid);
    name.len() <= 253 && name.split('.').all(is_label)
}
