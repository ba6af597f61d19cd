use super::*;

fn without_password() -> SudoUser {
    let (user, method) = ("ann".to_owned(), BecomeMethod::Sudo);
    SudoUser { user, method, password_from: None, password: None }
}

fn with_password() -> SudoUser {
    let password_from = Some("ansible_become_pass (hosts.ini:7)".to_owned());
    SudoUser { password_from, ..without_password() }
}

#[test]
fn password_is_not_an_argument() {
    let password = Some(Secret::new("hunter2"));
    let sudo = SudoOptions { password, ..SudoOptions::default() };
    let command = wrap("id -u", &sudo, "prompt-1");
    assert!(!command.contains("hunter2") && command.contains("prompt-1"), "{command}");
    assert!(!format!("{sudo:?}").contains("hunter2"));
}

#[test]
fn second_password_prompt_is_detected() {
    for (stderr, again) in [
        ("", false),
        ("We trust you have received the usual lecture\nprompt-1\n", false),
        ("prompt-1\nprompt-1\n", true),
        ("prompt-1\nSorry, try again.\nToken: ", true),
    ] {
        assert_eq!(asks_again(stderr, "prompt-1"), again, "{stderr}");
    }
}

#[test]
fn sudo_messages_are_distinguished_from_output() {
    let one = Exit::Code(1);
    let asks = sudo_error("h", &without_password(), &one, "sudo: a password is required\n");
    assert!(matches!(asks, Some(TransportError::SudoPassword { .. })), "{asks:?}");
    let wrong = "sudo: no password was provided\nsudo: 1 incorrect password attempt\n";
    let wrong = sudo_error("h", &with_password(), &one, wrong).unwrap().to_string();
    assert!(wrong.contains("correct ansible_become_pass (hosts.ini:7)"), "{wrong}");
    let output = "ann is not in the sudoers file.\n";
    let output = sudo_error("h", &with_password(), &one, output);
    assert!(matches!(output, Some(TransportError::SudoRefused { .. })), "{output:?}");
    let missing =
        sudo_error("h", &without_password(), &Exit::Code(127), "sh: 1: exec: sudo: not found\n");
    assert!(matches!(missing, Some(TransportError::SudoMissing { .. })), "{missing:?}");
    let other_program = "sh: 1: sudoreplay: not found\n";
    assert!(sudo_error("h", &without_password(), &Exit::Code(127), other_program).is_none());
    assert!(sudo_error("h", &without_password(), &one, "grep: no such file\n").is_none());
    assert!(sudo_error("h", &without_password(), &Exit::Code(0), "").is_none());
}

#[test]
fn messages_of_sudo_rs_are_recognised() {
    let one = Exit::Code(1);
    let needs = "sudo: interactive authentication is required\n";
    let needs = sudo_error("h", &without_password(), &one, needs);
    assert!(matches!(needs, Some(TransportError::SudoPassword { .. })), "{needs:?}");
    let wrong = "sudo: Authentication failed, try again.\nsudo: Maximum 1 incorrect authentication attempts\n";
    assert!(asks_again(wrong, "prompt-1"));
    let wrong = sudo_error("h", &with_password(), &one, wrong);
    assert!(matches!(wrong, Some(TransportError::SudoWrongPassword { .. })), "{wrong:?}");
    let refuses = "sudo: I'm sorry ann. I'm afraid I can't do that\n";
    let refuses = sudo_error("h", &with_password(), &one, refuses);
    assert!(matches!(refuses, Some(TransportError::SudoRefused { .. })), "{refuses:?}");
    let prompt = prompt("mesoform-1");
    for ours in [prompt.clone(), format!("[sudo: {prompt}] Password: ")] {
        assert_eq!(without_prompt(&format!("one\n{ours}two: {ours}\n")), "one\ntwo: \n");
    }
}

/// mesoform closes the input at the second prompt.
#[test]
fn wrong_password_and_second_factor_are_distinguished() {
    let error = |stderr: &str| {
        let error = sudo_error("h", &with_password(), &Exit::Code(1), stderr);
        error.map(|error| error.to_string()).unwrap_or_default()
    };
    for closed_input in [
        // sudo-rs 0.2.11 and later.
        "sudo: Authentication required but not attempted\n",
        "sudo: no password was provided\nsudo: a password is required\n",
    ] {
        let wrong = error(&format!("sudo: Authentication failed, try again.\n{closed_input}"));
        assert!(wrong.contains("correct ansible_become_pass"), "{closed_input}: {wrong}");
        let second = error(closed_input);
        assert!(second.contains("asks for a second factor"), "{closed_input}: {second}");
    }
    let too_long = error("sudo: Incorrect authentication attempt\n");
    assert!(too_long.contains("correct ansible_become_pass"), "{too_long}");
}

#[test]
fn ansible_become_variables_are_used() {
    use BecomeMethod::{Doas, Su, Sudo};
    let options = |method, exe: &str, flags: &str, password: bool| {
        let text = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        let password = password.then(|| Secret::new("x"));
        SudoOptions { method, exe: text(exe), flags: text(flags), password, password_from: None }
    };
    for (method, exe, flags, password, expected) in [
        (Sudo, "", "", false, "sudo -n -H -- sh -c 'id'"),
        (Sudo, "/opt/sudo", "-H -S -n", true, "/opt/sudo -S -p 'p' -H -S -- sh -c 'id'"),
        (Sudo, "", "-nE --chdir=/", true, "sudo -S -p 'p' -E --chdir=/ -- sh -c 'id'"),
        (Sudo, "sudo su -", "", false, "sudo -n su -  root -c 'id'"),
        (Su, "sudo su -", "", true, "sudo -S -p 'p' su -  root -c 'id'"),
        (Su, "", "-", true, "su - root -c 'id'"),
        (Doas, "", "", true, "doas -n  -- sh -c 'id'"),
    ] {
        let line = wrap("id", &options(method, exe, flags, password), "p");
        assert_eq!(line, format!("sh -c 'LC_ALL=C exec \"$@\"' sh {expected}"));
    }
}
