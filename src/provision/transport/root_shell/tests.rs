use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::*;
use crate::{Auth, BecomeMethod, Connection, Secret, SudoOptions, Target};

/// Writes a script that replaces sudo and records its calls. Returns its path. With a password, the arguments begin
/// with `-S -p PROMPT`, so that `$3` is the prompt.
fn write_fake_sudo(dir: &Path, script: &str) -> String {
    let (exe, calls) = (dir.join("sudo"), dir.join("calls"));
    std::fs::write(&exe, format!("#!/bin/sh\necho called >>{}\n{script}\n", calls.display()))
        .unwrap();
    std::fs::set_permissions(&exe, PermissionsExt::from_mode(0o755)).unwrap();
    exe.display().to_string()
}

/// A connection to this machine, with a script instead of sudo.
async fn connect(dir: &Path, sudo: &str, password: Option<&str>) -> Connection {
    let mut target = Target::local("here");
    let exe = Some(write_fake_sudo(dir, sudo));
    target.sudo =
        Some(SudoOptions { password: password.map(Secret::new), exe, ..SudoOptions::default() });
    Connection::open(&target, &Auth::default()).await.unwrap()
}

/// How often sudo was called.
fn count_calls(dir: &Path) -> usize {
    std::fs::read_to_string(dir.join("calls")).unwrap_or_default().lines().count()
}

/// The last line of a fake sudo: runs the command without prompting.
const RUN_COMMAND: &str = "while [ \"$1\" != -- ]; do shift; done; shift; exec \"$@\"";

#[tokio::test]
async fn commands_share_one_shell() {
    let dir = tempfile::tempdir().unwrap();
    let connection = connect(dir.path(), RUN_COMMAND, None).await;
    let run = async |command: &str, input: &str| {
        let output = connection.exec_as_root(command, input.as_bytes()).await.unwrap();
        (output.exit, String::from_utf8(output.stdout).unwrap(), output.stderr)
    };
    for (command, input, code, stdout, stderr) in [
        ("echo a; echo b", "", 0, "a\nb\n", ""),
        ("printf a", "", 0, "a", ""),
        ("cat; exit 3", "x\n y\\n\n", 3, "x\n y\\n\n", ""),
        ("true", "unread input", 0, "", ""),
        ("echo out; echo 'one\ntwo' >&2; exit 9", "", 9, "out\n", "one\ntwo\n"),
    ] {
        let expected = (Exit::Code(code), stdout.to_owned(), stderr.to_owned());
        assert_eq!(run(command, input).await, expected, "{command}");
    }
    assert_eq!(run("kill -9 $$", "").await.0, Exit::Code(137));
    assert_eq!(run("sh -s", "x=line\necho $x\n").await.1, "line\n");
    let long = "x".repeat(300_000);
    assert_eq!(run("wc -c", &long).await.1.trim(), "300000");
    assert_eq!(count_calls(dir.path()), 1);

    // A command with binary or streamed input replaces the shell, so the next command starts a new
    // shell.
    let raw = connection.exec_as_root("cat", b"a\0b\x1f").await.unwrap();
    assert_eq!(raw.stdout, b"a\0b\x1f");
    assert_eq!(count_calls(dir.path()), 1, "the command has replaced the shell");
    assert_eq!(run("echo again", "").await.1, "again\n");
    let mut channel = connection.stream_as_root("echo here\nexec cat").await.unwrap();
    channel.write_all(b"\0 raw").await.unwrap();
    channel.shutdown().await.unwrap();
    let mut answer = Vec::new();
    channel.read_to_end(&mut answer).await.unwrap();
    assert_eq!(answer, b"here\n\0 raw");
    assert_eq!(count_calls(dir.path()), 2);
}

#[tokio::test]
async fn command_with_control_characters_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let connection = connect(dir.path(), RUN_COMMAND, None).await;
    for command in ["echo a\0b", "echo a\x1fb"] {
        let run = connection.exec_as_root(command, b"").await.map(|output| output.exit);
        assert!(matches!(run, Err(TransportError::InvalidCommand { .. })), "{run:?}");
        let started = connection.stream_as_root(command).await.map(|_| ());
        assert!(matches!(started, Err(TransportError::InvalidCommand { .. })), "{started:?}");
    }
    assert_eq!(count_calls(dir.path()), 0);
}

#[tokio::test]
async fn sudo_password_is_sent_first() {
    let dir = tempfile::tempdir().unwrap();
    let prompting_sudo =
        format!("IFS= read -r password; [ \"$password\" = sesame ] || exit 1; {RUN_COMMAND}");
    for sudo in [prompting_sudo.as_str(), RUN_COMMAND] {
        let connection = connect(dir.path(), sudo, Some("sesame")).await;
        for _ in 0..2 {
            let output = connection.exec_as_root("cat", b"input").await.unwrap();
            assert_eq!(output.stdout, b"input");
        }
    }
    assert_eq!(count_calls(dir.path()), 2);
}

#[tokio::test]
async fn sudo_refusal_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let refusing_script = "echo 'sudo: a password is required' >&2; exit 1";
    let connection = connect(dir.path(), refusing_script, None).await;
    let error = connection.exec_as_root("true", b"").await.unwrap_err();
    assert!(matches!(error, TransportError::SudoPassword { .. }), "{error}");
    let connection = connect(dir.path(), "echo 'no such luck' >&2; exit 7", None).await;
    let error = connection.exec_as_root("true", b"").await.unwrap_err().to_string();
    assert!(error.contains("sudo ended (exit code 7) no such luck"), "{error}");
}

#[tokio::test]
async fn echoed_password_is_removed_from_messages() {
    let dir = tempfile::tempdir().unwrap();
    let echoing_sudo = "IFS= read -r line; echo Sorry; echo \"$line\"; echo \"$line\" >&2; exit 7";
    let connection = connect(dir.path(), echoing_sudo, Some("sesame")).await;
    let error = connection.exec_as_root("true", b"").await.unwrap_err().to_string();
    assert!(error.contains("Sorry") && !error.contains("sesame"), "{error}");
}

/// The script behaves like sudo: it asks up to three times, and reports the number of attempts.
#[tokio::test]
async fn wrong_sudo_password_is_tried_once() {
    let dir = tempfile::tempdir().unwrap();
    let prompting_sudo =
        "for i in 1 2 3; do printf %s \"$3\" >&2; IFS= read -r password || break; tried=$i; done
                echo \"sudo: $tried incorrect password attempt\" >&2; exit 1";
    let connection = connect(dir.path(), prompting_sudo, Some("wrong")).await;
    for _ in 0..2 {
        let error = connection.exec_as_root("true", b"").await.unwrap_err();
        assert!(matches!(error, TransportError::SudoWrongPassword { .. }), "{error}");
        let error = error.to_string();
        assert!(error.contains("correct ansible_become_password"), "{error}");
    }
    assert_eq!(count_calls(dir.path()), 1);
}

#[tokio::test]
async fn wrong_su_password_is_tried_once() {
    let dir = tempfile::tempdir().unwrap();
    let mut target = Target::local("here");
    let exe = Some(write_fake_sudo(dir.path(), "echo 'su: Authentication failure' >&2; exit 1"));
    let (method, password) = (BecomeMethod::Su, Some(Secret::new("wrong")));
    target.sudo = Some(SudoOptions { method, exe, password, ..SudoOptions::default() });
    let connection = Connection::open(&target, &Auth::default()).await.unwrap();
    for _ in 0..2 {
        let error = connection.exec_as_root("true", b"").await.unwrap_err();
        assert!(matches!(error, TransportError::BecomeRefused { .. }), "{error}");
    }
    assert_eq!(count_calls(dir.path()), 1);
}

#[tokio::test]
async fn slow_sudo_is_reported_once() {
    let dir = tempfile::tempdir().unwrap();
    let call_count = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&call_count);
    let slow = format!("sleep 5.5; {RUN_COMMAND}");
    let connection = connect(dir.path(), &slow, None).await.on_slow_sudo(move |waited| {
        assert_eq!(waited, SLOW_SUDO);
        count.fetch_add(1, Ordering::Relaxed);
    });
    for _ in 0..2 {
        assert_eq!(connection.exec_as_root("echo on", b"").await.unwrap().stdout, b"on\n");
    }
    assert_eq!((call_count.load(Ordering::Relaxed), count_calls(dir.path())), (1, 1));
}

/// `sudo -i` passes the command through a login shell, which keeps neither newlines nor variables.
#[tokio::test]
async fn commands_work_through_the_login_shell_of_root() {
    let dir = tempfile::tempdir().unwrap();
    let login = "while [ \"$1\" != -- ]; do shift; done; shift
        escaped=$(for word; do printf %s \"$word\" | sed 's/[^A-Za-z0-9_$-]/\\\\&/g'; printf ' '; done | tr -d '\\n')
        echo 'Welcome!'; exec sh -c \"$escaped\"";
    let connection = connect(dir.path(), login, None).await;
    let output = connection.exec_as_root("cat; echo $((1 + 1))\nexit 3", b"input\n").await.unwrap();
    assert_eq!((output.exit.clone(), output.text().as_str()), (Exit::Code(3), "input\n2"));
}

#[tokio::test]
async fn su_and_doas_are_supported() {
    let dir = tempfile::tempdir().unwrap();
    // Like su, this script asks for the password without a terminal, and runs its last argument.
    let su = "printf 'Password: ' >&2; IFS= read -r password
        [ \"$password\" = sesame ] || { echo 'su: Authentication failure' >&2; exit 1; }
        while [ $# -gt 1 ]; do shift; done; exec sh -c \"$1\"";
    let open = async |program: &str, method, password: Option<&str>| {
        let mut target = Target::local("here");
        let exe = Some(write_fake_sudo(dir.path(), program));
        let password = password.map(Secret::new);
        target.sudo = Some(SudoOptions { method, exe, password, ..SudoOptions::default() });
        let connection = Connection::open(&target, &Auth::default()).await.unwrap();
        connection.exec_as_root("cat", b"input").await
    };
    assert_eq!(open(su, BecomeMethod::Su, Some("sesame")).await.unwrap().stdout, b"input");
    for password in [None, Some("wrong")] {
        let error = open(su, BecomeMethod::Su, password).await.unwrap_err().to_string();
        assert!(error.contains("su: Authentication failure"), "{error}");
        assert!(error.contains("ansible_become_password"), "{error}");
    }
    assert_eq!(open(RUN_COMMAND, BecomeMethod::Doas, None).await.unwrap().stdout, b"input");
    let refusing_script = "echo 'doas: Authentication required' >&2; exit 1";
    let error = open(refusing_script, BecomeMethod::Doas, None).await.unwrap_err().to_string();
    assert!(error.contains("doas: Authentication required") && error.contains("nopass"), "{error}");
}

/// The scripts imitate the output of sudo, su and doas on Debian 12.
#[tokio::test]
async fn questions_that_need_a_terminal_end_the_attempt() {
    use BecomeMethod::{Doas, Su, Sudo};
    let ask = "printf %s \"$3\" >&2; IFS= read -r password";
    let expired = "You are required to change your password immediately (administrator enforced).";
    for (method, program, remedy) in [
        // While the password is changed, sudo prints its default prompt without replacing `%p`.
        (
            Sudo,
            format!(
                "{ask}; echo 'Changing password for ann.'
                echo 'sudo: Account or password is expired, reset your password and try again' >&2
                printf '[sudo] password for %%p: ' >&2; read -r password; exit 1"
            ),
            "log in as ann with `ssh -t`, and change the password",
        ),
        (
            Su,
            format!(
                "printf 'Password: ' >&2; read -r password; echo '{expired}' >&2
                printf 'Current password: ' >&2; read -r password; exit 1"
            ),
            "run `su`, and change the password of root",
        ),
        (
            Su,
            "printf 'Password: ' >&2; read -r password; printf 'Verification code: ' >&2; read -r code; exit 1"
                .to_owned(),
            "exempt ann from the second factor in /etc/pam.d/su",
        ),
        (
            Sudo,
            format!(
                "{ask}; printf %s \"$3\" >&2; read -r code
                printf 'sudo: no password was provided\\nsudo: a password is required\\n' >&2; exit 1"
            ),
            "exempt ann from the second factor in /etc/pam.d/sudo",
        ),
        (
            Doas,
            format!("echo '{expired}' >&2; echo 'doas: Authentication failed' >&2; exit 1"),
            "and change the password",
        ),
        (
            Sudo,
            "echo 'sudo: sorry, you must have a tty to run sudo' >&2; exit 1".to_owned(),
            "Defaults:ann !requiretty",
        ),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let mut target = Target::local("here");
        let exe = Some(write_fake_sudo(dir.path(), &program));
        let password = (method != Doas).then(|| Secret::new("sesame"));
        target.user = "ann".to_owned();
        target.sudo = Some(SudoOptions { method, exe, password, ..SudoOptions::default() });
        let connection = Connection::open(&target, &Auth::default()).await.unwrap();
        let started_at = std::time::Instant::now();
        let error = connection.exec_as_root("true", b"").await.unwrap_err();
        assert!(matches!(error, TransportError::BecomeRefused { .. }), "{error}");
        assert!(error.to_string().contains(remedy), "{error}");
        assert!(started_at.elapsed() < Duration::from_secs(30), "{:?}: {error}", started_at.elapsed());
    }
}

#[tokio::test]
async fn sudo_lecture_is_not_mistaken_for_a_prompt() {
    let dir = tempfile::tempdir().unwrap();
    let lecture = "echo 'You must change your password: every 90 days.' >&2";
    // The pause is longer than `PROMPT_IDLE_TIMEOUT`, after which an unanswered question would end the attempt.
    let program =
        format!("{lecture}; printf %s \"$3\" >&2; IFS= read -r password; sleep 3; {RUN_COMMAND}");
    let connection = connect(dir.path(), &program, Some("sesame")).await;
    assert_eq!(connection.exec_as_root("echo on", b"").await.unwrap().stdout, b"on\n");
}
