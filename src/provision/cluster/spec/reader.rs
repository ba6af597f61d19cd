use super::{ArtifactUrl, JoinUrl, SpecErrors};
use mesoform_inventory::{Host, Origin, Var};
use std::ops::RangeInclusive;

/// Reads variables that must have the same value for all hosts, and reports errors in them. The
/// methods with a `&mut` argument leave it unchanged if the variable is not set or not valid.
pub(super) struct Reader<'a, 'm> {
    pub hosts: &'a [&'a Host],
    pub spec_errors: &'m mut SpecErrors,
}

impl<'a> Reader<'a, '_> {
    /// Returns the variable, and reports an error if its value differs between hosts.
    pub fn get(&mut self, name: &str) -> Option<&'a Var> {
        let (first, others) = self.hosts.split_first()?;
        let wanted = first.var(name);
        let value = |var: Option<&'a Var>| var.map(|var| &var.value);
        let differs = |host: &&&'a Host| value(host.var(name)) != value(wanted);
        let Some(other) = others.iter().find(differs) else { return wanted };
        let var = other.var(name).or(wanted);
        self.spec_errors.add(
            var.map_or(other.origin(), |var| &var.origin),
            format!("{name} differs between {} and {}", first.name(), other.name()),
            "it applies to the whole cluster; set it in [all:vars]",
        );
        None
    }

    /// Position of the first variable in `names` that is set.
    pub fn origin(&self, names: &[&str]) -> Origin {
        let set = |name: &&str| self.hosts.iter().find_map(|host| host.var(name));
        let var = names.iter().find_map(set);
        var.map_or_else(|| Origin::option("-i"), |var| var.origin.clone())
    }

    pub fn port(&mut self, name: &str, port: &mut u16) {
        let Some(var) = self.get(name) else { return };
        match var.as_u64().and_then(|n| u16::try_from(n).ok()).filter(|n| *n > 0) {
            Some(value) => *port = value,
            None => self.report_invalid(name, var, "a port from 1 to 65535"),
        }
    }

    pub fn number(&mut self, name: &str, range: RangeInclusive<u64>, value: &mut u64) {
        let Some(var) = self.get(name) else { return };
        match var.as_u64().filter(|n| range.contains(n)) {
            Some(number) => *value = number,
            None => {
                let wanted = format!("an integer from {} to {}", range.start(), range.end());
                self.report_invalid(name, var, &wanted);
            }
        }
    }

    /// Reads a variable with a fixed set of choices. `values` maps each accepted word to its value.
    pub fn word<T: Copy>(&mut self, name: &str, values: &[(&str, T)], value: &mut T) {
        let Some(var) = self.get(name) else { return };
        let text = var.as_text();
        match values.iter().find(|(word, _)| text.as_deref() == Some(word)) {
            Some((_, choice)) => *value = *choice,
            None => {
                let values: Vec<_> = values.iter().map(|(word, _)| *word).collect();
                self.report_invalid(name, var, &values.join(" or "));
            }
        }
    }

    pub fn flag(&mut self, name: &str, value: &mut bool) {
        let Some(var) = self.get(name) else { return };
        match var.as_bool() {
            Some(parsed) => *value = parsed,
            None => self.report_invalid(name, var, "yes or no"),
        }
    }

    /// A flag without a default.
    pub fn switch(&mut self, name: &str) -> Option<bool> {
        let var = self.get(name)?;
        if var.as_bool().is_none() {
            self.report_invalid(name, var, "yes or no");
        }
        var.as_bool()
    }

    /// A domain name, in lower case and without a final dot. It leaves room for one more label.
    pub fn domain(&mut self, name: &str) -> Option<String> {
        const MAX_LENGTH: usize = 253 - 64;
        let var = self.get(name)?;
        let is_label = |label: &str| {
            (1..=63).contains(&label.len())
                && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
                && !label.starts_with('-')
                && !label.ends_with('-')
        };
        let is_valid = |domain: &String| {
            let top = domain.rsplit('.').next().unwrap_or_default();
            domain.len() <= MAX_LENGTH
                && domain.split('.').all(is_label)
                && !top.chars().all(|c| c.is_ascii_digit())
        };
        let text = var.as_text().filter(|_| var.as_bool().is_none());
        let domain = text.map(|text| text.strip_suffix('.').unwrap_or(&text).to_lowercase());
        let domain = domain.filter(is_valid);
        if domain.is_none() {
            let wanted = "a domain name without scheme, port or `*`, such as example.com";
            self.report_invalid(name, var, wanted);
        }
        domain
    }

    /// The name of a user on the hosts.
    pub fn user(&mut self, name: &str, value: &mut String) {
        let Some(var) = self.get(name) else { return };
        let is_valid = |text: &String| {
            (1..=32).contains(&text.len())
                && text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
                && text.chars().all(|c| c.is_ascii_alphanumeric() || "_.-@".contains(c))
        };
        match var.as_text().filter(is_valid) {
            Some(user) => *value = user,
            None => self.report_invalid(name, var, "the name of a user on the agents' hosts"),
        }
    }

    pub fn artifact_url(&mut self, name: &str) -> Option<ArtifactUrl> {
        let var = self.get(name)?;
        let url = ArtifactUrl::of(var);
        if url.is_none() {
            self.report_invalid(name, var, ArtifactUrl::VALID_VALUES);
        }
        url
    }

    pub fn join_url(&mut self, name: &str) -> Option<JoinUrl> {
        let var = self.get(name)?;
        let url = JoinUrl::of(var);
        if url.is_none() {
            self.report_invalid(name, var, JoinUrl::VALID_VALUES);
        }
        url
    }

    pub fn report_invalid(&mut self, name: &str, var: &Var, wanted: &str) {
        let cause = format!("{name} is {}", var.value);
        self.spec_errors.add(&var.origin, cause, format!("set it to {wanted}"));
    }
}
