use crate::{Machine, Resources, SavedOptions};
use std::fmt::Write;
use std::path::Path;

/// The cluster's name, which is also the name of its folder in `.mesoform/`.
pub(crate) const CLUSTER: &str = "vagrant";
/// Maximum number of masters. Each master also runs a voting member of the replicated store.
const MAX_MASTERS: usize = 3;
/// Longer intervals and timeouts for emulated machines, which need seconds for work that takes
/// milliseconds on other machines.
const EMULATION_SETTINGS: &str = "mesoform_heartbeat_ms=1000\nmesoform_election_timeout_ms=10000\n\
                        mesoform_leadership_ttl_ms=60000\nansible_timeout=120\n";

/// Returns an inventory with the machines, which uses `ssh_config` for connections.
pub(crate) fn text(
    machines: &[Machine],
    ssh_config: &Path,
    options: &SavedOptions,
    has_engine: bool,
) -> String {
    let mut text = String::from(
        "# Written by `mesoform vagrant up`. Put your own variables into group_vars/all.yml beside this file.\n\
         [masters]\n",
    );
    // The store needs a majority of its members, so two members tolerate no more failures than one.
    let masters = if machines.len() < MAX_MASTERS { 1 } else { MAX_MASTERS };
    for machine in machines.iter().take(masters) {
        let _ = writeln!(text, "{}", machine.name);
    }
    text.push_str("\n[agents]\n");
    for machine in machines {
        let _ = write!(text, "{} mesoform_address={}", machine.name, machine.address);
        if let Some(Resources { cpus, memory }) = machine.resources {
            let _ = write!(text, " mesoform_cpus={cpus} mesoform_mem={memory}");
        }
        text.push('\n');
    }
    let _ = write!(
        text,
        "\n[all:vars]\nmesoform_cluster_name={CLUSTER}\nansible_ssh_common_args='-F \"{}\"'\n",
        ssh_config.display()
    );
    if has_engine {
        text.push_str("mesoform_docker=yes\n");
    }
    if let Some(first) = machines.first().filter(|_| options.discovery == Some(true)) {
        // All names below this domain resolve to the address in it, without changes to this computer.
        let domain = format!("{}.sslip.io", first.address.to_string().replace('.', "-"));
        let _ = writeln!(text, "mesoform_domain={domain}\nmesoform_overlay=yes");
    }
    if !options.backend().has_host_keys() {
        text.push_str("ansible_host_key_checking=no\n");
    }
    if options.is_emulated() {
        text.push_str(EMULATION_SETTINGS);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{BackendKind, State};

    fn machines(count: u8) -> Vec<Machine> {
        let machine = |n: u8| Machine {
            name: format!("node{n}"),
            address: [192, 168, 61, 10 + n].into(),
            state: State::Running,
            resources: (n == 1).then_some(Resources { cpus: 2, memory: 1024 }),
        };
        (1..=count).map(machine).collect()
    }

    #[test]
    fn at_most_three_machines_are_masters() {
        let options =
            SavedOptions { emulate: Some(true), discovery: Some(true), ..SavedOptions::default() };
        insta::assert_snapshot!(text(&machines(4), Path::new("/a b/ssh_config"), &options, true), @r#"
        # Written by `mesoform vagrant up`. Put your own variables into group_vars/all.yml beside this file.
        [masters]
        node1
        node2
        node3

        [agents]
        node1 mesoform_address=192.168.61.11 mesoform_cpus=2 mesoform_mem=1024
        node2 mesoform_address=192.168.61.12
        node3 mesoform_address=192.168.61.13
        node4 mesoform_address=192.168.61.14

        [all:vars]
        mesoform_cluster_name=vagrant
        ansible_ssh_common_args='-F "/a b/ssh_config"'
        mesoform_docker=yes
        mesoform_domain=192-168-61-11.sslip.io
        mesoform_overlay=yes
        ansible_host_key_checking=no
        mesoform_heartbeat_ms=1000
        mesoform_election_timeout_ms=10000
        mesoform_leadership_ttl_ms=60000
        ansible_timeout=120
        "#);
        let options =
            SavedOptions { backend: Some(BackendKind::Nspawn), ..SavedOptions::default() };
        let text = text(&machines(2), Path::new("/c"), &options, false);
        assert!(text.contains("[masters]\nnode1\n\n"), "{text}");
        assert!(text.ends_with("ssh_common_args='-F \"/c\"'\n"), "{text}");
    }
}
