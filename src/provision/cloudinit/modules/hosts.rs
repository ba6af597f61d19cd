use super::hostname::Names;
use super::{Distro, Family, Module, templates};
use crate::fields::{Fields, wrong_type};
use crate::host::HostReader;
use crate::{Action, CloudInitError, FileAction, Result};
use minijinja::context;
use std::path::Path;

const FILE: &str = "/etc/hosts";

#[derive(Clone, Copy, PartialEq, Eq)]
enum ManagedPart {
    /// The whole file comes from a template.
    Whole,
    /// Only the line for the host's own name is managed.
    Line,
}

struct UpdateEtcHosts {
    names: Names,
    manage: ManagedPart,
}

pub fn read(fields: &mut Fields<'_>, names: &Names) -> Option<Box<dyn Module>> {
    let node = fields.node("manage_etc_hosts")?;
    let word = node.scalar_text().unwrap_or_default().to_lowercase();
    let manage = match word.as_str() {
        "true" | "1" | "on" | "yes" | "template" => ManagedPart::Whole,
        "localhost" => ManagedPart::Line,
        "false" | "0" | "off" | "no" => return None,
        _ => {
            wrong_type(fields.errors, node, "manage_etc_hosts", "true, false or localhost");
            return None;
        }
    };
    Some(Box::new(UpdateEtcHosts { names: names.clone(), manage }))
}

impl Module for UpdateEtcHosts {
    fn name(&self) -> &'static str {
        "update_etc_hosts"
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        let distro = Distro::of(reader)?;
        let current_name = reader.text(Path::new("/proc/sys/kernel/hostname"))?.unwrap_or_default();
        let current_name = current_name.trim().to_owned();
        let short = self.names.short.clone().unwrap_or(current_name);
        let full = self.names.full.clone().unwrap_or_else(|| short.clone());
        let text = match self.manage {
            ManagedPart::Whole => {
                let name = match distro.family {
                    Family::Debian => "hosts.debian",
                    Family::RedHat => "hosts.redhat",
                    Family::Alpine => "hosts.alpine",
                    Family::Other => return Err(unsupported_distro_error(&distro)),
                };
                templates::render(name, context! { hostname => short, fqdn => full })?
            }
            ManagedPart::Line => {
                let ip = if distro.family == Family::RedHat { "127.0.0.1" } else { "127.0.1.1" };
                let text = reader.text(Path::new(FILE))?;
                with_line(text.as_deref(), ip, &full, &short)
            }
        };
        Ok(vec![Action::File(FileAction::new(FILE, text))])
    }
}

fn unsupported_distro_error(distro: &Distro) -> CloudInitError {
    let cause = format!("there is no template for {:?}", distro.id);
    CloudInitError::host(
        "manage_etc_hosts",
        cause,
        "use localhost, or write /etc/hosts with write_files",
    )
}

/// Edits the file like cloud-init: adds a line at the end, and keeps other lines with this address.
fn with_line(text: Option<&str>, ip: &str, full: &str, short: &str) -> String {
    let old = text.unwrap_or_default();
    let fields = |line: &str| -> Vec<String> {
        let head = line.split('#').next().unwrap_or_default();
        head.split_whitespace().map(str::to_owned).collect()
    };
    let has_ip = |line: &&str| fields(line).first().is_some_and(|first| first == ip);
    let mut same_ip: Vec<Vec<String>> = old.lines().filter(has_ip).map(fields).collect();
    let is_listed = same_ip.iter().any(|line| {
        line.get(1).is_some_and(|name| name == full)
            && line.iter().skip(2).any(|name| name == short)
    });
    if is_listed {
        return old.to_owned();
    }
    same_ip.push(vec![ip.to_owned(), full.to_owned(), short.to_owned()]);
    let mut new_text = String::new();
    if text.is_none() {
        new_text.push_str("# Added by mesoform, as cloud-init does\n");
    }
    for line in old.lines().filter(|line| !has_ip(line)) {
        let names = fields(line);
        // cloud-init separates the words of each entry with tabs.
        let line = if names.is_empty() { line.to_owned() } else { with_tabs(line, &names) };
        new_text.push_str(&format!("{line}\n"));
    }
    for line in same_ip {
        new_text.push_str(&format!("{}\n", line.join("\t")));
    }
    // cloud-init adds an empty line at the end.
    new_text.push('\n');
    new_text
}

/// Joins the fields of `line` with tabs, and appends its comment. Like cloud-init, puts no space
/// before the comment.
fn with_tabs(line: &str, fields: &[String]) -> String {
    let comment = line.find('#').map_or("", |at| &line[at..]);
    format!("{}{comment}", fields.join("\t"))
}

#[cfg(test)]
mod tests {
    use super::with_line;

    #[test]
    fn own_host_name_is_added() {
        let text = "127.0.0.1 localhost\n127.0.1.1 old\n\n# six\n::1 localhost # here\n";
        let wanted = "127.0.0.1\tlocalhost\n\n# six\n::1\tlocalhost# here\n127.0.1.1\told\n\
                      127.0.1.1\th.example.org\th\n\n";
        assert_eq!(with_line(Some(text), "127.0.1.1", "h.example.org", "h"), wanted);
        assert_eq!(with_line(Some(wanted), "127.0.1.1", "h.example.org", "h"), wanted);
    }
}
