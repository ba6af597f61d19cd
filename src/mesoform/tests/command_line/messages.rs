//! The messages that users see most often, in one snapshot.

use crate::kit::Folder;

/// Nothing listens on the SSH port of this inventory.
const INVENTORY: &str = "[masters]\nm1 ansible_host=127.0.0.1 ansible_port=1\n\n[agents]\nm1\n";

const COMMANDS: [&str; 14] = [
    "upp",
    "up --prunee -i hosts.ini",
    "up --check",
    "up -i none.ini",
    "up -i hosts.ini",
    "up -i hosts.ini --check",
    "up -i hosts.ini -e mesoform_cpu=2",
    "status",
    "status -i hosts.ini",
    "status -i hosts.ini --limit m2",
    "restart agnet -i hosts.ini",
    "down -i hosts.ini",
    "backup -i hosts.ini -o quorum.backup",
    "render --cloud-config -i hosts.ini --host m2",
];

#[test]
fn frequent_messages() {
    let table = COMMANDS.map(|line| {
        let folder = Folder::with_inventory(INVENTORY);
        let result = folder.call(line);
        let stderr = result.stderr.replace(&folder.path().display().to_string(), "FOLDER");
        let messages = stderr.lines().filter(|line| !is_duration(line));
        let messages: String = messages.map(|line| format!("    {line}\n")).collect();
        format!("$ mesoform {line}    # exit code {}\n{messages}", result.code)
    });
    insta::assert_snapshot!(table.join("\n"));
}

/// Whether this is the line of a completed phase, whose duration differs from run to run.
fn is_duration(line: &str) -> bool {
    line.ends_with(" ms") || line.ends_with(" s")
}
