//! The lines that `vagrant --machine-readable` prints: `time,machine,type,data...`.

/// One line.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Line {
    /// Empty for lines that do not belong to one machine.
    pub machine: String,
    pub kind: String,
    pub data: Vec<String>,
}

impl Line {
    /// Returns `None` for other output, such as that of Vagrant's plugins.
    pub fn parse(line: &str) -> Option<Self> {
        let mut parts = line.splitn(4, ',');
        parts.next()?.parse::<u64>().ok()?;
        let (machine, kind) = (parts.next()?.to_owned(), parts.next()?.to_owned());
        let data = parts.next().unwrap_or_default().split(',').map(unescaped).collect();
        Some(Self { machine, kind, data })
    }

    /// The machine, and the first line of a message about it.
    pub fn progress(&self) -> Option<(&str, &str)> {
        let ("ui", [_, text]) = (self.kind.as_str(), self.data.as_slice()) else { return None };
        let text = text.trim_start_matches("==>").trim_start();
        let text = text.strip_prefix(&format!("{}:", self.machine)).unwrap_or(text);
        let text = text.trim_matches(|c: char| c.is_whitespace() || c.is_control());
        let text = text.lines().next().unwrap_or_default();
        // "\r\x1b[K" is the terminal escape that erases a download's progress line.
        (!self.machine.is_empty() && !text.is_empty() && text != "[K")
            .then_some((self.machine.as_str(), text))
    }

    /// The class and the message of a fatal error.
    pub fn error(&self) -> Option<(&str, &str)> {
        match (self.kind.as_str(), self.data.as_slice()) {
            ("error-exit", [class, message, ..]) => Some((class, message)),
            _ => None,
        }
    }
}

fn unescaped(data: &str) -> String {
    data.replace("%!(VAGRANT_COMMA)", ",").replace("\\n", "\n").replace("\\r", "\r")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_is_one_line_for_each_machine() {
        let progress = |line: &str| {
            let line = Line::parse(line)?;
            line.progress().map(|(machine, text)| format!("{machine}|{text}"))
        };
        for (line, text) in [
            ("1797739006,node3,ui,error,==> node3: An error occurred.", "node3|An error occurred."),
            (
                "1797739006,node1,ui,detail,    node1: SSH address: 192.168.121.7:22",
                "node1|SSH address: 192.168.121.7:22",
            ),
            (
                "1797739006,node1,ui,info,Waiting for domain%!(VAGRANT_COMMA) then\\nmore",
                "node1|Waiting for domain, then",
            ),
        ] {
            assert_eq!(progress(line).as_deref(), Some(text));
        }
        for line in [
            "1797739004,,ui,info,Bringing machine 'node1' up with 'libvirt' provider...",
            "1797739006,node1,ui,info,\\r\u{1b}[K",
            "1797739004,node1,action,up,start",
            "[fog][WARNING] Unrecognized arguments: libvirt_ip_command",
        ] {
            assert_eq!(progress(line), None, "{line}");
        }
    }
}
