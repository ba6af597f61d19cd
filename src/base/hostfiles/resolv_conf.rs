use std::fmt;
use std::net::IpAddr;

/// The settings of `resolv.conf`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ResolvConf {
    /// Without link-local addresses that name an interface, such as `fe80::1%eth0`.
    pub servers: Vec<IpAddr>,
    /// The domains that are appended to short names.
    pub search: Vec<String>,
    /// Such as `ndots:2`.
    pub options: Vec<String>,
}

impl ResolvConf {
    /// The C libraries ignore further servers.
    pub const MAX_SERVERS: usize = 3;

    pub fn parse(text: &str) -> Self {
        let mut file = Self::default();
        for line in text.lines() {
            let mut words = line.split(['#', ';']).next().unwrap_or_default().split_whitespace();
            match words.next() {
                Some("nameserver") => {
                    file.servers.extend(words.next().and_then(|word| word.parse::<IpAddr>().ok()));
                }
                // The last of these lines counts. systemd-resolved writes `search .` for an empty list.
                Some("search" | "domain") => {
                    file.search = words.filter(|word| *word != ".").map(str::to_owned).collect();
                }
                Some("options") => file.options.extend(words.map(str::to_owned)),
                _ => {}
            }
        }
        file
    }
}

impl fmt::Display for ResolvConf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for server in &self.servers {
            writeln!(f, "nameserver {server}")?;
        }
        for (keyword, words) in [("search", &self.search), ("options", &self.options)] {
            if !words.is_empty() {
                writeln!(f, "{keyword} {}", words.join(" "))?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_and_invalid_lines_are_skipped() {
        let file = ResolvConf::parse(
            "# nameserver 192.0.2.9\r\ndomain old.example\nnameserver 192.0.2.1 ; office\r\n\
             nameserver fe80::1%eth0\nnameserver\nnameserver\t2001:db8::1\noptions rotate\n\
             search a.example b.example\noptions ndots:2\nsortlist 192.0.2.0\n",
        );
        assert_eq!(
            file.to_string(),
            "nameserver 192.0.2.1\nnameserver 2001:db8::1\nsearch a.example b.example\n\
             options rotate ndots:2\n"
        );
        assert_eq!(ResolvConf::parse(&file.to_string()), file);
        assert_eq!(ResolvConf::parse("search .\n"), ResolvConf::default());
    }
}
