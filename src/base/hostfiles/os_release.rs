use std::collections::BTreeMap;

/// The variables of `/etc/os-release`, or of `/etc/lsb-release`, which has the same format.
#[derive(Debug, Clone, Default)]
pub struct OsRelease(BTreeMap<String, String>);

impl OsRelease {
    /// The first of these files that exists describes the host.
    pub const PATHS: [&str; 2] = ["/etc/os-release", "/usr/lib/os-release"];

    pub fn of_this_host() -> Self {
        let file = Self::PATHS.iter().find_map(|path| std::fs::read(path).ok());
        Self::parse(&String::from_utf8_lossy(&file.unwrap_or_default()))
    }

    pub fn parse(text: &str) -> Self {
        let mut release = Self::default();
        text.lines().for_each(|line| release.add_line(line));
        release
    }

    /// Reads `NAME="value"`. As in a shell, the last assignment counts.
    pub fn add_line(&mut self, line: &str) {
        let Some((name, value)) = line.split_once('=') else { return };
        let value = value.trim();
        let unquoted = ['"', '\''].iter().find_map(|q| value.strip_prefix(*q)?.strip_suffix(*q));
        self.0.insert(name.trim().to_owned(), unquoted.unwrap_or(value).to_owned());
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::OsRelease;

    #[test]
    fn values_lose_one_pair_of_quotes() {
        let release = OsRelease::parse("ID=a\nID='ubuntu' \n#ID=b\nNAME=\"The 'OS'\"\n");
        let values = ["ID", "NAME", "ID_LIKE"].map(|name| release.get(name));
        assert_eq!(values, [Some("ubuntu"), Some("The 'OS'"), None]);
    }
}
