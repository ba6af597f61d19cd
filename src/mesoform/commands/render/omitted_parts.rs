use super::document_renderer::Omitted;

/// Maximum number of hosts that a warning names.
const MAX_NAMED_HOSTS: usize = 5;

/// The parts that were omitted from boot documents (user data) because of the size limit.
#[derive(Debug, Default)]
pub struct OmittedParts {
    /// Hosts whose documents lack the settings.
    settings: Vec<String>,
    /// Hosts whose documents lack the join token.
    tokens: Vec<String>,
    /// The size error of the first document whose token had to be omitted.
    size_error: Option<String>,
}

impl OmittedParts {
    pub fn add(&mut self, host: &str, omitted: Omitted) {
        match omitted {
            Omitted::Nothing => {}
            Omitted::Settings => self.settings.push(host.to_owned()),
            Omitted::Token(size_error) => {
                self.tokens.push(host.to_owned());
                self.size_error.get_or_insert(size_error);
            }
        }
    }

    /// Number of documents without a token.
    pub fn tokens(&self) -> usize {
        self.tokens.len()
    }

    pub fn warnings(&self) -> Vec<String> {
        let mut parts = Vec::new();
        if !self.settings.is_empty() {
            parts.push(format!(
                "the settings are not included because of the size limit; these hosts receive them when their \
                 certificates are issued: {}",
                list_hosts(&self.settings)
            ));
        }
        if let Some(size_error) = &self.size_error {
            parts.push(format!(
                "the join token is not included for these hosts: {}\n{size_error}",
                list_hosts(&self.tokens)
            ));
        }
        parts
    }
}

fn list_hosts(hosts: &[String]) -> String {
    let first: Vec<&str> = hosts.iter().take(MAX_NAMED_HOSTS).map(String::as_str).collect();
    match hosts.len().saturating_sub(MAX_NAMED_HOSTS) {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn omitted_parts_are_reported_once() {
        let mut omitted = OmittedParts::default();
        assert!(omitted.warnings().is_empty());
        (0..7).for_each(|n| omitted.add(&format!("h{n}"), Omitted::Settings));
        for host in ["m1", "m2"] {
            omitted.add(host, Omitted::Token(format!("{host}: 9 bytes more")));
        }
        let parts = omitted.warnings().join("\n");
        assert!(parts.contains("are issued: h0, h1, h2, h3, h4 and 2 more\n"), "{parts}");
        assert!(
            parts.ends_with("not included for these hosts: m1, m2\nm1: 9 bytes more"),
            "{parts}"
        );
        assert_eq!(omitted.tokens(), 2);
    }
}
