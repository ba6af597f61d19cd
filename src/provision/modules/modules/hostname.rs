use crate::error::Result;
use crate::system::Attributes;
use crate::{Argument, Arguments, Diff, Module, ModuleError, Outcome, System};
use serde_json::json;
use std::path::Path;

/// Sets the host name of the machine. The change is immediate and persists across reboots.
pub struct Hostname;

/// The kernel's `HOST_NAME_MAX`.
const MAX_NAME: usize = 64;

impl Module for Hostname {
    fn names(&self) -> &'static [&'static str] {
        &["hostname"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("name").required(),
            // Ignored: Ansible uses it to select an OS-specific strategy.
            Argument::text("use").ignored(),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let name = arguments.value("name");
        if name.len() > MAX_NAME {
            let message = format!("a host name has at most {MAX_NAME} characters: {name}");
            return Err(ModuleError::new(message));
        }
        let read = |path: &str| std::fs::read_to_string(path).unwrap_or_default().trim().to_owned();
        let current = read("/proc/sys/kernel/hostname");
        let file = &system.real_path(Path::new("/etc/hostname"))?;
        let write_result =
            system.write(file, format!("{name}\n").as_bytes(), &Attributes::default())?;
        if current != name && !system.check {
            nix::unistd::sethostname(&name)
                .map_err(|errno| ModuleError::new(format!("cannot set the host name: {errno}")))?;
        }
        let short = name.split('.').next().unwrap_or_default();
        let domain = name.split_once('.').map_or("", |(_, domain)| domain);
        let facts = json!({
            "ansible_hostname": short, "ansible_nodename": name, "ansible_fqdn": name, "ansible_domain": domain,
        });
        let changed = write_result.changed || current != name;
        let diff = (system.diff && changed).then(|| Diff {
            before: format!("hostname = {current}\n"),
            after: format!("hostname = {name}\n"),
            before_header: "before".to_owned(),
            after_header: "after".to_owned(),
        });
        Ok(Outcome::new(changed).with("name", name).with("ansible_facts", facts).with_diff(diff))
    }
}
