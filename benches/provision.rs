//! Compares `mesoform play` with ansible-core, Mitogen, pyinfra and plain OpenSSH, for 20 files and 5 commands.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "benches print their results and stop at the first error"
)]

use mesoform_benches::{Comparison, Goal, Peer, Provisioners, SshHosts, Targets};
use mesoform_tests::Rig;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::time::Duration;

const FILES: usize = 20;
/// The number of commands, not counting `mkdir`.
const COMMANDS: usize = 4;
/// A line of a file. Each file has 1 KiB.
const LINE: &str = "setting = a value of a usual length in a configuration file...\n";

fn main() {
    let Some(rig) = Rig::new("bench provision") else { return };
    let comparison = Comparison::new(&["first run", "second run"]);
    let hosts = comparison.boot(&rig);
    write_playbooks(&rig);
    let programs = Provisioners::new(&rig);
    let peers = vec![
        Peer {
            name: "ansible-core",
            goal: Goal::TimesFaster(20.0),
            run: Box::new(|targets, dir| programs.ansible(targets, dir)),
        },
        Peer {
            name: "Mitogen",
            goal: Goal::TimesFaster(3.0),
            run: Box::new(|targets, dir| programs.mitogen(targets, dir)),
        },
        Peer {
            name: "pyinfra",
            goal: Goal::TimesFaster(3.0),
            run: Box::new(|targets, dir| pyinfra(&rig, &programs, targets, dir)),
        },
        Peer {
            name: "ssh with tar",
            goal: Goal::AtMostTimesAsLong(1.5),
            run: Box::new(|targets, dir| ssh(&rig, &hosts, &programs, targets, dir)),
        },
    ];
    comparison.run(&hosts, &programs, peers);
}

/// Writes the files, a playbook, and the same tasks for pyinfra.
fn write_playbooks(rig: &Rig) {
    fs::create_dir(rig.dir().join("files")).unwrap();
    let mut playbook = "- hosts: all\n  gather_facts: false\n  tasks:\n\
                        \x20   - command: mkdir -p {{ dir }}\n"
        .to_owned();
    for n in 0..FILES {
        let text = format!("# File {n}\n{}", LINE.repeat(16));
        fs::write(rig.dir().join(format!("files/f{n}")), text).unwrap();
        writeln!(playbook, "    - copy: {{src: f{n}, dest: '{{{{ dir }}}}/f{n}'}}").unwrap();
    }
    for n in 0..COMMANDS {
        writeln!(playbook, "    - command: sha256sum {{{{ dir }}}}/f{n}").unwrap();
    }
    fs::write(rig.dir().join("site.yml"), playbook).unwrap();
    let deploy = format!(
        "from pyinfra import host\nfrom pyinfra.operations import files, server\n\n\
         server.shell(commands=[f'mkdir -p {{host.data.folder}}'])\n\
         for n in range({FILES}):\n\
         \x20   files.put(src=f'files/f{{n}}', dest=f'{{host.data.folder}}/f{{n}}', create_remote_dir=False)\n\
         for n in range({COMMANDS}):\n\
         \x20   server.shell(commands=[f'sha256sum {{host.data.folder}}/f{{n}}'])\n"
    );
    fs::write(rig.dir().join("deploy.py"), deploy).unwrap();
}

fn pyinfra(rig: &Rig, programs: &Provisioners<'_>, targets: &Targets, dir: &str) -> Duration {
    let hosts = targets.addresses.iter().map(|address| format!("'{address}'"));
    let hosts = hosts.collect::<Vec<_>>().join(", ");
    let inventory = format!(
        "hosts = ([{hosts}], {{'ssh_user': 'root', 'ssh_key': '{}', 'ssh_known_hosts_file': '{}', \
         'ssh_strict_host_key_checking': 'yes'}})\n",
        rig.key().display(),
        rig.known_hosts().display(),
    );
    fs::write(rig.dir().join("inventory.py"), inventory).unwrap();
    let mut command = programs.command(&programs.installed("pyinfra"));
    command.args(["--yes", "--data", &format!("folder={dir}"), "inventory.py", "deploy.py"]);
    programs.time(command)
}

/// Opens one SSH connection to each host, sends the files as an archive, and runs the commands.
fn ssh(
    rig: &Rig,
    hosts: &SshHosts<'_>,
    programs: &Provisioners<'_>,
    targets: &Targets,
    dir: &str,
) -> Duration {
    let commands: String = (0..COMMANDS).map(|n| format!(" && sha256sum f{n}")).collect();
    let script = format!(
        "for host; do tar -cC files . | ssh {} -o BatchMode=yes -i {} root@$host \
         'mkdir -p {dir} && cd {dir} && tar -x{commands}' & all=\"$all $!\"; done\n\
         for one in $all; do wait $one || exit; done",
        hosts.ssh_options(),
        rig.key().display(),
    );
    let mut command = programs.command(Path::new("sh"));
    command.args(["-c", &script, "sh"]);
    command.args(targets.addresses.iter().map(ToString::to_string));
    programs.time(command)
}
