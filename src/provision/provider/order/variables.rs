use super::ProviderKind;
use jiff::{Span, Timestamp, ZonedDateTime};
use mesoform_cluster::{SpecError, resolve_path};
use mesoform_inventory::{Host, Var};
use std::net::IpAddr;
use std::path::{Path, PathBuf};

/// Reads the variables of one host.
pub(super) struct Variables<'a> {
    pub host: &'a Host,
    /// The folder of the inventory, from which relative paths start.
    pub folder: &'a Path,
    pub errors: &'a mut Vec<SpecError>,
}

const PROVIDER: &str = "mesoform_provider";

impl<'a> Variables<'a> {
    /// Returns `None` for hosts without a provider.
    pub fn provider(&mut self) -> Option<ProviderKind> {
        let var = self.get(PROVIDER)?;
        let word = var.as_text().unwrap_or_default();
        let known = ProviderKind::ALL.into_iter().find(|(name, _)| *name == word);
        if known.is_none() && word != "none" {
            self.add_error(PROVIDER, var, "metal, hetzner or none");
        }
        known.map(|(_, kind)| kind)
    }

    pub fn get(&self, name: &str) -> Option<&'a Var> {
        self.host.non_null_var(name)
    }

    /// Adds an error for an invalid value. The error does not name the host, so that an invalid
    /// group variable is reported only once.
    pub fn add_error(&mut self, name: &str, var: &Var, wanted: &str) {
        let (cause, remedy) = (format!("{name} is {}", var.value), format!("set it to {wanted}"));
        self.errors.push(SpecError { origin: var.origin.clone(), cause, remedy });
    }

    /// Adds an error that points to the definition of the variable `name`.
    pub fn add_error_at(&mut self, name: &str, cause: String, remedy: &str) {
        let origin = self.host.var(name).map_or(self.host.origin(), |var| &var.origin).clone();
        self.errors.push(SpecError { origin, cause, remedy: remedy.to_owned() });
    }

    pub fn text(&mut self, name: &str, wanted: &str) -> Option<String> {
        let var = self.get(name)?;
        let text = var.as_text().map(|text| text.trim().to_owned()).filter(|text| !text.is_empty());
        if text.is_none() {
            self.add_error(name, var, wanted);
        }
        text
    }

    /// Reads a value that is used in URL paths and queries. Allows only letters, digits and `-_.`.
    pub fn word(&mut self, name: &str, wanted: &str) -> Option<String> {
        let text = self.text(name, wanted)?;
        let plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        if let (false, Some(var)) = (text.chars().all(plain), self.get(name)) {
            self.add_error(name, var, wanted);
        }
        Some(text)
    }

    /// Returns the value if it is one of these words.
    pub fn choice(&mut self, name: &str, words: &[&str]) -> Option<String> {
        let var = self.get(name)?;
        let word = var.as_text().filter(|text| words.contains(&text.as_str()));
        if word.is_none() {
            self.add_error(name, var, &words.join(" or "));
        }
        word
    }

    pub fn required(&mut self, name: &str, wanted: &str) -> String {
        if self.get(name).is_none() {
            let origin = self.host.var(PROVIDER).map_or(self.host.origin(), |var| &var.origin);
            let (cause, remedy) = (format!("{name} is not set"), format!("set it to {wanted}"));
            self.errors.push(SpecError { origin: origin.clone(), cause, remedy });
        }
        self.word(name, wanted).unwrap_or_default()
    }

    /// Reads a list, or a comma-separated string.
    pub fn list(&mut self, name: &str) -> Vec<String> {
        let Some(var) = self.get(name) else { return Vec::new() };
        let words: Option<Vec<String>> = match &var.value {
            serde_json::Value::Array(all) => {
                all.iter().map(|one| one.as_str().map(str::to_owned)).collect()
            }
            _ => var
                .as_text()
                .map(|text| text.split(',').map(|word| word.trim().to_owned()).collect()),
        };
        if words.is_none() {
            self.add_error(name, var, "a list, or text with commas");
        }
        words.unwrap_or_default().into_iter().filter(|word| !word.is_empty()).collect()
    }

    /// Reads a URL. Accepts `http` only for private addresses, since HTTP sends the token in clear.
    pub fn url(&mut self, name: &str, default: &str) -> String {
        const WANTED: &str = "an https URL, or an http URL with a private address";
        let Some(text) = self.text(name, WANTED) else { return default.to_owned() };
        let url = reqwest::Url::parse(&text).ok();
        let is_valid = url.is_some_and(|url| match url.scheme() {
            "https" => url.has_host(),
            "http" => url.host_str().is_some_and(is_private),
            _ => false,
        });
        if let (false, Some(var)) = (is_valid, self.get(name)) {
            self.add_error(name, var, WANTED);
        }
        text.trim_end_matches('/').to_owned()
    }

    pub fn file(&mut self, name: &str) -> Option<PathBuf> {
        let text = self.text(name, "a file")?;
        Some(resolve_path(&text, self.folder))
    }

    pub fn price(&mut self, name: &str) -> Option<f64> {
        let var = self.get(name)?;
        let price = var.as_text().and_then(|text| text.trim().parse::<f64>().ok());
        let price = price.filter(|price| price.is_finite() && *price > 0.0);
        if price.is_none() {
            self.add_error(name, var, "the highest price per hour, such as 0.5");
        }
        price
    }

    /// A time, or a duration from now, such as `8h`. A time in the past is accepted: otherwise the
    /// inventory would become invalid at that time, and the operator could not delete its machines.
    pub fn termination_time(&mut self, name: &str) -> Option<Timestamp> {
        let text = self.text(name, "a time")?;
        let time = text.parse::<Timestamp>().ok().or_else(|| {
            let span: Span = text.parse().ok()?;
            Some(ZonedDateTime::now().checked_add(span).ok()?.timestamp())
        });
        if let (None, Some(var)) = (time, self.get(name)) {
            self.add_error(
                name,
                var,
                "a time, such as 2030-01-31T18:00:00Z, or a duration, such as 8h",
            );
        }
        time
    }
}

fn is_private(host: &str) -> bool {
    match host.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(IpAddr::V4(ip)) => ip.is_private() || ip.is_loopback(),
        Ok(IpAddr::V6(ip)) => ip.is_loopback() || ip.is_unique_local(),
        Err(_) => host == "localhost",
    }
}
