use crate::error::Result;
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, System};

/// Assigns an SELinux type to network ports, or removes the assignment.
pub struct Seport;

impl Module for Seport {
    fn names(&self) -> &'static [&'static str] {
        &["seport"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::list("ports").required(),
            Argument::text("proto").one_of(&["tcp", "udp", "dccp", "sctp"]).required(),
            Argument::text("setype").required(),
            Argument::text("state").default("present").one_of(&["absent", "present"]),
            Argument::flag("reload").default("yes"),
            Argument::flag("local"),
            Argument::flag("ignore_selinux_state"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        if !system.has_selinux && !arguments.flag("ignore_selinux_state") {
            return Err(ModuleError::new("SELinux is disabled on this host."));
        }
        let (ports, protocol) = (arguments.list("ports"), arguments.value("proto"));
        let (kind, state) = (arguments.value("setype"), arguments.value("state"));
        let list = Command::new("semanage").args(["port", "-l"]);
        let listed = system.query(&list)?.text();
        let all = assigned_ports(&listed, &protocol);
        // With `local`, only local customizations (`-C`) count, not the ports of the base policy.
        let compared_list = match arguments.flag("local") {
            true => system.query(&list.args(["-C"]))?.text(),
            false => listed.clone(),
        };
        let compared = assigned_ports(&compared_list, &protocol);
        let mut changed = false;
        for port in &ports {
            let has_kind = |(name, assigned): &(&str, &str)| {
                *name == kind
                    && (*assigned == port || (state == "present" && covers(assigned, port)))
            };
            if compared.iter().any(has_kind) == (state == "present") {
                continue;
            }
            changed = true;
            let is_assigned = all.iter().any(|(_, assigned)| *assigned == port);
            let verb = match (state.as_str(), is_assigned) {
                ("absent", _) => "-d",
                (_, true) => "-m",
                (_, false) => "-a",
            };
            let mut args = vec!["port", verb, "-p", &protocol];
            args.extend((!arguments.flag("reload")).then_some("-N"));
            if state == "present" {
                args.extend(["-t", &kind]);
            }
            args.push(port);
            system.run_change(&Command::new("semanage").args(args))?;
        }
        let outcome = Outcome::new(changed).with("ports", ports).with("proto", protocol);
        Ok(outcome.with("setype", kind).with("state", state))
    }
}

/// The types and their ports or ranges, from lines like `http_port_t   tcp   80, 443, 8000-8010`.
fn assigned_ports<'a>(listed: &'a str, protocol: &str) -> Vec<(&'a str, &'a str)> {
    let mut assigned = Vec::new();
    for line in listed.lines() {
        let mut words = line.split_whitespace();
        let (Some(kind), Some(listed_protocol)) = (words.next(), words.next()) else { continue };
        if listed_protocol == protocol {
            assigned.extend(words.map(|port| (kind, port.trim_end_matches(','))));
        }
    }
    assigned
}

/// Whether a range contains a port or another range.
fn covers(range: &str, port: &str) -> bool {
    let first_and_last = |text: &str| -> Option<(u16, u16)> {
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        Some((first.parse().ok()?, last.parse().ok()?))
    };
    match (first_and_last(range), first_and_last(port)) {
        (Some((low, high)), Some((first, last))) => low <= first && last <= high,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::{assigned_ports, covers};

    #[test]
    fn ports_are_read_from_the_list_of_semanage() {
        let listed = "SELinux Port Type              Proto    Port Number\n\n\
                      http_port_t                    tcp      80, 443, 8000-8010\n\
                      http_port_t                    udp      80\n";
        let expected = ["80", "443", "8000-8010"].map(|port| ("http_port_t", port));
        assert_eq!(assigned_ports(listed, "tcp"), expected);
        assert!(covers("8000-8010", "8005") && covers("80", "80"));
        assert!(!covers("8000-8010", "8005-8011") && !covers("80", "http"));
    }
}
