//! `mesoform run`, with hosts that are this machine.

use crate::kit::{CommandOutput, Folder, HOST_FAILED, REFUSED};

fn folder() -> Folder {
    Folder::with_inventory(
        "[web]\nh1 code=0\nh2 code=3\nh3 code=0\n\n[all:vars]\nansible_connection=local\n",
    )
}

#[test]
fn equal_outputs_of_commands_are_grouped() {
    let folder = folder();
    let mut command = folder.command("run web -i hosts.ini -m shell -a");
    let output = CommandOutput::of(command.arg("echo a; echo b; exit {{ code }}"));
    let expected = "\
h1, h3 | CHANGED | rc=0 >>
a
b
h2 | FAILED | rc=3 >>
a
b
non-zero return code
";
    assert_eq!(output.expect_code(HOST_FAILED).stdout, expected);
}

#[test]
fn other_modules_show_their_results() {
    let folder = folder();
    let stdout = |line: &str| folder.call(line).expect_code(0).stdout;
    let pong = "h1, h2 | SUCCESS => {\n    \"changed\": false,\n    \"ping\": \"a\"\n}\n";
    assert_eq!(stdout("run web:!h3 -i hosts.ini -m ping -a data=a"), pong);
    assert_eq!(stdout("run web -l h1,h2 -i hosts.ini -m ping -a {\"data\":\"a\"}"), pong);
    assert_eq!(stdout("run all -i hosts.ini -a true --check"), "h1, h2, h3 | SKIPPED\n");
    assert_eq!(stdout("run h2 -i hosts.ini -a true --list-hosts"), "  hosts (1):\n    h2\n");
    assert!(stdout("run h1 -i hosts.ini -m setup -a filter=ansible_system").contains("Linux"));
    let events = folder.call("run h1 -i hosts.ini -m ping -o json").expect_code(0).events();
    assert_eq!(events.last().unwrap()["hosts"]["h1"]["ok"], 1);
}

#[test]
fn mistakes_are_refused_before_the_run() {
    let folder = folder();
    for (line, message) in [
        ("run web -i hosts.ini", "needs a command"),
        ("run site.yml -i hosts.ini", "mesoform play site.yml"),
        ("run web -i hosts.ini -m pnig", "did you mean 'ping'?"),
    ] {
        let refused = folder.call(line).expect_code(REFUSED);
        assert!(refused.stderr.contains(message), "{refused:?}");
    }
}
